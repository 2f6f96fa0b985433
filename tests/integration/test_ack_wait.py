"""A message that a near subscriber acknowledges is not written, and one that it does not is."""

import contextlib
import time

import mqtt_wire as wire
import pytest
from etcd import LASTING, EtcdCluster
from mqtt_client import DEADLINE, Client
from support.broker import Broker, wait_until
from support.metrics import value

pytestmark = pytest.mark.tsan

SYNCS = "skeinmq_fsync_seconds_count"
LONG_WAIT = {"storage.ack_wait": "100ms"}


def subscribe(address):
    subscriber = Client(address, 5).handshake("backend", clean=False, props=LASTING)
    subscriber.subscribe("t", qos=1)
    return subscriber


def exchange(publisher, subscriber):
    publisher.send(wire.publish(5, "t", b"x", 1, 1))
    message = subscriber.expect(wire.PUBLISH)
    time.sleep(0.02)  # the subscriber's work; without the wait the message is written meanwhile
    subscriber.acknowledge(message)
    assert publisher.receive().kind == wire.PUBACK


@pytest.mark.slow
def test_a_trickle_to_a_near_subscriber_needs_no_sync_on_any_node(tmp_path):
    """A busy machine makes some answers late, so it looks for a run of messages without one."""
    with contextlib.ExitStack() as stack:
        cluster = EtcdCluster(tmp_path, settings=LONG_WAIT)
        stack.callback(cluster.stop)
        subscriber, publisher = subscribe(cluster.nodes["a"].address), cluster.join("b")

        def no_sync():
            before = sum(value(node, SYNCS) for node in cluster.nodes.values())
            for _ in range(10):
                exchange(publisher, subscriber)
            return sum(value(node, SYNCS) for node in cluster.nodes.values()) == before
        wait_until(no_sync, 3 * DEADLINE, "ten messages pass without a sync")


def test_a_stranger_is_answered_while_a_publisher_waits_for_its_subscriber(tmp_path):
    """A busy machine may need longer than the wait, so it looks for one such round."""
    with Broker.start(data_dir=tmp_path, shards=1, settings=LONG_WAIT) as node:
        subscriber, publisher = subscribe(node.address), Client(node.address, 5).handshake()
        stranger = Client(node.address, 5).handshake()

        def spared_though_the_stranger_was_answered_first():
            exchange(publisher, subscriber)
            before = value(node, "skeinmq_log_bytes_written_total")
            publisher.send(wire.publish(5, "t", bytes(10_000), 1, 1))
            message = subscriber.expect(wire.PUBLISH)
            stranger.publish("other", b"x", qos=1, retain=True, ok=(0, 0x10))
            subscriber.acknowledge(message)
            publisher.expect(wire.PUBACK)
            return value(node, "skeinmq_log_bytes_written_total") - before < 10_000
        wait_until(spared_though_the_stranger_was_answered_first, DEADLINE, "the stranger's write leaves the message unwritten")


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_what_a_prompt_subscriber_leaves_unanswered_is_kept(tmp_path, end):
    node = Broker.start(data_dir=tmp_path, settings=LONG_WAIT)
    try:
        subscriber, publisher = subscribe(node.address), Client(node.address, 5).handshake()
        for _ in range(5):
            exchange(publisher, subscriber)
        publisher.publish("t", b"unanswered", qos=1)
        getattr(node, end)()
    finally:
        node.discard()
    with Broker.start(data_dir=tmp_path) as again, \
            contextlib.closing(Client(again.address, 5).handshake("backend", clean=False, props=LASTING)) as back:
        wait_until(lambda: back.take().payload == b"unanswered", DEADLINE, "it is delivered again")
