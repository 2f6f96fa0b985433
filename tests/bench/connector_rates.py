#!/usr/bin/python3
"""Messages a second through one connector to each kind of target, beside mosquitto's own bridge.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/connector_rates.py [--count N] [--rounds N]

Eight clients publish 64 bytes as fast as the broker acknowledges. The time runs from the first publish until the target has the last
message; CPU is that of the broker with the connector. Medians of rounds in which all take turns.
Needs tests/integration/kafka/setup.sh.
"""

import argparse
import collections
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "conformance", "integration")]
os.environ["CONFORMANCE_DEADLINE"] = "30"

from connectors import Site  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import program  # noqa: E402
from targets import HaProxy, Kafka, Mosquitto  # noqa: E402

WIDE = "allow_anonymous true\nmax_inflight_messages 1000\nsys_interval 1\n"


def measure(pid, work):
    """Seconds, and seconds of the process's CPU."""
    def cpu():
        return sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")
    began, before = time.monotonic(), cpu()
    work()
    return time.monotonic() - began, cpu() - before


def publish(broker, count, qos=1):
    subprocess.run([program().replace("skeinmqd", "skeinmq-bench"), "pub", "--port", str(broker.address[1]), "--clients", "8",
                    "--topic", "b", "--qos", str(qos), "--count", str(count), "--warmup", "0", "--stall-seconds", "100"],
                   check=True, capture_output=True)


def bridged(folder, count, qos, ours):
    with Mosquitto(folder / "far", WIDE) as far:
        version = "mqttv50" if qos == 1 else "mqttv311"  # 2.0.11 keeps losing its connection with QoS 2 and MQTT 5
        block = f"connection b\naddress 127.0.0.1:{far.port}\nbridge_protocol_version {version}\ntopic b/# out {qos}\n"
        connector = {"name": "b", "type": "mqtt", "url": far.url, "client_id": "b", "topics": [f"b/# out {qos}"]}
        with Site(folder, connector) if ours else Mosquitto(folder, WIDE + block) as near:
            watcher = Client(far.address, 5).handshake("")
            watcher.subscribe("b/mark")

            def mark():
                Client(near.address, 5).handshake("").publish("b/mark", b"", qos=qos)
                watcher.take()
            mark()
            figures = measure((near.running if ours else near.process).pid, lambda: (publish(near, count, qos), mark()))
            watcher.subscribe("$SYS/broker/publish/bytes/received")
            while int(watcher.take().payload) < 64 * count:
                pass  # ends with an error if some were dropped
            return figures


def sent(folder, count, connector):
    with Site(folder, {"name": "c", "from": ["b/#"], **connector}) as site:
        return measure(site.running.pid, lambda: (publish(site, count), site.wait(sent=count)))


def consumed(folder, count, connector):
    with Site(folder) as site:
        return measure(site.running.pid, lambda: (site.reconfigure({"name": "c", **connector}), site.wait(received=count)))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=200_000)
    parser.add_argument("--rounds", type=int, default=3)
    options, results = parser.parse_args(), collections.defaultdict(list)
    with tempfile.TemporaryDirectory() as top, Kafka(f"{top}/kafka") as kafka, HaProxy(f"{top}/proxy") as proxy:
        for number in range(options.rounds):
            kafka.create(topic := f"t{number}")
            cases = {f"{who} to mosquitto, QoS {qos}": (bridged, qos, who == "SkeinMQ")
                     for qos in (1, 2) for who in ("SkeinMQ", "mosquitto")}
            cases["to HAProxy, signed"] = sent, {"type": "http", "url": proxy.url, "signing_secret": "s" * 32}
            cases["to Kafka"] = sent, {"type": "kafka", "brokers": [kafka.brokers], "topic": topic}
            cases["from Kafka"] = consumed, {"type": "kafka_consumer", "brokers": [kafka.brokers], "from": [topic], "group": topic,
                                             "topic": "${key}"}
            for name, (run, *arguments) in cases.items():
                try:
                    if number == len(results[name]):
                        results[name].append(run(pathlib.Path(tempfile.mkdtemp(dir=top)), options.count, *arguments))
                except AssertionError as problem:
                    print(f"{name}: did not finish: {problem}", flush=True)
    for name, runs in results.items():
        if not runs:
            continue
        seconds, cpu = map(statistics.median, zip(*runs))
        print(f"{name:32} {options.count / seconds:9,.0f} a second {cpu / options.count * 1e6:6.1f} us of CPU a message")


if __name__ == "__main__":
    main()
