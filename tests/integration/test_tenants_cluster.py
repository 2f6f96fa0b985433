"""Tenants in a cluster: relayed clients, hand-overs, and a deletion during a failover."""

import contextlib

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from authenticators import Server
from builtin_users import (BAD_PASSWORD, NOT_AUTHORIZED, address_for_users, answer_to, cluster_of, ctl, log_in, wait_for_users)
from mqtt_client import DEADLINE
from statefulset import Pods
from support.broker import wait_until
from support.metrics import value
from tenants import Tenant, back_end, burst, config_of, gets_nothing

pytestmark = pytest.mark.release

IDS = [f"pump-{number}" for number in range(12)]


def test_relayed_and_kept_connections_stay_in_their_tenant_and_no_queue_is_cut(tmp_path):
    with cluster_of("etcd", tmp_path, **{"cluster.keep_connections": True}) as cluster:
        edge = cluster.nodes["a"]
        acme, zeta, full = (Tenant(edge, name, cluster.devices["a"]) for name in ("acme", "zeta", "full"))
        pumps, spy, backend = [acme.join(name, lasting=True) for name in IDS], zeta.join(IDS[0], lasting=True), back_end(edge)
        spy.subscribe("#", qos=1)
        backend.subscribe("tenants/+/tenants/#", qos=1)
        for pump, name in zip(pumps, IDS):
            pump.subscribe("down")
            full.leave_queue(name, "t")
        burst(full.join(), [("t", b"x" * 1000)] * 10)
        queued = sum(client["queued_bytes"] for client in api(edge, "/api/v1/clients", prefix="$tenant/full:")["clients"])
        wait_until(lambda: full.figure("queued_bytes") == queued > 120_000, DEADLINE, "all of the queues are counted")
        full.set(max_queued_bytes=int(max(value(node, "skeinmq_tenant_queued_bytes", tenant="full") for node in cluster.nodes.values())))
        acme.set(max_connections=1)
        for leaving in (None, "b", "c"):
            if leaving:
                cluster.drain(leaving)
            for pump in pumps * 3:  # after its first message, a client has a permit for its edge
                pump.send(wire.publish(5, "tenants/zeta/t", b"x", 1, 1))
                backend.take(topic="tenants/acme/tenants/zeta/t")
                pump.expect(wire.PUBACK)
            backend.publish("tenants/acme/down")
            for pump in pumps:
                pump.take(topic="down")
            gets_nothing(spy)
        assert acme.figure("connections") == len(IDS)
        for name in IDS:
            client = full.join(name, lasting=True)
            assert [client.take().topic for _ in range(10)] == ["t"] * 10


def test_the_edge_routes_a_tenants_messages_until_the_tenant_has_a_rate(tmp_path):
    with cluster_of("etcd", tmp_path) as cluster:
        edge = cluster.nodes["a"]
        acme, backend, sent = Tenant(edge, "acme", cluster.devices["a"]), back_end(edge), []
        pumps = [acme.join(name, lasting=True) for name in IDS]
        backend.subscribe("#")

        def routed_of_a_round():
            before = value(edge, "skeinmq_edge_routed_messages_total")
            for pump in pumps:
                pump.publish("t", qos=1, props=[(wire.RESPONSE_TOPIC, "reply")])
                sent.append(backend.take(topic="tenants/acme/t"))
                assert wire.value_of(sent[-1], wire.RESPONSE_TOPIC) == "tenants/acme/reply"
            return value(edge, "skeinmq_edge_routed_messages_total") - before

        wait_until(lambda: routed_of_a_round() == value(edge, "skeinmq_relayed_connections") > 0, DEADLINE, "the edge routes")
        wait_until(lambda: acme.figure("messages_received") == len(sent), DEADLINE, "each message counts once")
        acme.set(publish_rate=1000)
        wait_until(lambda: routed_of_a_round() + routed_of_a_round() == 0, DEADLINE, "the owner counts the rate")


def test_the_first_tenant_ends_relayed_logins_whose_tenant_was_ignored(tmp_path):
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(contextlib.closing(Server(lambda _: (200, {"result": "allow", "tenant": "acme"}))))
        (config := tmp_path / "config.yaml").write_text(config_of(authentication=[{"name": "web", "type": "http", "url": server.url}]))
        pods = Pods(tmp_path, shards=2)
        stack.callback(pods.stop)
        pods.arguments = ["--config", str(config), "--listen", "tcp://127.0.0.1:0?name=users&authentication=web"]
        pods.settle(2)
        edge, will = pods.nodes["mq-0"], wire.will("tenants/acme/gone", b"x", 1)
        (backend := back_end(edge)).subscribe("#", qos=1)
        pumps = [log_in(address_for_users(edge), "ann", "secret", name, lasting=True, will=will) for name in IDS]
        assert len({client["owner"] for client in api(edge, "/api/v1/clients")["clients"]}) > 1
        wait_until(lambda: ask(edge, "/api/v1/tenants/acme", "PUT", "{}")[0] == 200, DEADLINE, "the catalog has an owner")
        for pump in pumps:
            pump.expect_closed(NOT_AUTHORIZED)
        gets_nothing(backend)


@pytest.mark.parametrize("victim", ["a", pytest.param("b", marks=pytest.mark.long), pytest.param("c", marks=pytest.mark.long)])
def test_a_tenant_that_is_deleted_during_a_failover_is_empty_when_it_is_made_again(tmp_path, victim):
    with cluster_of("etcd", tmp_path) as cluster:
        survivor = "b" if victim == "a" else "a"
        node, door = cluster.nodes[survivor], cluster.devices[survivor]
        old, zeta = Tenant(node, "acme", door), Tenant(node, "acme2", door)
        for tenant in (old, zeta):
            for name in IDS:
                tenant.leave_queue(name, "#")
            burst(tenant.join(), [(name, b"old") for name in IDS], retain=True)
        _held = [log_in(address, *old.login[1:], f"{name}{number}", lasting=number < 2, will=wire.will("will", b"old", 1, True))
                 for name, address in cluster.devices.items() for number in range(4)]
        cluster.kill(victim)
        ctl(node, "tenants", "delete", "acme")
        wait_for_users(node)
        new = Tenant(node, "acme", door)
        cluster.start(victim)
        cluster.wait_balanced()
        wait_until(lambda: all(value(each, "skeinmq_retained_messages") == len(IDS) for each in cluster.nodes.values()), DEADLINE,
                   "each node has only the other tenant's retained messages")
        wait_for_users(cluster.nodes[victim])
        assert answer_to(*old.login) == BAD_PASSWORD
        assert [new.figure(name) for name in ("sessions", "queued_bytes", "retained_bytes", "messages_received")] == [0] * 4
        for number, name in enumerate(IDS):
            with contextlib.closing(log_in(cluster.devices["abc"[number % 3]], *new.login[1:], name, lasting=True)) as client:
                assert not client.session_present
                client.subscribe("#")
                gets_nothing(client)
            zeta.join(name, lasting=True).take(payload=b"old")


def test_a_deletion_waits_for_an_offline_node_and_a_node_with_another_root_is_refused(tmp_path):
    with cluster_of("fixed", tmp_path) as cluster:
        owner = api(cluster.nodes["a"], "/api/v1/partitions")["partitions"][0]["node"]  # of the catalog
        node, victim = cluster.nodes[owner], "b" if owner == "a" else "a"
        acme = Tenant(node, "acme", cluster.devices[owner])
        for name in IDS:
            acme.leave_queue(name, "#")
        cluster.nodes[victim].stop()
        assert not api(node, "/api/v1/tenants/acme", "DELETE", status=202)["deleted"]
        assert "being deleted" in api(node, "/api/v1/tenants/acme", "PUT", {}, status=409)["error"]
        cluster.start(victim, **{"tenants.root": "other"})
        wait_until(lambda: "tenants.root '" in node.log() + cluster.nodes[victim].log(), DEADLINE, "the link is refused")
        cluster.nodes[victim].stop()
        cluster.start(victim)
        ctl(cluster.nodes[victim], "tenants", "delete", "acme")
        assert api(node, "/api/v1/clients", prefix="$tenant/")["clients"] == []


@pytest.mark.long
def test_a_deletion_waits_for_offline_partitions(tmp_path):
    with cluster_of("etcd", tmp_path, **{"cluster.copies": 1}) as cluster:
        owner = api(cluster.nodes["a"], "/api/v1/partitions")["partitions"][0]["node"]
        node, victim = cluster.nodes[owner], "b" if owner == "a" else "a"
        acme = Tenant(node, "acme", cluster.devices[owner])
        for name in IDS:
            acme.leave_queue(name, "#")
        cluster.kill(victim)
        wait_until(lambda: "offline" in ask(node, "/api/v1/tenants/acme", "DELETE")[1].get("waits_for", ""), DEADLINE, "it waits")
        cluster.start(victim)
        ctl(node, "tenants", "delete", "acme")
        assert api(node, "/api/v1/clients", prefix="$tenant/")["clients"] == []
