"""The parts of cluster.py about copies of sessions: what they cost, and how long sessions are away when a node fails or stops."""

import collections
import contextlib
import json
import os
import re
import signal
import statistics
import subprocess
import time
import unittest.mock

from nodes import SECONDS, Client, cpu_seconds, wait_until, wire, with_etcd
from checked_load.load import SUBSCRIBER, ClusterFleet  # noqa: I100 (nodes.py knows where it is)
from checked_load.steady import SteadySubscriber
from etcd import LASTING
from start import make_sessions
from support.metrics import value

NAMES = ("a", "b", "c")
# The broker's own patience, and room for all that is queued.
SETTINGS = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m", "limits.max_queued_messages": 100_000_000,
            "limits.max_queued_bytes": "1GiB", "limits.max_total_queued_bytes": "16GiB", "limits.max_sessions": 10_000_000}
PUBLISHERS = 30


def leave_sessions(options, cluster, count):
    """They are offline, with the topics away/0, away/1 ..."""
    subprocess.run([options.bench, "connect", "--port", ",".join(str(node.port) for node in cluster.nodes.values()),
                    "--clients", str(count), "--durable", "--subscribe", "--leave", "--qos", "1", "--topic", "away",
                    "--stall-seconds", "60"], stdout=subprocess.DEVNULL, check=True)


def publish(options, cluster, publishers, window, count):
    """The generator's report, with what the nodes have used."""
    nodes = cluster.nodes.values()

    def used():
        return sum(cpu_seconds(node.pid) for node in nodes), sum(value(node, "skeinmq_fsync_seconds_count") for node in nodes)
    before = used()
    report = json.loads(subprocess.run(
        [options.bench, "pub", "--port", ",".join(str(node.port) for node in nodes), "--clients", str(publishers), "--qos", "1",
         "--window", str(window), "--count", str(count), "--warmup", "0", "--seconds", "600", "--topic", "away", "--json"],
        capture_output=True, check=True).stdout)
    cpu, syncs = (now - was for now, was in zip(used(), before))
    return {"messages/s": report["messages_per_second"], "us of CPU a message": cpu / count * 1e6, "syncs/s": syncs / report["seconds"]}


def lone_puback(cluster, count):
    client, times = cluster.join("a"), []
    for number in range(count):
        begun = time.perf_counter()
        client.publish(f"away/{number % PUBLISHERS}", b"x" * 64, qos=1)
        times.append(time.perf_counter() - begun)
    client.close()
    return {"PUBACK p50, ms": statistics.median(times) * 1e3}


def copies(options, out):
    """In memory (/dev/shm) no node waits for another one's sync, as with a disk each."""
    loads = {"30 publishers, 64 under way": lambda cluster: publish(options, cluster, PUBLISHERS, 64, 10 * options.messages),
             "30 publishers, 1 under way": lambda cluster: publish(options, cluster, PUBLISHERS, 1, options.messages // 5),
             "one message at a time": lambda cluster: lone_puback(cluster, 600)}
    for where, parent, chosen in (("one disk", None, loads), ("memory", "/dev/shm", ["one message at a time"])):
        runs = collections.defaultdict(list)
        for count in (1, 2) * options.runs:
            with with_etcd(NAMES, parent, copies=count, settings=SETTINGS) as cluster:
                leave_sessions(options, cluster, PUBLISHERS)
                for what in reversed(chosen):
                    runs[f"{where}, {what}, copies: {count}"].append(loads[what](cluster))
        for what, found in sorted(runs.items()):
            out[what] = {name: round(statistics.median(each[name] for each in found), 2) for name in found[0]}


def served(cluster, client_id):
    """CONNACK with the session."""
    client = Client(cluster.nodes["a"].address, 5)
    try:
        client.send(wire.connect(5, client_id, clean=False, props=LASTING))
        answer = client.receive()
        return answer is not None and answer.reason == 0 and answer.session_present
    finally:
        client.close()


def all_served(cluster):
    """Seconds until c's partitions are taken, and until a message to each partition is acknowledged and clients are served."""
    begun = time.monotonic()
    wait_until(lambda: "c" not in cluster.owners(), SECONDS, "the others have its partitions")
    taken = time.monotonic() - begun
    publisher = cluster.join("a")
    publisher.publish("everybody", b"m", qos=1)
    publisher.close()
    for number in range(20):
        wait_until(lambda number=number: served(cluster, f"s-{number}"), SECONDS, "a session is served")
    return taken, time.monotonic() - begun


def fill(options, cluster, sessions):
    leave_sessions(options, cluster, sessions)
    make_sessions(cluster.nodes["a"].port, 2000, lambda number: "everybody")  # enough for all partitions


def fail_once(cluster, sig):
    cluster.nodes["c"].process.send_signal(sig)
    times = all_served(cluster)
    cluster.kill("c")
    cluster.start("c")
    cluster.wait_balanced()
    return times


def report_times(out, what, times):
    for step, seconds in (("taken", [taken for taken, _ in times]), ("all are served", [total for _, total in times])):
        out[f"{what} until {step}: s"] = {"p50": round(statistics.median(seconds), 2), "longest": round(max(seconds), 2)}


def failover(options, out):
    """A process that stands still closes no connection and no port, like a machine that is lost."""
    with with_etcd(NAMES, settings=SETTINGS) as cluster:
        fill(options, cluster, 2000)
        for what, sig in {"kill -9": signal.SIGKILL, "a silent machine": signal.SIGSTOP}.items():
            report_times(out, f"2,000 sessions, {what}", [fail_once(cluster, sig) for _ in range(options.rounds)])


def fleet(options, out):
    """The builds run side by side and take turns."""
    builds = {"kill -9": options.skeinmqd} | ({"the baseline, kill -9": options.baseline} if options.baseline else {})
    clusters, times = {}, collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        for what, program in builds.items():
            with unittest.mock.patch.dict(os.environ, SKEINMQD=program):
                clusters[what] = stack.enter_context(with_etcd(NAMES, settings=SETTINGS))
            fill(options, clusters[what], options.sessions)
        for what in list(builds) * options.runs:
            with unittest.mock.patch.dict(os.environ, SKEINMQD=builds[what]):
                times[what].append(fail_once(clusters[what], signal.SIGKILL))
    for what, found in times.items():
        report_times(out, f"{options.sessions:,} sessions, {what}", found)


def handover(options, out):
    with with_etcd(NAMES, settings=SETTINGS) as cluster:
        leave_sessions(options, cluster, 1000)
        publish(options, cluster, 1000, 16, 30 * options.messages)
        out["messages queued at the node that stops"] = int(value(cluster.nodes["c"], "skeinmq_queued_messages"))
        fleet = ClusterFleet(cluster)
        clients = [SteadySubscriber(fleet, f"s{number}", "nothing", SUBSCRIBER, offset=number) for number in range(60)]
        fleet.subscribe(clients, SECONDS)
        stops, unserved, waits = [], [], []
        for name in reversed(NAMES):
            for client in clients:
                client.outages.clear()
            begun = time.monotonic()
            log = cluster.drain(name).rpartition("cluster.draining")[2]
            stops.append(time.monotonic() - begun)
            unserved += map(int, re.findall(r"unserved_ms=(\d+)", log))
            waits += [seconds * 1e3 for client in clients for seconds in client.outages]
            cluster.start(name)
            cluster.wait_balanced()
        fleet.close()
        out["SIGTERM until the process has ended, longest: s"] = round(max(stops), 2)
        out["a partition is not served: ms"] = {"p50": statistics.median(unserved), "longest": max(unserved)}
        out["a client is without a connection: ms"] = {"p50": round(statistics.median(waits)), "longest": round(max(waits))}
        counts = collections.Counter(client.connects - 1 for client in clients)
        out["clients by disconnects in a rolling restart"] = {f"{times} times": counts[times] for times in sorted(counts)}
