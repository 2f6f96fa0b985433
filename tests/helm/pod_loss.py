#!/usr/bin/env python3
"""How long it takes until all clients are served again when a pod goes: stopped as Kubernetes does it, and with its machine.

    SKEINMQD=... tests/helm/pod_loss.py [--clients 2000] [--json FILE]

Needs root and tests/helm/setup.sh. The pods are those that the chart renders (see README.md). Each client has a durable session and a topic
of its own; publishers send to all of them in turn at QoS 1, and go on until they are acknowledged. A client that is sent away comes again
at once, to any pod that is ready. Printed for each way: how many clients lost their connection, how long they were without one, when all
were served again, and how many acknowledged messages did not arrive. Exit code 1 if any, or for another violation.
"""

import argparse
import itertools
import json
import pathlib
import random
import sys
import tempfile
import time

import conftest  # noqa: F401  (puts the other folders on the path)
from chart import render
from checked_load.fleet import Fleet
from checked_load.publisher import Item
from checked_load.steady import Policy, SteadyPublisher, SteadySubscriber
from kubelet import Kubernetes
from mqtt_client import DEADLINE
from release import BROKER, Cluster
from support.broker import wait_until

PUBLISHERS, PAUSE = 8, 0.01
POLICY = Policy(session_expiry=3600, retry_pause=(0.05, 0.15), connect_timeout=3, connack_timeout=10, answer_timeout=60,
                refusal_pause=PAUSE)


class Crowd(Fleet):
    def __init__(self, cluster, count):
        def shuffled():
            addresses = [pod.address for pod in cluster.nodes.values()]
            return random.sample(addresses, len(addresses))

        def items(number):
            return (Item(f"to/{turn % count}", 1, size=0) for turn in itertools.count(number + PUBLISHERS, PUBLISHERS))
        super().__init__(shuffled, lambda: cluster.credentials, 4 * DEADLINE)
        self.subscribe([SteadySubscriber(self, f"device-{number}", f"to/{number}", POLICY) for number in range(count)])
        self.publish([SteadyPublisher(self, f"publisher-{number}", items(number), POLICY, PAUSE) for number in range(PUBLISHERS)])


def lose(world, cluster, crowd, how):
    """One pod goes and comes back. Returns what clients saw."""
    for each in crowd.subscribers:
        each.outages.clear()
    pod = world.pods[f"{BROKER}-1"]
    begun, before = time.monotonic(), crowd.acknowledged()
    pod.killed = how == "machine"
    world.replace(pod, 4 * DEADLINE)
    back = time.monotonic() - begun
    wait_until(crowd.served, 4 * DEADLINE, "all clients are served")
    served = time.monotonic() - begun
    cluster.wait_shared(3)
    wait_until(crowd.served, 4 * DEADLINE, "all clients are served when the partitions are back")
    away = sorted(longest for each in crowd.subscribers for longest in each.outages[:1])
    return {"how": how, "clients_sent_away": len(away), "without_connection_p50_seconds": round(away[len(away) // 2], 2) if away else 0,
            "without_connection_most_seconds": round(away[-1], 2) if away else 0, "pod_back_seconds": round(back, 1),
            "all_served_seconds": round(served, 1), "acknowledged_meanwhile": crowd.acknowledged() - before}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--clients", type=int, default=2000)
    parser.add_argument("--json", type=pathlib.Path)
    options = parser.parse_args()
    world = Kubernetes(pathlib.Path(tempfile.mkdtemp(prefix="skeinmq-pod-")), render("--set", "minReadySeconds=0"))
    try:
        with world.clients.entered():
            world.scale(BROKER)
            world.wait_ready(BROKER, 2 * DEADLINE)
            cluster = Cluster(world)
            cluster.wait_shared(3)
            crowd = Crowd(cluster, options.clients)
            wait_until(lambda: crowd.acknowledged() > 100, 4 * DEADLINE, "messages flow")
            results = [lose(world, cluster, crowd, how) for how in ("stopped", "machine")]
            crowd.stop_publishing()
            lost, violations = sum(map(len, crowd.undelivered(2 * DEADLINE).values())), crowd.violations()
            crowd.close()
    finally:
        world.stop()
    for result in results:
        print(json.dumps(result))
    print(f"{crowd.acknowledged()} messages acknowledged, {lost} of them lost")
    for violation in violations[:20]:
        print(f"{violation.kind}: {violation.text}")
    if options.json:
        options.json.write_text(json.dumps({"clients": options.clients, "runs": results, "lost": lost}))
    return int(bool(lost or violations))


if __name__ == "__main__":
    sys.exit(main())
