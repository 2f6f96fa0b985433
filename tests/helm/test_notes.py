"""What the chart warns of after an install: rights that nobody gave, and secrets in the pods' annotation."""

import json
import shutil

import pytest
import yaml
from chart import CHART, helm, render

HOOK = {"name": "h", "type": "http", "url": "http://crm/events", "from": ["#"]}
OPEN = "a built-in user without a role or a rule may use any topic"


@pytest.fixture(scope="module")
def notes(tmp_path_factory):
    """Helm renders notes only with a cluster, so a copy of the chart has them in an object."""
    copy = tmp_path_factory.mktemp("notes") / "skeinmq"
    shutil.copytree(CHART, copy)
    (copy / "templates" / "notes.yaml").write_text('notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}')
    return lambda *arguments: yaml.safe_load(helm("helm4", "template", "mq", copy, "-s", "templates/notes.yaml", *arguments))["notes"]


@pytest.mark.parametrize("rules", [{"default": "allow"}, {"rules": [{"allow": "all", "topics": ["#"]}]}], ids=json.dumps)
def test_a_user_without_a_role_that_may_do_everything_is_warned_of(notes, rules):
    assert OPEN in notes("--set-json", f"auth={json.dumps({'builtin': True, 'rules': rules})}")


def test_built_in_users_alone_need_no_warning(notes):
    assert "WARNING" not in notes("--set", "auth.builtin=true")


@pytest.mark.parametrize("example", sorted(CHART.glob("examples/*.yaml")), ids=lambda path: path.stem)
def test_the_examples_give_such_a_user_nothing(notes, example):
    arguments = ("-f", str(example), "--set", "auth.builtin=true")
    rules = yaml.safe_load(render(*arguments)["ConfigMap", "mq-skeinmq-access"]["data"]["acl.yaml"])
    assert rules["default"] == "deny" and all(rule["users"] for rule in rules["rules"])
    assert "WARNING" not in notes(*arguments)


def test_a_monitor_for_which_no_token_can_be_generated_is_named(notes):
    assert "The podMonitor sends" not in (usual := notes("--set", "podMonitor.enabled=true")) and "WARNING" not in usual
    assert "sends no token" in notes("--set", "podMonitor.enabled=true,podMonitor.namespace=monitoring")
    without = ("-f", str(CHART / "examples/argocd.yaml"), "--set", "podMonitor.enabled=true,admin.monitorSecret=")
    assert "sends no token" in (shown := notes(*without)) and "Set admin.monitorSecret" in shown


def test_each_field_with_a_secret_is_named(notes):
    secrets = [("password", "x"), ("signing_secret", ["0123456789abcdef"]), ("headers", {"Authorization": "Bearer x"}),
               ("headers", ["X-Api-Key: x"]), ("url", "postgres://ann:x@db/iot"), ("url", "http://crm/?token=x"),
               ("url", "https://chat/services/T0123456789abcdefghijkl"), ("properties", {"sasl.password": "x"})]
    harmless = [("password", "${secret:a}"), ("headers", {"Content-Type": "text/plain", "Authorization": "Bearer ${secret:a}"}),
                ("url", "http://influx:8086/api/v2/write?bucket=iot"), ("properties", {"sasl.username": "ann", "ssl.key.location": "k"})]
    connectors = [{**HOOK, "name": f"c{number}", field: value} for number, (field, value) in enumerate(secrets + harmless)]
    said = notes("--set-json", f"config.connectors={json.dumps(connectors)}")
    assert all(f"connector c{number} has a secret in `config` ({field})" in said for number, (field, _) in enumerate(secrets)), said
    assert said.count("WARNING") == len(secrets), said


def test_a_monitor_that_sends_no_token_is_named(notes):
    monitor = "podMonitor.enabled=true,podMonitor.namespace=monitoring"
    assert "Set podMonitor.tokenSecret" in notes("--set", monitor)
    assert "sends no token" not in notes("--set", monitor + ",podMonitor.tokenSecret=reader")
