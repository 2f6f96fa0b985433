"""Writes fixtures/failed-jobs.tar.xz, a data directory with a dead letter and a job whose delivery has failed; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_failed_jobs.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

import mqtt_wire as wire  # noqa: E402
from declared_queues import Site  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import DEADLINE  # noqa: E402
from support.broker import wait_until  # noqa: E402
from support.metrics import value  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder, Site(pathlib.Path(folder), "single") as site:
        site.restart("queues: [{name: jobs, from: old/+}]")
        worker = site.worker("$queue/jobs", qos=2, client_id="worker", clean=False, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
        site.publish("old/rejected", [1])
        worker.send(wire.ack(5, wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, 0x80))
        site.queue("jobs/dead")
        site.publish("old/failed", [2], qos=2)  # so that it stays with its worker
        worker.expect(wire.PUBLISH)
        worker.drop()
        wait_until(lambda: value(site.node(), "skeinmq_group_jobs_retried_total") == 1, DEADLINE, "the delivery has failed")
        site.stop()
        pack(FIXTURES / "failed-jobs.tar.xz", {"a": site.folder / "a"}, {"kind": "single"})


if __name__ == "__main__":
    main()
