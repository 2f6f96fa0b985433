"""What an upgrade checks first, what it leaves to old pods, what replaces no pod; and what a reinstall finds."""

import json
import re
import subprocess

import pytest
import yaml
from chart import CHART, CI, config_of, definitions_file_of, definitions_of, documents_of, helm, render
from fake_api import FakeApi
from release import BROKER
from rendered_config import complaints
from support.broker import program

ARGO = ("-f", str(CHART / "examples/argocd.yaml"))
TYPO = ("--set", "config.limits.max_inflite=3")
HOOK = json.dumps([{"name": "crm", "type": "http", "url": "https://crm.example/", "from": ["a/#/b"]}])
RULE = {"name": "copy", "type": "republish", "from": ["a"], "publish_to": ["b"], "select": "SELECT 'b' AS topic FROM messages"}
ENV_FROM = ("--set", "envFrom[0].secretRef.name=mine")
WITH_RULE = ("--set-json", f"config.connectors={json.dumps([RULE])}")


@pytest.fixture
def api():
    made = FakeApi(document for (kind, _), document in render().items() if kind != "Pod")
    yield made
    made.stop()


def render_at(api, *arguments, install=False):
    text = helm("helm4", "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--disable-openapi-validation",
                "--kube-apiserver", api.url, *([] if install else ["--is-upgrade"]), *arguments)
    return documents_of(text)


def template_of(documents):
    return documents["StatefulSet", BROKER]["spec"]["template"]


@pytest.mark.parametrize("values", CI, ids=lambda path: path.stem)
def test_the_check_needs_nothing_that_the_upgrade_makes(tmp_path, values):
    assert complaints(tmp_path, render("-f", str(values))) == ""


@pytest.mark.parametrize("mistake, named", [
    (TYPO, "limits.max_inflite"), (("--set", "listeners.mqtt.options.max_connections=many"), "max_connections"),
    (("--set-json", 'config.checks=[{"name": "c", "topics": ["a"], "require": "numbr()"}]'), "no such function"),
    (("--set-json", 'config.connectors=[{"name": "r", "type": "republish", "from": "a", "publish_to": "b", "select": "SELEC"}]'), "syntax"),
    (("--set", "auth.rules.defualt=deny"), "defualt"), (("--set-json", f"config.connectors={HOOK}"), "a/#/b")])
def test_it_finds_a_mistake_without_a_view_of_the_cluster(tmp_path, mistake, named):
    assert named in complaints(tmp_path, render(*ARGO, *mistake))


def test_it_takes_connectors_whose_secrets_it_cannot_see_and_logs_no_password(tmp_path):
    connectors = [{"name": "up", "type": "mqtt", "url": "mqtts://b.example", "client_id": "a", "topics": ["#"], "username": "ann",
                   "password": "hunter2", "ca_file": "/etc/skeinmq/connectors/ca"},
                  {"name": "crm", "type": "http", "url": "https://crm.example/hunter2", "from": ["#"], "headers": {"X-Key": "hunter2"}},
                  {"name": "erp", "type": "http", "url": "https://erp.example/", "from": ["#"], "signing_secret": "${secret:erp}"}]
    connectors.append({"name": "archive", "target": "db", "from": ["#"], "table": "archive"})
    targets = [{"name": "db", "type": "postgres", "url": "postgresql://mq@db/fleet", "password": "hunter2"}]
    config = f"config.connectors={json.dumps(connectors)},config.targets={json.dumps(targets)}"
    assert complaints(tmp_path, render("--set", "connectorSecret=mine", "--set-json", config)) == ""


@pytest.mark.parametrize("values, named", [("config.log.level=warn", "^$"), ("config.authorization.file=/nowhere", "/nowhere"),
                                           ("listeners.mqtts.enabled=true,clientTls.existingSecret=not-yet", "^$")])
def test_it_opens_the_files_where_all_secrets_exist(tmp_path, api, values, named):
    assert re.search(named, complaints(tmp_path, render_at(api, "--set", values), api.objects))


def test_nothing_that_running_pods_mount_changes_with_the_configuration():
    before, after = render(*ARGO), render(*ARGO, *TYPO)
    for documents in (before, after):
        documents["ConfigMap", f"{BROKER}-access"]["data"].pop(definitions_file_of(documents))
    changed = {key for key in before if before[key] != after[key]}
    assert changed == {("StatefulSet", BROKER), ("Pod", f"{BROKER}-check"), ("Pod", f"{BROKER}-test")}
    assert definitions_file_of(before) != definitions_file_of(after), "running pods keep their last good definitions"


def test_rules_that_leave_the_values_stay_for_old_pods_unless_everything_is_allowed(api):
    api.objects.update(render("--set", "auth.rules.default=deny"))
    for values, wanted in (("config.log.level=warn", "rules: [{allow: all}]"), ("config.authorization.file=/mine", "default: deny")):
        assert render_at(api, "--set", values)["ConfigMap", f"{BROKER}-access"]["data"]["acl.yaml"] == f"{wanted}\n"


@pytest.mark.parametrize("values, change", [
    ((), "auth.users[0].name=ann,auth.users[0].secret=ann"), ((), "auth.password=other"), ((), "serviceMonitor.enabled=true"),
    (("--set", "auth.rules.default=deny"), "auth.rules.default=allow"), (ARGO, "backup.restore=one"),
    (ARGO, "auth.users[0].name=ann,auth.users[0].secret=ann,auth.users[1].name=bob,auth.users[1].secret=bob")])
def test_what_replaces_no_pod(values, change):
    assert template_of(render(*values)) == template_of(render(*values, "--set", change))


def test_the_file_of_tenants_stays_for_pods_that_may_name_it(api):
    api.objects.update(render("--set", "tenants.acme.max_connections=5"))
    assert "acme" not in render_at(api, "--set", "image.tag=next")["ConfigMap", f"{BROKER}-access"]["data"]["tenants.yaml"]


@pytest.mark.parametrize("config", [
    {"connectors": [RULE]}, {"queues": [{"name": "jobs", "from": "jobs/#"}]}, {"presence": {"events": True}},
    {"targets": [{"name": "crm", "type": "http", "url": "https://crm.example/"}]}, {"topic_limits": [{"filter": "a", "publish_rate": 5}]},
    {"limits": {"max_total_queued_bytes": "2GiB", "when_node_full": "refuse", "max_total_connector_bytes": "1GiB"}}], ids=json.dumps)
@pytest.mark.parametrize("values", [(), ARGO, ("--set", "image.tag=next"), ENV_FROM], ids=["defaults", "argo", "own tag", "envFrom"])
def test_definitions_and_limits_replace_no_pod(tmp_path, values, config):
    changed = render(*values, *(f"--set-json=config.{key}={json.dumps(value)}" for key, value in config.items()))
    assert template_of(changed) == template_of(render(*values))
    definitions = definitions_of(changed)
    definitions["limits"] = {key: definitions["limits"][key] for key in config.get("limits", ())}
    assert {key: definitions[key] for key in config} == config
    assert complaints(tmp_path, changed) == ""


@pytest.mark.parametrize("key, value", [("log.level", "debug"), ("bans", [{"client_id": "noisy"}]), ("security.flapping_connects", 15),
                                        ("security.session_keeps_user", False)])
def test_nor_do_the_log_level_bans_and_the_keys_of_security(tmp_path, key, value):
    changed = render(f"--set-json=config.{key}={json.dumps(value)}")
    assert template_of(changed) == template_of(render())
    section, _, name = key.partition(".")
    assert definitions_of(changed)[section] == value or definitions_of(changed)[section][name] == value
    assert complaints(tmp_path, changed) == ""


def test_larger_volumes_raise_the_quotas_and_replace_no_pod():
    larger = render("--set", "persistence.size=16Gi")
    assert template_of(larger) == template_of(render())
    assert definitions_of(larger)["limits"]["max_total_queued_bytes"] == "3072MiB"


def test_running_pods_get_no_definitions_that_are_meant_for_their_successors(api):
    api.objects.update(render(*WITH_RULE))
    theirs = definitions_file_of(api.objects)
    queue = ("--set-json", 'config.queues=[{"name": "jobs", "from": "jobs/#"}]')
    upgraded = render_at(api, *queue, "--set", "image.tag=next")
    entries = upgraded["ConfigMap", f"{BROKER}-access"]["data"]
    assert entries[theirs] == api.objects["ConfigMap", f"{BROKER}-access"]["data"][theirs]
    assert "queues" in definitions_of(upgraded) and "queues" not in entries[theirs]
    api.objects.update(upgraded)
    assert theirs not in render_at(api, *queue, "--set", "image.tag=next")["ConfigMap", f"{BROKER}-access"]["data"]


@pytest.mark.parametrize("values", [(), WITH_RULE, ("--set", "configReload=false"),
                                    ("--set", "config.limits.max_connector_queued_bytes=1GiB")])
def test_variables_override_limits_under_config_and_the_defaults_of_the_chart(tmp_path, values):
    documents = render(*ENV_FROM, *values, "--set", "config.limits.max_sessions=5,cluster.enabled=false,replicaCount=1")
    wanted = {"max_sessions": "6", "max_total_connector_bytes": "7MiB", "max_outbox_bytes": "8MiB"}
    environment = {f"SKEINMQ_LIMITS_{key.upper()}": value for key, value in wanted.items()}
    for each in template_of(documents)["spec"]["containers"][0]["env"]:  # Kubernetes lets `env` override `envFrom`
        environment[each["name"]] = each.get("value", "mq-0").replace("/etc/skeinmq/config", str(tmp_path))
    for name, text in {"skeinmq.yaml": config_of(documents), **documents["ConfigMap", f"{BROKER}-access"]["data"]}.items():
        (tmp_path / name).write_text(text)
    printed = subprocess.run([program(), "--print-config", f"--config={tmp_path}/skeinmq.yaml"], env=environment,
                             capture_output=True, text=True, check=True).stdout
    assert {key: str(yaml.safe_load(printed)["limits"][key]) for key in wanted} == wanted


def test_without_config_reload_the_definitions_belong_to_the_revision(tmp_path):
    documents = render(*WITH_RULE, "--set", "configReload=false")
    assert yaml.safe_load(config_of(documents))["connectors"] == [RULE]
    assert "definitions" not in json.dumps(list(documents.values())).lower()
    assert complaints(tmp_path, documents) == ""


def test_the_check_finds_wrong_sql_beside_a_secret_that_it_cannot_see(tmp_path):
    hook = {"name": "crm", "type": "http", "url": "https://crm.example/", "from": ["#"], "signing_secret": "${secret:crm}"}
    wrong = json.dumps([{**hook, "select": "SELEC"}])
    assert "syntax" in complaints(tmp_path, render("--set", "connectorSecret=mine", "--set-json", f"config.connectors={wrong}"))


@pytest.mark.parametrize("values", ["rbac.create=false", "serviceAccount.create=false", "auth.mountUsers=true"])
def test_without_a_role_of_its_own_the_secrets_of_users_are_mounted(values):
    documents = render("--set", f"{values},auth.users[0].name=ann,auth.users[0].secret=of-ann")
    assert "of-ann" in json.dumps(template_of(documents)) and "user-secrets" in str(definitions_of(documents))
    assert "USER_SECRETS" not in json.dumps(template_of(documents)) and "of-ann" not in json.dumps(documents.get(("Role", BROKER)))


def test_the_claim_of_a_restore_stays_until_the_pods_are_replaced_anyway(api):
    claim = ("--set", "backup.claim=backups")
    api.objects.update(render(*claim, "--set", "backup.restore=one"))
    cleared = render_at(api, *claim)
    assert template_of(cleared) == template_of(api.objects) and cleared["ConfigMap", f"{BROKER}-restore"]["data"] == {"from": "--help"}
    assert "backups" not in json.dumps(template_of(render_at(api, *claim, "--set", "image.tag=next")))


def test_an_install_deletes_a_lease_only_if_none_of_its_volumes_is_left(api):
    def deletes(install=True):
        return ("Lease", BROKER) in render_at(api, "--take-ownership", install=install)

    def add(kind, name, **metadata):
        version = "coordination.k8s.io/v1" if kind == "Lease" else "v1"
        api.objects[kind, name] = {"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}}
    add("Lease", BROKER, annotations={"skeinmq/state": "{}"})
    assert not deletes(), "its StatefulSet runs"
    del api.objects["StatefulSet", BROKER]
    add("PersistentVolumeClaim", f"data-{BROKER}-other-0")
    add("PersistentVolumeClaim", f"data-{BROKER}-0", deletionTimestamp="2026-01-01T00:00:00Z")
    assert deletes() and not deletes(install=False)
    add("PersistentVolumeClaim", f"data-{BROKER}-4")
    assert not deletes()


@pytest.mark.parametrize("values, kept", [("replicaCount=3", True), ("persistence.retention.whenDeleted=Delete", False)])
def test_the_password_is_kept_with_the_volumes(values, kept):
    documents = render("--set", values)
    for name in ("auth", "admin"):
        assert (documents["Secret", f"{BROKER}-{name}"]["metadata"].get("annotations") == {"helm.sh/resource-policy": "keep"}) == kept
