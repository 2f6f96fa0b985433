"""Writes fixtures/entries.tar.xz and users.tar.xz, data directories with entries; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_entries.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from builtin_users import add_user, ctl, start_node  # noqa: E402
from catalog_entries import FOREVER, ban, come_online, types_in  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import Broker, wait_until  # noqa: E402


def make_entries():
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        node = Broker.start(data_dir=folder, settings={"presence.events": True})
        client = come_online(node)
        ban(node)
        wait_until(lambda: types_in(folder) == ["ban", "catalog", "online", "presence_numbers", "presence_numbers", "session"], 30,
                   "the events have left")
        node.discard()
        client.close()
        pack(FIXTURES / "entries.tar.xz", {"a": folder}, {"kind": "single"})


def make_users():
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as name:
        node = start_node(pathlib.Path(name))
        ctl(node, "roles", "set", "sensor", "--publish", "devices/%u/#", "--subscribe", "orders")
        passwords = {user: add_user(node, user, "--role", "sensor") for user in ("kept", "again")}
        for user, password in passwords.items():
            client = Client(node.devices, 5).handshake(user, clean=False, props=FOREVER, user=user, password=password)
            client.subscribe("orders", qos=1)
            client.disconnect()
        Client(node.address, 5).handshake().publish("orders", b"secret", qos=1)
        ctl(node, "users", "delete", "again")
        passwords["again"] = add_user(node, "again", "--role", "sensor")
        node.discard()
        pack(FIXTURES / "users.tar.xz", {"data": pathlib.Path(name, "data")}, {"passwords": passwords})


if __name__ == "__main__":
    make_entries()
    make_users()
