"""Clients that show tokens, and clients that a web server decides about: against real servers on loopback."""

import json
import signal
import subprocess
import threading
import time

import pytest

import mqtt_wire as wire
from authenticators import SECRET, EcKey, Server, encode, hs_token
from mqtt_wire import PUBACK, SUBACK
from secure import NO_RULES, SecureBroker, knock
from support.broker import free_port, wait_until

pytestmark = pytest.mark.asan


@pytest.fixture
def start(tmp_path):
    """start(authenticator fields, more) -> a broker whose listener "main" asks that authenticator."""
    started = []

    def make(fields, more=NO_RULES, listeners=None, environment=None):
        text = ", ".join(f"{name}: {json.dumps(value)}" for name, value in fields.items())
        started.append(SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=it", **(listeners or {})},
                                    f"authentication: [{{name: it, {text}}}]\n{more}", environment=environment))
        return started[-1]

    yield make
    for broker in started:
        broker.running.stop()


@pytest.fixture
def serve():
    """serve(answer) -> a web server."""
    made = []

    def make(answer):
        made.append(Server(answer))
        return made[-1]

    yield make
    for server in made:
        server.close()


def publish(client, topic):
    client.send(wire.publish(5, topic, b"x", 1, 7))
    return client.expect(PUBACK, packet_id=7).reason


def subscribe(client, topic):
    client.send(wire.subscribe(5, 8, [(topic, wire.options(1))]))
    return client.expect(SUBACK, packet_id=8).codes[0]


def test_tokens_with_a_secret(start, tmp_path):
    (tmp_path / "secret").write_bytes(SECRET + b"\n")
    broker = start({"type": "jwt", "secret_file": f"{tmp_path}/secret", "issuer": "me", "client_id_claim": "cid"})
    assert knock(broker, password=hs_token(iss="me", cid="dev1"), client_id="dev1") == 0
    assert knock(broker, password=hs_token(iss="me", cid="dev1"), client_id="dev2") == 0x85
    for bad in (hs_token(iss="you", cid="d"), hs_token(iss="me"), hs_token(iss="me", cid="d", exp=1),
                hs_token(b"x" * 32, iss="me", cid="d"), "eyJhbGciOiJub25lIn0." + encode({"sub": "ann"}) + ".AA"):
        assert knock(broker, password=bad) == 0x86, bad
    assert knock(broker, password="no token") == 0x86
    for why in ("jwt: another issuer", "jwt: expired", "jwt: wrong signature"):
        broker.wait_log(why)
    assert "eyJ" not in broker.running.log(), "no token in the log"


def test_a_token_says_what_its_client_may_do_and_for_how_long(start, tmp_path):
    (tmp_path / "secret").write_bytes(SECRET)
    broker = start({"type": "jwt", "secret_file": f"{tmp_path}/secret", "leeway": "0s"})
    acl = {"pub": ["up/${clientid}"], "sub": ["down/#"]}
    client = broker.client("main").handshake("dev1", user="x", password=hs_token(acl=acl, exp=int(time.time()) + 4))
    assert publish(client, "up/dev1") in (0, 0x10)
    assert publish(client, "up/dev2") == 0x87
    assert subscribe(client, "down/a") == 1
    assert subscribe(client, "up/#") == 0x87
    client.expect(wire.DISCONNECT)
    client.expect_closed()
    client.close()
    assert knock(broker, password=hs_token(acl={"pub": 7})) == 0x86


def test_keys_from_a_url_are_fetched_again_and_survive_an_outage(start, serve, tmp_path):
    first, second = EcKey(tmp_path, "first"), EcKey(tmp_path, "second")
    state = {"keys": [first.jwk()], "status": 200}
    server = serve(lambda _: (state["status"], {"keys": state["keys"]}))
    broker = start({"type": "jwt", "jwks_url": server.url, "refresh": "10s"})
    wait_until(lambda: server.asked, 60, "the keys are fetched")
    wait_until(lambda: knock(broker, password=first.token()) == 0, 60, "the keys are in use")
    assert knock(broker, password=second.token()) == 0x86
    state["status"] = 500
    wait_until(lambda: "keys.failed" in broker.running.log(), 60, "the outage is in the log")
    assert knock(broker, password=first.token()) == 0, "the old keys stay"
    state.update(status=200, keys=[second.jwk()])
    wait_until(lambda: knock(broker, password=second.token()) == 0, 60, "the new key is known")
    assert knock(broker, password=first.token()) == 0x86, "the old one is withdrawn"
    state["keys"] = []
    broker.running.process.send_signal(signal.SIGHUP)  # a reload fetches them at once
    wait_until(lambda: knock(broker, password=second.token()) != 0, 60, "the last one is withdrawn, too")


def test_a_token_of_a_key_that_was_just_published_waits_for_the_keys(start, serve, tmp_path):
    keys = [EcKey(tmp_path, name) for name in ("old", "new", "foreign")]
    published = [keys[0].jwk()]
    server = serve(lambda _: (200, {"keys": published}))
    broker = start({"type": "jwt", "jwks_url": server.url})
    wait_until(lambda: server.asked, 60, "the keys are fetched")
    wait_until(lambda: knock(broker, password=keys[0].token()) == 0, 60, "the keys are in use")
    published.append(keys[1].jwk())
    assert knock(broker, password=keys[1].token()) == 0
    foreign = keys[2].token()
    reasons = [knock(broker, password=foreign) for _ in range(20)]
    assert reasons[0] == 0x86 and set(reasons) == {0x86, 0x88}, "0x86 only where a fetch has shown that the key is unknown"
    assert len(server.asked) == 2 + reasons.count(0x86) < 12


def test_a_token_within_the_leeway_keeps_its_connection(start, tmp_path):
    (tmp_path / "secret").write_bytes(SECRET)
    broker = start({"type": "jwt", "secret_file": f"{tmp_path}/secret", "leeway": "1h"})
    late, ending = (broker.client("main").handshake(name, user="x", password=hs_token(exp=int(time.time()) - seconds))
                    for name, seconds in (("late", 5), ("ending", 3597)))
    ending.expect(wire.DISCONNECT, reason=0x87)
    late.barrier()


def test_keys_of_ed25519_come_through_a_proxy(start, serve, tmp_path):
    def openssl(*words):
        return subprocess.run(["openssl", *words], cwd=tmp_path, check=True, capture_output=True).stdout

    openssl("genpkey", "-algorithm", "ed25519", "-out", "ed.pem")
    public = openssl("pkey", "-in", "ed.pem", "-pubout", "-outform", "DER")[-32:]
    proxy = serve(lambda _: (200, {"keys": [{"kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "x": encode(public)}]}))
    broker = start({"type": "jwt", "jwks_url": f"http://127.0.0.1:{free_port()}/keys"},
                   environment={"http_proxy": proxy.url.removesuffix("/auth"), "no_proxy": "", "NO_PROXY": ""})
    signed, forged = (encode({"alg": "EdDSA"}) + "." + encode({"sub": user, "exp": int(time.time()) + 600}) for user in ("ann", "root"))
    (tmp_path / "signed").write_text(signed)
    signature = encode(openssl("pkeyutl", "-sign", "-rawin", "-inkey", "ed.pem", "-in", "signed"))
    wait_until(lambda: knock(broker, password=f"{signed}.{signature}") == 0, 60, "the keys are in use")
    assert knock(broker, password=f"{forged}.{signature}") == 0x86


def test_a_web_server_decides(start, serve, tmp_path):
    answers = {"ann": (200, {"result": "allow"}), "root": (200, {"result": "allow", "is_superuser": True}), "bob": (204, b""),
               "eve": (200, {"result": "deny"}), "mallory": (403, {}), "broken": (500, {}), "odd": (200, {"result": "perhaps"}),
               "page": (200, b"<html>"), "large": (200, {"result": "allow", "x": "x" * 100_000}),
               "some": (200, {"result": "allow", "acl": [{"permission": "allow", "action": "publish", "topic": "a/#"}]})}
    server = serve(lambda body: answers[body["username"]])
    (tmp_path / "headers").write_text("X-Secret: a, b\r\n")
    broker = start({"type": "http", "url": server.url, "headers": ["X-Key: k1"], "headers_file": str(tmp_path / "headers"),
                    "breaker_failures": 100},
                   listeners={"open": "tcp://127.0.0.1:0?authentication=it&allow_anonymous=true"})
    expected = {"ann": 0, "root": 0, "bob": 0, "eve": 0x86, "mallory": 0x86, "broken": 0x88, "odd": 0x88, "page": 0x88,
                "large": 0x88, "some": 0}
    assert {user: knock(broker, user, "pw", client_id="c-" + user) for user in answers} == expected
    headers, body = server.asked[0]
    assert headers["X-Key"] == "k1" and headers["X-Secret"] == "a, b"
    assert body == {"username": "ann", "password": "pw", "clientid": "c-ann", "peerhost": "127.0.0.1", "listener": "main",
                    "proto_ver": 5}
    client = broker.client("main").handshake("c", user="some", password="pw")
    assert publish(client, "a/b") in (0, 0x10)
    assert publish(client, "b") == 0x87
    client.close()
    asked = len(server.asked)
    assert knock(broker, None) == 0x87, "who says nothing is not asked about"
    broker.client("open").handshake("nobody").close()
    assert len(server.asked) == asked
    assert '"pw"' not in broker.running.log() and "pw" not in broker.running.log().split("client.refused")[-1]


def test_a_server_that_does_not_answer_lets_nobody_in_and_is_left_alone(start, serve):
    state = {"status": 500}
    server = serve(lambda _: (state["status"], {"result": "allow"}))
    broker = start({"type": "http", "url": server.url + "?key=hidden", "breaker_failures": 3, "breaker_pause": "1h"})
    assert [knock(broker, "ann", "pw") for _ in range(3)] == [0x88] * 3
    broker.wait_log("http_backend.open")
    assert "hidden" not in broker.running.log()
    asked = len(server.asked)
    assert server.asked[-1][1]["username"] == "skeinmqd-probe"
    assert [knock(broker, "ann", "pw") for _ in range(5)] == [0x88] * 5
    assert len(server.asked) == asked, "the circuit is open"


def test_a_server_that_is_back_is_asked_again(start, serve):
    state = {"status": 500}
    server = serve(lambda _: (state["status"], {"result": "allow"}))
    broker = start({"type": "http", "url": server.url, "breaker_failures": 1, "breaker_pause": "1s"})
    knock(broker, "ann", "pw")
    broker.wait_log("http_backend.open")
    state["status"] = 200
    wait_until(lambda: knock(broker, "ann", "pw") == 0, 60, "the circuit closes again")


def test_a_client_whose_login_breaks_the_server_locks_nobody_out(start, serve):
    """A name that is too long, a byte that the server's database does not take: its own login fails, and no other."""
    server = serve(lambda body: (500, {}) if body.get("password") == "\0" else (200, {"result": "allow"}))
    broker = start({"type": "http", "url": server.url, "breaker_failures": 2, "breaker_pause": "1h"})
    assert knock(broker, "\1" * 20_000, "pw") == 0x86
    assert not server.asked, "refused unasked"
    for _ in range(10):
        assert knock(broker, "eve", b"\0") == 0x88
        assert knock(broker, "ann", "pw") == 0
    wait_until(lambda: any(body["username"] == "skeinmqd-probe" for _, body in server.asked), 60, "the broker has asked itself")
    for _ in range(10):
        assert knock(broker, "eve", b"\0") == 0x88
    assert knock(broker, "ann", "pw") == 0
    assert "http_backend.open" not in broker.running.log()


def test_nobody_listens_where_the_server_should_be(start):
    broker = start({"type": "http", "url": f"http://127.0.0.1:{free_port()}/auth"})
    assert knock(broker, "ann", "pw") == 0x88


def test_answers_are_remembered_when_wished(start, serve):
    server = serve(lambda body: (200, {"result": "allow" if body["password"] == "good" else "deny"}))
    broker = start({"type": "http", "url": server.url, "cache_allowed": "1h", "cache_denied": "1h"})
    assert [knock(broker, "ann", "good", client_id="c") for _ in range(3)] == [0, 0, 0]
    assert [knock(broker, "ann", "bad", client_id="c") for _ in range(3)] == [0x86] * 3
    assert len(server.asked) == 2
    assert knock(broker, "ann", "good", client_id="d") == 0
    assert len(server.asked) == 3


def test_a_slow_server_holds_up_nobody_else(start, serve):
    release = threading.Event()
    server = serve(lambda _: (release.wait(60), (200, {"result": "allow"}))[1])
    broker = start({"type": "http", "url": server.url, "timeout": "60s"}, listeners={"open": "tcp://127.0.0.1:0"})
    others = [broker.client("open").handshake(f"other{i}") for i in range(4)]  # on every shard
    waiting = [broker.client("main") for _ in range(20)]
    for i, client in enumerate(waiting):
        client.send(wire.connect(5, f"w{i}", user="ann", password="pw"))
    wait_until(lambda: len(server.asked) >= 20, 60, "all are asked about at once")
    for other in others:
        for _ in range(20):
            other.barrier()
    release.set()
    assert [client.receive().reason for client in waiting] == [0] * 20
    for client in waiting + others:
        client.close()
