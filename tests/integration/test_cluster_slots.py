"""The bound on clusters (support/cluster_slots.py) must fail no test that waits for its turn."""

import signal
import threading

import pytest
from support.broker import wait_until
from support.cluster_slots import ClusterSlots

pytestmark = pytest.mark.release  # it starts no broker


def seconds_until_timeout():
    return signal.getitimer(signal.ITIMER_REAL)[0]


def test_the_wait_for_a_slot_does_not_count_towards_the_timeout(tmp_path):
    holder, waiter = ClusterSlots(tmp_path, 1), ClusterSlots(tmp_path, 1)
    holder.acquire()
    signal.setitimer(signal.ITIMER_REAL, 600)  # as pytest-timeout does
    thread = threading.Thread(target=waiter.acquire)
    thread.start()
    try:
        wait_until(lambda: seconds_until_timeout() == 0, 30, "the timeout is suspended")
    finally:
        holder.release()
        thread.join()
        left = signal.alarm(0)
    assert waiter.held is not None and left > 0
