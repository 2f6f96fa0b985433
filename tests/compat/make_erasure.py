"""Writes fixtures/erasure.tar.xz, a data directory with erased messages and a stream's former filters; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_erasure.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from admin_document import api  # noqa: E402
from definitions import apply  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import MESSAGES, READINGS, served, topic_of, write  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:  # a clean stop puts this erasure into the tables
            apply(broker, {"streams": [READINGS]})
            served(broker)
            write(Client(broker.address, 5).handshake("writer"), range(6), devices=3)
            apply(broker, {"streams": [{**READINGS, "from": ["other/#"]}]})
            api(broker, MESSAGES, "DELETE", filter=topic_of(0))
        broker = Broker.start(shards=1, data_dir=data)
        try:
            served(broker)
            api(broker, MESSAGES, "DELETE", filter=topic_of(1))
        finally:
            broker.kill()
        pack(FIXTURES / "erasure.tar.xz", {"a": data}, {"kind": "single", "left": [2, 5]})


if __name__ == "__main__":
    main()
