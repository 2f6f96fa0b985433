"""What a stream costs, and how fast it is read. One node with two shards, and payloads of 64 bytes.

    SKEINMQD=PATH/TO/skeinmqd SKEINMQ_BENCH=PATH/TO/skeinmq-bench python3 tests/bench/history.py

cost     CPU time a message and messages a second, with and without a stream of the topics
device   one device's 1,000 messages among --messages, by the admin API and by MQTT, after a restart
readers  other clients' p99 latency, alone and beside ten readers from `earliest`
level    disk and memory while a stream stays at max_bytes; --level-seconds 3600 is an hour
"""

import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "integration", "conformance", "compat")]

from admin_client import ask  # noqa: E402
from arguments import count, positive  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import MESSAGES, read, served, since  # noqa: E402
from support.broker import Broker  # noqa: E402

PARTS = ("cost", "device", "readers", "level")
DEVICE, OF_DEVICE = "fleet/sought", 1_000
MIB = 1 << 20


@contextlib.contextmanager
def node(folder: pathlib.Path, max_bytes: str | None) -> Iterator[Broker]:
    streams = [{"name": "readings", "from": ["fleet/+"], "max_bytes": max_bytes}] if max_bytes else []
    (folder / "broker.yaml").write_text(json.dumps({"streams": streams, "limits": {"max_total_queued_bytes": "64GiB"}}))
    with Broker.start(shards=2, data_dir=folder / "data", arguments=["--config", str(folder / "broker.yaml")]) as broker:
        if streams:
            served(broker)
        yield broker


@contextlib.contextmanager
def scratch() -> Iterator[pathlib.Path]:
    with tempfile.TemporaryDirectory(prefix="skeinmq-bench-", dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        yield pathlib.Path(folder)


def load(broker: Broker, *arguments: object) -> subprocess.Popen:
    command = [os.environ["SKEINMQ_BENCH"], *arguments, "--qos", 1, "--json", "--port", broker.port, "--broker-pid", broker.pid]
    return subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True)


def result_of(generator: subprocess.Popen) -> dict:
    output = generator.communicate()[0]
    if generator.returncode != 0:
        sys.exit(f"skeinmq-bench has failed: {output}")
    return json.loads(output)


def measure_cost(seconds: float) -> None:
    for title, max_bytes in (("no stream", None), ("a stream", "8GiB")):
        for scenario in ("pub", "pairs"):
            with scratch() as folder, node(folder, max_bytes) as broker:
                result = result_of(load(broker, scenario, "--topic", "fleet", "--seconds", seconds))
            print(f"cost: {title}, {scenario}: {result['acknowledged'] / result['seconds']:,.0f} messages/s, "
                  f"{result['broker']['cpu_seconds'] / result['acknowledged'] * 1e6:.1f} us of CPU each")


def fill(broker: Broker, messages: int) -> None:
    """The sought device publishes whenever the stream has grown by its share."""
    generator = load(broker, "pub", "--topic", "fleet", "--clients", 500, "--window", 8, "--count", messages, "--warmup", 0)
    device = Client(broker.address, 5).handshake()
    for number in range(OF_DEVICE):
        while generator.poll() is None and served(broker).messages < number * messages // OF_DEVICE:
            time.sleep(0.02)
        device.publish(DEVICE, b"%64d" % number)
    device.publish("fleet/end", qos=1)
    print(f"device: {messages:,} messages stored in {result_of(generator)['seconds']:.0f} s")


def measure_device(broker: Broker) -> None:
    began = time.monotonic()
    rows, cursor = [], ""
    while cursor is not None:
        page = ask(broker, f"{MESSAGES}?filter={DEVICE}&limit=1000&cursor={cursor}")[1]
        rows, cursor = rows + page["messages"], page["next"]
    by_api = time.monotonic() - began
    reader = Client(broker.address, 5).handshake()
    began = time.monotonic()
    reader.subscribe(DEVICE, props=since("earliest"))
    if read(reader, OF_DEVICE) != list(range(OF_DEVICE)) or len(rows) != OF_DEVICE:
        sys.exit("the device's messages are not all there")
    print(f"device: its {OF_DEVICE:,} in {by_api:.3f} s by the API, and then in {time.monotonic() - began:.3f} s by MQTT")
    reader.close()


def p99_beside(broker: Broker, readers: int, seconds: float) -> float:
    command = ["mosquitto_sub", "-p", str(broker.port), "-q", "1", "-t", "$share/$since:earliest/fleet/+"]
    running = [subprocess.Popen(["chrt", "--idle", "0", *command], stdout=subprocess.DEVNULL) for _ in range(readers)]
    try:
        served(broker, readers=readers)
        result = result_of(load(broker, "pairs", "--topic", "other", "--rate", 5_000, "--seconds", seconds))
        if readers:
            stream = served(broker)
            print(f"readers: the slowest has read {stream.messages - stream.lag:,} messages")
        return result["latency_us"]["p99"]
    finally:
        for each in running:
            each.kill()  # it can hang in its handler of SIGTERM
            each.wait()


def measure_readers(broker: Broker, seconds: float) -> None:
    rounds = [(p99_beside(broker, 0, seconds), p99_beside(broker, 10, seconds)) for _ in range(3)]
    alone, beside = map(statistics.median, zip(*rounds, strict=True))
    print(f"readers: p99 {alone:.0f} us alone, {beside:.0f} us beside ten readers, ratio {beside / alone:.2f}")


def measure_level(seconds: float, rate: int) -> None:
    samples = []
    with scratch() as folder, node(folder, "32MiB") as broker:
        generator = load(broker, "pub", "--topic", "fleet", "--rate", rate, "--seconds", seconds)
        while generator.poll() is None:
            disk = subprocess.run(["du", "-sk", folder], capture_output=True, text=True, check=False).stdout.split()[0]
            samples.append((int(disk) // 1024, broker.resident_bytes() // MIB))
            time.sleep(seconds / 200)
        print(f"level: {result_of(generator)['acknowledged']:,} messages through a stream of 32 MiB")
    tenths = [samples[len(samples) * tenth // 10:len(samples) * (tenth + 1) // 10] for tenth in range(10)]
    for column, title in enumerate(("disk", "memory")):
        print(f"level: most {title} in each tenth, MiB:", *(max(each[column] for each in tenth) for tenth in tenths))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--messages", type=count, default=10_000_000, help="in the stream of `device` and `readers`")
    parser.add_argument("--seconds", type=positive, default=5, help="of each run of `cost` and `readers`")
    parser.add_argument("--level-seconds", type=positive, default=120)
    parser.add_argument("--level-rate", type=count, default=50_000, help="messages a second")
    options = parser.parse_args()
    if "cost" in options.parts:
        measure_cost(options.seconds)
    if {"device", "readers"} & set(options.parts):
        with scratch() as folder:
            with node(folder, "32GiB") as broker:
                fill(broker, options.messages)
            with node(folder, "32GiB") as broker:
                if "device" in options.parts:
                    measure_device(broker)
                if "readers" in options.parts:
                    measure_readers(broker, options.seconds)
    if "level" in options.parts:
        measure_level(options.level_seconds, options.level_rate)


if __name__ == "__main__":
    main()
