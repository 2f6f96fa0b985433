"""cluster.keep_connections: a durable client with nothing in flight stays connected while its session moves."""

import contextlib
import json
import os
import subprocess

import pytest

import mqtt_wire as wire
from admin_client import ask
from builtin_users import address_for_users
from checked_load.load import Load
from etcd import LASTING
from link_proxy import LinkProxy
from mqtt_client import DEADLINE, Client
from mqtt_wire import PUBLISH
from statefulset import Pods
from support.broker import program, wait_until

pytestmark = pytest.mark.tsan

USER = {"user": "ann", "password": "secret"}


@pytest.fixture
def pods(tmp_path):
    made = Pods(tmp_path, settings={"cluster.keep_connections": True}, shards=2)
    yield made
    made.stop()


def with_access_rules(pods, folder):
    (folder / "password").write_text(USER["password"])
    control = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
    subprocess.run([control, "passwd", "--password-file", folder / "password", folder / "users.txt", "ann"], check=True)
    (folder / "acl.yaml").write_text(json.dumps({"rules": [{"allow": "all", "users": ["ann"], "topics": ["plant/#"]}]}))
    (folder / "config.yaml").write_text(json.dumps({
        "authentication": [{"name": "users", "type": "password_file", "file": str(folder / "users.txt")}],
        "authorization": {"file": str(folder / "acl.yaml")}}))
    pods.arguments = ["--config", str(folder / "config.yaml"), "--listen", "tcp://127.0.0.1:0?name=users&authentication=users"]


def test_connections_follow_their_sessions_with_user_will_and_terms(pods, tmp_path):
    with_access_rules(pods, tmp_path)
    pods.settle(2)
    address = address_for_users(pods.nodes["mq-0"])
    with contextlib.ExitStack() as each:
        publisher = Client(address, 5).handshake("publisher", **USER)
        each.callback(publisher.close)
        publisher.subscribe("plant/gone/+", qos=1)
        devices = []
        for number in range(30):
            version = (3, 4, 5)[number % 3]
            terms = [*LASTING, (wire.MAXIMUM_PACKET_SIZE, 200), (wire.TOPIC_ALIAS_MAXIMUM, 2)] if version == 5 else []
            device = Client(address, version).handshake(
                f"device{number}", clean=False, props=terms, will=wire.will(f"plant/gone/{number}", b"gone", qos=1), **USER)
            each.callback(device.close)
            device.subscribe("plant/news", qos=1)
            devices.append(device)
        # Sessions move from and to the clients' own node, and between the two others.
        for replicas in (3, 2):
            pods.settle(replicas)
            publisher.publish("plant/news", b"x" * 300, qos=1)
            publisher.publish("plant/news", b"small", qos=1)
            for device in devices:
                for payload in [b"small"] if device.version == 5 else [b"x" * 300, b"small"]:
                    device.acknowledge(device.expect(PUBLISH, topic="plant/news", payload=payload, dup=False))
                device.barrier()
        devices[2].publish("elsewhere", b"denied", qos=1, ok=(0x87,))
        publisher.barrier()  # no will has come
        for device in devices:
            device.close()
        wills = []
        for _ in devices:
            wills.append(publisher.expect(PUBLISH))
            publisher.acknowledge(wills[-1])
        assert sorted(will.topic for will in wills) == sorted(f"plant/gone/{number}" for number in range(30))


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [2, 3], ids=["to the client's node", "to any node"])
def test_packets_that_cross_the_move_reach_the_session(pods, replicas):
    leaver = f"mq-{replicas - 1}"
    pods.settle(replicas - 1)
    with contextlib.ExitStack() as each:
        proxy = LinkProxy(pods.ports[leaver])
        each.callback(proxy.stop)
        pods.api.replicas = replicas
        pods.start(leaver, **{"cluster.advertise": f"127.0.0.1:{proxy.port}", "log.level": "debug"})
        pods.settle(replicas)
        watcher = each.enter_context(contextlib.closing(pods.join("mq-0")))
        watcher.subscribe("said/+", "gone/+", qos=0)
        devices = [each.enter_context(contextlib.closing(pods.join("mq-0", f"device{n}", lasting=True, will=wire.will(f"gone/{n}", b""))))
                   for n in range(60)]
        mail = [connection for connection in proxy.connections if connection.protocol == "mail"]
        for connection in mail:
            connection.stall()
        for n, device in enumerate(devices):
            device.send(wire.publish(5, f"said/{n}"))
            if n % 2:  # the session ends with it, which shows that it was read
                device.send(wire.disconnect(5, 0, [(wire.SESSION_EXPIRY, 0)]))
                device.close()
        pods.nodes[leaver].process.terminate()
        pods.wait_log(leaver, "partition.moving")
        for connection in mail:
            connection.flowing.set()
        assert sorted(watcher.expect(PUBLISH).topic for _ in devices) == sorted(f"said/{n}" for n in range(60))
        pods.nodes[leaver].process.wait(4 * DEADLINE)
        pods.end(leaver)
        # The proxy keeps the leaver's port open, as a sidecar does.
        wait_until(lambda: any('why="it was stopped"' in pod.log() for pod in pods.nodes.values()), DEADLINE, "the leaver is evicted")
        for n in range(1, 60, 2):
            wait_until(lambda n=n: ask(pods.nodes["mq-0"], f"/api/v1/clients/device{n}")[0] != 200, DEADLINE, f"device{n} has left")
        for device in devices[::2]:
            device.barrier()
        watcher.barrier()  # no will has come


def test_a_client_with_a_message_in_flight_is_disconnected_and_nothing_is_lost(pods):
    pods.settle(1)
    slow = [pods.join("mq-0", f"slow{number}", lasting=True) for number in range(20)]
    for client in slow:
        client.subscribe("t", qos=1)
    pods.join("mq-0").publish("t", b"unacknowledged", qos=1)
    for client in slow:
        client.expect(PUBLISH)
    load = Load(pods, publishers=2, subscribers=8)
    pods.settle(2)
    answers = []
    for client in slow:
        with contextlib.suppress(OSError):
            client.send(wire.pingreq())
        answers.append(client.receive())
        client.close()
    assert {answer is not None and answer.kind == wire.PINGRESP for answer in answers} == {True, False}  # some sessions stay
    load.progress(5)
    pods.end("mq-0")
    load.progress(5)
    load.finish()
