"""Nodes that were offline: what they serve while others still are, what they copy, and what they do not bring back.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) restarts a node with 1 GB queued; run it with -s for the figures."""

import contextlib
import os

import mqtt_wire as wire
import pytest
from admin_client import ask, control
from etcd import LASTING, EtcdCluster
from fixed_cluster import Cluster
from hostile import collect
from mqtt_client import DEADLINE, Client
from resumed_sessions import resume
from support.broker import Broker, hang, wait_until
from support.metrics import Scrape

pytestmark = pytest.mark.release

IDS = [f"device-{number}" for number in range(24)]
PATIENT = {"cluster.replace_after": "1h"}
QUEUED_MB = 1000 if os.environ.get("QUEUES_FULL_SIZE") == "1" else 12


@pytest.fixture
def make(tmp_path):
    with contextlib.ExitStack() as stack:
        def made(kind, names=("a", "b", "c")):
            if kind == "fixed":
                cluster = Cluster(tmp_path, names, {"cluster.join_timeout_ms": 500})
            else:
                cluster = EtcdCluster(tmp_path, names, settings=PATIENT)
            stack.callback(cluster.stop)
            return cluster
        yield made


def leave_sessions(cluster):
    for client_id in IDS:
        client = resume(cluster, "a", client_id)
        client.subscribe("news", qos=1)
        client.subscribe(client_id, qos=1)
        client.disconnect()


def publish(cluster, name, topic, payload, client_id="", **fields):
    """Until it is acknowledged: a node refuses while it joins."""
    def acknowledged():
        with contextlib.closing(cluster.join(name, client_id)) as client:
            return client.publish(topic, payload, qos=1, ok=(0, 0x10, 0x97), **fields).reason != 0x97
    wait_until(lambda: ask(cluster.nodes[name], "/readyz")[0] == 200, 2 * DEADLINE, f"{name} is ready")
    wait_until(acknowledged, DEADLINE, "the publish is acknowledged")


def retained(cluster, name):
    with contextlib.closing(cluster.join(name)) as client:
        client.subscribe("r/#")
        client.send(wire.pingreq())
        topics = set()
        while (packet := client.receive()).kind == wire.PUBLISH:
            topics.add(packet.topic)
        return topics


@pytest.mark.parametrize("kind", ["fixed", "etcd"])
@pytest.mark.default_timers
def test_a_node_that_starts_while_partitions_are_offline_acknowledges(make, kind):
    cluster = make(kind)
    leave_sessions(cluster)
    for name in "abc":
        cluster.kill(name)
    cluster.start("a")
    publish(cluster, "a", "other", b"joined", client_id="publisher")
    with contextlib.closing(cluster.join("a", "publisher")) as client:
        client.publish("news", b"first", qos=1)
        client.publish("news", b"second", qos=2)
    for name in "bc":
        cluster.start(name)
    if kind == "etcd":
        cluster.wait_balanced()
    for client_id in IDS:
        with contextlib.closing(resume(cluster, "b", client_id)) as client:
            assert [message.payload for message in collect(client, 2)] == [b"first", b"second"]


@pytest.mark.nightly
@pytest.mark.parametrize("kind", ["fixed", "etcd"])
@pytest.mark.default_timers
def test_a_week_later_what_was_deleted_is_gone_and_the_rest_is_there(make, kind, tmp_path, monkeypatch):
    cluster = make(kind, ("a", "b"))
    for topic in ("r/kept", "r/deleted", "r/expired"):
        publish(cluster, "a", topic, b"old", retain=True)
    cluster.kill("b")
    publish(cluster, "a", "r/deleted", b"", retain=True)
    publish(cluster, "a", "r/expired", b"new", retain=True, props=[(wire.MESSAGE_EXPIRY, 60)])
    publish(cluster, "a", "r/only-on-a", b"new", retain=True)
    cluster.kill("a")
    (tmp_path / "clock").write_text(str(7 * 24 * 3600))
    for variable, text in hang(tmp_path).items():
        monkeypatch.setenv(variable, text)
    cluster.start("a")
    wait_until(lambda: ask(cluster.nodes["a"], "/readyz")[0] == 200, 2 * DEADLINE, "a is ready")
    wait_until(lambda: Scrape(cluster.nodes["a"])("skeinmq_retained_messages") == 2, DEADLINE, "a has swept")
    cluster.start("b")
    if kind == "etcd":
        cluster.wait_balanced()  # if its old lease ends while it starts, b restarts itself
    for name in "ba":
        wait_until(lambda name=name: retained(cluster, name) == {"r/kept", "r/only-on-a"}, DEADLINE, f"{name} retains what it should")


def copied(cluster, names, *kinds):
    return sum(Scrape(cluster.nodes[name])("skeinmq_copy_bytes_total", kind=kind) for name in names for kind in kinds)


@pytest.mark.nightly
@pytest.mark.parametrize("end", ["drain", "kill"])
def test_a_restart_copies_what_was_missed(make, end):
    cluster = make("etcd")
    leave_sessions(cluster)
    with contextlib.closing(cluster.join("a")) as client:
        for _ in range(QUEUED_MB * 100 // len(IDS)):
            client.publish("news", bytes(10_000), qos=1)
    getattr(cluster, end)("c")
    for _ in range(10):
        publish(cluster, "a", "news", bytes(5000))
    before = copied(cluster, "ab", "log", "snapshot", "payload")
    cluster.start("c")
    cluster.wait_balanced()
    missed = 10 * 5000 * len(IDS)
    total = copied(cluster, "abc", "log", "snapshot", "payload") - before
    print(f"{QUEUED_MB} MB queued, at most {missed} bytes missed, {total:.0f} copied")
    assert 0 < total <= 2 * missed


@pytest.mark.nightly
@pytest.mark.default_timers
def test_a_newer_copy_is_set_aside_before_it_is_overwritten(make, tmp_path):
    cluster = make("etcd", ("a", "b"))
    leave_sessions(cluster)
    publish(cluster, "a", "news", b"on both")
    cluster.kill("a")
    publish(cluster, "b", "news", b"only on b")
    cluster.kill("b")
    cluster.start("a")
    wait_until(lambda: ask(cluster.nodes["a"], "/api/v1/cluster")[1].get("offline"), 4 * DEADLINE, "a has found b to be dead")
    control("recover", "--lose-newer", "--server", cluster.nodes["a"].admin_url())
    cluster.start("b")
    cluster.wait_balanced()
    log = cluster.nodes["b"].log()
    assert "ERROR copy.diverged" in log and "ERROR store.set_aside" in log
    [folder] = (tmp_path / "b").glob("set-aside-*")
    assert not list((tmp_path / "a").glob("set-aside-*"))
    alone = Broker.start(data_dir=folder)
    try:
        for client_id in IDS:
            with contextlib.closing(Client(alone.address, 5).handshake(client_id, clean=False, props=LASTING)) as client:
                assert [message.payload for message in collect(client, 2)] == [b"on both", b"only on b"]
    finally:
        alone.stop()


@pytest.mark.default_timers
def test_an_owner_that_has_restarted_sends_a_snapshot(make):
    cluster = make("etcd", ("a", "b"))
    leave_sessions(cluster)
    payloads = [b"%d" % number + bytes(10_000) for number in range(60)]  # several parts a partition
    for payload in payloads[:-1]:
        publish(cluster, "a", "news", payload, client_id="publisher")
    cluster.drain("b")
    publish(cluster, "a", "news", payloads[-1], client_id="publisher")
    cluster.kill("a")
    cluster.start("a")
    cluster.start("b")
    cluster.wait_balanced()
    assert copied(cluster, "a", "snapshot") > 10_000_000
    assert "copy.diverged" not in cluster.nodes["b"].log()
    cluster.kill("a")
    for client_id in IDS:
        with contextlib.closing(resume(cluster, "b", client_id)) as client:
            assert [message.payload for message in collect(client, len(payloads))] == payloads
