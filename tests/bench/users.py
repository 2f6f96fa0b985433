#!/usr/bin/env python3
"""What built-in users cost on three nodes with etcd: import, memory, start, logins, PUBLISH, revocation and failover.

    SKEINMQD=build/release/cmd/skeinmqd/skeinmqd tests/bench/users.py [--users 1000000] [--clients 19500]

Prints each figure beside its goal, and exits with 1 if one is missed. It needs --clients descriptors (ulimit -Hn).
"""

import argparse
import base64
import contextlib
import functools
import hashlib
import json
import os
import pathlib
import resource
import selectors
import shutil
import socket
import sys
import tempfile
import threading
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]
os.environ.setdefault("CONFORMANCE_DEADLINE", "120")

import mqtt_wire as wire  # noqa: E402  (the paths above are needed first)
from admin_client import ask  # noqa: E402
from builtin_users import EtcdUsers, answer_to, ctl, log_in, start_node, wait_for_users  # noqa: E402
from etcd import LASTING  # noqa: E402
from mqtt_client import DEADLINE  # noqa: E402
from support.broker import wait_until  # noqa: E402
from support.metrics import Scrape  # noqa: E402

PASSWORD = "abcdefghijkmnpqrstuvwxyz23"
MISSED = []


def report(what, value, unit, most=None):
    verdict = "" if most is None else f"   goal: at most {most:g}" + ("" if value <= most else "   MISSED")
    print(f"{what:66}{value:10.2f} {unit}{verdict}", flush=True)
    if most is not None and value > most:
        MISSED.append(what)


def name_of(number):
    return f"device-{number:07}"


def quick_hash(number):
    salt = number.to_bytes(12, "big")
    return "$6$" + "$".join(base64.b64encode(each).decode() for each in (salt, hashlib.sha512(PASSWORD.encode() + salt).digest()))


def cpu_of(nodes):
    """Seconds, with the scheduler's resolution."""
    total = 0
    for node in nodes:
        for task in pathlib.Path(f"/proc/{node.pid}/task").iterdir():
            with contextlib.suppress(OSError):
                total += int((task / "schedstat").read_text().split()[0])
    return total / 1e9


def timed(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def restart(cluster, name, empty=False):
    """Seconds from the start of the process to the first login."""
    cluster.kill(name)
    if empty:
        shutil.rmtree(cluster.folder / name)

    def start():
        cluster.start(name)
        wait_until(lambda: try_login(cluster.devices[name], "probe") == 0, 3 * DEADLINE, "a login")
    seconds = timed(start)
    cluster.wait_balanced()
    return seconds


def try_login(address, user, **fields):
    try:
        return answer_to(address, user, PASSWORD, **fields)
    except OSError:
        return None


def failover(cluster):
    """The longest time, over the loss of each node, until 64 durable clients are served again."""
    longest = 0
    for name, other in ("ab", "bc", "ca"):
        cluster.kill(name)
        began = time.monotonic()
        for number in range(64):
            login = functools.partial(try_login, cluster.devices[other], "probe", client_id=f"f{number}", lasting=True)
            wait_until(lambda login=login: login() == 0, DEADLINE, "a durable client is served")
        longest = max(longest, time.monotonic() - began)
        cluster.start(name)
        cluster.wait_balanced()
    return longest


def connect_many(addresses, hellos, keep):
    """200 at a time; returns the sockets if they are kept."""
    kept = []
    for first in range(0, len(hellos), 200):
        sockets = []
        for number, hello in enumerate(hellos[first:first + 200], first):
            sockets.append(socket.create_connection(addresses[number % len(addresses)], DEADLINE))
            sockets[-1].sendall(hello)
        for each in sockets:
            connack = each.recv(256)
            assert connack[0] == 0x20 and connack[3] == 0, connack
            if not keep:
                each.sendall(b"\xe0\x00")
                each.close()
        kept += sockets if keep else []
    return kept


def login_cost(cluster, users, logins):
    node, spent = cluster.nodes["a"], {False: 0, True: 0}
    for turn in range(10):
        named = turn % 2 == 1
        numbers = [(number * 7919 + turn) % users for number in range(logins // 5)]
        hellos = [wire.connect(5, f"c{index}", **({"user": name_of(number), "password": PASSWORD} if named else {}))
                  for index, number in enumerate(numbers)]
        before = cpu_of(cluster.nodes.values())
        connect_many([cluster.devices["a"] if named else node.address], hellos, keep=False)
        spent[named] += cpu_of(cluster.nodes.values()) - before
    report("CPU of an anonymous login, all nodes", spent[False] / logins * 1e6, "us")
    report("CPU of a login with a generated password, to that", spent[True] / spent[False], "x", 1.2)


def publish_cost(folder, messages):
    """One node, with the same rule in a file and in a role. The topic changes, so that each PUBLISH asks the rules."""
    (folder / "acl.yaml").write_text("rules: [{allow: publish, topics: ['devices/%u/#']}]\n")
    with start_node(folder, f"authentication: [{{name: fleet, type: builtin}}]\nauthorization.file: {folder}/acl.yaml\n") as node:
        ctl(node, "roles", "set", "sensor", "--file", folder / "acl.yaml")
        spent = {"file": [], "role": []}
        for user, roles in (("file", []), ("role", ["sensor"])):
            ask(node, "/api/v1/users", "POST", json.dumps({"name": user, "roles": roles, "password_hashes": [quick_hash(1)]}))
        for user in ["file", "role"] * 10:
            with contextlib.closing(log_in(node.devices, user, PASSWORD, user)) as client:
                burst = b"".join(wire.publish(5, f"devices/{user}/{number % 2}", b"x") for number in range(1000))
                before = cpu_of([node])
                client.send(burst * (messages // 10_000))
                client.barrier()
                spent[user].append(cpu_of([node]) - before)
    report("CPU of a PUBLISH by a role, to one by authorization.file", min(spent["role"]) / min(spent["file"]), "x", 1.02)


@contextlib.contextmanager
def changing(node):
    """20 commits a second that concern connected clients; yields their count."""
    stop, commits = threading.Event(), []

    def run():
        due = time.monotonic()
        while not stop.wait(max(0, (due := due + 0.05) - time.monotonic())):
            commits.append(ask(node, "/api/v1/users/probe", "PATCH", json.dumps({"note": str(len(commits))}))[0])
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield commits
    finally:
        stop.set()
        thread.join()


def read_each(sockets):
    """The next bytes of each."""
    with selectors.DefaultSelector() as selector:
        for each in sockets:
            selector.register(each, selectors.EVENT_READ)
        while selector.get_map():
            ready = selector.select(DEADLINE)
            assert ready, "clients have not been told"
            for key, _ in ready:
                selector.unregister(key.fileobj)
                yield key.fileobj.recv(256)


def revocation(cluster, clients):
    node = cluster.nodes["a"]
    hellos = [wire.connect(5, name_of(number), clean=number % 2 == 0, props=LASTING if number % 2 else [], user=name_of(number),
                           password=PASSWORD) for number in range(clients)]
    sockets = connect_many(list(cluster.devices.values()), hellos, keep=True)
    # The last ones have the last slots of each shard, which a walk reaches last.
    late = list(enumerate(sockets))[-120:]

    def all_refused():
        for number, each in late:
            each.sendall(wire.publish(5, f"devices/{name_of(number)}/t", b"x", 1, 1))
        return all(puback[4:5] == b"\x87" for puback in list(read_each([each for _, each in late])))
    assert not all_refused()
    began = time.monotonic()
    with changing(cluster.nodes["b"]) as commits:
        wait_until(lambda: len(commits) >= 40, DEADLINE, "changes flow")
        narrowed = timed(lambda: (ask(node, "/api/v1/roles/sensor", "PUT", '{"rules": []}'), wait_until(all_refused, DEADLINE, "refusals")))
        report(f"a narrower role is in force, with {clients} clients", narrowed, "s", 2)
        gone = json.dumps({"delete": [name_of(number) for number, _ in late]})
        report("deleted users are disconnected",
               timed(lambda: (ask(node, "/api/v1/user-changes", "POST", gone), list(read_each([each for _, each in late])))), "s", 2)
        pings = []
        for _ in range(100):
            for each in sockets[:12]:
                pings.append(timed(lambda each=each: (each.sendall(wire.pingreq()), each.recv(2))))
            if len(pings) % 240 == 0:
                ask(node, "/api/v1/roles/sensor", "PUT", json.dumps({"rules": [], "note": str(len(pings))}))
        report("longest PINGREQ while all clients get new rules", max(pings) * 1000, "ms", 20)
    report("other commits meanwhile", commits.count(200) / (time.monotonic() - began), "/s")
    for each in sockets:
        each.close()


def measure(cluster, options):
    node = cluster.nodes["a"]
    wait_for_users(node)
    ctl(node, "roles", "set", "sensor", "--publish", "devices/%u/#")
    ask(node, "/api/v1/users", "POST", json.dumps({"name": "probe", "password_hashes": [quick_hash(0)]}))
    start, lost = restart(cluster, "c"), failover(cluster)
    file = cluster.folder / "passwd"
    file.write_text("".join(f"{name_of(number)}:{quick_hash(number)}\n" for number in range(options.users)))
    node = cluster.nodes["a"]
    report(f"import of {options.users} users",
           timed(lambda: ctl(node, "users", "import", file, "--role", "sensor", "--merge", timeout=3600)), "s", 120)
    report("memory of the table, a user", Scrape(node)("skeinmq_user_bytes") / options.users, "bytes", 200)
    report("start without users", start, "s")
    report("start with them, more", restart(cluster, "c") - start, "s", 5)
    report("resident memory of that node, with its store's caches", cluster.nodes["c"].resident_bytes() / 2**20, "MiB")
    report("start with an empty disk", restart(cluster, "c", empty=True), "s", 30)
    report("failover without users", lost, "s")
    report("failover with them, more", failover(cluster) - lost, "s", 0.5)
    login_cost(cluster, options.users, options.logins)
    revocation(cluster, options.clients)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for flag, default in (("--users", 1_000_000), ("--clients", 19_500), ("--logins", 20_000), ("--messages", 10_000_000)):
        parser.add_argument(flag, type=int, default=default)
    options = parser.parse_args()
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    if options.clients > min(options.users, hard - 200):
        parser.error(f"--clients is at most --users, and below the limit of descriptors ({hard})")
    with tempfile.TemporaryDirectory(prefix="skeinmq-users-", dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        publish_cost(pathlib.Path(folder), options.messages)
        cluster = EtcdUsers(pathlib.Path(folder))
        try:
            measure(cluster, options)
        finally:
            cluster.stop()
    return 1 if MISSED else 0


if __name__ == "__main__":
    sys.exit(main())
