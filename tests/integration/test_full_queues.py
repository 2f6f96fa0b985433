"""With default settings on small disks, a full queue refuses its own topics, and nothing acknowledged is lost."""

import collections
import contextlib
import itertools
import json
import os
import subprocess

import mqtt_wire as wire
import pytest
from etcd import EtcdCluster
from mqtt_client import DEADLINE
from support import metrics
from support.broker import wait_until
from targets import WebServer

pytestmark = [pytest.mark.release, pytest.mark.default_timers]

DISK_MIB = 256
PAYLOAD_BYTES = 8_000
BURST = 50
QUOTA_EXCEEDED = 0x97
FULL = ("fleet/reading", "jobs/print", "hooks/event")


@contextlib.contextmanager
def small_disks(folder, names):
    with contextlib.ExitStack() as mounts:
        for name in names:
            (folder / name).mkdir()
            mount = ["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "none", folder / name]
            if subprocess.run(mount, capture_output=True, check=False).returncode != 0:
                pytest.skip("needs root, to mount a small disk")
            mounts.callback(subprocess.run, ["umount", "--lazy", folder / name], check=True)
        yield


class Fleet:
    """Numbers its messages, and remembers those that were acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.numbers = cluster, itertools.count()
        self.acknowledged = collections.defaultdict(set)

    def send(self, node, topic, count):
        """Publishes without waiting in between. Returns how many were refused."""
        client = self.cluster.join(node)
        sent = {client.new_id(): next(self.numbers) for _ in range(count)}
        for packet_id, number in sent.items():
            payload = (b"%d " % number + os.urandom(PAYLOAD_BYTES // 2).hex().encode())[:PAYLOAD_BYTES]
            client.send(wire.publish(5, topic, payload, qos=1, packet_id=packet_id))
        answers = [client.expect(wire.PUBACK, seconds=4 * DEADLINE) for _ in sent]
        client.disconnect()
        assert {answer.reason for answer in answers} <= {0, QUOTA_EXCEEDED}
        self.acknowledged[topic].update(sent[answer.packet_id] for answer in answers if answer.reason == 0)
        return sum(answer.reason == QUOTA_EXCEEDED for answer in answers)

    def serve_others(self):
        for node, device in itertools.product(self.cluster.nodes, range(6)):
            assert self.send(node, f"devices/{device}", 1) == 0

    def fill(self):
        for topic in FULL:
            for node in itertools.cycle(self.cluster.nodes):
                assert len(self.acknowledged[topic]) * PAYLOAD_BYTES < DISK_MIB << 20, f"{topic} is never refused"
                if self.send(node, topic, BURST) == BURST:
                    break
            self.serve_others()

    def drain(self, client_id, topic, topic_filter=None):
        client, missing = self.cluster.join("a", client_id, lasting=True), set(self.acknowledged[topic])
        if topic_filter:
            client.send(wire.subscribe(5, client.new_id(), [(topic_filter, 1)]))
        while missing:
            packet = client.receive()
            if packet.kind == wire.PUBLISH:
                missing.discard(int(packet.payload.split()[0]))
                client.acknowledge(packet)
        client.close()


def test_full_queues_lose_nothing_and_stop_no_other_topic_through_a_failover_and_a_rolling_restart(tmp_path):
    with small_disks(tmp_path, "abc"), WebServer() as web:
        web.answer = lambda request: 503
        (config := tmp_path / "skeinmq.yaml").write_text(json.dumps({
            "queues": [{"name": "print", "from": "jobs/#"}],
            "connectors": [{"name": "hook", "type": "http", "url": web.url, "from": ["hooks/#"]}]}))
        cluster = EtcdCluster(tmp_path, arguments=["--config", str(config)], copies=3, settings={"cluster.replace_after": "5m"})
        try:
            for client_id, topic in [("backend", "fleet/#")] + [(f"device-{n}", f"devices/{n}") for n in range(6)]:
                client = cluster.join("a", client_id, lasting=True)
                client.subscribe(topic, qos=1)
                client.disconnect()
            assert metrics.value(cluster.nodes["a"], "skeinmq_queue_quota_bytes") == DISK_MIB // 8 << 20
            fleet = Fleet(cluster)
            fleet.fill()
            cluster.kill("b")
            wait_until(lambda: "b" not in cluster.owners(), 2 * DEADLINE, "the others have taken over")
            fleet.serve_others()
            fleet.fill()
            cluster.start("b")
            cluster.wait_balanced()
            for name in "abc":
                assert "queue.dropped" not in cluster.drain(name)
                fleet.serve_others()
                cluster.start(name)
                cluster.wait_balanced()
            fleet.fill()

            web.answer = lambda request: 200
            fleet.drain("backend", "fleet/reading")
            fleet.drain("worker", "jobs/print", "$share/print/jobs/#")
            for device in range(6):
                fleet.drain(f"device-{device}", f"devices/{device}")
            wait_until(lambda: fleet.acknowledged["hooks/event"] <= {int(each["payload"].split()[0]) for each in web.taken()},
                       6 * DEADLINE, "the webhook has all")
            for topic in FULL:
                wait_until(lambda topic=topic: fleet.send("c", topic, 1) == 0, DEADLINE, f"{topic} flows again")
        finally:
            cluster.stop()
