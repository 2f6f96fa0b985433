"""What the keys of limits, queue rules and storage change, for those that no test of a larger subject sets."""

import os
import re
import shutil
import signal
import socket
import subprocess
import time

import pytest
from mqtt_client import DEADLINE
from persistence import LASTING, Node
from retained_load import publish_many
from secure import HASH, SecureBroker
from support.broker import wait_until
from support.metrics import value, wait_value

import mqtt_wire as wire

pytestmark = pytest.mark.asan

MIB = 1 << 20
QUOTA_EXCEEDED = 0x97


@pytest.fixture
def start(tmp_path):
    """start(settings) -> a node with one shard, so that a limit of the node is not divided."""
    node = Node(tmp_path / "data")

    def make(settings, data_dir=node.data_dir):
        node.data_dir = data_dir
        return node.start(shards=1, settings=settings)

    yield make
    if node.running:
        node.end("stop")


def leave_session(client, *topics):
    client.subscribe(*topics, qos=1)
    client.disconnect()


def turns(node):
    """How often the event loop has turned."""
    return value(node.running, "skeinmq_event_loop_lag_seconds_count")


def test_topic_alias_maximum_out_bounds_the_aliases_towards_a_client(start):
    node = start({"limits.topic_alias_maximum_out": 2})
    client = node.join("", clean=True, props=[(wire.TOPIC_ALIAS_MAXIMUM, 10)])
    client.subscribe("sensors/+")
    publish_many(node.guest(), [f"sensors/{number}" for number in range(4)], retain=False)
    assert [wire.value_of(client.take(), wire.TOPIC_ALIAS) for _ in range(4)] == [1, 2, None, None]


def test_max_subscriptions_counts_those_of_all_sessions(start):
    node = start({"limits.max_subscriptions": 2})
    first, second = node.guest(), node.guest()
    first.subscribe("a", "b")
    second.send(wire.subscribe(5, 1, [("c", 0)]))
    second.expect_suback(codes=[QUOTA_EXCEEDED])
    first.unsubscribe("a")
    second.subscribe("c")


def test_max_retained_bytes_refuses_the_message_beyond_it(start):
    client = start({"limits.max_retained_bytes": "16KiB"}).guest()
    client.publish("kept/first", bytes(10_000), qos=1, retain=True)
    client.publish("kept/second", bytes(10_000), qos=1, retain=True, ok=(QUOTA_EXCEEDED,))
    assert list(client.retained("kept/#")) == ["kept/first"]


def test_retained_slice_spreads_a_replay_over_turns_of_the_loop(start):
    node = start({"limits.retained_slice": 1})
    client = node.guest()
    publish_many(client, [f"kept/{number}" for number in range(10_000)])
    before = turns(node)
    assert len(client.retained("kept/+")) == 10_000
    assert turns(node) - before >= 10_000 // 256, "a turn serves one slice of a session, which has at most 256 messages"


def test_read_slice_bytes_spreads_a_large_packet_over_turns_of_the_loop(start):
    node = start({"limits.read_slice_bytes": "1KiB"})
    client = node.guest()
    before = turns(node)
    client.publish("large", bytes(MIB), qos=1)
    assert turns(node) - before >= 1000


def test_queue_page_bytes_bounds_what_is_read_of_a_stored_queue_at_a_time(start):
    node = start({"limits.queue_page_bytes": "2KiB"})
    leave_session(node.join("archive"), "data")
    publish_many(node.guest(), ["data"] * 60, bytes(1000), retain=False)
    archive = node.join("archive")
    for _ in range(60):
        archive.take()
    assert value(node.running, "skeinmq_queue_pages_read_total") >= 15


def test_max_waiting_records_pauses_a_publisher_until_the_disk_has_caught_up(start):
    node = start({"limits.max_waiting_records": 1000})
    for number in range(10):
        leave_session(node.join(f"archive-{number}"), "data")
    publish_many(node.guest(), ["data"] * 200, retain=False)  # one read, and 2,000 records
    assert value(node.running, "skeinmq_limit_hits_total", limit="max_waiting_records") > 0
    wait_value(node.running, "skeinmq_queued_messages", 2000, DEADLINE)


@pytest.mark.parametrize(("rule", "kept"), [
    ("queue_rules: [{user_name: ann, max_queued_messages: 2}]", [0, 1]),
    ("queue_rules: [{user_name: ann, max_queued_bytes: 35000}]", [0, 1, 2]),
    ("queue_rules: [{user_name: ann, max_queued_messages: 2, queue_drop: oldest}]", [3, 4]),
], ids=["max_queued_messages", "max_queued_bytes", "queue_drop"])
def test_a_queue_rule_bounds_the_queues_of_its_user_only(tmp_path, rule, kept):
    (tmp_path / "users").write_text("".join(f"{user}:{HASH}\n" for user in ("ann", "bob", "publisher")))
    config = f"authentication: [{{name: users, type: password_file, file: {tmp_path}/users}}]\nauthorization.allow_without_rules: true\n"
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=users"}, config + rule) as broker:
        def session(user):
            return broker.client("main").handshake(f"of-{user}", clean=False, props=LASTING, user=user, password="secret")

        for user in ("ann", "bob"):
            leave_session(session(user), "data", user)
        publisher = session("publisher")
        for number in range(5):
            publisher.publish("data", bytes([number]) * 10_000, qos=1)
        for user, numbers in (("ann", kept), ("bob", [0, 1, 2, 3, 4])):
            client = session(user)
            assert [client.take().payload[0] for _ in numbers] == numbers
            client.barrier()
            publisher.publish(user, b"end", qos=1)
            assert client.take().payload == b"end"
            client.close()
        publisher.close()


def bytes_read(broker):
    """By read() and pread(), so from files and not from sockets."""
    with open(f"/proc/{broker.pid}/io", encoding="ascii") as figures:
        return int(re.search(r"rchar: (\d+)", figures.read())[1])


def test_block_cache_bytes_0_reads_retained_messages_from_the_disk_each_time(node):
    def read_for_a_subscription():
        before = bytes_read(node.running)
        assert len(node.guest().retained("kept/#")) == 100
        return bytes_read(node.running) - before

    publisher = node.guest()
    for number in range(100):
        publisher.publish(f"kept/{number}", os.urandom(2000), qos=1, retain=True)
    node.again("stop", settings={"storage.block_cache_bytes": 0})
    read_for_a_subscription()
    assert read_for_a_subscription() >= 100 * 2000


@pytest.fixture
def disk(tmp_path):
    """A file system of 240 MiB. A tenth of it is the largest reserve, and so the default one."""
    folder = tmp_path / "disk"
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=240m", "none", folder], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs root, to mount a small disk")
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


def leave_free(disk, size):
    with open(disk / f"ballast-{size}", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(disk).free - size)


def test_reserve_bytes_is_the_free_space_below_which_durable_work_is_refused(disk, start):
    leave_free(disk, 23 * MIB)
    node = start({"storage.reserve_bytes": "17MiB", "storage.write_buffer_bytes": "1MiB"}, disk / "data")
    leave_session(node.join("archive"), "data")
    publisher = node.guest()
    publisher.publish("data", qos=1)
    leave_free(disk, 16 * MIB + MIB // 2)
    wait_until(lambda: "store.disk_full" in node.running.log(), DEADLINE, "the node sees that the disk is full")
    wait_until(lambda: publisher.publish("data", qos=1, ok=(0, QUOTA_EXCEEDED)).reason == QUOTA_EXCEEDED, DEADLINE, "a refusal")


def test_max_loop_lag_ms_sheds_the_connections_that_come_during_a_long_turn(start):
    node = start({"limits.max_loop_lag_ms": 100})
    broker, busy = node.running, node.join("busy")

    def is_shed():
        """The pause has to fall into a turn, which the flood makes likely."""
        busy.send(wire.publish(5, "t", b"") * 20_000)
        broker.process.send_signal(signal.SIGSTOP)
        with socket.create_connection(broker.address):
            time.sleep(0.15)
            broker.process.send_signal(signal.SIGCONT)
            busy.barrier()
        return value(broker, "skeinmq_connections_refused_total", reason="overloaded") > 0
    wait_until(is_shed, DEADLINE, "a connection is shed")
    wait_until(lambda: "the node is overloaded (limits.max_loop_lag_ms)" in broker.log(), DEADLINE, "the log names the key")
