#!/usr/bin/env python3
"""How long a search among many offline sessions takes, and how long a client's PINGREQ waits meanwhile.

    tests/bench/search.py --skeinmqd .../skeinmqd [--sessions 1000000]

The node has one shard, so the client shares its thread with the whole search. The first line is measured without a search.
"""

import argparse
import concurrent.futures
import functools
import statistics
import time
import urllib.request
from collections.abc import Callable

from offline import Wire
from start import make_sessions
from support.broker import Broker

ROUNDS = 5
QUERIES = ["clients?search=99999", "clients?search=nobody", "clients?address=192.0.2.0/24", "clients?order=queued",
           "clients?order=traffic", "problems"]


def timed(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return (time.monotonic() - begin) * 1000


def fetch(url: str) -> None:
    with urllib.request.urlopen(url, timeout=30) as answer:
        answer.read()


def measure(name: str, action: Callable[[], object], client: Wire) -> None:
    def ping() -> None:
        client.sock.sendall(b"\xc0\x00")
        client.exactly(2)

    pings: list[float] = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        slowest = pool.submit(lambda: max(timed(action) for _ in range(ROUNDS)))
        while not pings or not slowest.done():
            pings.append(timed(ping))
            time.sleep(0.002)
    print(f"{name:30} slowest {slowest.result():5.0f} ms; PINGRESP median {statistics.median(pings):.1f} ms, slowest {max(pings):.1f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--skeinmqd", required=True)
    parser.add_argument("--sessions", type=int, default=1_000_000)
    options = parser.parse_args()
    with Broker.start(shards=1, binary=options.skeinmqd, settings={"log.level": "info"}) as broker:
        make_sessions(broker.port, options.sessions, lambda number: f"many/{number % 10_000}")
        client = Wire(broker.port, "probe")
        measure("no search", lambda: time.sleep(0.2), client)
        for query in QUERIES:
            measure(query, functools.partial(fetch, f"{broker.admin_url()}/api/v1/{query}"), client)


if __name__ == "__main__":
    main()
