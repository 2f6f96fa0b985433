"""Erased data leaves streams, exports and disks (docs/erasing-data.md)."""

import base64
import json
import pathlib

import pytest
from admin_document import api
from builtin_users import ctl, log_in, skeinmqctl, start_node
from connectors import wait_for
from declared_queues import Site
from definitions import apply, wait_for_catalog
from deployment import unpack
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from streams import ALL, MESSAGES, READINGS, read, served, since, topic_of, write
from support.broker import Broker, wait_until
from tenants import Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

# Compression keeps the first occurrence of such a text. Base64 keeps it, too, because its length is a multiple of three.
SECRET = b"Zq7#Kx2!Wv9$Jm4"
ENCODED = base64.b64encode(SECRET).decode()
# In a queue's entry, a body that queues share, and a large payload.
PAYLOADS = [SECRET, SECRET + b"." * 200, SECRET + b"." * 20_000]


def files_with(text: bytes, data: pathlib.Path) -> list[str]:
    def has(file: pathlib.Path) -> bool:
        try:
            return file.is_file() and text in file.read_bytes()
        except FileNotFoundError:  # a compaction has replaced it, perhaps by a file that was not listed
            return True
    return [file.name for file in list(data.rglob("*")) if has(file)]


def export(data: pathlib.Path) -> str:
    return "".join(skeinmqctl("store", "export", "--data-dir", str(data), *more).stdout for more in ((), ("--retained",)))


def expect_scrubbed(node: Broker, data: pathlib.Path) -> None:
    wait_until(lambda: "store.scrubbed" in node.log() and not files_with(SECRET, data), 4 * DEADLINE, f"{data} is scrubbed")
    assert ENCODED not in export(data)


def publish_secrets(client: Client, topic: str) -> None:
    for payload in PAYLOADS:
        client.publish(topic, payload, 1)


def test_a_device_leaves_all_nodes_also_one_that_was_down(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path, "etcd") as site:
        wait_for_catalog(*site.restart("{}").nodes.values())
        apply(site.node(), {"streams": [READINGS, {**READINGS, "name": "all", "from": ["fleet/#"]}]})
        for node in site.nodes.values():
            served(node)
            served(node, "all")
        for client_id in ("meter", "archive"):
            client = site.join(client_id, clean=False, props=LASTING)
            client.subscribe("fleet/7/#", qos=1)
            client.disconnect()
        writer = site.join()
        write(writer, range(3))
        publish_secrets(writer, topic_of(7))
        writer.publish("fleet/7/settings", SECRET, 1, retain=True)
        writer.publish("$delayed/1h/fleet/7/settings", SECRET, 1)
        down = served(site.node()).owner
        site.stop(down)  # its data is in tables then
        assert ENCODED in export(tmp_path / down)
        node = site.node()
        wait_until(lambda: served(node).owner != down != served(node, "all").owner, DEADLINE, "other nodes serve the streams")
        wait_until(lambda: not api(node, "/api/v1/clients")["silent_nodes"], 4 * DEADLINE, "the failover is complete")
        erased = json.loads(ctl(node, "decommission", "--client", "meter", "--filter", "fleet/7/#", "--yes", "--json").stdout)
        assert (erased["sessions"], erased["pending"]["withdrawn"], erased["retained"]) == ({"meter": 4}, 5, 1)
        assert erased["history"] == {"readings": 3, "all": 5}  # with the removal of the retained message
        site.start(down).wait_whole()
        for name, each in site.nodes.items():
            expect_scrubbed(each, tmp_path / name)
        reader = site.join()
        reader.subscribe("fleet/#", qos=1, props=since("earliest"))
        assert read(reader, 3) == [0, 1, 2]
        served(node, "all", messages=3)
        site.stop()
        for name in site.names:
            skeinmqctl("store", "verify", "--data-dir", str(tmp_path / name))


def test_erasures_show_what_will_go_and_stay_inside_the_tenant(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[{**READINGS, "from": [f"tenants/+/{ALL}"]}])) as node:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        for tenant in (acme, zeta):
            tenant.leave_queue("meter", "fleet/0/command")
            writer = tenant.join()
            write(writer, range(6), devices=2)
            writer.publish("fleet/0/command", b"off", 1, retain=True)
            writer.disconnect()
        erase = ("--tenant", "acme", "streams", "erase", "readings", "--filter", "+/1/#")
        assert "3 messages would be erased" in ctl(node, *erase, code=2).stderr
        assert ctl(node, *erase, "--yes").stdout == "3 messages erased\n"
        decommission = ("--tenant", "acme", "decommission", "--user", "dev", "--filter", "#")
        plan = ["user dev", "session meter: 1 queued message", "pending: waiting for 1 client (1 offline)", "retained: 1 message",
                "stream readings: 3 messages"]
        assert ctl(node, *decommission, "--dry-run").stdout.splitlines() == plan
        assert ctl(node, *decommission, code=2).stderr.splitlines()[:-1] == plan
        served(node, messages=9)
        ctl(node, *decommission, "--yes")
        assert ctl(node, *decommission, "--dry-run").stdout.splitlines() == [
            "user dev: there is none", "pending: waiting for 0 clients (0 offline)", "retained: 0 messages"]
        untouched = ctl(node, "--tenant", "zeta", *decommission[2:], "--dry-run").stdout.splitlines()
        assert untouched == [*plan[:-1], "stream readings: 6 messages"]
        for wrong in ({}, {"filter": "a/#/b"}, {"filter": "#", "cursor": "x"}):
            api(node, MESSAGES, "DELETE", status=400, **wrong)
        assert "no node serves" in ctl(node, "streams", "erase", "absent", "--filter", "#", "--yes", code=3).stderr


def test_a_deleted_tenant_leaves_a_shared_stream_and_the_disk(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[{**READINGS, "from": [f"tenants/+/{ALL}"]}])) as node:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        writer = acme.join()
        write(writer, range(3_000))
        write(zeta.join(), range(2))
        publish_secrets(writer, topic_of(7))
        assert files_with(SECRET, tmp_path / "data")
        ctl(node, "tenants", "delete", "acme")
        served(node, messages=2)
        expect_scrubbed(node, tmp_path / "data")
        assert acme.prefix not in export(tmp_path / "data")
        reader = back_end(node, "reader")
        reader.subscribe("tenants/#", qos=1, props=since("earliest"))
        assert read(reader, 2) == [0, 1]
        listed = {"readers": [{"client_id": "reader", "filter": f"tenants/+/{ALL}", "lag": 0}], "total": 1}
        wait_until(lambda: api(node, "/api/v1/streams/readings/readers") == listed, DEADLINE, "the reader is listed without a lag")


def test_stored_erasures_hold_and_the_owed_scrub_follows(tmp_path: pathlib.Path) -> None:
    deployment, facts = unpack("erasure", tmp_path)
    with deployment:
        skeinmqctl("store", "verify", "--data-dir", str(tmp_path / "a"))
        node = deployment.start().wait_whole().nodes["a"]
        served(node, messages=2)
        reader = deployment.connect("reader")
        reader.subscribe(ALL, qos=1, props=since("earliest"))
        assert read(reader, 2) == facts["left"]
        wait_until(lambda: "store.scrubbed" in node.log(), 4 * DEADLINE, "the disk is scrubbed")
        assert files_with(topic_of(1).encode(), tmp_path / "a") in ([], [next((tmp_path / "a/db").glob("MANIFEST*")).name])


def test_decommissioning_reaches_every_queue_and_what_the_device_has_scheduled(tmp_path: pathlib.Path) -> None:
    rule = {"type": "republish", "from": ["fleet/+/telemetry"], "publish_to": ["fleet/+/last"]}
    rules = [{**rule, "name": "last", "select": "SELECT 'fleet/' || level(2) || '/last' AS topic, true AS retain FROM messages"},
             {**rule, "name": "fails", "select": "SELECT 'elsewhere/' || level(2) AS topic FROM messages"}]
    with start_node(tmp_path, config_of(connectors=rules, queues=[{"name": "jobs", "from": "fleet/+/telemetry"}])) as node:
        for name in ("last", "fails"):
            wait_for(node, name, state="running")
        ctl(node, "connectors", "pause", "last")
        wait_for(node, "last", state="paused")
        for name, payload in (("s1", SECRET), ("s10", b"stays")):
            user = api(node, "/api/v1/users", "POST", {"name": name, "superuser": True}, status=201)
            device = log_in(node.devices, name, user["password"], f"id-of-{name}")
            burst(device, [(f"fleet/{name}/telemetry", payload)] * 70 + [("$delayed/1h/reports", payload)])
            device.disconnect()
        back_end(node, "meter").publish("$delayed/1h/reports", SECRET, 1)
        wait_for(node, "fails", dead_letters=140)
        decommission = ("decommission", "--user", "s1", "--client", "meter", "--filter", "fleet/s1/#")
        assert {"scheduled: 2 messages", "$connector/last: 70 messages", "$connector/fails/dead: 70 messages",
                "$queue/jobs: 70 messages"} <= set(ctl(node, *decommission, "--dry-run").stdout.splitlines())
        ctl(node, *decommission, "--yes")
        ctl(node, "connectors", "resume", "last")
        wait_for(node, "last", queued_messages=0, sent=70)
        wait_for(node, "fails", dead_letters=70)
        assert list(back_end(node).retained("fleet/#")) == ["fleet/s10/last"]
        assert api(node, "/api/v1/queues/jobs/waiting")["total"] == 70
        assert api(node, "/api/v1/pending", filter="reports")["scheduled"] == 1
        expect_scrubbed(node, tmp_path / "data")


def test_a_deleted_tenants_events_leave_the_streams(tmp_path: pathlib.Path) -> None:
    audit = {**READINGS, "name": "audit", "from": ["$events/#"]}
    with start_node(tmp_path, config_of(streams=[audit], presence={"events": True})) as node:
        served(node, "audit")
        clients = [Tenant(node, name).join("pump") for name in ("acme", "acme2")]
        served(node, "audit", messages=len(clients))
        ctl(node, "tenants", "delete", "acme")
        topics = [each["topic"] for each in api(node, "/api/v1/streams/audit/messages")["messages"]]
        assert topics == ["$events/clients/$tenant%2Facme2:pump/connected"]
