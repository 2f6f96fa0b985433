"""`topic_metrics` (docs/monitoring.md): messages and bytes for the listed filters, and for no other topics."""

import contextlib
import subprocess

import pytest
from connectors import Site, write_config
from fixed_cluster import Cluster
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from support.metrics import Scrape, fetch, value

import mqtt_wire as wire

pytestmark = [pytest.mark.asan, pytest.mark.tsan]

READINGS, ALL = "fleet/+/reading", "fleet/#"


def figures(broker, topic_filter):
    scrape = Scrape(broker)
    return [scrape(f"skeinmq_topic_{name}_total", filter=topic_filter, direction=direction)
            for direction in ("in", "out") for name in ("messages", "payload_bytes")]


def test_each_filter_counts_what_matches_it(tmp_path):
    with Site(tmp_path, topic_metrics=[{"filter": READINGS}, {"filter": ALL}]) as site:
        readers, device = [site.join("first"), site.join("second", 4)], site.join("device")
        for reader in readers:
            reader.subscribe(READINGS, qos=0)
        device.publish("fleet/1/reading", b"12345", 1, props=[(wire.TOPIC_ALIAS, 1)])
        device.publish("", b"123", 1, props=[(wire.TOPIC_ALIAS, 1)])
        device.publish("fleet/1/status", b"up", 1)
        device.publish("other", b"x", 1)
        for reader in readers:
            assert [reader.receive().payload for _ in range(2)] == [b"12345", b"123"]
        wait_until(lambda: [figures(site.running, each) for each in (READINGS, ALL)] == [[2, 8, 4, 16], [3, 10, 4, 16]], DEADLINE,
                   "each filter has its figures")
        text = fetch(site.running)
        assert "fleet/1" not in text
        assert subprocess.run(["promtool", "check", "metrics"], input=text, text=True, timeout=60, check=False).returncode == 0


def test_a_reload_keeps_the_counters_of_the_filters_that_stay(tmp_path):
    with Site(tmp_path) as site:
        device = site.join("device")
        for listed, counts in (([READINGS], [1]), ([ALL, READINGS], [1, 2]), ([], []), ([READINGS], [1])):
            site.config["topic_metrics"] = [{"filter": each} for each in listed]
            site.reconfigure()
            device.publish("fleet/1/reading", b"1", 1)
            assert [figures(site.running, each)[0] for each in listed] == counts
            assert fetch(site.running).count("skeinmq_topic_messages_total{") == 2 * len(listed)


@pytest.mark.parametrize("filters, complaint", [
    (["a/#/b"], "a topic filter"), (["a", "a"], "'a' is given twice"), ([f"a/{number}" for number in range(101)], "more than 100")],
    ids=["malformed", "twice", "too many"])
def test_a_wrong_list_is_refused(tmp_path, filters, complaint):
    with Site(tmp_path) as site:
        write_config(tmp_path, [], topic_metrics=[{"filter": each} for each in filters])
        assert complaint in site.control("reload", code=3)


def test_a_cluster_counts_each_packet_once_wherever_its_session_lives(tmp_path):
    (tmp_path / "metered.yaml").write_text(f"topic_metrics: [{{filter: '{ALL}'}}]\n")
    cluster = Cluster(tmp_path, settings={"definitions_file": str(tmp_path / "metered.yaml")})
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop)
        nodes = list(cluster.nodes.values())

        def join(client_id):
            client = Client(nodes[0].address, 5).handshake(client_id, clean=False, props=[(wire.SESSION_EXPIRY, 60)])
            return stack.enter_context(contextlib.closing(client))
        reader = join("reader")
        reader.subscribe(ALL, qos=1)
        devices, sent = [join(f"device-{number}") for number in range(12)], 0

        def publish_until_the_edge_routes():
            nonlocal sent
            for number, device in enumerate(devices):
                device.publish(f"fleet/{number}/reading", b"123", 1)
                reader.acknowledge(reader.receive())
                sent += 1
            return value(nodes[0], "skeinmq_edge_routed_messages_total") > 0
        wait_until(publish_until_the_edge_routes, 4 * DEADLINE, "the first node routes for a session of another")
        wait_until(lambda: [sum(each) for each in zip(*(figures(node, ALL) for node in nodes))] == [sent, 3 * sent] * 2, DEADLINE,
                   "the nodes' figures add up")
