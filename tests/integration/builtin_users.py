"""Nodes and clusters with built-in users, and what their tests ask of them."""

import contextlib
import csv
import io
import os
import pathlib
import subprocess

import mqtt_wire as wire
from admin_client import ask
from admin_document import api
from etcd import LASTING, EtcdCluster
from fixed_cluster import Cluster
from mqtt_client import DEADLINE, Client
from support.broker import Broker, free_port, program, wait_until

ALLOW_ALL = str(pathlib.Path(__file__).resolve().with_name("allow_all.yaml"))
# The node's first listener stays anonymous and unrestricted, for observers.
CONFIG = f"authentication: [{{name: fleet, type: builtin}}]\nauthorization.file: {ALLOW_ALL}\n"
OWN_TOPICS = [{"allow": ["all"], "topics": ["devices/%u/#"]}]
BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, BAD_CLIENT_ID = 0x86, 0x87, 0x88, 0x85


def skeinmqctl(*arguments, code=0, given=None, timeout=300):
    path = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
    done = subprocess.run([path, *map(str, arguments)], capture_output=True, text=True, input=given, timeout=timeout, check=False)
    assert done.returncode == code, done
    return done


def ctl(node, *arguments, **options):
    return skeinmqctl("--server", node.admin_url(), *arguments, **options)


def add_user(node, name, *arguments):
    """Returns its generated password."""
    return ctl(node, "users", "add", name, *arguments).stdout.strip()


def arguments_for(folder, port, config=CONFIG, host="127.0.0.1", chain="fleet"):
    file = folder / f"users-{port}.yaml"
    file.write_text(config)
    return ["--config", str(file), "--listen", f"tcp://{host}:{port}?authentication={chain}&name=devices"]


def wait_for_users(node, token=None):
    """Until the node takes changes, and all nodes go by them."""
    wait_until(lambda: ask(node, "/api/v1/user-changes", "POST", "{}", token)[0] == 200, 2 * DEADLINE, "users can be changed")


def start_node(folder, config=CONFIG, chain="fleet", token=None, more=(), **options):
    """`node.devices` is where built-in users connect."""
    port = free_port()
    node = Broker.start(shards=2, data_dir=folder / "data", arguments=[*arguments_for(folder, port, config, chain=chain), *more], **options)
    node.devices = ("127.0.0.1", port)
    try:
        wait_for_users(node, token)
    except BaseException:
        node.discard()
        raise
    return node


def attempt(address, user, password, client_id="", lasting=False, **fields):
    """The client and its CONNACK; None for that if the connection ends first."""
    client = Client(address, 5)
    client.send(wire.connect(5, client_id, clean=not lasting, props=LASTING if lasting else [], user=user, password=password, **fields))
    return client, client.receive()


def answer_to(address, user, password, client_id="", **fields):
    """The reason code of the CONNACK."""
    client, connack = attempt(address, user, password, client_id, **fields)
    with contextlib.closing(client):
        return None if connack is None else connack.reason


def log_in(address, user, password, client_id="", **fields):
    client, connack = attempt(address, user, password, client_id, **fields)
    assert connack is not None and connack.reason == 0, connack
    client.session_present = connack.session_present
    return client


def may_publish(client, topic, **fields):
    return client.publish(topic, b"x", qos=1, ok=(0, 0x10, NOT_AUTHORIZED), **fields).reason != NOT_AUTHORIZED


def may_subscribe(client, topic_filter):
    packet_id = client.new_id()
    client.send(wire.subscribe(5, packet_id, [(topic_filter, wire.options(0))], ()))
    return client.expect_suback(packet_id=packet_id).codes[0] < 0x80


class FixedUsers(Cluster):
    """`devices[name]` is where built-in users connect; it stays over restarts."""

    def __init__(self, folder, names=("a", "b", "c"), settings=None, config=CONFIG):
        self.config = config
        self.devices = {name: ("127.0.0.1", free_port()) for name in names}
        self.environments = {}
        super().__init__(folder, names, settings)

    def start(self, name, **settings):
        arguments = ["--node-id", name, "--cluster-listen", f"127.0.0.1:{self.ports[name]}", "--peers", self.peers,
                     *arguments_for(self.folder, self.devices[name][1], self.config)]
        self.nodes[name] = Broker.start(shards=2, data_dir=self.folder / name, arguments=arguments, environment=self.environments.get(name),
                                        settings={"cluster.join_timeout_ms": 500, **self.settings, **settings})


class EtcdUsers(EtcdCluster):
    """As FixedUsers."""

    def __init__(self, folder, names=("a", "b", "c"), settings=None):
        self.devices = {name: ("127.0.0.1", free_port()) for name in names}
        self.environments = {}
        settings = {"cluster.replace_after": "1h", **(settings or {})}
        super().__init__(folder, names, copies=settings.get("cluster.copies", 2), settings=settings)

    def where(self, name):
        return {"host": "127.0.0.1", "environment": self.environments.get(name)}

    def start(self, name, node_id=None, shards=2, **settings):
        self.arguments = arguments_for(self.folder, self.devices[name][1])
        super().start(name, node_id, shards, **settings)


def address_for_users(pod):
    return "127.0.0.1", int(pod.log().split("listener.ready")[2].split("127.0.0.1:")[1].split()[0].split("?")[0])


KINDS = {"fixed": FixedUsers, "etcd": EtcdUsers}


@contextlib.contextmanager
def cluster_of(kind, folder, **settings):
    cluster = KINDS[kind](folder, settings=settings)
    try:
        for node in cluster.nodes.values():
            wait_for_users(node)
        yield cluster
    finally:
        cluster.stop()


def names_of(node, prefix):
    return [user["name"] for user in api(node, "/api/v1/users", prefix=prefix, limit=1000)["users"]]


def secrets_of(text):
    return {row["name"]: row["password"] for row in csv.DictReader(io.StringIO(text))}
