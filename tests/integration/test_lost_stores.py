"""A store is empty, damaged or missing from a restore: the cluster goes on from the copies that exist, and asks no operator."""

import contextlib
import os
import shutil
import socket
import subprocess

import pytest
from admin_client import ask
from etcd import EtcdCluster
from mqtt_client import DEADLINE
from support.broker import program, wait_until
from test_cluster_recovery import IDS, expect_everywhere, publish, resume

NAMES = ("a", "b", "c")
DEFAULTS = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m"}


@pytest.fixture
def cluster(tmp_path):
    made = EtcdCluster(tmp_path, names=NAMES, settings={**DEFAULTS, "backup.directory": tmp_path / "backups"})
    try:
        for client_id in IDS:
            client = resume(made, "a", client_id)
            client.subscribe("news", qos=1)
            client.disconnect()
        publish(made, "a", b"first")
        yield made
    finally:
        made.stop()


def test_an_empty_node_does_not_erase_the_older_copies(cluster, tmp_path):
    cluster.drain("a")
    publish(cluster, "b", b"second")
    assert ["c"] in cluster.places(), "some partition is on c alone"
    cluster.kill("c")
    shutil.rmtree(tmp_path / "c")
    cluster.start("c")
    wait_until(lambda: [] in cluster.places(), DEADLINE, "the empty store owns nothing")
    cluster.start("a")
    cluster.wait_balanced()
    for client_id in IDS:
        client = resume(cluster, "c", client_id)
        assert client.connack.session_present
        assert client.receive().payload == b"first"
        client.close()
    assert "store.replaced" in cluster.nodes["c"].log()


def test_backups_with_one_copy_of_each_partition_restore_all(cluster, tmp_path):
    status, answer = ask(cluster.nodes["a"], "/api/v1/backup", "POST", '{"name": "all"}')
    assert status == 200, answer
    folder = tmp_path / "restored"
    for name in ("a", "b"):
        shutil.copytree(tmp_path / "backups" / "all" / name, folder / name)
    restored = EtcdCluster(folder, names=NAMES, settings=DEFAULTS)
    try:
        expect_everywhere(restored, "c", [b"first"])
    finally:
        restored.stop()


@pytest.mark.parametrize("repair", [False, True])
def test_a_damaged_store_is_set_aside_and_learns_from_the_other_copies(cluster, tmp_path, repair):
    command = cluster.nodes["c"].command
    cluster.drain("c")
    for table in (tmp_path / "c" / "db").glob("*.sst"):
        with open(table, "r+b") as file:
            file.seek(10)
            file.write(b"damaged!")
    subprocess.run([*command, *(["--repair"] if repair else [])], timeout=2 * DEADLINE, capture_output=True, check=repair)
    cluster.start("c")
    cluster.wait_balanced()
    assert f"store.damaged_set_aside folder={tmp_path}/c/damaged-1" in cluster.nodes["c"].log()
    assert (tmp_path / "c" / "damaged-1" / "db" / "CURRENT").exists()
    cluster.kill("a")
    expect_everywhere(cluster, "c", [b"first"])


def test_the_watchdog_of_systemd_hears_from_a_node(tmp_path):
    with contextlib.closing(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)) as systemd:
        systemd.bind(f"\0skeinmq-test-{os.getpid()}")
        systemd.settimeout(DEADLINE)
        environment = {**os.environ, "NOTIFY_SOCKET": f"@skeinmq-test-{os.getpid()}", "WATCHDOG_USEC": "200000"}
        with subprocess.Popen([program(), "--listen", "tcp://127.0.0.1:0", "--data-dir", tmp_path], env=environment) as node:
            try:
                assert [systemd.recv(100) for _ in range(3)] == [b"WATCHDOG=1"] * 3
            finally:
                node.terminate()
