"""Pods of a StatefulSet: scaling is a planned leave, a stop takes as long as it has to, and no second cluster forms."""

import contextlib
import re
import selectors
import shutil
import time
import urllib.request

import pytest

from admin_client import ask, cluster_of, control
from checked_load.load import Load
from etcd import Etcd
from mqtt_client import DEADLINE
from statefulset import LEASE, STATEFULSET, Pods, fewest_copies
from support.broker import wait_until

pytestmark = pytest.mark.release


@pytest.fixture
def pods(tmp_path):
    made = Pods(tmp_path)
    yield made
    made.stop()


def metric(pod, name):
    with urllib.request.urlopen(pod.admin_url() + "/metrics", timeout=DEADLINE) as answer:
        return [float(value) for value in re.findall(rf"^{name}(?:{{.*}})? (\S+)$", answer.read().decode(), re.M)]


def test_pods_that_are_scaled_away_leave_and_come_back_on_their_volumes(pods):
    pods.settle(5)
    load = Load(pods, publishers=2, subscribers=4)
    load.progress(5)
    before = len(pods.api.states)
    logs = pods.scale(2)
    assert sorted(pods.state()["nodes"]) == ["mq-0", "mq-1"]
    assert min(fewest_copies(state) for state in pods.api.states[before:]) == 2
    assert all("cluster.leaving" in log and "cluster.left" in log for log in logs.values())
    for pod in pods.nodes.values():
        wait_until(lambda pod=pod: metric(pod, "skeinmq_peer_up") == [1], DEADLINE, "no peer is down")
        assert metric(pod, "skeinmq_partitions_at_risk") == metric(pod, "skeinmq_partitions_lost") == [0]
    load.progress(5)
    pods.settle(3)
    load.progress(5)
    load.finish()


def test_with_etcd_a_pod_leaves_too_and_only_by_the_scale(tmp_path):
    pods = Pods(tmp_path, etcd=Etcd(tmp_path))
    try:
        pods.settle(2)
        status, answer = ask(pods.nodes["mq-1"], "/api/v1/cluster/leave", "POST")
        assert status == 409 and "Lower the number of replicas" in answer["error"]
        assert "cluster.left" in pods.scale(1)["mq-1"]
        assert list(pods.state()["nodes"]) == ["mq-0"]
    finally:
        pods.stop()


def test_a_pod_that_could_not_leave_is_replaced_at_once(pods):
    pods.settle(3)
    pods.api.refusals[STATEFULSET] = 503
    log = pods.scale(2)["mq-2"]
    assert "cluster.scale_unknown" in log and "partitions_left=0" in log and "cluster.left" not in log
    wait_until(lambda: fewest_copies(pods.state()) == 1, DEADLINE, "it is offline, and keeps its place")
    pods.api.refusals.clear()
    wait_until(lambda: "mq-2" not in pods.state()["nodes"], 2 * DEADLINE, "it is forgotten long before cluster.replace_after")
    assert fewest_copies(pods.state()) == 2
    pods.wait_ready()


@pytest.mark.nightly
def test_a_cluster_that_comes_back_too_small_names_the_pods_that_it_needs(pods):
    pods.common = {"node.zone": "north"}
    pods.settle(3)
    clients = [f"device{number}" for number in range(20)]
    for client_id in clients:
        client = pods.join("mq-0", client_id, lasting=True)
        client.subscribe("t", qos=1)
        client.disconnect()
    pods.join("mq-0").publish("t", b"kept", qos=1)
    # If mq-0 is the last to say that it stops, the others may give it every partition, and it is not too small a cluster.
    for _ in range(10):
        assert all("cluster.stops_with_all" in log and "zone=north" in log for log in pods.scale(0).values())
        if any("mq-0" not in nodes for nodes in pods.places()):
            break
        pods.settle(3)
    assert len(pods.state()["nodes"]) == 3
    pods.scale(1)
    pods.wait_log("mq-0", "the StatefulSet mq needs at least ")

    def is_the_only_member():
        nodes = cluster_of(pods.nodes["mq-0"])["needed_nodes"]
        return "mq-0" not in nodes and [name for name, node in pods.state()["nodes"].items() if node["state"] != "away"] == ["mq-0"]
    wait_until(is_the_only_member, 2 * DEADLINE, "mq-0 has joined, and has evicted the others")
    needed = cluster_of(pods.nodes["mq-0"])["needed_nodes"]
    assert needed and set(needed) <= {"mq-1", "mq-2"}
    shown = control("status", "--server", pods.nodes["mq-0"].admin_url())
    assert f"NEEDED: their copies are on {', '.join(needed)}." in shown
    assert re.search(r"ADDRESS +ZONE +SOCKETS\nmq-0 .* north +\S+\n", shown)
    pods.settle(3)
    for client_id in clients:
        client = pods.join("mq-1", client_id, lasting=True)
        assert client.connack.session_present and client.receive().payload == b"kept"
        client.close()


def test_an_uninstall_does_not_wait_for_a_coordinator_that_refuses(pods):
    pods.common = {"cluster.drain_timeout_ms": "1h"}
    pods.settle(2)
    pods.api.refusals = {STATEFULSET: 401, LEASE: 403}
    assert "cluster.drain_abandoned" in pods.end("mq-1")["mq-1"]


def test_a_pod_with_an_only_copy_waits_for_the_pod_that_is_being_replaced(pods, tmp_path):
    pods.common = {"cluster.drain_timeout_ms": 100}
    pods.settle(2)
    pods.end("mq-1")
    shutil.rmtree(tmp_path / "mq-1")
    wait_until(lambda: pods.state()["nodes"]["mq-1"]["state"] == "away", DEADLINE, "mq-1 is offline")
    pods.join("mq-0", "device", lasting=True).disconnect()
    pods.nodes["mq-0"].process.terminate()
    pods.wait_log("mq-0", "cluster.drain_extended")
    pods.start("mq-1")
    assert pods.nodes["mq-0"].process.wait(4 * DEADLINE) == 0
    pods.kill("mq-0")
    assert pods.owners() == {"mq-1": 256}
    pods.wait_ready()
    assert pods.join("mq-1", "device", lasting=True).connack.session_present


def test_no_second_cluster_forms_while_the_lease_is_missing(pods, tmp_path):
    pods.settle(3)
    cluster_id = pods.state()["id"]
    with pods.api.lock:
        pods.api.lease = None
    wait_until(lambda: metric(pods.nodes["mq-1"], "skeinmq_coordinator_state_missing") == [1], DEADLINE, "the metric says so")
    pods.kill("mq-2")
    pods.start("mq-2")
    pods.wait_ready()
    pods.kill("mq-0")
    shutil.rmtree(tmp_path / "mq-0")
    pods.start("mq-0")
    pods.wait_log("mq-0", "a cluster runs at 127.0.0.1:")
    assert pods.api.lease is None and not pods.ready("mq-0")
    control("recover", "--lose-newer", "--server", pods.nodes["mq-1"].admin_url())
    pods.settle(3)
    assert pods.state()["id"] == cluster_id
    assert metric(pods.nodes["mq-1"], "skeinmq_coordinator_state_missing") == [0]


def test_only_the_first_pod_forms_a_cluster(pods):
    pods.api.replicas = 2
    pods.start("mq-1")
    pods.wait_log("mq-1", "only the first pod, mq-0, forms a new cluster")
    assert pods.api.lease is None
    pods.scale(2)
    pods.wait_ready()


@pytest.mark.nightly
def test_a_pod_that_gets_the_address_of_an_offline_one_keeps_its_links(pods):
    pods.settle(3)
    pods.end("mq-1", "mq-2")
    pods.ports["mq-1"], pods.ports["mq-2"] = pods.ports["mq-2"], pods.ports["mq-1"]
    pods.start("mq-1")
    pods.wait_log("mq-0", "this is not the address of node 'mq-2'")
    pods.wait_ready()
    assert "peer.down" not in pods.nodes["mq-1"].log()
    pods.start("mq-2")
    pods.wait_ready()


def test_a_drain_closes_clients_at_a_rate(pods):
    pods.common = {"cluster.drain_rate": 100, "cluster.drain_timeout_ms": "10m"}
    pods.settle(2)
    with contextlib.ExitStack() as clients, selectors.DefaultSelector() as selector:
        for number in range(150):
            client = pods.join("mq-1", f"device{number}", lasting=number % 3 != 0)
            clients.callback(client.close)
            selector.register(client.socket, selectors.EVENT_READ)
        began, closed = time.monotonic(), 0
        pods.nodes["mq-1"].process.terminate()
        while selector.get_map():
            events = selector.select(2 * DEADLINE)
            assert events
            for key, _ in events:
                selector.unregister(key.fileobj)
            closed += len(events)
            assert closed <= 20 + 100 * (time.monotonic() - began)
    assert pods.nodes["mq-1"].process.wait(DEADLINE) == 0
