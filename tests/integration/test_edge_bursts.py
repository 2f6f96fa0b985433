"""A relayed device sends a burst of QoS 0 and disconnects at once. All of it arrives in order, and no will follows."""

import contextlib
import itertools
import os
import signal

import mqtt_wire as wire
import paho.mqtt.client as paho
import pytest
from admin_client import ask
from etcd import EtcdCluster
from mqtt_client import DEADLINE
from secure import Certificates, trusting
from support.broker import free_port, wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

ROUTED = "skeinmq_edge_routed_messages_total"
SCHEMES = ("tcp", "tls", "ws", "wss")


class Site:
    """Devices connect to the node "edge" and have their sessions on "owner". The subscriber is on "far"."""

    def __init__(self, folder, stack):
        self.certificates, self.numbers = Certificates(folder), itertools.count()
        patient = {"cluster.lease_seconds": 30, "cluster.evict_after": "60s"}  # a frozen node stays a member
        self.cluster = EtcdCluster(folder, names=("owner", "far"), settings=patient)
        stack.callback(self.cluster.stop)
        self.ports = {scheme: free_port() for scheme in SCHEMES}
        for scheme, port in self.ports.items():
            files = "&cert_file={}&key_file={}".format(*self.certificates.files("server")) if scheme in ("tls", "wss") else ""
            self.cluster.arguments += ["--listen", f"{scheme}://127.0.0.1:{port}?allow_anonymous=true{files}"]
        self.cluster.start("edge", shards=1)
        self.cluster.wait_balanced()
        self.edge = self.cluster.nodes["edge"]

    def relayed_id(self):
        while True:
            name = f"device-{next(self.numbers)}"
            self.cluster.join("edge", name, lasting=True).disconnect()
            if ask(self.edge, f"/api/v1/clients/{name}")[1]["owner"] == "owner":
                return name

    def routed_device(self, name, scheme, backend):
        device = paho.Client(name, clean_session=False, transport="websockets" if scheme.startswith("ws") else "tcp")
        if scheme in ("tls", "wss"):
            device.tls_set_context(trusting(self.certificates.ca))
        device.will_set("fleet/will", b"gone")
        device.connect("127.0.0.1", self.ports[scheme])
        wait_until(lambda: device.loop(0.05) == 0 and device.is_connected(), DEADLINE, "CONNACK")
        before = value(self.edge, ROUTED)

        def is_routed():
            """A PUBACK that stayed unread would turn the device's close into a reset, which discards what it has not sent yet."""
            sent = device.publish("fleet/a", b"first", qos=1)
            wait_until(lambda: device.loop(0.05) == 0 and sent.is_published(), DEADLINE, "PUBACK")
            return backend.take().payload == b"first" and value(self.edge, ROUTED) > before
        wait_until(is_routed, DEADLINE, "the edge routes")
        return device

    @contextlib.contextmanager
    def frozen(self, name):
        node = self.cluster.nodes[name]
        node.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, node.pid, os.WSTOPPED)
            yield
        finally:
            node.process.send_signal(signal.SIGCONT)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield Site(tmp_path_factory.mktemp("site"), stack)


@pytest.fixture
def backend(site):
    with contextlib.closing(site.cluster.join("far")) as client:
        client.subscribe("fleet/#")
        yield client


def send_and_leave(device, payloads):
    for payload in payloads:
        device.publish("fleet/a", payload)
    device.disconnect()
    wait_until(lambda: device.loop(0.05) != 0, DEADLINE, "the device has sent all")


def wait_for_turns(neighbour):
    """Enough turns of the edge to read a relay's window in pieces of 16 KiB, and to pass its end on."""
    for _ in range(20):
        neighbour.barrier()


def expect_all(backend, payloads):
    for payload in payloads:
        assert backend.take().payload.strip() == payload.strip()


def expect_no_will(backend, successor):
    with contextlib.closing(successor):
        successor.publish("fleet/a", b"next", qos=1)
        assert backend.take().payload == b"next"


def test_more_packets_than_the_owner_handles_in_a_turn(site, backend):
    name, payloads = site.relayed_id(), [b"%d" % number for number in range(12_000)]
    device = site.cluster.join("edge", name, lasting=True, will=wire.will("fleet/will", b"gone"))
    for unmatched in ("fleet/+/x", "+/a/x", "+/+/x"):  # they use up limits.max_match_steps
        device.subscribe(unmatched)
    with contextlib.closing(site.cluster.join("edge")) as neighbour, site.frozen("owner"):
        device.send(*(wire.publish(5, "fleet/a", payload) for payload in payloads), wire.disconnect(5))
        device.close()
        wait_for_turns(neighbour)
    expect_all(backend, payloads)
    expect_no_will(backend, site.cluster.join("edge", name, lasting=True))


@pytest.mark.parametrize("scheme", SCHEMES)
def test_more_bytes_than_a_relays_window(site, backend, scheme):
    name, payloads = site.relayed_id(), [b"%1000d" % number for number in range(600)]
    device = site.routed_device(name, scheme, backend)
    with site.frozen("edge"):
        send_and_leave(device, payloads)
    expect_all(backend, payloads)
    expect_no_will(backend, site.cluster.join("edge", name, lasting=True))
