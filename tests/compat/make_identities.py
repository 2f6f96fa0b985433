"""Writes fixtures/identities.tar.xz, a data directory with a stream whose messages have identities; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_identities.py
"""

import json
import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from connectors import wait_for  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import ALL, READINGS, served, write  # noqa: E402
from support.broker import Broker  # noqa: E402
from targets import WebServer  # noqa: E402

COUNT = 3


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder, WebServer() as web:
        data, config = pathlib.Path(folder) / "a", pathlib.Path(folder) / "broker.yaml"
        hook = {"name": "hook", "type": "http", "url": web.url, "from": [ALL]}
        config.write_text(json.dumps({"streams": [READINGS], "connectors": [hook]}))
        with Broker.start(shards=1, data_dir=data, arguments=["--config", str(config)]) as broker:
            served(broker)
            wait_for(broker, "hook", state="running")
            write(Client(broker.address, 5).handshake("writer"), range(COUNT))
            wait_for(broker, "hook", sent=COUNT, queued_messages=0)
        pack(FIXTURES / "identities.tar.xz", {"a": data}, {"kind": "single", "live": web.taken()})


if __name__ == "__main__":
    main()
