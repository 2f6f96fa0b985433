"""The checker's exceptions for an outbox rest on the nodes' record, so that record must name no more than what waited there."""

import contextlib

import pytest
from admin_client import ask
from checked_load.payload import make_payload
from nodes import Nodes
from stores import wait_evicted


@pytest.fixture
def nodes(tmp_path):
    """With one copy, a partition is offline as soon as its node is."""
    with Nodes.on_own_network(tmp_path, "abc", members=1, settings={"cluster.copies": 1, "limits.hold_ms": 2000}) as made:
        yield made


def make_session_on(nodes, name):
    """Returns the client id of a durable session that the node owns."""
    for client_id in (f"{name}{number}" for number in range(100)):
        client = nodes.join(name, client_id, lasting=True)
        with nodes.hosts[name].entered():
            owner = ask(nodes.nodes[name], f"/api/v1/clients/{client_id}")[1]["owner"]
        client.disconnect()
        if owner == name:
            return client_id
    raise AssertionError(f"{name} owns none of the client ids")


def test_a_message_from_an_outbox_reaches_a_later_session_and_only_that_is_recorded(nodes):
    late, served = make_session_on(nodes, "a"), make_session_on(nodes, "c")
    for client_id in (late, served):
        client = nodes.join("c", client_id, lasting=True)
        client.subscribe("t", qos=1)
        client.disconnect()
    with contextlib.closing(nodes.join("b")) as publisher:
        publisher.publish("t", make_payload("p", 1, 100), qos=1)
        nodes.kill("a")
        wait_evicted(nodes, "a")
        publisher.publish("t", make_payload("p", 2, 100), qos=1)
    nodes.kill("b")
    nodes.start("a")
    nodes.wait_active("a")
    wait_evicted(nodes, "b")

    nodes.join("a", late).disconnect()  # a clean start
    with contextlib.closing(nodes.join("a", late, lasting=True)) as client:
        client.subscribe("t", qos=1)
        nodes.start("b")
        client.take(payload=make_payload("p", 2, 100))
    assert {each for each in nodes.in_outbox() if each[0] in (late, served)} == {(late, "p", 2)}
