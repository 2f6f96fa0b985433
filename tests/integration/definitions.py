"""One definition of each kind, what shows that each acts, and the requests that change them."""

import contextlib
import types

import mqtt_wire as wire
import yaml
from admin_client import ask
from admin_document import api
from mqtt_client import DEADLINE, Client
from support.broker import Broker, wait_until

DEFINITIONS = "/api/v1/definitions"
CHANGES = "/api/v1/definition-changes"
PAYLOAD_FORMAT_INVALID = 0x99
# Each has a field that needs cluster version 6.
WITH_POLICIES = {"connectors": [{"name": "copy", "type": "republish", "from": ["in"], "select": "SELECT 'out' AS topic FROM messages",
                                 "publish_to": ["out"], "when_full": "drop"}],
                 "queues": [{"name": "jobs-mill", "from": "mill/jobs", "order": "topic"}]}


def alarm(threshold: int, root: str = "plant") -> dict:
    select = f"SELECT 'alarms/{root}' AS topic\nFROM messages WHERE number('t') > {threshold}\n"
    return {"name": f"hot-{root}", "type": "republish", "from": [f"{root}/telemetry"], "select": select, "publish_to": ["alarms/#"]}


def each_kind(root: str) -> dict:
    return {"connectors": [alarm(80, root)],
            "checks": [{"name": f"short-{root}", "topics": [f"{root}/checked"], "require": "length(payload) < 3"}],
            "queues": [{"name": f"jobs-{root}", "from": f"{root}/jobs"}],
            "receipts": [{"name": f"commands-{root}", "topics": [f"{root}/command"]}],
            "stamps": [{"name": f"who-{root}", "topics": [f"{root}/stamped"], "with": ["client_id"]}]}


def user_properties(message: types.SimpleNamespace) -> dict:
    return dict(pair for kind, pair in message.props if kind == wire.USER_PROPERTY)


def expect_each_kind(publishers: list[Client], backend: Client, root: str) -> None:
    """The back end has a durable session, and no subscription. Nothing here waits for a definition."""
    filters = (f"alarms/{root}", f"{root}/stamped", f"{root}/command", "$events/receipts/#")
    backend.subscribe(*filters, qos=1)
    for publisher in publishers:
        publisher.publish(f"{root}/jobs", b"weld", 1)
        publisher.publish(f"{root}/checked", b"too long", 1, ok=(PAYLOAD_FORMAT_INVALID,))
        publisher.publish(f"{root}/telemetry", b'{"t":85}', 1)
        backend.take(topic=f"alarms/{root}")
        publisher.publish(f"{root}/stamped", b"", 1)
        assert "skeinmq-client-id" in user_properties(backend.take(topic=f"{root}/stamped"))
        publisher.publish(f"{root}/command", b"open", 1)
        backend.take(topic=f"{root}/command")
        assert backend.take().topic.startswith("$events/receipts/")
    backend.unsubscribe(*filters)


def expect_jobs(node: Broker, root: str, count: int) -> None:
    with contextlib.closing(Client(node.address, 5).handshake()) as worker:
        worker.send(wire.subscribe(5, 1, [(f"$share/jobs-{root}/{root}/jobs", 1)]))
        packets = [worker.receive() for _ in range(count + 1)]
        assert [each.payload for each in packets if each.kind == wire.PUBLISH] == [b"weld"] * count


def wait_for_catalog(*nodes: Broker) -> None:
    """A new node takes changes once it has a current table."""
    for node in nodes:
        wait_until(lambda node=node: ask(node, f"{DEFINITIONS}/stamps/absent", "DELETE")[0] == 404, DEADLINE, "the catalog takes changes")


def apply(node: Broker, document: dict | str, status: int = 200, **query: object) -> dict:
    text = document if isinstance(document, str) else yaml.safe_dump(document)
    return api(node, CHANGES, "POST", {"document": text, "source": "plant.yaml"}, status=status, **query)


def listed(node: Broker) -> dict:
    return {f"{each['kind']}/{each['name']}": each for each in api(node, DEFINITIONS)["definitions"] if each["source"] == "api"}
