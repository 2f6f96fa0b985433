"""QoS 0 behind large messages and replays, replays that go on, and the order of retained values: on one node, and on three.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) takes larger messages, and 8,000 retained ones of 1,000 bytes."""

import itertools
import threading

import paho.mqtt.client as paho
import pytest
from etcd import EtcdCluster
from hostile import MIB
from mqtt_client import DEADLINE, Client
from persistence import LASTING, both
from queue_sites import FULL_SIZE, VERSIONS, running
from retained_load import messages, narrow, publish_many
from secure import Certificates, SecureBroker
from support import metrics
from support.broker import wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.asan


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def shared_site(request, tmp_path_factory):
    with running(request.param, tmp_path_factory.mktemp("retained"), {}) as made:
        yield made


@pytest.fixture
def site(shared_site):
    yield shared_site
    shared_site.clear()


def join_narrow(site, version, client_id):
    """A durable client, which in a cluster is relayed at two of the three nodes."""
    client = narrow(next(site.turn).address, version)
    site.clients.append(client)
    site.sessions.add(client_id)
    return client.handshake(client_id, clean=False, props=LASTING if version == 5 else [])


def take_until(client, topic):
    return list(itertools.takewhile(lambda message: message.topic != topic, messages(client)))


@VERSIONS
@pytest.mark.parametrize("qos", [0, 1])
def test_qos_0_behind_large_messages(site, name, version, qos):
    sizes = [1_500_000, 15_000_000, 9_000_000] if FULL_SIZE else [1_500_000] * 5
    reader, camera = join_narrow(site, version, name), site.join(version)
    reader.subscribe(f"{name}/#", qos=1)
    for size in sizes:
        camera.publish(f"{name}/image", bytes(size), qos=qos)
        camera.publish(f"{name}/event", b"motion")
    camera.publish(f"{name}/end", qos=1)
    got = list(itertools.islice(messages(reader), 2 * len(sizes) + 1))
    assert [len(each.payload) for each in got if each.topic.endswith("image")] == sizes
    assert [each.payload for each in got if each.topic.endswith("event")] == [b"motion"] * len(sizes)


@pytest.mark.parametrize(("version", "source"), [(4, "replay"), (5, "queue")])
def test_live_qos_0_during_a_backlog_of_8_mb(site, name, version, source):
    count = 8_000 if FULL_SIZE else 200
    topics, sensor = [f"{name}/old/{number}" for number in range(count)], site.join(version)
    if source == "queue":
        reader = site.join(version, name, durable=True)
        reader.subscribe((f"{name}/old/#", 1), (f"{name}/live", 0))
        reader.disconnect()
    publish_many(sensor, topics, bytes(8_000_000 // count), retain=source == "replay")
    reader = join_narrow(site, version, name)
    if source == "replay":
        reader.subscribe(f"{name}/#")
    old, live = [], 0
    for message in messages(reader):
        if message.topic.endswith("live"):
            live += 1
        else:
            old.append(message.topic)
            if len(old) % (count // 50) == 0:
                sensor.publish(f"{name}/live", qos=1)
        if (len(old), live) == (count, 50):
            break
    assert sorted(old) == sorted(topics)


@pytest.mark.parametrize("scheme", ["tls", "ws"])
def test_qos_0_behind_large_messages_over_tls_and_websocket(tmp_path, scheme):
    certificates = Certificates(tmp_path)
    url = "ws://127.0.0.1:0" if scheme == "ws" else "tls://127.0.0.1:0?cert_file={}&key_file={}".format(*certificates.files("server"))
    with SecureBroker(tmp_path, {"door": url + ("?" if scheme == "ws" else "&") + "allow_anonymous=true"}) as broker:
        reader, got, subscribed = paho.Client(transport="websockets" if scheme == "ws" else "tcp"), [], threading.Event()
        if scheme == "tls":
            reader.tls_set(certificates.ca)
        reader.on_message = lambda _client, _data, message: got.append(len(message.payload))
        reader.on_subscribe = lambda *_: subscribed.set()
        reader.connect("127.0.0.1", broker.port("door"))
        reader.subscribe("t")
        wait_until(lambda: reader.loop(0.05) == 0 and subscribed.is_set(), DEADLINE, "SUBACK")
        camera, sizes = Client(broker.running.address, 5).handshake(""), [1_500_000, 6] * 5
        for size in sizes:
            camera.publish("t", bytes(size), qos=1)
        reader.loop_start()
        try:
            wait_until(lambda: got == sizes, DEADLINE, "all have arrived")
        finally:
            reader.disconnect()
            reader.loop_stop()


def test_a_reader_that_stalls_is_bounded(start_broker):
    broker = start_broker(shards=1)
    reader, camera = narrow(broker.address, 5).handshake(""), Client(broker.address, 5).handshake("")
    reader.subscribe("t")
    for _ in range(50):
        camera.publish("t", bytes(MIB), qos=1)
    assert 10 <= metrics.value(broker, "skeinmq_messages_dropped_total", reason="qos0_slow") <= 18


def begin_replay(client, name):
    """Takes five messages of it, and returns their topics."""
    client.subscribe(f"{name}/#", qos=1)
    return {message.topic for message in itertools.islice(messages(client), 5)}


def finish_replay(client, missing):
    assert client.connack.session_present
    arriving = messages(client)
    while missing:
        missing.discard(next(arriving).topic)


def retain_800(client, name):
    topics = [f"{name}/{number}" for number in range(800)]
    publish_many(client, topics)
    return set(topics)


@both
def test_a_replay_goes_on_after_a_restart(node, name, how):
    topics = retain_800(node.guest(), name)
    got = begin_replay(node.join(name), name)
    finish_replay(node.again(how).join(name), topics - got)


def test_replays_and_the_order_of_retained_values_outlive_a_failover(tmp_path, name):
    cluster = EtcdCluster(tmp_path)
    try:
        device = cluster.join("a")
        topics = retain_800(device, name)
        clients = {f"{name}-{number}": cluster.join("a", f"{name}-{number}", lasting=True) for number in range(9)}
        got = {}
        for client_id, client in clients.items():
            client.subscribe("state", qos=1)
            got[client_id] = begin_replay(client, name)
            client.drop()
        device.publish("state", b"offline", qos=1, retain=True)
        device.publish("state", b"online", retain=True)
        device.publish("state", b"end", qos=1)
        owners = {metrics.value(node, "skeinmq_sessions"): key for key, node in cluster.nodes.items() if key != "a"}
        assert max(owners) > 0, "the node that fails has sessions"
        cluster.kill(owners[max(owners)])
        wait_until(lambda: set(cluster.owners()) == set(cluster.nodes), DEADLINE, "all partitions have failed over")
        for client_id in clients:
            arriving, states, missing = messages(rejoin(cluster, client_id)), [], topics - got[client_id]
            while missing or b"end" not in states:
                message = next(arriving)
                missing.discard(message.topic)
                states += [message.payload] if message.topic == "state" else []
            assert states == [b"offline", b"online", b"end"]
    finally:
        cluster.stop()


def rejoin(cluster, client_id):
    def accepted():
        client = Client(cluster.nodes["a"].address, 5)
        client.send(wire.connect(5, client_id, clean=False, props=LASTING))
        answer = client.receive()
        if answer is not None and answer.reason == 0:
            return client
        return client.close()
    return wait_until(accepted, DEADLINE, f"{client_id} is served")


@pytest.mark.parametrize(("version", "will_qos", "subscriber"), [(5, 2, "connected"), (4, 1, "behind"), (5, 1, "offline")])
def test_the_newest_retained_value_is_the_last(site, name, version, will_qos, subscriber):
    """Devices with a retained will reconnect and say that they are online with QoS 0; the last one deletes its state."""
    site.away(version, name, f"{name}/#")
    reader = site.join(version, name, durable=True)
    reader.subscribe(f"{name}/#", qos=2)
    if subscriber == "offline":
        reader.disconnect()
    if subscriber == "behind":
        publish_many(site.join(version), [f"{name}/data"] * 300, retain=False)
    wanted = {f"{name}/{number}": b"online" if number < 3 else b"" for number in range(4)}
    for number, (topic, payload) in enumerate(wanted.items()):
        address = next(site.turn).address
        for says in (False, True):
            device = Client(address, version).handshake(f"{name}d{number}", will=wire.will(topic, b"offline", will_qos, True))
            site.clients.append(device)
            if says:
                device.publish(topic, payload, retain=True)
                device.publish(f"{name}/data", qos=1)
        device.disconnect()
    site.join(version).publish(f"{name}/end", qos=2)
    if subscriber == "offline":
        reader = site.join(version, name, durable=True)
    got = take_until(reader, f"{name}/end")
    for topic, payload in wanted.items():
        values = [each for each in got if each.topic == topic]
        # The subscription's replay may still be under way. Its messages have the retain flag.
        assert [(each.payload, each.qos) for each in values if not each.retain] == [(b"offline", will_qos), (payload, 0)], topic
        assert values[-1].payload == payload, topic
