"""admin.oidc with tokens that no real provider would issue. tests/dashboard/sign_on.test.mjs has a real one."""

import contextlib
import json
import ssl
import subprocess
import time

import pytest
from admin_client import ask
from admin_document import api
from authenticators import SECRET, EcKey, Server, encode, hs_token
from mqtt_client import DEADLINE
from secure import Certificates, SecureBroker
from support.broker import program, wait_until

pytestmark = pytest.mark.tsan

STATIC = SECRET.decode()


def config_of(folder, issuer, devices=None, **more):
    (folder / "secret").write_bytes(SECRET)
    oidc = {"issuer": issuer, "audience": "ops", "client_id": "page", "scope": "openid groups", "name_claim": "login",
            "roles_claim": "realm.roles", "roles": ["desk=read", "on call=operate"], **more}
    devices = devices or {"secret_file": str(folder / "secret"), "audience": "mqtt"}
    return json.dumps({"admin": {"oidc": oidc, "token_file": str(folder / "secret")}, "reload.watch": False,
                       "authentication": [{"name": "devices", "type": "jwt", **devices}]})


def test_which_tokens_open_the_api(tmp_path):
    key, later, pki, document = EcKey(tmp_path, "one"), EcKey(tmp_path, "two"), Certificates(tmp_path / "pki"), {}
    with contextlib.ExitStack() as stack:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*pki.files("server"))
        web = stack.enter_context(contextlib.closing(Server(lambda _: (200, document), tls)))
        issuer = web.url.replace("http", "https")
        document.update(issuer="another", jwks_uri=issuer, keys=[key.jwk()])
        broker = stack.enter_context(SecureBroker(tmp_path, {}, config_of(tmp_path, issuer, ca_file=pki.ca)))
        node, good = broker.running, {"iss": issuer, "aud": "ops", "login": "ann@corp", "realm": {"roles": ["desk", "on call"]}}
        token = key.token(**good)

        def status(shown):
            return ask(node, "/api/v1/whoami", token=shown)[0]

        broker.wait_log("names the issuer 'another'")
        assert (status(token), status(STATIC)) == (503, 200)
        document["issuer"] = issuer
        wait_until(lambda: status(token) == 200, DEADLINE, "the keys are there")
        assert api(node, "/api/v1/whoami", status=401)["oidc"]["scope"] == "openid groups"
        assert api(node, "/api/v1/whoami", token=token)["role"] == "operate"
        api(node, "/api/v1/config/reload", "POST", token=token)
        broker.wait_log("oidc ann@corp")
        api(node, "/api/v1/cluster/finalize", "POST", token=token, status=403)
        for wrong in ({"aud": "mqtt"}, {"aud": ["ops", "mqtt"]}, {"aud": None}, {"iss": issuer + "/"}, {"exp": int(time.time()) - 1}):
            assert status(key.token(**good | wrong)) == 401, wrong
        for realm in (None, "desk", {"roles": []}, {"roles": "desks"}, {"roles": {"a": "desk"}}):
            assert status(key.token(**good | {"realm": realm})) == 403, realm
        head, claims, signature = token.split(".")
        forged = (hs_token(**good), f"{encode({'alg': 'none'})}.{claims}.AA", f"{head}.{encode(good | {'exp': 2**32})}.{signature}")
        assert {status(each) for each in forged} == {401}
        unknown = later.token(**good)
        wait_until(lambda: status(unknown) == 401, DEADLINE, "the issuer has no such key")

        broker.config.write_text(config_of(tmp_path, issuer, ca_file=str(tmp_path / "missing"), roles=["desk=admin"]))
        ask(node, "/api/v1/config/reload", "POST", token=STATIC)
        broker.wait_log("config.refused")
        assert api(node, "/api/v1/whoami", token=token)["role"] == "read", "a refused reload only takes rights away"


@pytest.mark.parametrize(("fields", "said"), [
    ({"audience": ""}, "all needed"), ({"roles": []}, "all needed"), ({"audience": "mqtt"}, "an audience of their own"),
    ({"devices": {"jwks_url": "https://login.example/keys"}}, "an audience of their own"),
    ({"issuer": "http://login.example"}, "http only for localhost"), ({"issuer": "https://login.example; x"}, "issuer: allowed")])
def test_an_unsafe_configuration_is_refused(tmp_path, fields, said):
    (file := tmp_path / "broker.yaml").write_text(config_of(tmp_path, **{"issuer": "https://login.example", **fields}))
    done = subprocess.run([program(), "--check-config", "--config", file], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and said in done.stderr
