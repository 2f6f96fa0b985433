#!/usr/bin/python3
"""Logins from PostgreSQL: their rate, the time to revoke, and what is left after many of them.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/database_logins.py rate|revoke|churn

Prints each figure beside its goal, and exits with 1 if one is missed. `revoke` needs --clients descriptors (ulimit -Hn).
"""

import argparse
import contextlib
import multiprocessing
import pathlib
import resource
import selectors
import statistics
import sys
import tempfile
import time
import types

from users import MISSED, connect_many, cpu_of, report, timed  # it sets the paths of the others

# isort: split
import mqtt_wire as wire
from builtin_users import address_for_users, answer_to
from databases import Postgres
from etcd import LASTING
from login_tables import Devices, LoginNode, config_of
from statefulset import Pods
from support.metrics import value


def fill(server, rows):
    db = Devices(server, "probe")
    db.add(f"SELECT 'd' || n FROM generate_series(0, {rows - 1}) n")
    db.ask("ANALYZE devices, rules")
    return db


def hellos(many, rows):
    return [wire.connect(5, f"c{number % 1000}", user=f"d{number * 7919 % rows}", password="secret") for number in range(many)]


def p99_beside(client, address, packets, per_second):
    """Of a PUBLISH and its PUBACK, in milliseconds, while another process logs in at that rate."""
    def log_in():
        began = time.monotonic()
        for first in range(0, len(packets), 4):
            time.sleep(max(0, began + first / per_second - time.monotonic()))
            if address:
                connect_many([address], packets[first:first + 4], keep=False)
    load, times = multiprocessing.get_context("fork").Process(target=log_in), []
    load.start()
    while load.is_alive():
        times.append(timed(lambda: client.publish("fleet/probe/t", qos=1)))
        time.sleep(0.002)
    assert load.exitcode == 0
    return statistics.quantiles(times, n=100)[98] * 1000


def rate(server, folder, options):
    with LoginNode(folder, fill(server, options.rows).fields()) as node:
        packets, probe = hellos(options.logins // 5, options.rows), node.join("probe")
        before = cpu_of([node.running])
        seconds = timed(lambda: connect_many([node.address], packets, keep=False))
        report(f"time for 2,000 logins ({len(packets) / seconds:.0f} a second)", seconds / len(packets) * 2000, "s", 1)
        report("the node's CPU for a login", (cpu_of([node.running]) - before) / len(packets) * 1e6, "us")
        backends = server.ask("SELECT pid FROM pg_stat_activity WHERE application_name = 'skeinmq'")
        report("the database's", cpu_of(types.SimpleNamespace(pid=pid) for (pid,) in backends) / len(packets) * 1e6, "us")
        idle, anonymous, loaded = (p99_beside(probe, address, packets[::2], 2000) for address in (None, node.running.address, node.address))
        report("another client's p99 without logins", idle, "ms")
        report("... beside 2,000 anonymous logins a second", anonymous, "ms")
        report("... beside 2,000 logins a second from the database", loaded, "ms", 1.1 * idle)


def revoke(server, folder, options):
    """Two nodes and durable sessions, so half of the clients are relayed. Each change is for one client in 20."""
    db, pods = fill(server, options.clients), Pods(folder, shards=2)
    (folder / "config.yaml").write_text(config_of(db.fields(recheck=options.recheck)))
    pods.arguments = ["--config", str(folder / "config.yaml"), "--listen", "tcp://127.0.0.1:0?name=users&authentication=fleet"]
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as waiting:
        stack.callback(pods.stop)
        pods.settle(2)
        addresses = [address_for_users(node) for node in pods.nodes.values()]
        packets = [wire.connect(5, f"c{number}", user=f"d{number}", password="secret", clean=False, props=LASTING, keep_alive=0)
                   for number in range(options.clients)]
        for number, each in enumerate(connect_many(addresses, packets, keep=True)):
            waiting.register(stack.enter_context(each), selectors.EVENT_READ, number)
        for rest, change in enumerate(("DELETE FROM devices", "UPDATE devices SET salt = 'new'", "UPDATE rules SET action = 'publish'")):
            db.ask(f"{change} WHERE substring(name FROM '[0-9]+')::int % 20 = {rest}")
            began, left = time.monotonic(), set(range(rest, options.clients, 20))
            assert answer_to(addresses[0], f"d{rest}", "secret") == (0 if "rules" in change else 0x86)
            while left and (ready := waiting.select(4 * options.recheck)):
                for key, _ in ready:
                    left.remove(key.data)  # no other client is disconnected
                    waiting.unregister(key.fileobj)
            report(f"last disconnect after {change}", time.monotonic() - began, "s", options.recheck + 2)


def churn(server, folder, options):
    with LoginNode(folder, fill(server, options.logins).fields(recheck=1)) as node:
        packets = hellos(options.logins, options.logins)
        connect_many([node.address], packets[:len(packets) // 2], keep=False)
        before = node.running.resident_bytes()
        connect_many([node.address], packets[len(packets) // 2:], keep=False)
        node.wait_figure("logins", 0)
        report(f"logins still watched after {len(packets)}", value(node.running, "skeinmq_recheck_logins"), "", 0)
        report("memory gained in the second half", (node.running.resident_bytes() - before) / 2**20, "MiB")


def main():
    parts = {each.__name__: each for each in (rate, revoke, churn)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--clients", type=int, default=19_500)
    parser.add_argument("--logins", type=int, default=100_000)
    parser.add_argument("--recheck", type=int, default=5, help="seconds")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with Postgres(shared_buffers="512MB") as server, tempfile.TemporaryDirectory() as folder:
        parts[options.part](server, pathlib.Path(folder), options)
    return 1 if MISSED else 0


if __name__ == "__main__":
    sys.exit(main())
