"""Real nodes with so many routes that most have no text."""

import pytest
from admin_document import api
from fixed_cluster import Cluster
from mqtt_client import DEADLINE
from support.broker import wait_until
from support.metrics import Scrape, value

pytestmark = pytest.mark.asan

GATEWAYS = 30


def filters_of(gateway):
    return [f"fleet/{gateway:02}-{device:03}/{leaf}" for device in range(200) for leaf in ("config", "+/cmd/#")]


@pytest.fixture
def cluster(tmp_path):
    nodes = Cluster(tmp_path, settings={"cluster.join_timeout_ms": 1000, "limits.hold_ms": 100})
    try:
        for gateway in range(GATEWAYS):
            client = nodes.join("a", f"gateway-{gateway}", lasting=True)
            client.subscribe(*filters_of(gateway), qos=1)
            client.disconnect()
        yield nodes
    finally:
        nodes.stop()


def test_a_listing_asks_the_owners_and_names_a_silent_one(cluster):
    node = cluster.nodes["a"]
    assert 0 < value(node, "skeinmq_route_table_bytes") < 100 * GATEWAYS * len(filters_of(0))
    for gateway in range(GATEWAYS):
        answer = api(node, "/api/v1/routes", prefix=f"fleet/{gateway:02}-")
        assert [row["filter"] for row in answer["routes"]] == sorted(filters_of(gateway))
        assert not answer["truncated"]
    cluster.join("b").subscribe("transient")
    assert api(node, "/api/v1/routes", prefix="t")["routes"] == [{"filter": "transient", "partition": None, "node": "b", "weight": 1}]
    assert api(node, "/api/v1/routes", limit=3)["truncated"]
    cluster.kill("c")
    assert api(node, "/api/v1/routes")["silent_nodes"] == ["c"]


def test_a_node_that_starts_learns_the_routes_of_an_offline_owner(cluster):
    cluster.kill("c")
    wait_until(lambda: "peer.down node=c" in cluster.nodes["a"].log(), DEADLINE, "a misses c")
    cluster.kill("b")
    cluster.start("b")
    routes = value(cluster.nodes["a"], "skeinmq_routes", peer="c")
    assert routes > 0
    wait_until(lambda: ("skeinmq_routes", {"peer": "c"}, routes) in Scrape(cluster.nodes["b"]).samples, DEADLINE, "b has the routes of c")
    publisher = cluster.join("b")
    for gateway in range(GATEWAYS):
        publisher.publish(f"fleet/{gateway:02}-199/pump/cmd/stop", qos=1)
    cluster.start("c")
    cluster.wait_whole()
    for gateway in range(GATEWAYS):
        cluster.join("a", f"gateway-{gateway}", lasting=True).take(topic=f"fleet/{gateway:02}-199/pump/cmd/stop")
