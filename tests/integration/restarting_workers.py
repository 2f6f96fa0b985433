"""Workers that return under a new client id whenever their connection ends."""

import contextlib
import random
import threading
import time

import mqtt_wire as wire
from job_workers import CONNECTION_LOST, Worker, publish_jobs
from mqtt_client import DEADLINE
from support.broker import wait_until


class RestartingWorkers(contextlib.AbstractContextManager):
    """Every other worker is durable. A worker dies when it reads a job of `poison`."""

    def __init__(self, site, count, poison=(), job_seconds=0):
        self.site, self.done, self.running, self.over = site, set(), {}, False

        class Mortal(Worker):
            def on_packet(self, packet):
                assert packet.kind != wire.PUBLISH or int(packet.payload) not in poison
                super().on_packet(packet)

        def keep(number):
            while not self.over:
                with contextlib.suppress(IndexError, *CONNECTION_LOST):
                    worker = self.running[number] = Mortal(self.address(), self.done, number % 2 == 0, job_seconds=job_seconds)
                    worker.over |= self.over
                    worker.thread.join()
                time.sleep(0.01)

        self.threads = [threading.Thread(target=keep, args=[number], daemon=True) for number in range(count)]
        for thread in self.threads:
            thread.start()

    def address(self):
        return random.choice(list(self.site.nodes.values())).address

    def publish(self, numbers):
        confirmed = set()

        def is_published():
            with contextlib.suppress(*CONNECTION_LOST):
                publish_jobs(self.address(), sorted(set(numbers) - confirmed), confirmed)
            return len(confirmed) == len(numbers)
        wait_until(is_published, 2 * DEADLINE, "the jobs are acknowledged")

    def finish(self, numbers):
        """Fails only if they stop making progress."""
        owed = set(numbers)
        while before := len(owed - self.done):
            wait_until(lambda before=before: len(owed - self.done) < before, DEADLINE, f"one of {before} jobs is done")

    def kill(self):
        for worker in list(self.running.values()):
            worker.over = True

    def __exit__(self, *_):
        self.over = True
        self.kill()
        for thread in self.threads:
            thread.join()
