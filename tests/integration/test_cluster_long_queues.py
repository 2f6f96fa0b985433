"""Long queues in a cluster: near the quota while their owner changes, and growing while they are copied."""

import contextlib
import os
import shutil
import threading

import mqtt_wire as wire
import pytest
from admin_client import ask, cluster_of, control
from etcd import EtcdCluster
from hostile import collect
from mqtt_client import DEADLINE
from resumed_sessions import resume
from support.broker import wait_until
from support.metrics import value

pytestmark = pytest.mark.release

QUOTA = 6 << 20
PAYLOAD_BYTES = 10_000


@contextlib.contextmanager
def running(folder, names, settings):
    cluster = EtcdCluster(folder, names=names, settings={"cluster.replace_after": "1h", **settings})
    try:
        yield cluster
    finally:
        cluster.stop()


def leave_session(cluster, client_id):
    client = resume(cluster, "a", client_id)
    client.subscribe(f"to/{client_id}", qos=1)
    client.disconnect()


def send(writer, client_id, payloads):
    """At once; returns when all are acknowledged."""
    writer.send(b"".join(wire.publish(5, f"to/{client_id}", payload, qos=1, packet_id=number + 1)
                         for number, payload in enumerate(payloads)))
    assert [writer.receive(4 * DEADLINE).reason for _ in payloads] == [0] * len(payloads)


def fill(cluster, percent):
    """Gives every node queues of that part of its quota. Returns their payloads, by client id."""
    def used():
        return {name: value(node, "skeinmq_queue_quota_used_bytes") for name, node in cluster.nodes.items()}
    queues, writer = {}, resume(cluster, "a", "writer")
    while min((before := used()).values()) < QUOTA * percent / 100:
        client_id = f"device-{len(queues)}"
        leave_session(cluster, client_id)
        queues[client_id] = [os.urandom(PAYLOAD_BYTES)]
        send(writer, client_id, queues[client_id])
        now = used()
        owner = max(now, key=lambda name: now[name] - before[name])
        more = [os.urandom(PAYLOAD_BYTES) for _ in range(min(60, int(QUOTA * percent / 100 - now[owner]) // PAYLOAD_BYTES))]
        send(writer, client_id, more)
        queues[client_id] += more
    writer.disconnect()
    return queues


def add_one_each(cluster, name, queues):
    writer = resume(cluster, name, "writer")
    for client_id, payloads in queues.items():
        payloads.append(b"meanwhile")
        send(writer, client_id, payloads[-1:])
    writer.disconnect()


def expect_all(cluster, name, queues):
    for client_id, payloads in queues.items():
        client = resume(cluster, name, client_id)
        assert [message.payload for message in collect(client, len(payloads))] == payloads, client_id
        client.disconnect()


def test_at_80_percent_of_the_quota_a_rolling_restart_and_a_killed_node_lose_nothing(tmp_path):
    with running(tmp_path, ("a", "b", "c"), {"limits.max_total_queued_bytes": QUOTA, "limits.when_node_full": "drop"}) as cluster:
        queues = fill(cluster, 80)
        assert value(cluster.nodes["a"], "skeinmq_queue_quota_bytes") == QUOTA
        wait_until(lambda: len(cluster_of(cluster.nodes["c"])["members"]) == 3, DEADLINE, "c knows all")
        refusal = control("leave", "--server", cluster.nodes["c"].admin_url(), code=3)
        assert "queued bytes and has room for" in refusal and "max_total_queued_bytes" in refusal
        for name, other in ("ab", "bc", "ca"):
            assert "queue.dropped" not in cluster.drain(name)
            add_one_each(cluster, other, queues)
            cluster.start(name)
            cluster.wait_balanced()
        cluster.kill("b")
        wait_until(lambda: "b" not in cluster.owners(), 2 * DEADLINE, "the others have taken over")
        add_one_each(cluster, "a", queues)
        assert "partitions wait for b, which is offline" in control("status", "--server", cluster.nodes["a"].admin_url())
        expect_all(cluster, "a", queues)


def test_a_node_stays_if_its_one_large_queue_fits_on_no_other_node(tmp_path):
    """The sum of the queues fits into two quotas."""
    with running(tmp_path, ("a", "b", "c"), {"limits.max_total_queued_bytes": QUOTA, "limits.when_node_full": "drop"}) as cluster:
        leaver, by_owner = cluster.nodes["c"], {}
        for client_id in (f"backend-{number}" for number in range(12)):
            leave_session(cluster, client_id)
            by_owner[ask(leaver, f"/api/v1/clients/{client_id}")[1]["owner"]] = client_id
        writer = resume(cluster, "a", "writer")
        for client_id in [by_owner[name] for name in "abc"] * 6:
            send(writer, client_id, [bytes(PAYLOAD_BYTES)] * (QUOTA * 9 // 100 // PAYLOAD_BYTES))
        wait_until(lambda: value(leaver, "skeinmq_queue_leave_excess_bytes") > 0, DEADLINE, "c knows the queues of the others")
        assert "queued bytes and has room for" in control("leave", "--server", leaver.admin_url(), code=3)
        assert ask(leaver, f"/api/v1/clients/{by_owner['c']}/session", "DELETE")[0] == 200
        wait_until(lambda: value(leaver, "skeinmq_queue_leave_excess_bytes") == 0, DEADLINE, "c has no queue")


@pytest.mark.parametrize("megabytes", [30, pytest.param(400, marks=pytest.mark.long)])
@pytest.mark.default_timers
def test_a_queue_that_keeps_growing_is_copied(tmp_path, megabytes):
    with running(tmp_path, ("a", "b"), {"limits.max_catch_up_bytes": "16MiB"}) as cluster:
        leave_session(cluster, "backend")
        cluster.kill("b")
        shutil.rmtree(tmp_path / "b")
        wait_until(lambda: cluster.owners() == {"a": 256}, 2 * DEADLINE, "a has taken over")
        writer, sent, over = resume(cluster, "a", "writer"), [], threading.Event()

        def grow():
            numbers = range(len(sent), len(sent) + 100)
            send(writer, "backend", [b"%10d" % number + bytes(PAYLOAD_BYTES - 10) for number in numbers])
            sent.extend(numbers)

        def keep_growing():
            while not over.wait(2 / megabytes):
                grow()
        for _ in range(megabytes):
            grow()
        feeder = threading.Thread(target=keep_growing)
        feeder.start()
        try:
            cluster.start("b")
            wait_until(lambda: all(len(nodes) == 2 for nodes in cluster.places()), 12 * DEADLINE, "all have two copies")
            assert len(sent) > 100 * megabytes
        finally:
            over.set()
            feeder.join()
        cluster.wait_balanced()
        cluster.kill("a")
        backend = resume(cluster, "b", "backend")
        assert [int(message.payload[:10]) for message in collect(backend, len(sent))] == sent
