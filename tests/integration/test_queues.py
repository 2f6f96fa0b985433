"""What is acknowledged is delivered, with the default settings: on one node, and on three with a coordinator.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) takes 5,000,000 messages for the backlog, and 500,000 for the burst."""

import collections
import concurrent.futures

import pytest
from hostile import MIB, scaled
from mqtt_client import DEADLINE
from queue_load import Publisher, expect_in_order, publish_all
from queue_sites import FULL_SIZE, QUOTA, VERSIONS, Site, default_site, site, small, small_site  # noqa: F401  (fixtures)
from support import metrics
from support.broker import wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.release


@VERSIONS
def test_an_offline_session_gets_all_of_a_long_backlog_in_order(site, name, version):  # noqa: F811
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


@pytest.mark.parametrize(("version", "durable"), [(4, True), (5, False)], ids=["3.1.1-durable", "5-transient"])
def test_a_connected_subscriber_gets_all_of_a_burst(site, name, version, durable):  # noqa: F811
    each = (1_000 if durable else 100) if FULL_SIZE else 40
    subscriber = site.join(version, name, durable=durable)
    subscriber.subscribe(f"{name}/#", qos=1)
    publishers = [Publisher(site.join(version), f"{name}/{index}", index) for index in range(scaled(500))]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        arrived = pool.submit(expect_in_order, subscriber, each * len(publishers))
        publish_all(publishers, each, 20)
        assert arrived.result() == dict.fromkeys(range(len(publishers)), each)
    assert "queue.dropped" not in site.log()


def test_a_forgotten_subscriber_gives_way_and_is_named(small, name):  # noqa: F811
    forgotten = f"{name}-old"
    small.away(5, forgotten, "#")
    # So many that some are on its node, and on either shard.
    others = [f"{name}-{index}" for index in range(12)]
    for other in others:
        small.away(5, other, other)
    publish_all([Publisher(small.join(5), f"{name}/noise")], 20_000, 500)
    publish_all([Publisher(small.join(5), other) for other in others], 300, 100)
    wait_until(lambda: all(metrics.value(node, "skeinmq_queued_bytes") <= QUOTA for node in small.nodes), DEADLINE, "the quota holds")
    for other in others:
        assert expect_in_order(small.join(5, other, durable=True), 300) == {0: 300}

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
def test_with_refuse_nothing_acknowledged_is_missing_and_what_is_refused_reaches_nobody(small, name, version):  # noqa: F811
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
    site = Site([node], None)  # noqa: F811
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
