"""The stream `readings`, and clients that write and read it."""

import json
import types
from collections.abc import Iterable

import mqtt_wire as wire
from admin_client import ask
from mqtt_client import DEADLINE, Client
from support.broker import Broker, wait_until

READINGS = {"name": "readings", "from": ["fleet/+/telemetry"], "max_bytes": "64MiB"}
CONFIG = json.dumps({"streams": [READINGS]})
ALL = "fleet/+/telemetry"
MESSAGES = "/api/v1/streams/readings/messages"
SERIES = "/api/v1/streams/readings/series"
REPLAYS = "/api/v1/streams/readings/replays"


def topic_of(device: int) -> str:
    return f"fleet/{device}/telemetry"


def write(client: Client, numbers: range, devices: int = 1, size: int = 1) -> None:
    """The devices take turns. A payload is its number, padded with blanks."""
    batch = max(1, min(200, 50_000 // size))  # retention never divides what arrives in one turn
    for first in range(0, len(numbers), batch):
        part = numbers[first:first + batch]
        client.send(*(wire.publish(client.version, topic_of(each % devices), b"%*d" % (size, each), 1, client.new_id()) for each in part))
        assert all(client.expect(wire.PUBACK).reason < 0x80 for _ in part)


def since(offset: str) -> list[tuple]:
    return [(wire.USER_PROPERTY, ("stream-offset", offset))]


def read(client: Client, count: int) -> list[int]:
    return [int(client.take().payload) for _ in range(count)]


def numbers_of(messages: Iterable) -> list[int]:
    return [int(each.payload) for each in messages]


def answer_to_reader(client: Client, topic_filter: str, offset: str) -> tuple[int, str]:
    """The reason code and the reason string of the SUBACK."""
    client.send(wire.subscribe(5, client.new_id(), [(topic_filter, 1)], since(offset)))
    suback = client.expect_suback()
    return suback.codes[0], wire.value_of(suback, wire.REASON_STRING) or ""


def served(node: Broker, name: str = "readings", **wanted: object) -> types.SimpleNamespace:
    """Waits until a node serves the stream, and its fields have these values or meet these conditions."""
    def look() -> dict | None:
        row = next((row for row in ask(node, "/api/v1/streams")[1].get("streams", []) if row["name"] == name and row["owner"]), None)
        return row if row and all(each(row[key]) if callable(each) else row[key] == each for key, each in wanted.items()) else None
    return types.SimpleNamespace(**wait_until(look, DEADLINE, f"the stream {name} is served with {wanted}"))
