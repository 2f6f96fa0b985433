#!/usr/bin/python3
"""Shows whether three nodes leak while clients with ever new ids come and go. Needs etcd.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/churn.py [--minutes 120] [--rate 8]

All that a client leaves behind expires or is deleted, and the nodes' buffers are small, so every figure should be level after the warm-up.
Exit code: 0 no leak, 1 a figure keeps growing or the run has failed.
"""

import argparse
import contextlib
import dataclasses
import os
import random
import signal
import statistics
import sys
import time

from arguments import count, positive
from node_usage import MIB, anonymous_bytes, disk_bytes, keep_logs
from nodes import Client, EtcdCluster, cpu_seconds, wire, with_etcd
from support.metrics import Scrape

NAMES = ("a", "b", "c")
SETTINGS = {"storage.write_buffer_bytes": "2MiB", "storage.block_cache_bytes": "1MiB", "storage.checkpoint_bytes": "1MiB",
            "limits.max_last_seen_bytes": "64KiB",
            # Other work on the machine must not cause a failover.
            "limits.max_loop_lag_ms": "60s", "cluster.evict_after": "60s", "cluster.lease_seconds": 60, "cluster.replace_after": "5m"}
EXPIRY_SECONDS = 15
BATCH = 100  # clients that take each step together, and so share the nodes' wake-ups and syncs
PAYLOAD = b"x" * 100
GROUP = "$share/workers/churn/+/telemetry"
MIN_SAMPLES = 6
# By how much a node's figure may rise from the first third of the measured time to the last.
TOLERANCES = {"RssAnon MiB": 2, "client MiB": 1, "descriptors": 20, "sessions": 2 * BATCH, "routes": 6 * BATCH, "retained": 2 * BATCH,
              "queued": 2 * BATCH, "disk MiB": 32}


@dataclasses.dataclass
class Sample:
    minute: float
    clients: int
    figures: dict[str, dict[str, float]]  # by node and name


class Visitor:
    """One client's only connection. What it does is drawn from its number."""

    def __init__(self, cluster: EtcdCluster, number: int, retained_topics: int):
        chance = random.Random(number)
        self.prefix, self.status = f"churn/visitor-{number}", f"churn/status/{number % retained_topics}"
        durable, self.drops, self.deletes, self.unsubscribes = (chance.random() < 0.5 for _ in range(4))
        will = wire.will(self.status, b"offline", qos=1, retain=True,
                         props=[(wire.MESSAGE_EXPIRY, EXPIRY_SECONDS), (wire.WILL_DELAY, chance.choice((0, 2)))])
        self.client = Client(cluster.nodes[chance.choice(NAMES)].address, 5)
        self.client.send(wire.connect(5, f"visitor-{number}", clean=not durable, keep_alive=600, will=will,
                                      props=[(wire.SESSION_EXPIRY, EXPIRY_SECONDS if durable else 0)]))

    def subscribe(self) -> None:
        self.client.expect(wire.CONNACK, reason=0)
        self.client.send(wire.subscribe(5, 1, [(f"{self.prefix}/{leaf}", 1) for leaf in ("config", "+/firmware", "cmd/#")]))

    def publish(self) -> None:
        self.client.expect(wire.SUBACK, codes=[1, 1, 1])
        expiry = [] if self.deletes else [(wire.MESSAGE_EXPIRY, EXPIRY_SECONDS)]
        self.client.send(wire.publish(5, f"{self.prefix}/telemetry", PAYLOAD, 1, 2),
                         wire.publish(5, self.status, PAYLOAD, 1, 3, retain=True, props=expiry),
                         wire.publish(5, self.status, b"", 1, 4, retain=True) if self.deletes else b"")

    def unsubscribe(self) -> None:
        expect_pubacks(self.client, 3 if self.deletes else 2)
        if self.unsubscribes:
            self.client.send(wire.unsubscribe(5, 5, [f"{self.prefix}/config"]))

    def leave(self) -> None:
        if self.unsubscribes:
            self.client.expect(wire.UNSUBACK)
        if not self.drops:
            self.client.send(wire.disconnect(5))
        self.client.close()


def expect_pubacks(client: Client, number: int) -> None:
    for _ in range(number):
        reason = client.expect(wire.PUBACK).reason
        assert reason < 0x80, f"PUBACK {reason:#04x}"


def play_batch(cluster: EtcdCluster, backend: Client, first: int, retained_topics: int) -> None:
    """A new member of the group takes the visitors' telemetry. Their commands come too late, and expire with the sessions."""
    worker = Client(cluster.nodes[NAMES[first // BATCH % len(NAMES)]].address, 5)
    worker.handshake(f"worker-{first}", props=[(wire.SESSION_EXPIRY, EXPIRY_SECONDS)]).subscribe(GROUP, qos=1)
    visitors = [Visitor(cluster, number, retained_topics) for number in range(first, first + BATCH)]
    for step in (Visitor.subscribe, Visitor.publish, Visitor.unsubscribe, Visitor.leave):
        for visitor in visitors:
            step(visitor)
    missing = {f"{visitor.prefix}/telemetry" for visitor in visitors}
    while missing:
        missing.discard(worker.take().topic)
    worker.send(wire.disconnect(5))
    worker.drop()
    backend.send(*(wire.publish(5, f"{visitor.prefix}/cmd/go", PAYLOAD, 1, backend.new_id()) for visitor in visitors))
    expect_pubacks(backend, BATCH)


def figures_of(cluster: EtcdCluster, name: str) -> dict[str, float]:
    node = cluster.nodes[name]
    scrape = Scrape(node)
    return {"RssAnon MiB": anonymous_bytes(node.pid) / MIB, "client MiB": scrape("skeinmq_client_memory_bytes") / MIB,
            "descriptors": len(os.listdir(f"/proc/{node.pid}/fd")), "sessions": scrape("skeinmq_sessions"),
            "routes": scrape("skeinmq_routes"), "retained": scrape("skeinmq_retained_messages"),
            "queued": scrape("skeinmq_queued_messages"), "disk MiB": disk_bytes(cluster.folder / name) / MIB}


def churn(cluster: EtcdCluster, options: argparse.Namespace) -> list[Sample]:
    pids = [os.getpid(), cluster.etcd.process.pid, *(node.pid for node in cluster.nodes.values())]
    samples: list[Sample] = []
    began, cpu_before, clients = time.monotonic(), sum(map(cpu_seconds, pids)), 0
    with contextlib.closing(cluster.join(NAMES[0], "backend")) as backend:
        while (now := time.monotonic()) < began + options.minutes * 60:
            play_batch(cluster, backend, clients, options.retained_topics)
            clients += BATCH
            time.sleep(max(0.0, now + BATCH / options.rate - time.monotonic()))
            if (seconds := time.monotonic() - began) >= (len(samples) + 1) * options.sample_seconds:
                figures = {name: figures_of(cluster, name) for name in NAMES}
                samples.append(Sample(seconds / 60, clients, figures))
                columns = (f"{what} {'/'.join(f'{round(figures[name][what], 1):g}' for name in NAMES)}" for what in TOLERANCES)
                load = (sum(map(cpu_seconds, pids)) - cpu_before) / seconds
                print(f"minute {seconds / 60:.1f}: {clients:,} clients, {load:.1%} of a core, {', '.join(columns)}", flush=True)
    return samples


def thirds(values: list[float]) -> list[float]:
    """The median of each third, which a flush or a compaction does not move."""
    return [statistics.median(values[len(values) * part // 3:len(values) * (part + 1) // 3]) for part in range(3)]


def keeps_growing(values: list[float], tolerance: float) -> bool:
    """A figure that rises and is level in the end has filled a buffer, which is no leak."""
    first, middle, last = thirds(values)
    return last - first > tolerance and last - middle > tolerance / 4


def print_trends(samples: list[Sample]) -> list[str]:
    """Returns the figures that keep growing."""
    growing = []
    print(f"\nFrom minute {samples[0].minute:.0f} on, with {samples[-1].clients - samples[0].clients:,} clients; medians of each third:")
    for what, tolerance in TOLERANCES.items():
        for name in NAMES:
            values = [sample.figures[name][what] for sample in samples]
            hourly = statistics.linear_regression([sample.minute / 60 for sample in samples], values).slope
            each = statistics.linear_regression([sample.clients for sample in samples], values).slope
            print(f"{what:12} {name} {''.join(f'{median:9.1f}' for median in thirds(values))} {hourly:+9.1f} an hour"
                  + (f" {each * MIB:+7.0f} bytes a client" if what.endswith("MiB") else ""))
            if keeps_growing(values, tolerance):
                growing.append(f"{what} of {name}")
    return growing


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=positive, default=120, help="the first quarter is the warm-up (%(default)s)")
    parser.add_argument("--rate", type=positive, default=8, help="new clients a second (%(default)s)")
    parser.add_argument("--sample-seconds", type=positive, default=60, help="(%(default)s)")
    parser.add_argument("--retained-topics", type=count, default=5000,
                        help="used in turn, since a cluster remembers a million deleted topics, which looks like a leak (%(default)s)")
    options = parser.parse_args()
    if options.minutes * 60 < 2 * MIN_SAMPLES * max(options.sample_seconds, BATCH / options.rate):
        parser.error(f"--minutes: too short for {2 * MIN_SAMPLES} samples at this --sample-seconds and --rate")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the nodes are stopped
    with with_etcd(NAMES, settings=SETTINGS) as cluster, keep_logs(cluster):
        samples = [sample for sample in churn(cluster, options) if sample.minute >= options.minutes / 4]
    if len(samples) < MIN_SAMPLES:
        sys.exit(f"No verdict: only {len(samples)} samples were taken after the warm-up.")
    growing = print_trends(samples)
    print(f"LEAK: these keep growing: {', '.join(growing)}." if growing else "No leak: no figure keeps growing beyond its tolerance.")
    return 1 if growing else 0


if __name__ == "__main__":
    sys.exit(main())
