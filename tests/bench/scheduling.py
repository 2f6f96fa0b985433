"""What scheduled messages cost: memory, a restart, a burst that falls due at once, and the rule for silent devices.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/bench/scheduling.py [--messages 1000000]

One node with one shard and a data directory. The figures of a line come from one run.
"""

import argparse
import contextlib
import pathlib
import statistics
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "integration", "conformance", "compat")]

import mqtt_wire as wire  # noqa: E402
import yaml  # noqa: E402
from arguments import count  # noqa: E402
from connectors import blocks_of  # noqa: E402
from mqtt_client import Client  # noqa: E402
from persistence import LASTING  # noqa: E402
from support.broker import Broker, wait_until  # noqa: E402
from support.metrics import value  # noqa: E402
from wide import SECONDS, TOPICS, Site, publish  # noqa: E402

PUBACK_BYTES = 4


def schedule(broker: Broker, messages: int, due: float) -> None:
    """Reads the acknowledgements as bytes, since parsing them would take longer than the broker does."""
    with contextlib.closing(Client(broker.address, 4).handshake("scheduler")) as client, client.socket.makefile("rb") as answers:
        for first in range(0, messages, 1_000):
            numbers = range(first, min(first + 1_000, messages))
            client.send(*(wire.publish(4, f"$delayed/{due:.3f}/fleet/{each}/commands", b"tariff", 1, each - first + 1) for each in numbers))
            assert len(answers.read(PUBACK_BYTES * len(numbers))) == PUBACK_BYTES * len(numbers)


def round_trip_ms(client: Client) -> float:
    began = time.monotonic()
    client.publish("probe", qos=1)
    return (time.monotonic() - began) * 1_000


def summary(times: list[float]) -> str:
    return f"median {statistics.median(times):.1f} ms, 99 % {statistics.quantiles(times, n=100)[-1]:.1f} ms"


def burst(data: pathlib.Path, messages: int) -> None:
    with Broker.start(shards=1, data_dir=data) as broker:
        empty = broker.resident_bytes()
        due = time.time() + 10 + messages / 20_000
        schedule(broker, messages, due)
        broker.stop()
    began = time.monotonic()
    with Broker.start(shards=1, data_dir=data) as broker:
        client = Client(broker.address, 5).handshake("probe", keep_alive=0)
        print(f"{messages:,} wait: {(broker.resident_bytes() - empty) / messages:.0f} bytes of resident memory each, "
              f"and a start takes {time.monotonic() - began:.1f} s")
        listener = Client(broker.address, 5).handshake("listener", clean=False, props=LASTING)
        listener.subscribe("probe", "fleet/+/commands", qos=1)
        listener.disconnect()
        before = [round_trip_ms(client) for _ in range(500)]
        client.subscribe("later")
        client.publish(f"$delayed/{due + 1:.3f}/later", qos=1)
        assert time.time() < due, "scheduling took too long; use fewer messages"
        client.take(topic="later", seconds=SECONDS)
        late, during = time.time() - due - 1, []
        while value(broker, "skeinmq_scheduled_messages") > 0:
            during += [round_trip_ms(client) for _ in range(50)]
        print(f"they fall due together, and are in a queue after {time.time() - due:.1f} s")
        print(f"one that is due a second later is {late:.2f} s late")
        print(f"PUBACK of another client before: {summary(before)}; meanwhile: {summary(during) if during else 'it was over'}")


def silence(folder: pathlib.Path) -> None:
    """The durable subscriber is connected, and acknowledges."""
    def subscriber(site: Site) -> int:
        for first in range(0, len(TOPICS), 500):
            publish(writers[site], TOPICS[first:first + 500])
            for _ in range(500):
                reader.take()
        return len(TOPICS)

    def rule(site: Site) -> int:
        wanted = value(site.broker, "skeinmq_scheduled_total", step="accepted") + publish(writers[site], TOPICS)
        wait_until(lambda: value(site.broker, "skeinmq_scheduled_total", step="accepted") >= wanted, SECONDS, "the rule has run")
        return len(TOPICS)

    with Site() as plain, Site() as watched:
        plain.start({"data_dir": str(folder / "plain")})
        watched.start({"data_dir": str(folder / "watched"), **yaml.safe_load(blocks_of("scheduling.md", "yaml")[0])})
        wait_until(lambda: watched.get("connectors")["connectors"][0]["state"] == "running", SECONDS, "the rule runs")
        writers = {site: site.client() for site in (plain, watched)}
        reader = Client(plain.broker.address, 5).handshake("reader", clean=False, props=LASTING)
        reader.subscribe("fleet/+/telemetry", qos=1)
        rounds = [(plain.micros(lambda: subscriber(plain)), watched.micros(lambda: rule(watched))) for _ in range(5)]
    one, other = (statistics.median(each) for each in zip(*rounds, strict=True))
    print(f"CPU for a reading: {one:.1f} µs with a durable subscriber, {other:.1f} µs with the rule for silence: {other / one:.1f} times")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=count, default=1_000_000)
    messages = parser.parse_args().messages
    with tempfile.TemporaryDirectory(prefix="skeinmq-bench-") as folder:
        silence(pathlib.Path(folder))
        burst(pathlib.Path(folder) / "burst", messages)


if __name__ == "__main__":
    main()
