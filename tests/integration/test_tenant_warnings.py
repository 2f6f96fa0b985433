"""Settings that do less among tenants than they seem to."""

import json
import re
import subprocess

import pytest
from admin_document import api
from builtin_users import ctl, start_node
from support.broker import program
from tenants import config_of

pytestmark = pytest.mark.release

JWT = {"type": "jwt", "secret_file": "secret", "issuer": "i", "audience": "a"}
DATABASE = {"type": "postgres", "url": "postgresql://mq@127.0.0.1:1/mq?sslmode=disable"}
QUERY = "SELECT password_hash FROM devices WHERE name = ${username}"


def checked(folder, tenants=("acme", "zeta"), authenticator=None, code=0, **keys):
    """What --check-config says about a listener for each of the tenants."""
    (folder / "secret").write_text("s" * 40)
    (folder / "passwords").write_text("")
    listeners = [{"url": f"tcp://127.0.0.1:{1883 + number}", "tenant": tenant, "authentication": ["fleet"]}
                 for number, tenant in enumerate(tenants)]
    config = {"data_dir": "data", "listeners": listeners, "authorization.allow_without_rules": True,
              "authentication": [{"name": "fleet", **(authenticator or {"type": "builtin"})}], **keys}
    (folder / "node.yaml").write_text(json.dumps(config))
    done = subprocess.run([program(), "--config", "node.yaml", "--check-config"], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return done.stderr


def check_of(*topics):
    return [{"name": "reading", "topics": topics, "require": "true"}]


@pytest.mark.parametrize(("root", "topics", "warns"), [
    ("tenants", ["fleet/+/telemetry"], True), ("tenants", ["+/telemetry"], True), ("tenants", ["tenants/telemetry"], True),
    ("tenants", ["fleet/#", "tenants/+/fleet/#"], False), ("tenants", ["#"], False), ("tenants", ["+/+/t"], False),
    ("tenants", ["tenants/#"], False), ("a/b", ["a/c/#"], True), ("", ["fleet/#"], True), ("", ["zeta/t"], False)])
def test_a_check_without_the_tenants_prefix(tmp_path, root, topics, warns):
    assert ("lack the tenants' prefix" in checked(tmp_path, tenants=["zeta"], checks=check_of(*topics), **{"tenants.root": root})) == warns


def test_the_first_tenant_of_the_admin_api_brings_that_warning(tmp_path):
    with start_node(tmp_path, config_of(checks=check_of("fleet/+/telemetry"))) as node:
        assert "tenants' prefix" not in node.log()
        ctl(node, "tenants", "set", "acme")
        node.wait_log("tenants/+/fleet/+/telemetry")


@pytest.mark.parametrize(("authenticator", "warns"), [
    ({"type": "password_file", "file": "passwords"}, True), ({"type": "builtin"}, False),
    (JWT, True), ({**JWT, "tenant_claim": "org"}, False),
    ({"type": "http", "url": "http://127.0.0.1:1/"}, True), ({"type": "http", "url": "http://127.0.0.1:1/", "read_tenant": True}, False),
    ({**DATABASE, "query": QUERY + " AND org = ${tenant}"}, False),
    ({**DATABASE, "query": QUERY.replace("SELECT", "SELECT org AS Tenant,")}, False)])
def test_listeners_of_two_tenants_that_share_their_logins(tmp_path, authenticator, warns):
    assert ("also works on the listener of 'zeta'" in checked(tmp_path, authenticator=authenticator)) == warns
    assert "names no tenant" not in checked(tmp_path, ["acme", "acme"], authenticator)


@pytest.mark.parametrize("query", [QUERY, QUERY + " AND tenant_id IN (SELECT id FROM tenants)"])
def test_a_query_that_two_tenants_share_must_tell_them_apart(tmp_path, query):
    assert "test ${tenant} in the query" in checked(tmp_path, authenticator={**DATABASE, "query": query}, code=2)
    assert "names no tenant" not in checked(tmp_path, ["acme", "acme"], {**DATABASE, "query": query})


def test_what_outlives_a_tenant_is_named_at_its_deletion_and_to_its_namesake(tmp_path):
    rule = {"type": "republish", "publish_to": ["out"], "select": "SELECT 'out' AS topic FROM messages"}
    with start_node(tmp_path, config_of(queues=[{"name": "archive", "from": "tenants/acme/job"}])) as node:
        for name, topics in (("to-acme", "tenants/acme/#"), ("to-acme2", "tenants/acme2/#"), ("to-all", "tenants/+/up")):
            api(node, f"/api/v1/definitions/connectors/{name}", "PUT", {**rule, "from": [topics]})
        assert "warning" not in ctl(node, "tenants", "add", "acme").stderr
        for verb in ("delete", "add", "delete", "set"):
            assert re.findall(r"warning: the (\w+ '.*?')", ctl(node, "tenants", verb, "acme").stderr) == [
                "queue 'archive'", "connector 'to-acme'"]
        assert "warning" not in ctl(node, "tenants", "set", "acme").stderr
