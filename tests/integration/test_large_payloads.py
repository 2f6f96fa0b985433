"""A large payload exists once a node: in memory, on disk, between copies and in quotas.

QUEUES_FULL_SIZE=1 (tests/run.sh --all) sends 3 MB to 5,000 devices; -s prints the figures in docs/benchmarks.md."""

import os
import shutil
import tarfile

import pytest
from deployment import FIXTURES
from etcd import LASTING, EtcdCluster
from large_payloads import MIB, Usage, connect_packet, download, enrol, fetch, large_properties, publish, table_bytes
from mqtt_client import DEADLINE, Client
from offline_commands import Store
from queue_sites import FULL_SIZE, default_site, site  # noqa: F401  (fixtures)
from support import metrics
from support.broker import Broker, sanitized, wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.release

# Bytes of the payload, and devices.
SIZES = [(20_000, 5_000), (200_000, 5_000), (3_000_000, 5_000), (15_000_000, 1_000)] if FULL_SIZE else [(20_000, 300), (1_000_000, 300)]
MOST_GROWN_MIB, MOST_WRITTEN_MIB = 200, 50


def devices(name, count):
    return [f"{name}-{index}" for index in range(count)]


def expect_within_bounds(what, usages, size=0):
    grown, written = [each.grown_mib() for each in usages], [each.written_mib() for each in usages]
    print(f"{what}: memory grew by {grown} MiB, written {written} MiB")
    assert max(written) < max(MOST_WRITTEN_MIB, 5 * size / MIB)  # RocksDB's log, a flush and compactions each write the payload
    assert sanitized() or max(grown) < MOST_GROWN_MIB


def quota_used(nodes):
    for node in nodes:  # the port of a node that starts is open before its metrics are there
        wait_until(lambda node=node: "skeinmq_queue_quota_used_bytes" in metrics.names(metrics.fetch(node)), DEADLINE, "it has metrics")
    return [metrics.value(node, "skeinmq_queue_quota_used_bytes") for node in nodes]


@pytest.mark.parametrize(("version", "size", "count"), [(4 + index % 2, *each) for index, each in enumerate(SIZES)])
def test_a_fleet_that_returns_at_once_gets_a_payload_that_each_node_has_once(site, name, version, size, count):  # noqa: F811
    names, payload = devices(name, count), os.urandom(size)
    enrol(site.nodes, version, names, name)
    usages = [Usage(node) for node in site.nodes]
    copied = site.total("skeinmq_copy_bytes_total", kind="payload")
    publish(site.nodes[0], version, name, payload)
    expect_within_bounds(f"{size} bytes for {count} devices, {len(site.nodes)} nodes, stored", usages)
    assert all(size <= used < size + 200 * count for used in quota_used(site.nodes))
    # A request that is not answered at once is repeated by another shard.
    assert site.total("skeinmq_copy_bytes_total", kind="payload") - copied <= 4 * size * len(site.nodes)
    fetch(site.nodes, version, names, payload)
    expect_within_bounds(f"{size} bytes for {count} devices, {len(site.nodes)} nodes, fetched", usages, size)
    assert not any(quota_used(site.nodes))
    assert "queue.dropped" not in site.log()


def test_large_properties_exist_once_too(site, name):  # noqa: F811
    names, props = devices(name, 500), large_properties(900_000)
    enrol(site.nodes, 5, names, name)
    usages = [Usage(node) for node in site.nodes]
    publish(site.nodes[0], 5, name, b"small", props=props)
    assert all(900_000 < used < 1_100_000 for used in quota_used(site.nodes))
    clients = [Client(site.nodes[index % len(site.nodes)].address, 5) for index in range(len(names))]
    for client, each in zip(clients, names, strict=True):
        client.send(connect_packet(5, each))
    for client in clients:
        client.expect(wire.CONNACK)
        assert list(client.take(payload=b"small").props) == props
        client.disconnect()
    expect_within_bounds("properties", usages)
    wait_until(lambda: not any(quota_used(site.nodes)), DEADLINE, "the quota is free")


def test_a_retained_payload_is_in_memory_once_for_all_new_subscribers(site, name):  # noqa: F811
    payload = os.urandom(2_000_000)
    publish(site.nodes[0], 5, name, payload, retain=True)
    usages = [Usage(node) for node in site.nodes]
    opening = wire.connect(5) + wire.subscribe(5, 1, [(name, 1)])
    download(site.nodes[:1], 5, [opening] * 200, payload)
    expect_within_bounds("retained", usages)
    publish(site.nodes[0], 5, name, b"", retain=True)


@pytest.mark.nightly
def test_all_devices_get_it_after_a_node_was_lost_with_its_disk(tmp_path):
    count, size = (5_000, 3_000_000) if FULL_SIZE else (400, 500_000)
    names, payload = devices("device", count), os.urandom(size)
    cluster = EtcdCluster(tmp_path)
    try:
        enrol(list(cluster.nodes.values()), 5, names, "image")
        publish(cluster.nodes["a"], 5, "image", payload)
        usages = [Usage(cluster.nodes[each]) for each in "bc"]
        cluster.kill("a")
        shutil.rmtree(tmp_path / "a")
        # The new node has only what snapshots bring; then it is the only copy of some partitions.
        cluster.start("d")
        usages.append(Usage(cluster.nodes["d"]))
        cluster.wait_balanced()
        sent = sum(metrics.value(node, "skeinmq_copy_bytes_total", kind="payload") for node in cluster.nodes.values())
        assert size <= sent < 10 * size
        expect_within_bounds("copies made anew", usages)
        cluster.kill("b")
        cluster.wait_balanced()
        fetch(list(cluster.nodes.values()), 5, names, payload)
        expect_within_bounds("fetched from two nodes", usages[1:])
        for each in "cd":
            wait_until(lambda folder=tmp_path / each: Store(folder).json("verify")["large_payloads"] == 0, 2 * DEADLINE, "it is freed")
    finally:
        cluster.stop()


@pytest.mark.asan
def test_a_payload_outlives_crashes_until_the_last_queue_lets_go(node):
    names, payload = devices("device", 20), os.urandom(8 * MIB)

    def stored():
        report = Store(node.data_dir).json("verify")
        assert report["sound"], report
        return report["large_payloads"], report["large_payload_bytes"]

    enrol([node.running], 4, names, "image/#")
    for topic in ("image/a", "image/b"):
        publish(node.running, 4, topic, payload)
    node.end("kill")
    assert stored() == (1, len(payload))
    node.start()
    assert quota_used([node.running])[0] < len(payload) + 10_000
    for name in names[1:]:
        node.join(name, 4, clean=True, props=[])
    node.end("kill")
    node.start()
    last = node.join(names[0], 4, props=[])
    for topic in ("image/a", "image/b"):
        packet = last.expect(wire.PUBLISH, topic=topic)
        assert packet.payload == payload
        last.acknowledge(packet)
    wait_until(lambda: table_bytes(node.data_dir) < MIB, 2 * DEADLINE, "the disk has its room back")
    assert stored() == (0, 0)


def test_the_stored_form_opens(tmp_path):
    """See tests/compat/README.md. Three devices wait for one payload in the state, and for another in frames of format 3."""
    with tarfile.open(FIXTURES / "large-payloads.tar.xz") as archive:
        archive.extractall(tmp_path)
    report = Store(tmp_path / "a").json("verify")
    assert report["sound"] and report["large_payloads"] == 2 and report["frames"] > 0
    with Broker.start(data_dir=tmp_path / "a") as node:
        for name in devices("device", 3):
            client = Client(node.address, 4).handshake(name, clean=False)
            assert [client.expect(wire.PUBLISH, topic="image").payload for _ in "ab"] == [b"a" * 20_000, b"b" * 20_000]


def test_the_stored_form_of_large_properties_opens(tmp_path):
    with tarfile.open(FIXTURES / "large-properties.tar.xz") as archive:
        archive.extractall(tmp_path)
    report = Store(tmp_path / "a").json("verify")
    assert report["sound"] and report["large_payloads"] == 2 and report["frames"] > 0
    with Broker.start(data_dir=tmp_path / "a") as node:
        for name in devices("device", 3):
            client = Client(node.address, 5).handshake(name, clean=False, props=LASTING)
            for letter, payload in (("a", b""), ("b", b"b" * 20_000)):
                assert list(client.expect(wire.PUBLISH, topic="image", payload=payload).props) == large_properties(20_000, letter)
