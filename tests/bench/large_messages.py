#!/usr/bin/python3
"""What a durable QoS 1 message of 64 KiB costs one node if its subscriber acknowledges it at once.

    tests/bench/large_messages.py PROGRAM [PROGRAM...] [--no-sha-instructions]

The builds take turns. A figure is the median of three rounds, with one message in flight.
"""

import argparse
import contextlib
import os
import statistics

from nodes import Broker, Client, cpu_seconds, wire

MESSAGES, ROUNDS, PAYLOAD_BYTES = 2_000, 3, 65_536
NO_SHA = {"OPENSSL_ia32cap": ":~0x20000000", "OPENSSL_armcap": "0"}


class Pair:
    def __init__(self, node: Broker):
        self.node, self.subscriber = node, Client(node.address, 4).handshake("subscriber", clean=False)
        self.subscriber.subscribe("image", qos=1)
        self.publisher = Client(node.address, 4).handshake("publisher", clean=False)

    def cost(self) -> float:
        """Microseconds of CPU a message."""
        payload, before = os.urandom(PAYLOAD_BYTES), cpu_seconds(self.node.pid)
        for number in range(MESSAGES):
            self.publisher.send(wire.publish(4, "image", number.to_bytes(4, "big") + payload[4:], 1, 1))
            self.subscriber.take()
            self.publisher.expect(wire.PUBACK)
        return (cpu_seconds(self.node.pid) - before) / MESSAGES * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="PROGRAM")
    parser.add_argument("--no-sha-instructions", action="store_true", help="as on a processor without them")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        environment = NO_SHA if options.no_sha_instructions else None
        pairs = [Pair(stack.enter_context(Broker.start(1, environment=environment, binary=each))) for each in options.programs]
        rounds = [[pair.cost() for pair in pairs] for _ in range(ROUNDS)]
    for program, costs in zip(options.programs, zip(*rounds, strict=True), strict=True):
        print(f"{statistics.median(costs):6.0f} us of CPU a message: {program}")


if __name__ == "__main__":
    main()
