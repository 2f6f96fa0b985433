"""admin.oidc with tokens that no real provider would issue. tests/dashboard/sign_on.test.mjs has a real one."""

import contextlib
import json
import ssl
import subprocess
import time
import types
import urllib.request

import pytest
from admin_client import ask, ctl
from admin_document import api
from authenticators import SECRET, EcKey, Server, encode, hs_token
from mqtt_client import DEADLINE
from secure import Certificates, SecureBroker
from support.broker import program, wait_until

pytestmark = pytest.mark.tsan

STATIC = SECRET.decode()
GROUP, CLAIM = "CN=admin,OU=Groups", "resource_access.mq.example.com.roles"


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


@pytest.fixture(scope="module", name="staff")
def staff_fixture(tmp_path_factory):
    """A node whose roles have the names that directories give, and its provider."""
    folder, document = tmp_path_factory.mktemp("staff"), {}
    key = EcKey(folder, "one")
    with contextlib.closing(Server(lambda _: (200, document))) as web:
        document.update(issuer=web.url, jwks_uri=web.url, keys=[key.jwk()], token_endpoint="https://tokens.example:8443/a?b",
                        revocation_endpoint="https://a.example; script-src *")
        config = json.loads(config_of(folder, web.url, roles=[GROUP + "=operate"], roles_claim=CLAIM, name_claim="who.login"))
        config["admin"]["base_path"] = "/tools/mq/"
        with SecureBroker(folder, {}, json.dumps(config)) as broker:
            def token(roles=(GROUP,), **claims):
                claims = {"iss": web.url, "aud": "ops", "resource_access": {"mq": {}, "mq.example.com": {"roles": roles}}, **claims}
                return key.token(**{name: value for name, value in claims.items() if value is not None})

            wait_until(lambda: ask(broker.running, "/api/v1/whoami", token=token())[0] != 503, DEADLINE, "the keys are there")
            yield types.SimpleNamespace(node=broker.running, token=token, issuer=web.url)


@pytest.mark.parametrize("groups", [10, 200, 600])
def test_skeinmqctl_sends_long_tokens(staff, tmp_path, groups):
    (file := tmp_path / "token").write_text(staff.token([f"CN=team-{n},OU=Groups,DC=example,DC=com" for n in range(groups)] + [GROUP]))
    assert "info" in ctl("log-level", "--server", staff.node.admin_url() + "/tools/mq", "--token-file", file)


def test_claims_as_providers_write_them(staff):
    assert api(staff.node, "/api/v1/whoami", token=staff.token(who={"login": "ann@corp"}))["name"] == "oidc ann@corp"
    cognito = {"aud": None, "client_id": "ops", "token_use": "access"}
    assert api(staff.node, "/api/v1/whoami", token=staff.token(**cognito))["role"] == "operate"
    for wrong in ({"aud": "another"}, {"client_id": "another"}, {"token_use": "id"}, {"token_use": None}):
        api(staff.node, "/api/v1/whoami", token=staff.token(**cognito | wrong), status=401)
    for part in ("CN", "OU=Groups"):
        api(staff.node, "/api/v1/whoami", token=staff.token([part]), status=403)


@pytest.mark.parametrize(("claims", "status", "said"), [
    ({"aud": "account"}, 401, """the token has aud "account"; admin.oidc.audience is 'ops'"""),
    ({"aud": None, "client_id": "7ab"}, 401, 'no aud and client_id "7ab"'),
    ({"aud": ["ops", "mqtt"]}, 401, 'aud ["ops","mqtt"]'),
    ({"iss": "https://sts.windows.net/1/"}, 401, 'iss "https://sts.windows.net/1/"'),
    ({"exp": 1000}, 401, "exp 1000; the node's time is"),
    ({"nbf": 2**32}, 401, "nbf 4294967296"),
    ({"more": "x" * 40_000}, 401, "allowed: 49152"),
    ({"more": "x" * 50_000}, 431, "a token of up to 49152"),
    ({"roles": ["/mq-admins"]}, 403, '["/mq-admins"]'),
    ({"roles": ["ä" * 3000]}, 403, "ä (and more)"),
    ({"roles": ["a" + "ä" * 3000]}, 403, "ä (and more)"),
    ({"resource_access": None, "realm_access": {"roles": []}}, 403, "only aud, exp, iss, realm_access.roles, sub"),
    ({"resource_access": None, "_claim_names": {CLAIM: "src1"}}, 403, "more than 200 groups")])
def test_a_refusal_shows_what_the_token_held(staff, claims, status, said):
    code, answer = ask(staff.node, "/api/v1/whoami", token=staff.token(**claims))
    assert code == status and said in answer["error"]


@pytest.mark.as_released  # a sanitizer's build has no dashboard
def test_the_page_may_ask_only_plain_origins_of_the_provider(staff):
    with urllib.request.urlopen(staff.node.admin_url() + "/tools/mq", timeout=DEADLINE) as page:
        assert page.url.endswith("/tools/mq/dashboard/")
        origin = "/".join(staff.issuer.split("/")[:3])
        assert f"connect-src 'self' {origin} https://tokens.example:8443 ws: wss:;" in page.headers["Content-Security-Policy"]
    assert ask(staff.node, "/tools/mqapi/v1/whoami", token=STATIC)[0] == 404


def test_a_proxy_may_replace_the_host_but_other_sites_stay_out(staff):
    for site, status in (("same-origin", 200), ("same-site", 403), ("cross-site", 403)):
        headers = {"Origin": "https://tools.example", "Sec-Fetch-Site": site}
        assert ask(staff.node, "/api/v1/whoami", token=STATIC, headers=headers)[0] == status


@pytest.mark.parametrize(("fields", "said"), [
    ({"audience": ""}, "all needed"), ({"roles": []}, "all needed"), ({"audience": "mqtt"}, "an audience of their own"),
    ({"devices": {"jwks_url": "https://login.example/keys"}}, "an audience of their own"),
    ({"issuer": "http://login.example"}, "http only for localhost"), ({"issuer": "https://login.example; x"}, "issuer: allowed")])
def test_an_unsafe_configuration_is_refused(tmp_path, fields, said):
    (file := tmp_path / "broker.yaml").write_text(config_of(tmp_path, **{"issuer": "https://login.example", **fields}))
    done = subprocess.run([program(), "--check-config", "--config", file], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and said in done.stderr
