"""Shared groups over three real nodes: who is chosen, and what becomes of the messages of a member that goes."""

import pytest

import mqtt_wire as wire
from fixed_cluster import LASTING, NAMES, Cluster
from hostile import collect
from mqtt_client import Client
from mqtt_wire import PUBLISH

pytestmark = pytest.mark.tsan


@pytest.fixture
def cluster(tmp_path, request):
    """A cluster of the test's own; its parameter is the strategy."""
    made = Cluster(tmp_path, settings={"shared_subscriptions.strategy": getattr(request, "param", "round_robin")})
    yield made
    made.stop()


def join(cluster, node, client_id="", props=(), clean=True):
    client = Client(cluster.nodes[node].address, 5)
    cluster.clients.append(client)
    return client.handshake(client_id, clean=clean, props=list(props))


def drain(client):
    """The messages that had come by the answer to a ping, acknowledged."""
    client.send(wire.pingreq())
    got = []
    while (packet := client.receive()).kind == PUBLISH:
        got.append(packet)
        client.acknowledge(packet)
    return got


@pytest.mark.slow
def test_a_queue_on_disk_goes_to_others_when_its_session_ends(cluster, name):
    """A durable member leaves a queue; its node is killed and comes back; a clean start ends the session."""
    group, topic = f"$share/{name}/{name}/t", f"{name}/t"
    member = join(cluster, "a", name, LASTING, clean=False)
    member.subscribe(group, (f"{name}/own", 1), qos=1)
    member.disconnect()
    publisher = join(cluster, "a")
    for number in range(300):
        publisher.publish(topic, b"%d" % number, qos=1 + number % 2)
    publisher.publish(f"{name}/own", b"own", qos=1)
    for node in NAMES:
        cluster.kill(node)
    for node in NAMES:
        cluster.start(node)
    cluster.wait_whole()
    other = join(cluster, "b")
    other.subscribe(group, qos=2)  # the backlog begins to move to it: the end of the session takes the rest
    assert not join(cluster, "c", name).connack.session_present
    got = collect(other, 300)
    assert sorted(int(message.payload) for message in got) == list(range(300))
    other.barrier()


@pytest.mark.parametrize("cluster", ["hash_topic"], indirect=True)
def test_a_topic_has_one_member_whoever_publishes(cluster, name):
    members = [join(cluster, NAMES[i % 3]) for i in range(6)]
    for member in members:
        member.subscribe(f"$share/{name}/{name}/+", qos=1)
    publishers = [join(cluster, node) for node in NAMES]
    for number in range(10):
        for publisher in publishers:
            for topic in range(12):
                publisher.publish(f"{name}/{topic}", b"%d" % number, qos=1)
    owner, count = {}, 0
    for index, member in enumerate(members):
        numbers = {}
        for message in drain(member):
            assert owner.setdefault(message.topic, index) == index
            numbers.setdefault(message.topic, []).append(int(message.payload))
            count += 1
        for topic, of_topic in numbers.items():
            assert of_topic == sorted(of_topic), f"the order of {topic}"
    assert count == 360
    assert len(set(owner.values())) > 1
