"""What is acknowledged is delivered, with the default settings: on one node, and on three with a coordinator.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) takes 5,000,000 messages for the backlog, and 500,000 for the burst."""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import signal

import pytest
from admin_client import ask
from etcd import LASTING, EtcdCluster
from hostile import scaled
from mqtt_client import DEADLINE, Client
from queue_load import Publisher, expect_in_order, publish_all
from support import metrics
from support.broker import Broker, wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.release

FULL_SIZE = os.environ.get("QUEUES_FULL_SIZE") == "1"
MIB = 1 << 20
QUOTA = 4 * MIB  # about 12,000 messages
VERSIONS = pytest.mark.parametrize("version", [4, 5], ids=["3.1.1", "5"])


class Site:
    """One node or three, with a configuration file that they all read."""

    def __init__(self, nodes, config):
        self.nodes, self.config = nodes, config
        self.turn = itertools.cycle(nodes)
        self.clients, self.sessions = [], set()

    def join(self, version, client_id="", durable=False):
        """Clients take the nodes in turn."""
        client = Client(next(self.turn).address, version)
        self.clients.append(client)
        if durable:
            self.sessions.add(client_id)
        return client.handshake(client_id, clean=not durable, props=LASTING if durable and version == 5 else [])

    def away(self, version, client_id, topic_filter):
        client = self.join(version, client_id, durable=True)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()

    def api(self, path):
        status, answer = ask(self.nodes[0], "/api/v1/" + path)
        assert status == 200, answer
        return answer

    def total(self, name, **labels):
        return sum(metrics.value(node, name, **labels) for node in self.nodes)

    def log(self):
        return "".join(node.log() for node in self.nodes)

    def reload(self, text):
        before = self.log().count("config.reloaded")
        self.config.write_text("reload: {watch: false}\n" + text)
        for node in self.nodes:
            node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: self.log().count("config.reloaded") == before + len(self.nodes), DEADLINE, "all nodes have reloaded")

    def clear(self):
        for client_id in sorted(self.sessions):
            self.join(5, client_id)
        for client in self.clients:
            client.close()
        self.clients, self.sessions = [], set()


@contextlib.contextmanager
def running(kind, folder, settings):
    config = folder / "skeinmq.yaml"
    config.write_text("reload: {watch: false}\n")
    # On a busy machine, a turn that writes megabytes to hundreds of clients can take a second, and the node would shed new connections.
    settings = {"limits.max_loop_lag_ms": 60_000, **settings}
    if kind == "one node":
        with Broker.start(shards=2, settings=settings, arguments=["--config", str(config)]) as node:
            yield Site([node], config)
        return
    usual = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m"}
    cluster = EtcdCluster(folder, arguments=["--config", str(config)], settings={**usual, **settings})
    try:
        yield Site(list(cluster.nodes.values()), config)
    finally:
        cluster.stop()


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def default_site(request, tmp_path_factory):
    with running(request.param, tmp_path_factory.mktemp("default"), {}) as made:
        yield made


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def small_site(request, tmp_path_factory):
    settings = {"limits.max_total_queued_bytes": QUOTA, "limits.when_node_full": "drop"}
    with running(request.param, tmp_path_factory.mktemp("small"), settings) as made:
        yield made


@pytest.fixture
def site(default_site):
    yield default_site
    default_site.clear()


@pytest.fixture
def small(small_site):
    yield small_site
    small_site.clear()


@VERSIONS
def test_an_offline_session_gets_all_of_a_long_backlog_in_order(site, name, version):
    count = 5_000_000 if FULL_SIZE else 20_000
    site.away(version, name, f"{name}/#")
    publisher = Publisher(site.join(version), f"{name}/t")
    publish_all([publisher], count // 10, 1_000)
    early = [node.resident_bytes() for node in site.nodes]
    publish_all([publisher], count - count // 10, 1_000)
    late = [node.resident_bytes() for node in site.nodes]
    assert site.api(f"clients/{name}")["queued_messages"] == count
    assert expect_in_order(site.join(version, name, durable=True), count) == {0: count}
    assert "queue.dropped" not in site.log()
    if FULL_SIZE:
        print("resident MiB at a tenth, and at all:", [each // MIB for each in early], [each // MIB for each in late])
        # The store's write buffers and caches are not full at a tenth. The messages have 1.5 GiB.
        assert max(late) < max(early) + 128 * MIB


@VERSIONS
@pytest.mark.parametrize("durable", [True, False], ids=["durable", "transient"])
def test_a_connected_subscriber_gets_all_of_a_burst(site, name, version, durable):
    each = (1_000 if durable else 100) if FULL_SIZE else 40
    subscriber = site.join(version, name, durable=durable)
    subscriber.subscribe(f"{name}/#", qos=1)
    publishers = [Publisher(site.join(version), f"{name}/{index}", index) for index in range(scaled(500))]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        arrived = pool.submit(expect_in_order, subscriber, each * len(publishers))
        publish_all(publishers, each, 20)
        assert arrived.result() == dict.fromkeys(range(len(publishers)), each)
    assert "queue.dropped" not in site.log()


@VERSIONS
def test_a_forgotten_subscriber_gives_way_and_is_named(small, name, version):
    forgotten = f"{name}-old"
    small.away(version, forgotten, "#")
    # So many that some are on its node, and on either shard.
    others = [f"{name}-{index}" for index in range(12)]
    for other in others:
        small.away(version, other, other)
    publish_all([Publisher(small.join(version), f"{name}/noise")], 20_000, 500)
    publish_all([Publisher(small.join(version), other) for other in others], 300, 100)
    wait_until(lambda: all(metrics.value(node, "skeinmq_queued_bytes") <= QUOTA for node in small.nodes), DEADLINE, "the quota holds")
    for other in others:
        assert expect_in_order(small.join(version, other, durable=True), 300) == {0: 300}

    warnings = [line for line in small.log().splitlines() if "queue.dropped" in line and f"client_id={name}-" in line]
    assert warnings and all(f"client_id={forgotten} " in line and "limit=max_total_queued_bytes" in line for line in warnings)
    assert forgotten in {event["client_id"] for event in small.api("events?kind=queue.dropped")["events"]}
    client = small.api(f"clients/{forgotten}")
    assert client["dropped_messages"] > 0 and client["dropped_messages"] + client["queued_messages"] == 20_000 + 12 * 300
    named = [each for node in small.api("overview")["nodes"] for each in node["dropping_clients"]]
    assert [(each["client_id"], each["limit"]) for each in named] == [(forgotten, "max_total_queued_bytes")]
    samples = [sample for node in small.nodes for sample in metrics.Scrape(node).samples]
    assert [labels["client_id"] for metric, labels, _ in samples if metric == "skeinmq_client_dropped_messages"] == [forgotten]


def publish_until_refused(publisher):
    """Returns how many of its messages were acknowledged."""
    while not publisher.refused and not publisher.closed:
        assert publisher.sent < 20_000, "nothing is refused"
        publisher.send(100)
        publisher.settle()
    return len(publisher.acknowledged())


@VERSIONS
def test_with_refuse_nothing_acknowledged_is_missing_and_what_is_refused_reaches_nobody(small, name, version):
    small.away(version, name, f"{name}/#")
    small.reload(f"queue_rules: [{{client_id: {name}, when_full: refuse}}]\n")
    publishers = [Publisher(small.join(version), f"{name}/t", index) for index in range(len(small.nodes))]
    acknowledged = collections.Counter({each.index: publish_until_refused(each) for each in publishers})
    wait_until(lambda: f"queue.refusing client_id={name} " in small.log(), DEADLINE, "the log names the session")
    watchers = [small.join(5) for _ in range(6)]
    for watcher in watchers:
        watcher.subscribe(f"{name}/t", qos=1)
    for _ in range(12):
        small.join(5).publish(f"{name}/t", b"refused", qos=1, ok=(0x97,))
    small.join(version).publish(f"other/{name}", b"goes on", qos=1)
    archive = small.join(version, name, durable=True)
    assert expect_in_order(archive, acknowledged.total()) == acknowledged
    after = small.join(5)
    wait_until(lambda: after.publish(f"{name}/t", b"after", qos=1, ok=(0x00, 0x97)).reason == 0, DEADLINE, "there is room again")
    for watcher in watchers:
        assert watcher.take().payload == b"after"


def test_a_quota_alone_refuses_and_expired_messages_give_their_room_back(start_broker, name):
    node = start_broker(shards=2, settings={"limits.max_total_queued_bytes": MIB})
    site = Site([node], None)
    site.away(5, "old", "old")
    site.away(5, name, name)
    sensor = site.join(5)
    expiring = [(wire.MESSAGE_EXPIRY, 1)]
    for _ in range(150):
        sensor.publish("old", bytes(5_000), qos=1, props=expiring)
    # Only now can the test know that they have expired; nothing has made the broker look at them.
    wait_until(lambda: metrics.value(node, "skeinmq_queue_oldest_age_seconds") > 2 or not site.total("skeinmq_queued_messages"),
               DEADLINE, "they have expired")
    kept = 0

    def is_refused_for_good():
        nonlocal kept
        refused = sensor.publish(name, bytes(5_000), qos=1, ok=(0x00, 0x97)).reason == 0x97
        kept += not refused
        return refused and site.total("skeinmq_messages_dropped_total", reason="expired") == 150 and kept > 190
    wait_until(is_refused_for_good, DEADLINE, "live messages fill the quota")
    assert site.api(f"clients/{name}")["queued_messages"] == kept and "queue.dropped" not in site.log()
    site.clear()
