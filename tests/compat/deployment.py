"""One node, a fixed list or a cluster with etcd on data directories that outlive it, and those directories as a fixture."""

import io
import json
import pathlib
import tarfile

from admin_client import status_of
from etcd import Etcd
from mqtt_client import DEADLINE, Client
from support.broker import Broker, free_port, wait_until
from support.settled import wait_settled

FIXTURES = pathlib.Path(__file__).resolve().parent / "fixtures"
PREFIX = "/skeinmq/skeinmq/"


class Deployment:
    """`kind`: single, fixed or etcd. `settings`: of every node; all others but the number of shards have their defaults."""

    def __init__(self, folder, kind, settings=None, binary=None, ports=None):
        self.folder, self.kind, self.settings, self.binary = folder, kind, dict(settings or {}), binary
        self.names = ["a"] if kind == "single" else ["a", "b", "c"]
        self.ports = dict(ports or {name: free_port() for name in self.names})
        self.arguments, self.environment = [], {}
        self.etcd = Etcd(folder) if kind == "etcd" else None
        self.nodes = {}

    def port_of(self, name):
        return self.ports.setdefault(name, free_port())

    def start(self, *names, binary=None, data_dir=None, settings=None, shards=2):
        """Starts the processes, all if none is named, and does not wait for them."""
        for name in names or self.names:
            # A node that starts anew by itself keeps this address.
            arguments = ["--node-id", name, "--set", f"admin.listen=127.0.0.1:{free_port()}", *self.arguments]
            if self.kind != "single":
                arguments += ["--cluster-listen", f"127.0.0.1:{self.port_of(name)}"]
            if self.kind == "fixed":
                arguments += ["--peers", ",".join(f"{each}=127.0.0.1:{self.port_of(each)}" for each in self.names)]
            if self.kind == "etcd":
                arguments += ["--etcd", self.etcd.url]
            self.nodes[name] = Broker.start(shards=shards, data_dir=data_dir or self.folder / name, binary=binary or self.binary,
                                            settings={**self.settings, **(settings or {})}, arguments=arguments,
                                            environment=self.environment, wait=False)
        return self

    def status(self, name):
        return status_of(self.nodes[name])

    def wait(self, what, condition, *names):
        """Until the condition holds for the status of each of the nodes, or of all that run."""
        for name in names or list(self.nodes):
            wait_until(lambda name=name: (status := self.status(name)) and condition(status), 2 * DEADLINE, f"{name}: {what}")
        return self

    def wait_whole(self):
        wait_settled(self.status, self.nodes, 4 * DEADLINE)
        return self

    def refusal(self, name):
        """The log of a node that has to end with an error."""
        node = self.nodes[name]
        assert node.process.wait(DEADLINE) == 1, node.log()
        log = node.log()
        self.nodes.pop(name).discard()
        return log

    def connect(self, client_id, node="a", version=5, **fields):
        return Client(self.nodes[node].address, version).handshake(client_id, **fields)

    def kill(self, *names):
        nodes = [self.nodes.pop(name) for name in names or list(self.nodes)]
        for node in nodes:
            node.process.kill()
        for node in nodes:
            node.discard()

    def stop(self, *names):
        for name in names or list(self.nodes):
            self.nodes.pop(name).stop()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for name, node in self.nodes.items() if failure else ():
            print(f"--- log of {name}\n{node.log()[-6000:]}")
        try:
            self.kill()
        finally:
            if self.etcd:
                self.etcd.stop()


def pack(file, folders, facts):
    """Writes a fixture: data directories by node, and what else a test has to know."""
    def anonymous(entry):
        entry.uid = entry.gid = entry.mtime = 0
        entry.uname = entry.gname = ""
        return entry

    file.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(file, "w:xz", dereference=True) as archive:
        for name, folder in folders.items():
            archive.add(folder, name, filter=anonymous)
        text = json.dumps(facts, indent=1, sort_keys=True).encode()
        entry = tarfile.TarInfo("facts.json")
        entry.size = len(text)
        archive.addfile(entry, io.BytesIO(text))


def unpack(fixture, folder, **arguments):
    """The deployment of a fixture such as 43dda70/etcd, not started, with the keys that etcd had; and the fixture's facts."""
    with tarfile.open(FIXTURES / f"{fixture}.tar.xz") as archive:
        archive.extractall(folder)
    facts = json.loads((folder / "facts.json").read_text())
    deployment = Deployment(folder, facts["kind"], **arguments)
    for key, value in facts.get("etcd", {}).items():
        deployment.etcd.put(PREFIX + key, value)
    return deployment, facts
