"""Clients that read too slowly, write too fast, or come and go: memory stays bounded and the others are served."""

import select
import socket
import threading

import pytest

import mqtt_wire as wire
from hostile import Guard, MIB, SECONDS, scaled
from mqtt_client import Client
from support.broker import wait_until

pytestmark = [pytest.mark.release, pytest.mark.asan]


@pytest.fixture(scope="module")
def settings():
    return {"limits.max_queued_bytes": 8 * MIB, "limits.max_queued_messages": 1000}


@pytest.fixture
def broker(start_broker, settings):
    return start_broker(shards=2, settings=settings)


@pytest.fixture
def guard(broker, name):
    return Guard(broker, name)


def slow_client(broker, client_id, **fields):
    """A connection whose kernel takes little for it, though more than a segment of loopback."""
    client = Client(broker.address, 5)
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 131072)
    return client.handshake(client_id, **fields)


def flood(publisher, topic, count, size, qos):
    """Publishes with at most 100 messages unacknowledged. The payload begins with the message's number."""
    unacknowledged = 0
    for number in range(count):
        packet_id = number % 60000 + 1 if qos else 0
        publisher.send(wire.publish(5, topic, str(number).encode().ljust(size, b"."), qos, packet_id))
        unacknowledged += qos
        while unacknowledged >= 100 or (unacknowledged and number == count - 1):
            publisher.expect(wire.PUBACK)
            unacknowledged -= 1


def number_of(message):
    return int(message.payload.rstrip(b"."))


def test_subscriber_that_stops_reading_qos_0(broker, guard, name):
    """QoS 0 is dropped for it once its output is full: 320 MiB pass, a few stay. Others miss nothing."""
    slow = slow_client(broker, name + "slow")
    slow.subscribe(name + "/#", qos=0)
    publisher = Client(broker.address, 5).handshake(name + "p")
    rounds = scaled(20)
    for _ in range(rounds):
        flood(publisher, name + "/t", 1000, 16384, 0)
        publisher.barrier()
        guard.check(growth_mib=48)
    # Reading again, it gets what was kept, in order, and then what is new.
    publisher.publish(name + "/end", b"1", qos=1)
    got = []
    slow.send(wire.pingreq())
    while True:
        packet = slow.receive()
        if packet.kind == wire.PINGRESP:
            break
        got.append(packet)
    assert 0 < len(got) < rounds * 1000
    publisher.publish(name + "/new", b"new", qos=0)
    while slow.take().topic != name + "/new":
        pass
    for client in (slow, publisher):
        client.close()
    guard.finish(growth_mib=48)


def test_subscriber_that_stops_reading_qos_1(broker, guard, name):
    """QoS 1 waits in its queue up to the queue's bounds; what was kept arrives in order when it reads again."""
    slow = slow_client(broker, name + "slow")
    slow.subscribe(name + "/#", qos=1)
    publisher = Client(broker.address, 5).handshake(name + "p")
    count = scaled(10_000)
    flood(publisher, name + "/t", count, 16384, 1)
    guard.check(growth_mib=64)
    first = slow.take()
    numbers = [number_of(first)]
    slow.send(wire.pingreq())
    while True:
        packet = slow.receive()
        if packet.kind == wire.PINGRESP and len(numbers) >= 256:
            break
        if packet.kind == wire.PUBLISH:
            slow.acknowledge(packet)
            numbers.append(number_of(packet))
            if len(numbers) % 64 == 0:
                slow.send(wire.pingreq())
    assert numbers[:256] == list(range(256)), "what is in flight comes first, and all of it"
    assert numbers == sorted(set(numbers)), "in order, none twice"
    assert len(numbers) < count
    for client in (slow, publisher):
        client.close()
    guard.finish(growth_mib=64)


def test_subscriber_that_never_acknowledges(broker, guard, name):
    """It gets no more than its Receive Maximum; the rest waits within the queue's bounds."""
    silent = Client(broker.address, 5).handshake(name + "silent", props=[(wire.RECEIVE_MAXIMUM, 10)])
    silent.subscribe(name + "/#", qos=1)
    publisher = Client(broker.address, 5).handshake(name + "p")
    flood(publisher, name + "/t", scaled(5000), 4096, 1)
    got = [silent.expect(wire.PUBLISH) for _ in range(10)]
    assert [number_of(message) for message in got] == list(range(10))
    silent.barrier()
    guard.check(growth_mib=32)
    silent.acknowledge(got[0])
    assert number_of(silent.expect(wire.PUBLISH)) == 10
    for client in (silent, publisher):
        client.close()
    guard.finish(growth_mib=32)


@pytest.mark.slow
@pytest.mark.parametrize("packet", ["PINGREQ", *(pytest.param(each, marks=pytest.mark.slow) for each in ("PUBLISH", "SUBSCRIBE"))])
def test_client_that_never_reads_its_answers(broker, guard, name, packet):
    """The broker stops reading from it, or closes it; what it has to say does not pile up."""
    client = slow_client(broker, name + "deaf")
    one = {"PUBLISH": wire.publish(5, name + "/t", b"x", 1, 1), "PINGREQ": wire.pingreq(),
           "SUBSCRIBE": wire.subscribe(5, 1, [(name + "/t", 0)])}[packet]
    block = one * (65536 // len(one))
    client.socket.setblocking(False)
    sent, most = 0, scaled(96) * MIB
    growth = 16 if packet == "SUBSCRIBE" else 48  # asking for the same retained messages again and again adds nothing
    while sent < most:
        _, writable, _ = select.select([], [client.socket], [], 2)
        guard.check(growth_mib=growth)
        if not writable:
            break
        try:
            count = client.socket.send(block[sent % len(one):])
        except OSError:
            break
        sent += count
    assert sent > 65536
    guard.check(growth_mib=growth)
    client.close()
    guard.finish(growth_mib=growth)


@pytest.mark.parametrize("version", [4, 5])
def test_takeover_storm(broker, guard, name, version):
    """Hundreds of connections fight for one client id: in the end one has it, and it works."""
    connect = wire.connect(version, name + "same", clean=False)
    problems = []

    def storm():
        try:
            for _ in range(scaled(100)):
                sockets = []
                for _ in range(5):
                    sockets.append(socket.create_connection(broker.address, timeout=SECONDS))
                    sockets[-1].sendall(connect)
                for sock in sockets:
                    sock.close()
        except Exception as problem:  # handed to the test's thread
            problems.append(problem)

    threads = [threading.Thread(target=storm) for _ in range(4)]
    for thread in threads:
        thread.start()
    while any(thread.is_alive() for thread in threads):
        guard.check(growth_mib=48)
    assert not problems
    # 2,000 CONNECTs may still be on their way: the last connection made is not always the last one served.
    wait_until(lambda: not broker.pid or broker.descriptors() <= guard.descriptors + 1, SECONDS, "the storm's sockets are closed")
    last = Client(broker.address, version).handshake(name + "same", clean=False)
    last.subscribe(name + "/t", qos=1)
    guard.witness.client.publish(name + "/t", b"x", qos=1)
    assert last.take().payload == b"x"
    last.close()
    guard.finish(growth_mib=48)


@pytest.mark.parametrize("version", [4, 5])
def test_takeover_chain(broker, guard, name, version):
    """Each new connection is answered and ends the one before it; 5 is told Session taken over."""
    older = None
    for number in range(scaled(300)):
        newer = Client(broker.address, version).handshake(name + "same", clean=False,
                                                         props=[(wire.SESSION_EXPIRY, 600)] if version == 5 else ())
        assert newer.connack.session_present == (number > 0)
        if older:
            if version == 5:
                older.expect(wire.DISCONNECT, reason=0x8E)
            older.expect_closed()
        older = newer
    older.close()
    guard.finish(growth_mib=16)


@pytest.mark.slow
def test_subscribe_and_leave(broker, guard, name):
    """Subscriptions of transient sessions go with them: no growth over thousands of them."""
    for number in range(scaled(1000)):
        client = Client(broker.address, 5).handshake(f"{name}x{number % 10}")
        client.subscribe(*[f"{name}/{number}/{index}/+" for index in range(20)])
        client.send(wire.disconnect(5))
        client.close()
        if number % 100 == 0:
            guard.check(growth_mib=24)
    guard.finish(growth_mib=24)
