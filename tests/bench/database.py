#!/usr/bin/python3
"""The connector to PostgreSQL: rows a second, and what bad messages, an outage and a silent server cost.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/database.py [--count N] [--rounds N] [--outage SECONDS]

Debian's PostgreSQL runs on the same cores and syncs its commits. The statement is that of the first example in docs/postgres.md. Eight
clients publish 64 bytes of JSON with QoS 1 as fast as the broker acknowledges. The time runs from the first publish until the last row is
committed; CPU is the broker's. The outage is under 1,000 messages a second.
"""

import argparse
import os
import pathlib
import socket
import statistics
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "conformance", "integration")]
os.environ["CONFORMANCE_DEADLINE"] = "120"

import mqtt_wire as wire  # noqa: E402
from connectors import Site  # noqa: E402
from databases import PgBouncer, Postgres, Schema, connector_of_the_manual, table_of_the_manual  # noqa: E402

CLIENTS, WINDOW = 8, 100
GOOD = b'{"temperature": 21.5, "note": "'.ljust(62, b"x") + b'"}'
BAD = GOOD.replace(b"21.5", b"-999")
PUBACK_BYTES = 4


def cpu_seconds(site: Site) -> float:
    return sum(map(int, pathlib.Path(f"/proc/{site.running.pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def flood(site: Site, count: int, bad_of_100: int) -> None:
    """The packets are made beforehand and the answers are not decoded, so this takes little of the cores."""
    sockets = [site.join("", version=4, clean=True).socket for _ in range(CLIENTS)]
    bursts = [b"".join(wire.publish(4, f"fleet/{client}/telemetry", BAD if number < bad_of_100 else GOOD, 1, number + 1)
                       for number in range(WINDOW)) for client in range(CLIENTS)]
    answers = [each.makefile("rb") for each in sockets]
    for _ in range(count // (CLIENTS * WINDOW)):
        for each, burst in zip(sockets, bursts):
            each.sendall(burst)
        for each in answers:
            assert len(each.read(WINDOW * PUBACK_BYTES)) == WINDOW * PUBACK_BYTES


def new_table(server: Postgres) -> Schema:
    db = Schema(server)
    db.ask(table_of_the_manual(0) + "ALTER TABLE readings ADD CHECK (celsius > -274)")
    return db


def rate(folder: pathlib.Path, db: Schema, count: int, bad_of_100: int = 0, **fields: object) -> tuple[float, float]:
    """Messages a second, and microseconds of CPU for each."""
    bad = count * bad_of_100 // 100
    with Site(pathlib.Path(tempfile.mkdtemp(dir=folder)), connector_of_the_manual(0, **{**db.login, **fields})) as site:
        began, before = time.monotonic(), cpu_seconds(site)
        flood(site, count, bad_of_100)
        site.wait(seconds=600, sent=count - bad, dead=bad)
        seconds, cpu = time.monotonic() - began, cpu_seconds(site) - before
    assert db.column("SELECT count(*) FROM readings") == [count - bad]
    db.ask("TRUNCATE readings")
    return count / seconds, cpu / count * 1e6


def p99_at_1000_a_second(site: Site, seconds: int) -> float:
    """Milliseconds until ten messages that are sent together are acknowledged."""
    connection = site.join("", version=4, clean=True).socket
    burst = b"".join(wire.publish(4, f"fleet/{number}/telemetry", GOOD, 1, number + 1) for number in range(10))
    answers, waits, began = connection.makefile("rb"), [], time.monotonic()
    for turn in range(seconds * 100):
        time.sleep(max(0.0, began + turn / 100 - time.monotonic()))
        sent = time.monotonic()
        connection.sendall(burst)
        answers.read(10 * PUBACK_BYTES)
        waits.append(time.monotonic() - sent)
    return statistics.quantiles(waits, n=100)[98] * 1000


def outage(folder: pathlib.Path, db: Schema, seconds: int) -> None:
    with Site(folder / "outage", connector_of_the_manual(0, **db.login)) as site:
        usual = p99_at_1000_a_second(site, min(seconds, 60))
        db.server.end()
        meanwhile = p99_at_1000_a_second(site, seconds)
        db.server.start()
        began = time.monotonic()
        site.wait(seconds=600, sent=(min(seconds, 60) + seconds) * 1000, dead=0)
        print(f"outage of {seconds} s: p99 of PUBACK {meanwhile:.2f} ms, before {usual:.2f} ms; "
              f"caught up in {time.monotonic() - began:.1f} s")


def silent_server(folder: pathlib.Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        connector = connector_of_the_manual(0, url=f"postgresql://mq@127.0.0.1:{silent.getsockname()[1]}/x", password="x", concurrency=1)
        with Site(folder / "silent", connector) as site:
            site.guest().publish("fleet/7/telemetry", GOOD, qos=1)
            with silent.accept()[0]:
                began = time.monotonic()
                site.reconfigure({**connector, "batch": 7})
                with silent.accept()[0]:
                    reloaded = time.monotonic()
                    site.end("stop")
                    print(f"a server that never answers: reload {reloaded - began:.1f} s, stop {time.monotonic() - reloaded:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=200_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--outage", type=int, default=30, metavar="SECONDS", help="0: none")
    options = parser.parse_args()
    count, few = (max(1, wanted // (CLIENTS * WINDOW)) * CLIENTS * WINDOW for wanted in (options.count, options.count // 10))
    with tempfile.TemporaryDirectory() as top, Postgres(fsync="on", shared_buffers="128MB") as server:
        folder, db = pathlib.Path(top), new_table(server)
        with PgBouncer(db) as pooler:
            cases = {"to PostgreSQL": lambda: rate(folder, db, count),
                     "with the publisher": lambda: rate(folder, db, count, publisher=True),
                     "through PgBouncer": lambda: rate(folder, db, count, url=pooler.url),
                     "1 % are refused": lambda: rate(folder, db, few, 1),
                     "all are refused": lambda: rate(folder, db, CLIENTS * WINDOW * 2, 100)}
            for name, run in cases.items():
                a_second, cpu = map(statistics.median, zip(*(run() for _ in range(options.rounds))))
                print(f"{name:20} {a_second:9,.0f} a second {cpu:6.1f} us of CPU a message", flush=True)
        silent_server(folder)
        if options.outage:
            outage(folder, db, options.outage)


if __name__ == "__main__":
    main()
