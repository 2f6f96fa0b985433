"""Writes fixtures/entries.tar.xz, a data directory with entries; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_entries.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from deployment import FIXTURES, pack  # noqa: E402
from support.broker import Broker, wait_until  # noqa: E402
from test_catalog import ban, come_online, types_in  # noqa: E402


def main():
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        node = Broker.start(data_dir=folder, settings={"presence.events": True})
        client = come_online(node)
        ban(node)
        wait_until(lambda: types_in(folder) == ["ban", "catalog", "online", "presence_numbers", "presence_numbers", "session"], 30,
                   "the events have left")
        node.discard()
        client.close()
        pack(FIXTURES / "entries.tar.xz", {"a": folder}, {"kind": "single"})


if __name__ == "__main__":
    main()
