"""What the keys of authenticators, user secrets and bans change for a client that logs in."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import ssl
import time

import pytest
import yaml
from admin_document import api
from builtin_users import (BAD_CLIENT_ID, BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, add_user, answer_to, log_in, may_publish, start_node,
                           wait_for_users)
from mqtt_client import DEADLINE
from secure import Certificates, SecureBroker, openssl, trusting
from statefulset import Api
from support.broker import wait_until
from targets import WebServer

import mqtt_wire as wire

pytestmark = pytest.mark.asan

SECRET = b"0123456789abcdef" * 4


def encode(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=").decode()


def token(algorithm="HS256", sign=None, **claims):
    """A valid token of ann. A claim that is None is left out."""
    claims = {name: value for name, value in {"sub": "ann", "exp": int(time.time()) + 3600, **claims}.items() if value is not None}
    text = f"{encode({'alg': algorithm})}.{encode(claims)}".encode()
    return f"{text.decode()}.{encode(sign(text) if sign else hmac.digest(SECRET, text, 'sha' + algorithm[2:]))}"


@contextlib.contextmanager
def serving(folder, listener="tcp://127.0.0.1:0?", more="", environment=None, **fields):
    """A broker whose listener "main", at `address`, asks one authenticator with these fields."""
    config = yaml.safe_dump({"authentication": [{"name": "it", **fields}], "authorization.allow_without_rules": True})
    with SecureBroker(folder, {"main": listener + "authentication=it"}, config + more, environment=environment) as broker:
        broker.address = ("127.0.0.1", broker.port("main"))
        yield broker


def with_tokens(folder, **fields):
    (folder / "secret").write_bytes(SECRET)
    return serving(folder, type="jwt", secret_file=str(folder / "secret"), **fields)


def user_of(broker, client_id):
    return api(broker.running, f"/api/v1/clients/{client_id}")["username"]


def allowed(broker, password, *topics):
    """The topics among these to which the client may publish."""
    with contextlib.closing(log_in(broker.address, "ann", password)) as client:
        return [topic for topic in topics if may_publish(client, topic)]


def test_algorithms_refuses_the_other_signatures(tmp_path):
    with with_tokens(tmp_path, algorithms=["HS512"]) as broker:
        assert answer_to(broker.address, "ann", token("HS512")) == 0
        assert answer_to(broker.address, "ann", token("HS256")) == BAD_PASSWORD


def test_audience_refuses_tokens_for_other_services(tmp_path):
    with with_tokens(tmp_path, audience="fleet") as broker:
        answers = [answer_to(broker.address, "ann", token(aud=audience)) for audience in ("fleet", ["shop", "fleet"], "shop", None)]
        assert answers == [0, 0, BAD_PASSWORD, BAD_PASSWORD]


def test_require_expiry_false_accepts_a_token_without_exp_but_no_expired_one(tmp_path):
    with with_tokens(tmp_path, require_expiry=False) as broker:
        assert answer_to(broker.address, "ann", token(exp=None)) == 0
        assert answer_to(broker.address, "ann", token(exp=1)) == BAD_PASSWORD


def test_token_from_reads_the_token_in_the_user_name(tmp_path):
    with with_tokens(tmp_path, token_from="user_name") as broker:
        assert answer_to(broker.address, token(), "unused") == 0
        assert answer_to(broker.address, "ann", token()) == BAD_PASSWORD


def test_user_name_claim_names_the_user(tmp_path):
    with with_tokens(tmp_path, user_name_claim="device") as broker:
        with contextlib.closing(log_in(broker.address, "ann", token(device="pump"), "c")):
            assert user_of(broker, "c") == "pump"
        assert answer_to(broker.address, "ann", token()) == BAD_PASSWORD


def test_acl_claim_names_the_rules_of_a_token(tmp_path):
    with with_tokens(tmp_path, acl_claim="rights") as broker:
        assert allowed(broker, token(rights={"pub": ["rights"]}, acl={"pub": ["acl"]}), "rights", "acl") == ["rights"]


def test_superuser_claim_puts_a_client_above_the_rules(tmp_path):
    (tmp_path / "rules").write_text("topic read public\n")
    with with_tokens(tmp_path, superuser_claim="root", more=f"authorization.file: {tmp_path}/rules\n") as broker:
        assert allowed(broker, token(root=True), "private") == ["private"]
        assert allowed(broker, token(root=False), "private") == []


class SigningKey:
    """An Ed25519 key: `pem` and `jwks` are files with its public half."""

    def __init__(self, folder):
        folder.mkdir()
        self.folder, self.pem, self.jwks = folder, folder / "public.pem", folder / "keys.json"
        openssl(folder, "genpkey", "-algorithm", "ed25519", "-out", "private.pem")
        openssl(folder, "pkey", "-in", "private.pem", "-pubout", "-out", self.pem)
        public = base64.b64decode(self.pem.read_text().splitlines()[1])[-32:]
        self.jwks.write_text(json.dumps({"keys": [{"kty": "OKP", "crv": "Ed25519", "x": encode(public)}]}))

    def sign(self, text):
        (self.folder / "text").write_bytes(text)
        openssl(self.folder, "pkeyutl", "-sign", "-rawin", "-inkey", "private.pem", "-in", "text", "-out", "signature")
        return (self.folder / "signature").read_bytes()


def test_public_key_file_and_jwks_file_decide_whose_signature_counts(tmp_path):
    first, second = SigningKey(tmp_path / "first"), SigningKey(tmp_path / "second")
    tokens = [token("EdDSA", key.sign) for key in (first, second)]
    with serving(tmp_path, type="jwt", public_key_file=str(first.pem)) as broker:
        assert [answer_to(broker.address, "ann", each) for each in tokens] == [0, BAD_PASSWORD]
    with serving(tmp_path, type="jwt", jwks_file=str(second.jwks)) as broker:
        assert [answer_to(broker.address, "ann", each) for each in tokens] == [BAD_PASSWORD, 0]


@pytest.mark.long  # the least max_key_age is a minute
def test_max_key_age_ends_the_use_of_keys_that_cannot_be_fetched_again(tmp_path):
    key = SigningKey(tmp_path / "key")
    signed = token("EdDSA", key.sign)

    class Keys(http.server.SimpleHTTPRequestHandler):
        def translate_path(self, _path):
            return str(key.jwks)

    with WebServer() as server:
        server.RequestHandlerClass = Keys
        began = time.monotonic()
        with serving(tmp_path, type="jwt", jwks_url=server.url, refresh="10s", max_key_age="1m") as broker:
            wait_until(lambda: answer_to(broker.address, "ann", signed) == 0, DEADLINE, "the keys are in use")
            key.jwks.unlink()

            def refused():
                time.sleep(0.5)  # spares the machine 6,000 logins
                return answer_to(broker.address, "ann", signed) == UNAVAILABLE
            wait_until(refused, 60 + DEADLINE, "the keys are too old")
            assert time.monotonic() - began >= 60


def tls_url(certificates):
    return "tls://127.0.0.1:0?cert_file={}&key_file={}&client_ca_file={}&".format(*certificates.files("server"), certificates.ca)


def test_client_id_must_match_binds_the_client_id_to_the_certificate(tmp_path):
    certificates = Certificates(tmp_path)
    context = trusting(certificates.ca, certificates.issue("pump"))
    with serving(tmp_path, tls_url(certificates), type="certificate", client_id_must_match=True) as broker:
        with contextlib.closing(broker.client("main", context=context).handshake("")) as nameless:
            assert wire.value_of(nameless.connack, wire.ASSIGNED_CLIENT_ID) == "pump"
        other = broker.client("main", context=context)
        other.send(wire.connect(5, "valve"))
        other.expect_refused(BAD_CLIENT_ID)


def test_from_chooses_the_name_in_the_certificate(tmp_path):
    certificates = Certificates(tmp_path)
    context = trusting(certificates.ca, certificates.issue("pump", "DNS:pump.example"))
    with serving(tmp_path, tls_url(certificates), type="certificate", **{"from": "dns"}) as broker:
        with contextlib.closing(broker.client("main", context=context).handshake("c")):
            assert user_of(broker, "c") == "pump.example"


def test_registered_admits_only_certificates_of_built_in_users(tmp_path):
    certificates = Certificates(tmp_path)
    with serving(tmp_path, tls_url(certificates), type="certificate", registered=True) as broker:
        wait_for_users(broker.running)
        add_user(broker.running, "pump")
        broker.client("main", context=trusting(certificates.ca, certificates.issue("pump"))).handshake().close()
        stranger = broker.client("main", context=trusting(certificates.ca, certificates.issue("valve")))
        stranger.send(wire.connect(5, ""))
        stranger.expect_refused(BAD_PASSWORD, NOT_AUTHORIZED)


def test_cert_file_and_key_file_identify_the_broker_to_the_authentication_server(tmp_path):
    certificates = Certificates(tmp_path)
    cert, key = certificates.issue("broker")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.ca)
    tls.load_cert_chain(*certificates.files("server"))
    tls.verify_mode = ssl.CERT_REQUIRED
    with WebServer() as server:
        server.answer = lambda _request: 204
        server.finish_request = lambda sock, address: server.Handler(tls.wrap_socket(sock, server_side=True), address, server)
        with serving(tmp_path, type="http", url=server.url.replace("http:", "https:"), timeout="1m", ca_file=certificates.ca,
                     cert_file=cert, key_file=key) as broker:
            assert answer_to(broker.address, "ann", "secret") == 0


def test_key_names_a_built_in_user_by_the_client_id(tmp_path):
    with start_node(tmp_path, "authentication: [{name: fleet, type: builtin, key: client_id}]\n") as node:
        password = add_user(node, "pump")
        assert answer_to(node.devices, "anybody", password, "pump") == 0
        assert answer_to(node.devices, "pump", password, "valve") == BAD_PASSWORD


def cpu_of_login(broker):
    """The CPU time, in clock ticks, that the broker spends on one login of ann."""
    def ticks():
        with open(f"/proc/{broker.running.pid}/stat", encoding="ascii") as stat:
            return sum(map(int, stat.read().rpartition(")")[2].split()[11:13]))
    before = ticks()
    assert answer_to(broker.address, "ann", "secret") == 0
    return ticks() - before


def test_remember_0_hashes_a_repeated_login_again(tmp_path):
    salt, rounds = os.urandom(12), 400_000
    digest = hashlib.pbkdf2_hmac("sha512", b"secret", salt, rounds)
    (tmp_path / "users").write_text(f"ann:$7${rounds}${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}\n")
    with serving(tmp_path, type="password_file", file=str(tmp_path / "users"), remember=0) as broker:
        first, second = cpu_of_login(broker), cpu_of_login(broker)
        assert second > first / 5, "a remembered login costs next to nothing"


def test_user_secrets_turn_kubernetes_secrets_into_passwords(tmp_path):
    secret = {"metadata": {"name": "logins"}, "data": {"of-ann": base64.b64encode(b"from the secret").decode()}}
    (tmp_path / "list").write_text("ann logins of-ann\n")
    (tmp_path / "users").mkdir()
    kubernetes = Api(tmp_path, 0)
    kubernetes.answer = lambda path, *_: (200, secret) if path == "/api/v1/namespaces/iot/secrets/logins" else (403, {})
    environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(kubernetes.server.server_port)}
    more = f"user_secrets.file: {tmp_path}/list\nuser_secrets.dir: {tmp_path}/users\ncluster.kubernetes_account: {kubernetes.account}\n"
    try:
        with serving(tmp_path, more=more, environment=environment, type="password_file", file=str(tmp_path / "users")) as broker:
            assert answer_to(broker.address, "ann", "from the secret") == 0
            assert answer_to(broker.address, "ann", "another") == BAD_PASSWORD
    finally:
        kubernetes.stop()


def test_require_client_id_refuses_an_empty_one(start_broker):
    broker = start_broker(shards=1, settings={"security.require_client_id": True})
    assert [answer_to(broker.address, None, None, client_id) for client_id in ("", "pump")] == [BAD_CLIENT_ID, 0]


def test_the_note_of_a_ban_is_shown_to_operators(tmp_path):
    with SecureBroker(tmp_path, {}, "bans: [{client_id: pump, note: firmware loop}]\n") as broker:
        assert [(ban["client_id"], ban["note"]) for ban in api(broker.running, "/api/v1/bans")["bans"]] == [("pump", "firmware loop")]
