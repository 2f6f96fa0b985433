"""What a device's page tells of dead letters, throttling, expiry and commands, on three nodes."""

import json
import re
import time
import urllib.parse

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api, check
from builtin_users import CONFIG, FixedUsers, ctl, wait_for_users
from connectors import Site, wait_for
from mqtt_client import DEADLINE, Client
from secure import SecureBroker
from support.broker import wait_until
from targets import WebServer
from tenants import Tenant

pytestmark = pytest.mark.tsan

DEFINITIONS = """
receipts: [{name: commands, topics: [cmd/#, tenants/+/cmd]}]
queues: [{name: jobs, from: job}]
checks:
  - {name: strict, topics: [strict], require: "text() = 'good'"}
  - {name: lenient, topics: [lenient], require: "text() = 'good'", action: count}
connectors:
  - {name: alarms, type: republish, from: [reading], publish_to: [alarm],
     select: "SELECT 'alarm' AS topic FROM messages WHERE number('t') > 80"}
  - {name: crm, type: http, url: 'URL', from: [order, tenants/+/order], select: "SELECT number('t') AS payload FROM messages"}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with WebServer() as web:
        started = FixedUsers(tmp_path_factory.mktemp("page"), config=CONFIG + DEFINITIONS.replace("URL", web.url))
        try:
            started.node = started.nodes["a"]
            wait_for_users(started.node)
            for name in ("alarms", "crm"):
                wait_for(started.node, name, state="running")
            yield started
        finally:
            started.stop()


def page_of(node, client_id):
    path = "/api/v1/clients/" + urllib.parse.quote(client_id, safe="")
    status, page = ask(node, path)
    check("GET", path, status, page)
    return page


def listed(node, **filters):
    return {row["client_id"]: row["problems"] for row in api(node, "/api/v1/problems", **filters)["clients"]}


def wait_problem(nodes, client_id, kind, pattern):
    """Until the client's page and the list of problems say so, on each node."""
    def says(problems):
        return any(each["kind"] == kind and re.search(pattern, each["text"]) for each in problems)

    wait_until(lambda: all(says(page_of(node, client_id)["problems"]) and says(listed(node, kind=kind).get(client_id, []))
                           for node in nodes.values()), DEADLINE, f"{client_id} has the problem {kind}: {pattern}")


@pytest.mark.parametrize(("topic", "source"), [("reading", "rule alarms"), ("order", "connector crm")])
def test_dead_letters_are_told_of_their_publisher_on_any_node(cluster, topic, source):
    """Messages for the rule carry the client id. Those for the webhook carry only its hash."""
    cluster.join("a", f"{topic}-good").publish(topic, b'{"t": 1}', qos=1)
    for node in cluster.nodes:
        device = cluster.join(node, f"{topic}-{node}", lasting=node == "a")
        for qos in (0, 1, 2):
            device.publish(topic, b'{"t": nan}', qos=qos)
    device.disconnect()
    for node in cluster.nodes:
        wait_problem(cluster.nodes, f"{topic}-{node}", "dead_letter", f"^3 of its messages .*{source}, topic '{topic}': .*JSON")
    assert set(listed(cluster.node, search=topic)) == {f"{topic}-{node}" for node in cluster.nodes}
    assert source in ctl(cluster.node, "clients", "show", f"{topic}-b").stdout


def test_a_failed_job_is_told_of_worker_and_publisher(cluster):
    worker = cluster.join("b", "worker")
    worker.subscribe("$queue/jobs", qos=1)
    for node in cluster.nodes:
        cluster.join(node, f"source-{node}").publish("job", qos=1)
        worker.send(wire.ack(5, wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, 0x99))
        wait_problem(cluster.nodes, f"source-{node}", "dead_letter", "^1 of its .*queue jobs.*the worker answered")
    wait_problem(cluster.nodes, "worker", "job_failed", "^3 jobs failed")


@pytest.mark.parametrize(("name", "kind"), [("strict", "publish_denied"), ("lenient", "check_failed")])
def test_a_failed_check(cluster, name, kind):
    cluster.join("c", name, version=4).publish(name, b"bad", qos=1)
    wait_problem(cluster.nodes, name, kind, f"check '?{name}")


@pytest.mark.parametrize(("query", "config", "said"), [
    ("?publish_rate=5", "", "each client of listener main: publish_rate is 5 "),
    ("?total_publish_bytes=2000", "", "all clients of listener main: total_publish_bytes is 2000 "),
    ("", "topic_limits: [{filter: 'up/#', publish_rate: 5}]\n", "topic_limits for 'up/#': publish_rate is 5 ")])
def test_throttling_names_its_limit(tmp_path, query, config, said):
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0" + query}, config) as broker:
        calm, fast = (Client(("127.0.0.1", broker.port("main")), 5).handshake(name) for name in ("calm", "fast"))
        calm.publish("up", qos=1)
        fast.send(*[wire.publish(5, "up", b"x" * 400)] * 12)
        wait_problem({"only": broker.running}, "fast", "throttled", said)
        assert list(listed(broker.running)) == ["fast"]
        assert said in api(broker.running, "/api/v1/events", client_id="fast", kind="client.problem")["events"][0]["reason"]
        wait_until(lambda: "client.problem client_id=fast kind=throttled" in broker.running.log(), DEADLINE, "it is logged")


def test_a_tenants_device_until_the_tenant_is_deleted(cluster):
    whole, node = "$tenant/acme:pump", cluster.node
    cluster.join("b", "pump")
    device = Tenant(node, "acme", cluster.devices["b"], publish_rate=5).join("pump", lasting=True)
    device.subscribe("cmd", qos=1)
    ctl(node, "publish", "cmd", "--tenant", "acme")
    device.take()
    device.send(*[wire.publish(5, "order", b"{")] * 8)
    wait_problem(cluster.nodes, whole, "throttled", "its tenant: publish_rate is 5 ")
    wait_problem(cluster.nodes, whole, "dead_letter", "^8 of its .*connector crm")
    assert list(listed(node, tenant="acme", kind="dead_letter")) == [whole] and page_of(node, "pump")["problems"] == []
    assert re.search(r"acknowledged +- +cmd\n", ctl(node, "clients", "show", "pump", "--tenant", "acme").stdout)
    assert "tenants/acme/order" in api(node, "/api/v1/explain", topic="order", client_id=whole)["publisher"]["why"]
    ctl(node, "tenants", "delete", "acme")
    wait_until(lambda: page_of(node, whole)["problems"] == page_of(node, whole)["commands"] == [], DEADLINE, "the device is forgotten")


def test_expiry_and_the_last_ten_commands_outlast_the_session(cluster):
    backend, device = cluster.join("a"), cluster.join("b", "valve", lasting=True)
    device.subscribe("+/valve/#", qos=1)
    for topic in [*(f"cmd/valve/{number}" for number in range(11)), "news/valve"]:
        backend.publish(topic, qos=1)
        device.take()
    device.disconnect()
    for topic in ("news/valve", "cmd/valve/late"):
        backend.publish(topic, qos=1, props=[(wire.MESSAGE_EXPIRY, 1)])
    expiry = time.time() + 1.1
    wait_until(lambda: time.time() > expiry, DEADLINE, "the messages have expired")
    cluster.join("c", "valve", lasting=True)
    wait_problem(cluster.nodes, "valve", "expired", "^2 messages for it expired")
    ctl(cluster.node, "clients", "delete", "valve")
    for node in cluster.nodes.values():
        assert [(each["topic"], each["outcome"], each["sent"]) for each in page_of(node, "valve")["commands"]] == [
            ("cmd/valve/late", "expired", False), *((f"cmd/valve/{number}", "acknowledged", True) for number in range(10, 1, -1))]


def test_explain_says_who_gives_a_receipt(cluster):
    for name in ("durable", "transient"):
        cluster.join("b", name, lasting=name == "durable").subscribe("+/all", qos=1)
    for topic, receipts in (("cmd/all", [True, False]), ("news/all", [None, None])):
        assert [row["receipt"] for row in api(cluster.node, "/api/v1/explain", topic=topic)["receivers"]] == receipts


def test_equal_messages_have_their_own_trace_ids_on_all_nodes(cluster):
    switch, lamps = cluster.join("a", "switch", lasting=True), [cluster.join(node) for node in cluster.nodes]
    switch.subscribe("light", qos=1, no_local=True)
    for lamp in lamps:
        lamp.subscribe("light")
    path = "/api/v1/traces/" + ask(cluster.node, "/api/v1/traces", "POST", json.dumps({"topic": "light"}))[1]["id"]
    for qos in (1, 1, 2):
        switch.publish("light", b"ON", qos=qos)
    for _ in range(2):
        ctl(cluster.node, "publish", "light", "--message", "ON")

    def ids(step):
        return [event["message"] for event in api(cluster.node, path)["events"] if event["step"] == step]

    wait_until(lambda: len(ids("sent")) >= 17, DEADLINE, "all messages are sent")
    sent = ids("sent")
    assert sorted(sent.count(each) for each in set(sent)) == [3, 3, 3, 4, 4] and set(ids("received")) <= set(sent)


def test_a_webhook_is_untried_until_its_first_message(tmp_path):
    with WebServer() as web, Site(tmp_path, {"name": "h", "type": "http", "url": web.url, "from": ["t"]}) as site:
        site.wait(state="running", untried=True)
        assert "running (untried)" in site.control("connectors", "list")
        wait_until(lambda: "target is untried" in site.control("explain", "t"), DEADLINE, "explain says so, too")
        site.control("publish", "t")
        site.wait(state="running", untried=False, sent=1)
        wait_until(lambda: "untried" not in site.control("explain", "t"), DEADLINE, "explain knows of the first message")
