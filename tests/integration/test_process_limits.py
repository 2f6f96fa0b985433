"""The broker finds the memory and the cores that it may use. The forms of cgroup files are tested in tests/unit/server/process."""

import os
import re
import time

import pytest
from mqtt_client import DEADLINE
from network import why_not
from support import metrics
from support.broker import wait_until

pytestmark = pytest.mark.release  # a sanitizer needs more memory than these limits allow

needs_mounts = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


def after_mounting(commands):
    return ["unshare", "--mount", "sh", "-ec", f'{commands}\nexec "$@"', "sh"]


def logged(broker, event):
    line = wait_until(lambda: re.search(rf"{event} (.*)", broker.log()), DEADLINE, event)[1]
    return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line)}


@needs_mounts
@pytest.mark.as_released
def test_with_proc_as_the_systemd_unit_has_it(start_broker):
    before = time.time()
    broker = start_broker(launcher=after_mounting("mount -t proc -o subset=pid proc /proc"))
    assert 0 < logged(broker, "memory.limits")["clients"] <= os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2
    started = float(re.search(r"^process_start_time_seconds (\S+)", metrics.fetch(broker), re.M)[1])
    assert before - 60 < started < time.time() + 60


@needs_mounts
@pytest.mark.as_released
def test_the_limits_of_a_container_with_cgroup_v2(start_broker):
    """The files that `docker run --cpus 0.5 --memory 512m` gives a container."""
    broker = start_broker(launcher=after_mounting("""
        mount -t tmpfs none /sys/fs/cgroup
        echo '50000 100000' >/sys/fs/cgroup/cpu.max
        echo 536870912 >/sys/fs/cgroup/memory.max
        mount -t tmpfs none /proc
        mkdir /proc/self
        echo 0::/ >/proc/self/cgroup
        echo '31 25 0:26 / /sys/fs/cgroup ro - cgroup2 cgroup rw' >/proc/self/mountinfo"""))
    assert logged(broker, "memory.limits") == {"process": 512 << 20, "clients": 256 << 20}
    assert logged(broker, "cpu.limits") == {"cores": 1, "shards": 1}


@pytest.mark.parametrize(("shards", "made"), [(0, 1), (3, 3)])
def test_one_allowed_core_gives_one_shard_by_default(start_broker, shards, made):
    broker = start_broker(shards=shards, launcher=["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))])
    assert logged(broker, "cpu.limits") == {"cores": 1, "shards": made}
