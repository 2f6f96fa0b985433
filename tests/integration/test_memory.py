"""Clients that use up the node's memory lose their own connections; nobody else does, and nothing acknowledged is lost.

limits.max_client_memory is small here. The kernel would end a broker in a container that may have twice as much.
"""

import itertools
import socket
import threading

import pytest

import mqtt_wire as wire
from hostile import MIB, SECONDS
from mqtt_client import Client
from support.broker import wait_until
from support.metrics import value

LIMIT = 128 * MIB
BODY = b"x" * (256 << 10)

# A sanitizer keeps what was freed, so that its program never has less memory.
pytestmark = [pytest.mark.release, pytest.mark.as_released]


@pytest.fixture
def broker(start_broker):
    return start_broker(shards=2, settings={"limits.max_client_memory": LIMIT})


class Innocents(threading.Thread):
    """Two clients that exchange small QoS 1 messages. What is refused is sent again, as clients do."""

    def __init__(self, broker, name):
        super().__init__(daemon=True)
        self.topic = name + "/innocent"
        self.reader = Client(broker.address, 5).handshake(name + "reader", clean=False, props=[(wire.SESSION_EXPIRY, 300)])
        self.reader.subscribe(self.topic, qos=1)
        self.writer = Client(broker.address, 5).handshake(name + "writer")
        self.stopping = threading.Event()
        self.exchanged, self.problem = 0, None
        self.start()

    def run(self):
        try:
            for number in itertools.count(1):
                if self.stopping.is_set():
                    return
                self.exchange(str(number).encode())
                self.exchanged = number
        except Exception as problem:  # noqa: BLE001 (told by stop())
            self.problem = problem

    def exchange(self, payload):
        while True:
            packet_id = self.writer.new_id()
            self.writer.send(wire.publish(5, self.topic, payload, 1, packet_id))
            if self.writer.expect(wire.PUBACK, packet_id=packet_id).reason != 0x97:
                break
        message = self.reader.expect(wire.PUBLISH)
        assert message.payload == payload, "acknowledged, and not delivered"
        self.reader.acknowledge(message)

    def stop(self):
        self.stopping.set()
        self.join(SECONDS)
        assert self.problem is None and not self.is_alive(), self.problem


def refused(broker):
    """Whether a new client is."""
    with socket.create_connection(broker.address, timeout=SECONDS) as sock:
        try:
            sock.sendall(wire.connect(5, "late"))
            return sock.recv(100)[3:4] != b"\x00"
        except ConnectionError:
            return True


def test_subscribers_that_stop_reading(broker, name):
    """45 of them, and messages that would fill the memory ten times over."""
    stalled = []
    for number in range(45):
        client = Client(broker.address, 5)
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        client.handshake(f"{name}slow{number}").subscribe(f"{name}/{number}", qos=1)
        stalled.append(client)
    innocents = Innocents(broker, name)
    publisher = Client(broker.address, 5).handshake(name + "p")
    most, answers = 0, set()
    for number in range(45 * 110):
        packet_id = publisher.new_id()
        publisher.send(wire.publish(5, f"{name}/{number % 45}", BODY, 1, packet_id))
        answers.add(publisher.expect(wire.PUBACK, packet_id=packet_id).reason)
        most = max(most, broker.resident_bytes())
        if number >= 1000 and answers & {0x10, 0x97}:
            break
    assert answers & {0x10, 0x97}, "nobody was ended, and no publish refused"
    assert most < 2 * LIMIT, f"{most >> 20} MiB"
    wait_until(lambda: not refused(broker), SECONDS, "there is room for new clients again")
    innocents.stop()
    assert innocents.exchanged > 0
    assert value(broker, "skeinmq_disconnects_total", reason="quota") > 0
    for client in stalled:
        client.socket.close()


def test_packets_that_do_not_end(broker, name):
    """15 MiB of a PUBLISH whose last byte never comes, from 40 clients."""
    innocents = Innocents(broker, name)
    most, refusals = 0, 0
    open_ones = []
    for number in range(40):
        try:
            client = Client(broker.address, 5).handshake(f"{name}part{number}")
            client.socket.sendall(b"\x30" + wire.varint(15 * MIB) + b"\x00\x01t" + bytes(14 * MIB))
            open_ones.append(client)
        except (AssertionError, OSError):
            refusals += 1
        most = max(most, broker.resident_bytes())
    assert refusals > 0 or most < LIMIT
    assert most < 2 * LIMIT, f"{most >> 20} MiB"
    wait_until(lambda: not refused(broker), SECONDS, "there is room for new clients again")
    innocents.stop()
    for client in open_ones:
        client.socket.close()
