"""Connected clients go before new handshakes, and all handshakes still end."""

import contextlib
import os
import select
import signal
import socket
import ssl
import struct

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE, Client
from secure import Certificates, trusting
from support.broker import Broker, free_port, wait_until
from support.metrics import wait_value

pytestmark = pytest.mark.asan

DEVICES = 400


class Storm:
    """A node with one thread. Its devices have sent their ClientHello while it was stopped."""

    def __init__(self, stack, folder):
        tls, self.port = Certificates(folder / "tls"), free_port()
        context = trusting(tls.ca)
        context.set_ecdh_curve("secp521r1")  # so that the handshakes take far longer than the test's own steps
        listener = "tls://127.0.0.1:{}?name=secure&cert_file={}&key_file={}".format(self.port, *tls.files("server"))
        self.node = stack.enter_context(Broker.start(1, {"limits.max_loop_lag_ms": "1h"}, ["--listen", listener]))
        self.connected = Client(self.node.address, 5).handshake()
        self.devices = [stack.enter_context(context.wrap_socket(socket.create_connection(("127.0.0.1", self.port)),
                                                                server_hostname="localhost", do_handshake_on_connect=False))
                        for _ in range(DEVICES)]
        wait_value(self.node, "skeinmq_connections_accepted_total", DEVICES, DEADLINE, listener="secure")
        os.kill(self.node.pid, signal.SIGSTOP)
        stack.callback(self.resume)
        for device in self.devices:
            device.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                device.do_handshake()

    def resume(self):
        os.kill(self.node.pid, signal.SIGCONT)

    def count_answered(self):
        answered = select.poll()
        for device in self.devices:
            answered.register(device, select.POLLIN)
        return len(answered.poll(0))


@pytest.fixture
def storm(tmp_path):
    with contextlib.ExitStack() as stack:
        yield Storm(stack, tmp_path)


def test_a_ping_is_answered_before_the_handshakes_that_came_first(storm):
    storm.connected.send(wire.pingreq())
    storm.resume()
    storm.connected.expect(wire.PINGRESP)
    assert storm.count_answered() < DEVICES
    for device in storm.devices:
        device.settimeout(DEADLINE)
        device.do_handshake()
        Client(("127.0.0.1", storm.port), 5, device).handshake()


def test_another_listeners_client_does_not_wait_for_all_handshakes(storm):
    storm.resume()
    Client(storm.node.address, 5).handshake()
    assert storm.count_answered() < DEVICES


def test_handshakes_that_were_reset_wait_too(storm):
    def count_descriptors():
        return len(os.listdir(f"/proc/{storm.node.pid}/fd"))

    before = count_descriptors()
    for device in storm.devices:
        device.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        device.close()
    storm.connected.send(wire.pingreq())
    storm.resume()
    storm.connected.expect(wire.PINGRESP)
    assert count_descriptors() > before - DEVICES // 2
    wait_until(lambda: count_descriptors() <= before - DEVICES, DEADLINE, "the node has closed them all")
