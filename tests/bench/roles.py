#!/usr/bin/python3
"""What a device and a message cost each of nine nodes, by the node's role. Needs etcd, perf (linux-perf), root and two cores.

    tests/bench/roles.py --skeinmqd PROGRAM [--loads LOAD...] [--nodes 9] [--copies 3]

All client ids are chosen to have one owner and the same copies, and all devices connect to one edge, which has no copy. The back end is
connected to the owner. The devices are durable, and those of storm.py.

    wake      new devices, 50 a second, so that no two share a batch
    storm     new devices, 500 at once
    message   a connected device sends 200 readings a second

A figure is for one device or message, without what an idle node spends. *Mails* are the TCP segments with mail that a node has sent. The
mail of a turn for one node shares a segment, and routes are not among it.
"""

import argparse
import collections
import contextlib
import ctypes
import os
import resource
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import storm_sites
from arguments import count
from device_load import READING, Fleet, Habit
from nodes import Broker, Client, EtcdCluster, cpu_seconds, wire
from setups import DEFAULT_COPIES
from storm import NAMES, SETTLE_SECONDS, Figures, back_end
from support.metrics import Scrape

METRICS = {"turns": "skeinmq_event_loop_lag_seconds_count", "mails": "skeinmq_peer_segments_total", "syncs": "skeinmq_fsync_seconds_count"}
COLUMNS = ("turns", "mails", "system calls", "syncs", "us of CPU")

Work = Callable[[], int]  # returns how many devices or messages it had


class Cast:
    """The nodes of each role, and client ids that fit them."""

    def __init__(self, cluster: EtcdCluster):
        self.places = [(owner, frozenset(copies)) for owner, *copies in cluster.places()]
        self.place = owner, copies = collections.Counter(self.places).most_common(1)[0][0]
        edge, *others = sorted(set(cluster.nodes) - {owner, *copies})
        self.roles = {"edge": [edge], "owner": [owner], "copy": sorted(copies), "other": others}
        self.edge, self.owner = cluster.nodes[edge], cluster.nodes[owner]
        self.hash = ctypes.CDLL("libxxhash.so.0").XXH3_64bits  # as in broker/shard/topology/partition_of.h
        self.hash.restype, self.hash.argtypes = ctypes.c_uint64, (ctypes.c_char_p, ctypes.c_size_t)
        self.names = filter(self.fits, NAMES)

    def fits(self, name: str) -> bool:
        return self.places[self.hash(name.encode(), len(name)) % len(self.places)] == self.place


def connecting(cast: Cast, devices: int, pause: float) -> Work:
    fleet = Fleet([cast.edge.port])
    made = fleet.make(cast.names, devices, Habit(durable=True, leaves=True, reads=True))

    def work() -> int:
        fleet.play(made, 500, pause)
        return devices
    return work


def publishing(cast: Cast, messages: int, pause: float) -> Work:
    name = next(cast.names)
    device = Client(cast.edge.address, 4).handshake(name, clean=False)

    def work() -> int:
        for _ in range(messages):
            device.send(wire.publish(4, f"fleet/{name}/reading", READING, 1, 1))
            device.expect(wire.PUBACK)
            time.sleep(pause)
        return messages
    return work


LOADS = {"wake": (connecting, 200, 0.02), "storm": (connecting, 3_000, 0), "message": (publishing, 600, 0.005)}


@contextlib.contextmanager
def counting(node: Broker, spent: Figures) -> Iterator[None]:
    """Fills `spent` at its end."""
    before = Scrape(node)
    with subprocess.Popen(["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", str(node.pid)], stderr=subprocess.PIPE,
                          text=True) as perf:
        try:
            cpu, began = cpu_seconds(node.pid), time.monotonic()
            yield
            spent |= {"us of CPU": (cpu_seconds(node.pid) - cpu) * 1e6, "seconds": time.monotonic() - began}
        finally:
            perf.send_signal(signal.SIGINT)
        spent["system calls"] = int(perf.communicate()[1].splitlines()[-1].split(",")[0])
    after = Scrape(node)
    spent |= {name: after(metric) - before(metric) for name, metric in METRICS.items()}


def measure(cluster: EtcdCluster, work: Work) -> tuple[int, dict[str, Figures]]:
    spent: dict[str, Figures] = {name: {} for name in cluster.nodes}
    with contextlib.ExitStack() as stack:
        for name, node in cluster.nodes.items():
            stack.enter_context(counting(node, spent[name]))
        time.sleep(SETTLE_SECONDS)  # perf attaches
        units = work()
        time.sleep(SETTLE_SECONDS)
    return units, spent


def report(cluster: EtcdCluster, loads: list[str]) -> None:
    cast = Cast(cluster)
    with back_end(cast.owner.port, next(cast.names)):
        measure(cluster, connecting(cast, 500, 0))  # warms up
        _, idle = measure(cluster, lambda: 0)
        print(f"| load | role | {' | '.join(COLUMNS)} |")
        for load in loads:
            prepare, size, pause = LOADS[load]
            units, spent = measure(cluster, prepare(cast, size, pause))
            net = {name: {key: (own[key] - idle[name][key] * own["seconds"] / idle[name]["seconds"]) / units for key in COLUMNS}
                   for name, own in spent.items()}
            for role, names in cast.roles.items():
                figures = (statistics.mean(net[name][key] for name in names) for key in COLUMNS)
                if names:
                    print(f"| {load} | {role} | {' | '.join(f'{figure:.2f}' for figure in figures)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skeinmqd", required=True, metavar="PROGRAM")
    parser.add_argument("--loads", nargs="+", choices=list(LOADS), default=list(LOADS))
    parser.add_argument("--nodes", type=count, default=9)
    parser.add_argument("--copies", type=count, default=DEFAULT_COPIES)
    options = parser.parse_args()
    if options.nodes <= options.copies:
        parser.error("--nodes has to exceed --copies, since the edge has no copy")
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the nodes are stopped
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    os.sched_setaffinity(0, {storm_sites.GENERATOR_CORE})
    with storm_sites.skeinmq(options.skeinmqd, options.nodes, options.copies) as site:
        report(site.cluster, options.loads)


if __name__ == "__main__":
    main()
