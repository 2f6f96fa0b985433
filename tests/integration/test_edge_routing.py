"""Durable devices whose sessions are on other nodes: their edge routes their messages."""

import contextlib
import os
import signal

import mqtt_wire as wire
import pytest
from admin_client import ask
from etcd import LASTING, EtcdCluster
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

ROUTED = "skeinmq_edge_routed_messages_total"
DEVICES = [f"device-{number}" for number in range(12)]


def test_the_edge_routes_and_order_and_counts_hold(tmp_path):
    with contextlib.ExitStack() as stack:
        cluster = EtcdCluster(tmp_path)
        stack.callback(cluster.stop)
        edge = cluster.nodes["a"]

        def connect(client_id):
            return stack.enter_context(contextlib.closing(Client(edge.address, 5).handshake(client_id, clean=False, props=LASTING)))
        backend, devices, sent = connect("backend"), {name: connect(name) for name in DEVICES}, []
        backend.subscribe("fleet/#", qos=1)

        def exchange():
            """The third message of each burst is retained, so it and the fourth go through the owner."""
            burst = [b"%d" % (len(sent) + number) for number in range(4)]
            sent.extend(burst)
            for name, device in devices.items():
                device.send(b"".join(wire.publish(5, f"fleet/{name}", payload, 1, 1 + number, retain=number == 2)
                                     for number, payload in enumerate(burst)))
                assert [backend.take().payload for _ in burst] == burst
                assert [device.expect(wire.PUBACK).packet_id for _ in burst] == [1, 2, 3, 4]
            return value(edge, ROUTED)

        wait_until(lambda: exchange() > len(DEVICES), 2 * DEADLINE, "the edge routes")
        for name in DEVICES:
            wait_until(lambda name=name: ask(edge, f"/api/v1/clients/{name}")[1]["messages_in"] >= len(sent), DEADLINE,
                       "the owner counts what has bypassed it")


def test_a_kick_is_confirmed_only_when_the_edge_has_stopped_routing(tmp_path):
    with contextlib.ExitStack() as stack:
        cluster = EtcdCluster(tmp_path, names=("a", "b"), settings={"cluster.lease_seconds": 30})
        stack.callback(cluster.stop)
        edge, owner = cluster.nodes["a"], cluster.nodes["b"]

        def is_routed(name):
            device = stack.enter_context(contextlib.closing(Client(edge.address, 5).handshake(name, clean=False, props=LASTING)))
            before = value(edge, ROUTED)
            for packet_id in (1, 2, 3):
                device.send(wire.publish(5, "t", b"", 1, packet_id))
                device.expect(wire.PUBACK)
            return value(edge, ROUTED) > before
        first, second, *_ = filter(is_routed, DEVICES)

        assert ask(owner, f"/api/v1/clients/{first}/connection", "DELETE")[0] == 200
        edge.process.send_signal(signal.SIGSTOP)
        stack.callback(edge.process.send_signal, signal.SIGCONT)
        os.waitid(os.P_PID, edge.pid, os.WSTOPPED)
        assert ask(owner, f"/api/v1/clients/{second}/connection", "DELETE")[0] == 503


def test_a_permit_hides_no_prefix_of_another_broker(tmp_path, request):
    cluster = EtcdCluster(tmp_path)
    request.addfinalizer(cluster.stop)
    edge = cluster.nodes["a"]
    for name in DEVICES:
        with contextlib.closing(Client(edge.address, 5).handshake(name, clean=False, props=LASTING)) as device:
            for topic in ("fleet/a", "fleet/a", "$file/5/a"):
                device.publish(topic, qos=1)
            assert "foreign_prefix" in [each["kind"] for each in ask(edge, f"/api/v1/clients/{name}")[1]["problems"]]
