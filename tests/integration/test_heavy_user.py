"""One user fills the quota and the memory. The others lose nothing, and are refused nothing."""

import contextlib
import os
import random
import subprocess

import mqtt_wire as wire
import pytest
from etcd import EtcdCluster
from heavy_user import Bookkeeper, Hog, door_of, login, with_users
from hostile import MIB
from support.broker import Broker, program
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
    with nodes(tmp_path, count) as brokers:
        hog = Hog([door_of(broker) for broker in brokers], random.Random(seed))
        run(brokers, hog, lambda: hits(brokers, "max_total_queued_bytes") > 0 and hits(brokers, "max_client_memory") > 0)
        stored = sum(file.stat().st_size for file in tmp_path.glob("[abc]/db/*.sst"))
        assert stored < count * 2 * (QUOTA + OVERDRAFT + MEMORY), "with two copies, wills and filters"


@pytest.mark.parametrize("deed", ["never_acknowledge", "leave_backlog_to_group"])
def test_what_the_hog_cannot_be_asked_for_gives_way_at_the_quota(tmp_path, deed):
    with nodes(tmp_path, 1) as brokers:
        hog = Hog([door_of(brokers[0])], random.Random(1))
        run(brokers, hog, lambda: hits(brokers, "max_total_queued_bytes") > 0, getattr(hog, deed))


def test_stored_wills_keep_only_their_own_user_out_until_one_command_ends_them(tmp_path):
    with nodes(tmp_path, 1) as brokers:
        hog = Hog([door_of(brokers[0])], random.Random(1))
        run(brokers, hog, lambda: hits(brokers, "max_client_memory") > 0, hog.leave_wills)
        control = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
        done = subprocess.run([control, "--server", brokers[0].admin_url(), "clients", "delete-all", "--username", "hog"],
                              capture_output=True, text=True, timeout=300, check=True)
        assert int(done.stdout.split()[0]) > 500
        assert value(brokers[0], "skeinmq_sessions") < 10


def test_max_property_bytes_bounds_the_properties_of_a_publish(tmp_path):
    with nodes(tmp_path, 1, **{"limits.max_property_bytes": "2KiB"}) as brokers:
        client = login(door_of(brokers[0]), "hog")
        client.publish("t", bytes(10_000), qos=1, props=[(wire.USER_PROPERTY, ("k", "v" * 2000))])
        client.send(wire.publish(5, "t", props=[(wire.USER_PROPERTY, ("k", "v" * 2100))]))
        client.expect_closed(0x95)
