"""Bounds how many of pytest's workers run a cluster at once. A slot is a lock on a file, so a worker that dies frees its own."""

import fcntl
import os
import signal
import threading
import time


class ClusterSlots:
    """One worker's view of the `count` slots in `folder`. A worker holds one at most."""

    def __init__(self, folder, count):
        self.queue, *self.slots = (os.open(folder / f"cluster-slot-{name}", os.O_RDWR | os.O_CREAT) for name in ("queue", *range(count)))
        self.held = None
        self.guard = threading.Lock()  # a test may start its nodes from several threads

    def acquire(self):
        with self.guard:
            if self.held is not None:
                return
            timeout = signal.setitimer(signal.ITIMER_REAL, 0)  # pytest-timeout's; the tests that hold the slots have their own
            fcntl.flock(self.queue, fcntl.LOCK_EX)  # so that a worker that waits is not overtaken by one that has just released
            try:
                while not self.try_acquire():
                    time.sleep(0.05)
            finally:
                fcntl.flock(self.queue, fcntl.LOCK_UN)
                signal.setitimer(signal.ITIMER_REAL, *timeout)

    def try_acquire(self):
        for slot in self.slots:
            try:
                fcntl.flock(slot, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            self.held = slot
            return True
        return False

    def release(self):
        if self.held is not None:
            fcntl.flock(self.held, fcntl.LOCK_UN)
            self.held = None
