"""A cluster of a fixed list of nodes, without a coordinator."""

import mqtt_wire as wire
from admin_client import status_of
from mqtt_client import DEADLINE, Client
from mqtt_wire import PUBLISH
from support.broker import Broker, free_port, wait_until
from support.settled import wait_settled

LASTING = [(wire.SESSION_EXPIRY, 1000)]
NAMES = ("a", "b", "c")


class Cluster:
    """Nodes with data directories of their own, that can be ended and started again."""

    def __init__(self, folder, names=NAMES, settings=None):
        self.folder, self.settings = folder, settings or {}
        self.ports = {name: free_port() for name in names}
        self.nodes, self.clients = {}, []
        for name in names:
            self.start(name)
        self.wait_whole()

    @property
    def peers(self):
        return ",".join(f"{name}=127.0.0.1:{port}" for name, port in self.ports.items())

    def start(self, name, arguments=(), **settings):
        of_node = {key: str(value).replace("NODE", name) for key, value in self.settings.items()}
        arguments = ["--node-id", name, "--cluster-listen", f"127.0.0.1:{self.ports[name]}", "--peers", self.peers, *arguments]
        self.nodes[name] = Broker.start(shards=2, data_dir=self.folder / name, arguments=arguments,
                                        settings={"cluster.join_timeout_ms": 30_000, "cluster.digest_interval_ms": 200,
                                                  **of_node, **settings})

    def status(self, name):
        return status_of(self.nodes[name])

    def wait_whole(self):
        wait_settled(self.status, self.nodes, 2 * DEADLINE)

    def kill(self, name):
        self.nodes.pop(name).discard()

    def wait_log(self, name, text, count=1):
        wait_until(lambda: self.nodes[name].log().count(text) >= count, DEADLINE, f"node {name} logs {text!r} {count} times")

    def join(self, node, client_id="", version=5, lasting=False, **fields):
        client = Client(self.nodes[node].address, version)
        self.clients.append(client)
        return client.handshake(client_id, clean=not lasting, props=LASTING if lasting else [], **fields)

    def leave_session(self, node, client_id, topic_filter):
        """A durable session with a subscription, and nobody connected."""
        client = self.join(node, client_id, lasting=True)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()

    def retained(self, node, topic_filter):
        """The topics that a new subscriber there is sent, after its SUBACK and before the answer to a ping."""
        client = self.join(node)
        client.subscribe(topic_filter)
        client.send(wire.pingreq())
        topics = []
        while (packet := client.receive()).kind == PUBLISH:
            topics.append(packet.topic)
        client.close()
        return topics

    def ids(self, prefix, count=30):
        """Client ids; of 30 every one of three nodes owns some, but for once in 60,000 times."""
        return [f"{prefix}{number}" for number in range(count)]

    def stop(self):
        for client in self.clients:
            client.close()
        lost = [line for node in self.nodes.values() for line in node.log().splitlines() if "routes.diverged" in line]
        for node in self.nodes.values():
            node.stop()
        self.nodes.clear()
        assert not lost, "what nodes know of each other's routes was wrong"
