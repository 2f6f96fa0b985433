#!/usr/bin/python3
"""The headline figures: pipelined and one message at a time beside mosquitto, and durable QoS 1 on one node and on three.

    tests/bench/headlines.py [--skeinmqd PATH] [--bench PATH] [--rounds N] [--seconds S]

Brokers and etcd share core 0; the generator has core 1. Every figure is of delivered messages, and the median of rounds in which the
brokers take turns, each with fresh processes. skeinmqd has its default limits. Needs mosquitto and etcd. Exit code 1 when a message is
lost or repeated.
"""

import argparse
import collections
import contextlib
import json
import os
import pathlib
import re
import signal
import statistics
import subprocess
import sys
import tempfile

import compare
from nodes import SECONDS, Broker, with_etcd
from offline import fdatasyncs

TRANSIENT = [f"pairs 50, QoS {qos}, window {window}" for window in (64, 1) for qos in (0, 1)]
# Multiples of 9 pairs, so that each combination of a publisher's and its subscriber's node is as frequent as any other.
DURABLE = {
    "durable 54, window 64": ["--clients", "54", "--window", "64", "--same-pace"],
    "durable 54, window 1": ["--clients", "54", "--window", "1", "--same-pace"],
    "durable 999, 300 a second": ["--clients", "999", "--rate", "300"],
}
# The broker's defaults, which the tests' cluster shortens.
DEFAULT_TIMERS = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m"}
DATA = os.environ.get("TMPDIR", "/var/tmp")


def print_machine():
    model = re.search(r"^model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8"), re.MULTILINE)
    with tempfile.TemporaryDirectory(dir=DATA) as folder:
        syncs = fdatasyncs(pathlib.Path(folder))
    print(f"{model[1] if model else 'unknown CPU'}, {os.cpu_count()} cores; {DATA} syncs 4 KiB {syncs:,.0f} times a second", flush=True)


def transient(options):
    brokers = {**dict.fromkeys(compare.MOSQUITTOS, options.mosquitto), "skeinmqd": options.skeinmqd}
    for name in TRANSIENT:
        arguments = [*compare.TRAFFIC[name][0], "--seconds", str(options.seconds), "--warmup", "0.5"]

        def run(broker, arguments=arguments):
            return compare.traffic_row(compare.run_bench(options.bench, broker, arguments))

        compare.print_row(name, compare.finish(compare.measure(name, options.rounds, run, brokers), None, "cpu_us_per_message"))


@contextlib.contextmanager
def one_node():
    with tempfile.TemporaryDirectory(dir=DATA) as folder, Broker.start(shards=2, data_dir=folder) as node:
        yield [node]


@contextlib.contextmanager
def three_nodes():
    with with_etcd(("a", "b", "c"), copies=2, settings=DEFAULT_TIMERS) as cluster:
        yield list(cluster.nodes.values())


def durable_row(options, nodes, arguments):
    done = subprocess.run(
        ["taskset", "-c", str(compare.GENERATOR_CORE), options.bench, "pairs", "--qos", "1", "--durable", *arguments,
         "--port", ",".join(str(node.port) for node in nodes), "--broker-pid", ",".join(str(node.pid) for node in nodes),
         "--seconds", str(options.seconds), "--json"], capture_output=True, text=True, timeout=SECONDS, check=False)
    if done.returncode != 0:
        raise compare.Failure(f"{' '.join(done.args)}\nexit code {done.returncode}\n{done.stdout}{done.stderr}")
    return compare.traffic_row(json.loads(done.stdout))


def durable(options):
    """Two shards a node, as in the Helm chart."""
    rows = {name: collections.defaultdict(list) for name in DURABLE}
    for _ in range(options.rounds):
        for kind, start in {"1 node": one_node, "3 nodes, 2 copies": three_nodes}.items():
            with start() as nodes:
                for name, arguments in DURABLE.items():
                    rows[name][kind].append(durable_row(options, nodes, arguments))
    for name, kinds in rows.items():
        medians = {kind: {figure: statistics.median(row[figure] for row in found) for figure in found[0]} for kind, found in kinds.items()}
        compare.print_row(name, {"figures": medians})


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skeinmqd", default=os.environ.get("SKEINMQD", "build/release/cmd/skeinmqd/skeinmqd"))
    parser.add_argument("--bench", default=os.environ.get("SKEINMQ_BENCH", compare.BENCH))
    parser.add_argument("--mosquitto", default="/usr/sbin/mosquitto")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="measured time of each run (%(default)s)")
    options = parser.parse_args()
    for program in (options.skeinmqd, options.bench, options.mosquitto):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is not an executable file")
    if not {compare.BROKER_CORE, compare.GENERATOR_CORE} <= os.sched_getaffinity(0):
        parser.error("cores 0 and 1 are needed: one for the brokers, one for the generator")
    os.environ["SKEINMQD"] = options.skeinmqd
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the brokers are stopped
    compare.raise_descriptor_limit(4096)
    os.sched_setaffinity(0, {compare.BROKER_CORE})  # inherited by the nodes and etcd
    print_machine()
    transient(options)
    durable(options)


if __name__ == "__main__":
    try:
        main()
    except compare.Failure as failure:
        sys.exit(f"headlines.py: {failure}")
