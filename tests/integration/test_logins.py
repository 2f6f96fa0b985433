"""Who stays connected, who gets in while others try, and by which clock: what only a running process shows."""

import time

import pytest

import mqtt_wire as wire
from authenticators import SECRET, hs_token
from mqtt_client import DEADLINE
from secure import HASH, NO_RULES, Certificates, SecureBroker, knock, trusting
from support.broker import free_port, hang, wait_until

pytestmark = pytest.mark.asan

NOT_AUTHORIZED = 0x87


@pytest.fixture
def start(tmp_path):
    """start(listeners, configuration, node's arguments) -> a broker; the first has its file in tmp_path."""
    started = []

    def make(listeners, more, name="", **arguments):
        folder = tmp_path / name
        folder.mkdir(exist_ok=True)
        started.append(SecureBroker(folder, listeners, more, **arguments))
        return started[-1]

    yield make
    for broker in started:
        broker.running.stop()


def test_a_reload_ends_the_connections_of_removed_users(start, tmp_path):
    users = tmp_path / "users.txt"
    users.write_text(f"ann:{HASH}\nbob:{HASH}\n")
    broker = start({"main": "tcp://127.0.0.1:0?authentication=users"},
                   f"authentication: [{{name: users, type: password_file, file: {users}}}]\n{NO_RULES}")
    ann, bob = (broker.client("main").handshake(user, user=user, password="secret") for user in ("ann", "bob"))
    users.write_text(f"bob:{HASH}\n")
    ann.expect(wire.DISCONNECT, reason=NOT_AUTHORIZED)
    ann.expect_closed()
    bob.barrier()
    ann.close()
    bob.close()


def test_a_reload_ends_the_connections_of_revoked_certificates(start, tmp_path):
    """Also of clients whose session another node has."""
    pki = Certificates(tmp_path / "pki")
    pki.issue("lost")
    pki.issue("kept")
    crl = pki.revoke()
    cert, key = pki.files("server")
    ports = {name: free_port() for name in ("a", "b")}
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in ports.items())
    url = (f"tls://127.0.0.1:0?allow_anonymous=true&cert_file={cert}&key_file={key}&client_certificates=required"
           f"&client_ca_file={pki.ca}&crl_file={crl}")
    nodes = [start({"mutual": url}, "", name, arguments=["--node-id", name, "--cluster-listen", f"127.0.0.1:{port}", "--peers", peers])
             for name, port in ports.items()]
    nodes[0].wait_log("peer.up")
    clients = {name: [nodes[0].client("mutual", context=trusting(pki.ca, pki.files(name))).handshake(f"{name}{number}")
                      for number in range(12)] for name in ("lost", "kept")}
    pki.revoke("lost")
    for client in clients["lost"]:
        client.expect_gone()
    for client in clients["kept"]:
        client.barrier()
    for client in clients["lost"] + clients["kept"]:
        client.close()


def test_the_clock_is_set_while_the_broker_runs(start, tmp_path):
    """It starts two days behind, as a machine without a battery does, and takes no fresh token until the clock is right."""
    (tmp_path / "clock").write_text("-172800")
    (tmp_path / "secret").write_bytes(SECRET)
    broker = start({"main": "tcp://127.0.0.1:0?authentication=it"},
                   f"authentication: [{{name: it, type: jwt, secret_file: {tmp_path}/secret}}]\n{NO_RULES}", environment=hang(tmp_path))
    token = hs_token(nbf=int(time.time()) - 60)
    assert knock(broker, password=token) == 0x86
    (tmp_path / "clock").write_text("0")
    wait_until(lambda: knock(broker, password=token) == 0, DEADLINE, "the token is valid by now")
    broker.wait_log("clock.set by_seconds=1728")
