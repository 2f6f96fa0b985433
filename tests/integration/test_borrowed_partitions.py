"""Transient workers on shards that serve no partition."""

import contextlib
import subprocess

import pytest
from declared_queues import Site
from job_workers import DECLARATION, GROUP, TOPIC
from mqtt_client import DEADLINE
from support.broker import wait_until

pytestmark = pytest.mark.release


def test_each_mosquitto_sub_gets_a_job_on_its_first_connection(tmp_path):
    """With 64 shards on each of three nodes, about a fifth of the shards have no partition."""
    with Site(tmp_path, "fixed") as site, contextlib.ExitStack() as stack:
        (tmp_path / "skeinmq.yaml").write_text(DECLARATION)
        site.start(shards=64).wait_whole()
        workers = []
        for number in range(24):
            host, port = site.node().address
            command = ["mosquitto_sub", "-V", "5", "-h", host, "-p", str(port), "-i", f"worker-{number}", "-q", "1", "-t", GROUP, "-C", "1"]
            workers.append(stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE)))
            stack.callback(workers[-1].kill)
        device = site.join()

        def all_have_ended():
            device.publish(TOPIC, b"job", qos=1)
            return all(worker.poll() is not None for worker in workers)

        wait_until(all_have_ended, 2 * DEADLINE, "each worker has ended")
        assert [worker.stdout.read() for worker in workers] == [b"job\n"] * len(workers)
        assert "group.member_skipped" not in site.log()
