"""A node with connectors, a stream of numbered messages, and the judge of what has arrived."""

import collections
import contextlib
import math
import pathlib
import re
import select
import subprocess
import threading
import time

import mqtt_wire as wire
import yaml
from admin_client import ask
from admin_document import api
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from persistence import LASTING, Node
from support.broker import free_port, program, sanitized, wait_until
from support.terminal import chapter

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
TOPICS = 7
ROOMY = {"limits.max_queued_messages": 1_000_000, "limits.max_queued_bytes": "1GiB"}


def blocks_of(page, language):
    """`page` is a file of the manual, or one of its chapters: "rules.md#Raise an alarm"."""
    name, _, heading = page.partition("#")
    text = chapter(DOCS / name, heading) if heading else (DOCS / name).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.M | re.S)


def example(page, number=0, **changes):
    """The connector in a YAML block of the documents."""
    return {**yaml.safe_load(blocks_of(page, "yaml")[number])["connectors"][0], **changes}


def write_config(folder, connectors, **more):
    (folder / "secrets").mkdir(parents=True, exist_ok=True)
    (folder / "new.yaml").write_text(yaml.safe_dump({"connectors": list(connectors), "secrets_dir": str(folder / "secrets"), **more}))
    return str((folder / "new.yaml").replace(folder / "skeinmq.yaml"))


def wait_for(broker, name, seconds=DEADLINE, **wanted):
    """Until the connector's fields are those; a value may be a condition. Returns all of them."""
    deadline = time.monotonic() + seconds
    while True:
        row = next((row for row in api(broker, "/api/v1/connectors")["connectors"] if row["name"] == name), None)
        if row and all(value(row[key]) if callable(value) else row[key] == value for key, value in wanted.items()):
            return row
        assert time.monotonic() < deadline, f"not within {seconds} s: {wanted}; it is {row}"
        time.sleep(0.05)


class Site(Node):
    """A broker with these connectors, whose queues exist when start() returns. `config`: the rest of its file."""

    def __init__(self, folder, *connectors, secrets=(), **config):
        super().__init__(folder / "data")
        self.folder, self.connectors, self.config = folder, connectors, config
        self.arguments["arguments"] = ["--config", write_config(folder, connectors, **config)]
        for name, value in dict(secrets).items():
            self.set_secret(name, value)

    def set_secret(self, name, value):
        (self.folder / "secrets" / name).write_text(value + "\n")

    def start(self, **arguments):
        super().start(**arguments)
        self.arguments["port"] = self.running.port
        self.address, self.url = self.running.address, f"mqtt://127.0.0.1:{self.running.port}"
        for connector in self.connectors:
            self.wait(connector["name"], state=lambda state: state != "offline")
        return self

    def reconfigure(self, *connectors):
        self.connectors = connectors
        write_config(self.folder, connectors, **self.config)
        self.control("reload")

    def wait(self, name=None, **wanted):
        return wait_for(self.running, name or self.connectors[0]["name"], **wanted)

    def control(self, *arguments, code=0):
        done = subprocess.run([program().replace("skeinmqd", "skeinmqctl"), *arguments, "--server", self.running.admin_url()],
                              capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def __enter__(self):
        return self.start()

    def __exit__(self, *failure):
        self.close_clients()
        if self.running:
            self.running.__exit__(*failure)


class Device(threading.Thread):
    """A durable session of MQTT 3.1.1 that comes back, at each of `addresses()` in turn, until its context ends."""
    version = 4

    def __init__(self, addresses, client_id):
        super().__init__(daemon=True)
        self.addresses, self.client_id, self.over = addresses, client_id, False

    def run(self):
        attempts = 0
        while not self.over:
            attempts += 1
            known = self.addresses()
            with contextlib.suppress(OSError, AssertionError, IndexError), \
                    contextlib.closing(Client(known[attempts % len(known)] if known else ("127.0.0.1", 1), self.version)) as client:
                self.serve(client.handshake(self.client_id, clean=False, props=LASTING if self.version == 5 else []))
            time.sleep(0.05)

    def serve(self, client):
        self.begin(client)
        while not self.over:
            self.turn(client)
            if client.buffer or select.select([client.socket], [], [], 0.005)[0]:
                if (frame := client.read_packet()) is None:
                    return
                self.on_packet(client, wire.decode(self.version, *frame))

    def turn(self, client):
        pass

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.over = True


class Numbers(Device):
    """Publishes 1, 2, ... to `root`/{number % TOPICS}, 1,000 a second, with QoS 2: so the broker has each once."""

    def __init__(self, addresses, root, window=200):
        super().__init__(addresses, f"numbers-{root}")
        self.root, self.window, self.count, self.open, self.due, self.publishing = root, window, 0, {}, time.monotonic(), True
        self.limit = math.inf  # it pauses at this count

    def packet(self, packet_id, dup):
        if (number := self.open[packet_id]) is None:
            return wire.ack(4, wire.PUBREL, packet_id)
        return wire.publish(4, f"{self.root}/{number % TOPICS}", b"%d" % number, 2, packet_id, dup=dup)

    def begin(self, client):
        client.send(*(self.packet(packet_id, True) for packet_id in self.open))

    def turn(self, client):
        self.due = max(self.due, time.monotonic() - 0.5)
        while self.publishing and self.count < self.limit and len(self.open) < self.window and self.due < time.monotonic():
            packet_id = self.count % 60_000 + 1
            self.open[packet_id] = self.count + 1
            self.count, self.due = self.count + 1, self.due + 0.001
            client.send(self.packet(packet_id, False))

    def on_packet(self, client, packet):
        if packet.kind == wire.PUBCOMP:
            self.open.pop(packet.packet_id, None)
        elif self.open.get(packet.packet_id):
            self.open[packet.packet_id] = None
            client.send(self.packet(packet.packet_id, False))

    def progress(self, messages):
        goal = self.count + messages
        wait_until(lambda: self.count >= goal, DEADLINE + messages / 100, f"{messages} more are published")

    def finish(self):
        """How many were published; all are acknowledged."""
        self.publishing = False
        wait_until(lambda: not self.open, 3 * DEADLINE, "all are acknowledged")
        return self.count


class Collector(Device):
    """Subscribes to `root`/#; `got` has the numbers as they came. What the broker repeats to it counts once."""

    def __init__(self, addresses, root):
        super().__init__(addresses, f"collector-{root}")
        self.root, self.got, self.last, self.subscribed = root, [], {}, threading.Event()

    def begin(self, client):
        client.send(wire.subscribe(self.version, 1, [(f"{self.root}/#", 2)]))

    def on_packet(self, client, packet):
        if packet.kind == wire.SUBACK:
            self.subscribed.set()
        elif packet.kind == wire.PUBREL:
            self.last.pop(packet.packet_id, None)
            client.send(wire.ack(4, wire.PUBCOMP, packet.packet_id))
        else:
            if self.last.get(packet.packet_id) != packet.payload:
                self.got.append(int(packet.payload))
            self.last[packet.packet_id] = packet.payload
            client.send(wire.ack(4, wire.PUBREC if packet.qos == 2 else wire.PUBACK, packet.packet_id))

    def __enter__(self):
        self.start()
        assert self.subscribed.wait(DEADLINE)
        return self


def judge(read, count, duplicates):
    """`read()` gives all of 1 .. count in the end, those of a topic first in order, and at most so many twice. Returns how many."""
    deadline, have = 0, -1
    while len(firsts := list(dict.fromkeys(numbers := list(read())))) < count:
        if len(firsts) > have:
            deadline, have = time.monotonic() + 2 * DEADLINE, len(firsts)
        assert time.monotonic() < deadline, f"{count - have} of {count} are lost: {sorted(set(range(1, count + 1)) - set(firsts))[:20]}"
        time.sleep(0.2)
    last = collections.Counter()
    for number in firsts:
        assert number > last[number % TOPICS], f"{number} came after {last[number % TOPICS]}"
        last[number % TOPICS] = number
    assert len(numbers) - len(firsts) <= duplicates, [number for number, times in collections.Counter(numbers).items() if times > 1][:20]
    return len(numbers) - len(firsts)


class Cluster(EtcdCluster):
    """Its nodes keep their ports for clients."""

    def __init__(self, folder, **fields):
        folder.mkdir(exist_ok=True)
        self.doors = {name: free_port() for name in "abc"}
        super().__init__(folder, settings={**ROOMY, "cluster.replace_after": "1h"}, **fields)

    def where(self, name):
        return {"host": "127.0.0.1", "port": self.doors[name]}

    def addresses(self):
        return [("127.0.0.1", port) for port in self.doors.values()]

    close = EtcdCluster.stop


def says(*words):
    return lambda why: why is not None and all(word in why for word in words)


def letters(site):
    return api(site.running, f"/api/v1/connectors/{site.connectors[0]['name']}/dead", limit=1000)["messages"]


@contextlib.contextmanager
def in_one_batch(site):
    site.control("connectors", "pause", site.connectors[0]["name"])
    yield
    # An order is answered after 1.5 s at the latest. A sanitizer can take longer to confirm it behind a full window.
    status, answer = ask(site.running, f"/api/v1/connectors/{site.connectors[0]['name']}/resume", "POST")
    assert status == 200 or (sanitized() and "look at its state" in answer["error"]), answer
    site.wait(state=lambda state: state != "paused")


def run_program(tmp_path, flag, *connectors):
    return subprocess.run([program(), "--data-dir=data", flag, "--config", write_config(tmp_path, connectors)], capture_output=True,
                          text=True, check=False)
