"""mosquitto and SkeinMQ side by side, with the bridge of docs/migration.md: devices on either see the same, once."""

import contextlib
import pathlib
import re
import shutil
import subprocess

import pytest
from client_driver import SECONDS, MosquittoSubscriber, mosquitto_publish
from support.broker import free_port, wait_until

pytestmark = pytest.mark.asan

DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "migration.md"


@pytest.fixture
def mosquitto(tmp_path, start_broker):
    """mosquitto with that bridge to a broker of ours; the addresses of both."""
    ours, theirs = start_broker().address, ("127.0.0.1", free_port())
    bridge = re.search(r"^```\n(connection .*?)^```", DOCUMENT.read_text(), re.M | re.S).group(1)
    assert "skeinmq.example.com:1883" in bridge
    config = tmp_path / "mosquitto.conf"
    config.write_text(f"listener {theirs[1]} {theirs[0]}\nallow_anonymous true\n"
                      + bridge.replace("skeinmq.example.com:1883", f"{ours[0]}:{ours[1]}"))
    with open(tmp_path / "log", "wb") as log:
        process = subprocess.Popen([shutil.which("mosquitto", path="/usr/sbin:/usr/bin"), "-c", str(config)], stderr=log)
    wait_until(lambda: "running" in (tmp_path / "log").read_text(), SECONDS, "mosquitto")
    # What is retained while the bridge connects, mosquitto sends twice.
    with contextlib.closing(MosquittoSubscriber("5", theirs, ["$SYS/broker/connection/+/state"])) as state:
        while state.messages.get(timeout=SECONDS).payload != b"1":
            pass
    yield theirs, ours
    process.terminate()
    process.wait(SECONDS)


def heard(subscriber, count):
    return [subscriber.messages.get(timeout=SECONDS).topic for _ in range(count)]


def test_both_brokers_side_by_side(mosquitto):
    old, new = mosquitto
    on_old, on_new = MosquittoSubscriber("5", old, ["#"], 1), MosquittoSubscriber("5", new, ["#"], 1)
    try:
        mosquitto_publish("5", old, "kept", b"1", qos=1, arguments=["-r"])
        assert heard(on_new, 1) == ["kept"]
        with contextlib.closing(MosquittoSubscriber("5", new, ["#"], 1)) as late:
            assert heard(late, 1) == ["kept"], "retained messages are copied"
        mosquitto_publish("5", old, "from/old", b"2", qos=1)
        assert heard(on_new, 1) == ["from/old"]
        mosquitto_publish("5", new, "from/new", b"3", qos=1)
        assert heard(on_old, 3) == ["kept", "from/old", "from/new"], "nothing comes back"
    finally:
        on_old.close()
        on_new.close()
