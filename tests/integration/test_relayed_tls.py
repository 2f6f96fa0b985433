"""Durable clients with TLS whose sessions live on other nodes."""

import socket

import mqtt_wire as wire
import pytest
from fixed_cluster import LASTING, Cluster
from secure import Certificates, SecureClient, trusting
from support.broker import free_port
from support.metrics import value

pytestmark = pytest.mark.tsan

MESSAGES = 20


class TlsCluster(Cluster):
    def __init__(self, folder):
        self.certificates, self.tls_ports = Certificates(folder / "tls"), {}
        super().__init__(folder)

    def start(self, name):
        self.tls_ports[name] = free_port()
        certificate, key = self.certificates.files("server")
        super().start(name, ["--listen", f"tls://127.0.0.1:{self.tls_ports[name]}?cert_file={certificate}&key_file={key}"])

    def join_with_tls(self, node, client_id):
        client = SecureClient(("127.0.0.1", self.tls_ports[node]), 5, trusting(self.certificates.ca))
        self.clients.append(client)
        return client.handshake(client_id, clean=False, props=LASTING)


@pytest.fixture
def cluster(tmp_path):
    made = TlsCluster(tmp_path)
    yield made
    made.stop()


def test_records_that_arrive_together_are_all_passed_on(cluster):
    """OpenSSL takes them from the socket in one read, so no event announces the later ones."""
    clients = [cluster.join_with_tls("a", client_id) for client_id in cluster.ids("device")]
    assert value(cluster.nodes["a"], "skeinmq_relayed_connections") > 0
    for client in clients:
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        for number in range(1, MESSAGES + 1):
            client.send(wire.publish(5, "t", b"m", qos=1, packet_id=number))
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        for number in range(1, MESSAGES + 1):
            client.expect(wire.PUBACK, packet_id=number)
