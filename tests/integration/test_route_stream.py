"""Routes travel over gRPC, in one order with the mail: two real nodes of two shards each, with a proxy between them."""

import pytest

import mqtt_wire as wire
from fixed_cluster import Cluster
from link_proxy import LinkProxy
from mqtt_client import DEADLINE
from support.broker import sanitized, wait_until
from support.metrics import Scrape, wait_value

pytestmark = [pytest.mark.release, pytest.mark.tsan]

SLOWED_SECONDS = 0.05


class ProxiedPair(Cluster):
    """Node a opens every connection of the link, and reaches b through the proxy."""

    def __init__(self, folder):
        self.proxy = None
        super().__init__(folder, names=("a", "b"))

    @property
    def peers(self):
        self.proxy = self.proxy or LinkProxy(self.ports["b"])
        return f"a=127.0.0.1:{self.ports['a']},b=127.0.0.1:{self.proxy.port}"

    def links(self):
        return self.nodes["a"].log().count("peer.up node=b")

    def wait_new_link(self, before):
        wait_until(lambda: self.links() > before, DEADLINE, "the nodes link again")
        self.wait_whole()

    def stop(self):
        try:
            super().stop()
        finally:
            self.proxy.stop()


@pytest.fixture
def start_pair(tmp_path):
    started = []

    def start():
        started.append(ProxiedPair(tmp_path))
        return started[-1]

    yield start
    for each in started:
        each.stop()


@pytest.fixture
def pair(start_pair):
    return start_pair()


def assert_requests_are_answered(pair, name, rounds):
    """From each node to the other. Client ids spread over both shards. The publish before the SUBSCRIBE opens the mail to the
    responder's shard first, which need not be the shard that gets the route."""
    for here, there in (("a", "b"), ("b", "a")):
        askers = [pair.join(here, client_id) for client_id in pair.ids(f"{name}{here}q", 6)]
        responders = [pair.join(there, client_id) for client_id in pair.ids(f"{name}{here}r", 6)]
        for number, responder in enumerate(responders):
            responder.subscribe(f"{name}/{here}/request/{number}")
        for turn in range(rounds):
            asker, responder = askers[turn % 6], responders[turn * 5 // 4 % 6]
            request, answer = f"{name}/{here}/request/{responders.index(responder)}", f"{name}/{here}/answer/{turn}"
            asker.send(wire.publish(5, request, b"before"), wire.subscribe(5, 1, [(answer, 0)]), wire.publish(5, request, answer.encode()))
            assert responder.take().payload == b"before"
            assert responder.publish(responder.take().payload.decode(), b"answer", qos=1).reason == 0, "its node has the route"
            asker.expect_suback()
            assert asker.take(topic=answer).payload == b"answer"


def subscribe_many(pair, node, name, count):
    """A client for each thousand filters; returns the last."""
    for first in range(0, count, 1000):
        client = pair.join(node)
        client.subscribe(*(f"{name}/{'x' * 200}/{number}" for number in range(first, first + 1000)))
    return client


def test_a_new_filter_is_on_the_grpc_connection_and_on_no_other(pair, name):
    for here, there in (("a", "b"), ("b", "a")):
        for number, client_id in enumerate(pair.ids(name + here, 6)):
            subscriber = pair.join(here, client_id)
            subscriber.subscribe(f"{name}/{here}{number}/+")
            pair.join(there).publish(f"{name}/{here}{number}/x", f"{name} payload".encode())
            subscriber.take()
            carriers = [each for each in pair.proxy.connections if each.carried(f"{name}/{here}{number}/+")]
            assert [each.protocol for each in carriers] == ["grpc"]
            assert carriers == pair.proxy.route_streams()[-1:]
    assert pair.proxy.protocols_that_carried(f"{name} payload") == {"mail"}


@pytest.mark.slow
@pytest.mark.parametrize("slowed", ["grpc", "mail"])
def test_no_answer_is_lost_when_one_kind_of_connection_is_slow(pair, name, slowed):
    pair.proxy.delays[slowed] = SLOWED_SECONDS
    assert_requests_are_answered(pair, name, rounds=12)


def test_suback_means_that_the_other_node_has_the_route(pair, name):
    pair.proxy.delays["grpc"] = SLOWED_SECONDS
    subscriber, publisher = pair.join("a"), pair.join("b")
    for number in range(5):
        subscriber.subscribe(f"{name}/{number}")
        assert publisher.publish(f"{name}/{number}", qos=1).reason == 0
        subscriber.take()


@pytest.mark.slow
def test_a_whole_table_travels_in_pieces_and_apart_from_the_pings(pair, name):
    count = 4_000 if sanitized() else 30_000
    subscriber = subscribe_many(pair, "a", name, count)
    pair.kill("b")
    pair.start("b")
    pair.wait_whole()
    pair.join("b").publish(f"{name}/{'x' * 200}/{count - 1}", b"last")
    assert subscriber.take().payload == b"last"
    wait_value(pair.nodes["b"], "skeinmq_routes", count, DEADLINE, peer="a")
    stream = pair.proxy.route_streams()[-1]
    assert sum(stream.message_sizes()) > 24 * count  # most routes travel as keys
    assert max(stream.message_sizes()) < 400_000
    assert not stream.calls("Link")
    assert pair.proxy.protocols_that_carried(f"{name}/{'x' * 200}/0") == {"grpc"}


@pytest.mark.parametrize("fault", ["cut", "stall"])
def test_a_link_ends_with_its_route_stream_and_the_next_has_all_routes(pair, name, fault):
    subscriber, links = pair.join("a"), pair.links()
    subscriber.subscribe(f"{name}/before")
    getattr(pair.proxy.route_streams()[-1], fault)()
    subscriber.subscribe(f"{name}/meanwhile")
    pair.wait_new_link(links)
    subscriber.subscribe(f"{name}/after")
    wait_value(pair.nodes["b"], "skeinmq_routes", 3, DEADLINE, peer="a")
    publisher = pair.join("b")
    for when in ("before", "meanwhile", "after"):
        publisher.publish(f"{name}/{when}")
        subscriber.take(topic=f"{name}/{when}")


@pytest.mark.slow
@pytest.mark.parametrize("node", ["a", "b"])
def test_a_node_stops_while_its_routes_cannot_leave(pair, name, node):
    before, clients = (2_000, 2) if sanitized() else (20_000, 20)
    subscribe_many(pair, node, name, before)  # gRPC's window grows
    subscribers = [pair.join(node) for _ in range(clients)]
    pair.proxy.route_streams()[-1].stall()
    for index, subscriber in enumerate(subscribers):
        subscriber.send(wire.subscribe(5, 1, [(f"{name}/{index}/{number}/{'y' * 4000}", 0) for number in range(200)]))
    wait_value(pair.nodes[node], "skeinmq_subscriptions", before + 200 * clients, DEADLINE)
    pair.nodes.pop(node).stop()


def test_delivery_latency_includes_the_way_from_another_node(pair, name):
    subscriber, publisher = pair.join("b"), pair.join("a")
    subscriber.subscribe(name)
    pair.proxy.delays["mail"] = 0.2

    def timed():
        publisher.publish(name, b"x")
        subscriber.take()
        scrape = Scrape(pair.nodes["b"])
        count = scrape("skeinmq_publish_deliver_seconds_count", qos=0)
        return count >= 3 and scrape("skeinmq_publish_deliver_seconds_sum", qos=0) / count
    assert 0.1 < wait_until(timed, DEADLINE, "b has timed messages of a") < DEADLINE
