"""What more nodes gain: 1, 2, 3, 5, 8 nodes, each held to the same small share of core 0, the generator on core 1.

So N small nodes stand for N machines. There are N times as many clients, and publishers and subscribers are placed independently.
All publishers keep one pace, or pairs that share a node would run ahead and outweigh the others. The runs go through all sizes of the
cluster in turn; the figures are medians. S is the throughput as a multiple of one node's. A row says something when the nodes have used
up their share and the generator has not used up its core. Latency means nothing here.
"""

import contextlib
import json
import statistics
import subprocess

from cpu_quota import Quotas, Unusable
from nodes import SECONDS, Fixed, stopping, wait_until
from support.metrics import value

# Publishers a node, subscribers of each, messages under way a publisher. So many that a node which has used up its share finds enough to
# do when it may run again.
WORKLOADS = {
    "dense pairs, 64 under way": (320, 1, 64),
    "many clients, one message at a time": (960, 1, 1),  # ten nodes within 20,000 descriptors
    "fan-out 1 to 500": (2, 500, 16),
}


def run(options, cluster, quotas, workload):
    """The report of one run. While clients connect the nodes may use all of their core."""
    nodes = cluster.nodes.values()
    each, subscribers, window = workload
    publishers = each * len(nodes)
    bench = subprocess.Popen(
        ["taskset", "-c", "1", options.bench, "fanout", *cluster.targets(), "--publishers", str(publishers), "--clients", str(subscribers),
         "--window", str(window), "--qos", str(options.qos), "--warmup", "2", "--seconds", str(options.seconds), "--stall-seconds", "60",
         "--same-pace", "--json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def connected():
        return sum(value(node, "skeinmq_connections") for node in nodes) == publishers * (1 + subscribers)

    try:
        wait_until(lambda: bench.poll() is not None or connected(), SECONDS, "all clients are connected")
        quotas.hold()
        out, errors = bench.communicate(timeout=SECONDS)
        if errors:
            raise RuntimeError(f"{len(nodes)} nodes: {errors}")
        return json.loads(out)
    finally:
        quotas.lift()
        bench.kill()
        bench.wait()


def row(options, nodes, reports, alone):
    """Medians, with throughput as a multiple of `alone`."""
    def median(of):
        return statistics.median(map(of, reports))

    rate = median(lambda each: each["messages_per_second"])
    busy = median(lambda each: each["broker"]["cpu_seconds"] / each["seconds"])
    return {
        "messages/s": round(rate),
        "S": round(rate / (alone or rate), 2),
        "us of CPU a message": round(median(lambda each: each["broker"]["cpu_us_per_message"]), 2),
        "% of the nodes' share used": round(busy / options.quota / nodes * 100),
        "% of the generator's core": round(median(lambda each: each["generator_cpu_seconds"] / each["seconds"]) * 100),
        "lost": sum(each["lost"] for each in reports),
    }


def measure(options, out):
    """Adds a row for each workload and size. Returns S by workload and size, for the plot; nothing where there are no control groups."""
    reports = {(what, count): [] for what in WORKLOADS for count in options.nodes}
    try:
        for _ in range(options.runs):
            for count in options.nodes:
                with stopping(Fixed([f"n{number}" for number in range(count)], cpus="0", log="info")) as cluster, \
                        contextlib.closing(Quotas(cluster.pids(), options.quota)) as quotas:
                    for what, workload in WORKLOADS.items():
                        reports[what, count].append(run(options, cluster, quotas, workload))
    except Unusable as reason:
        out["skipped"] = str(reason)
        return {}
    series = {}
    for (what, count), found in reports.items():
        alone = out.get(f"{what}, 1 node", {}).get("messages/s")
        figures = out[f"{what}, {count} node{'s' * (count > 1)}"] = row(options, count, found, alone)
        series.setdefault(what, {})[count] = figures["S"]
    return series
