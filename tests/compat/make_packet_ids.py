"""Writes fixtures/packet-ids.tar.xz, a data directory whose sessions have stored their next packet id; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_packet_ids.py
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

MESSAGES = 3


def connect(broker: Broker, client_id: str) -> Client:
    return Client(broker.address, 5).handshake(client_id, clean=False, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])


def consume_and_leave(broker: Broker, client_id: str) -> None:
    client = connect(broker, client_id)
    client.subscribe(client_id, qos=1)
    for _ in range(MESSAGES):
        Client(broker.address, 5).handshake().publish(client_id, qos=1)
        client.take()
    client.disconnect()


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            consume_and_leave(broker, "in-row")
        broker = Broker.start(shards=1, data_dir=data)
        consume_and_leave(broker, "in-log")
        consume_and_leave(broker, "connected")
        client = connect(broker, "connected")
        broker.discard()
        client.close()
        pack(FIXTURES / "packet-ids.tar.xz", {"a": data}, {"kind": "single"})


if __name__ == "__main__":
    main()
