"""Connected clients go before new handshakes, and all handshakes still end."""

import contextlib
import os
import select
import signal
import socket
import ssl

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE, Client
from secure import Certificates, trusting
from support.broker import Broker, free_port
from support.metrics import wait_value

pytestmark = pytest.mark.asan

DEVICES = 400


def test_a_ping_is_answered_before_the_handshakes_that_came_first(tmp_path):
    tls, port = Certificates(tmp_path / "tls"), free_port()
    context = trusting(tls.ca)
    context.set_ecdh_curve("secp521r1")  # so that the handshakes take far longer than the test's own steps
    listener = "tls://127.0.0.1:{}?name=secure&cert_file={}&key_file={}".format(port, *tls.files("server"))
    with Broker.start(1, {"limits.max_loop_lag_ms": "1h"}, ["--listen", listener]) as node, contextlib.ExitStack() as stack:
        connected = Client(node.address, 5).handshake()
        devices = [stack.enter_context(context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost",
                                                           do_handshake_on_connect=False)) for _ in range(DEVICES)]
        wait_value(node, "skeinmq_connections_accepted_total", DEVICES, DEADLINE, listener="secure")
        answered = select.poll()
        os.kill(node.pid, signal.SIGSTOP)
        try:
            for device in devices:
                device.setblocking(False)
                with contextlib.suppress(ssl.SSLWantReadError):
                    device.do_handshake()
                answered.register(device, select.POLLIN)
            connected.send(wire.pingreq())
        finally:
            os.kill(node.pid, signal.SIGCONT)
        connected.expect(wire.PINGRESP)
        assert len(answered.poll(0)) < DEVICES
        for device in devices:
            device.settimeout(DEADLINE)
            device.do_handshake()
            Client(("127.0.0.1", port), 5, device).handshake()
