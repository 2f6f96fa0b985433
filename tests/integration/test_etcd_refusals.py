"""An etcd that answers, and refuses: its tokens have become old, or it is over its quota."""

import subprocess

import pytest
from etcd import Etcd, EtcdCluster
from mqtt_client import DEADLINE
from secure import openssl
from support import metrics
from support.broker import Broker, free_port, wait_until

pytestmark = pytest.mark.asan

SILENT = "skeinmq_coordinator_silent_seconds"


def etcdctl(etcd, *words, **more):
    return subprocess.run(["etcdctl", "--endpoints", etcd.url, *words], env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"},
                          capture_output=True, text=True, **more)


@pytest.mark.default_timers
def test_a_change_of_another_role_does_not_lock_a_node_out(tmp_path):
    openssl(tmp_path, "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "private.pem")
    openssl(tmp_path, "ec", "-in", "private.pem", "-pubout", "-out", "public.pem")
    tokens = f"jwt,pub-key={tmp_path}/public.pem,priv-key={tmp_path}/private.pem,sign-method=ES256,ttl=1h"
    etcd = Etcd(tmp_path, arguments=["--auth-token", tokens, "--bcrypt-cost", "4"])
    try:
        for line in ("user add root:pw", "role add root", "user grant-role root root", "user add mq:pw", "role add mq",
                     "role grant-permission mq --prefix readwrite /skeinmq/", "user grant-role mq mq", "auth enable"):
            etcdctl(etcd, *line.split(), check=True)
        (tmp_path / "password").write_text("pw\n")

        def start(name):
            return Broker.start(data_dir=tmp_path / name, shards=1,
                                settings={"cluster.etcd_user": "mq", "cluster.etcd_password_file": tmp_path / "password"},
                                arguments=["--node-id", name, "--cluster-listen", f"127.0.0.1:{free_port()}", "--etcd", etcd.url])

        with start("a") as node:
            other = start("b")
            try:
                wait_until(lambda: "coordinator.counted " in other.log(), DEADLINE, "the second node has joined")
                etcdctl(etcd, "--user", "root:pw", "role", "add", "unrelated", check=True)
            finally:
                other.discard()
            wait_until(lambda: "cluster.node_evicted" in node.log(), DEADLINE, "the first node has written the failover")
    finally:
        etcd.stop()


@pytest.fixture
def full(tmp_path):
    """Two nodes, whose etcd serves reads only."""
    cluster = EtcdCluster(tmp_path, names="ab", etcd=Etcd(tmp_path, arguments=["--quota-backend-bytes", "8000000"]))
    try:
        assert any("space exceeded" in etcdctl(cluster.etcd, "put", "other", input="x" * 1_000_000).stderr for _ in range(100))
        yield cluster
    finally:
        cluster.stop()


@pytest.mark.nightly
def test_a_full_etcd_raises_the_alert_and_lets_a_node_restart(full):
    full.kill("b")
    wait_until(lambda: metrics.value(full.nodes["a"], SILENT) > 2, DEADLINE, "the reads between the writes do not end the silence")
    assert full.nodes["a"].log().count("space exceeded") == 1
    full.start("b")
    full.join("b", "device", lasting=True).publish("t", qos=1)
    wait_until(lambda: metrics.value(full.nodes["b"], SILENT) > 0, DEADLINE, "the restarted node reports it, too")
    etcdctl(full.etcd, "del", "other", check=True)
    revision = full.etcd.call("/v3/kv/range", key="AA==")["header"]["revision"]
    for words in (("compact", "--physical", revision), ("defrag",), ("alarm", "disarm")):
        etcdctl(full.etcd, "--command-timeout", f"{int(DEADLINE)}s", *words, check=True)
    wait_until(lambda: all(metrics.value(node, SILENT) == 0 for node in full.nodes.values()), DEADLINE, "a write ends the silence")
