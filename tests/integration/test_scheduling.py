"""Messages with a due time, through each entrance (docs/scheduling.md)."""

import contextlib
import datetime
import json
import shutil
import time

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from builtin_users import add_user, ctl, log_in, skeinmqctl, start_node
from connectors import blocks_of
from definitions import apply
from deployment import Deployment, unpack
from etcd import EtcdCluster
from http_callers import Caller, basic
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from republish_rules import rule
from streams import served, since
from support.broker import free_port, wait_until
from support.metrics import value
from tenants import QUOTA_EXCEEDED, Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

WRONG_TIME, NOT_AUTHORIZED = 0x83, 0x87


def due(when):
    return [(wire.USER_PROPERTY, ("skeinmq-due", when))]


def scheduled(node, topic_filter):
    return json.loads(ctl(node, "--json", "pending", "list", "--filter", topic_filter).stdout).get("scheduled_messages", [])


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    port = free_port()
    listener = ["--listen", f"http://127.0.0.1:{port}?authentication=fleet"]
    with start_node(tmp_path_factory.mktemp("scheduling"), config_of(), more=listener) as node:
        ctl(node, "roles", "add", "backend", "--publish", "fleet/#")
        node.web, node.password = port, add_user(node, "backend", "--role", "backend")
        yield node


def test_each_entrance_schedules_and_nothing_comes_early(site, name):
    topic = f"fleet/{name}"
    with contextlib.closing(back_end(site)) as device, Caller(site.web, basic("backend", site.password)) as caller:
        device.subscribe(topic, qos=1)
        began = time.time()
        for version in (3, 4, 5):
            Client(site.address, version).handshake(f"old-{version}").publish(f"$delayed/2/{topic}", b"prefix", 1)
        device.publish(topic, b"property", 1, props=[*due("2s"), (wire.USER_PROPERTY, ("kept", "yes"))], ok=[0])
        assert caller.post(f"{topic}?due={began + 2}", b"http").status == 200
        assert "scheduled for" in ctl(site, "publish", topic, "--message", "ctl", "--due", "2").stdout
        got = [device.take(topic=topic)]
        assert time.time() >= began + 2
        got += [device.take(topic=topic) for _ in range(5)]
        assert sorted(each.payload for each in got) == [b"ctl", b"http", b"prefix", b"prefix", b"prefix", b"property"]
        assert [pair for each in got for kind, pair in each.props if kind == wire.USER_PROPERTY] == [("kept", "yes")]


def test_a_wrong_time_gets_its_cause_at_each_entrance(site, name):
    topic, cause = f"fleet/{name}", "the due time is more than a year ahead"
    with contextlib.closing(back_end(site)) as client, Caller(site.web, basic("backend", site.password)) as caller:
        assert (wire.REASON_STRING, cause) in client.publish(topic, b"x", 1, props=due("400d"), ok=[WRONG_TIME]).props
        for qos in (0, 1):
            answer = caller.post(f"{topic}?due=400d&qos={qos}")
            assert (answer.status, json.loads(answer.body)["error"]) == (400, cause)
        assert caller.post(f"{topic}?due=5&reply=r").status == 400
    assert ask(site, "/api/v1/publish", "POST", json.dumps({"topic": topic, "due": "400d"})) == (400, {"error": cause})
    assert scheduled(site, topic) == []


def test_the_publisher_needs_the_right_to_the_final_topic(site, name):
    with contextlib.closing(log_in(site.devices, "backend", site.password, name)) as client:
        client.publish(f"$delayed/1h/fleet/{name}", b"x", 1, ok=[0])
        client.publish(f"$delayed/1h/doors/{name}", b"x", 1, ok=[NOT_AUTHORIZED])
    assert [each["topic"] for each in scheduled(site, f"+/{name}")] == [f"fleet/{name}"]


def test_pending_lists_the_last_of_an_id_and_withdraws_it(site, name):
    for when in ("1h", "2d"):
        due_at = api(site, "/api/v1/publish", "POST", {"topic": f"fleet/{name}", "id": name, "due": when})["due_at"]
    assert [(each["id"], each["due_at"]) for each in scheduled(site, f"fleet/{name}")] == [(name, due_at)]
    assert "scheduled: 1 message" in ctl(site, "pending", "count", name).stdout
    assert "1 message withdrawn" in ctl(site, "pending", "withdraw", name).stdout
    assert scheduled(site, f"fleet/{name}") == []


def test_a_tenant_pays_for_its_room_and_its_messages_go_with_it(site):
    greedy, other = Tenant(site, "greedy", max_queued_bytes=100_000), Tenant(site, "other")
    with contextlib.closing(greedy.join()) as client, contextlib.closing(other.join()) as neighbour:
        reasons = burst(client, [(f"$delayed/1h/t/{number}", b"x" * 1000) for number in range(120)])
        assert 50 < reasons.count(0) < 100 and set(reasons) == {0, QUOTA_EXCEEDED}
        neighbour.publish("$delayed/1h/t", b"x", 1, props=[(wire.CORRELATION_DATA, b"theirs")], ok=[0])
    assert "scheduled: 1 message" in ctl(site, "pending", "count", "theirs").stdout
    assert "0 messages withdrawn" in ctl(site, "pending", "withdraw", "theirs", code=1).stdout
    assert [each["topic"] for each in json.loads(
        ctl(site, "--json", "--tenant", "other", "pending", "list", "--filter", "#").stdout)["scheduled_messages"]] == ["tenants/other/t"]
    ctl(site, "tenants", "delete", "greedy")
    wait_until(lambda: len(scheduled(site, "tenants/#")) == 1, DEADLINE, "only the other tenant's message is left")


def test_the_results_of_one_message_do_not_replace_each_other(site, name):
    select = "SELECT 'reminders' AS topic, value AS payload, '1h' AS due FROM messages, json_each(payload)"
    assert ctl(site, "rules", "try", "--select", select, "--topic", "remind", "--message", "[1, 2]").stdout.count("is scheduled for") == 2
    apply(site, {"connectors": [rule(select, "remind", publish_to=["reminders"], **{"from": ["remind"]})]})
    wait_until(lambda: "$connector/remind" in ctl(site, "explain", "remind").stdout, DEADLINE, "the rule has subscribed")
    ctl(site, "publish", "remind", "--message", "[1, 2, 3]", "--id", name)
    wait_until(lambda: len(scheduled(site, "reminders")) == 3, DEADLINE, "three results wait")
    assert "3 messages withdrawn" in ctl(site, "pending", "withdraw", name).stdout


def test_the_recipe_for_silence_has_one_alarm_for_each_device(tmp_path):
    (tmp_path / "rule.yaml").write_text(blocks_of("scheduling.md", "yaml")[0])
    with start_node(tmp_path, config_of()) as node, contextlib.closing(back_end(node)) as device:
        ctl(node, "apply", "-f", str(tmp_path / "rule.yaml"))
        wait_until(lambda: "$connector/silence" in ctl(node, "explain", "fleet/1/telemetry").stdout, DEADLINE, "the rule has subscribed")
        for number in range(10):
            device.publish(f"fleet/{number % 2}/telemetry", b"{}", number // 2 % 2, retain=True)
        wait_until(lambda: value(node, "skeinmq_scheduled_total", step="replaced") == 8, DEADLINE, "each reading has replaced an alarm")
        assert sorted(each["topic"] for each in scheduled(node, "#")) == ["alarms/0/silent", "alarms/1/silent"]


def test_a_result_without_room_holds_up_no_replacement(tmp_path):
    select = "SELECT 'out/' || level(2) AS topic, '1h' AS due, 'x' AS due_id FROM messages"
    config = config_of(connectors=[rule(select)], limits={"max_total_queued_bytes": "4MiB"})
    with start_node(tmp_path, config) as node, contextlib.closing(back_end(node)) as device:
        wait_until(lambda: "$connector/r" in ctl(node, "explain", "in/0").stdout, DEADLINE, "the rule has subscribed")
        for number in [*range(40), 0]:
            device.publish(f"in/{number}", b"x" * 50_000, 1)
        wait_until(lambda: value(node, "skeinmq_scheduled_total", step="replaced") == 1, DEADLINE, "the first result is replaced")
        assert api(node, "/api/v1/connectors/r/dead")["messages"]


def test_before_the_cluster_version_a_due_time_is_refused(tmp_path):
    with Deployment(tmp_path, "single", {"cluster.version": 5}) as deployment:
        node = deployment.start().wait_whole().nodes["a"]
        status, answer = ask(node, "/api/v1/publish", "POST", json.dumps({"topic": "t", "due": "5m"}))
        assert status == 400 and "cluster finalize" in answer["error"]


def test_stored_messages_come_in_their_order(tmp_path):
    deployment, facts = unpack("scheduled", tmp_path)
    with deployment:
        exported = [json.loads(line) for line in skeinmqctl("store", "export", "--data-dir", tmp_path / "a").stdout.splitlines()]
        assert [each["message"]["topic"] for each in exported if each["type"] == "scheduled"] == ["tariff"] * 2
        device = deployment.start().wait_whole().connect("device", clean=False, props=LASTING)
        assert [device.expect(wire.PUBLISH, topic="tariff").payload.decode() for _ in facts["due"]] == facts["due"]


def test_messages_outlive_their_node(tmp_path, request):
    cluster = EtcdCluster(tmp_path)
    request.addfinalizer(cluster.stop)
    device = cluster.join("a", "device", lasting=True)
    device.subscribe("t/#", qos=1)
    device.disconnect()
    assert set(burst(cluster.join("b"), [(f"$delayed/2/t/{number}", b"%d" % number) for number in range(300)])) == {0}
    cluster.kill("b")
    cluster.wait_balanced()
    device, missing = cluster.join("a", "device", lasting=True), set(range(300))
    while missing:
        missing.discard(int(device.take().payload))


@pytest.mark.long
def test_all_fall_due_through_a_kill_a_lost_disk_and_scaling(tmp_path, request):
    """A stream notes when each was published. A tenth of them replace an earlier one."""
    count, spread = 100_000, 90
    cluster = EtcdCluster(tmp_path, copies=3)
    request.addfinalizer(cluster.stop)
    apply(cluster.nodes["a"], {"streams": [{"name": "due", "from": ["t/#"], "max_bytes": "100MiB"}]})
    served(cluster.nodes["a"], "due")
    writer, first_due = cluster.join("a"), int(time.time()) + 40

    def schedule(numbers, payload):
        for start in range(0, len(numbers), 500):
            batch = numbers[start:start + 500]
            writer.send(*(wire.publish(5, f"$delayed/{first_due + spread * each // count}/t/{each % 1000}", payload % each, 1,
                                       writer.new_id(), props=[(wire.CORRELATION_DATA, b"%d" % each)]) for each in batch))
            assert {writer.expect(wire.PUBACK).reason for _ in batch} == {0}

    def published():
        return sum(value(node, "skeinmq_scheduled_total", step="published") for node in cluster.nodes.values())

    def settle():
        cluster.wait_balanced()
        before = published()
        wait_until(lambda: published() > before + 2000 or time.time() > first_due + spread, 10 * DEADLINE, "more are published")

    schedule(range(0, count, 10), b"replaced %d")
    schedule(range(count), b"%d")
    settle()
    cluster.kill("b")
    settle()
    cluster.start("b")
    settle()
    cluster.kill("c")
    shutil.rmtree(tmp_path / "c")
    for name in "cde":
        cluster.start(name)
    settle()
    for name in "ed":
        ctl(cluster.nodes[name], "cluster", "leave", "--wait", "120")
        cluster.drain(name)
    cluster.wait_balanced()
    wait_until(lambda: not any(value(node, "skeinmq_scheduled_messages") for node in cluster.nodes.values()), 10 * DEADLINE, "none waits")

    reader, missing = cluster.join("a"), set(range(count))
    reader.subscribe("t/#", qos=1, props=since("earliest"))
    while missing:
        message = reader.take()
        number = int(message.payload)
        published_at = dict(pair for kind, pair in message.props if kind == wire.USER_PROPERTY)["stream-time"]
        assert datetime.datetime.fromisoformat(published_at).timestamp() >= first_due + spread * number // count
        missing.discard(number)
