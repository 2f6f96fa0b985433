"""Requests by HTTP in a cluster whose nodes fail, and what waiting requests cost."""

import asyncio
import collections
import contextlib
import json
import random
import select

import mqtt_wire as wire
import pytest
from admin_document import api
from etcd import LASTING, EtcdCluster
from http_callers import Caller, reply_to
from mqtt_client import DEADLINE, Client
from support.broker import Broker, free_port, wait_until

pytestmark = pytest.mark.release


class WebCluster(EtcdCluster):
    """`web[name]` is the port of a node's HTTP listener. It and `mqtt[name]` stay over restarts."""

    def __init__(self, folder):
        self.web, self.mqtt = ({name: free_port() for name in "abc"} for _ in range(2))
        super().__init__(folder, settings={"cluster.replace_after": "1h"})

    def start(self, name, node_id=None, shards=2, **settings):
        self.arguments = ["--listen", f"http://127.0.0.1:{self.web[name]}?name=web",
                          "--listen", f"tcp://127.0.0.1:{self.mqtt[name]}?name=devices"]
        super().start(name, node_id, shards, **settings)


@pytest.fixture
def cluster(tmp_path):
    made = WebCluster(tmp_path)
    try:
        yield made
    finally:
        made.stop()


def test_a_request_survives_the_failover_of_its_devices_session(cluster):
    device = cluster.join("a", "pump", lasting=True)
    device.subscribe("pump/in", qos=1)
    device.disconnect()
    owner = api(cluster.nodes["a"], "/api/v1/clients/pump")["owner"]
    asked, other = (name for name in "abc" if name != owner)
    with Caller(cluster.web[asked]) as caller:
        caller.send("pump/in?reply=pump/out&timeout=5m")
        wait_until(lambda: api(cluster.nodes[asked], "/api/v1/pending", filter="pump/in")["waiting"], DEADLINE, "the request is stored")
        cluster.kill(owner)

        def returned():
            client = Client(cluster.nodes[other].address, 5)
            client.send(wire.connect(5, "pump", clean=False, props=LASTING))
            connack = client.receive()
            return client if connack and connack.reason == 0 else client.close()
        with contextlib.closing(wait_until(returned, 2 * DEADLINE, "the device is back")) as device:
            reply_to(device, device.take(), b"83")
            assert caller.answer().body == b"83"


def test_each_node_reads_what_another_has_just_retained(cluster):
    with Caller(cluster.web["a"]) as writer, Caller(cluster.web["b"]) as second, Caller(cluster.web["c"]) as third:
        for value in (b"%d" % number for number in range(50)):
            assert writer.post("pump/state?retain=true", value).status == 202
            assert [reader.get("pump/state").body for reader in (second, third)] == [value, value]


@pytest.mark.parametrize("step", ["stop", "drain", "rebalance"])
def test_a_planned_step_lets_waiting_requests_finish(cluster, step):
    node = cluster.nodes["a"]
    cluster.wait_balanced()
    with contextlib.ExitStack() as stack:
        device = stack.enter_context(contextlib.closing(cluster.join("a", "pump")))
        device.subscribe("in", qos=1)
        callers, requests = [stack.enter_context(Caller(cluster.web["a"])) for _ in range(120)], []
        for number, caller in enumerate(callers):
            if number % 2:
                caller.send("in?reply=out&timeout=5m", b"%d" % number)
                requests.append(device.take())
            else:
                assert caller.post("nobody").status == 202
        if step == "stop":
            node.process.terminate()
        else:
            api(node, f"/api/v1/cluster/{step}", "POST", status=202)
        idle = [caller.connection.sock for caller in callers[::2]]
        assert select.select(idle, [], [], 3 * DEADLINE)[0], "the step closes idle connections"
        if step == "rebalance":  # it may have picked the device
            device = stack.enter_context(contextlib.closing(cluster.join("b")))
        for request in requests:
            reply_to(device, request, request.payload)
        answers = [caller.answer() for caller in callers[1::2]]
        assert [answer.body for answer in answers] == [request.payload for request in requests]
        assert any(answer.headers["Connection"] == "close" for answer in answers)
    if step == "stop":
        cluster.drain("a")


async def read_packet(reader, version):
    first, size, shift = (await reader.readexactly(1))[0], 0, 0
    while (byte := (await reader.readexactly(1))[0]) >= 128:
        size, shift = size | (byte & 127) << shift, shift + 7
    return wire.decode(version, first, await reader.readexactly(size | byte << shift))


async def echo(ports, number):
    """A durable device, of MQTT 5 if its number is odd. It replies with the request and its number."""
    version = 4 + number % 2
    while True:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection("127.0.0.1", random.choice(ports))
            with contextlib.closing(writer):
                writer.write(wire.connect(version, f"device-{number}", clean=False, props=LASTING if version == 5 else [])
                             + wire.subscribe(version, 1, [(f"in/{number}", wire.options(1))]))
                while True:
                    got = await read_packet(reader, version)
                    if got.kind == wire.PUBLISH:
                        reply = json.dumps({**json.loads(got.payload), "device": number}).encode()
                        props = [each for each in got.props if each[0] == wire.CORRELATION_DATA]
                        writer.write(wire.publish(version, f"out/{number}", reply, 1, got.packet_id, props=props)
                                     + wire.ack(version, wire.PUBACK, got.packet_id))
        await asyncio.sleep(0.5)


async def post(reader, writer, target, body):
    writer.write(b"POST /topics/%s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (target.encode(), len(body), body))
    head = await reader.readuntil(b"\r\n\r\n")
    return int(head[9:12]), await reader.readexactly(int(head.split(b"Content-Length: ")[1].split(b"\r")[0]))


async def call(ports, devices, statuses):
    while True:
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection("127.0.0.1", random.choice(ports))
            with contextlib.closing(writer):
                while True:
                    number, request = random.randrange(devices), {"id": random.getrandbits(50)}
                    target = f"in/{number}?reply=out/{number}&timeout=3s" + ("" if number % 2 else "&match=id")
                    status, body = await post(reader, writer, target, json.dumps(request).encode())
                    statuses["wrong" if status == 200 and json.loads(body) != {**request, "device": number} else status] += 1
                    await asyncio.sleep(0.2)
        await asyncio.sleep(0.5)


@pytest.mark.parametrize("callers, devices, kills", [(10, 6, 0), pytest.param(100, 1000, 10, marks=pytest.mark.long)])
def test_no_reply_reaches_the_wrong_caller(cluster, callers, devices, kills):
    statuses = collections.Counter()

    def replied(more):
        wanted = statuses[200] + more
        wait_until(lambda: statuses[200] >= wanted, 4 * DEADLINE, "callers get replies")

    def disturb():
        replied(10 * callers)
        for turn in range(kills):
            name = "abc"[turn % 3]
            cluster.kill(name)
            replied(2 * callers)
            cluster.start(name)
            cluster.wait_balanced()
            replied(2 * callers)

    async def run():
        tasks = [asyncio.create_task(echo(list(cluster.mqtt.values()), number)) for number in range(devices)]
        tasks += [asyncio.create_task(call(list(cluster.web.values()), devices, statuses)) for _ in range(callers)]
        await asyncio.to_thread(disturb)
        for task in tasks:
            assert not task.done(), task.exception()
    asyncio.run(run())
    print(statuses)
    refusals = {429} if kills else set()  # docs/guarantees.md: a node that starts while sessions are unavailable can answer 0x97
    assert set(statuses) <= {200, 404, 503, 504} | refusals


@pytest.mark.long
def test_a_waiting_request_takes_little_memory():
    port, count = free_port(), 10_000
    with Broker.start(shards=2, arguments=["--listen", f"http://127.0.0.1:{port}"]) as node, contextlib.ExitStack() as callers, \
            contextlib.closing(Client(node.address, 5)) as device:
        device.handshake().subscribe("in/+")
        before = node.resident_bytes()
        for number in range(count):
            callers.enter_context(Caller(port)).send(f"in/{number}?reply=out/{number}&timeout=5m")
            device.take()
        each = (node.resident_bytes() - before) // count
        print(each, "bytes a request")
        assert each <= 4096
