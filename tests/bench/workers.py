"""How much sooner ten workers finish a backlog than one, at 10 ms a job.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/bench/workers.py [JOBS]

The first worker is connected while the jobs are published, and the others join after that.
"""

import contextlib
import itertools
import pathlib
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "integration", "conformance", "compat")]

from declared_queues import Site  # noqa: E402
from job_workers import DECLARATION, Worker, publish_jobs  # noqa: E402
from support.broker import wait_until  # noqa: E402


def seconds_for(site: Site, jobs: int, workers: int, durable: bool) -> float:
    done: set[int] = set()
    with contextlib.ExitStack() as stack:
        crew = (stack.enter_context(Worker(site.node().address, done, durable, fate="stop", job_seconds=0.01)) for _ in range(workers))
        next(crew).subscribed.wait()
        began = time.monotonic()
        publish_jobs(site.node().address, range(jobs), set())
        list(crew)
        wait_until(lambda: len(done) == jobs, jobs, "all jobs are done")
        return time.monotonic() - began


def main() -> None:
    jobs = int(sys.argv[1]) if len(sys.argv) > 1 else 1_000
    for kind, declared in itertools.product(("single", "etcd"), (False, True)):
        with tempfile.TemporaryDirectory(prefix="skeinmq-bench-") as folder, Site(pathlib.Path(folder), kind) as site:
            site.restart(DECLARATION if declared else "{}")
            for durable in (False, True):
                one, ten = (seconds_for(site, jobs, workers, durable) for workers in (1, 10))
                print(f"{len(site.nodes)} nodes, {declared=}, {durable=}: one {one:.2f} s, ten {ten:.2f} s, ratio {ten / one:.2f}")


if __name__ == "__main__":
    main()
