"""A command that no device gets is reported as such, whatever else observes its topic (docs/commands.md)."""

import contextlib
import json

import pytest
from builtin_users import add_user, ctl, start_node
from http_callers import Caller, basic
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from support.broker import free_port, wait_until
from support.metrics import value
from tenants import config_of

pytestmark = pytest.mark.release

AUDIT = {"name": "audit", "type": "republish", "from": ["fleet/+/commands"], "publish_to": ["audit"],
         "select": "SELECT 'audit' AS topic FROM messages"}
CONFIG = config_of(receipts=[{"topics": ["fleet/+/commands"]}], connectors=[AUDIT],
                   streams=[{"name": "all", "from": ["fleet/#"], "max_bytes": "1MiB"}])


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    port = free_port()
    listener = ["--listen", f"http://127.0.0.1:{port}?authentication=fleet"]
    with start_node(tmp_path_factory.mktemp("lost"), CONFIG, more=listener) as node:
        ctl(node, "roles", "add", "backend", "--publish", "fleet/#", "--subscribe", "fleet/+/replies")
        node.web, node.password = port, add_user(node, "backend", "--role", "backend")
        wait_until(lambda: "$connector/audit" in ctl(node, "explain", "fleet/1/commands").stdout, DEADLINE, "the rule has subscribed")
        yield node


def connect(site, client_id="", **fields):
    return contextlib.closing(Client(site.address, 5).handshake(client_id, **fields))


@pytest.mark.parametrize("qos", [0, 1])
def test_a_rule_and_a_stream_are_no_receivers(site, name, qos):
    topic = f"fleet/{name}/commands"
    with connect(site) as auditor, Caller(site.web, basic("backend", site.password)) as caller:
        auditor.subscribe("audit", qos=1)
        dropped = value(site, "skeinmq_messages_dropped_total", reason="no_subscriber")
        assert caller.post(f"{topic}?qos={qos}").status == 202
        auditor.take(topic="audit")
        assert caller.post(f"{topic}?qos={qos}&reply=fleet/{name}/replies&timeout=1m").status == 404
        assert "no client's subscription matches" in ctl(site, "publish", topic, "--message", "stop", "--qos", str(qos)).stdout
        assert value(site, "skeinmq_messages_dropped_total", reason="no_subscriber") == dropped
        with connect(site, name) as device:
            device.subscribe("fleet/+/commands", qos=1)
            assert caller.post(f"{topic}?qos={qos}").status == 200
            device.take(topic=topic)
            device.unsubscribe("fleet/+/commands")
        assert caller.post(f"{topic}?qos={qos}").status == 202


def test_a_command_that_only_a_rule_gets_has_a_receipt(site, name):
    with connect(site) as backend, connect(site) as sender:
        backend.subscribe("$events/receipts/#", qos=1)
        sender.publish(f"fleet/{name}/commands", b"stop", qos=1)
        receipt = json.loads(backend.take(topic="$events/receipts//no_subscriber").payload)
        assert receipt["topic"] == f"fleet/{name}/commands"


def test_the_events_of_a_device_say_when_its_session_was_new(site, name):
    for clean in (False, False, True):
        with connect(site, name, clean=clean, props=LASTING) as device:
            device.disconnect()
    events = ctl(site, "events", "--client", name).stdout
    for reason in ("new session: none was stored", "session present", "new session: clean start"):
        assert events.count(reason) == 1, events
