"""Writes fixtures/formats.tar.xz, a data directory with a format of each type in the catalog; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_formats.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from definitions import apply, wait_for_catalog  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from formatted import EACH_TYPE  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            wait_for_catalog(broker)
            apply(broker, {"formats": EACH_TYPE})
            Client(broker.address, 5).handshake().publish("protobuf", bytes.fromhex("0d0000ac41"), 1, retain=True)
        pack(FIXTURES / "formats.tar.xz", {"a": data}, {"kind": "single"})


if __name__ == "__main__":
    main()
