"""Writes fixtures/queue-policies.tar.xz, a data directory with `order` and `when_full` in the catalog; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_queue_policies.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from definitions import WITH_POLICIES, apply, wait_for_catalog  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            wait_for_catalog(broker)
            apply(broker, WITH_POLICIES)
            publisher = Client(broker.address, 5).handshake()
            for _ in range(3):
                publisher.publish("mill/jobs", b"weld", 1)
        pack(FIXTURES / "queue-policies.tar.xz", {"a": data}, {"kind": "single"})


if __name__ == "__main__":
    main()
