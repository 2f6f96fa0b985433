"""Clients that skip an acknowledgement, lose their link, exceed Receive Maximum, or publish the moment the port opens."""

import concurrent.futures
import contextlib
import socket

import mqtt_wire as wire
import pytest
from connectors import Site
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from retained_load import publish_many
from support.broker import free_port, wait_until

pytestmark = pytest.mark.release


def skip_one_and_take_the_rest(app, source):
    """More messages than there are packet ids. Returns the first and the last one, which stay unacknowledged."""
    app.subscribe("t", qos=2)
    source.publish("t", b"first", qos=2)
    first = app.expect(wire.PUBLISH)
    for _ in range(330):
        publish_many(source, ["t"] * 200, retain=False)
        for _ in range(200):
            app.take()
    app.barrier()
    source.publish("t", b"last", qos=2)
    return first, app.expect(wire.PUBLISH)


def expect_again(app, unacknowledged):
    for message in unacknowledged:
        app.expect(wire.PUBLISH, payload=message.payload, packet_id=message.packet_id, dup=True)


def publish_burst(gateway, count):
    """The gateway also gets its own messages, and acknowledges them behind the burst."""
    gateway.subscribe("burst", qos=1)
    gateway.send(*(wire.publish(5, "burst", b"%d" % number, 1, number + 1) for number in range(count)))
    acknowledged, received = [], []
    while len(acknowledged) < count or len(received) < count:
        got = gateway.receive()
        if got.kind == wire.PUBLISH:
            received.append(int(got.payload))
            gateway.acknowledge(got)
        else:
            assert (got.kind, got.reason) == (wire.PUBACK, 0)
            acknowledged.append(got.packet_id - 1)
    assert acknowledged == received == list(range(count))


def test_one_missing_acknowledgement_stops_nothing(tmp_path):
    with Site(tmp_path) as site:
        unacknowledged = skip_one_and_take_the_rest(site.join("app"), site.guest())
        expect_again(site.again("kill").join("app"), unacknowledged)


def test_a_burst_beyond_the_receive_maximum_is_acknowledged(tmp_path):
    with Site(tmp_path) as site:
        site.join("archive").subscribe("burst", qos=1)
        site.drop_clients()
        publish_burst(site.guest(), 5_000)


@pytest.mark.nightly
def test_the_same_with_relays_and_changes_of_owner(tmp_path):
    cluster = EtcdCluster(tmp_path)
    try:
        for name in "abc":  # two of the nodes relay the connection
            gateway = cluster.join(name, "gateway", lasting=True)
            publish_burst(gateway, 10_000)
            gateway.unsubscribe("burst")
            gateway.disconnect()
        unacknowledged = skip_one_and_take_the_rest(cluster.join("a", "app", lasting=True), cluster.join("b"))
        for name, end in (("a", cluster.kill), ("b", cluster.drain), ("c", cluster.kill)):
            end(name)
            cluster.wait_balanced()
            expect_again(cluster.join(min(cluster.nodes), "app", lasting=True), unacknowledged)
            cluster.start(name)
            cluster.wait_balanced()
    finally:
        cluster.stop()


def test_queue_drop_oldest_keeps_the_newest_after_a_restart(tmp_path):
    with Site(tmp_path, queue_rules=[{"client_id": "device", "max_queued_messages": 10, "queue_drop": "oldest"}]) as site:
        device, source = site.join("device"), site.guest()
        device.subscribe("set", qos=1)
        for number in range(30):
            source.publish("set", b"%d" % number, qos=1)
            device.expect(wire.PUBLISH)
        source = site.again("kill").guest()
        for number in range(30, 60):
            source.publish("set", b"%d" % number, qos=1)
        device = site.join("device")
        assert [int(device.take().payload) for _ in range(40)] == [*range(30), *range(50, 60)]


def test_a_new_connector_gets_the_first_message(tmp_path):
    address, clients = ("127.0.0.1", free_port()), []

    def connected():
        with contextlib.suppress(ConnectionError):
            clients.append(Client(address, 5))
        return clients

    def publish_at_once():
        wait_until(connected, DEADLINE, "the port is open")
        clients[0].handshake().publish("t", b"first", qos=1, ok=(0x00,))

    with socket.socket() as target, concurrent.futures.ThreadPoolExecutor() as pool:
        target.bind(("127.0.0.1", 0))
        site = Site(tmp_path, {"name": "hook", "type": "http", "from": ["t"], "url": f"http://127.0.0.1:{target.getsockname()[1]}/"})
        site.arguments["port"] = address[1]
        published = pool.submit(publish_at_once)
        with site:
            published.result()
            site.wait(queued_messages=1)
