"""After restarts, scaling and a stall, statuses and settings end true, and workers run at their former rate."""

import contextlib
import signal
import time

import pytest
from checked_load.picture import QUEUES, Picture
from etcd import EtcdCluster

pytestmark = pytest.mark.release


@contextlib.contextmanager
def pictured(folder, devices, settings):
    (folder / "queues.yaml").write_text(QUEUES)
    cluster = EtcdCluster(folder, settings={"definitions_file": folder / "queues.yaml", "cluster.keep_connections": "true", **settings})
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop)
        picture = stack.enter_context(contextlib.closing(Picture(cluster, devices)))
        expect_recovery(cluster, picture)
        yield cluster, picture


def expect_recovery(cluster, picture):
    """Call right after a step. Returns the time of the call."""
    began = time.monotonic()
    cluster.wait_balanced()
    picture.expect_full_windows()
    picture.expect_truth()
    return began


def restart(cluster, picture, name):
    cluster.drain(name)
    cluster.start(name)
    return expect_recovery(cluster, picture)


def stall(cluster, picture, name):
    """A third of the devices reconnect meanwhile."""
    process = cluster.nodes[name].process
    process.send_signal(signal.SIGSTOP)
    try:
        for device in picture.devices[::3]:
            picture.call(device.offline)
        time.sleep(2)
    finally:
        process.send_signal(signal.SIGCONT)
    return expect_recovery(cluster, picture)


def test_a_restart_publishes_no_held_will_and_a_stall_leaves_none_last(tmp_path):
    with pictured(tmp_path, 60, {"cluster.hold_wills_ms": "10m"}) as (cluster, picture):
        restart(cluster, picture, "b")
        assert not {f"status/{each.name}" for each in picture.devices if each.will_is_held} & set(picture.back_end.wills)
        stall(cluster, picture, "c")


@pytest.mark.long
def test_a_fleet_through_a_rolling_restart_scaling_and_stalls(tmp_path):
    with pictured(tmp_path, 1000, {}) as (cluster, picture):
        def report(step, began):
            print(f"{step}: jobs at {picture.rate_after(began):.2f} of the full rate, {len(picture.back_end.wills)} wills so far")
        report("start", time.monotonic())
        for name in "abc":
            report(f"restart of {name}", restart(cluster, picture, name))
        for name in "de":
            cluster.start(name)
        report("five nodes", expect_recovery(cluster, picture))
        for name in "ed":
            cluster.drain(name)
        report("three nodes", expect_recovery(cluster, picture))
        for name in "abc":
            report(f"stall of {name}", stall(cluster, picture, name))
        picture.restart_workers()
        report("restart of the workers", expect_recovery(cluster, picture))
