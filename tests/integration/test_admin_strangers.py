"""Who shows no token at the operators' door: what they send is not read, and probes are answered whatever they do."""

import contextlib
import gzip
import json
import socket
import ssl

import pytest
from admin_client import ask
from mqtt_client import DEADLINE
from secure import Certificates
from support.broker import wait_until

pytestmark = pytest.mark.asan

TOKEN = "0123456789abcdef"
CROWD = 300  # more connections than the listener keeps

PART = b'--b\r\nContent-Disposition: form-data; name="a"; filename*=' + b"x" * 16_000 + b" y\r\n\r\nx\r\n--b--\r\n"
BODIES = {
    "packed": (b"Content-Encoding: gzip", gzip.compress(bytes(50 << 20))),
    "packed parts": (b"Content-Encoding: gzip\r\nContent-Type: multipart/form-data; boundary=b", gzip.compress(PART)),
    "parts": (b"Content-Type: multipart/form-data; boundary=b", PART),
}


@pytest.fixture
def guarded(start_broker, tmp_path):
    """A broker whose admin API wants a token."""
    (tmp_path / "token").write_text(TOKEN + "\n")
    return start_broker(settings={"admin.token_file": tmp_path / "token"})


def door(broker):
    host, port = broker.admin_url().split("//")[1].split(":")
    return host, int(port)


def exchange(address, request):
    """The first line of what is answered."""
    with socket.create_connection(address, timeout=DEADLINE) as connection:
        connection.sendall(request)
        with connection.makefile("rb") as answer:
            return answer.readline().decode()


@pytest.mark.parametrize("kind", BODIES)
def test_no_body_is_unpacked_or_taken_apart(guarded, kind):
    header, body = BODIES[kind]
    for method in (b"GET", b"POST", b"PUT", b"DELETE"):
        for path in (b"/livez", b"/api/v1/publish", b"/dashboard/", b"/nowhere"):
            for token in (b"", b"Authorization: Bearer " + TOKEN.encode() + b"\r\n"):
                head = b"%s %s HTTP/1.1\r\nHost: h\r\n%s%s\r\nContent-Length: %d\r\n\r\n" % (method, path, token, header, len(body))
                assert " 415 " in exchange(door(guarded), head + body), (method, path)


def test_a_stranger_is_answered_before_the_body_comes(guarded):
    for method, path in ((b"POST", b"/api/v1/publish"), (b"PUT", b"/api/v1/log-level"), (b"DELETE", b"/api/v1/clients/x/session"),
                         (b"POST", b"/nowhere"), (b"GET", b"/api/v1/clients")):
        head = b"%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: 60000\r\n\r\n" % (method, path)
        assert " 401 " in exchange(door(guarded), head), (method, path)
    foreign = b"POST /api/v1/publish HTTP/1.1\r\nHost: h\r\nOrigin: https://evil.example\r\nContent-Length: 60000\r\n\r\n"
    assert " 403 " in exchange(door(guarded), foreign)


def test_probes_are_answered_whatever_strangers_do(guarded):
    address = door(guarded)
    beginnings = (b"", b"GET /livez HTTP/1.1\r\nX-Slow: ", b"POST /api/v1/publish HTTP/1.1\r\nContent-Length: 60000\r\n\r\nx",
                  b"GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n")
    for beginning in beginnings:
        with contextlib.ExitStack() as open_ones:
            for _ in range(CROWD):
                connection = open_ones.enter_context(socket.create_connection(address))
                with contextlib.suppress(OSError):  # it has been closed for a later one
                    connection.sendall(beginning)
            for path in ("/livez", "/startupz"):
                assert ask(guarded, path)[0] in (200, 503), beginning
            assert ask(guarded, "/api/v1/config", token=TOKEN)[0] == 200
    text = urlopen_text(guarded, "/metrics")
    assert int(text.split('skeinmq_admin_connections_closed_total{reason="displaced"} ')[1].split()[0]) > 0


def urlopen_text(broker, path):
    with socket.create_connection(door(broker), timeout=DEADLINE) as connection:
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: h\r\n\r\n".encode())
        with connection.makefile("r") as answer:
            return answer.read()


class TlsDoor:
    """A broker that speaks HTTPS to operators."""

    def __init__(self, start_broker, folder):
        certificates = Certificates(folder / "certificates")
        cert, key = certificates.files("server")
        config = folder / "skeinmq.yaml"
        config.write_text(json.dumps({"admin": {"tls": {"cert_file": cert, "key_file": key}}}))
        self.address = door(start_broker(arguments=["--config", str(config)]))
        self.ca = certificates.ca

    def ask(self, context, session=None):
        """The answer's first line, and the TLS connection after it."""
        with socket.create_connection(self.address, timeout=DEADLINE) as plain:
            with context.wrap_socket(plain, server_hostname="localhost", session=session) as connection:
                connection.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
                line = connection.recv(4096).split(b"\r\n")[0]
                return line, connection.session, connection.session_reused


def test_slow_handshakes_do_not_hold_up_probes(start_broker, tmp_path):
    tls = TlsDoor(start_broker, tmp_path)
    context = ssl.create_default_context(cafile=tls.ca)
    wait_until(lambda: b" 200 " in tls.ask(context)[0], DEADLINE, "it is alive")
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    hello = hello.read()
    for beginning in (hello[:1], hello[:-1], hello):
        with contextlib.ExitStack() as open_ones:
            for _ in range(CROWD):
                connection = open_ones.enter_context(socket.create_connection(tls.address))
                with contextlib.suppress(OSError):
                    connection.sendall(beginning)
            assert b" 200 " in tls.ask(context)[0], f"{len(beginning)} of {len(hello)} bytes"


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_no_session_is_resumed(start_broker, tmp_path, version):
    """A certificate that has ended since then would be good for ever."""
    tls = TlsDoor(start_broker, tmp_path)
    context = ssl.create_default_context(cafile=tls.ca)
    context.minimum_version = context.maximum_version = version
    _, session, _ = tls.ask(context)
    line, _, reused = tls.ask(context, session)
    assert b" 200 " in line and not reused
