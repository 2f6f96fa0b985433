#!/usr/bin/python3
"""Computes a node's memory for a fleet, and the limits that the fleet meets as it grows. Nothing is measured (docs/sizing.md).

    tests/bench/capacity.py --devices 1000000 --nodes 6 --gib 16
"""

import argparse
import dataclasses
import math

import plot
from arguments import count, output_file, positive

MIB, GIB, MILLION = 2**20, 2**30, 1_000_000
PARTITIONS = 256
MAX_NODES = 512
BASE_BYTES = 64 * MIB
MOVES_BYTES = 140 * MIB  # the store's cache and write buffers, once the node has taken part in moves
ROUTE_BYTES = 27  # in each copy of the table
RETAINED_BYTES = 115
SESSION_BYTES = 560
SUBSCRIPTION_BYTES = 180
CONNECTION_BYTES = {"offline": 0, "tcp": 2_000, "tls": 17_000}
START_SECONDS_A_ROUTE = 2.5e-6
STARTUP_PROBE_SECONDS = 1800


@dataclasses.dataclass
class Fleet:
    connection: str = "tls"
    filters: int = 3
    status: bool = True
    shards: int = 2

    def bytes_a_device(self, nodes: int) -> float:
        """On the fullest node, for each device of the whole fleet."""
        everywhere = self.filters * ROUTE_BYTES * min(self.shards, 2) + self.status * RETAINED_BYTES
        session = SESSION_BYTES + self.filters * SUBSCRIPTION_BYTES
        return everywhere + session * math.ceil(PARTITIONS / nodes) / PARTITIONS + CONNECTION_BYTES[self.connection] / nodes

    def most_in_memory(self, nodes: int, memory: float) -> float:
        return max(0, memory / 2 - BASE_BYTES) / self.bytes_a_device(nodes)

    def limits(self, nodes: int, memory: float) -> dict[str, float]:
        """The number of devices at which each default limit is reached."""
        limits = {"limits.max_client_memory": self.most_in_memory(nodes, memory),
                  "limits.max_sessions": 10 * MILLION * min(nodes, PARTITIONS),
                  "limits.max_subscriptions": 50 * MILLION * min(nodes, PARTITIONS) / self.filters,
                  "limits.max_users, if each device is a built-in user": max(2 * MILLION, memory / 1024),
                  "the chart's startup probe": STARTUP_PROBE_SECONDS / START_SECONDS_A_ROUTE / self.filters}
        if self.connection != "offline":
            limits["limits.max_connections"] = MILLION * nodes
        if self.status:
            limits["limits.max_retained_messages"] = max(1, memory / 2 // (500 * MILLION)) * MILLION
        return limits


def draw(path: str, gib: float) -> None:
    fleets = {"offline": Fleet("offline"), "TCP": Fleet("tcp"), "TLS": Fleet("tls")}
    series = {name: [(nodes, fleet.most_in_memory(nodes, gib * GIB) / MILLION) for nodes in range(1, 31)] for name, fleet in fleets.items()}
    plot.timeline(path, series, f"nodes with {gib:g} GiB each", "million devices that fit the client memory (computed)")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--devices", type=count, default=MILLION)
    parser.add_argument("--nodes", type=count, default=6)
    parser.add_argument("--gib", type=positive, default=16, help="memory of each node (%(default)s)")
    parser.add_argument("--connection", choices=CONNECTION_BYTES, default="tls")
    parser.add_argument("--filters", type=count, default=3, help="of each device (%(default)s)")
    parser.add_argument("--status", action=argparse.BooleanOptionalAction, default=True, help="each device retains a message")
    parser.add_argument("--shards", type=count, default=2)
    parser.add_argument("--svg", type=output_file, help="draw the capacity of 1 to 30 nodes into this file")
    options = parser.parse_args()
    if options.nodes > MAX_NODES:
        parser.error(f"--nodes: a cluster has at most {MAX_NODES}")
    fleet = Fleet(options.connection, options.filters, options.status, options.shards)
    survivors = max(1, options.nodes - 1)
    for nodes in sorted({options.nodes, survivors}, reverse=True):
        new = BASE_BYTES + options.devices * fleet.bytes_a_device(nodes)
        print(f"The fullest of {nodes} nodes uses {new / MIB:,.0f} MiB, and up to {(new + MOVES_BYTES) / MIB:,.0f} MiB after moves.")
    print(f"A starting node needs {options.devices * options.filters * START_SECONDS_A_ROUTE:,.0f} s for the routes.")
    print(f"Limits of {survivors} nodes:")
    limits = sorted(fleet.limits(survivors, options.gib * GIB).items(), key=lambda limit: limit[1])
    for name, devices in limits:
        print(f"{devices:15,.0f} devices: {name}")
    exceeded = "; ".join(name for name, devices in limits if devices < options.devices)
    print(f"The fleet does not fit: it exceeds {exceeded}." if exceeded else "The fleet fits.")
    if options.svg:
        draw(options.svg, options.gib)


if __name__ == "__main__":
    main()
