"""One wrong byte in a store of many tables: everything arrives, or the node ends and names the damage, which `store verify` finds too."""

import os
import random
import re
import shutil

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE
from offline_commands import verify
from persistence import Node

pytestmark = pytest.mark.release

SETTINGS = {"storage.write_buffer_bytes": "1MiB"}  # many tables from little data
FIRST_BLOCK = 100
MORE_SEEDS = int(os.environ.get("WRONG_BYTE_SEEDS", "100"))

_random = random.Random(0)  # what cannot be compressed
QUEUED = [_random.randbytes(20_000 if number % 50 == 0 else 4_000) for number in range(1_000)]
RETAINED = {f"kept/{number}": _random.randbytes(4_000) for number in range(1_000)}
FILTERS = {f"device-{number}": [_random.randbytes(1_000).hex() for _ in range(50)] for number in range(40)}


def publish_all(client, messages, retain=False):
    for at in range(0, len(messages), 20):
        part = messages[at:at + 20]
        client.send(*(wire.publish(5, topic, payload, 1, number + 1, retain) for number, (topic, payload) in enumerate(part)))
        assert all(client.expect(wire.PUBACK).reason < 0x80 for _ in part)


@pytest.fixture(scope="module")
def sound(tmp_path_factory):
    """The data directory of a node that was killed, with the last of the queue in its write-ahead log."""
    node = Node(tmp_path_factory.mktemp("sound") / "data").start(settings=SETTINGS)
    try:
        for client_id, filters in {"away": ["queued"], **FILTERS}.items():
            client = node.join(client_id, props=[(wire.SESSION_EXPIRY, 0xFFFFFFFF)])
            client.subscribe(*filters, qos=1)
            client.disconnect()
        publish_all(node.guest(), [("queued", payload) for payload in QUEUED[:-10]])
        publish_all(node.guest(), list(RETAINED.items()), retain=True)
        node.again("stop")
        publish_all(node.guest(), [("queued", payload) for payload in QUEUED[-10:]])
    finally:
        node.end("kill")
    assert verify(node.data_dir).returncode == 0
    return node.data_dir


def missing(node):
    """What clients do not find. Raises if the node ends."""
    reader, queued = node.join("away"), []
    reader.subscribe("end", qos=1)
    node.guest().publish("end", b"", qos=1)
    while (message := reader.take()).topic != "end":
        queued.append(message.payload)
    retained = {topic: message.payload for topic, message in node.guest().retained("kept/#", qos=0).items()}
    subscribed = all(set(node.join(client_id).unsubscribe(*filters).codes) == {0} for client_id, filters in FILTERS.items())
    return [what for what, whole in (("queue", queued == QUEUED), ("retained", retained == RETAINED), ("subscriptions", subscribed))
            if not whole]


def try_wrong_byte(sound, folder, name, offset, mask=0xFF):
    """Returns whether the node has ended."""
    data_dir = shutil.copytree(sound, folder / "data")
    content = bytearray((data_dir / name).read_bytes())
    content[offset] ^= mask
    (data_dir / name).write_bytes(content)
    verified, where = verify(data_dir), f"byte {offset} of {name}"
    assert verified.returncode in (0, 1), (where, verified)
    node = Node(data_dir)
    try:
        lost = missing(node.start(settings=SETTINGS))
    except (AssertionError, OSError) as error:
        if node.running:
            node.running.expected_exit = node.running.process.wait(DEADLINE)
        told = node.running.log() if node.running else str(error)
        assert re.search(r"store[. ]failed.*(Corruption|damaged|FORMAT)", told), f"{where}: {told}"
        by_number = f"table properties for file {name.stem.lstrip('0')} "  # as RocksDB names this damage
        assert name.name in told or by_number in told or name.name == "CURRENT", f"{where}: {told}"
        assert verified.returncode == 1 or name.name == "FORMAT", f"{where}: {told}"  # verify takes any number of partitions
        return True
    finally:
        if node.running:
            node.running.kill()
            node.running.expected_exit = node.running.process.returncode  # a compaction may have met the damage meanwhile
            node.end("kill")
        shutil.rmtree(data_dir)
    assert not lost, f"{where}: the node runs, and these are not whole: {lost}"
    return False


def full_tables(sound, family):
    """A table names its family in the properties at its end."""
    found = [file for file in sorted(sound.glob("db/*.sst")) if b"name" + family.encode() in file.read_bytes()[-2_000:]]
    return [file.relative_to(sound) for file in found if file.stat().st_size > 400_000]


@pytest.mark.parametrize("tables", [slice(2, 3), pytest.param(slice(None), marks=pytest.mark.long)], ids=["one", "all"])
@pytest.mark.parametrize("family", ["queue", "state", "retained"])
def test_the_first_block_of_a_table(sound, tmp_path, family, tables):
    names = full_tables(sound, family)[tables]
    assert names
    for name in names:
        try_wrong_byte(sound, tmp_path, name, FIRST_BLOCK)


def test_the_last_record_of_the_log(sound, tmp_path):
    assert try_wrong_byte(sound, tmp_path, max(sound.glob("db/*.log")).relative_to(sound), -3)


def test_the_file_of_peers(sound, tmp_path):
    assert try_wrong_byte(sound, tmp_path, (sound / "peers").relative_to(sound), 0)


def try_seed(sound, folder, seed):
    """Any file, and often its first or last bytes: there a table has what is read only when a scan moves on to it."""
    draw = random.Random(seed)
    files = [file for file in sorted(sound.rglob("*")) if file.is_file() and file.stat().st_size]
    file = draw.choice(files)
    size = file.stat().st_size
    offset = draw.choice([draw.randrange(size), draw.randrange(min(size, 16_000)), size - 1 - draw.randrange(min(size, 2_000)),
                          size - 1 - draw.randrange(min(size, 53))])
    return try_wrong_byte(sound, folder, file.relative_to(sound), offset, draw.randrange(1, 256))


@pytest.mark.parametrize("seed", range(4))
def test_any_byte(sound, tmp_path, seed):
    try_seed(sound, tmp_path, seed)


@pytest.mark.long
def test_any_byte_with_more_seeds(sound, tmp_path):
    ended = [try_seed(sound, tmp_path, seed) for seed in range(4, 4 + MORE_SEEDS)]
    print(f"\n{sum(ended)} of {len(ended)} nodes named the damage; with the others everything arrived")
    assert any(ended)
