"""A cluster that grows, shrinks and loses machines: sessions move, nothing that was acknowledged is lost."""

import itertools
import json
import shutil
import signal
import subprocess

import pytest

from admin_client import ask
from builtin_users import ctl
from checked_load.load import Load
from etcd import Etcd, EtcdCluster
from mqtt_client import DEADLINE
from secure import Certificates
from slow_etcd import SlowEtcd
from support.broker import Broker, BrokerError, accepts, free_port, wait_until

pytestmark = pytest.mark.release


@pytest.fixture
def cluster(tmp_path):
    made = EtcdCluster(tmp_path)
    yield made
    made.stop()


@pytest.mark.asan
@pytest.mark.tsan
def test_three_nodes_five_nodes_three_nodes_under_load(cluster):
    load = Load(cluster)
    load.progress()
    cluster.start("d")
    cluster.start("e")
    cluster.wait_balanced()
    load.progress()
    for name in ("e", "d"):
        assert "partitions_left=0" in cluster.drain(name)
    cluster.wait_balanced()
    load.progress()
    assert load.finish() > 200


@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.slow
def test_a_rolling_restart_under_load(cluster):
    load = Load(cluster)
    for name in ("a", "b", "c"):
        load.progress()
        assert "partitions_left=0" in cluster.drain(name)
        cluster.start(name)
        cluster.wait_balanced()
    load.progress()
    assert load.finish() > 200


@pytest.mark.nightly
@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.slow
def test_a_node_is_killed_and_comes_back_under_load(cluster):
    load = Load(cluster)
    for name in ("c", "a"):
        load.progress()
        cluster.kill(name)
        cluster.start(name)
        load.progress()
        load.caught_up()  # a node that dies keeps what waits there: it comes later than what is published meanwhile
    assert load.finish() > 100


@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.slow
def test_a_node_is_killed_while_its_sessions_move(cluster):
    load = Load(cluster)
    load.progress()
    for round_number in range(2):
        cluster.start("d")
        cluster.kill("d")
        cluster.start("d")
        cluster.wait_balanced()
        load.progress()
        cluster.drain("d")
    load.progress()
    assert load.finish() > 100


@pytest.mark.asan
@pytest.mark.tsan
@pytest.mark.slow
def test_a_machine_is_lost_and_nothing_that_was_acknowledged(cluster, tmp_path):
    """Its process is killed, its disk is gone: others have all of it, and go on with its sessions."""
    load = Load(cluster)
    load.progress()
    cluster.kill("c")
    shutil.rmtree(tmp_path / "c")
    cluster.wait_balanced()
    load.progress()
    cluster.start("c")
    cluster.wait_balanced()
    load.progress()
    assert load.finish() > 200


@pytest.mark.nightly
def test_a_node_comes_back_with_an_old_backup(tmp_path):
    """It lacks what was acknowledged since, so what it has does not count."""
    cluster = EtcdCluster(tmp_path, arguments=["--set", f"backup.directory={tmp_path / 'backups'}"])
    try:
        load = Load(cluster)
        load.progress()
        status, answer = ask(cluster.nodes["c"], "/api/v1/backup", "POST", '{"name": "old"}')
        assert status == 200, answer
        load.progress()
        cluster.drain("c")
        shutil.rmtree(tmp_path / "c")
        shutil.copytree(next((tmp_path / "backups" / "old").glob("c")), tmp_path / "c")
        cluster.start("c")
        cluster.wait_balanced()
        load.progress()
        assert load.finish() > 100
    finally:
        cluster.stop()


@pytest.mark.nightly
@pytest.mark.default_timers
def test_a_node_that_hung_begins_anew(cluster):
    """It does not know that others have its partitions by now; nothing of what it says then may count."""
    load = Load(cluster)
    load.progress()
    node = cluster.nodes["c"]
    node.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: "c" not in cluster.owners(), 2 * DEADLINE, "others have its partitions")
    finally:
        node.process.send_signal(signal.SIGCONT)
    wait_until(lambda: "broker.begins_anew" in node.log(), DEADLINE, "it hears of it")
    cluster.wait_balanced()
    load.progress()
    assert load.finish() > 200


@pytest.mark.nightly
def test_without_etcd_for_a_while(cluster):
    """The nodes reach each other, so nothing stops; one that was killed is back before etcd is, from what it has on its disk."""
    load = Load(cluster)
    load.progress()
    cluster.etcd.stop()
    for _ in range(3):
        load.progress(100)
    cluster.kill("b")
    cluster.start("b")
    cluster.nodes["b"].wait_log("coordinator.away")
    load.progress(50)
    cluster.etcd.start()
    cluster.start("d")
    cluster.wait_balanced()
    load.progress()
    assert load.finish() > 200


def test_who_does_not_belong_is_refused(cluster, tmp_path):
    cluster.drain("c")
    other = tmp_path / "other"
    other.mkdir()
    second = EtcdCluster(other, names=("z",))
    try:
        with pytest.raises(BrokerError) as refused:
            Broker.start(data_dir=tmp_path / "c", arguments=["--node-id", "c", "--cluster-listen", f"127.0.0.1:{free_port()}",
                                                             "--etcd", second.etcd.url])
        assert "belongs to another cluster" in str(refused.value)
    finally:
        second.stop()
    alone = Broker.start(data_dir=tmp_path / "alone")
    wait_until(lambda: ask(alone, "/readyz")[0] == 200, DEADLINE, "all shards serve")
    ctl(alone, "publish", "state", "--message", "on", "--retain")
    alone.process.terminate()
    alone.process.wait(DEADLINE)
    with pytest.raises(BrokerError) as refused:
        Broker.start(data_dir=tmp_path / "alone", arguments=["--node-id", "x", "--cluster-listen", f"127.0.0.1:{free_port()}",
                                                             "--etcd", cluster.etcd.url])
    assert "was not part of this cluster" in str(refused.value)
    elsewhere = {"format": 2, "id": "x", "version": 1, "nodes": {}, "rows": " ".join(64 * "1")}
    cluster.etcd.put("/skeinmq/elsewhere/state", json.dumps(elsewhere))
    with pytest.raises(BrokerError) as refused:
        Broker.start(data_dir=tmp_path / "y", settings={"cluster.name": "elsewhere"},
                     arguments=["--node-id", "y", "--cluster-listen", f"127.0.0.1:{free_port()}", "--etcd", cluster.etcd.url])
    assert "64 partitions" in str(refused.value)


def test_a_second_process_with_the_name_of_a_node_ends_the_first(cluster, tmp_path):
    first = cluster.nodes["c"]
    cluster.start("c2", node_id="c")
    assert first.process.wait(DEADLINE * 2) == 0
    first.wait_log("cluster.replaced")


@pytest.mark.tls_between_nodes
def test_a_node_that_is_there_before_etcd_joins_when_it_comes(tmp_path):
    """As in Kubernetes, where all start at once: several endpoints with certificates, which refuse connections at first."""
    certificates = Certificates(tmp_path / "certificates")
    hosts = [f"127.0.0.{number}" for number in (1, 2, 3)]
    cert, key = certificates.issue("etcd", ",".join(f"IP:{host}" for host in hosts))
    etcd = Etcd(tmp_path, scheme="https", host="0.0.0.0", arguments=["--cert-file", cert, "--key-file", key])
    etcd.stop()
    nodes = []
    try:
        for number in range(8):
            nodes.append(Broker.start(
                wait=False, data_dir=tmp_path / str(number),
                settings={"cluster.name": f"cluster-{number}", "cluster.etcd_ca_file": certificates.ca},
                arguments=["--node-id", "a", "--cluster-listen", f"127.0.0.1:{free_port()}", "--etcd",
                           ",".join(f"https://{host}:{etcd.port}" for host in hosts)]))
        wait_until(lambda: all("coordinator.unreachable" in node.log() for node in nodes), DEADLINE, "all of them have looked for etcd")
        etcd.start()
        wait_until(lambda: accepts((etcd.host, etcd.port)), DEADLINE, "etcd listens")
        before = [node.log().count("coordinator.unreachable") for node in nodes]
        wait_until(lambda: all("coordinator.counted" in node.log() for node in nodes), 2 * DEADLINE, "all of them have joined")
        looks = [node.log().count("coordinator.unreachable") - was for node, was in zip(nodes, before)]
        assert max(looks) <= 6, f"each look waits for a connection, so that few are needed: {looks}"
    finally:
        for node in nodes:
            node.discard()
        etcd.stop()


@pytest.mark.nightly
def test_changes_that_etcd_carries_out_late_lose_nothing(tmp_path):
    """Every other change of the cluster's state gets no answer, and reaches etcd when nobody waits for it any more."""
    slow = SlowEtcd(Etcd(tmp_path))
    cluster = EtcdCluster(tmp_path, names=("a", "b"), etcd=slow)
    changes = itertools.count()
    try:
        load = Load(cluster)
        load.progress()
        slow.sticks = lambda request: b'"format"' in request and next(changes) % 2 == 0
        cluster.start("c")
        wait_until(lambda: cluster.owners().get("c", 0) > 0, 4 * DEADLINE, "partitions move")
        assert slow.release() > 0
        slow.sticks = lambda request: False
        cluster.wait_balanced()
        load.progress()
        assert load.finish() > 100
    finally:
        cluster.stop()


@pytest.mark.tls_between_nodes
def test_etcd_with_certificates_and_a_password(tmp_path):
    certificates = Certificates(tmp_path / "certificates")
    cert, key = certificates.issue("etcd", "DNS:localhost,IP:127.0.0.1")
    client_cert, client_key = certificates.issue("broker")
    etcd = Etcd(tmp_path, scheme="https", arguments=["--cert-file", cert, "--key-file", key, "--client-cert-auth",
                                                     "--trusted-ca-file", certificates.ca])

    def etcdctl(*words):
        return subprocess.run(["etcdctl", "--endpoints", etcd.url, "--cacert", certificates.ca, "--cert", client_cert, "--key",
                               client_key, *words], env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"}, capture_output=True,
                              check=False)
    try:
        wait_until(lambda: etcdctl("endpoint", "health").returncode == 0, DEADLINE, "etcd answers")
        for words in (("user", "add", "root:r00t"), ("user", "grant-role", "root", "root"), ("user", "add", "mq:s3cret"),
                      ("role", "add", "mq"), ("role", "grant-permission", "mq", "--prefix=true", "readwrite", "/skeinmq/"),
                      ("user", "grant-role", "mq", "mq"), ("auth", "enable")):
            done = etcdctl(*words)
            assert done.returncode == 0, (words, done.stderr)
        (tmp_path / "password").write_text("s3cret\n")
        node = Broker.start(data_dir=tmp_path / "a", settings={
            "cluster.etcd_ca_file": certificates.ca, "cluster.etcd_cert_file": client_cert, "cluster.etcd_key_file": client_key,
            "cluster.etcd_user": "mq", "cluster.etcd_password_file": tmp_path / "password"},
            arguments=["--node-id", "a", "--cluster-listen", f"127.0.0.1:{free_port()}", "--etcd", etcd.url])
        wait_until(lambda: "coordinator.counted" in node.log(), DEADLINE, "it has formed the cluster with that user")
        node.stop()
    finally:
        etcd.stop()
