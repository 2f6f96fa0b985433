#!/usr/bin/python3
"""What a node's start costs the other nodes' clients and links. Needs etcd.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/join.py [--parts routes retained scale_up partitions]
"""

import argparse
import concurrent.futures
import itertools
import threading
import time
from collections.abc import Callable

from arguments import count
from nodes import Client, EtcdCluster, wire, with_etcd
from support.metrics import value

NAMES = [f"mq-skeinmq-{number}" for number in range(12)]
DEFAULTS = {"cluster.lease_seconds": 10, "cluster.replace_after": "5m"}  # in place of the tests' short times
STATUS = b"x" * 100
BATCH = 100


def count_routes(cluster: EtcdCluster, name: str) -> float:
    try:
        return value(cluster.nodes[name], "skeinmq_routes")
    except AssertionError:  # a node that has just started has no such metric yet
        return 0


def topic(device: int, leaf: str) -> str:
    return f"fleet/device-{device:08}/{leaf}"


def longest_waits(cluster: EtcdCluster, step: Callable[[], object]) -> str:
    """Transient clients of the first node repeat one request each, from the step until the cluster has settled."""
    requests: dict[str, Callable[[Client, int], object]] = {
        "SUBACK": lambda client, number: (client.subscribe(f"probe/{number}"), client.unsubscribe(f"probe/{number}")),
        "retained PUBACK": lambda client, _: client.publish("status", STATUS, qos=1, retain=True),
        "PUBACK of a command": lambda client, number: client.publish(topic(number % 1000 * BATCH, "cmd/go"), STATUS, qos=1),
        "CONNACK": lambda _, number: cluster.join(NAMES[0], f"visitor-{number}").disconnect()}
    done = threading.Event()

    def repeat(name: str) -> str:
        client, longest, numbers = cluster.join(NAMES[0]), 0.0, itertools.count()
        while not done.wait(0.02):
            began = time.monotonic()
            requests[name](client, next(numbers))
            longest = max(longest, time.monotonic() - began)
        client.disconnect()
        return f"{name} {longest:.2f} s"

    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        waits, began = pool.map(repeat, requests), time.monotonic()
        try:
            step()
            cluster.wait_balanced()
        finally:
            done.set()
        return f"settled after {time.monotonic() - began:.0f} s; longest {', '.join(waits)}"


def routes(options: argparse.Namespace) -> None:
    with with_etcd(NAMES[:2], settings=DEFAULTS) as cluster, concurrent.futures.ThreadPoolExecutor(8) as pool:
        def enrol(first: int) -> None:
            gateway = cluster.join(NAMES[0], f"gateway-{first}", lasting=True)
            gateway.subscribe(*(topic(first + each, leaf) for each in range(BATCH) for leaf in ("config", "firmware", "cmd/#")), qos=1)
            gateway.disconnect()

        def start(what: str, names: list[str]) -> None:
            def learn(name: str) -> float:
                began = time.monotonic()
                cluster.start(name)
                while count_routes(cluster, name) < options.routes // 3 // BATCH * 3 * BATCH:
                    time.sleep(0.05)
                return time.monotonic() - began

            seconds: list[float] = []
            waits = longest_waits(cluster, lambda: seconds.extend(pool.map(learn, names)))
            print(f"{options.routes:,} routes, {what}: it has them after {max(seconds):.1f} s; {waits}", flush=True)

        list(pool.map(enrol, range(0, options.routes // 3, BATCH)))
        start("a third node joins", NAMES[2:3])
        cluster.drain(NAMES[2])
        start("it starts again", NAMES[2:3])
        start("two more join at once", NAMES[3:5])


def retained(options: argparse.Namespace) -> None:
    with with_etcd(NAMES[:5], settings=DEFAULTS) as cluster:
        def retain(devices: range) -> None:
            client = cluster.join(NAMES[0])
            for first in range(0, len(devices), BATCH):
                client.send(*(wire.publish(5, topic(each, "status"), STATUS, retain=True) for each in devices[first:first + BATCH]))
                client.publish("fence", STATUS, qos=1, retain=True)
            client.disconnect()

        def start(what: str) -> None:
            cluster.start(NAMES[5])
            cluster.wait_balanced()
            node, size = cluster.nodes[NAMES[5]], options.retained * (len(topic(0, "status")) + len(STATUS))
            assert value(node, "skeinmq_retained_messages") > options.retained
            print(f"{what}: its links carried {value(node, 'skeinmq_peer_bytes_total') / size:.2f} times the topics and payloads")

        retain(range(options.retained))
        start(f"a sixth node joins beside {options.retained:,} retained messages")
        cluster.drain(NAMES[5])
        retain(range(0, options.retained, 50))
        start("it starts again, and has missed 2 %")


def scale_up(_: argparse.Namespace) -> None:
    """Each command goes to sessions in most partitions, so its PUBACK waits for every hand-over."""
    with with_etcd(NAMES[:3], settings=DEFAULTS) as cluster, concurrent.futures.ThreadPoolExecutor(2) as pool:
        for number in range(400):
            device = cluster.join(NAMES[0], f"device-{number}", lasting=True)
            device.subscribe("fleet/+/cmd/#", qos=1)
            device.disconnect()
        print(f"3 to 5 nodes: {longest_waits(cluster, lambda: list(pool.map(cluster.start, NAMES[3:5])))}")


def partitions(_: argparse.Namespace) -> None:
    with with_etcd(NAMES, settings=DEFAULTS) as cluster:
        owned = cluster.owners().values()
        print(f"{len(NAMES)} nodes own {min(owned)} to {max(owned)} partitions: {max(owned) * len(NAMES) / sum(owned):.2f} times the mean")


def main() -> None:
    parts = {part.__name__: part for part in (routes, retained, scale_up, partitions)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=parts, default=list(parts))
    parser.add_argument("--routes", type=count, default=1_500_000)
    parser.add_argument("--retained", type=count, default=100_000)
    options = parser.parse_args()
    for name in options.parts:
        parts[name](options)


if __name__ == "__main__":
    main()
