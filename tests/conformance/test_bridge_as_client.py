"""The broker as a client of another server: its bridge connects to a socket of the test, which compares each packet byte for byte."""

import socket

import pytest

import mqtt_wire as wire
from mqtt_client import DEADLINE, Client
from mqtt_wire import CONNACK, PUBACK, PUBCOMP, PUBREC, PUBREL, SUBACK
from statements import statement

KEEP_ALIVE = 600
as_client = statement("3.1.1", "MQTT-7.0.0-1")


class Remote:
    """The other server, with the connection that the bridge has opened last."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(DEADLINE)
        self.link = None

    def next(self):
        """The bytes of the next packet; None at the end of the connection."""
        frame = self.link.read_packet()
        return frame and wire.packet(frame[0] >> 4, frame[0] & 15, frame[1])

    def accept(self):
        """The first packet of the next connection."""
        if self.link:
            self.link.close()
        connection, address = self.listener.accept()
        self.link = Client(address, 4, connected=connection)
        return self.next()

    def admit(self, session_present=False):
        assert self.accept() == wire.connect(4, "bridge", clean=False, keep_alive=KEEP_ALIVE)
        self.link.send(wire.packet(CONNACK, 0, bytes([session_present, 0])))
        subscribe = self.next()
        packet_id = int.from_bytes(subscribe[2:4], "big")
        assert packet_id and subscribe == wire.subscribe(4, packet_id, [("in/#", 2)])
        self.link.send(wire.packet(SUBACK, 0, wire.u16(packet_id) + b"\2"))

    def take(self, qos, dup=False):
        """The packet identifier of the next PUBLISH. A PUBREL before it, by which the bridge frees that identifier, is answered."""
        packet = self.next()
        if packet[0] >> 4 == PUBREL:
            self.link.send(wire.packet(PUBCOMP, 0, packet[2:]))
            packet = self.next()
        packet_id = wire.decode(4, packet[0], packet[2:]).packet_id
        assert packet == wire.publish(4, "out/a", b"m", qos, packet_id, dup=dup)
        return packet_id

    def close(self):
        self.listener.close()
        if self.link:
            self.link.close()


@pytest.fixture
def remote():
    made = Remote()
    yield made
    made.close()


@pytest.fixture
def bridged(remote, broker_from_file):
    """Starts a broker whose bridge leads to `remote`."""
    def start(**fields):
        bridge = {"name": "bridge", "type": "mqtt", "url": f"mqtt://127.0.0.1:{remote.listener.getsockname()[1]}", "version": "3.1.1",
                  "client_id": "bridge", "try_private": False, "keep_alive": KEEP_ALIVE, "topics": ["out/# out 2", "in/# in 2"]}
        return broker_from_file({"connectors": [bridge | fields]})
    return start


@as_client
def test_it_publishes_with_the_handshake_of_each_qos(bridged, remote, join):
    publisher = join(4, to=bridged(queue_qos0=False))
    remote.admit()
    publisher.publish("out/a", b"m", qos=1)
    remote.link.send(wire.ack(4, PUBACK, remote.take(1)))
    publisher.publish("out/a", b"m", qos=2)
    packet_id = remote.take(2)
    remote.link.send(wire.ack(4, PUBREC, packet_id))
    assert remote.next() == wire.ack(4, PUBREL, packet_id)
    remote.link.send(wire.ack(4, PUBCOMP, packet_id))
    publisher.publish("out/a", b"m", qos=0)
    remote.take(0)


@as_client
def test_it_acknowledges_what_it_receives(bridged, remote, join):
    subscriber = join(4, to=bridged())
    subscriber.subscribe("in/#", qos=2)
    remote.admit()
    remote.link.send(wire.publish(4, "in/a", b"one", 1, 7))
    assert remote.next() == wire.ack(4, PUBACK, 7)
    remote.link.send(wire.publish(4, "in/a", b"two", 2, 8))
    assert remote.next() == wire.ack(4, PUBREC, 8)
    remote.link.send(wire.ack(4, PUBREL, 8))
    assert remote.next() == wire.ack(4, PUBCOMP, 8)
    subscriber.take(payload=b"one", qos=1)
    subscriber.take(payload=b"two", qos=2)


@as_client
def test_after_a_reconnect_it_repeats_with_dup_and_the_same_identifier(bridged, remote, join):
    publisher = join(4, to=bridged())
    remote.admit()
    publisher.publish("out/a", b"m", qos=1)
    packet_id = remote.take(1)
    remote.admit(session_present=True)
    assert remote.take(1, dup=True) == packet_id


@as_client
def test_it_pings_when_it_has_nothing_to_send(bridged, remote):
    bridged(keep_alive=4, topics=["out/# out 2"])
    assert remote.accept() == wire.connect(4, "bridge", clean=False, keep_alive=4)
    remote.link.send(wire.packet(CONNACK, 0, b"\0\0"))
    assert remote.next() == wire.pingreq()


@as_client
def test_it_closes_on_a_malformed_packet(bridged, remote):
    bridged()
    remote.admit()
    remote.link.send(wire.publish(4, "in/a", b"m", qos=3, packet_id=1))
    assert remote.next() is None


@as_client
def test_refused_as_a_bridge_it_connects_as_a_plain_client(bridged, remote):
    """`try_private` sets the top bit of the protocol level, which is mosquitto's extension."""
    bridged(try_private=True)
    assert remote.accept() == wire.connect(4, "bridge", clean=False, keep_alive=KEEP_ALIVE, level=0x84)
    remote.link.send(wire.packet(CONNACK, 0, b"\0\1"))
    remote.admit()
