"""A subscriber that reads as client libraries do, and many retained messages for it."""

import socket

from mqtt_client import Client

import mqtt_wire as wire


def narrow(address, version):
    """A client whose socket buffers little, so that the broker's output fills."""
    connected = socket.socket()
    connected.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
    connected.connect(address)
    return Client(address, version, connected)


def messages(client):
    """Acknowledges and yields them; those of QoS 2 at PUBREL, as Paho and libmosquitto do."""
    unreleased = {}
    while True:
        got = client.receive()
        assert got is not None, "the connection has ended"
        assert got.kind in (wire.PUBLISH, wire.PUBREL), f"{wire.NAMES[got.kind]} {vars(got)}"
        if got.kind == wire.PUBREL:
            client.finish(wire.PUBCOMP, got.packet_id)
            yield unreleased.pop(got.packet_id)
        elif got.qos == 2:
            unreleased[got.packet_id] = got
            client.send(wire.ack(client.version, wire.PUBREC, got.packet_id))
        else:
            client.acknowledge(got)
            yield got


def publish_many(client, topics, payload=b"x", retain=True):
    """With QoS 1; all are acknowledged."""
    for first in range(0, len(topics), 200):
        batch = topics[first:first + 200]
        client.send(*(wire.publish(client.version, topic, payload, 1, client.new_id(), retain) for topic in batch))
        for _ in batch:
            assert client.expect(wire.PUBACK).reason < 0x80
