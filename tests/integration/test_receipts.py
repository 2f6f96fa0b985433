"""Receipts and withdrawal with real processes. The simulator has many more faults (skein_sim --receipts)."""

import base64
import collections
import contextlib
import http.client
import json
import random
import select
import subprocess
import threading
import time

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from connectors import Site, write_config
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from support.broker import program, wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

RECEIPTS = [{"topics": ["devices/+/cmd"]}]
OUTCOMES = {"acknowledged", "expired", "dropped", "withdrawn", "session_ended", "no_subscriber"}


def test_an_operator_explains_traces_and_withdraws(tmp_path):
    with Site(tmp_path, receipts=RECEIPTS) as site:
        node, backend, sender = site.running, site.join("backend"), site.guest()
        backend.subscribe("$events/receipts/#", qos=1)
        device = site.join("pump/7", props=[(wire.SESSION_EXPIRY, 1000), (wire.RECEIVE_MAXIMUM, 1)])
        device.subscribe("devices/7/cmd", qos=1)
        assert "receipts are on" in site.control("explain", "devices/7/cmd")
        trace = api(node, "/api/v1/traces", "POST", {"client_id": "pump/7"}, status=201)["id"]
        for mark in (b"1", b"\xff"):
            sender.publish("devices/7/cmd", b"stop", qos=1, props=[(wire.CORRELATION_DATA, mark)])
        path = "/api/v1/clients/pump%2F7/queue"
        sent, waiting = api(node, path)["messages"]
        assert waiting["id"] in site.control("queue", "pump/7")
        assert "too late" in site.control("withdraw", "pump/7", sent["id"], code=3)
        assert site.control("withdraw", "pump/7", waiting["id"]) == "withdrawn\n"
        receipt = json.loads(backend.take(topic="$events/receipts/pump%2F7/withdrawn").payload)
        assert (receipt["id"], receipt["sent"]) == (waiting["id"], False)
        assert receipt["correlation_base64"] == waiting["correlation_base64"] == "/w=="
        api(node, path, "DELETE", status=409, id=waiting["id"])
        api(node, path, "DELETE", status=409, id=f"{'0' * 16}-{2**64 - 1}")
        api(node, path, "DELETE", status=400, id="2")
        api(node, path, "DELETE", status=400)
        api(node, "/api/v1/clients/nobody/queue", "DELETE", status=404, id=sent["id"])
        wait_until(lambda: any(each["step"] == "receipt" for each in api(node, f"/api/v1/traces/{trace}")["events"]), DEADLINE, "traced")
        assert value(node, "skeinmq_receipts_total", outcome="withdrawn") == value(node, "skeinmq_messages_withdrawn_total") == 1


def test_no_client_forges_a_receipt(tmp_path):
    topic = "$events/receipts/pump/acknowledged"
    with Site(tmp_path, receipts=[{"topics": ["#"]}]) as site:
        backend = site.join("backend")
        backend.subscribe("$events/receipts/#", qos=1)
        forger = site.join("forger", will=wire.will(topic, b"{}", qos=1))
        forger.publish(topic, b"{}", qos=1, ok=(0x87,))
        forger.drop()
        assert ask(site.running, "/api/v1/publish", "POST", json.dumps({"topic": topic, "payload": "{}"}))[0] == 403
        for _ in range(2):  # and the first receipt gets no receipt
            site.guest().publish("nowhere", b"", qos=1)
            backend.take(topic="$events/receipts//no_subscriber")


@pytest.mark.parametrize("topics", [[], ["a", "$events/#"], ["a/#/b"], ["$share/g/a"]])
def test_bad_topics_are_refused(tmp_path, topics):
    done = subprocess.run([program(), "--check-config", "--config", write_config(tmp_path, [], receipts=[{"topics": topics}])],
                          capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert done.returncode != 0 and "topics" in done.stderr


class Fleet(contextlib.AbstractContextManager):
    """A sender, an operator, a back end, and devices that answer, stay offline, overflow and start clean. `nodes()`: those that run."""

    DEVICES = ("steady-1", "steady-2", "oldest", "newest", "clean", "away")
    RULES = tuple({"client_id": end, "max_queued_messages": 5, "queue_drop": end} for end in ("oldest", "newest"))

    def __init__(self, nodes):
        self.nodes, self.wanted, self.count, self.calm, self.over = nodes, 0, 0, False, False
        self.subscribed, self.confirmed, self.seen, self.withdrawn = set(), set(), set(), set()
        self.receipts = collections.defaultdict(set)
        jobs = [(self.send,), (self.operate,), *((self.receive, name) for name in ("backend", *self.DEVICES))]
        self.threads = [threading.Thread(target=self.repeat, args=job, daemon=True) for job in jobs]
        for thread in self.threads:
            thread.start()

    def __exit__(self, *_):
        self.over = True
        for thread in self.threads:
            thread.join()

    def repeat(self, job, *arguments):
        while not self.over:
            with contextlib.suppress(OSError, AssertionError, IndexError, wire.WireError, http.client.HTTPException):
                job(random.choice(self.nodes()), *arguments)
            time.sleep(0.05)

    def send(self, node):
        """It repeats nothing, so a second copy of a command is the broker's doing."""
        with contextlib.closing(Client(node.address, 5)) as client:
            client.handshake("sender", props=[(wire.SESSION_EXPIRY, random.choice((0, 1000)))])
            while not self.over and len(self.confirmed) < self.wanted:
                first, self.count = self.count, self.count + 50
                client.send(*(self.command(first + packet_id, packet_id) for packet_id in range(1, 51)))
                for _ in range(50):
                    if (answer := client.expect(wire.PUBACK)).reason < 0x80:
                        self.confirmed.add(first + answer.packet_id)

    def command(self, number, packet_id):
        props = [(wire.CORRELATION_DATA, b"%d" % number), *([(wire.MESSAGE_EXPIRY, 1)] if number % 5 == 0 else [])]
        return wire.publish(5, f"devices/{random.choice((*self.DEVICES, 'nobody'))}/cmd", b"%d" % number, 1, packet_id, props=props)

    def operate(self, node):
        path = f"/api/v1/clients/{random.choice(self.DEVICES)}/queue"
        message = random.choice(ask(node, path)[1].get("messages", []))
        if ask(node, f"{path}?id={message['id']}", "DELETE")[0] == 200:
            self.withdrawn.add(int(base64.b64decode(message["correlation_base64"])))

    def receive(self, node, name):
        steady = self.calm or name.startswith(("steady", "backend"))
        if not steady and name in self.subscribed and (name == "away" or random.random() < 0.8):
            return
        with contextlib.closing(Client(node.address, 5)) as client:
            client.handshake(name, clean=name == "clean", props=[(wire.SESSION_EXPIRY, 10_000)])
            client.send(wire.subscribe(5, 1, [("$events/receipts/#" if name == "backend" else f"devices/{name}/cmd", 1)]))
            while not self.over and (steady or random.random() < 0.8):
                if not client.buffer and not select.select([client.socket], [], [], 0.02)[0]:
                    continue
                if (frame := client.read_packet()) is None:
                    return
                self.on_packet(client, name, wire.decode(5, *frame))

    def on_packet(self, client, name, packet):
        if packet.kind == wire.SUBACK:
            self.subscribed.add(name)
        if packet.kind != wire.PUBLISH:
            return
        if name == "backend":
            self.receipts[int(base64.b64decode(json.loads(packet.payload)["correlation_base64"]))].add(packet.payload)
        else:
            self.seen.add(int(packet.payload))
        client.send(wire.ack(5, wire.PUBACK, packet.packet_id))

    def outcomes(self):
        return collections.Counter(json.loads(text)["outcome"] for texts in list(self.receipts.values()) for text in list(texts))

    def run(self, commands, kills, kill):
        wait_until(lambda: len(self.subscribed) > len(self.DEVICES), DEADLINE, "all have subscribed")
        share = commands // kills
        for _ in range(kills):
            self.wanted += share
            wait_until(lambda: len(self.confirmed) >= self.wanted - share // 2, 6 * DEADLINE, "commands are under way")
            kill()
        wait_until(lambda: len(self.confirmed) >= commands and set(self.outcomes()) == OUTCOMES, 6 * DEADLINE, "each outcome occurs")
        self.calm = True
        wait_until(lambda: self.confirmed | self.seen | self.withdrawn <= set(self.receipts), 12 * DEADLINE, "each command has an outcome")

    def judge(self):
        ids = set()
        for number, texts in self.receipts.items():
            assert len(texts) == 1, texts
            receipt = json.loads(*texts)
            ids.add(receipt["id"])
            assert receipt["sent"] if number in self.seen else receipt["outcome"] != "acknowledged", receipt
            assert number not in self.withdrawn or receipt["outcome"] == "withdrawn", receipt
        assert len(ids) == len(self.receipts)
        print(len(self.confirmed), "commands:", dict(self.outcomes()))


SIZES = pytest.mark.parametrize(("commands", "kills"), [(2_000, 1), pytest.param(100_000, 20, marks=pytest.mark.long)])


@SIZES
def test_each_command_has_one_outcome_on_one_node(tmp_path, commands, kills):
    with Site(tmp_path, receipts=RECEIPTS, queue_rules=Fleet.RULES) as site, Fleet(lambda: list(filter(None, [site.running]))) as fleet:
        fleet.run(commands, kills, lambda: site.again("kill"))
    fleet.judge()


@pytest.mark.slow
@SIZES
def test_each_command_has_one_outcome_on_three_nodes(tmp_path, request, commands, kills):
    cluster = EtcdCluster(tmp_path, arguments=["--config", write_config(tmp_path, [], receipts=RECEIPTS, queue_rules=Fleet.RULES)])
    request.addfinalizer(cluster.stop)

    def kill():
        cluster.kill(name := random.choice("abc"))
        wait_until(lambda: name not in cluster.owners(), 2 * DEADLINE, "the failover")
        cluster.start(name)
        cluster.wait_balanced()

    with Fleet(lambda: list(cluster.nodes.values())) as fleet:
        fleet.run(commands, kills, kill)
    fleet.judge()
