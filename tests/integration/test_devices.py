"""Devices that mosquitto serves get in without a change."""

import contextlib
import re
import resource
import select
import shutil
import socket
import ssl
import subprocess
import time
import urllib.request

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE, Client
from secure import HASH, Certificates, SecureBroker, openssl, trusting
from support.broker import free_port, program, wait_until

pytestmark = pytest.mark.asan

MOSQUITTO = shutil.which("mosquitto") or shutil.which("mosquitto", path="/usr/sbin")
RSA = ("rsa:2048",)
P256 = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")


def issue(pki, name, key, *extensions):
    # `req -x509` marks it as an authority, of which Python 3.13 wants a key usage.
    if not any(each.startswith("keyUsage") for each in extensions):
        extensions += ("keyUsage=digitalSignature,keyEncipherment,keyCertSign",)
    openssl(pki.folder, "req", "-x509", "-newkey", *key, "-nodes", "-days", "30", "-CA", "ca.pem", "-CAkey", "ca.key", "-keyout",
            f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}", *(word for each in extensions for word in ("-addext", each)))
    return pki.files(name)


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    made = Certificates(tmp_path_factory.mktemp("pki"))
    issue(made, "rsa", RSA, "subjectAltName=DNS:localhost,IP:127.0.0.1")
    issue(made, "elsewhere", P256, "subjectAltName=DNS:elsewhere.example")
    return made


def tls_listener(folder, pki, certificates, query=""):
    cert_files, key_files = (",".join(files) for files in zip(*map(pki.files, certificates), strict=True))
    return SecureBroker(folder, {"tls": f"tls://127.0.0.1:0?cert_file={cert_files}&key_file={key_files}&{query}".rstrip("&")})


def modem(pki, ciphers=None, certificate=None):
    context = trusting(pki.ca, certificate)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    if ciphers:
        context.set_ciphers(ciphers)
    return context


@pytest.mark.skipif(not MOSQUITTO, reason="mosquitto is not installed")
def test_a_mosquitto_bridge_with_its_defaults(start_broker, tmp_path):
    broker, port = start_broker(shards=1), free_port()
    watcher = Client(broker.address, 5).handshake("")
    watcher.subscribe("up/#", "$SYS/broker/connection/#")
    (tmp_path / "edge.conf").write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\nconnection cloud\n"
                                        f"address 127.0.0.1:{broker.address[1]}\ntopic up/# out 1\n")
    with subprocess.Popen([MOSQUITTO, "-c", tmp_path / "edge.conf"], stderr=subprocess.DEVNULL) as edge:
        try:
            wait_until(lambda: "action=will" in broker.log(), DEADLINE, "the bridge's will is dropped")
            Client(("127.0.0.1", port), 4).handshake("").publish("up/t", b"from the edge", qos=1, retain=True)
            watcher.take(payload=b"from the edge")
        finally:
            edge.kill()


def test_a_will_outside_an_acl_file_is_dropped_and_logged(start_broker, tmp_path):
    (tmp_path / "acl").write_text("topic readwrite a\ntopic read lwt\n")
    broker = start_broker(shards=1, settings={"authorization.file": tmp_path / "acl"})
    watcher = Client(broker.address, 5).handshake("")
    watcher.subscribe("lwt", "a")
    Client(broker.address, 4).handshake("device", will=wire.will("lwt", b"gone")).drop()
    Client(broker.address, 4).handshake("device", will=wire.will("a", b"gone")).drop()
    watcher.take(topic="a")
    wait_until(lambda: "action=will topic=lwt" in broker.log(), DEADLINE, "the log names the will")


@pytest.mark.parametrize("unknown_user", ["ignore", "deny"])
def test_an_empty_user_name_is_anonymous(tmp_path, unknown_user):
    (tmp_path / "users").write_text(f"ann:{HASH}\n")
    listeners = {"open": "tcp://127.0.0.1:0?authentication=u&allow_anonymous=true", "shut": "tcp://127.0.0.1:0?authentication=u"}
    users = f"authentication: [{{name: u, type: password_file, file: {tmp_path}/users, unknown_user: {unknown_user}}}]"
    with SecureBroker(tmp_path, listeners, users) as site:
        for password in (None, "", "unset"):
            site.client("open", 4).handshake("", user="", password=password).close()
            client = site.client("shut")
            client.send(wire.connect(5, "", user="", password=password))
            client.expect_refused(0x87)


def test_old_ciphers_are_the_choice_of_a_listener(tmp_path, pki):
    old = ["ECDHE-RSA-AES128-SHA256", "AES128-SHA"]
    with tls_listener(tmp_path, pki, ["rsa"]) as site:
        context = modem(pki, ":".join(old))
        with pytest.raises(OSError):
            site.client("tls", context=context)
        assert "old ciphers" not in site.running.log()
    with tls_listener(tmp_path, pki, ["rsa"], "ciphers=" + ":".join(old)) as site:
        for cipher in old:
            site.client("tls", context=modem(pki, cipher)).handshake("").close()
        site.wait_log("allows old ciphers")


def test_dhe_is_the_choice_of_a_listener_and_no_old_cipher(tmp_path, pki):
    cipher = "DHE-RSA-AES128-GCM-SHA256"
    if subprocess.run(["openssl", "ciphers", cipher], capture_output=True, check=False).returncode != 0:
        # The system's OpenSSL has no DHE: the operator has to hear that.
        certificate, key = pki.files("rsa")
        listener = f"tls://127.0.0.1:0?cert_file={certificate}&key_file={key}&ciphers={cipher}"
        checked = subprocess.run([program(), "--check-config", "--listen", listener], capture_output=True, text=True, check=False)
        assert checked.returncode != 0
        assert f"ciphers: '{cipher}': no cipher match" in checked.stderr
        return
    with tls_listener(tmp_path, pki, ["rsa"]) as site, pytest.raises(OSError):
        site.client("tls", context=modem(pki, cipher))
    with tls_listener(tmp_path, pki, ["rsa"], f"ciphers={cipher}") as site:
        assert site.client("tls", context=modem(pki, cipher)).handshake("").socket.cipher()[0] == cipher
        assert "old ciphers" not in site.running.log()


def test_no_list_allows_ciphers_without_encryption_or_certificate(tmp_path, pki):
    with tls_listener(tmp_path, pki, ["rsa"], "ciphers=ALL:eNULL:@SECLEVEL=0") as site:
        site.client("tls", context=modem(pki)).handshake("").close()
        context = modem(pki, "aNULL:eNULL:@SECLEVEL=0")
        with pytest.raises(OSError):
            site.client("tls", context=context)


def test_a_p521_certificate_under_a_trusted_certificate_block(tmp_path, pki):
    device = issue(pki, "p521", ("ec", "-pkeyopt", "ec_paramgen_curve:P-521"))
    openssl(pki.folder, "x509", "-in", "ca.pem", "-addtrust", "clientAuth", "-out", "trusted.pem")
    for authorities in (pki.ca, pki.folder / "trusted.pem"):
        with tls_listener(tmp_path, pki, ["server"], f"client_ca_file={authorities}") as site:
            site.client("tls", context=modem(pki, certificate=device)).handshake("").close()
            assert "no root certificate" not in site.running.log()


@pytest.mark.parametrize("order", [["server", "rsa"], ["rsa", "elsewhere", "server"]])
def test_rsa_beside_ecdsa(tmp_path, pki, order):
    with tls_listener(tmp_path, pki, order) as site:
        address = ("127.0.0.1", site.port("tls"))
        for ciphers in ("ECDHE+aRSA", "ECDHE+aECDSA"):
            for host in ("localhost", "127.0.0.1"):  # an address is not sent as SNI
                connected = modem(pki, ciphers).wrap_socket(socket.create_connection(address, DEADLINE), server_hostname=host)
                Client(address, 5, connected).handshake("").close()


def test_a_certificate_for_another_name_is_no_default(tmp_path, pki):
    with tls_listener(tmp_path, pki, ["rsa", "elsewhere"]) as site:
        address = ("127.0.0.1", site.port("tls"))
        for host in ("127.0.0.1", "elsewhere.example"):
            trusting(pki.ca).wrap_socket(socket.create_connection(address, DEADLINE), server_hostname=host).close()


def test_authorities_without_a_root_are_named(pki):
    intermediate, _ = issue(pki, "intermediate", P256, "basicConstraints=critical,CA:TRUE")
    cert, key = pki.files("server")
    done = subprocess.run([program(), "--check-config", "--listen",
                           f"tls://127.0.0.1:0?cert_file={cert}&key_file={key}&client_ca_file={intermediate}"],
                          capture_output=True, text=True, timeout=DEADLINE, check=True)
    assert "intermediate.pem: has no root certificate" in done.stderr


@pytest.mark.parametrize("size", [9_000, 30_000])
def test_cookies(tmp_path, size):
    request = (b"GET /mqtt HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
               b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: mqtt\r\nCookie: a=%s\r\n\r\n" % (b"x" * size))
    with SecureBroker(tmp_path, {"ws": "ws://127.0.0.1:0"}) as site, socket.create_connection(("127.0.0.1", site.port("ws"))) as page:
        page.settimeout(DEADLINE)
        page.sendall(request)
        assert page.makefile("rb").readline().split()[1] == b"101"


def test_silent_connections_give_way_to_devices_after_ten_seconds(tmp_path):
    listeners = {bound: f"tcp://127.0.0.1:0?{bound}=50" for bound in ("max_handshakes", "max_connections")}
    with SecureBroker(tmp_path, listeners, "limits.connect_timeout_ms: 1h\n") as broker:
        def gets_in(listener):
            with contextlib.closing(broker.client(listener)) as device, contextlib.suppress(ConnectionError):
                device.socket.sendall(wire.connect(5, listener))
                return device.socket.recv(1) == b"\x20"
            return False

        def fill(listener):
            clients = [broker.client(listener) for _ in range(50)]
            wait_until(lambda: accepted(listener) == 50, DEADLINE, "all are accepted")
            return clients

        def accepted(listener):
            with urllib.request.urlopen(broker.running.admin_url() + "/metrics", timeout=DEADLINE) as answer:
                return int(re.search(rf'accepted_total{{listener="{listener}"}} (\d+)', answer.read().decode())[1])

        began = time.monotonic()
        silent = {listener: fill(listener) for listener in listeners}
        for listener in listeners:
            wait_until(lambda listener=listener: gets_in(listener), 10 + DEADLINE, "a device gets in")
            assert time.monotonic() - began > 9.9, "a slow device has its ten seconds"
        closed = select.select([each.socket for each in silent["max_handshakes"]], [], [], DEADLINE)[0]
        assert len(closed) == 1, "one for one"
        next(each for each in silent["max_handshakes"] if each.socket not in closed).handshake("slow")


@pytest.mark.slow
def test_silent_connections_give_way_at_the_limit_of_open_files(start_broker):
    broker = start_broker(shards=1, settings={"limits.connect_timeout_ms": "1h"})
    resource.prlimit(broker.pid, resource.RLIMIT_NOFILE, (400, 400))

    def gets_in():
        with contextlib.closing(socket.create_connection(broker.address, DEADLINE)) as device, contextlib.suppress(ConnectionError):
            device.sendall(wire.connect(5, "device"))
            return device.recv(1) == b"\x20"
        time.sleep(0.1)
        return False

    with contextlib.ExitStack() as silent:
        began = time.monotonic()
        for _ in range(200):  # clients get half of the descriptors, less those that are in use
            silent.enter_context(socket.create_connection(broker.address, DEADLINE))
        wait_until(gets_in, 10 + DEADLINE, "a device gets in")
        assert time.monotonic() - began > 9.9, "a slow device has its ten seconds"
    broker.wait_log("ulimit -n")
