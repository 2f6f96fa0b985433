#!/usr/bin/python3
"""The rate of one rule, its effect on publishers, and the time of costly checks.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/rules.py [--count N] [--rounds N] [--only rate|latency|checks]

The rule is the alarm of docs/rules.md; each reading has 200 bytes and QoS 1, and gives a row. For the latency, one client publishes
one reading at a time. A rule makes each reading durable, so it is compared with a durable subscriber too.
"""

import argparse
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "conformance", "integration")]
os.environ["CONFORMANCE_DEADLINE"] = "60"

import mqtt_wire as wire  # noqa: E402
from connectors import Site, example  # noqa: E402

TOPIC = "fleet/sensor-1/telemetry"
READING = json.dumps({"temperature": 85.5, "humidity": 41, "battery": 97, "place": {"lat": 52.52, "lon": 13.4}, "note": "x" * 98}).encode()
ONES = b"[" + b"1," * 2040 + b"1]"
BURST, PUBACK_BYTES = 500, 4
CHECKS = {
    "ordinary": ("number('temperature') BETWEEN -40 AND 125", READING),
    "deep": ("number('t')", b"[" * 4096),
    "keys": ("number('t')", json.dumps({f"{key:x}": 0 for key in range(400)}).encode()),
    "escapes": ("payload->>0", b'["' + b"\\u0041 " * 580 + b'"]'),
    "join": ("(SELECT count(*) FROM json_each(payload) a, json_each(payload) b)", ONES),
    "fields": ("(SELECT sum(payload->>key) FROM json_each(payload))", ONES),
    "like": (f"text() LIKE '%{'a' * 22}b%'", b"a" * 4096),
}


def rate(folder, count):
    burst = b"".join(wire.publish(4, TOPIC, READING, 1, packet_id + 1) for packet_id in range(BURST))
    with Site(folder, example("rules.md")) as site:
        devices = [site.join(f"d{number}", 4, clean=True) for number in range(4)]
        readers = [device.socket.makefile("rb") for device in devices]
        began, sent = time.monotonic(), 0
        while sent < count:
            for device in devices:
                device.send(burst)
            sent += sum(len(reader.read(BURST * PUBACK_BYTES)) for reader in readers) // PUBACK_BYTES
        site.wait(sent=sent)
        print(f"filter and reshape, {len(READING)} bytes: {sent / (time.monotonic() - began):,.0f} a second")


def microseconds(client, topic, payload):
    began = time.perf_counter()
    client.publish(topic, payload, 1, ok=(0, 0x10, 0x99))
    return (time.perf_counter() - began) * 1e6


def latency(folder, rounds):
    with Site(folder, example("rules.md")) as site:
        backend = site.join("backend")
        backend.subscribe("kept", "fleet/kept/telemetry", qos=1)
        backend.disconnect()
        cases = {"no subscriber": "none", "the rule": TOPIC, "an offline durable subscriber": "kept", "both": "fleet/kept/telemetry"}
        device, times = site.guest(), {name: [] for name in cases}
        for _ in range(rounds):
            for name, topic in cases.items():
                times[name] += [microseconds(device, topic, READING) for _ in range(300)]
    for name, taken in times.items():
        print(f"PUBACK with {name}: p50 {statistics.median(taken):.0f} us, p99 {statistics.quantiles(taken, n=100)[-1]:.0f} us")


def checks(folder):
    with Site(folder, checks=[{"name": name, "topics": [name], "require": sql} for name, (sql, _) in CHECKS.items()]) as site:
        device = site.guest()
        for name, (_, payload) in CHECKS.items():
            added = [microseconds(device, name, payload) - microseconds(device, "unchecked", payload) for _ in range(200)]
            print(f"check {name}: {statistics.median(added):.0f} us")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=200_000)
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--only", choices=("rate", "latency", "checks"))
    options = parser.parse_args()
    for run, *arguments in ((rate, options.count), (latency, options.rounds), (checks,)):
        if options.only in (None, run.__name__):
            with tempfile.TemporaryDirectory() as folder:
                run(pathlib.Path(folder), *arguments)


if __name__ == "__main__":
    main()
