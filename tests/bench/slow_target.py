#!/usr/bin/python3
"""Whether `format: lines` keeps up, by default, with a mock of InfluxDB 3 that answers once a second.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/slow_target.py [--rate N] [--seconds N] [--bytes N] [--refused N]

One client publishes to 1,000 topics with QoS 1. The connector keeps up if its backlog stays near two seconds of messages.
With --refused, a new device adds N points to each 1,000, and the mock refuses those as the endpoint at --path does.
"""

import argparse
import pathlib
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "conformance", "integration")]

import mqtt_wire as wire  # noqa: E402
from connectors import Site, example  # noqa: E402
from targets import WebServer, write_to_influxdb_3  # noqa: E402

TOPICS = 1000
PUBACK_BYTES = 4


def answer_at_the_next_flush(request: object) -> int:
    status = write_to_influxdb_3(request, b"device=refused")
    if request.stored:
        time.sleep(1 - time.monotonic() % 1)
    return status


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rate", type=int, default=20_000)
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--bytes", type=int, default=64)
    parser.add_argument("--refused", type=int, default=0)
    parser.add_argument("--path", default="/api/v3/write_lp?db=raw")
    options = parser.parse_args()
    payload = b'{"temperature": 21.5}'.ljust(options.bytes)
    devices = [*range(TOPICS), *["refused-00000"] * options.refused]
    burst = b"".join(wire.publish(4, f"fleet/{device}/telemetry", payload, 1, number) for number, device in enumerate(devices, 1))
    with tempfile.TemporaryDirectory() as top, WebServer() as web, \
            Site(pathlib.Path(top), example("influxdb.md", url=web.url + options.path), secrets={"influx": "hush"}) as site:
        web.answer = answer_at_the_next_flush
        connection = site.join("", version=4, clean=True).socket
        answers, began, published = connection.makefile("rb"), time.monotonic(), 0
        while published < options.rate * options.seconds:
            time.sleep(max(0.0, began + published / options.rate - time.monotonic()))
            connection.sendall(burst.replace(b"-00000", b"-%05d" % (published // TOPICS % 100_000)))
            answers.read(len(devices) * PUBACK_BYTES)
            published += TOPICS
        rate = published / (time.monotonic() - began)
        row = site.wait()
        print(f"published {rate:,.0f} a second; backlog at the end: {(published - row['sent']) / rate:.1f} s; "
              f"dead letters: {row['dead']} of {published // TOPICS * options.refused}")


if __name__ == "__main__":
    main()
