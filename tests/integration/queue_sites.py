"""One node or three for the tests of queues, as fixtures with the default quota and with a small one."""

import contextlib
import itertools
import os
import signal

import pytest
from admin_client import ask
from etcd import LASTING, EtcdCluster
from hostile import MIB
from mqtt_client import DEADLINE, Client
from support import metrics
from support.broker import Broker, wait_until

FULL_SIZE = os.environ.get("QUEUES_FULL_SIZE") == "1"
QUOTA = 4 * MIB  # about 12,000 messages
VERSIONS = pytest.mark.parametrize("version", [4, 5], ids=["3.1.1", "5"])


class Site:
    """One node or three, with a configuration file that they all read."""

    def __init__(self, nodes, config):
        self.nodes, self.config = nodes, config
        self.turn = itertools.cycle(nodes)
        self.clients, self.sessions = [], set()

    def join(self, version, client_id="", durable=False):
        """Clients take the nodes in turn."""
        client = Client(next(self.turn).address, version)
        self.clients.append(client)
        if durable:
            self.sessions.add(client_id)
        return client.handshake(client_id, clean=not durable, props=LASTING if durable and version == 5 else [])

    def away(self, version, client_id, topic_filter):
        client = self.join(version, client_id, durable=True)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()

    def api(self, path):
        status, answer = ask(self.nodes[0], "/api/v1/" + path)
        assert status == 200, answer
        return answer

    def total(self, name, **labels):
        return sum(metrics.value(node, name, **labels) for node in self.nodes)

    def log(self):
        return "".join(node.log() for node in self.nodes)

    def reload(self, text):
        before = self.log().count("config.reloaded")
        self.config.write_text("reload: {watch: false}\n" + text)
        for node in self.nodes:
            node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: self.log().count("config.reloaded") == before + len(self.nodes), DEADLINE, "all nodes have reloaded")

    def clear(self):
        for client_id in sorted(self.sessions):
            self.join(5, client_id)
        for client in self.clients:
            client.close()
        self.clients, self.sessions = [], set()


@contextlib.contextmanager
def running(kind, folder, settings):
    config = folder / "skeinmq.yaml"
    config.write_text("reload: {watch: false}\n")
    if kind == "one node":
        with Broker.start(shards=2, settings=settings, arguments=["--config", str(config)]) as node:
            yield Site([node], config)
        return
    usual = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m"}
    cluster = EtcdCluster(folder, arguments=["--config", str(config)], settings={**usual, **settings})
    try:
        yield Site(list(cluster.nodes.values()), config)
    finally:
        cluster.stop()


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def default_site(request, tmp_path_factory):
    with running(request.param, tmp_path_factory.mktemp("default"), {}) as made:
        yield made


@pytest.fixture(scope="module", params=["one node", "three nodes"])
def small_site(request, tmp_path_factory):
    settings = {"limits.max_total_queued_bytes": QUOTA, "limits.when_node_full": "drop"}
    with running(request.param, tmp_path_factory.mktemp("small"), settings) as made:
        yield made


@pytest.fixture
def site(default_site):
    yield default_site
    default_site.clear()


@pytest.fixture
def small(small_site):
    yield small_site
    small_site.clear()
