"""Faults that last until every client has been served again, on a cluster with default settings.

Each is a context manager of the nodes that does its harm on entry and heals it on exit; lasting() makes a fault of it. How long
clients waited is printed and not asserted: the simulator judges that (tests/sim/outage.h).
"""

import asyncio
import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import re
import signal
import subprocess
import threading
import time
import urllib.error
import urllib.request

from crash.world import Stuck
from faults import fault
from mqtt_client import Client
from mqtt_wire import PUBACK, publish
from support.broker import program, wait_until

DEFAULTS = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m", "log.level": "info"}
PATIENCE_SECONDS = 120
CONNECTIONS = 5  # of a link: pings, routes, the mail of two shards, the witness
_filters = itertools.count()


def ask(nodes, name, path):
    """The status and JSON of a node's admin API; (0, {}) if it does not answer."""
    try:
        with nodes.hosts[name].entered(), urllib.request.urlopen(nodes.nodes[name].admin_url() + path, timeout=1) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)
    except (OSError, LookupError):
        return 0, {}


def ask_all(nodes, path):
    """The answers by node. A flapping fault may kill or start a node meanwhile."""
    return {name: ask(nodes, name, path) for name in list(nodes.nodes)}


def ready(nodes):
    return [name for name, (code, _) in ask_all(nodes, "/readyz").items() if code == 200]


def subscribes(nodes, preferred):
    """A new subscription is acknowledged by that node, or by another one if the load balancer has taken it out."""
    names = nodes.balanced_to
    try:
        address = nodes.nodes[preferred if preferred in names else names[0]].address
        with nodes.clients.entered(), contextlib.closing(Client(address, 5)) as client:
            client.handshake("").subscribe(f"lasting/{next(_filters)}", qos=1)
    except (AssertionError, LookupError, OSError):
        return False
    return True


class Waits:
    """The longest time without an acknowledgement, of each publisher and of new subscriptions."""

    def __init__(self, world):
        self.world, self.longest = world, (0.0, "nobody")
        self.names = list(world.broker.nodes)
        self.since = dict.fromkeys([*world.publishers, *(f"SUBACK at {name}" for name in self.names)], time.monotonic())

    def served(self, who):
        now = time.monotonic()
        self.longest, self.since[who] = max(self.longest, (now - self.since[who], getattr(who, "name", who))), now

    async def watch_publishers(self):
        marks = {writer: writer.sequence for writer in self.world.publishers}
        while True:
            await asyncio.sleep(0.1)
            for writer, mark in marks.items():
                if newest := max((message.sequence for message in self.world.latest(writer, mark)), default=0):
                    marks[writer] = newest
                    self.served(writer)

    async def watch_subscriptions(self):
        await asyncio.gather(*map(self.watch_subscriptions_at, self.names))

    async def watch_subscriptions_at(self, name):
        while True:
            await asyncio.sleep(0.2)
            if await self.world.outside(lambda: subscribes(self.world.broker, name)):
                self.served(f"SUBACK at {name}")

    async def balance(self):
        while True:
            self.world.broker.balanced_to = await self.world.outside(lambda: ready(self.world.broker))
            await asyncio.sleep(0.5)

    def waiting_since(self, moment):
        return [getattr(who, "name", who) for who, since in self.since.items() if since < moment]


def lasting(harm, text, at_least, offline):
    """Everybody has to be served after the fault has lasted `at_least` seconds. `offline`: the nodes that may be no members then,
    of which one has to be; empty: no node is evicted at any time; None: either."""
    async def body(world):
        nodes, waits = world.broker, Waits(world)
        before = await world.outside(nodes.state)
        manager = harm(nodes)
        watches = [world.spawn(each()) for each in (waits.watch_publishers, waits.watch_subscriptions, waits.balance)]
        await world.outside(manager.__enter__)
        try:
            await asyncio.sleep(at_least)
            moment = time.monotonic()
            while waiting := waits.waiting_since(moment):
                for watch in filter(asyncio.Task.done, watches):
                    watch.result()  # it has failed
                if time.monotonic() > moment + PATIENCE_SECONDS:
                    raise Stuck(f"not served while the fault lasts: {waiting}")
                await asyncio.sleep(0.1)
            during = await world.outside(nodes.state)
            world.status = await world.outside(lambda: {name: view for name, (_, view) in ask_all(nodes, "/api/v1/cluster").items()})
        finally:
            for watch in watches:
                watch.cancel()
            nodes.balanced_to = []
            await world.outside(lambda: manager.__exit__(None, None, None))
        print(f"\n{text}: the longest wait was {waits.longest[0]:.1f} s ({waits.longest[1]})")
        if offline is None:
            return
        out = {name for name, node in during["nodes"].items() if node["state"] == "away"}
        changed = {name for name, node in during["nodes"].items() if node["since"] != before["nodes"][name]["since"]}
        assert (len(out) == 1 and out <= set(offline)) if offline else not changed, during["nodes"]
    return fault(text, body)


@contextlib.contextmanager
def rules(host, *all_rules):
    host.dropped = True
    for rule in all_rules:
        host.run("iptables", "-w", "-A", *rule)
    yield
    for rule in all_rules:
        host.run("iptables", "-w", "-D", *rule)


RESET = ("-p", "tcp", "-j", "REJECT", "--reject-with", "tcp-reset")


def rejects_incoming(name, peers):
    """To its peers it looks killed, and it notices only silence. It does not reach etcd either."""
    def harm(nodes):
        hosts = [nodes.hosts[peer] for peer in peers] + nodes.etcd_hosts
        return rules(nodes.hosts[name], *(("INPUT", "-s", host.address, *RESET) for host in hosts))
    return harm


def cut(name, peers, one_way=False, reject=False, from_etcd=False):
    def harm(nodes):
        action = RESET if reject else ("-j", "DROP")
        chains = [("OUTPUT", "-d")] if one_way or reject else [("OUTPUT", "-d"), ("INPUT", "-s")]
        hosts = [nodes.hosts[peer] for peer in peers] + (nodes.etcd_hosts if from_etcd else [])
        return rules(nodes.hosts[name], *((*chain, host.address, *action) for chain in chains for host in hosts))
    return harm


@contextlib.contextmanager
def cut_all_from_etcd(nodes):
    with contextlib.ExitStack() as stack:
        for name in nodes.nodes:
            stack.enter_context(cut(name, [], from_etcd=True)(nodes))
        yield


def forget_flow(name, peer, index):
    """Drops one TCP connection between two nodes by its ports, as a firewall does that has forgotten it. With `index` from 0 to
    CONNECTIONS - 1 each has its turn: they are ordered by the bytes that they have carried."""
    def harm(nodes):
        flows = []
        for line in nodes.hosts[name].run("ss", "-HOtin", "state", "established", "dst", nodes.hosts[peer].address).splitlines():
            carried = sum(map(int, re.findall(r"bytes_(?:acked|received):(\d+)", line)))
            flows.append((carried, *re.findall(r"10\.[\d.]+]?:(\d+)", line)))  # gRPC's sockets read [::ffff:10.0.0.1]:7883
        assert len(flows) >= CONNECTIONS, flows
        _, here, there = sorted(flows, reverse=True)[index]
        return rules(nodes.hosts[name], ("OUTPUT", "-p", "tcp", "--sport", here, "--dport", there, "-j", "DROP"),
                     ("INPUT", "-p", "tcp", "--sport", there, "--dport", here, "-j", "DROP"))
    return harm


def drop_large_packets(name, peers, from_etcd=False):
    """On the wire, in both directions, as a tunnel does whose MTU is too small."""
    drop = ("-m", "length", "--length", "1451:65535", "-j", "DROP")

    @contextlib.contextmanager
    def harm(nodes):
        here = nodes.hosts[name]
        with contextlib.ExitStack() as stack:
            for there in [nodes.hosts[peer] for peer in peers] + (nodes.etcd_hosts if from_etcd else []):
                stack.enter_context(rules(here, ("INPUT", "-s", there.address, *drop)))
                stack.enter_context(rules(there, ("INPUT", "-s", here.address, *drop)))
            yield
    return harm


@contextlib.contextmanager
def shaped(command, device, rate):
    """`command` runs a program in the namespace of the device."""
    command("tc", "qdisc", "add", "dev", device, "root", "tbf", "rate", rate, "burst", "64kb", "latency", "100ms")
    yield
    command("tc", "qdisc", "del", "dev", device, "root")


def slow_down(name, rate):
    """All that the node sends and receives, while its peers have 0.5 MB a second more for it."""
    @contextlib.contextmanager
    def harm(nodes):
        host = nodes.hosts[name]
        with bulk_traffic_to(nodes, name), shaped(host.run, "eth0", rate), shaped(nodes.network.run_at_switch, host.port, rate):
            yield
    return harm


@contextlib.contextmanager
def bulk_traffic_to(nodes, name):
    """Retained messages go to every node. QoS 0, so that their publisher does not wait for them."""
    other = next(each for each in nodes.nodes if each != name)
    ended = threading.Event()

    def send():
        while not ended.wait(0.1):
            with contextlib.suppress(AssertionError, OSError), nodes.clients.entered():
                with contextlib.closing(Client(nodes.nodes[other].address, 5)) as client:
                    client.handshake("")
                    while not ended.wait(0.1):
                        client.send(publish(5, "bulk", b"x" * 50_000, retain=True))
    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def lose_packets(name, percent, peers=None, on_the_wire=True):
    """Of both directions. A sender learns at once of a packet that its own firewall drops, and of none that is lost on the wire."""
    drop = ("-m", "statistic", "--mode", "random", "--probability", percent / 100, "-j", "DROP")

    @contextlib.contextmanager
    def harm(nodes):
        here = nodes.hosts[name]
        with contextlib.ExitStack() as stack:
            for there in (nodes.hosts[other] for other in peers or nodes.hosts if other != name):
                stack.enter_context(rules(here, ("INPUT", "-s", there.address, *drop)))
                stack.enter_context(rules(there, ("INPUT", "-s", here.address, *drop)) if on_the_wire else
                                    rules(here, ("OUTPUT", "-d", there.address, *drop)))
            yield
    return harm


def disks(names, file, content=""):
    """See tests/support/hang.cc."""
    @contextlib.contextmanager
    def harm(nodes):
        for name in names:
            (nodes.hang_folder(name) / file).write_text(content)
        yield
        for name in names:
            (nodes.hang_folder(name) / file).unlink()
    return harm


def start_with_clock(name, seconds):
    @contextlib.contextmanager
    def harm(nodes):
        nodes.kill(name)
        with disks([name], "clock", str(seconds))(nodes):
            nodes.start(name)
            yield
    return harm


def together(*harms):
    @contextlib.contextmanager
    def harm(nodes):
        with contextlib.ExitStack() as stack:
            for each in harms:
                stack.enter_context(each(nodes))
            yield
    return harm


def flapping(inner, bad_seconds, good_seconds):
    @contextlib.contextmanager
    def harm(nodes):
        healed = threading.Event()

        def flap():
            while not healed.is_set():
                with inner(nodes):
                    healed.wait(bad_seconds)
                healed.wait(good_seconds)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            flaps = pool.submit(flap)
            try:
                yield
            finally:
                healed.set()
        flaps.result()
    return harm


def stalled(*names):
    @contextlib.contextmanager
    def harm(nodes):
        for name in names:
            nodes.suspend(name)
        yield
        for name in names:
            nodes.resume(name)
    return harm


def killed(name):
    @contextlib.contextmanager
    def harm(nodes):
        nodes.kill(name)
        yield
        nodes.start(name)
    return harm


def then_replaced(inner, name):
    """The machine comes back with an empty disk, and without its fault."""
    @contextlib.contextmanager
    def harm(nodes):
        with inner(nodes):
            yield
            nodes.kill(name, lose_disk=True)
        nodes.start(name)
    return harm


def failing_syncs(name, error):
    """The process may end for it."""
    @contextlib.contextmanager
    def harm(nodes):
        node = nodes.nodes.pop(name)
        with disks([name], "errno", str(error))(nodes):
            yield
            node.kill()
        nodes.keep_log(name, node)
        node.expected_exit = -signal.SIGABRT
        node.discard()
        nodes.start(name)
    return harm


def rolling_over_slow_links(rate, down_seconds):
    """Each node restarts as soon as the one before is ready, while 120 MB wait for offline sessions. These get all of it afterwards."""
    sessions, messages, payload = 12, 1000, b"x" * 10_000

    @contextlib.contextmanager
    def client(nodes, client_id):
        with nodes.clients.entered():
            made = Client(nodes.nodes["n0"].address, 4)
        with contextlib.closing(made):
            yield made.handshake(client_id, clean=not client_id)

    @contextlib.contextmanager
    def harm(nodes):
        with client(nodes, "") as publisher:
            for session in range(sessions):
                with client(nodes, f"backlog{session}") as reader:
                    reader.subscribe(f"backlog/{session}", qos=1)
                    reader.disconnect()
                publisher.send(*(publish(4, f"backlog/{session}", b"%d " % number + payload, 1, number + 1) for number in range(messages)))
                for _ in range(messages):
                    publisher.expect(PUBACK)
        for host in nodes.hosts.values():
            host.run("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "64kb", "latency", "100ms")
        for name in list(nodes.nodes):
            nodes.drain(name)
            time.sleep(down_seconds)
            nodes.start(name)
            wait_until(lambda name=name: time.sleep(0.1) or name in ready(nodes), PATIENCE_SECONDS, f"{name} is ready")
        yield
        for host in nodes.hosts.values():
            host.run("tc", "qdisc", "del", "dev", "eth0", "root")
        nodes.wait_balanced()
        for session in range(sessions):
            with client(nodes, f"backlog{session}") as reader:
                for number in range(messages):
                    reader.take(payload=b"%d " % number + payload)
    return harm


def saturated(seconds):
    """Durable pairs publish as fast as they are acknowledged. The generator fails if a message is lost or repeated."""
    @contextlib.contextmanager
    def harm(nodes):
        bench = pathlib.Path(program()).parents[1] / "skeinmq-bench" / "skeinmq-bench"
        hosts = ",".join(nodes.hosts[name].address for name in nodes.nodes)
        command = [*nodes.clients.launcher, bench, "pairs", "--host", hosts, "--allow-remote", "--durable", "--qos", "1",
                   "--clients", "54", "--window", "256", "--seconds", str(seconds)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as load:
            yield
            report = load.communicate()[0]
        print(report)
        assert load.returncode == 0, report
    return harm
