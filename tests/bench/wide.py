"""Each feature at a small and at a hundredfold size: the CPU time of one unit of work, and the ratio.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/bench/wide.py [--only TEXT] [--scale 0.1]

A case starts one node of each size, with one shard. The two take turns, and each figure is the median of the rounds. A ratio near 1
means that the work does not depend on the size. To add a case, write a function that prepares a node and returns its work.
"""

import argparse
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "integration", "conformance", "compat")]

import mqtt_wire as wire  # noqa: E402
from admin_client import ask  # noqa: E402
from arguments import count, positive  # noqa: E402
from http_callers import Caller  # noqa: E402
from mqtt_client import Client  # noqa: E402
from streams import served  # noqa: E402
from support.broker import Broker, free_port, wait_until  # noqa: E402
from support.metrics import value  # noqa: E402

FACTOR = 100
SECONDS = 600
TOPICS = [f"fleet/d{number % 1_000}/telemetry" for number in range(10_000)]

Work = Callable[[], int]  # returns how many units it has done


class Site(contextlib.ExitStack):
    """One node, and the connections to it."""

    def start(self, config: dict | None = None, rules: list[dict] | None = None) -> None:
        folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="skeinmq-bench-", dir=os.environ.get("TMPDIR"))))
        config = {"limits": {"max_loop_lag_ms": "1m"}, **(config or {})}
        if rules:
            (folder / "acl.yaml").write_text(json.dumps({"rules": rules}))
            config["authorization"] = {"file": str(folder / "acl.yaml")}
        (folder / "broker.yaml").write_text(json.dumps(config))
        self.http_port = free_port()
        arguments = ["--config", str(folder / "broker.yaml"), "--listen", f"http://127.0.0.1:{self.http_port}"]
        self.broker = self.enter_context(Broker.start(shards=1, arguments=arguments))
        for stream in config.get("streams", ()):
            served(self.broker, stream["name"])

    def client(self, client_id: str = "device") -> Client:
        return self.enter_context(contextlib.closing(Client(self.broker.address, 5).handshake(client_id)))

    def caller(self) -> Caller:
        return self.enter_context(Caller(self.http_port))

    def get(self, path: str) -> dict:
        status, answer = ask(self.broker, "/api/v1/" + path)
        assert status == 200, answer
        return answer

    def pages(self, path: str) -> Iterator[dict]:
        cursor = ""
        while cursor is not None:
            page = self.get(path + cursor)
            yield page
            cursor = page["next"] and f"&cursor={page['next']}"

    def micros(self, work: Work) -> float:
        clock = ~self.broker.pid << 3 | 2  # as clock_getcpuclockid() makes it
        before = time.clock_gettime_ns(clock)
        units = work()
        return (time.clock_gettime_ns(clock) - before) / 1_000 / units


def publish(client: Client, topics: Sequence[str], at_once: int = 500, payload: bytes = b"{}", **fields: object) -> int:
    for first in range(0, len(topics), at_once):
        batch = topics[first:first + at_once]
        client.send(*(wire.publish(5, topic, payload, 1, number + 1, **fields) for number, topic in enumerate(batch)))
        for _ in batch:
            assert client.expect(wire.PUBACK).reason < 0x80
    return len(topics)


def subscribe(client: Client, filters: Sequence[str]) -> int:
    for topic_filter in filters:
        client.subscribe(topic_filter)
    return len(filters)


# --- messages beside definitions for other topics

DEFINITIONS = {
    "streams": lambda name, topic: {"name": name, "from": [topic], "max_bytes": "10MiB"},
    "queues": lambda name, topic: {"name": name, "from": topic},
    "checks": lambda name, topic: {"name": name, "topics": [topic], "require": "true"},
    "formats": lambda name, topic: {"name": name, "topics": [topic], "type": "cbor"},
    "receipts": lambda _, topic: {"topics": [topic]},
    "stamps": lambda _, topic: {"topics": [topic]},
    "topic_limits": lambda _, topic: {"filter": topic, "publish_rate": 1_000},
    "topic_metrics": lambda _, topic: {"filter": topic},
}
RULES = {
    "topics": lambda number: {"topics": [f"site{number}/%c/#"]},
    "users": lambda number: {"users": [f"site{number}-*"], "topics": ["fleet/#"]},
    "one client's topics": lambda number: {"clients": ["device"], "topics": [f"site{number}/#"]},
}


def in_batches(site: Site) -> Work:
    return functools.partial(publish, site.client(), TOPICS)


def alone(site: Site) -> Work:
    return functools.partial(publish, site.client(), TOPICS[:1_000], at_once=1)


def by_http(site: Site) -> Work:
    caller = site.caller()

    def work() -> int:
        for topic in TOPICS[:300]:
            assert caller.post(topic + "?qos=1", b"{}").status == 202
        return 300
    return work


def to_a_worker(site: Site) -> Work:
    worker, device = site.client("worker"), site.client()
    worker.subscribe("$share/workers/fleet/+/telemetry")

    def work() -> int:
        for first in range(0, len(TOPICS), 500):
            publish(device, TOPICS[first:first + 500])
            for _ in range(500):
                worker.read_packet()
        return len(TOPICS)
    return work


def subscribing(site: Site) -> Work:
    return functools.partial(subscribe, site.client(), [f"fleet/d{number}/#" for number in range(300)])


def beside_definitions(kind: str, interface: Callable[[Site], Work], site: Site, size: int) -> Work:
    config = {kind: [DEFINITIONS[kind](f"n{number}", f"fleet/+/kind{number}") for number in range(size)]}
    if kind == "formats":  # only a check or a rule asks for a message's format
        config["checks"] = [DEFINITIONS["checks"]("all", "fleet/#")]
    site.start(config)
    return interface(site)


def beside_rules(kind: str, interface: Callable[[Site], Work], site: Site, size: int) -> Work:
    site.start(rules=[{"allow": "all", **rule} for rule in [*map(RULES[kind], range(size)), {"topics": ["fleet/#"]}]])
    return interface(site)


# --- reads

def after_removals(expire: bool, topic_filter: str, site: Site, size: int) -> Work:
    """16 retained messages stay among the removed ones."""
    site.start()
    client = site.client()
    gone = [f"online/d{number}" for number in range(size)]
    publish(client, gone, retain=True, props=[(wire.MESSAGE_EXPIRY, 1)] if expire else [])
    if not expire:
        publish(client, gone, payload=b"", retain=True)
    publish(client, [f"online/d{number}x" for number in range(16)], retain=True)
    wait_until(lambda: value(site.broker, "skeinmq_retained_messages") == 16, SECONDS, "the other messages are gone")
    expected = 16 if topic_filter.startswith("online") else 0

    def work() -> int:
        for _ in range(100):
            client.subscribe(topic_filter)
            for _ in range(expected):
                client.expect(wire.PUBLISH)
        client.barrier()
        return 100
    return work


def replaying_retained(site: Site, size: int) -> Work:
    site.start()
    client = site.client()
    publish(client, [f"online/d{number}" for number in range(size)], retain=True)
    repeats = max(1, 10_000 // size)

    def work() -> int:
        for _ in range(repeats):
            client.subscribe("online/+")
            for _ in range(size):
                client.expect(wire.PUBLISH)
        return repeats * size
    return work


def beside_callers(site: Site, size: int) -> Work:
    site.start()
    service = site.client("service")
    service.subscribe("service")
    callers = [site.caller() for _ in range(size)]
    repeats = max(1, 400 // size)

    def work() -> int:
        for _ in range(repeats):
            for number, caller in enumerate(callers):
                caller.send("service?reply=replies&match=id&timeout=4m", b'{"id":%d}' % number)
            for request in [service.expect(wire.PUBLISH) for _ in callers]:
                service.publish("replies", request.payload, qos=1)
            for number, caller in enumerate(callers):
                assert json.loads(caller.answer().body) == {"id": number}
        return repeats * size
    return work


def over_offline_fleet(path: str, rows: Callable[[dict], int], site: Site, size: int) -> Work:
    """Each device has a command in its queue."""
    site.start()
    for first in range(0, size, 200):
        devices = [Client(site.broker.address, 5) for _ in range(min(200, size - first))]
        for number, device in enumerate(devices, first):
            device.send(wire.connect(5, f"d{number}", props=[(wire.SESSION_EXPIRY, 3_600)]),
                        wire.subscribe(5, 1, [(f"cmd/d{number}", 1)]))
        for device in devices:
            device.expect(wire.CONNACK, reason=0)
            device.expect(wire.SUBACK)
            device.drop()
    publish(site.client(), [f"cmd/d{number}" for number in range(size)])
    repeats = max(1, 5_000 // size)

    def work() -> int:
        for _ in range(repeats):
            assert sum(map(rows, site.pages(path))) == size
        return repeats * size
    return work


@dataclasses.dataclass
class Case:
    name: str
    small: int
    prepare: Callable[[Site, int], Work]


def cases() -> Iterator[Case]:
    bind = functools.partial
    ways = {"a message in a batch": in_batches, "a lone message": alone, "an HTTP publish": by_http, "a job": to_a_worker}
    for kind in DEFINITIONS:
        for unit, way in ways.items():
            yield Case(f"{unit}; {kind}", 1, bind(beside_definitions, kind, way))
    for kind in RULES:
        for unit, way in {"a message in a batch": in_batches, "a SUBSCRIBE": subscribing}.items():
            yield Case(f"{unit}; access rules for {kind}", 10, bind(beside_rules, kind, way))
    for kind, expire in (("deleted", False), ("expired", True)):
        for topic_filter in ("cmd/d1/#", "online/+"):
            yield Case(f"a SUBSCRIBE to {topic_filter}; {kind} retained messages", 1_000, bind(after_removals, expire, topic_filter))
    yield Case("a replayed message; retained messages", 500, replaying_retained)
    yield Case("an HTTP request; waiting callers", 8, beside_callers)
    yield Case("a queue of `pending`; offline clients", 500,
               bind(over_offline_fleet, "pending?limit=0&filter=cmd/%2B", lambda page: page["waiting"]))
    yield Case("a row of `clients list`; offline clients", 500,
               bind(over_offline_fleet, "clients?limit=1000&connected=false", lambda page: len(page["clients"])))


def measure(case: Case, sizes: Sequence[int], rounds: int) -> list[float]:
    with Site() as small, Site() as large:
        sites = [(site, case.prepare(site, size)) for site, size in zip((small, large), sizes)]
        for _, work in sites:
            work()  # warms the caches
        turns = [[site.micros(work) for site, work in sites] for _ in range(rounds)]
        return [statistics.median(each) for each in zip(*turns)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", help="only the cases whose names contain this text")
    parser.add_argument("--rounds", type=count, default=3)
    parser.add_argument("--scale", type=positive, default=1.0, help="multiplies both sizes")
    options = parser.parse_args()
    print("| the unit of work; what grows | sizes | µs, small | µs, large | ratio |\n| --- | --- | --- | --- | --- |")
    for case in cases():
        if options.only and not any(text in case.name for text in options.only):
            continue
        sizes = [max(1, round(case.small * factor * options.scale)) for factor in (1, FACTOR)]
        small, large = measure(case, sizes, options.rounds)
        print(f"| {case.name} | {sizes[0]:,}; {sizes[1]:,} | {small:.1f} | {large:.1f} | {large / small:.1f} |", flush=True)


if __name__ == "__main__":
    main()
