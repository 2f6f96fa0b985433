"""A replayed dead letter replaces no newer retained state (docs/connectors.md)."""

import base64
import contextlib

import pytest
from admin_document import api
from builtin_users import start_node
from connectors import Cluster, Site, says, wait_for
from republish_rules import listener, rule
from tenants import Tenant, config_of

pytestmark = pytest.mark.asan

# What is published on each topic, and what is retained after the replay. Each "bad" becomes a dead letter.
HISTORIES = {"newer": [b"bad", b"30"], "deleted": [b"bad", b""], "only": [b"bad"], "last": [b"10", b"bad"],
             "three": [b"bad1", b"bad2", b"bad3"]}
NEWEST = {name: payloads[-1] for name, payloads in HISTORIES.items() if payloads[-1]}
LETTERS, OTHERS = 7, 3
MENDED = "SELECT replace(topic, 'in/', 'out/') AS topic, 1 AS retain FROM messages"
BROKEN = MENDED.replace("1 AS", "iif(as_text() GLOB 'bad*', NULL, 1) AS")
CHECKS = [{"name": "c", "topics": ["in/+"], "require": "as_text() NOT GLOB 'bad*'"}]


def publish_histories(client, node, retain=True):
    """In rounds, because the order of two messages within one millisecond may be unknown."""
    for turn in range(3):
        for name, payloads in HISTORIES.items():
            if turn < len(payloads):
                client.publish(f"in/{name}", payloads[turn], 1, retain=retain)
        wait_for(node, "r", dead_letters=(4, 6, LETTERS)[turn], queued_messages=0)


def retained_by(node, root):
    messages = api(node, "/api/v1/retained", filter=root + "/+")["messages"]
    return {each["topic"].split("/")[-1]: base64.b64decode(each["payload_base64"]) for each in messages}


def replay(node, **wanted):
    api(node, "/api/v1/connectors/r/dead/replay", "POST")
    wait_for(node, "r", **wanted)


def define(node, select, **fields):
    api(node, "/api/v1/definitions/connectors/r", "PUT", rule(select, **fields))
    wait_for(node, "r", state="running", select=select)


@pytest.mark.parametrize(("retain", "restart"), [(True, False), (False, False), (True, True), (False, True)])
def test_a_rule(tmp_path, retain, restart):
    with Site(tmp_path, rule(BROKEN)) as site:
        publish_histories(site.guest(), site.running, retain)
        site.reconfigure(rule(MENDED))
        if restart:
            site.again("stop")
        replay(site.running, sent=LETTERS)
        deletions_are_unknown = restart and not retain
        assert retained_by(site.running, "out") == ({"newer": b"30", "last": b"bad"} if deletions_are_unknown else NEWEST)
        site.wait(last_notice=says("not retained"))


@pytest.mark.parametrize(("topic", "payload", "wanted"), [("out/1", b"2", {"1": b"2"}), ("out/1", b"", {}), ("in/1", b"skip", {})])
def test_a_newer_message_that_made_no_result_counts_too(tmp_path, topic, payload, wanted):
    with Site(tmp_path, rule(BROKEN + " WHERE as_text() <> 'skip'")) as site:
        backend = listener(site, "out/1")
        site.guest().publish("in/1", b"bad", 1, retain=True)
        site.wait(dead_letters=1)
        site.guest().publish(topic, payload, 1, retain=True)
        site.wait(filtered=int(topic == "in/1"))
        site.reconfigure(rule(MENDED))
        replay(site.running, sent=1)
        while backend.take().payload != b"bad":
            pass
        assert retained_by(site.running, "out") == wanted


def test_a_newer_result_that_is_still_under_way(tmp_path):
    with Site(tmp_path, rule(BROKEN)) as site:
        site.guest().publish("in/1", b"bad", 1)
        site.wait(dead_letters=1)
        site.reconfigure(rule(MENDED))
        site.control("connectors", "pause", "r")
        site.guest().publish("in/1", b"30", 1)
        replay(site.running, queued_messages=2)
        site.control("connectors", "resume", "r")
        site.wait(sent=2)
        assert retained_by(site.running, "out") == {"1": b"30"}


@pytest.mark.parametrize("way", ["in", "out"])
def test_a_bridge(tmp_path, way):
    with Site(tmp_path / "far", checks=CHECKS if way == "out" else []) as far, \
            Site(tmp_path / "near", {"name": "r", "type": "mqtt", "url": far.url, "client_id": "near", "topics": [f"in/# {way} 1"]},
                 checks=CHECKS if way == "in" else []) as near:
        source, destination = (far, near) if way == "in" else (near, far)
        near.wait(state="running")
        publish_histories(source.guest(), near.running)
        destination.config = {}
        destination.reconfigure(*destination.connectors)
        replay(near.running, **{"received" if way == "in" else "sent": LETTERS + OTHERS})
        assert retained_by(destination.running, "in") == NEWEST


def test_a_rule_for_tenants(tmp_path):
    fields = {"from": ["tenants/+/in/+"], "publish_to": ["tenants/+/out/+"]}
    with start_node(tmp_path, config_of()) as node:
        device = Tenant(node, "acme").join()
        define(node, BROKEN, **fields)
        publish_histories(device, node)
        define(node, MENDED, **fields)
        replay(node, sent=LETTERS)
        assert retained_by(node, "tenants/acme/out") == NEWEST


def test_a_rule_that_has_moved_to_another_node(tmp_path):
    with contextlib.closing(Cluster(tmp_path / "cluster")) as cluster:
        cluster.wait_balanced()
        define(cluster.nodes["a"], BROKEN)
        owner = wait_for(cluster.nodes["a"], "r", state="running")["node"]
        node = cluster.nodes[other := "b" if owner == "a" else "a"]
        publish_histories(cluster.join(other), node)
        cluster.drain(owner)
        define(node, MENDED)
        replay(node, sent=LETTERS)
        assert retained_by(node, "out") == NEWEST
