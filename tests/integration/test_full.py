"""A disk without room, and a process without descriptors: the node refuses, serves on, loses nothing that it has acknowledged, and
recovers by itself."""

import contextlib
import os
import re
import socket
import subprocess

import pytest

import mqtt_wire as wire
from hostile import SECONDS, collect
from mqtt_client import Client
from persistence import LASTING
from support.broker import wait_until

pytestmark = pytest.mark.asan

MIB = 1 << 20
DISK = 160 * MIB
ROOM = 60 * MIB
BATCH = 50
PAYLOAD = 2_000
REFUSED = 0x97
QUEUES = {"limits.max_queued_messages": 1_000_000, "limits.max_queued_bytes": "1GiB"}


@pytest.fixture(name="disk")
def small_disk(tmp_path):
    folder = tmp_path / "disk"
    folder.mkdir()
    mount = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "none", folder], capture_output=True, check=False)
    if mount.returncode != 0:
        pytest.skip("needs root, to mount a small disk")
    with open(folder / "ballast", "wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, DISK - ROOM)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


class Queues:
    """Sessions that are away, and what they were promised."""

    def __init__(self, broker, count=4):
        self.broker = broker
        self.promised = {f"q/{number}": [] for number in range(count)}
        for topic in self.promised:
            session = self.join(topic)
            session.subscribe(topic, qos=1)
            session.disconnect()
        self.publisher = Client(broker.address, 5).handshake("publisher", clean=True)
        self.count = 0

    def join(self, topic):
        return Client(self.broker.address, 5).handshake(topic, clean=False, props=LASTING)

    def fill(self, size=PAYLOAD):
        """A batch to one of them, as fast as it goes; returns how many messages were refused."""
        topic = list(self.promised)[self.count // BATCH % len(self.promised)]
        payloads = [b"%d " % (self.count + number) + os.urandom(size) for number in range(BATCH)]
        self.count += BATCH
        self.publisher.send(*(wire.publish(5, topic, payload, 1, number + 1) for number, payload in enumerate(payloads)))
        answers = [self.publisher.expect(wire.PUBACK, packet_id=number + 1).reason for number in range(BATCH)]
        assert set(answers) <= {0, REFUSED}
        self.promised[topic] += [payload.split()[0] for payload, reason in zip(payloads, answers) if reason == 0]
        return answers.count(REFUSED)

    def drain(self):
        """Everybody comes back, and is given all of it in order."""
        for topic, promised in self.promised.items():
            session = self.join(topic)
            assert [message.payload.split()[0] for message in collect(session, len(promised))] == promised
            session.disconnect()
            promised.clear()


@pytest.mark.nightly
@pytest.mark.slow
def test_a_fast_writer_fills_the_disk(disk, start_broker):
    """What compaction needs is left to it, and the room of what was delivered comes back, however fast the disk fills."""
    broker = start_broker(shards=1, data_dir=disk / "data", settings=QUEUES)
    queues = Queues(broker)
    taken = 0
    while taken < ROOM:
        refused = 0
        while refused < 20 * BATCH:
            refused += queues.fill()
        # The rest goes on.
        witness = Client(broker.address, 5).handshake("")
        witness.subscribe("w", qos=1)
        queues.publisher.publish("w", b"still here", qos=1)
        witness.take(payload=b"still here")
        witness.close()
        taken += sum(map(len, queues.promised.values())) * PAYLOAD
        queues.drain()
        wait_until(lambda: queues.fill() == 0, SECONDS, "there is room again")
    broker.wait_log("store.disk_full", "store.disk_has_room")
    assert "store.waiting" not in broker.log()


@pytest.fixture(name="other")
def other_program(disk):
    """Takes all that is left of the disk."""
    other = disk / "other"

    def pin_files():
        """A flush that is under way would free room by deleting the old log."""
        for path in (disk / "data/db").iterdir():
            with contextlib.suppress(FileNotFoundError, FileExistsError):
                os.link(path, disk / f"pinned-{path.name}")

    def fill():
        with open(other, "ab", buffering=0) as file:
            for size in (MIB, 1):
                pin_files()
                try:
                    while True:
                        file.write(bytes(size))
                except OSError:
                    pass
        return other

    return fill


def return_of(session, broker):
    """Something to be written; nobody waits for the answer."""
    client = Client(broker.address, 5)
    client.send(wire.connect(5, session, clean=False, props=LASTING))
    return client


def test_another_program_fills_the_disk(disk, other, start_broker):
    """Down to the last byte: what is being written waits for room, and is not acknowledged before."""
    broker = start_broker(shards=1, data_dir=disk / "data", settings=QUEUES)
    queues = Queues(broker)
    for _ in range(10):
        assert queues.fill() == 0
    filled = other()
    wait_until(lambda: "store.disk_full" in broker.log(), SECONDS, "the node notices")
    assert queues.fill() == BATCH
    back = return_of("q/0", broker)
    wait_until(lambda: "store.waiting" in broker.log(), SECONDS, "a write waits for room")
    filled.unlink()
    wait_until(lambda: queues.fill() == 0, SECONDS, "there is room again")
    back.close()
    queues.drain()


def test_a_node_is_stopped_while_its_disk_is_full(disk, other, start_broker):
    """It ends in order, and says what it could not write."""
    broker = start_broker(shards=1, data_dir=disk / "data", settings=QUEUES)
    queues = Queues(broker)
    for _ in range(10):
        assert queues.fill() == 0
    filled = other()
    return_of("q/0", broker)
    wait_until(lambda: "store.waiting" in broker.log(), SECONDS, "a write waits for room")
    broker.expected_exit = 1
    broker.process.terminate()
    assert broker.process.wait(SECONDS) == 1, broker.log()
    assert re.search(r"the store failed .*No space left on device", broker.log()), broker.log()
    filled.unlink()
    queues.broker = start_broker(shards=1, data_dir=disk / "data", settings=QUEUES)
    queues.drain()


def hold(address, count):
    """Connections to a port, as many as are taken; the others wait in the kernel."""
    held = []
    for _ in range(count):
        try:
            held.append(socket.create_connection(address, timeout=1))
        except OSError:
            break
    return held


def test_clients_leave_the_store_its_descriptors(start_broker):
    """The process may have 300."""
    broker = start_broker(shards=1, launcher=["prlimit", "--nofile=300:300"], settings={**QUEUES, "storage.write_buffer_bytes": "1MiB"})
    queues = Queues(broker)
    held = hold(broker.address, 400)
    wait_until(lambda: "listener.refusing" in broker.log(), SECONDS, "the bound is reached")
    # Its files are closed, opened and compacted all the time.
    for _ in range(60):
        assert queues.fill(1_000) == 0
    for one in held:
        one.close()
    wait_until(lambda: broker.descriptors() < 60, SECONDS, "the connections are closed")
    queues.drain()
    assert "store.waiting" not in broker.log() and "listener.exhausted" not in broker.log()
