"""Streams on one node: readers, the admin API, rights, quotas, definitions and what is stored."""

import base64
import json
import pathlib
import queue
import shutil
from collections.abc import Iterator

import client_driver
import mqtt_wire as wire
import paho.mqtt.client as paho
import pytest
from admin_document import api
from builtin_users import add_user, ctl, log_in, skeinmqctl, start_node
from declared_queues import Site, jobs
from definitions import DEFINITIONS, alarm, apply, user_properties, wait_for_catalog
from deployment import unpack
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from streams import ALL, MESSAGES, READINGS, REPLAYS, answer_to_reader, numbers_of, read, served, since, topic_of, write
from support.broker import Broker, wait_until
from support.metrics import value, wait_value
from tenants import Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

MIB = 1 << 20


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Iterator[Site]:
    """Its stream is in the catalog."""
    with Site(tmp_path, "single", {"backup.directory": tmp_path / "backups"}) as running:
        wait_for_catalog(running.restart("{}").node())
        apply(running.node(), {"streams": [READINGS]})
        yield running


def payloads(rows: list[dict]) -> list[int]:
    return [int(base64.b64decode(row["payload_base64"])) for row in rows]


def test_real_clients_read_the_past_and_then_the_present(site: Site, tmp_path: pathlib.Path) -> None:
    writer = site.join()
    write(writer, range(600), devices=2)
    readers = [client_driver.make_client(kind, version, site.node().address, tmp_path)
               for kind in client_driver.ALL_KINDS for version in ("311", "5")]
    for number, reader in enumerate(readers):
        site.clients.callback(reader.close)
        reader.connect(f"reader-{number}")
        assert reader.subscribe(f"$share/$since:1h/{topic_of(1)}", qos=1) == 1
        write(writer, range(600 + 10 * number, 610 + 10 * number), devices=2)
    for reader in readers:
        got = reader.expect(350)
        assert numbers_of(got) == list(range(1, 700, 2)), (reader.kind, reader.version)
        assert {each.topic for each in got} == {topic_of(1)}
        assert dict(got[-1].user).get("stream-sequence") == ("700" if reader.version == "5" else None)


def test_a_library_that_sorts_messages_by_filter_passes_them_on(site: Site) -> None:
    write(site.join(), range(3))
    handled: queue.Queue = queue.Queue()
    reader = paho.Client(paho.CallbackAPIVersion.VERSION2) if hasattr(paho, "CallbackAPIVersion") else paho.Client()
    reader.message_callback_add(ALL, lambda *call: handled.put(call[-1]))  # as Node-RED and HiveMQ's client derive it
    reader.on_connect = lambda *_: reader.subscribe(f"$share/$since:earliest/{ALL}", qos=1)
    reader.connect(*site.node().address)
    reader.loop_start()
    site.clients.callback(reader.loop_stop)
    assert numbers_of(handled.get(timeout=DEADLINE) for _ in range(3)) == [0, 1, 2]


def test_a_stream_keeps_a_message_once_with_any_qos_and_any_of_its_filters(site: Site) -> None:
    apply(site.node(), {"streams": [{**READINGS, "from": ["fleet/#", ALL, "log/+"]}]})
    client = site.join()
    for qos, topic in enumerate((topic_of(1), "log/1", "fleet")):
        client.publish(topic, b"%d" % qos, qos, retain=True)
        served(site.node(), messages=qos + 1)
    client.subscribe("$stream/readings", qos=1, props=since("earliest"))
    assert [(each.payload, each.retain) for each in (client.take() for _ in range(3))] == [(b"0", False), (b"1", False), (b"2", False)]
    assert "from" in apply(site.node(), {"streams": [{**READINGS, "from": [ALL, "$share/g/t"]}]}, status=400)["error"]


def test_a_durable_reader_keeps_its_position_through_a_kill(site: Site) -> None:
    write(site.join(), range(50))
    reader = site.join("reader", clean=False, props=LASTING)
    reader.subscribe(ALL, qos=1, props=since("earliest"))
    assert read(reader, 50) == list(range(50))
    reader.disconnect()
    write(site.join(), range(50, 100))
    site.restart("{}")
    reader = site.join("reader", clean=False, props=LASTING)
    reader.subscribe(ALL, qos=1, props=since("earliest"))
    write(site.join(), range(100, 110))
    assert read(reader, 60) == list(range(50, 110))


def test_one_device_is_found_on_any_page_with_its_whole_payload(site: Site) -> None:
    node, writer = site.node(), site.join()
    write(writer, range(5_000), devices=4)
    write(writer, range(5_000, 5_001), devices=4, size=100_000)
    listed = json.loads(ctl(node, "--json", "streams", "read", "readings", "--topic", topic_of(1), "--all").stdout)["messages"]
    assert payloads(listed) == list(range(1, 5_000, 4))
    last = ctl(node, "streams", "read", "readings", "--topic", topic_of(0), "--last", 3, "--payload").stdout
    assert last.split()[1::2] == ["4992", "4996", "5000"] and len(last) > 100_000
    assert payloads(api(node, MESSAGES, filter="fleet/2/#", newest_first=True, limit=2)["messages"]) == [4_998, 4_994]
    moment = listed[600]["received_at"]
    assert {row["received_at"] for row in api(node, MESSAGES, since=moment, until=moment)["messages"]} == {moment}
    assert ctl(node, "streams", "list").stdout.splitlines()[1].split()[:3] == ["readings", "a", "5001"]
    wait_value(node, "skeinmq_stream_messages", 5_001, DEADLINE, stream="readings")


def test_a_wrong_offset_or_definition_gets_its_cause_and_changes_nothing(site: Site) -> None:
    node, reader = site.node(), site.join()
    write(reader, range(3))
    code, reason = answer_to_reader(reader, ALL, "yesterday")
    assert code == 0x8F and "RFC 3339" in reason
    assert answer_to_reader(reader, "plant/#", "1h") == (0x8F, "no stream keeps topics of this filter")
    assert "RFC 3339" in api(node, MESSAGES, status=400, since="1800000000")["error"]
    assert "streams list" in api(node, "/api/v1/streams/reading/messages", status=404)["error"]
    assert "connector/NAME" in api(node, REPLAYS, "POST", status=400, into="jobs", since="1h")["error"]
    for wrong, cause in (({"name": "readings", "from": [ALL]}, "max_bytes"), ({**READINGS, "max_age": "a day"}, "max_age"),
                         ({**READINGS, "from": ["a/#/b"]}, "from"), ({**READINGS, "maxage": "1h"}, "maxage"),
                         ({**READINGS, "tenant": "acme"}, "is not of the tenant")):
        assert cause in apply(node, {"streams": [wrong]}, status=400)["error"]
    assert "--force" in apply(node, {"streams": [{**READINGS, "max_age": "1h"}]}, status=409)["error"]
    assert "--force" in api(node, f"{DEFINITIONS}/streams/readings", "DELETE", status=409)["error"]
    assert "streams delete" in api(node, "/api/v1/clients/%24stream%2Freadings/session", "DELETE", status=400)["error"]
    served(node, messages=3, max_bytes=64 * MIB, max_age_seconds=0, readers=0)
    ctl(node, "streams", "delete", "readings", "--force")
    wait_until(lambda: not api(node, "/api/v1/streams")["streams"], DEADLINE, "the stream is gone")
    apply(node, {"streams": [READINGS]})
    served(node, messages=0)


def test_a_reader_that_retention_has_passed_is_told_and_counted(site: Site) -> None:
    node = site.node()
    apply(node, {"streams": [{**READINGS, "max_bytes": "1MiB"}]})
    reader = site.join("reader", clean=False, props=LASTING)
    reader.subscribe(ALL, qos=1, props=since("latest"))
    reader.disconnect()
    write(site.join(), range(300), size=10_000)
    kept = served(node, bytes=lambda held: held <= MIB).messages
    first = site.join("reader", clean=False, props=LASTING).take()
    assert int(first.payload) == 300 - kept == int(user_properties(first)["stream-missed"])
    wait_until(lambda: value(node, "skeinmq_stream_readers_passed_total", stream="readings") > 0, DEADLINE, "the loss is counted")
    site.wait_log("stream.reader_passed stream=readings client_id=reader")


def test_a_replay_refills_one_queue_and_raises_no_alarm_again(site: Site) -> None:
    node, watcher = site.node(), site.join()
    write(site.join(), range(500), devices=5)
    rule = {**alarm(0), "from": [ALL], "select": "SELECT 'alarms/all' AS topic, payload FROM messages"}
    apply(node, {"queues": [{"name": "jobs", "from": ALL, "max_messages": 20}], "connectors": [rule]})
    watcher.subscribe("alarms/#", qos=1)
    assert "alarms again" in api(node, REPLAYS, "POST", status=409, into=f"connector/{rule['name']}", since="1h")["error"]
    ctl(node, "streams", "replay", "readings", "--since", "1h", "--into", "queue/jobs")
    assert "replay of readings into queue/jobs" in ctl(node, "streams", "list").stdout
    worker = site.worker(f"$share/jobs/{ALL}")
    assert jobs(worker, 500) == list(range(500))
    worker.disconnect()
    served(node, replays=[], messages=500)
    api(node, REPLAYS, "DELETE", status=404, into="queue/jobs")
    api(node, REPLAYS, "POST", into="queue/jobs", since="earliest")
    ctl(node, "streams", "cancel", "readings", "--into", "queue/jobs")
    served(node, replays=[])
    write(site.join(), range(500, 501))
    watcher.take(payload=b"500")


def test_explain_names_a_stream_and_no_publisher_waits_for_it(site: Site) -> None:
    node = site.node()
    apply(node, {"receipts": [{"name": "all", "topics": [ALL]}]})
    served(node)
    assert "$stream/readings" in ctl(node, "explain", topic_of(1)).stdout
    assert ctl(node, "publish", topic_of(1), "--wait", code=1).stdout == "no_subscriber\n"
    served(node, messages=1)


def test_a_backup_has_the_stream_and_its_index(site: Site) -> None:
    write(site.join(), range(100), devices=10)
    (made,) = json.loads(ctl(site.node(), "--json", "backup", "whole").stdout)["nodes"]
    write(site.join(), range(100, 200), devices=10)
    site.kill()
    skeinmqctl("store", "verify", "--data-dir", made["path"])
    shutil.rmtree(site.folder / "a")
    shutil.copytree(made["path"], site.folder / "a")
    served(site.restart("{}").node(), messages=100)
    assert payloads(api(site.node(), MESSAGES, filter=topic_of(3))["messages"]) == list(range(3, 100, 10))


def test_the_past_needs_its_own_right(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[READINGS])) as node:
        write(back_end(node), range(4), devices=2)
        ctl(node, "roles", "add", "app", "--read", ALL)
        reader = log_in(node.devices, "app", add_user(node, "app", "--role", "app"))
        assert answer_to_reader(reader, topic_of(1), "1h") == (0x87, "reading a stream needs the right `history`")
        ctl(node, "roles", "grant", "app", "--history", topic_of(1))
        assert answer_to_reader(reader, topic_of(0), "1h")[0] == 0x87
        assert answer_to_reader(reader, topic_of(1), "1h")[0] == 1
        assert read(reader, 2) == [1, 3]


def test_a_tenant_reads_only_its_own_past_and_none_from_before_its_deletion(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[{**READINGS, "from": [f"tenants/+/{ALL}"]}])) as node:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        write(zeta.join(), range(10, 12))
        write(acme.join(), range(2))
        reader = acme.join()
        reader.subscribe(ALL, qos=1, props=since("earliest"))
        reader.take(topic=topic_of(0), payload=b"0")
        ctl(node, "tenants", "delete", "acme")
        wait_until(lambda: "acme" not in ctl(node, "tenants", "list").stdout, DEADLINE, "the tenant is gone")
        reader = Tenant(node, "acme").join()
        write(reader, range(5, 6))
        reader.subscribe("$stream/readings", qos=1, props=since("earliest"))
        reader.take(topic=topic_of(0), payload=b"5")


def test_a_tenant_pays_for_its_stream_which_gives_way_before_its_queue(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of()) as node:
        acme = Tenant(node, "acme", max_queued_bytes=2 * MIB)
        answer = apply(node, {"streams": [{**READINGS, "from": [acme.prefix + ALL], "tenant": "acme", "max_bytes": "4MiB"}]})
        assert "its tenant's max_queued_bytes (2MiB)" in answer["warnings"][0]
        acme.leave_queue("sleeper", "commands")
        write(acme.join(), range(300), size=10_000)
        served(node, bytes=lambda held: MIB < held <= 2 * MIB)
        wait_until(lambda: acme.figure("queued_bytes") > MIB, DEADLINE, "the tenant is charged")
        assert set(burst(acme.join(), [("commands", b"%10000d" % number) for number in range(120)])) == {0}
        served(node, bytes=lambda held: 0 < held < MIB)
        assert read(acme.join("sleeper", lasting=True), 120) == list(range(120))


def test_a_replay_leaves_room_in_its_tenants_quota(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of()) as node:
        acme = Tenant(node, "acme", max_queued_bytes=MIB)
        apply(node, {"streams": [{**READINGS, "from": [acme.prefix + ALL]}]})
        acme.leave_queue("sleeper", "commands")
        assert set(burst(acme.join(), [("commands", b"%10000d" % number) for number in range(60)])) == {0}
        write(acme.join(), range(300), size=10_000)
        apply(node, {"queues": [{"name": "jobs", "from": acme.prefix + ALL}]})
        api(node, REPLAYS, "POST", into="queue/jobs", since="earliest")
        served(node, replays=lambda replays: not replays or replays[0]["left"] < 300)
        worker = back_end(node)
        worker.subscribe(f"$share/jobs/{acme.prefix}{ALL}", qos=1)
        assert jobs(worker, 300) == list(range(300))
        assert read(acme.join("sleeper", lasting=True), 60) == list(range(60))


def test_one_tenants_readers_leave_places_for_another(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[{**READINGS, "from": [f"tenants/+/{ALL}"]}])) as node:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        write(zeta.join(), range(1))
        hogs = [acme.join() for _ in range(10)]
        for hog in hogs:
            hog.send(wire.subscribe(5, hog.new_id(), [(topic_of(device), 1) for device in range(100)], since("latest")))
            assert set(hog.expect_suback().codes) == {1}
        served(node, readers=1_000)
        reader = zeta.join()
        reader.subscribe(ALL, qos=1, props=since("earliest"))
        assert read(reader, 1) == [0]


def test_apply_names_a_stream_that_cannot_fit_the_nodes_quota(site: Site) -> None:
    assert apply(site.node(), {"streams": [READINGS]})["warnings"] == []
    (warning,) = apply(site.node(), {"streams": [{**READINGS, "max_bytes": "500TiB"}]})["warnings"]
    assert "stream 'readings'" in warning and "limits.max_total_queued_bytes" in warning


def test_a_tenants_new_stream_hides_no_past(tmp_path: pathlib.Path) -> None:
    with start_node(tmp_path, config_of(streams=[{**READINGS, "from": [f"tenants/+/{ALL}"], "max_age": "48h"}])) as node:
        acme = Tenant(node, "acme")
        write(acme.join(), range(5))
        apply(node, {"streams": [{**READINGS, "name": "acme", "tenant": "acme", "from": [acme.prefix + "fleet/#"], "max_age": "720h"}]})
        served(node, "acme")
        acme.join().publish("fleet/0/state", b"5", 1)
        write(acme.join(), range(6, 7))
        for wanted, numbers in ((f"$share/$since:1w/{topic_of(0)}", [0, 1, 2, 3, 4, 6]), ("$share/$since:24h/fleet/0/#", list(range(7)))):
            reader = acme.join()
            reader.subscribe(wanted, qos=1)
            assert read(reader, len(numbers)) == numbers
        reader = acme.join()
        reader.subscribe("$stream/acme", qos=1, props=since("earliest"))
        assert read(reader, 2) == [5, 6]


def test_a_stream_gives_way_at_the_nodes_quota(tmp_path: pathlib.Path) -> None:
    (tmp_path / "broker.yaml").write_text(json.dumps({"streams": [{**READINGS, "max_bytes": "12MiB"}]}))
    settings = {"limits.max_total_queued_bytes": "8MiB", "limits.when_node_full": "drop"}
    with Broker.start(shards=2, settings=settings, arguments=["--config", str(tmp_path / "broker.yaml")]) as node:
        sleeper = back_end(node, "sleeper", clean=False, props=LASTING)
        sleeper.subscribe("commands", qos=1)
        sleeper.disconnect()
        write(back_end(node), range(1_000), size=10_000)
        for first in range(0, 600, 20):
            burst(back_end(node), [("commands", b"%10000d" % number) for number in range(first, first + 20)])
        served(node, bytes=lambda held: 0 < held < 3 * MIB)
        assert read(back_end(node, "sleeper", clean=False, props=LASTING), 600) == list(range(600))


def test_a_stored_stream_its_reader_and_its_replay_open(tmp_path: pathlib.Path) -> None:
    deployment, _ = unpack("streams", tmp_path)
    skeinmqctl("store", "verify", "--data-dir", tmp_path / "a")
    exported = [json.loads(line) for line in skeinmqctl("store", "export", "--data-dir", tmp_path / "a").stdout.splitlines()]
    assert [each["client_id"] for each in exported if each["type"] == "stream"] == ["$stream/readings"]
    assert max(each["sequence"] for each in exported if each["type"] == "stream_mark") == 1_101
    assert {each["client_id"]: each["readers"][0]["sources"][0]["next_sequence"] for each in exported if "readers" in each} == {
        "reader": 1_101, "$queue/jobs": 11}
    with deployment:
        node = deployment.start().wait_whole().nodes["a"]
        served(node, messages=1_105)
        assert payloads(api(node, MESSAGES, filter=topic_of(3), limit=200)["messages"]) == list(range(3, 1_105, 10))
        assert api(node, "/api/v1/roles/historian")["rules"][0]["allow"] == ["history"]
        assert read(Client(node.address, 5).handshake("reader", clean=False, props=LASTING), 5) == list(range(1_100, 1_105))
        worker = back_end(node, props=[(wire.RECEIVE_MAXIMUM, 100)])
        worker.subscribe(f"$share/jobs/{ALL}", qos=1)
        assert jobs(worker, 1_105) == list(range(1_105))
