"""How a client or an operator's token gets its tenant, and tenants in the configuration."""

import contextlib
import json
import signal
import subprocess

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import DOCUMENT, api
from authenticators import SECRET, Server, hs_token
from builtin_users import BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, answer_to, ctl, log_in, start_node, wait_for_users
from mqtt_client import DEADLINE
from secure import HASH, SecureBroker
from support.broker import Broker, accepts, free_port, program, wait_until
from tenants import QUOTA_EXCEEDED, back_end, config_of

pytestmark = pytest.mark.asan


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("logins")
    (folder / "secret").write_bytes(SECRET)
    (folder / "users").write_text(f"filed:{HASH}\n")
    server = Server(lambda asked: (200, json.loads(asked["password"]) if asked["password"][0] == "{" else {"result": "ignore"}))
    config = {"authorization.allow_without_rules": True, "reload.watch": False, "tenants": {"root": "of/all", "list": [
        {"name": "zeta", "max_connections": 50, "max_sessions": 60, "publish_rate": 70, "publish_bytes": "1MiB", "max_queued_bytes": "2MiB",
         "max_retained_bytes": "3MiB", "max_users": 4}, {"name": "off", "disabled": True}]}, "authentication": [
        {"name": "jwt", "type": "jwt", "secret_file": str(folder / "secret"), "tenant_claim": "org"},
        {"name": "web", "type": "http", "url": server.url, "read_tenant": True},
        {"name": "file", "type": "password_file", "file": str(folder / "users")},
        {"name": "own", "type": "builtin"}]}
    url = "tcp://127.0.0.1:0?authentication=jwt,web,file,own"
    with SecureBroker(folder, {"any": url, "acme": url + "&tenant=acme&allow_anonymous=true",
                               "old": url + "&tenant=Site/a&mount_response_topic=false"}, json.dumps(config)) as made:
        wait_for_users(made.running)
        made.at = lambda name: ("127.0.0.1", made.port(name))
        yield made
    server.close()


def allow(**fields):
    return json.dumps({"result": "allow", **fields})


def test_each_kind_of_login_names_the_tenant(site):
    node, backend = site.running, back_end(site.running)
    backend.subscribe("of/#")
    secret = api(node, "/api/v1/users", "POST", {"name": "bob", "tenant": "acme", "superuser": True}, status=201)["password"]
    for listener, user, password, tenant, whole in [
            ("acme", None, None, "acme", None), ("acme", "filed", "secret", "acme", "acme:filed"),
            ("acme", "filed", "secret", "acme", "acme:filed"),  # now the file answers at once, after the web server has passed
            ("acme", "bob", secret, "acme", "acme:bob"), ("any", "acme:bob", secret, "acme", "acme:bob"),
            ("any", "x", hs_token(org="zeta"), "zeta", "zeta:ann"), ("acme", "x", hs_token(org="acme"), "acme", "acme:ann"),
            ("any", "acme:bob", allow(tenant="zeta", client_id="c"), "zeta", "zeta:acme:bob")]:
        client = log_in(site.at(listener), user, password, "c")
        client.publish("t")
        backend.take(topic=f"of/all/{tenant}/t")
        assert api(node, f"/api/v1/clients/$tenant%2F{tenant}:c")["username"] == whole
        client.disconnect()
    log_in(site.at("old"), "filed", "secret").publish("t", qos=1, props=[(wire.RESPONSE_TOPIC, "r")])
    assert wire.value_of(backend.take(topic="of/all/Site/a/t"), wire.RESPONSE_TOPIC) == "r"


def test_a_server_with_its_own_field_tenant_works_until_the_broker_has_tenants(tmp_path):
    """Releases without tenants ignored the field."""
    server = Server(lambda asked: (200, json.loads(asked["password"])))
    config = {"authorization.allow_without_rules": True,
              "authentication": [{"name": "web", "type": "http", "url": server.url, "cache_allowed": "1h"}]}
    with contextlib.closing(server), SecureBroker(tmp_path, {"any": "tcp://127.0.0.1:0?authentication=web"}, json.dumps(config)) as broker:
        node, address = broker.running, ("127.0.0.1", broker.port("any"))
        for tenant in ("acme", 7, None):
            client = log_in(address, "ann", allow(tenant=tenant), "c")
            assert api(node, "/api/v1/clients/c")["username"] == "ann"
            client.disconnect()
        broker.wait_log("http_backend.tenant_ignored")
        unconfined, backend = log_in(address, "ann", allow(tenant="acme")), log_in(address, "backend", allow())
        api(node, "/api/v1/config/reload", "POST")
        unconfined.barrier()
        wait_until(lambda: ask(node, "/api/v1/tenants/acme", "PUT", "{}")[0] == 200, DEADLINE, "the catalog has an owner")
        assert answer_to(address, "ann", allow(tenant="acme"), "c") == NOT_AUTHORIZED
        broker.wait_log("the authenticator needs read_tenant")
        assert answer_to(address, "ann", allow(), "c") == 0
        unconfined.expect_closed(NOT_AUTHORIZED)
        backend.barrier()


def test_a_doubtful_login_is_refused(site):
    secret = api(site.running, "/api/v1/users", "POST", {"name": "boss"}, status=201)["password"]
    for listener, user, password, reason in [
            ("acme", "x", hs_token(org="zeta"), NOT_AUTHORIZED), ("acme", "x", allow(tenant="zeta"), NOT_AUTHORIZED),
            ("acme", "boss", secret, BAD_PASSWORD), ("any", "acme:bob", allow(), NOT_AUTHORIZED),
            ("any", "x", hs_token(), BAD_PASSWORD), ("any", "x", hs_token(org=["acme"]), BAD_PASSWORD),
            *(("any", "x", hs_token(org=name), NOT_AUTHORIZED) for name in ("off", "nobody", "+", "acme/x", "acme:x", "Site")),
            *(("any", "x", allow(tenant=name), UNAVAILABLE) for name in ("", None, 7))]:
        assert answer_to(site.at(listener), user, password) == reason, (listener, user, password)


def test_a_reload_changes_listed_tenants(site):
    node, config = site.running, json.loads(site.config.read_text())
    shown = api(node, "/api/v1/tenants/zeta")
    assert [shown[name] for name in config["tenants"]["list"][0]] == ["zeta", 50, 60, 70, 1 << 20, 2 << 20, 3 << 20, 4]
    assert "tenants.list" in api(node, "/api/v1/tenants/zeta", "PATCH", {}, status=409)["error"]
    stays, goes = log_in(site.at("acme"), "filed", "secret"), log_in(site.at("old"), "filed", "secret")
    config["tenants"]["list"] += [{"name": "Site/a", "disabled": True}, {"name": "new", "max_connections": 1}]
    site.config.write_text(json.dumps(config))
    node.process.send_signal(signal.SIGHUP)
    goes.expect_closed(NOT_AUTHORIZED)
    _held = log_in(site.at("any"), "x", hs_token(org="new"))
    assert answer_to(site.at("any"), "x", hs_token(org="new")) == QUOTA_EXCEEDED
    stays.barrier()


def test_a_listener_gets_a_tenants_users_only_with_the_tenant(tmp_path):
    """The tenant needs a restart. Users that came with a reload before it would be outside all tenants."""
    address, file = ("127.0.0.1", free_port()), tmp_path / "b.yaml"
    (tmp_path / "users").write_text(f"filed:{HASH}\n")

    def configure(**fields):
        file.write_text(config_of(authentication=[{"name": "file", "type": "password_file", "file": str(tmp_path / "users")}],
                                  listeners=[{"url": f"tcp://127.0.0.1:{address[1]}", "allow_anonymous": False, **fields}]))
    configure()
    (folder := tmp_path / "node").mkdir()
    command = [program(), "--config", str(file), "--set=data_dir=", "--admin-listen", "127.0.0.1:0"]
    with open(folder / "stdout", "wb") as out, open(folder / "stderr", "wb") as err:
        node = Broker(address, subprocess.Popen(command, stdout=out, stderr=err), folder, command)
    with node:
        wait_until(lambda: accepts(address) and "listener.ready" in node.log(), DEADLINE, "it listens")
        configure(tenant="acme", authentication=["file"])
        assert ask(node, "/api/v1/config/reload", "POST")[0] in (200, 409)
        assert answer_to(address, "filed", "secret") == BAD_PASSWORD


def test_a_file_of_tenants_is_watched(tmp_path):
    (file := tmp_path / "tenants.yaml").write_text("tenants: {list: []}")
    with start_node(tmp_path, config_of(tenants={"file": str(file)})) as node:
        file.write_text("tenants: {list: [{name: acme}]}")
        wait_until(lambda: ask(node, "/api/v1/tenants/acme")[0] == 200, DEADLINE, "the node has the tenant")
        assert "the configuration still names it" in ctl(node, "tenants", "delete", "acme").stderr


@pytest.mark.parametrize(("text", "cause"), [
    ("tenants.list: [{name: a}, {name: a-b}, {name: a/b}]", "a/b/ are inside a/"), ("tenants.list: [{name: a}, {name: a}]", "twice"),
    ("tenants: {root: '', list: [{name: a}]}", "a listener has to name it"), ("tenants.root: $SYS", "tenants.root"),
    ("listeners: [{url: 'tcp://127.0.0.1:1', tenant: ''}]", "tenant"), ("listeners: [{url: 'tcp://127.0.0.1:1', tenant: }]", "tenant"),
    ("tenants.file: b.yaml", "only tenants.list"),
    ("admin.tokens: [{name: a, file: f, tenant: a, role: read}]", "has no role"),
    ("authentication: [{name: a, type: http, url: 'http://127.0.0.1:1', tenant_claim: org}]", "needs type jwt"),
    ("authentication: [{name: a, type: builtin, read_tenant: true}]", "needs type http")])
def test_mistakes_in_the_configuration(tmp_path, text, cause):
    (tmp_path / "b.yaml").write_text(text)
    done = subprocess.run([program(), "--check-config", "--config", "b.yaml"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and cause in done.stderr, done


def test_a_tenants_token_manages_its_users_and_nothing_else(tmp_path):
    boss, token = "b" * 32, "a" * 32
    for each in (boss, token):
        (tmp_path / each).write_text(each)
    config = config_of(admin={"token_file": str(tmp_path / boss),
                              "tokens": [{"name": "a", "tenant": "acme", "file": str(tmp_path / token)}]})
    with start_node(tmp_path, config, token=boss) as node:
        api(node, "/api/v1/users", "POST", {"name": "acme:early"}, boss, 201)
        api(node, "/api/v1/users/acme:early/rotate", "POST", {}, token, 404)
        api(node, "/api/v1/users/acme:early", "DELETE", None, boss)
        for tenant in ("acme", "zeta"):
            api(node, f"/api/v1/tenants/{tenant}", "PUT", {"max_users": 1}, boss)
        for user in ({"name": "ann", "tenant": "zeta"}, {"name": "backend"}):
            api(node, "/api/v1/users", "POST", user, boss, 201)
        for tenant, status in (("zeta", 403), ("", 400), (None, 400)):
            api(node, "/api/v1/users", "POST", {"name": "x", "tenant": tenant}, token, status)
        assert api(node, "/api/v1/users", "POST", {"name": "ann"}, token, 201)["name"] == "acme:ann"
        assert "max_users" in api(node, "/api/v1/users", "POST", {"name": "bob"}, token, 409)["error"]
        wait_until(lambda: "tenant.quota_reached tenant=acme quota=max_users" in node.log(), DEADLINE, "the warning")
        api(node, "/api/v1/users/ann", "PATCH", {"tenant": "zeta"}, token, 400)
        assert api(node, "/api/v1/users/ann", "PATCH", {"client_id": "$tenant/zeta:c"}, token)["client_id"] == "$tenant/acme:$tenant/zeta:c"
        listed = api(node, "/api/v1/users", token=token, tenant="zeta")
        assert ([user["name"] for user in listed["users"]], listed["total"]) == (["acme:ann"], 1)
        for path, item in DOCUMENT["paths"].items():  # test_tenant_view.py walks the other routes
            if path.startswith("/api/v1/users/"):
                for method, name in ((method.upper(), name) for method in item for name in ("zeta:ann", "backend")):
                    status = ask(node, path.replace("{name}", name), method, None if method in ("GET", "DELETE") else "{}", token)[0]
                    assert status == 404, (method, path)
        api(node, "/api/v1/users/acme:ann", "DELETE", None, token)
