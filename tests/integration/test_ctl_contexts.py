"""Where skeinmqctl takes its server, token and tenant from."""

import json

import pytest
from builtin_users import CONFIG, skeinmqctl, start_node

pytestmark = pytest.mark.asan

TOKEN = "0123456789abcdef" * 2


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("contexts")
    (folder / "token").write_text(TOKEN)
    with start_node(folder, CONFIG + f"admin.token_file: {folder}/token\n", token=TOKEN) as started:
        started.token_file = folder / "token"
        started.flags = "--server", started.admin_url(), "--token-file", started.token_file
        skeinmqctl(*started.flags, "tenants", "set", "acme")
        yield started


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    return tmp_path / "skeinmq" / "contexts.yaml"


def shown(*arguments):
    return json.loads(skeinmqctl("contexts", "show", "--json", *arguments).stdout)


def test_a_context_from_add_to_delete(node, file, monkeypatch):
    monkeypatch.chdir(node.token_file.parent)
    skeinmqctl("contexts", "add", "prod", "--server", node.admin_url(), "--token-file", "token")
    monkeypatch.chdir("/")
    assert file.stat().st_mode & 0o777 == 0o600 and TOKEN not in file.read_text()
    assert shown()["name"] is None
    skeinmqctl("contexts", "use", "prod")
    assert "acme" in skeinmqctl("tenants", "list").stdout
    assert skeinmqctl("context", "list").stdout.splitlines()[1].split()[:2] == ["prod", "yes"]
    skeinmqctl("tenants", "list", "--server", node.admin_url(), code=3)  # the token stays with its context
    skeinmqctl("tenants", "list", "--server", node.admin_url(), "--context", "prod")
    skeinmqctl("contexts", "reset")
    assert shown()["name"] is None
    skeinmqctl("contexts", "use", "prod")
    skeinmqctl("contexts", "set", "prod", "--token-file", "")
    assert (shown()["server"], shown()["token_file"]) == (node.admin_url(), None)
    skeinmqctl("contexts", "delete", "prod")
    assert shown()["server"] == "http://127.0.0.1:9883"


def test_flags_come_before_variables_and_variables_before_the_context(node, monkeypatch):
    skeinmqctl("contexts", "add", "prod", *node.flags)
    skeinmqctl("contexts", "add", "acme", "--context", "prod", "--tenant", "acme")
    monkeypatch.setenv("SKEINMQCTL_CONTEXT", "acme")
    assert "'acme:ann' added" in skeinmqctl("users", "add", "ann").stderr
    assert "for the whole cluster" in skeinmqctl("roles", "list").stderr
    monkeypatch.setenv("SKEINMQCTL_TENANT", "globex")
    flags = [(), ("--tenant", "zeta"), ("--no-tenant",), ("--context", "acme")]
    assert [shown(*each)["tenant"] for each in flags] == ["globex", "zeta", None, "acme"]


@pytest.mark.parametrize("command", ["tenants add zeta", "tenants delete acme", "roles grant kept --publish a", "apply -f -", "reload"])
def test_the_tenant_of_a_variable_lets_no_command_change_the_whole_cluster(node, monkeypatch, command):
    def state():
        return [skeinmqctl(*node.flags, kind, "list", "--no-tenant").stdout for kind in ("tenants", "roles", "definitions")]

    monkeypatch.setenv("SKEINMQCTL_TENANT", "acme")
    skeinmqctl(*node.flags, "roles", "set", "kept", "--no-rules", "--no-tenant")
    before = state()
    assert "add --no-tenant" in skeinmqctl(*node.flags, *command.split(), given="queues: [{name: q, from: q}]", code=2).stderr
    assert state() == before


def test_the_address_of_the_dashboard_is_corrected(node):
    assert "without /dashboard/" in skeinmqctl("--server", node.admin_url() + "/dashboard/", "tenants", "list", code=3).stderr


@pytest.mark.parametrize("variable", ["SKEINMQCTL_SERVER", "SKEINMQCTL_CONTEXT", "SKEINMQCTL_TENANT"])
def test_use_names_a_variable_that_overrides_the_context(node, monkeypatch, variable):
    skeinmqctl("contexts", "add", "prod", *node.flags)
    assert skeinmqctl("contexts", "use", "prod").stderr == ""
    monkeypatch.setenv(variable, "other")
    assert f"unset {variable}" in skeinmqctl("contexts", "use", "prod").stderr


def test_variables_alone(node, monkeypatch):
    for name in ("SKEINMQ_TENANT", "SKEINMQ_CONTEXT", "SKEINMQCTL_PORT", "SKEINMQCTL_SERVER_SERVICE_HOST"):
        monkeypatch.setenv(name, "of the broker, or of Kubernetes")
    monkeypatch.setenv("SKEINMQCTL_SERVER", node.admin_url())
    monkeypatch.setenv("SKEINMQCTL_TOKEN", TOKEN + "\n")
    assert skeinmqctl("clients", "list").stderr == ""
    assert TOKEN not in str(shown())
    monkeypatch.setenv("SKEINMQCTL_TOKEN", TOKEN[::-1])
    assert "SKEINMQCTL_TOKEN" in skeinmqctl("clients", "list", code=3).stderr
    skeinmqctl("clients", "list", "--token-file", node.token_file)
    monkeypatch.setenv("SKEINMQCTL_TENANT", "")
    assert "SKEINMQCTL_TENANT is empty" in skeinmqctl("retained", "delete", "#", code=2).stderr


def test_a_customers_own_token(node, monkeypatch):
    monkeypatch.setenv("SKEINMQCTL_TOKEN", skeinmqctl(*node.flags, "tenants", "add-token", "acme").stdout)
    monkeypatch.setenv("SKEINMQCTL_SERVER", node.admin_url())
    monkeypatch.setenv("SKEINMQCTL_TENANT", "acme")
    skeinmqctl("users", "add", "pump", "--publish", "up")
    assert "on 'up'" in skeinmqctl("users", "set", "pump", "--publish", "other").stderr
    skeinmqctl("users", "delete", "pump", "--tenant", "globex", code=3)
    skeinmqctl("users", "delete", "pump")
    skeinmqctl("subscribe", "#", "--seconds", 1, "--no-tenant", code=3)


@pytest.mark.parametrize(("typed", "said"), [
    ("add prod --server http://h", "exists already"), ("add new", "server: is missing"), ("set prod --server h:1883", "the URL of"),
    ("set prod --tenant a:b", "tenant: allowed"), ("use prdo", "known: prod"), ("delete prdo", "no context 'prdo'"),
    ("add new --context prdo", "known: prod\n")])
def test_a_wrong_change_writes_nothing(file, typed, said):
    skeinmqctl("contexts", "add", "prod", "--server", "http://h")
    before = file.read_text()
    assert said in skeinmqctl("contexts", *typed.split(), code=2).stderr
    assert file.read_text() == before


@pytest.mark.parametrize(("text", "said"), [
    ("contexts: {a: {server: 'http://h', tennant: x}}", ":1:36: unknown key 'tennant'"), ("current: gone", "no context 'gone'"),
    ("contexts: {a: {server: 'http://h', tenant: }}", "tenant: one value"), ("current: a\ncurrent: b", "given twice"),
    ("contexts: [a]", "KEY: VALUE"), ("contexts: {a: [", "contexts.yaml:")])
def test_a_wrong_file_stops_only_commands_that_need_it(node, file, text, said):
    file.parent.mkdir()
    file.write_text(text)
    assert said in skeinmqctl("contexts", "show", code=2).stderr
    skeinmqctl(*node.flags, "cluster", "ready")


def test_a_file_saved_on_windows(file, monkeypatch):
    monkeypatch.setenv("HOME", "/home/ann")
    file.parent.mkdir()
    file.write_bytes("current: a\r\ncontexts:\r\n  a: {server: 'http://h', ca: ca.crt, token_file: ~/t}\r\n".encode("utf-16"))
    assert (shown()["ca"], shown()["token_file"]) == (f"{file.parent}/ca.crt", "/home/ann/t")
