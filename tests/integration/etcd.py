"""A real etcd, and nodes that have it as their coordinator."""

import base64
import collections
import contextlib
import json
import shutil
import subprocess
import sys
import urllib.request

import mqtt_wire as wire
from admin_client import status_of
from mqtt_client import DEADLINE, Client
from support.broker import Broker, free_port, wait_until
from support.settled import wait_settled

LASTING = [(wire.SESSION_EXPIRY, 3600)]


def b64(text):
    return base64.b64encode(text.encode()).decode()


class Etcd:
    """One etcd in a folder; its data outlives stop() and start(). `launcher`: see Broker.start()."""

    def __init__(self, folder, arguments=(), scheme="http", host="127.0.0.1", launcher=()):
        self.folder, self.arguments, self.scheme, self.host, self.launcher = folder, list(arguments), scheme, host, list(launcher)
        self.port, self.peer_port = free_port(), free_port()
        self.process = None
        self.start()

    @property
    def url(self):
        return f"{self.scheme}://{self.host}:{self.port}"

    @property
    def peer_url(self):
        return f"http://{self.host}:{self.peer_port}"

    def start(self):
        self.launch("default", f"default={self.peer_url}")
        if self.scheme == "http":
            wait_until(self.answers, DEADLINE, "etcd answers")

    def launch(self, name, members):
        """Starts the process; `members`: all of them, this one too, as NAME=PEER-URL,..."""
        with open(self.folder / "etcd.log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.launcher, shutil.which("etcd") or "etcd", "--name", name, "--data-dir", str(self.folder / "etcd"),
                 "--listen-client-urls", self.url, "--advertise-client-urls", self.url, "--listen-peer-urls", self.peer_url,
                 "--initial-advertise-peer-urls", self.peer_url, "--initial-cluster", members, "--logger", "zap",
                 *self.arguments], stdout=log, stderr=log)

    def answers(self):
        try:
            return json.loads(self.get("/health"))["health"] == "true"
        except OSError:
            return False

    def get(self, path):
        with urllib.request.urlopen(self.url + path, timeout=5) as answer:
            return answer.read()

    def call(self, path, **fields):
        request = urllib.request.Request(self.url + path, data=json.dumps(fields).encode())
        with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
            return json.loads(answer.read())

    def values(self, prefix):
        """What the keys with the prefix hold, by the rest of the key."""
        found = self.call("/v3/kv/range", key=b64(prefix), range_end=b64(prefix[:-1] + chr(ord(prefix[-1]) + 1)))
        decoded = {base64.b64decode(each["key"]).decode(): base64.b64decode(each["value"]).decode() for each in found.get("kvs", [])}
        return {key[len(prefix):]: json.loads(value) if value.startswith("{") else value for key, value in decoded.items()}

    def put(self, key, value):
        self.call("/v3/kv/put", key=b64(key), value=b64(value))

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(DEADLINE)
            self.process = None


class EtcdCluster:
    def __init__(self, folder, names=("a", "b", "c"), etcd=None, arguments=(), copies=2, settings=None):
        self.common = settings or {}
        self.folder, self.arguments, self.copies = folder, list(arguments), copies
        self.etcd = etcd or Etcd(folder)
        self.ports, self.nodes = {}, {}
        for name in names:
            self.start(name)
        self.wait_balanced()

    def start(self, name, node_id=None, shards=2, **settings):
        self.ports.setdefault(name, free_port())
        where = self.where(name)
        impatient = {"cluster.lease_seconds": 3, "cluster.replace_after": "1s", "cluster.copies": self.copies}
        self.nodes[name] = Broker.start(
            shards=shards, data_dir=self.folder / name, settings={**impatient, **self.common, **settings},
            arguments=["--node-id", node_id or name, "--cluster-listen", f"{where['host']}:{self.ports[name]}",
                       *self.coordinator(), *self.arguments], **where)

    def coordinator(self):
        return ["--etcd", self.etcd.url]

    def where(self, name):
        """Where a node runs: arguments of Broker.start()."""
        del name
        return {"host": "127.0.0.1"}

    def kill(self, name):
        self.nodes.pop(name).discard()

    def drain(self, name):
        """As Kubernetes ends a pod; returns its log."""
        node = self.nodes.pop(name)
        node.process.terminate()
        assert node.process.wait(DEADLINE * 3) == 0
        log = node.log()
        node.discard()
        return log

    def state(self):
        """What etcd has of the cluster (docs/internals/formats.md)."""
        return self.etcd.values("/skeinmq/skeinmq/")["state"]

    def places(self):
        """Where each partition is, by name; its owner first."""
        state = self.state()
        names = {record["number"]: name for name, record in state["nodes"].items()}
        return [[names[int(number)] for number in row.partition(":")[2].split(",") if number] for row in state["rows"].split()]

    def owners(self):
        """How many partitions each node has, by name."""
        return dict(collections.Counter(nodes[0] for nodes in self.places() if nodes))

    def wait_active(self, name):
        wait_until(lambda: self.state()["nodes"].get(name, {}).get("state") == "active", 2 * DEADLINE, f"{name} is active")

    def status(self, name):
        return status_of(self.nodes[name])

    def wait_balanced(self):
        wait_settled(self.status, self.nodes, 4 * DEADLINE)

    def join(self, node, client_id="", version=5, lasting=False, **fields):
        return Client(self.nodes[node].address, version).handshake(client_id, clean=not lasting,
                                                                   props=LASTING if lasting else [], **fields)

    def stop(self):
        with contextlib.ExitStack() as each:  # also when one of them has crashed
            each.callback(self.etcd.stop)
            for name in self.nodes:
                each.callback(self.kill, name)
            if sys.exc_info()[0]:  # a test fails, and the logs are removed before its report is made
                for name, node in self.nodes.items():
                    print(f"--- log of {name} (end)\n{node.log()[-8000:]}")
