"""What the keys change that act only while a node of a cluster is offline or silent."""

import contextlib
import signal
import time

import pytest
from builtin_users import UNAVAILABLE, FixedUsers, add_user, answer_to, wait_for_users
from etcd import EtcdCluster
from mqtt_client import DEADLINE
from support.broker import Broker, free_port, wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

EVICT_SECONDS = 8


@pytest.mark.slow
def test_evict_after_is_how_long_a_silent_node_stays_a_member(tmp_path):
    cluster = EtcdCluster(tmp_path, settings={"cluster.evict_after": f"{EVICT_SECONDS}s"})
    try:
        began = time.monotonic()
        cluster.nodes["c"].process.send_signal(signal.SIGSTOP)
        wait_until(lambda: any("cluster.node_evicted node=c" in cluster.nodes[name].log() for name in "ab"),
                   EVICT_SECONDS + DEADLINE, "c is evicted")
        # The silence began at the last ping before the signal. The default would have ended it after 3 s.
        assert time.monotonic() - began > EVICT_SECONDS - 3
    finally:
        cluster.stop()


def test_max_held_bytes_sends_publishes_for_an_offline_node_to_the_disk_at_once(tmp_path):
    cluster = FixedUsers(tmp_path, ("a", "b"), {"limits.hold_ms": "1h", "limits.max_held_bytes": 0})
    try:
        for number in range(30):  # their ids fall into partitions of both nodes
            cluster.leave_session("a", f"archive-{number}", "data")
        cluster.kill("b")
        cluster.wait_log("a", "peer.down node=b")
        cluster.join("a").publish("data", b"x", qos=1)
        assert value(cluster.nodes["a"], "skeinmq_outbox_stored_total") > 0
    finally:
        cluster.stop()


def test_when_unsure_serve_lets_users_in_at_a_node_that_may_have_missed_a_revocation(tmp_path):
    config = tmp_path / "skeinmq.yaml"
    config.write_text("authentication: [{name: default, type: builtin}, {name: set, type: builtin, when_unsure: serve}]\n")
    ports = {name: free_port() for name in "ab"}

    @contextlib.contextmanager
    def running(name):
        logins = {chain: ("127.0.0.1", free_port()) for chain in ("default", "set")}
        arguments = ["--config", config, "--node-id", name, "--cluster-listen", f"127.0.0.1:{ports[name]}",
                     "--peers", ",".join(f"{peer}=127.0.0.1:{port}" for peer, port in ports.items()),
                     *(f"--listen=tcp://127.0.0.1:{port}?authentication={chain}" for chain, (_, port) in logins.items())]
        with Broker.start(shards=1, data_dir=tmp_path / name, arguments=arguments, settings={"cluster.join_timeout_ms": 0}) as node:
            wait_until(lambda: node.log().count("listener.ready") == 3, DEADLINE, "the listeners are ready")
            node.logins = logins
            yield node

    with running("a") as first, running("b") as second:
        wait_for_users(first)
        password = add_user(first, "pump")
        wait_until(lambda: answer_to(second.logins["default"], "pump", password) == 0, DEADLINE, "both nodes have the user")
    answers = []
    for name in ports:
        with running(name) as alone:
            wait_until(lambda: answer_to(alone.logins["set"], "pump", password) == 0, DEADLINE, f"{name} serves the user")
            answers.append(answer_to(alone.logins["default"], "pump", password))
    assert UNAVAILABLE in answers, "the node that does not own the catalog is unsure"
