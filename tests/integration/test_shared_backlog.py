"""Shared groups as work queues, with the default settings: on one node, and on three with a coordinator.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) takes 500,000 messages for the long backlog."""

import concurrent.futures
import threading

import pytest
from etcd import LASTING
from hostile import collect, scaled
from mqtt_client import DEADLINE, Client
from queue_load import NUMBERS, Publisher, publish_all, receive
from queue_sites import FULL_SIZE, VERSIONS, running
from support.broker import Broker, wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.release

ORDERED = ["hash_topic", "hash_client", "sticky"]
SETTINGS = {"shared_subscriptions.groups": ",".join(f"{strategy}={strategy}" for strategy in ORDERED)}


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def module_site(request, tmp_path_factory):
    with running(request.param, tmp_path_factory.mktemp("groups"), SETTINGS) as made:
        yield made


@pytest.fixture
def site(module_site):
    yield module_site
    module_site.clear()


def numbers(messages):
    return [int(message.payload) for message in messages]


@pytest.mark.asan
@VERSIONS
def test_a_new_transient_worker_gets_the_jobs_and_not_the_members_own_messages(site, name, version):
    member = site.join(version, name, durable=True)
    member.subscribe(f"$share/g/{name}/jobs", f"{name}/own", qos=2)
    member.disconnect()
    source = site.join(version)
    for number in range(20):
        source.publish(f"{name}/own" if number % 2 else f"{name}/jobs", b"%d" % number, qos=2)
    worker = site.join(version)
    worker.subscribe(f"$share/g/{name}/jobs", qos=2)
    assert numbers(collect(worker, 10)) == list(range(0, 20, 2))
    assert numbers(collect(site.join(version, name, durable=True), 10)) == list(range(1, 20, 2))
    worker.barrier()


def test_a_long_backlog_arrives_once(site, name):
    count = 500_000 if FULL_SIZE else scaled(6_000)
    for number in range(3):
        site.away(5, f"{name}-{number}", f"$share/g/{name}")
    publish_all([Publisher(site.join(5), name)], count, 500)
    worker = site.join(5)
    worker.subscribe(f"$share/g/{name}", qos=1)
    early = [worker.take().payload for _ in range(len(worker.early))]
    jobs = [NUMBERS.unpack_from(payload) for payload in early] + list(receive(worker, count - len(early)))
    assert sorted(jobs) == [(0, number) for number in range(count)]
    wait_until(lambda: site.total("skeinmq_queued_bytes") == 0, DEADLINE, "all queues are empty")


@pytest.mark.parametrize("strategy,version", list(zip(ORDERED, [4, 5, 5])))
def test_new_messages_follow_the_backlog_of_their_key(site, name, strategy, version):
    """Three publishers, each with a topic of its own, go on while a worker returns."""
    group, count = f"$share/{strategy}/{name}/+", scaled(2_000)
    for number in range(3):
        site.away(version, f"{name}-{number}", group)
    publishers = [Publisher(site.join(version), f"{name}/{index}", index) for index in range(3)]
    publish_all(publishers, count, 200)
    queues = {number: site.api(f"clients/{name}-{number}")["queued_messages"] for number in range(3)}
    drained = threading.Event()

    def go_on():
        while not drained.is_set():
            publish_all(publishers, 10, 10)
        publish_all(publishers, 10, 10)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        publishing = pool.submit(go_on)
        worker = site.join(version, f"{name}-{min(queues, key=queues.get)}", durable=True)
        wanted = [0, 0, 0]
        try:
            while not publishing.done() or sum(wanted) < sum(publisher.sent for publisher in publishers):
                for index, number in receive(worker, 1):
                    assert number == wanted[index], f"message {number} of publisher {index} instead of {wanted[index]}"
                    wanted[index] += 1
                if min(wanted) > count + 500:
                    drained.set()
                    publishing.result()
        finally:
            drained.set()


def test_a_publisher_keeps_one_worker_for_its_stored_backlog_and_its_new_messages(site, name):
    group = f"$share/hash_client/{name}/+"
    holder = site.join(5, name, durable=True)
    holder.subscribe(group, qos=1)
    source = site.join(5, f"{name}-source")
    for number in range(20):
        source.publish(f"{name}/{number}", b"%d" % number, qos=1)
    workers = [site.join(5) for _ in range(4)]
    for worker in workers:
        worker.subscribe(group, qos=1)
    holder.close()
    got = {worker: [] for worker in workers}

    def arrived(count):
        for worker in workers:
            worker.send(wire.pingreq())
            while (packet := worker.receive()).kind == wire.PUBLISH:
                got[worker].append(int(packet.payload))
                worker.acknowledge(packet)
        return sum(map(len, got.values())) >= count

    wait_until(lambda: arrived(20), DEADLINE, "the backlog has moved")
    for number in range(20, 30):
        source.publish(f"{name}/{number}", b"%d" % number, qos=1)
    wait_until(lambda: arrived(30), DEADLINE, "the new messages have arrived")
    assert max(got.values(), key=len) == list(range(30))


def test_a_crash_in_the_middle_of_a_move_loses_nothing(tmp_path):
    count, seen = scaled(6_000), set()

    def join(broker, client_id):
        return Client(broker.address, 5).handshake(client_id, clean=False, props=LASTING)

    broker = Broker.start(shards=3, data_dir=tmp_path)
    try:
        for number in range(3):
            worker = join(broker, f"w{number}")
            worker.subscribe("$share/g/jobs", qos=1)
            worker.disconnect()
        publish_all([Publisher(Client(broker.address, 5).handshake(""), "jobs")], count, 500)
        seen.update(receive(join(broker, "w0"), count // 2))
    finally:
        broker.discard()
    with Broker.start(shards=2, data_dir=tmp_path) as broker:
        worker = join(broker, "w1")
        while len(seen) < count:
            seen.update(receive(worker, 1))
    assert seen == {(0, number) for number in range(count)}
