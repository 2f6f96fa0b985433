"""The parts of cluster.py about route replication: how long a node needs to learn routes, and the cost against another build."""

import contextlib
import gc
import itertools
import re
import statistics
import threading
import time
from datetime import datetime

from nodes import Client, Fixed, stopping, wire

NAMES = ("a", "b", "c")
FILTERS_A_CLIENT = 10_000
PAYLOAD = b"x" * 64
numbers = itertools.count()


def subscribe_packets(count):
    return [wire.subscribe(5, 1, [(f"plant/{index % 1000}/device-{index}/state", 0)
                                  for index in range(first, min(first + FILTERS_A_CLIENT, count))])
            for first in range(0, count, FILTERS_A_CLIENT)]


def connect(cluster, node):
    return Client(cluster.nodes[node].address, 5).handshake(f"routes{next(numbers)}")


def subscribe_all(cluster, packets):
    """At node a, one client a packet; returns them when every node has the routes."""
    clients = [connect(cluster, "a") for _ in packets]
    for client, packet in zip(clients, packets):
        client.send(packet)
    for client in clients:
        assert client.receive().kind == wire.SUBACK
    return clients


class Bystander(threading.Thread):
    """Sends a message from one node to another every 5 ms, and notes how long each takes."""

    def __init__(self, cluster, source, target):
        super().__init__(daemon=True)
        self.topic, self.times, self.done = f"bystander/{next(numbers)}", [], threading.Event()
        self.publisher, self.subscriber = connect(cluster, source), connect(cluster, target)
        self.subscriber.subscribe(self.topic)

    def run(self):
        while not self.done.wait(0.005):
            begun = time.perf_counter()
            self.publisher.publish(self.topic, PAYLOAD)
            self.subscriber.take()
            self.times.append(time.perf_counter() - begun)


@contextlib.contextmanager
def bystanders(cluster, ways, what, out):
    watching = {way: Bystander(cluster, *way) for way in ways}
    for each in watching.values():
        each.start()
    yield
    for (source, target), each in watching.items():
        each.done.set()
        each.join()
        out[f"{what}: ms for a message from {source} to {target}"] = {
            "p50": round(statistics.median(each.times) * 1000, 2), "longest": round(max(each.times) * 1000, 1)}


def learn_with(options, binary, out, label=""):
    count = options.routes[-1]
    packets = subscribe_packets(count)
    with stopping(Fixed(NAMES, log="info", shards=options.shards, tls=options.tls, binary=binary)) as cluster:
        what = f"{label}{count:,} new routes at a"
        with bystanders(cluster, [("b", "c"), ("a", "b")], what, out):
            begun = time.monotonic()
            clients = subscribe_all(cluster, packets)
            out[f"{what}: s until b and c have them"] = round(time.monotonic() - begun, 2)
        cluster.nodes.pop("c").discard()
        what = f"{label}c starts and learns {count:,} routes"
        with bystanders(cluster, [("b", "b"), ("a", "b")], what, out):
            cluster.start("c", **{"cluster.join_timeout_ms": 600_000})
            publisher = connect(cluster, "c")
            # Before that its peers wait to dial again, for a time that is partly random.
            linked = max(re.findall(r"^(\S+) INFO peer\.up", cluster.nodes["c"].log(), re.M))
            out[f"{what}: s from its links to its first CONNACK"] = round(time.time() - datetime.fromisoformat(linked).timestamp(), 2)
        assert publisher.publish(f"plant/{(count - 1) % 1000}/device-{count - 1}/state", qos=1).reason == 0
        for name in ("a", "b"):
            assert cluster.nodes[name].log().count("peer.down") == 1, "a link has ended meanwhile"
        for client in clients:
            client.close()


def learn(options, out):
    learn_with(options, options.skeinmqd, out)
    if options.baseline:
        learn_with(options, options.baseline, out, "baseline: ")


class Contender:
    """Three nodes of one build; messages and subscriptions cross from a to b."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.publisher, self.subscriber = connect(cluster, "a"), connect(cluster, "b")
        self.subscriber.subscribe("bench/t")
        self.packet, self.buffer = wire.publish(5, "bench/t", PAYLOAD), bytearray(1 << 20)

    def cross(self, burst):
        self.publisher.socket.sendall(self.packet * burst)
        missing = len(self.packet) * burst
        while missing > 0:
            got = self.subscriber.socket.recv_into(self.buffer)
            if not got:
                raise ConnectionError("the node has closed the subscriber's connection")
            missing -= got

    def cpu_of(self, work):
        before = self.cluster.cpu()
        work()
        return (self.cluster.cpu() - before) * 1e6

    def message(self, burst, count):
        return self.cpu_of(lambda: [self.cross(burst) for _ in range(count)]) / burst / count

    def settle(self):
        """Every node has handled what a's clients have done."""
        with contextlib.closing(connect(self.cluster, "a")) as client:
            client.subscribe("settled")

    def each_millisecond(self, ticks, burst):
        """The CPU of one SUBSCRIBE and so many messages."""
        client = connect(self.cluster, "a")
        packets = [wire.subscribe(5, tick + 1, [(f"beside/{tick}", 0)]) for tick in range(ticks)]

        def work():
            begun = time.perf_counter()
            for tick, packet in enumerate(packets):
                time.sleep(max(0, begun + tick / 1000 - time.perf_counter()))
                client.socket.sendall(packet)
                if burst:
                    self.cross(burst)
            for _ in packets:
                client.read_packet()
        spent = self.cpu_of(work)
        client.disconnect()
        self.settle()
        return spent / ticks

    def message_beside_subscribes(self, ticks=100, burst=256):
        return (self.each_millisecond(ticks, burst) - self.each_millisecond(ticks, 0)) / burst

    def route_in_bulk(self, packets):
        clients = []
        spent = self.cpu_of(lambda: clients.extend(subscribe_all(self.cluster, packets)))
        for client in clients:
            client.disconnect()
        self.settle()
        return spent / len(packets) / FILTERS_A_CLIENT

    def lone_suback(self):
        with contextlib.closing(connect(self.cluster, "a")) as client:
            time.sleep(0.02)  # every thread sleeps again
            begun = time.perf_counter()
            client.subscribe("lone")
            return (time.perf_counter() - begun) * 1000


def against(options, out):
    """The two builds take turns, and which goes first alternates. The ratio is the median of the turns' ratios."""
    packets = subscribe_packets(5 * FILTERS_A_CLIENT)
    rows = (("us of CPU a message, alone", 20, lambda each: each.message(1, 200)),
            ("us of CPU a message, 64 a write", 20, lambda each: each.message(64, 100)),
            ("us of CPU a SUBSCRIBE at 1,000 a second", 2, lambda each: each.each_millisecond(100, 0)),
            ("us of CPU a message beside them, their cost taken off", 8, Contender.message_beside_subscribes),
            ("us of CPU a route in bulk", 2, lambda each: each.route_in_bulk(packets)),
            ("ms until a lone SUBACK", 10, Contender.lone_suback))
    with contextlib.ExitStack() as stack:
        both = [Contender(stack.enter_context(stopping(Fixed(NAMES, log="info", shards=options.shards, tls=options.tls, binary=binary))))
                for binary in (options.skeinmqd, options.baseline)]
        gc.disable()
        stack.callback(gc.enable)
        for what, turns, measure in rows:
            figures = {each: [] for each in both}
            for turn in range(turns * options.rounds):
                for each in both[::1 if turn % 2 else -1]:
                    figures[each].append(measure(each))
            ours, theirs = figures.values()
            out[what] = {"this build": round(statistics.median(ours), 3), "baseline": round(statistics.median(theirs), 3),
                         "ratio": round(statistics.median(one / other for one, other in zip(ours, theirs)), 3)}
