"""Many QoS 1 messages, fast: publishers that keep a window in flight, and a subscriber that checks the order of each of them."""

import collections
import struct

import mqtt_wire as wire
from mqtt_client import DEADLINE

PAYLOAD_BYTES = 256
NUMBERS = struct.Struct(">II")  # a payload begins with its publisher and its number there


def frames(client):
    """The packets that one read completes, as (first byte, body). None: the connection has ended."""
    client.socket.settimeout(DEADLINE)
    found = []
    while True:
        data, at = client.buffer, 0
        while at + 2 <= len(data):
            # Nothing here is as long as 16 KiB.
            head = 2 if data[at + 1] < 0x80 else 3
            if at + head > len(data):
                break
            end = at + head + (data[at + 1] if head == 2 else (data[at + 1] & 0x7F) + (data[at + 2] << 7))
            if end > len(data):
                break
            found.append((data[at], data[at + head:end]))
            at = end
        client.buffer = data[at:]
        if found:
            return found
        try:
            more = client.socket.recv(1 << 18)
        except ConnectionResetError:
            return None
        if not more:
            return None
        client.buffer += more


class Publisher:
    """Numbers its messages from 0, and keeps the numbers that were refused."""

    def __init__(self, client, topic, index=0):
        self.client, self.index = client, index
        self.sent = self.answered = 0
        self.refused = []
        self.closed = False
        packet = wire.publish(client.version, topic, bytes(PAYLOAD_BYTES), qos=1, packet_id=1)
        properties = b"\0" if client.version == 5 else b""
        self.head = packet[:-PAYLOAD_BYTES - len(properties) - 2]
        self.tail = struct.Struct(f">H{len(properties)}xII{PAYLOAD_BYTES - NUMBERS.size}x")

    def send(self, count):
        numbers = range(self.sent, self.sent + count)
        self.client.send(b"".join(self.head + self.tail.pack(number % 65535 + 1, self.index, number) for number in numbers))
        self.sent += count

    def settle(self):
        """Until all that it has sent is answered, or the connection has ended."""
        while self.answered < self.sent and not self.closed:
            answers = frames(self.client)
            self.closed = answers is None
            for first, body in answers or ():
                assert first == 0x40 and body[:2] == wire.u16(self.answered % 65535 + 1), (first, body)
                if body[2:3] >= b"\x80":
                    self.refused.append(self.answered)
                self.answered += 1

    def acknowledged(self):
        return sorted(set(range(self.answered)) - set(self.refused))


def publish_all(publishers, count, window):
    """Each of them publishes so many more, all at once; every message has to be acknowledged."""
    for done in range(0, count, window):
        for publisher in publishers:
            publisher.send(min(window, count - done))
        for publisher in publishers:
            publisher.settle()
            assert not publisher.closed and not publisher.refused, f"refused after {publisher.answered} messages"


def receive(client, count):
    """Acknowledges so many messages, and yields (publisher, number) of each."""
    while count > 0:
        packets = frames(client)
        assert packets is not None, f"the connection ended with {count} messages to come"
        acknowledgements = []
        for first, body in packets:
            assert first & 0xF6 == 0x32, f"packet {first:#x} with {count} messages to come"
            packet_id = 2 + (body[0] << 8 | body[1])
            acknowledgements.append(b"\x40\x02" + body[packet_id:packet_id + 2])
            yield NUMBERS.unpack_from(body, len(body) - PAYLOAD_BYTES)
        client.send(*acknowledgements)
        count -= len(packets)


def expect_in_order(client, count):
    """So many messages arrive, of each publisher from its first on and without a gap. Returns how many each has sent."""
    wanted = collections.Counter()
    for publisher, number in receive(client, count):
        assert number == wanted[publisher], f"message {number} of publisher {publisher} instead of {wanted[publisher]}"
        wanted[publisher] += 1
    return wanted
