"""Writes fixtures/streams.tar.xz, a data directory with a stream, a reader and a replay; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_streams.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

import mqtt_wire as wire  # noqa: E402
from admin_document import api  # noqa: E402
from builtin_users import ctl  # noqa: E402
from definitions import apply, wait_for_catalog  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import ALL, READINGS, REPLAYS, read, served, since, write  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            wait_for_catalog(broker)
            apply(broker, {"streams": [READINGS]})
            ctl(broker, "roles", "add", "historian", "--history", ALL)
            writer = Client(broker.address, 5).handshake("writer")
            write(writer, range(1_100), devices=10)
            reader = Client(broker.address, 5).handshake("reader", clean=False, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
            reader.subscribe(ALL, qos=1, props=since("earliest"))
            read(reader, 1_100)
            reader.disconnect()
            apply(broker, {"queues": [{"name": "jobs", "from": ALL, "max_messages": 20}]})
            api(broker, REPLAYS, "POST", into="queue/jobs", since="earliest")
            served(broker, replays=[{"into": "queue/jobs", "left": 1_090, "skipped": 0}])
        # The clean stop has made rows of the above. These records stay in the log.
        broker = Broker.start(shards=1, data_dir=data)
        write(Client(broker.address, 5).handshake("writer"), range(1_100, 1_105), devices=10)
        broker.discard()
        pack(FIXTURES / "streams.tar.xz", {"a": data}, {"kind": "single"})


if __name__ == "__main__":
    main()
