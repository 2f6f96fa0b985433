"""Writes fixtures/work-queues.tar.xz, a data directory with jobs in each place where a group keeps them; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_work_queues.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

import mqtt_wire as wire  # noqa: E402
from declared_queues import Site  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from job_workers import DECLARATION, GROUP, Worker  # noqa: E402

JOBS = 100


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder, Site(pathlib.Path(folder), "single") as site:
        leaver = site.restart(DECLARATION).worker(GROUP, client_id="leaver", props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
        site.publish("plant/1/job", range(1))
        leaver.expect(wire.PUBLISH)
        leaver.unsubscribe(GROUP)
        with Worker(site.node().address, set(), durable=False, jobs=0) as hung:
            hung.subscribed.wait()
            site.publish("plant/1/job", range(1, JOBS))
            site.kill()
        pack(FIXTURES / "work-queues.tar.xz", {"a": site.folder / "a"}, {"kind": "single", "jobs": JOBS})


if __name__ == "__main__":
    main()
