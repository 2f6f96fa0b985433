#!/usr/bin/python3
"""Memory for connected devices on three nodes, and whether memory and disk stay flat under churn.

    tests/bench/sizing.py devices [--devices N]
    tests/bench/sizing.py churn [--minutes 30] [--svg FILE]

devices: a tenth of N devices, then N, each with a durable session and a subscription of its own; without TLS, then with TLS and a
password. By default N is nine tenths of what the limit of descriptors allows. churn: in each cycle new devices make sessions that
expire after a minute, old ones return, transient clients with new ids come and go, telemetry flows, and a backlog is stored and
fetched. Nodes have two shards, etcd and default settings.
"""

import argparse
import json
import os
import pathlib
import re
import resource
import signal
import statistics
import sys
import time

import arguments
import plot
from compare import BENCH, Failure
from nodes import SECONDS, cpu_seconds, wait_until
from setups import Running, Skein, output_of, start_generator

NODES = 3
SPARE_DESCRIPTORS = 2048
# A generator has as many descriptors as a node, and 28,000 ports for each node.
MOST_A_GENERATOR = 75_000
MIB = 2**20
NEW_SESSIONS = 500
# Enough to fill `limits.max_last_seen_bytes` in the first minutes: while that table grows it would hide a leak.
PASSING_CLIENTS = 10_000


def resident(running):
    return sum(node.resident_bytes() for node in running.nodes)


def kernel_bytes():
    """Sockets and their buffers, of both ends."""
    slab = int(re.search(r"^SUnreclaim:\s+(\d+)", pathlib.Path("/proc/meminfo").read_text(), re.M)[1]) * 1024
    return slab + int(re.search(r"^TCP: .* mem (\d+)", pathlib.Path("/proc/net/sockstat").read_text(), re.M)[1]) * resource.getpagesize()


def hold_devices(options, shares, tls):
    """`shares`: the devices of each generator. All are measured while connected."""
    count = sum(shares)
    keep_alive = max(80, count // 100) if tls else 80  # a generator pings only once all its devices are connected
    users = [f"g{index}c{number}" for index, share in enumerate(shares) for number in range(share)]
    with Skein(options.skeinmqd, NODES, shards=2).start(users) as running:
        def cpu():
            return sum(map(cpu_seconds, running.pids))
        memory, kernel, before, began, generators = resident(running), kernel_bytes(), cpu(), time.monotonic(), []
        try:
            for index, share in enumerate(shares):
                generators.append(start_generator(options.bench, running, [
                    "connect", "--clients", share, "--id", f"g{index}", "--topic", f"devices/{index}", "--durable", "--subscribe",
                    "--qos", 1, "--keep-alive", keep_alive, "--seconds", SECONDS, "--stall-seconds", 60], tls))

            def subscribed():
                time.sleep(0.25)  # each look costs the nodes a scrape
                for generator in generators:
                    if generator.poll() is not None:
                        output_of(generator)
                return running.total("skeinmq_subscriptions") >= count
            wait_until(subscribed, SECONDS, "all devices have subscribed")
            seconds, connected = time.monotonic() - began, cpu()
            time.sleep(options.idle)
            print(f"{count:7,} devices, {'TLS' if tls else 'TCP'}: {resident(running) / NODES / MIB:4.0f} MiB a node, "
                  f"{(resident(running) - memory) / count:6,.0f} bytes a device, "
                  f"{(kernel_bytes() - kernel) / count / 2:5,.0f} in the kernel; "
                  f"connected in {seconds:.1f} s with {(connected - before) / count * 1e6:,.0f} us each; "
                  f"idle {(cpu() - connected) / options.idle:.1%} of a core", flush=True)
        finally:
            for generator in generators:
                generator.kill()
                generator.communicate()


def devices(options):
    each = resource.getrlimit(resource.RLIMIT_NOFILE)[1] - SPARE_DESCRIPTORS
    most = options.devices or min(NODES * each * 9 // 10, MOST_A_GENERATOR)
    for tls in (False, True):
        for count in (most // 10, most):
            generators = -(-count // each)
            hold_devices(options, [count // generators] * generators, tls)


def disk_bytes(running):
    folders = [pathlib.Path(node.command[node.command.index("--data-dir") + 1]) for node in running.nodes]
    total = 0
    for file in (file for folder in folders for file in folder.rglob("*")):
        try:
            total += file.stat().st_size
        except FileNotFoundError:
            continue  # a compaction has removed it
    return total


def run_cycle(options, running: Running, number):
    """Returns how many messages were delivered."""
    loads = [(f"connect --clients {NEW_SESSIONS} --version 5 --id new{number} --topic new/{number} --durable --subscribe --qos 1 "
              "--leave"),
             f"connect --clients {PASSING_CLIENTS} --id passing{number} --leave",
             "connect --clients 500 --id old --topic old --durable --subscribe --qos 1 --leave",
             (f"fanin --clients 300 --group 6 --qos 1 --size 256 --version 5 --id telemetry{number} --topic telemetry/{number} --durable "
              "--rate 300 --warmup 0 --seconds 4"),
             "backlog --clients 90 --qos 1 --size 256 --id backlog --topic backlog --count 18000"]
    return sum(json.loads(output_of(start_generator(options.bench, running, [*load.split(), "--stall-seconds", 60])))["delivered"]
               for load in loads)


def watch_churn(options, running):
    """{"memory" and "disk": [(minute, MiB a node)]}"""
    series, cycles, delivered, began = {"memory": [], "disk": []}, 0, 0, time.monotonic()
    while time.monotonic() - began < options.minutes * 60:
        delivered += run_cycle(options, running, cycles)
        cycles += 1
        for name, measure in (("memory", resident), ("disk", disk_bytes)):
            series[name].append(((time.monotonic() - began) / 60, measure(running) / NODES / MIB))
    print(f"{cycles} cycles: {NEW_SESSIONS * cycles:,} sessions made, {PASSING_CLIENTS * cycles:,} transient clients, "
          f"{delivered:,} messages delivered")
    return series


def churn(options):
    with Skein(options.skeinmqd, NODES, shards=2).start() as running:
        series = watch_churn(options, running)
    for name, points in series.items():
        parts = [[mib for _, mib in points[len(points) * part // 6:len(points) * (part + 1) // 6]] for part in range(6)]
        print(f"{name} of a node in each sixth, mean (highest) MiB: "
              + ", ".join(f"{statistics.mean(part):.0f} ({max(part):.0f})" for part in parts if part))
    if options.svg:
        plot.timeline(options.svg, series, "minutes", "MiB a node")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["devices", "churn"])
    parser.add_argument("--skeinmqd", default=os.environ.get("SKEINMQD", "build/release/cmd/skeinmqd/skeinmqd"))
    parser.add_argument("--bench", default=os.environ.get("SKEINMQ_BENCH", BENCH))
    parser.add_argument("--devices", type=arguments.count)
    parser.add_argument("--idle", type=arguments.positive, default=5, metavar="SECONDS",
                        help="for which idle devices are measured (%(default)s)")
    parser.add_argument("--minutes", type=arguments.positive, default=30, help="of churn (%(default)s)")
    parser.add_argument("--svg", type=arguments.output_file, help="draw memory and disk during the churn into this file")
    options = parser.parse_args()
    if options.devices and options.devices < 10:
        parser.error("--devices: at least 10, since a tenth of them is measured first")
    if options.svg and options.part != "churn":
        parser.error("--svg: only churn draws")
    for program in (options.skeinmqd, options.bench):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is not an executable file")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the brokers are stopped
    {"devices": devices, "churn": churn}[options.part](options)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"sizing.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
