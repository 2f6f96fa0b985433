"""`--repair` where a table of the database is damaged: it keeps what it drops, and the broker serves afterwards."""

import shutil
import subprocess

import pytest
from support.broker import program

pytestmark = pytest.mark.asan


@pytest.mark.slow
def test_each_damaged_table_is_kept_aside_and_the_broker_serves_again(node, tmp_path):
    for name in ("c", "d"):
        client = node.join(name)
        client.subscribe("t", qos=1)
        client.disconnect()
    publisher = node.guest()
    for number in range(10):
        publisher.publish("t", b"%d " % number + b"x" * 20_000, qos=1, retain=True)
    node.end("stop")
    sound = shutil.copytree(node.data_dir, tmp_path / "sound")
    tables = sorted(file.name for file in (sound / "db").glob("*.sst"))
    assert len(tables) >= 3
    for table in tables:
        shutil.rmtree(node.data_dir)
        shutil.copytree(sound, node.data_dir)
        damaged = bytearray((sound / "db" / table).read_bytes())
        damaged[10] ^= 1
        (node.data_dir / "db" / table).write_bytes(damaged)
        subprocess.run([program(), "--data-dir", str(node.data_dir), "--repair"], timeout=60, check=True)
        assert (node.data_dir / "db/lost" / table).read_bytes() == damaged
        client = node.start().join("c")
        if not client.connack.session_present:
            client.subscribe("t", qos=1, retain_handling=2)
        node.guest().publish("t", b"new", qos=1)
        while client.take().payload != b"new":
            pass
        node.end("stop")
