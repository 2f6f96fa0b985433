#!/usr/bin/python3
"""What a fleet that connects costs one, three and nine nodes, and mosquitto. Needs etcd, two cores and 10,000 file descriptors.

    tests/bench/storm.py --skeinmqd PROGRAM [--baseline PROGRAM] [--counter LIBRARY] [--loads LOAD...] [--nodes 1 3 9] [--copies 3]

Loads (device_load.py says what a device does):

    stay     3,000 devices connect at once, and stay
    tls      the same with TLS 1.3 and the group P-256. A connected client sends PINGREQs meanwhile
    visit    3,000 devices, 500 at once, which disconnect again
    report   the same, and each also sends a reading to a back end
    wake     the same at 100 devices a second

A figure is the sum of all nodes for one device, without what idle nodes spend, and the median of the rounds. The *gain* of a cluster is its
number of nodes times one node's CPU, divided by the cluster's CPU. With --baseline, that one node is the baseline's. --counter names
libskein_call_counts.so, which counts allocations and syncs.
"""

import argparse
import contextlib
import functools
import itertools
import multiprocessing
import os
import resource
import shutil
import signal
import ssl
import statistics
import sys
import threading
import time
from collections.abc import Iterator
from multiprocessing.connection import Connection
from typing import NamedTuple

import storm_sites
from arguments import count
from device_load import READINGS, Fleet, Habit
from nodes import Client, wire
from setups import DEFAULT_COPIES
from storm_sites import Site

SETTLE_SECONDS = 1.2  # the nodes finish what no client waits for
TLS_GROUP = "prime256v1"  # as in tls.py: the system may prefer P-384, which costs several times as much
NAMES = (f"device-{number:08}" for number in itertools.count())

Figures = dict[str, float]


class Load(NamedTuple):
    devices: int
    at_once: int
    pause: float = 0
    leaves: bool = False
    reads: bool = False
    tls: bool = False


LOADS = {"stay": Load(3_000, 3_000), "tls": Load(3_000, 3_000, tls=True), "visit": Load(3_000, 500, leaves=True),
         "report": Load(3_000, 500, leaves=True, reads=True), "wake": Load(300, 500, pause=0.01, leaves=True, reads=True)}


@contextlib.contextmanager
def back_end(port: int, client_id: str = "back-end") -> Iterator[None]:
    """It acknowledges each reading at once."""
    def read() -> None:
        with contextlib.suppress(OSError, AssertionError, ValueError):
            while True:
                client.take()

    client = Client(("127.0.0.1", port), 4).handshake(client_id, clean=False)
    client.subscribe(READINGS, qos=1)
    threading.Thread(target=read, daemon=True).start()
    yield
    client.send(wire.disconnect(4))


def ping_until_told(port: int, pipe: Connection) -> None:
    """Sends its longest wait for a PINGRESP through the pipe. It has a process of its own, so the devices do not delay it."""
    client, longest = Client(("127.0.0.1", port), 4).handshake(), 0.0
    pipe.send(longest)
    while not pipe.poll(0.005):
        began = time.perf_counter()
        client.barrier()
        longest = max(longest, time.perf_counter() - began)
    pipe.send(longest)


@contextlib.contextmanager
def bystander(site: Site, figures: Figures) -> Iterator[None]:
    ours, theirs = multiprocessing.Pipe()
    process = multiprocessing.Process(target=ping_until_told, args=(site.ports[0], theirs), daemon=True)
    process.start()
    ours.recv()
    yield
    ours.send(None)
    figures["ms for the longest PINGRESP"] = ours.recv() * 1000
    process.join()


def idle_rates(site: Site) -> Figures:
    before = site.spent()
    time.sleep(1)
    return {name: total - before[name] for name, total in site.spent().items()}


def tls_context(site: Site) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=site.ca_file)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.set_ecdh_curve(TLS_GROUP)
    return context


def play_round(site: Site, load: Load, durable: bool, idle: Figures) -> Figures:
    habit = Habit(durable, load.leaves, load.reads, tls_context(site) if load.tls else None)
    figures: Figures = {}
    with Fleet(site.tls_ports if load.tls else site.ports) as fleet:
        devices = fleet.make(NAMES, load.devices, habit)
        before, began = site.spent(), time.monotonic()
        with bystander(site, figures) if load.tls else contextlib.nullcontext():
            fleet.play(devices, load.at_once, load.pause)
        time.sleep(SETTLE_SECONDS)
        seconds = time.monotonic() - began
        figures |= {name: (total - before[name] - idle[name] * seconds) / load.devices for name, total in site.spent().items()}
        if load.pause:
            figures |= {f"ms for {kind}": statistics.median(waits) * 1000 for kind, waits in fleet.waits.items()}
    time.sleep(0 if load.leaves else SETTLE_SECONDS / 2)
    return figures


def measure(site: Site, options: argparse.Namespace) -> Iterator[tuple[str, Figures]]:
    with back_end(site.ports[0]):
        play_round(site, Load(500, 500, leaves=True), True, idle_rates(site))  # warms up
        idle = idle_rates(site)
        for name, sessions in itertools.product(options.loads, options.sessions):
            if not LOADS[name].tls or site.tls_ports:
                rounds = [play_round(site, LOADS[name], sessions == "durable", idle) for _ in range(options.rounds)]
                yield f"{name}, {sessions}", {key: statistics.median(each[key] for each in rounds) for key in rounds[0]}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skeinmqd", required=True, metavar="PROGRAM")
    parser.add_argument("--baseline", metavar="PROGRAM", help="another build, which is measured too")
    parser.add_argument("--counter", metavar="LIBRARY", type=os.path.abspath)
    parser.add_argument("--mosquitto", metavar="PROGRAM", default=shutil.which("mosquitto"), help="empty: none (%(default)s)")
    parser.add_argument("--loads", nargs="+", choices=list(LOADS), default=list(LOADS))
    parser.add_argument("--sessions", nargs="+", choices=["clean", "durable"], default=["clean", "durable"])
    parser.add_argument("--nodes", nargs="+", type=count, default=[1, 3, 9])
    parser.add_argument("--copies", type=count, default=DEFAULT_COPIES)
    parser.add_argument("--rounds", type=count, default=3)
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the nodes are stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.sched_setaffinity(0, {storm_sites.GENERATOR_CORE})
    builds = {"baseline": options.baseline, "this build": options.skeinmqd}
    sites = [(label, nodes, functools.partial(storm_sites.skeinmq, program, nodes, options.copies, options.counter))
             for nodes in sorted(options.nodes) for label, program in builds.items() if program]
    if options.mosquitto:
        sites.append(("mosquitto", 1, functools.partial(storm_sites.mosquitto, options.mosquitto)))
    alone: Figures = {}  # the first single node's CPU, by load
    for label, nodes, start in sites:
        with start() as site:
            for load, figures in measure(site, options):
                if nodes == 1:
                    alone.setdefault(load, figures["us of CPU"])
                elif load in alone:
                    figures["gain"] = nodes * alone[load] / figures["us of CPU"]
                print(f"{load:15} {label:10} {nodes} node{'s' if nodes > 1 else ' '} ",
                      ", ".join(f"{value:.{0 if value >= 100 else 2}f} {name}" for name, value in figures.items()), flush=True)


if __name__ == "__main__":
    main()
