"""The catalog with real processes, by its bans; and presence and wills as entries.

The tests with a wrong clock need libfaketime."""

import contextlib
import glob
import shutil

import pytest
from admin_client import ask
from catalog_entries import ban, come_online, refused, types_in
from deployment import FIXTURES
from etcd import EtcdCluster
from fixed_cluster import Cluster
from mqtt_client import DEADLINE, Client
from offline_commands import Store
from support.broker import Broker, wait_until
from support.metrics import Scrape, fetch, names

pytestmark = pytest.mark.tsan



def lift(node, client_id="pump"):
    status, answer = ask(node, f"/api/v1/bans?client_id={client_id}", "DELETE")
    assert status == 200, answer


def wait_current(nodes):
    """All gates are open, on one table; returns its revision."""
    def revision():
        if not all("skeinmq_catalog_revision" in names(fetch(node)) for node in nodes):
            return None  # a node still starts
        scrapes = [Scrape(node) for node in nodes]
        revisions = {scrape("skeinmq_catalog_revision") for scrape in scrapes}
        return len(revisions) == 1 and all(scrape("skeinmq_catalog_gate_open") for scrape in scrapes) and revisions
    return wait_until(revision, 3 * DEADLINE, "all nodes have the same catalog").pop()


def hours_ahead(hours):
    return {"LD_PRELOAD": glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], "FAKETIME": f"{hours:+}h",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1"}


@pytest.fixture
def make(tmp_path):
    with contextlib.ExitStack() as stack:
        def made(kind, names=("a", "b")):
            if kind == "fixed":
                cluster = Cluster(tmp_path, names, {"cluster.join_timeout_ms": 500})
            else:
                cluster = EtcdCluster(tmp_path, names, settings={"cluster.replace_after": "1h"})
            stack.callback(cluster.stop)
            wait_current(cluster.nodes.values())
            return cluster
        yield made


def test_a_ban_is_no_retained_message_and_outlives_a_kill(tmp_path):
    settings = {"limits.max_retained_messages": 1}
    node = Broker.start(data_dir=tmp_path, settings=settings)
    try:
        Client(node.address, 5).handshake("filler").publish("state", b"x", qos=1, retain=True)
        ban(node)
        assert refused(node, "pump")
    finally:
        node.discard()
    assert Store(tmp_path).json("verify")["sound"]
    with Broker.start(data_dir=tmp_path, settings=settings) as node:
        assert refused(node, "pump")
        # The answer waits for the stored proposal, so the kill may have come before its commit.
        wait_until(lambda: types_in(tmp_path) == ["ban", "catalog", "retained"], DEADLINE, "the ban is committed")
        lift(node)
        assert not refused(node, "pump")


def check_lost_device_is_reported(data_dir):
    """The store has `device` as online, and the session of `keeper`."""
    with Broker.start(data_dir=data_dir, settings={"presence.events": True}) as node:
        wait_until(lambda: "online" not in types_in(data_dir), DEADLINE, "the device is reported as lost")
        assert Scrape(node)("skeinmq_sessions") == 1


def test_presence_is_no_session(tmp_path):
    node = Broker.start(data_dir=tmp_path, shards=1, settings={"presence.events": True})
    try:
        with contextlib.closing(come_online(node)):
            wait_until(lambda: types_in(tmp_path) == ["online", "presence_numbers", "presence_numbers", "session"], DEADLINE,
                       "the events have left")
            node.kill()
    finally:
        node.discard()
    check_lost_device_is_reported(tmp_path)
    assert Store(tmp_path).json("verify")["entries"] > 0


def test_the_first_entries_that_were_stored_still_open(tmp_path):
    shutil.unpack_archive(FIXTURES / "entries.tar.xz", tmp_path)
    assert types_in(tmp_path / "a") == ["ban", "catalog", "online", "presence_numbers", "presence_numbers", "session"]
    check_lost_device_is_reported(tmp_path / "a")
    with Broker.start(data_dir=tmp_path / "a") as node:
        assert refused(node, "pump")


@pytest.mark.slow
def test_bans_work_without_the_owner_and_a_lost_catalog_is_filled_again(make, tmp_path):
    cluster = make("fixed")
    ban(cluster.nodes["a"], "first")
    ban(cluster.nodes["a"], "second")
    wait_current(cluster.nodes.values())
    # Either of them owns the catalog; each is lost once.
    for lost, left, lifted in (("a", "b", "first"), ("b", "a", "second")):
        cluster.kill(lost)
        shutil.rmtree(tmp_path / lost)
        lift(cluster.nodes[left], lifted)
        ban(cluster.nodes[left], f"by-{left}")
        assert refused(cluster.nodes[left], f"by-{left}") and not refused(cluster.nodes[left], lifted)
        cluster.start(lost)
        wait_until(lambda lost=lost, left=left: refused(cluster.nodes[lost], f"by-{left}"), DEADLINE, "the empty node has the bans")
        wait_current(cluster.nodes.values())
    for node in cluster.nodes.values():
        assert [refused(node, each) for each in ("first", "second", "by-a", "by-b")] == [False, False, True, True]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["fixed", "etcd"])
def test_a_lifted_ban_stays_lifted_when_a_node_returns_after_a_month(make, kind, monkeypatch):
    cluster = make(kind, ("a", "b", "c"))
    ban(cluster.nodes["a"])
    wait_current(cluster.nodes.values())
    cluster.kill("c")
    lift(cluster.nodes["a"])
    ban(cluster.nodes["b"], "thief")
    cluster.kill("a")
    cluster.kill("b")
    for name in "abc":
        with monkeypatch.context() as patch:
            for key, value in hours_ahead(30 * 24).items():
                patch.setenv(key, value)
            cluster.start(name)
    wait_current(cluster.nodes.values())
    for node in cluster.nodes.values():
        wait_until(lambda node=node: ask(node, "/readyz")[0] == 200 and refused(node, "thief"), 3 * DEADLINE, "it has the new ban")
        wait_until(lambda node=node: not refused(node, "pump"), DEADLINE, "it has the lifting")


@pytest.mark.long
def test_a_new_ban_outlives_an_earlier_lifting_on_a_node_whose_clock_was_ahead(tmp_path, monkeypatch):
    cluster = Cluster(tmp_path, ("a", "b"), {"cluster.join_timeout_ms": 500})
    try:
        wait_current(cluster.nodes.values())
        cluster.kill("a")
        cluster.kill("b")
        with monkeypatch.context() as patch:
            for key, value in hours_ahead(1).items():
                patch.setenv(key, value)
            cluster.start("b")
        wait_until(lambda: ask(cluster.nodes["b"], "/readyz")[0] == 200, DEADLINE, "b is ready")
        ban(cluster.nodes["b"])
        lift(cluster.nodes["b"])
        cluster.kill("b")
        cluster.start("a")
        wait_until(lambda: ask(cluster.nodes["a"], "/readyz")[0] == 200, DEADLINE, "a is ready")
        ban(cluster.nodes["a"])
        cluster.start("b")
        wait_until(lambda: refused(cluster.nodes["b"], "pump"), DEADLINE, "b has the new ban")
        assert refused(cluster.nodes["a"], "pump")
    finally:
        cluster.stop()
