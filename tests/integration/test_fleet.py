"""A command to a fleet is followed and withdrawn, and the other recipes of docs/commands.md."""

import concurrent.futures
import contextlib
import json
import re

import connectors
import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import ctl, start_node
from databases import Postgres, Schema
from declared_queues import Site
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, config_of

pytestmark = pytest.mark.release

DURABLE = {"clean": False, "props": LASTING}
RULES = """
connectors:
  - {name: later, type: republish, from: [later/#], delay: 1h, publish_to: [+/config],
     select: "SELECT level(2) || '/config' AS topic FROM messages"}
  - {name: soon, type: republish, from: [soon/+], delay: 1s, publish_to: [+/config],
     select: "SELECT level(2) || '/config' AS topic FROM messages"}
"""


@pytest.fixture(scope="module", params=["single", "etcd"])
def site(request, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("fleet"), request.param) as started:
        yield started.restart("receipts: [{topics: [+/config]}]" + RULES)


def enrol(site, fleet, count):
    """Returns the ids of that many offline devices that have subscribed to FLEET/config."""
    def one(client_id):
        with contextlib.closing(Client(site.node().address, 5)) as device:
            device.handshake(client_id, **DURABLE).subscribe(f"{fleet}/config", qos=1)
            device.disconnect()
        return client_id
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        return list(pool.map(one, [f"{fleet}-{number:05}" for number in range(count)]))


def pending(site, *arguments, code=0):
    return json.loads(ctl(site.node(), "pending", *arguments, "--json", code=code).stdout)


def waiting_ids(site, *arguments):
    return [row["client_id"] for row in pending(site, "list", *arguments)["clients"]]


def test_devices_catch_up_and_the_rest_is_withdrawn(site, name):
    devices, receipts = enrol(site, name, 30), site.worker("$events/receipts/+/withdrawn")
    for number in (1, 2):
        ctl(site.node(), "publish", f"{name}/config", number, "--id", f"{name}-v{number}", "--expiry", "7d")
    assert waiting_ids(site, f"{name}-v1") == devices
    for client_id in devices[:10]:
        device = site.join(client_id, **DURABLE)
        device.take(payload=b"1")
        device.expect(wire.PUBLISH, payload=b"2")
    wait_until(lambda: waiting_ids(site, f"{name}-v1") == devices[10:], DEADLINE, "ten devices have the first command")
    assert ctl(site.node(), "pending", "count", f"{name}-v2").stdout == "waiting for 30 clients (20 offline)\n"
    assert waiting_ids(site, "--filter", f"{name}/#") == devices
    result = pending(site, "withdraw", f"{name}-v2", code=1)
    assert (result["withdrawn"], result["waiting"], result["offline"]) == (20, 10, 0)
    assert {json.loads(receipts.take().payload)["client_id"] for _ in range(20)} == set(devices[10:])
    assert waiting_ids(site, f"{name}-v1") == devices[10:]
    device.drop()
    wait_until(lambda: pending(site, "count", f"{name}-v2")["offline"] == 1, DEADLINE, "one device has left")
    assert pending(site, "withdraw", f"{name}-v2", "--force", code=1)["withdrawn"] == 1
    receipts.close()


def test_small_pages_give_each_client_once(site, name):
    devices = enrol(site, name, 25)
    api(site.node(), "/api/v1/publish", "POST", {"topic": f"{name}/config", "id": name})
    found, cursor = [], ""
    while cursor is not None:
        page = api(site.node(), "/api/v1/pending", id=name, limit=2, cursor=cursor)
        assert page["waiting"] == len(page["clients"]) <= 2 * len(site.nodes)
        found, cursor = found + [row["client_id"] for row in page["clients"]], page["next"]
    assert sorted(found) == devices
    for wrong in ({}, {"filter": "a/#/b"}, {"id": "a", "cursor": "x"}):
        api(site.node(), "/api/v1/pending", "DELETE", status=400, **wrong)


def test_a_command_is_found_at_the_end_of_a_long_queue(site, name):
    (device,) = enrol(site, name, 1)
    source = site.join()
    for _ in range(10):
        source.send(*(wire.publish(5, f"{name}/config", b"x", 1, source.new_id()) for _ in range(100)))
        for _ in range(100):
            source.expect(wire.PUBACK)
    source.publish(f"{name}/config", bytes(100_000), qos=1, props=[(wire.CORRELATION_DATA, name.encode())])
    assert waiting_ids(site, name, "--filter", f"{name}/config") == [device]
    assert pending(site, "withdraw", name, "--filter", f"{name}/config")["withdrawn"] == 1
    assert pending(site, "withdraw", "--filter", f"{name}/+")["withdrawn"] == 1000
    assert api(site.node(), f"/api/v1/clients/{device}")["queued_messages"] == 0


@pytest.mark.parametrize("sender", ["operator", "back end"])
def test_a_reply_is_not_taken_for_its_command(site, name, sender):
    (asleep,), reply_to = enrol(site, name, 1), f"{name}/replies"
    app = site.join(f"{name}-app", **DURABLE)
    app.subscribe(reply_to, qos=1)
    app.disconnect()
    client, request = site.join(), [(wire.CORRELATION_DATA, name.encode()), (wire.RESPONSE_TOPIC, reply_to)]
    if sender == "operator":
        ctl(site.node(), "publish", f"{name}/config", "--id", name)
    else:
        client.publish(f"{name}/config", qos=1, props=request)
    client.publish(reply_to, b"applied", qos=1, props=request[:1])
    client.publish(reply_to, b"with all properties", qos=1, props=request)
    assert waiting_ids(site, name) == waiting_ids(site, name, "--filter", f"{name}/#") == [asleep]
    client.publish(reply_to, b"and a question", qos=1, props=[request[0], (wire.RESPONSE_TOPIC, f"{name}/answers")])
    assert pending(site, "withdraw", name, *([] if sender == "operator" else ["--filter", f"{name}/config"]))["withdrawn"] == 1
    assert asleep not in waiting_ids(site, name)
    again = ctl(site.node(), "pending", "withdraw", name, code=1)
    assert again.stdout == "0 messages withdrawn\n" and reply_to in again.stderr
    app = site.join(f"{name}-app", **DURABLE)
    assert [app.take().payload for _ in range(3)] == [b"applied", b"with all properties", b"and a question"]


def test_a_scheduled_command_is_counted_and_withdrawn(site, name):
    source = site.join()
    for number in range(300):  # more than one page of a queue
        source.publish(f"later/{name}/other", qos=1, props=[(wire.CORRELATION_DATA, b"%d" % number)])
    for number in range(3):
        ctl(site.node(), "publish", f"later/{name}/{number}", "--id", name)
    for verb in ("count", "list"):
        assert ctl(site.node(), "pending", verb, name).stdout.endswith("0 clients (0 offline)\ndelayed: 3 messages in the rule later\n")
    assert pending(site, "count", "--filter", f"later/{name}/#")["delayed"] == {"later": 303}
    missed = ctl(site.node(), "pending", "withdraw", name, "--filter", f"{name}/config", code=1)
    assert f"left out, as on later/{name}/" in missed.stderr
    by_result = ctl(site.node(), "pending", "withdraw", "--filter", f"{name}/config", "--yes", code=1)
    assert "left out, as on later/" in by_result.stderr
    assert ctl(site.node(), "pending", "withdraw", name).stdout == "3 messages withdrawn\n"
    assert pending(site, "count", "--filter", f"later/{name}/#")["delayed"] == {"later": 300}
    assert pending(site, "withdraw", "--filter", f"later/{name}/#")["withdrawn"] == 300
    assert api(site.node(), "/api/v1/connectors/later/queue")["messages"] == []


def test_a_scheduled_command_is_found_after_it_became_due(site, name):
    devices = enrol(site, name, 2)
    ctl(site.node(), "publish", f"soon/{name}", "--id", name)
    wait_until(lambda: waiting_ids(site, name) == devices and "delayed" not in pending(site, "count", name), DEADLINE, "it is due")
    assert pending(site, "withdraw", name)["withdrawn"] == 2


def test_an_id_that_no_queue_holds_is_not_reported_as_delivered_or_stopped(site, name):
    assert "or was never queued" in ctl(site.node(), "pending", "count", name).stderr
    assert "or was never queued" in ctl(site.node(), "pending", "withdraw", name, code=1).stderr


def test_answers_are_complete_once_a_failed_nodes_partitions_are_served(tmp_path):
    with Site(tmp_path, "etcd") as site:
        devices = enrol(site.restart("receipts: [{topics: [all/config]}]"), "all", 30)
        ctl(site.node(), "publish", "all/config", "--id", "v1")
        followed = api(site.node(), "/api/v1/messages", filter="all/#")["last"]
        site.kill("b")

        def is_complete():
            page = api(site.node(), "/api/v1/pending", id="v1")
            assert page["silent_nodes"] == ["b"] or page["waiting"] == len(devices) or page["next"] or page["unread"], page
            return not page["silent_nodes"]
        wait_until(is_complete, 4 * DEADLINE, "the partitions are served")
        site.wait("no partition moves", lambda status: status["to_move"] == 0)
        wait_until(is_complete, DEADLINE, "the last move has ended")
        assert waiting_ids(site, "v1") == devices
        for path in ("clients", "subscriptions", "queues", "streams", "connectors"):
            assert api(site.node(), f"/api/v1/{path}")["silent_nodes"] == [], path
        for method, path in (("GET", "nobody"), ("DELETE", "nobody/session"), ("GET", "nobody/queue")):
            api(site.node(), f"/api/v1/clients/{path}", method, status=404)
        live = api(site.node(), "/api/v1/messages", filter="all/#", after=followed)
        assert (live["silent_nodes"], live["interrupted_nodes"]) == ([], ["b"])
        assert api(site.node(), "/api/v1/overview")["silent_nodes"] == ["b"]
        assert ctl(site.node(), "pending", "withdraw", "v1").stdout == "30 messages withdrawn\n"


def test_a_failed_node_whose_partitions_are_offline_is_missed(tmp_path):
    with Site(tmp_path, "fixed") as site:
        site.restart("{}").kill("b")
        site.wait("b is offline", lambda status: status["offline"] > 0)
        assert 'do not answer: ["b"]' in ctl(site.node(), "pending", "count", "v1", code=1).stderr


def test_wait_sums_up_the_receipts(site, name):
    devices = enrol(site, name, 8)
    publish = ("publish", f"{name}/config", "{}", "--wait", "--timeout")
    assert "and 3 more" in ctl(site.node(), *publish, "1", code=1).stderr
    done = ctl(site.node(), *publish, "1", "--summary", code=1)
    assert done.stdout == "8 waiting (8 offline)\n" and "pending list" in done.stderr
    pending(site, "withdraw", "--filter", f"{name}/config")
    online = [site.join(client_id, **DURABLE) for client_id in devices]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for rejected, line in ((0, "8 acknowledged, 0 waiting\n"), (2, "6 acknowledged, 2 dropped, 0 waiting\n")):
            waited = pool.submit(ctl, site.node(), *publish, "5m", "--summary", "--id", name, code=min(rejected, 1))
            for number, device in enumerate(online):
                device.send(wire.ack(5, wire.PUBACK, device.expect(wire.PUBLISH).packet_id, 0x83 if number < rejected else 0))
            assert waited.result().stdout == line


def test_wait_takes_more_than_a_thousand_devices(tmp_path):
    with Site(tmp_path, "single") as single:
        enrol(single.restart(connectors.blocks_of("commands.md#Configure a fleet", "yaml")[0]), "all", 1001)
        done = ctl(single.node(), "publish", "all/config", "{}", "--wait", "--timeout", "1", "--id", "v1", code=1)
        assert done.stdout == "1001 waiting (1001 offline)\n"
        single.restart("{}")
        assert len(waiting_ids(single, "v1")) == 1001


def test_a_tenant_sees_and_withdraws_only_its_own(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        for name in ("acme", "zeta"):
            Tenant(node, name).leave_queue("door", "config")
            ctl(node, "--tenant", name, "publish", "config", "--id", "v1")
        for words in ([], ["--filter", "#"], ["--filter", "tenants/+/config"]):
            left = ctl(node, "pending", "withdraw", "v1", *words, code=1)
            assert left.stdout == "0 messages withdrawn\n" and "another tenant's" in left.stderr
        assert re.search(r"^door .* config$", ctl(node, "--tenant", "acme", "pending", "list", "v1").stdout, re.M)
        assert ctl(node, "--tenant", "acme", "pending", "withdraw", "v1").stdout == "1 message withdrawn\n"
        assert [row["client_id"] for row in api(node, "/api/v1/pending", id="v1")["clients"]] == ["$tenant/zeta:door"]


def test_a_withdrawal_leaves_a_tenants_request_with_the_same_id(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        for tenant in (acme, zeta):
            tenant.leave_queue("door", "config")
        ctl(node, "publish", "tenants/acme/config", "--id", "1")
        zeta.join().publish("config", qos=1, props=[(wire.CORRELATION_DATA, b"1"), (wire.RESPONSE_TOPIC, "replies")])
        assert ctl(node, "pending", "withdraw", "1", "--filter", "tenants/acme/#").stdout == "1 message withdrawn\n"
        assert ctl(node, "--tenant", "zeta", "pending", "withdraw", "1", "--filter", "config").stdout == "1 message withdrawn\n"


def test_postgresql_keeps_the_outcomes(tmp_path):
    table, query = (each.partition("GRANT")[0] for each in connectors.blocks_of("postgres.md", "sql") if "outcomes" in each)
    connector = connectors.example("postgres.md", -1, type="postgres")
    del connector["target"]
    with Postgres() as server:
        db = Schema(server)
        db.ask(table)
        with connectors.Site(tmp_path, {**connector, **db.login}, receipts=[{"topics": ["all/config"]}]) as single:
            devices = [single.join(f"sensor-{number}") for number in range(3)]
            for device in devices:
                device.subscribe("all/config", qos=1)
            devices.pop().disconnect()
            single.control("publish", "all/config", "--id", "config-42")
            for device in devices:
                device.take()
            single.control("pending", "list", "config-42")
            wait_until(lambda: "for 1 client" in single.control("pending", "count", "config-42"), DEADLINE, "two have acknowledged")
            single.control("pending", "withdraw", "config-42")
            wait_until(lambda: db.ask(query) == [("acknowledged", 2), ("withdrawn", 1)], DEADLINE, "the outcomes are stored")


def test_a_late_subscriber_learns_who_is_online(tmp_path):
    with connectors.Site(tmp_path, connectors.example("presence.md", -1), presence={"events": True}) as single:
        single.wait(state="running")
        single.join("stays/1")
        leaves = single.join("leaves")
        for _ in range(5):
            single.join("flaps").disconnect()
        single.wait(sent=12)
        page = Client(single.address, 5).handshake("page")
        with contextlib.closing(page):
            page.subscribe("online/+", qos=1)
            seen = set()
            while len(seen) < 3:
                seen.add(json.loads(page.take().payload)["client_id"])
            assert seen == {"stays/1", "leaves", "page"}
            leaves.drop()
            while (message := page.take()).payload:
                assert message.topic == "online/page"
            assert message.topic == "online/leaves"
