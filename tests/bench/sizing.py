#!/usr/bin/python3
"""Memory for connected devices on three nodes.

    tests/bench/sizing.py devices [--devices N]

Connects a tenth of N devices, then N, each with a durable session and a subscription of its own; without TLS, then with TLS and a
password. By default N is nine tenths of what the limit of descriptors allows. Nodes have two shards, etcd and default settings.
"""

import argparse
import os
import pathlib
import re
import resource
import signal
import sys
import time

import arguments
from compare import BENCH, Failure
from nodes import SECONDS, cpu_seconds, wait_until
from setups import Skein, output_of, start_generator

NODES = 3
SPARE_DESCRIPTORS = 2048
# A generator has as many descriptors as a node, and 28,000 ports for each node.
MOST_A_GENERATOR = 75_000
MIB = 2**20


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


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=["devices"])
    parser.add_argument("--skeinmqd", default=os.environ.get("SKEINMQD", "build/release/cmd/skeinmqd/skeinmqd"))
    parser.add_argument("--bench", default=os.environ.get("SKEINMQ_BENCH", BENCH))
    parser.add_argument("--devices", type=arguments.count)
    parser.add_argument("--idle", type=arguments.positive, default=5, metavar="SECONDS",
                        help="for which idle devices are measured (%(default)s)")
    options = parser.parse_args()
    if options.devices and options.devices < 10:
        parser.error("--devices: at least 10, since a tenth of them is measured first")
    for program in (options.skeinmqd, options.bench):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is not an executable file")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the brokers are stopped
    devices(options)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"sizing.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
