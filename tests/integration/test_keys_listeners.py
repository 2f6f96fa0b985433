"""What the keys of listeners and of the admin API change: TLS, WebSocket, proxies, rates and tokens."""

import contextlib
import socket
import ssl
import subprocess
import time

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import may_publish, wait_for_users
from mqtt_client import DEADLINE
from secure import Certificates, SecureBroker, openssl, trusting
from support.broker import program, wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.asan

TOKEN = "0123456789abcdef0123456789abcdef"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("certificates"))


def with_tls(folder, certificates, fields):
    """The listener "set" has these fields, the listener "default" has not."""
    url = "tls://127.0.0.1:0?cert_file={}&key_file={}".format(*certificates.files("server"))
    return SecureBroker(folder, {"default": url, "set": f"{url}&{fields}"})


def negotiated(broker, listener, context):
    """The TLS version and the cipher of a client that has logged in."""
    with contextlib.closing(broker.client(listener, context=context).handshake()) as client:
        return client.socket.version(), client.socket.cipher()[0]


def test_tls_min_version_refuses_tls_1_2(tmp_path, certificates):
    old = trusting(certificates.ca)
    old.maximum_version = ssl.TLSVersion.TLSv1_2
    with with_tls(tmp_path, certificates, "tls_min_version=1.3") as broker:
        assert negotiated(broker, "default", old)[0] == "TLSv1.2"
        assert negotiated(broker, "set", trusting(certificates.ca))[0] == "TLSv1.3"
        with pytest.raises((ssl.SSLError, ConnectionResetError)):
            broker.client("set", context=old)


def test_ciphersuites_chooses_the_cipher_of_tls_1_3(tmp_path, certificates):
    with with_tls(tmp_path, certificates, "ciphersuites=TLS_CHACHA20_POLY1305_SHA256") as broker:
        default, chosen = (negotiated(broker, name, trusting(certificates.ca))[1] for name in broker.names)
        assert default != chosen == "TLS_CHACHA20_POLY1305_SHA256"


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
def test_session_resumption_false_demands_a_full_handshake(tmp_path, certificates, version):
    context = trusting(certificates.ca)
    context.maximum_version = version

    def resumes(listener):
        first = broker.client(listener, context=context).handshake()  # a ticket of TLS 1.3 comes before CONNACK
        plain = socket.create_connection(first.address, timeout=DEADLINE)
        with context.wrap_socket(plain, server_hostname="localhost", session=first.socket.session) as second:
            return second.session_reused

    with with_tls(tmp_path, certificates, "session_resumption=false") as broker:
        assert resumes("default") and not resumes("set")


def test_key_password_file_opens_an_encrypted_key(tmp_path, certificates):
    cert, key = certificates.files("server")
    (tmp_path / "password").write_text("open sesame\n")
    openssl(tmp_path, "pkey", "-in", key, "-aes256", "-passout", "file:password", "-out", "encrypted.key")
    url = f"tls://127.0.0.1:0?cert_file={cert}&key_file={tmp_path}/encrypted.key&key_password_file={tmp_path}/password"
    with SecureBroker(tmp_path, {"main": url}) as broker:
        assert negotiated(broker, "main", trusting(certificates.ca))[0] == "TLSv1.3"


@contextlib.contextmanager
def websocket(port, path="/mqtt", header=""):
    """The socket, and the status of the answer to its upgrade request."""
    with socket.create_connection(("127.0.0.1", port), timeout=DEADLINE) as sock, sock.makefile("rb") as answer:
        sock.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                     f"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: mqtt\r\n{header}\r\n".encode())
        status = int(answer.readline().split()[1])
        while answer.readline().strip():
            pass
        yield sock, status


def test_paths_replaces_the_websocket_path(tmp_path):
    with SecureBroker(tmp_path, {"main": "ws://127.0.0.1:0?paths=/devices"}) as broker:
        for path, expected in (("/devices", 101), ("/mqtt", 404)):
            with websocket(broker.port("main"), path) as (_, status):
                assert status == expected, path


def test_forwarded_from_believes_only_that_proxy_about_the_address_of_a_client(tmp_path):
    listeners = {"proxy": "ws://127.0.0.1:0?forwarded_from=127.0.0.1", "stranger": "ws://127.0.0.1:0?forwarded_from=127.0.0.2"}
    with SecureBroker(tmp_path, listeners) as broker:
        for name, address in (("proxy", "192.0.2.7"), ("stranger", "127.0.0.1")):
            with websocket(broker.port(name), header="X-Forwarded-For: 192.0.2.7\r\n") as (sock, _):
                connect = wire.connect(5, name)
                sock.sendall(bytes([0x82, 0x80 | len(connect), 0, 0, 0, 0]) + connect)  # a binary frame with a mask of zeros
                assert sock.recv(1), "CONNACK"
                assert api(broker.running, f"/api/v1/clients/{name}")["address"].startswith(address)


def test_authorization_file_gives_one_listener_its_own_rules(tmp_path):
    (tmp_path / "rules").write_text("topic write inside\n")
    listeners = {"default": "tcp://127.0.0.1:0", "set": f"tcp://127.0.0.1:0?authorization_file={tmp_path}/rules"}
    with SecureBroker(tmp_path, listeners) as broker:
        free, bound = (broker.client(name).handshake() for name in broker.names)
        assert may_publish(free, "outside") and may_publish(bound, "inside") and not may_publish(bound, "outside")
        free.close()
        bound.close()


def seconds_to_publish(broker, clients):
    """Each of so many clients in turn sends its part of 30 messages of 1,000 bytes, and waits for their acknowledgements."""
    began = time.monotonic()
    for _ in range(clients):
        with contextlib.closing(broker.client("main").handshake()) as client:
            for _ in range(30 // clients):
                client.publish("limited", bytes(1000), qos=1)
    return time.monotonic() - began


# A limit allows a burst of one second. At 20 messages a second, the other ten take about half a second.
THROTTLED_SECONDS = 0.4


@pytest.mark.parametrize(("url", "config", "clients"), [
    ("tcp://127.0.0.1:0?publish_bytes=20000", "", 1),
    ("tcp://127.0.0.1:0?total_publish_rate=20", "", 3),
    ("tcp://127.0.0.1:0?total_publish_bytes=20000", "", 3),
    ("tcp://127.0.0.1:0", "topic_limits: [{filter: limited, publish_bytes: 20000}]\n", 3),
], ids=["publish_bytes", "total_publish_rate", "total_publish_bytes", "topic_limits"])
def test_a_rate_throttles_publishers(tmp_path, url, config, clients):
    with SecureBroker(tmp_path, {"main": url}, config) as broker:
        assert seconds_to_publish(broker, clients) > THROTTLED_SECONDS


def test_admin_forwarded_from_logs_the_address_behind_the_proxy(start_broker):
    broker = start_broker(shards=1, settings={"admin.forwarded_from": "127.0.0.1"})
    wait_until(lambda: ask(broker, "/readyz")[0] == 200, DEADLINE, "the node is ready")
    assert ask(broker, "/api/v1/log-level", "PUT", '{"level": "info"}', headers={"X-Forwarded-For": "192.0.2.7"})[0] == 200
    lines = wait_until(lambda: [line for line in broker.log().splitlines() if "path=/api/v1/log-level" in line], DEADLINE, "the audit line")
    assert "192.0.2.7" in lines[0]


def test_admin_allow_plaintext_silences_the_warning_about_tokens_in_the_clear(tmp_path):
    def warnings(*settings):
        command = [program(), "--check-config", "--admin-listen=192.0.2.1:9883", f"--set=admin.token_file={tmp_path}/token", *settings]
        return subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE, check=True).stderr

    (tmp_path / "token").write_text(TOKEN)
    assert "in the clear" in warnings()
    assert warnings("--set=admin.allow_plaintext=true") == ""


def test_a_token_with_users_manages_users_beyond_its_role(tmp_path):
    for name in ("enrolment", "viewer"):
        (tmp_path / name).write_text(name + TOKEN)
    config = ("authentication: [{name: fleet, type: builtin}]\n"
              f"admin: {{tokens: [{{name: enrolment, role: read, users: true, file: {tmp_path}/enrolment}},\n"
              f"                 {{name: viewer, role: read, file: {tmp_path}/viewer}}]}}\n")
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=fleet"}, config) as broker:
        wait_for_users(broker.running, "enrolment" + TOKEN)
        assert ask(broker.running, "/api/v1/user-changes", "POST", "{}", "viewer" + TOKEN)[0] == 403
        assert ask(broker.running, "/api/v1/log-level", "PUT", '{"level": "info"}', "enrolment" + TOKEN)[0] == 403
