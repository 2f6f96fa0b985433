"""A retained message is on every node at its PUBACK, but only some disks have to have it."""

import pathlib
import subprocess
import time
from collections.abc import Iterator

import pytest
from slow_disks import SlowDisks
from support.broker import program

pytestmark = pytest.mark.release


@pytest.fixture
def cluster(tmp_path: pathlib.Path) -> Iterator[SlowDisks]:
    nodes = SlowDisks(tmp_path)
    yield nodes
    nodes.stop()


def ctl(*arguments: object) -> str:
    return subprocess.check_output([program().replace("skeinmqd", "skeinmqctl"), *map(str, arguments)], text=True)


def test_a_hung_disk_delays_no_puback_and_its_node_serves_the_message(cluster: SlowDisks) -> None:
    publishers, subscriber = [cluster.join("a"), cluster.join("c")], cluster.join("c")
    (cluster.controls("c") / "sync").touch()
    try:
        for number, publisher in enumerate(publishers):
            publisher.publish(f"status/{number}", b"online", qos=1, retain=True)
            subscriber.subscribe(f"status/{number}")
            assert subscriber.receive().payload == b"online"
    finally:
        (cluster.controls("c") / "sync").unlink()


def test_the_only_disk_of_another_zone_is_awaited(cluster: SlowDisks) -> None:
    for name, zone in (("a", "east"), ("b", "east"), ("c", "west")):
        cluster.drain(name)
        cluster.start(name, **{"node.zone": zone})
        cluster.wait_balanced()
    publisher = cluster.join("a")
    (cluster.controls("c") / "delay").write_text("300")
    began = time.monotonic()
    publisher.publish("status", b"online", qos=1, retain=True)
    assert time.monotonic() - began >= 0.3


def test_the_backup_of_a_slow_node_has_what_was_acknowledged(cluster: SlowDisks, tmp_path: pathlib.Path) -> None:
    publisher = cluster.join("a")
    (cluster.controls("c") / "delay").write_text("30")
    for number in range(20):
        publisher.publish(f"status/{number}", b"online", qos=1, retain=True)
    made = ctl("backup", "--server", cluster.nodes["a"].admin_url(), "--to", tmp_path / "backups").splitlines()[-1]
    assert ctl("store", "export", "--data-dir", f"{made}/c").count('"status/') == 20
