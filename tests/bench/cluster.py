#!/usr/bin/python3
"""What a cluster costs, gains and how long it takes: crossings, throughput, scaling, kill -9, routes, hand-over, joining.

    tests/bench/cluster.py --bench .../skeinmq-bench --skeinmqd .../skeinmqd [--quick] [--parts latency,cpu,...] [--json FILE]

All nodes run on this machine over loopback. Parts:

    crossing    what a message costs all nodes on one node, over one link, and with both clients away from the owners of their ids; alone
                (with its latency) and 64 a write. The places take turns, so that the multiples of one node's hardly depend on the day
    throughput  one node and three nodes, both on core 0, the generator on core 1; clients placed independently, all at one pace
    scaling     the throughput of N nodes, each held to the same small share of a core, against one such node (see scaling.py)
    copies      durable messages with two copies against one, in turns: CPU, throughput, time to the PUBACK
    failover    a process is killed, a machine falls silent: until its sessions are served by others
    fleet       the same with a million sessions
    routes      so many subscriptions at one node: until all SUBACKs are there, so until every node has them; memory a route
    learn       a million routes reach running nodes, then a node that starts: how long it takes, and what other clients notice meanwhile
    against     with --baseline: CPU a message, also beside SUBSCRIBEs, CPU a route and a lone SUBACK, in turns with that build
    handover    SIGTERM with a million queued messages; how often a rolling restart disconnects a client
    join        a third node joins: until it serves clients with all routes, until it has all retained messages

Prints a table and one JSON object. Everything it starts it ends, by process id.
"""

import argparse
import contextlib
import json
import operator
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import time

import failover
import plot
import route_costs
import scaling
from nodes import SECONDS, Client, Fixed, stopping, wait_until, wire, with_etcd

NAMES = ("a", "b", "c")


def percentiles(values, scale=1.0):
    ordered = sorted(values)
    return {"p50": round(ordered[len(ordered) // 2] * scale, 3), "p99": round(ordered[int(len(ordered) * 0.99)] * scale, 3)}


class Pair:
    """A publisher and a subscriber of one topic. Where: as in PLACES."""

    def __init__(self, cluster, where, qos):
        at, owner, sub_at, sub_owner, relayed = where
        name = "".join(where) + str(qos)
        self.qos, self.topic = qos, f"bench/{name}"
        self.subscriber = Client(cluster.nodes[sub_at].address, 4).handshake(
            cluster.id_of(sub_owner, f"sub-{name}-"), clean="s" not in relayed)
        self.subscriber.subscribe(self.topic, qos=qos)
        self.publisher = Client(cluster.nodes[at].address, 4).handshake(cluster.id_of(owner, f"pub-{name}-"), clean="p" not in relayed)
        self.packet = wire.publish(4, self.topic, b"x" * 64, qos, 1)
        self.inbound, self.outbound = self.subscriber.socket, self.publisher.socket
        for each in (self.inbound, self.outbound):
            each.settimeout(60)

    def close(self):
        self.subscriber.close()
        self.publisher.close()

    def send(self, count):
        """Sends so many at once, waits until all have come, and finishes them. Returns the seconds until the last had come."""
        begun = time.perf_counter()
        self.outbound.sendall(self.packet * count if not self.qos else b"".join(
            wire.publish(4, self.topic, b"x" * 64, self.qos, number + 1) for number in range(count)))
        data = exactly(self.inbound, count * len(self.packet))
        took = time.perf_counter() - begun
        if self.qos:
            at = 4 + len(self.topic)  # of the packet id
            ids = [data[number * len(self.packet) + at:][:2] for number in range(count)]
            self.inbound.sendall(b"".join(b"\x40\x02" + each for each in ids))
            exactly(self.outbound, 4 * count)
        return took


def exactly(sock, count):
    data = b""
    while len(data) < count:
        more = sock.recv(1 << 16)
        if not more:
            raise ConnectionError("closed")
        data += more
    return data


# Publisher's node and the owner of its id, the same of the subscriber; which of the two have a durable session.
PLACES = {
    "one node": ("a", "a", "a", "a", ""),
    "two nodes, one link": ("a", "a", "b", "b", ""),
    "both clients away from the owners of their ids": ("a", "c", "b", "c", ""),
    "both away, durable": ("a", "b", "b", "c", "ps"),
    "both away, durable, if the publisher's edge published": ("a", "b", "b", "c", "s"),
}
TURNS = 10


def cross(cluster, pairs, burst, count, idle):
    """{place: us of CPU a message, a figure a turn}, {place: seconds of each burst}"""
    costs, times = {place: [] for place in pairs}, {place: [] for place in pairs}
    for _ in range(TURNS):
        for place, pair in pairs.items():
            begun, before = time.monotonic(), cluster.cpu()
            times[place] += [pair.send(burst) for _ in range(count)]
            spent = cluster.cpu() - before - idle * (time.monotonic() - begun)
            costs[place].append(spent / count / burst * 1e6)
    return costs, times


def bench_crossing(options, out):
    with stopping(Fixed(NAMES, shards=options.shards, tls=options.tls)) as cluster:
        begun, before = time.monotonic(), cluster.cpu()
        time.sleep(2)  # the time of an idle cluster is what is measured
        idle = (cluster.cpu() - before) / (time.monotonic() - begun)
        out["idle, three nodes: ms of CPU a second"] = round(idle * 1000, 2)
        for qos in (0, 1):
            with contextlib.ExitStack() as stack:
                pairs = {place: stack.enter_context(contextlib.closing(Pair(cluster, where, qos))) for place, where in PLACES.items()}
                for burst, count in ((1, options.messages // 10 // TURNS), (64, options.messages // 64 // TURNS)):
                    cross(cluster, pairs, burst, 10, idle)  # warms up
                    costs, times = cross(cluster, pairs, burst, count, idle)
                    for place, figures in costs.items():
                        row = out[f"QoS {qos}, {'alone' if burst == 1 else f'{burst} a write'}, {place}"] = {
                            "us of CPU a message": round(statistics.median(figures), 2),
                            "times one node's": round(statistics.median(map(operator.truediv, figures, costs["one node"])), 1)}
                        if burst == 1:
                            row.update({f"{name} ms": value for name, value in percentiles(times[place], 1000).items()})


def bench_throughput(options, out):
    for qos in (0, 1):
        for names in (("a",), NAMES):
            with stopping(Fixed(names, cpus="0")) as cluster:
                report = json.loads(subprocess.run(
                    ["taskset", "-c", "1", options.bench, "pairs", *cluster.targets(), "--clients", "54", "--qos", str(qos), "--same-pace",
                     "--seconds", str(options.seconds), "--warmup", "1", "--json"], stdout=subprocess.PIPE, timeout=SECONDS).stdout)
                what = f"QoS {qos}, {len(names)} node{'s' * (len(names) > 1)} on one core"
                out[f"{what}: messages/s"] = round(report["messages_per_second"])
                out[f"{what}: us of CPU a message"] = round(report["broker"]["cpu_us_per_message"], 2)


def bench_scaling(options, out):
    series = scaling.measure(options, out)
    if series and options.svg:
        plot.draw(options.svg, series, "nodes, each with the same share of a core",
                  "throughput, one node = 1 (dashed: as many times as there are nodes)")


bench_copies, bench_failover, bench_fleet, bench_handover = failover.copies, failover.failover, failover.fleet, failover.handover
bench_learn, bench_against = route_costs.learn, route_costs.against


def subscribe_many(address, count, each=10_000):
    """So many filters of transient sessions; the clients, and the seconds from the first SUBSCRIBE to the last SUBACK."""
    clients = [Client(address, 5).handshake(f"many{number}") for number in range((count + each - 1) // each)]
    begun = time.monotonic()
    for number, client in enumerate(clients):
        first = number * each
        filters = [(f"plant/{index % 1000}/device-{index}/state", 0) for index in range(first, min(first + each, count))]
        client.send(wire.subscribe(5, 1, filters))
    for client in clients:
        assert client.receive().kind == wire.SUBACK
    return clients, time.monotonic() - begun


def bench_routes(options, out):
    for count in options.routes:
        with stopping(Fixed(NAMES, shards=options.shards, tls=options.tls)) as cluster:
            before, cpu = {name: node.resident_bytes() for name, node in cluster.nodes.items()}, cluster.cpu()
            clients, took = subscribe_many(cluster.nodes["a"].address, count)
            out[f"{count:,} routes: us of CPU a route, all three nodes together"] = round((cluster.cpu() - cpu) / count * 1e6, 1)
            grown = {name: (node.resident_bytes() - before[name]) / count for name, node in cluster.nodes.items()}
            out[f"{count:,} routes, all nodes have them: s"] = round(took, 2)
            out[f"{count:,} routes: bytes a route, all three nodes together"] = round(sum(grown.values()))
            out[f"{count:,} routes: bytes a route, a node without its subscriber"] = round(min(grown.values()))
            for client in clients:
                client.close()


def retain(address, count):
    publisher = Client(address, 4).handshake("retainer")
    for first in range(0, count, 500):
        publisher.send(*(wire.publish(4, f"kept/{number}", b"x" * 64, 1, number % 500 + 1, True)
                         for number in range(first, min(first + 500, count))))
        for _ in range(first, min(first + 500, count)):
            publisher.receive()
    publisher.close()


def retained_at(address, *filters):
    """How many retained messages that match a node has."""
    client = Client(address, 4).handshake("")
    count = len(client.retained(*filters))
    client.close()
    return count


def bench_join(options, out):
    routes = options.routes[-1]
    with with_etcd(("a", "b")) as cluster:
        clients, _ = subscribe_many(cluster.nodes["a"].address, routes)
        retain(cluster.nodes["a"].address, options.retained)
        begun = time.monotonic()
        cluster.start("c")
        address = cluster.nodes["c"].address
        Client(address, 5).handshake("").close()
        out[f"a node joins {routes:,} routes, {options.retained:,} retained messages: s until it serves clients"] = round(
            time.monotonic() - begun, 2)
        sample = [f"kept/{number}" for number in range(0, options.retained, options.retained // 100)]
        wait_until(lambda: retained_at(address, *sample) == len(sample), SECONDS, "a hundredth of the retained messages is there")
        took = round(time.monotonic() - begun, 2)
        # All, not only those asked for: a count that is not a time.
        wait_until(lambda: retained_at(address, "kept/#") == options.retained, SECONDS, "all retained messages are there")
        out["... s until it has the retained messages (every hundredth is looked at)"] = took
        for client in clients:
            client.close()


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bench", required=True)
    parser.add_argument("--skeinmqd", required=True)
    parser.add_argument("--baseline", help="fleet, learn, against: another skeinmqd to compare with")
    parser.add_argument("--parts", default="crossing,throughput,scaling,copies,failover,fleet,routes,learn,handover,join")
    parser.add_argument("--quick", action="store_true", help="a tenth of everything")
    parser.add_argument("--json", help="write the figures here, too")
    parser.add_argument("--shards", type=int, default=1, help="crossing, routes, learn, against: of each node (%(default)s)")
    parser.add_argument("--tls", action="store_true", help="crossing, routes, learn, against: nodes prove to each other who they are")
    parser.add_argument("--nodes", default="1,2,3,5,8", help="scaling: sizes of the cluster (%(default)s)")
    parser.add_argument("--quota", type=float, default=0.1, help="scaling: share of a core that a node may use (%(default)s)")
    parser.add_argument("--qos", type=int, default=0, help="scaling: of all messages (%(default)s)")
    parser.add_argument("--runs", type=int, default=3, help="scaling, copies, fleet: the median of so many counts (%(default)s)")
    parser.add_argument("--svg", help="scaling: write a plot here")
    options = parser.parse_args()
    unknown = [part for part in options.parts.split(",") if f"bench_{part}" not in globals()]
    if unknown:
        parser.error(f"--parts: there is no {', '.join(unknown)}")
    if "against" in options.parts.split(",") and not options.baseline:
        parser.error("--parts against needs --baseline")
    options.nodes = sorted({1, *map(int, options.nodes.split(","))})  # one node is what the others are compared with
    tenth = 10 if options.quick else 1
    options.messages, options.seconds, options.rounds = 100_000 // tenth, 6 // (3 if options.quick else 1), 5 if tenth == 1 else 2
    options.sessions, options.retained = 1_000_000 // tenth, 100_000 // tenth
    options.routes = [100_000 // tenth, 1_000_000 // tenth]
    os.environ["SKEINMQD"] = options.skeinmqd
    return options


def shown(value):
    if isinstance(value, dict):
        return ", ".join(f"{name} {shown(each)}" for name, each in value.items())
    return value if isinstance(value, str) else f"{value:,}"


def main():
    options, results = parse(), {}
    # However it is ended, nothing stays behind.
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    for part in options.parts.split(","):
        out = results[part] = {}
        globals()[f"bench_{part}"](options, out)
        print(f"\n{part}")
        for what, value in out.items():
            print(f"  {what:80} {shown(value)}", flush=True)
    text = json.dumps(results, indent=1)
    print(text)
    if options.json:
        pathlib.Path(options.json).write_text(text + "\n", encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
