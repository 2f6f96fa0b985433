"""What a tenant's token reads and imports, and that no route shows it anything else (docs/tenants.md)."""

import json
import re
import types
import urllib.parse

import pytest
from admin_client import ask
from admin_document import DOCUMENT, api, check, quoted
from builtin_users import FixedUsers, answer_to, ctl, log_in, wait_for_users
from definitions import apply
from mqtt_client import DEADLINE, Client
from streams import served
from support.broker import wait_until
from tenants import Tenant, config_of

pytestmark = pytest.mark.asan

# Each name or payload that acme must not see has this in it.
MARK = "secret"
OTHER = "acme-secret"  # its names begin like acme's
NODES = ("secret-a", "secret-b")
STREAMS = {"shared": ["tenants/+/up/#", f"tenants/{OTHER}/more/#", "secret/#"], "own": ["tenants/acme/log/#"], "all": ["#"],
           "secret-stream": [f"tenants/{OTHER}/#"]}
DEFINITIONS = {
    "streams": [{"name": name, "from": filters, "max_bytes": "8MiB", **({"tenant": "acme"} if name == "own" else {})}
                for name, filters in STREAMS.items()],
    "receipts": [{"name": "secret-receipts", "topics": ["tenants/+/down/#"]}],
    "checks": [{"name": "secret-check", "topics": ["tenants/+/checked"], "require": "payload = 'secret'"},
               {"name": "secret-count", "topics": ["tenants/+/up/#"], "require": "payload = 'secret'", "action": "count"}],
    "queues": [{"name": "secret-queue", "from": "tenants/+/job"}],
    "connectors": [{"name": "secret-rule", "type": "republish", "from": ["tenants/+/up/#"], "publish_to": ["secret/out"],
                    "select": "SELECT 'secret/elsewhere' AS topic FROM messages"},
                   {"name": "secret-delay", "type": "republish", "from": ["tenants/+/down/#"], "publish_to": ["secret/out"],
                    "delay": "1h", "select": "SELECT 'secret/out' AS topic FROM messages"}],
}
READS = {"whoami", "users", "users/{name}", "clients", "clients/{client_id}", "clients/{client_id}/queue", "subscriptions", "problems",
         "events", "pending", "outcomes", "retained", "streams", "streams/{name}/messages", "streams/{name}/series", "tenants",
         "tenants/{name}"}
WRITES = {"POST users", "PATCH users/{name}", "DELETE users/{name}", "POST users/{name}/rotate", "POST user-changes", "POST user-import"}
OPEN = {f"{line.split()[0]} /api/v1/{line.split()[1]}" for line in (*WRITES, *(f"GET {path}" for path in READS))}
# Each is tried as each parameter.
VALUES = ("acme", OTHER, "pump", "$tenant/acme:pump", f"$tenant/{OTHER}:secret-pump", f"$tenant/{OTHER}:", "$tenant/acme", "$", "secret",
          "secret-backend", f"{OTHER}:dev", "$queue/secret-queue", "$stream/shared", "shared", "all", "secret-stream", "secret-a", "order",
          "#", "+/#", "tenants/+/up/#", "tenants/acme/#", f"tenants/{OTHER}/#", f"tenants/{OTHER}/up/1", "tenants/acme/$secret", "true", "")


def give_a_life(tenant, name, value):
    """A device with history, problems, a last value, a finished command and a waiting one."""
    device = tenant.join(name, lasting=True)
    device.subscribe("down/#", qos=1)
    device.publish("up/1", value, 1, retain=True)
    device.publish("log/1", value, 1)
    device.publish("checked", value, 1, ok=(0x99,))
    command = {"topic": tenant.prefix + "down/1", "payload": value.decode(), "id": "order"}
    api(tenant.node, "/api/v1/publish", "POST", command)
    device.take(topic="down/1")
    device.disconnect()
    api(tenant.node, "/api/v1/publish", "POST", {**command, "topic": tenant.prefix + "down/2"})
    api(tenant.node, "/api/v1/publish", "POST", {**command, "topic": tenant.prefix + "later", "due": "1d"})
    assert answer_to(tenant.address, f"{tenant.name}:dev", "wrong", f"{name}-2") == 0x86


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    cluster = FixedUsers(tmp_path_factory.mktemp("site"), NODES, config=config_of())
    try:
        first, second = cluster.nodes.values()
        for node in (first, second):
            wait_for_users(node)
        api(first, "/api/v1/roles/secret-role", "PUT", {"rules": []})
        api(first, "/api/v1/roles/device", "PUT", {"rules": [{"allow": ["all"], "topics": ["#"]}]})
        acme = Tenant(first, "acme", cluster.devices[NODES[1]], note="a secret note", max_users=6)
        other = Tenant(first, OTHER, cluster.devices[NODES[0]])
        apply(first, DEFINITIONS)
        for stream in STREAMS:
            served(first, stream)
        give_a_life(acme, "pump", b"21")
        give_a_life(other, "secret-pump", b"7 secret")
        backend = Client(first.address, 5).handshake("secret-backend")
        backend.subscribe("secret/none")
        for topic in ("secret/1", "tenants/acme", "tenants/acme/$secret"):
            backend.publish(topic, b'{"secret": 1}', 1, retain=True)
        backend.publish("tenants/acme/up/2", b"22", 1, retain=True)
        wait_until(lambda: "dead_letter" in json.dumps(api(first, "/api/v1/problems", tenant="acme")), DEADLINE, "the rule has failed")
        token = api(first, "/api/v1/tenants/acme/tokens", "POST", status=201)["token"]
        token_file = cluster.folder / "token"
        token_file.write_text(token)
        yield types.SimpleNamespace(
            cluster=cluster, node=first, second=second, token=token, acme=acme,
            read=lambda path, node=first, **query: api(node, "/api/v1/" + path, token=token, **query),
            ctl=lambda *words, **options: ctl(first, "--token-file", token_file, "--tenant", "acme", *words, **options))
    finally:
        cluster.stop()


def requests_of(path, operation):
    """Yields a target with good values, and one for each other value of each parameter. With each come the values that it has."""
    parameters = [each for each in operation.get("parameters", ()) if each["in"] != "header"]
    name = "all" if "/streams/" in path else "acme" if "/tenants/" in path else "nobody"
    good = {each["name"]: {"client_id": "pump", "name": name, "id": "order", "filter": "tenants/acme/#"}.get(each["name"], "x")
            for each in parameters if each.get("required") or (path.endswith("/pending") and each["name"] == "id")}
    for given in (good, *({**good, each["name"]: value} for each in parameters for value in VALUES if value or each["in"] == "query")):
        target = path.format_map({name: quoted(value) for name, value in given.items()})
        yield target + "?" + urllib.parse.urlencode({name: value for name, value in given.items() if f"{{{name}}}" not in path}), given


def test_no_route_shows_another_tenant_or_the_cluster(site):
    addresses = [f"{host}:{port}" for node in site.cluster.nodes.values() for host, port in (node.address, *site.cluster.devices.values())]
    hidden = re.compile("|".join([MARK, "devices", "skeinmqctl", *map(re.escape, addresses)]))
    answered = set()
    for path, item in DOCUMENT["paths"].items():
        for method, operation in ((method.upper(), operation) for method, operation in item.items() if operation["x-role"] != "open"):
            for target, given in requests_of(path, operation):
                status, answer = ask(site.node, target, method, None if method in ("GET", "DELETE") else "{}", site.token)
                check(method, target, status, answer)
                text = json.dumps(answer)
                for value in given.values() if status >= 400 else ():
                    text = text.replace(value, "")  # a refusal may quote the request
                assert not hidden.search(text), (method, target, answer)
                if status != 403:
                    answered.add(f"{method} {path}")
                elif f"{method} {path}" not in OPEN:
                    break
    assert answered == OPEN == set(site.read("whoami")["allowed"])
    assert api(site.node, f"/api/v1/users/{OTHER}:dev")["revision"] < api(site.node, "/api/v1/definitions")["revision"], "it is unchanged"
    for path in ("clients/" + quoted("$tenant/acme:pump"), "events?tenant=acme", "problems?tenant=acme", "streams", "tenants/acme",
                 "pending?id=order&prefix=" + quoted("$tenant/acme:"), "retained?filter=tenants/acme/%23", "subscriptions?tenant=acme"):
        assert MARK in json.dumps(api(site.node, "/api/v1/" + path)), f"an operator sees what is hidden in {path}"


def test_a_token_reads_its_own_devices(site):
    assert [row["client_id"] for row in site.read("clients")["clients"]] == ["$tenant/acme:pump"]
    pump = site.read("clients/pump")
    assert (pump["queued_messages"], pump["last_seen"]["reason"], pump["commands"][0]["publish_id"]) == (1, "client", "order")
    problems = {each["kind"]: each["text"] for row in site.read("problems")["clients"] for each in row["problems"]}
    assert problems.keys() == {"login_refused", "publish_denied", "check_failed", "dead_letter"}
    assert "wrong password" in problems["login_refused"] and "'checked'" in problems["publish_denied"]
    pending = site.read("pending", id="order")
    assert (pending["waiting"], sum(pending["delayed"].values()), pending["clients"][0]["topic"]) == (1, 2, "tenants/acme/down/2")
    assert [row["topic"] for row in pending["scheduled_messages"]] == ["tenants/acme/later"]
    assert site.read("outcomes", id="order")["counts"] == {"acknowledged": 1}
    assert api(site.second, "/api/v1/outcomes", id="order")["counts"] == {"acknowledged": 2}
    streams = {row["name"]: (row["from"], row["messages"]) for row in site.read("streams")["streams"]}
    assert streams == {"all": (["tenants/acme/#"], None), "own": (["tenants/acme/log/#"], 1), "shared": (["tenants/acme/up/#"], None)}
    assert [row["topic"] for row in site.read("streams/shared/messages")["messages"]] == ["tenants/acme/up/1", "tenants/acme/up/2"]
    assert [point["max"] for point in site.read("streams/shared/series", topic="tenants/acme/up/1")["points"]] == [21]
    assert site.read("streams/secret-stream/messages", status=404) == site.read("streams/none/messages", status=404)
    assert site.read(f"tenants/{OTHER}", status=404) == site.read("tenants/none", status=404)
    assert (site.read("tenants/acme")["max_users"], site.read("tenants/acme")["sessions"]) == (6, 1)


def test_the_command_line_serves_a_token(site):
    for words, wanted in (("clients list", "pump"), ("clients show pump", "down/#"), ("clients problems", "wrong password"),
                          ("events", "client.refused"), ("subscriptions", "down/#"), ("pending list order", "down/2"),
                          ("streams list", "shared"), ("streams read shared", "up/2"), ("retained list #", "up/1")):
        done = site.ctl(*words.split())
        assert wanted in done.stdout and MARK not in done.stdout + done.stderr, done
    assert "max_users" in ctl(site.node, "--token-file", site.cluster.folder / "token", "tenants", "show", "acme").stdout


def test_a_cursor_works_on_each_node_and_only_for_its_tenant(site):
    last = site.read("events")["last"]
    site.acme.join("valve").disconnect()
    wait_until(lambda: len(site.read("events", site.second, after=last)["events"]) == 2, DEADLINE, "only the two new events follow")
    other = api(site.node, f"/api/v1/tenants/{OTHER}/tokens", "POST", status=201)["token"]
    api(site.node, "/api/v1/events", token=other, after=last, status=400)
    site.read("events", after=f"{NODES[0]}:0", status=400)


def test_a_token_imports_only_its_own_users_within_its_quota(site, tmp_path):
    def post(path, status=200, **body):
        return api(site.node, "/api/v1/" + path, "POST", body, site.token, status)

    assert post("user-import", content="name,password\nann,pw", roles=["device"])["added"] == 1
    (tmp_path / "users.csv").write_text("name,password\nbob,pw\n")
    site.ctl("users", "import", tmp_path / "users.csv", "--role", "device", "--merge")
    site.ctl("users", "generate", "--count", "1", "--prefix", "gen", "--role", "device")
    log_in(site.acme.address, "acme:bob", "pw").close()
    many = "name,password\n" + "".join(f"u{number},pw\n" for number in range(3))
    assert "max_users" in post("user-import", content=many, dry_run=True)["errors"][0]
    assert "max_users" in post("user-changes", 409, users=[{"name": f"u{number}"} for number in range(3)])["error"]
    post("user-import", 403, content="name,password\neve,pw", tenant=OTHER)
    post("user-import", 400, content=f"name,password,tenant\neve,pw,{OTHER}")
    post("user-changes", 403, users=[{"name": "dev", "tenant": OTHER}], existing="replace")
    post("user-changes", 403, roles=[{"name": "device", "rules": []}], existing="replace")
    assert post("user-changes", delete=[f"{OTHER}:dev", "ann"], disable=["bob"])["missing"] == 1
    assert post("user-import", content='{"type": "role", "name": "device", "rules": []}\n{"name": "cat", "password": "pw"}')["roles"] == 0
    assert api(site.node, "/api/v1/roles/device")["rules"] != []
    assert [user["tenant"] for user in api(site.node, "/api/v1/users")["users"]] == [OTHER] + ["acme"] * 4


def test_a_checks_failures_are_counted_on_all_nodes(site):
    def failures():
        return next(row["failures"] for row in api(site.node, "/api/v1/definitions")["definitions"] if row["name"] == "secret-check")

    before = failures()
    for node in site.cluster.nodes.values():
        Client(node.address, 5).handshake().publish("tenants/nobody/checked", b"x", 1, ok=(0x99,))
    assert failures() == before + len(NODES)


def test_a_silent_node_has_no_name(site):
    site.cluster.kill(NODES[1])
    assert site.read("problems")["silent_nodes"] == ["a node"]
    assert MARK in api(site.node, "/api/v1/clients/nobody", status=503)["error"]
    assert MARK not in json.dumps(site.read("clients/nobody", status=503))
