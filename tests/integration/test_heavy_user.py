"""One user fills a bound of the node. The others lose nothing, and are refused nothing."""

import contextlib
import os
import random
import resource
import subprocess

import mqtt_wire as wire
import pytest
from etcd import EtcdCluster
from heavy_user import Bookkeeper, Hog, door_of, login, with_users
from hostile import MIB
from mqtt_client import DEADLINE, Client
from support.broker import Broker, program, wait_until
from support.metrics import value

# A sanitizer keeps what was freed, so that its program never has less memory.
pytestmark = [pytest.mark.release, pytest.mark.as_released]

QUOTA = 16 * MIB
OVERDRAFT = 64 * MIB
MEMORY = 192 * MIB
SETTINGS = {"limits.max_total_queued_bytes": QUOTA, "limits.when_node_full": "drop", "limits.max_client_memory": MEMORY}
SEEDS = range(int(os.environ.get("HEAVY_USER_SEEDS", "3")))


@contextlib.contextmanager
def nodes(folder, count, **settings):
    if count == 1:
        with Broker.start(shards=2, settings={**SETTINGS, **settings}, arguments=with_users(folder), data_dir=folder / "a") as broker:
            yield [broker]
        return
    cluster = EtcdCluster(folder, arguments=with_users(folder), settings={"cluster.replace_after": "1h", **SETTINGS, **settings})
    try:
        yield list(cluster.nodes.values())
    finally:
        cluster.stop()


def hits(brokers, limit):
    return sum(value(broker, "skeinmq_limit_hits_total", limit=limit) for broker in brokers)


def run(brokers, hog, is_done, deed=None):
    """The hog acts until it has met its bound, and a while longer."""
    others = [Bookkeeper(user, hog.doors) for user in ("ann", "bob")]
    steps, left = 0, 15
    with contextlib.closing(hog):
        while left:
            hog.step(deed)
            for other in others:
                other.step()
            for broker in brokers:
                assert value(broker, "skeinmq_queue_quota_used_bytes") < QUOTA + OVERDRAFT
                assert value(broker, "skeinmq_client_memory_bytes") < 1.25 * MEMORY
            steps, left = steps + 1, left - is_done()
            assert steps < 1500, "the hog meets no bound"
        for other in others:
            other.settle()


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("seed", SEEDS)
def test_random_permitted_things_up_to_every_limit(tmp_path, count, seed):
    with nodes(tmp_path, count, **{"limits.max_retained_bytes": 4 * MIB}) as brokers:
        hog = Hog([door_of(broker) for broker in brokers], random.Random(seed))
        limits = ("max_total_queued_bytes", "max_client_memory", "max_retained")
        run(brokers, hog, lambda: all(hits(brokers, limit) > 0 for limit in limits))
        stored = sum(file.stat().st_size for file in tmp_path.glob("[abc]/db/*.sst"))
        assert stored < count * 2 * (QUOTA + OVERDRAFT + MEMORY), "with two copies, wills and filters"


def test_what_the_hog_cannot_be_asked_for_gives_way_at_the_quota(tmp_path):
    with nodes(tmp_path, 1) as brokers:
        hog = Hog([door_of(brokers[0])], random.Random(1))
        run(brokers, hog, lambda: hits(brokers, "max_total_queued_bytes") > 0, hog.never_acknowledge)


def test_stored_wills_keep_only_their_own_user_out_until_one_command_ends_them(tmp_path):
    with nodes(tmp_path, 1) as brokers:
        hog = Hog([door_of(brokers[0])], random.Random(1))
        run(brokers, hog, lambda: hits(brokers, "max_client_memory") > 0, hog.leave_wills)
        control = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
        done = subprocess.run([control, "--server", brokers[0].admin_url(), "clients", "delete-all", "--username", "hog"],
                              capture_output=True, text=True, timeout=300, check=True)
        assert int(done.stdout.split()[0]) > 500
        assert value(brokers[0], "skeinmq_sessions") < 10


@pytest.mark.parametrize("bound", [{"limits.max_retained_messages": 400}, {"limits.max_retained_bytes": 4 * MIB}],
                         ids=["messages", "bytes"])
def test_only_the_hog_is_refused_at_a_bound_of_retained_messages_also_after_a_restart(tmp_path, bound):
    for start in range(2):
        with nodes(tmp_path, 1, **bound) as brokers:
            door = door_of(brokers[0])
            hog, ann = login(door, "hog", "hog"), login(door, "ann")
            for size in (100_000, 1_000, 1):
                number = 0
                while hog.publish(f"hog/{size}/{number}", bytes(size), qos=1, retain=True, ok=(0x10, 0x97)).reason != 0x97:
                    number += 1
            ann.publish(f"ann/{start}", bytes(1_000), qos=1, retain=True)
            wait_until(lambda node=brokers[0]: "WARN retained.refused client_id=hog user=hog" in node.log(), DEADLINE, "it is logged")


def test_every_node_keeps_what_another_user_retains_in_the_reserve(tmp_path):
    with nodes(tmp_path, 3, **{"limits.max_retained_messages": 32}) as brokers:
        hog, ann = login(door_of(brokers[0]), "hog"), login(door_of(brokers[1]), "ann")
        for number in range(32):
            hog.publish(f"hog/{number}", b"x", qos=1, retain=True)
        wait_until(lambda: value(brokers[1], "skeinmq_retained_messages") == 32, DEADLINE, "the second node is full")
        will = wire.will("bob/gone", b"x", qos=1, retain=True)
        login(door_of(brokers[2]), "bob", will=will).close()
        ann.publish("ann", b"x", qos=1, retain=True)
        hog.publish("hog/more", b"x", qos=1, retain=True, ok=(0x97,))
        wait_until(lambda: [value(broker, "skeinmq_retained_messages") for broker in brokers] == [34] * 3, DEADLINE, "all nodes have both")


@pytest.mark.parametrize("bound", ["node", "listener", "descriptors"])
def test_only_the_hog_is_refused_at_a_bound_of_connections(tmp_path, bound):
    arguments = with_users(tmp_path, "&max_connections=64" if bound == "listener" else "")
    with Broker.start(shards=2, settings={"limits.max_connections": 64} if bound == "node" else {}, arguments=arguments) as broker:
        if bound == "descriptors":
            resource.prlimit(broker.pid, resource.RLIMIT_NOFILE, (400, 400))
        door, clients = door_of(broker), []
        with pytest.raises((AssertionError, OSError)):
            while len(clients) < 400:
                clients.append(login(door, "hog", f"hog{len(clients)}"))
        assert len(clients) == 64 or bound == "descriptors"
        for _ in range(60):  # more than the reserve, and the hog leaves them open
            clients.append(Client(door, 5))
            clients[-1].send(wire.connect(5, "one-more", user="hog", password="secret"))
            clients[-1].expect(wire.CONNACK, reason=0x97)
        clients += [login(door, user) for user in ("ann", "bob")]
        for client in clients:
            client.close()
        wait_until(lambda: value(broker, "skeinmq_connections") == 0, DEADLINE, "all have left")
        login(door, "hog").close()


def test_relayed_connections_count_to_their_user_at_the_node_that_has_them(tmp_path):
    with nodes(tmp_path, 3, **{"limits.max_connections": 32}) as brokers:
        door = door_of(brokers[0])
        clients = [login(door, "hog", f"hog{number}", lasting=True) for number in range(32)]
        clients += [login(door, "ann", f"ann{number}", lasting=True) for number in range(3)]
        refused = Client(door, 5)
        refused.send(wire.connect(5, "one-more", user="hog", password="secret"))
        refused.expect_refused(0x97)
        for client in clients:
            client.close()


def test_max_property_bytes_bounds_the_properties_of_a_publish(tmp_path):
    with nodes(tmp_path, 1, **{"limits.max_property_bytes": "2KiB"}) as brokers:
        client = login(door_of(brokers[0]), "hog")
        client.publish("t", bytes(10_000), qos=1, props=[(wire.USER_PROPERTY, ("k", "v" * 2000))])
        client.send(wire.publish(5, "t", props=[(wire.USER_PROPERTY, ("k", "v" * 2100))]))
        client.expect_closed(0x95)
