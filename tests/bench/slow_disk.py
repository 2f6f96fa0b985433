#!/usr/bin/python3
"""How many retained PUBACKs on other nodes one node's slow disk delays. Needs etcd and the target skein_hang.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/slow_disk.py
"""

import argparse
import pathlib
import statistics
import tempfile
import time

from arguments import count
from nodes import Client, stopping, wire
from slow_disks import SlowDisks


def wait_for_puback(client: Client, topic: str, payload: bytes) -> float:
    began = time.monotonic()
    client.publish(topic, payload, qos=1, retain=True)
    return time.monotonic() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, choices=range(2, 31), metavar="2..30", default=8)
    parser.add_argument("--sync-ms", type=count, default=300)
    parser.add_argument("--clients", type=count, default=100, help="of each kind")
    options = parser.parse_args()
    slow, *others = names = [f"mq-skeinmq-{number}" for number in range(options.nodes)]
    topics = [f"fleet/{number}/status" for number in range(options.clients)]
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder, stopping(SlowDisks(pathlib.Path(folder), names)) as cluster:
        def connect(kind: str) -> list[Client]:
            return [cluster.join(others[number % len(others)], f"{kind}-{number}", lasting=kind == "durable",
                                 will=wire.will(topic, b"offline", qos=1, retain=True) if kind == "will" else None)
                    for number, topic in enumerate(topics)]

        transient = connect("transient")
        cases = {"transient publishers": (transient, b"online"), "deletions": (transient, b""),
                 "durable publishers": (connect("durable"), b"online"), "on the topic of a retained will": (connect("will"), b"online")}
        (cluster.controls(slow) / "delay").write_text(str(options.sync_ms))
        for name, (clients, payload) in cases.items():
            waits = [1000 * wait_for_puback(client, topic, payload) for client, topic in zip(clients, topics, strict=True)]
            delayed = sum(wait > options.sync_ms / 2 for wait in waits)
            print(f"{name}: {delayed} of {len(waits)} PUBACKs delayed, median {statistics.median(waits):.1f} ms", flush=True)
        assert "cluster.out_of_service" not in cluster.nodes[slow].log(), "the slow node has stepped aside: lower --sync-ms"


if __name__ == "__main__":
    main()
