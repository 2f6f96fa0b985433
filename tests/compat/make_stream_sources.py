"""Writes fixtures/stream-sources.tar.xz, a data directory with a durable reader of two streams; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_stream_sources.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

import mqtt_wire as wire  # noqa: E402
from definitions import apply  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import READINGS, read, served, since, topic_of  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            apply(broker, {"streams": [READINGS, {**READINGS, "name": "events", "from": ["fleet/+/events"]}]})
            served(broker)
            served(broker, "events")
            writer = Client(broker.address, 5).handshake("writer")
            reader = Client(broker.address, 5).handshake("reader", clean=False, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
            reader.subscribe("fleet/0/#", qos=1, props=since("earliest"))
            for number in range(8):
                if number == 4:
                    assert sorted(read(reader, 4)) == [0, 1, 2, 3]
                    reader.disconnect()
                writer.publish("fleet/0/events" if number % 2 else topic_of(0), b"%d" % number, 1)
        pack(FIXTURES / "stream-sources.tar.xz", {"a": data}, {"kind": "single", "unread": [4, 5, 6, 7]})


if __name__ == "__main__":
    main()
