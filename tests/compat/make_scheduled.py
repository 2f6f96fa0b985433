"""Writes fixtures/scheduled.tar.xz, a data directory with scheduled messages; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_scheduled.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

import mqtt_wire as wire  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            device = Client(broker.address, 5).handshake("device", clean=False, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
            device.subscribe("tariff", qos=2)
            device.disconnect()
            writer = Client(broker.address, 5).handshake("writer")
            for payload, qos, props in ((b"replaced", 1, [(wire.CORRELATION_DATA, b"night")]), (b"first", 2, []),
                                        (b"second", 1, [(wire.CORRELATION_DATA, b"night")])):
                writer.publish("$delayed/10/tariff", payload, qos, retain=qos == 1, props=props)
        pack(FIXTURES / "scheduled.tar.xz", {"a": data}, {"kind": "single", "due": ["first", "second"]})


if __name__ == "__main__":
    main()
