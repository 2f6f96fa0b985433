"""The broker takes what the chart configures, and the generated secrets fit."""

import base64
import json
import subprocess

import pytest
import yaml
from chart import CI, WITH_ETCD, config_of, definitions_of, helm, render, CHART
from rendered_config import check, secret
from support.broker import program

WITH_USERS_SECRETS = ("production", "external", "second-day", "argocd", "eks", "gateway", "openshift", "load-test")
PLAIN = [path for path in CI if not path.stem.startswith(WITH_USERS_SECRETS)]


@pytest.mark.parametrize("values", PLAIN, ids=lambda path: path.stem)
def test_the_broker_takes_it(tmp_path, values):
    documents = render("-f", str(values))
    environment = {"SKEINMQ_NODE_ID": "mq-skeinmq-0", "SKEINMQ_CLUSTER_ADVERTISE": "mq-skeinmq-0.mq-skeinmq-peers:7883"}
    if "single" in values.stem:
        del environment["SKEINMQ_CLUSTER_ADVERTISE"]
    done = check(tmp_path, documents, "mq-skeinmq", environment)
    assert done.returncode == 0, done.stderr
    assert "refuse every client" not in done.stderr


def test_a_monitor_gets_a_token_that_can_only_read(tmp_path):
    values = "-f", str(CHART / "ci/single-values.yaml"), "--set", f"serviceMonitor.enabled=true,admin.token={'a' * 32}"
    mine = {"name": "mine", "role": "operate", "file": "/etc/skeinmq/admin/token"}
    documents = render(*values, "--set-json", f"config.admin.tokens={json.dumps([mine])}")
    assert definitions_of(documents)["admin"]["tokens"] == [
        mine, {"name": "chart-monitor", "role": "read", "file": "/etc/skeinmq/admin/monitor-token"}]
    assert check(tmp_path, documents, "mq-skeinmq", {}).returncode == 0
    token = secret(documents, "mq-skeinmq-monitor-token")
    admin = secret(documents, "mq-skeinmq-admin")
    assert secret(render(*values), "mq-skeinmq-monitor-token") == token == {"token": admin["monitor-token"]} != {"token": admin["token"]}
    assert ("Secret", "mq-skeinmq-monitor-token") not in render(*values, "--set", "serviceMonitor.tokenSecret=mine")
    beside_mine = render(*values, "--set", "admin.existingSecret=mine")
    assert "mountPath: /etc/skeinmq/monitor-token" in yaml.safe_dump(beside_mine["StatefulSet", "mq-skeinmq"])
    assert definitions_of(beside_mine)["admin"]["tokens"][0]["file"] == "/etc/skeinmq/monitor-token/token"


def test_logins_from_a_database_and_single_sign_on(tmp_path):
    database = {"name": "db", "type": "postgres", "url": "postgresql://mq@db/fleet", "password": "${secret:db}",
                "query": "SELECT password_hash\nFROM devices WHERE name = ${username} AND kind <> ''\n"}
    oidc = {"issuer": "https://login.example", "audience": "ops", "roles": ["on-call=operate"]}
    (values := tmp_path / "values.yaml").write_text(yaml.safe_dump({
        "connectorSecret": "mine", "auth": {"authenticators": [database]}, "config": {"admin": {"oidc": oidc}}}))
    documents = render("-f", str(CHART / "ci/single-values.yaml"), "-f", str(values))
    config = definitions_of(documents)
    assert database in config["authentication"] and config["admin"]["oidc"] == oidc and config["admin"]["token_file"]
    documents["Secret", "mq-skeinmq-connectors"] = {"data": {"db": base64.b64encode(b"password")}}
    assert check(tmp_path, documents, "mq-skeinmq", {}).returncode == 0
    assert "--print-config" not in str(documents["Pod", "mq-skeinmq-check"]), "it would write credentials to the log"


def test_the_manuals_listener_with_preshared_keys(tmp_path):
    page = (CHART.parents[1] / "docs/certificates.md").read_text()
    (values := tmp_path / "values.yaml").write_text(page.split("### With Helm")[1].split("```")[1].removeprefix("yaml"))
    documents = render("-f", str(CHART / "ci/single-values.yaml"), "-f", str(values))
    plain, keyed = (each for each in definitions_of(documents)["listeners"] if each["name"] in ("mqtt", "psk"))
    assert keyed["authentication"] == ["keys"] and "authentication" not in plain and "cert_file" not in keyed
    assert "/etc/skeinmq/secrets/device-keys" in str(documents["StatefulSet", "mq-skeinmq"]["spec"]["template"]["spec"])
    (folder := tmp_path / "etc/skeinmq/secrets/device-keys").mkdir(parents=True)
    (folder / "keys.txt").write_text("sensor-1:" + "ab" * 16)
    done = check(tmp_path, documents, "mq-skeinmq", {})
    assert done.returncode == 0 and "no effect" not in done.stderr, done.stderr
    assert "/etc/skeinmq/tls-psk/" in str(definitions_of(render("-f", str(values), "--set", "listeners.psk.tls.existingSecret=mine")))


def test_tenants_change_without_new_pods(tmp_path):
    def with_tenants(**tenants):
        (values := tmp_path / f"{len(tenants)}.yaml").write_text(yaml.safe_dump({"tenants": tenants}))
        documents = render("-f", str(CHART / "ci/single-values.yaml"), "-f", str(values))
        return documents["StatefulSet", "mq-skeinmq"]["spec"], check(tmp_path, documents, "mq-skeinmq", {"SKEINMQ_NODE_ID": "a"})
    pods, good = with_tenants(acme={"max_queued_bytes": 200_000_000}, globex={})
    same, bad = with_tenants(acme={"max_conections": 1})
    assert good.returncode == 0 and "max_conections" in bad.stderr and same == pods, (good, bad)


def test_connectors_find_their_secrets(tmp_path):
    hook = {"name": "crm", "type": "http", "url": "https://crm.example/", "from": ["#"], "headers": {"Authorization": "${secret:crm}"}}
    (values := tmp_path / "values.yaml").write_text(yaml.safe_dump({"connectorSecret": "mine", "config": {"connectors": [hook]}}))
    documents = render("-f", str(CHART / "ci/single-values.yaml"), "-f", str(values))
    pod = yaml.safe_dump(documents["StatefulSet", "mq-skeinmq"])
    assert "mountPath: /etc/skeinmq/connectors" in pod and "name: mine" in pod
    assert "connectors/crm: cannot be read" in check(tmp_path, documents, "mq-skeinmq", {}).stderr
    documents["Secret", "mq-skeinmq-connectors"] = {"data": {"crm": base64.b64encode(b"token")}}
    assert check(tmp_path, documents, "mq-skeinmq", {}).returncode == 0


def disk_limits(tmp_path, connectors, *arguments):
    """Returns the limits that are in force, and the connectors' quota among them, in MiB."""
    hooks = [{"name": f"c{number}", "type": "http", "url": "https://crm.example/", "from": ["#"]} for number in range(connectors)]
    (values := tmp_path / f"{connectors}.yaml").write_text(yaml.safe_dump({"config": {"connectors": hooks}}))
    documents = render("-f", str(values), *arguments)
    limits = definitions_of(documents)["limits"]
    del limits["max_user_queued_percent"]
    mib = {key: None if value == "unlimited" else int(value.removesuffix("MiB")) for key, value in limits.items()}
    return mib, mib["max_total_connector_bytes"]


def test_quotas_with_copies_and_dead_letters_fit_the_volume(tmp_path):
    for copies in (1, 2, 3):
        mib, quota = disk_limits(tmp_path, 2, "--set", f"cluster.copies={copies}")
        copied = copies * (mib["max_total_queued_bytes"] + mib["max_outbox_bytes"] + quota)
        assert 6144 - 3 * copies < copied + mib["max_retained_bytes"] <= 6144  # 3/4 of 8Gi, less the rounding of three limits


def test_another_connector_shrinks_no_limit(tmp_path):
    one, four, twenty = (disk_limits(tmp_path, count, "--set", "persistence.size=256Mi") for count in (1, 4, 20))
    assert one == four == twenty
    mib, quota = one
    assert (mib["max_connector_queued_bytes"], quota) == (16, 16)


@pytest.mark.parametrize("key", ["max_connector_queued_bytes", "max_total_connector_bytes"])
def test_the_chart_does_not_undercut_a_limit_for_connectors(tmp_path, key):
    mib, quota = disk_limits(tmp_path, 2, "--set", f"config.limits.{key}=2000MiB")
    assert mib[key] == 2000 and quota in (2000, None)


@pytest.mark.parametrize("values, wanted", [((), "default"), (("--set", "config.limits.when_node_full=drop"), "drop")])
def test_a_full_queue_refuses_unless_the_values_say_otherwise(tmp_path, values, wanted):
    documents = render("-f", str(CHART / "ci/single-values.yaml"), *values)
    variables = documents["StatefulSet", "mq-skeinmq"]["spec"]["template"]["spec"]["containers"][0]["env"]
    environment = {each["name"]: each["value"].replace("/etc/skeinmq/config", f"{tmp_path}/etc/skeinmq/config")
                   for each in variables if "value" in each}
    assert check(tmp_path, documents, "mq-skeinmq", environment).returncode == 0
    printed = subprocess.run([program(), "--print-config", f"--config={tmp_path}/etc/skeinmq/config/skeinmq.yaml"], capture_output=True,
                             text=True, env=environment, check=True).stdout
    assert yaml.safe_load(printed)["limits"]["when_node_full"] == wanted


def names_of(path):
    """All keys of a configuration, nested at their dots."""
    if isinstance(path, dict):
        return {f"{key}.{rest}" if rest else key for key, value in path.items() for rest in names_of(value)}
    return {""}


@pytest.mark.parametrize("values", [path for path in CI if path not in PLAIN], ids=lambda path: path.stem)
def test_every_key_is_one(values):
    """What needs files of others cannot be checked by the broker itself; its keys can."""
    known = subprocess.run([program(), "--print-keys"], capture_output=True, text=True, check=True).stdout
    documents = render("-f", str(values), "--set", "configReload=false")  # so that one file has all keys
    config = yaml.safe_load(config_of(documents, yaml.safe_load(values.read_text()).get("fullnameOverride", "mq-skeinmq")))
    for list_name in ("listeners", "authentication"):
        for entry in config.pop(list_name):
            assert all(f"`{list_name}[].{key}`" in known for key in entry), entry
    assert all(f"`{key}`" in known for key in names_of(config)), names_of(config)


def test_a_wrong_key_is_told(tmp_path):
    documents = render("--set", "config.limits.max_packet=1")
    done = check(tmp_path, documents, "mq-skeinmq", {"SKEINMQ_CLUSTER_ADVERTISE": "a:7883"})
    assert done.returncode == 2 and "limits.max_packet" in done.stderr


def test_a_given_password_is_the_one():
    documents = render("--set", "auth.username=ann", "--set", "auth.password=correct horse", "--set", "admin.token=0123456789abcdefg")
    assert secret(documents, "mq-skeinmq-auth")["password"] == b"correct horse"
    assert secret(documents, "mq-skeinmq-auth")["users.txt"].startswith(b"ann:$6$")
    assert secret(documents, "mq-skeinmq-admin")["token"] == b"0123456789abcdefg"


def test_generated_secrets_differ_from_release_to_release_and_are_long():
    one, two = (secret(yaml_documents(), "mq-skeinmq-auth")["password"] for _ in range(2))
    assert one != two and len(one) == 24
    assert len(secret(render(), "mq-skeinmq-admin")["token"]) == 48


def yaml_documents():
    """Rendered anew."""
    documents = [each for each in yaml.safe_load_all(helm("helm4", "template", "mq", CHART)) if each]
    return {(each["kind"], each["metadata"]["name"]): each for each in documents}


def test_certificates(tmp_path):
    documents = render(*WITH_ETCD)
    for name in ("node", "etcd"):
        files = secret(documents, f"mq-skeinmq-{name}-tls")
        for key, content in files.items():
            (tmp_path / key).write_bytes(content)
        done = subprocess.run(["openssl", "verify", "-CAfile", tmp_path / "ca.crt", tmp_path / "tls.crt"], capture_output=True, text=True,
                              check=False)
        assert done.returncode == 0, done.stderr
        shown = subprocess.run(["openssl", "x509", "-in", tmp_path / "tls.crt", "-noout", "-ext", "subjectAltName,extendedKeyUsage"],
                               capture_output=True, text=True, check=True).stdout
        assert "TLS Web Server Authentication, TLS Web Client Authentication" in shown
        wanted = {"node": ["DNS:mq-skeinmq-0,", "DNS:mq-skeinmq-31,", "DNS:*.mq-skeinmq-peers.iot.svc.cluster.local"],
                  "etcd": ["DNS:mq-skeinmq-etcd-2.mq-skeinmq-etcd.iot.svc.cluster.local", "DNS:localhost"]}[name]
        assert all(each in shown for each in wanted), shown


def test_service_accounts_log_in_first_and_need_no_role(tmp_path):
    values = ("--set-json", 'auth.serviceAccounts=["orders","tools/*"]',
              "--set", "replicaCount=1,cluster.enabled=false,auth.mountUsers=true")
    documents = render(*values, "--namespace", "shop")
    config = definitions_of(documents)
    assert config["authentication"][0] == {"name": "service-accounts", "type": "kubernetes", "audience": "skeinmq",
                                           "accounts": ["shop/orders", "tools/*"]}
    assert config["listeners"][0]["authentication"] == ["service-accounts", "users"]
    assert "serviceAccountToken" in str(documents["StatefulSet", "mq-skeinmq"]) and ("Role", "mq-skeinmq") not in documents
    assert check(tmp_path, documents, "mq-skeinmq", {}).returncode == 0


def test_the_number_of_copies_is_left_to_the_cluster_unless_the_values_set_it():
    def cluster(*values):
        return yaml.safe_load(config_of(render(*values)))["cluster"]
    assert "copies" not in cluster() and "copies" not in cluster("--set", "cluster.minCopies=3")
    assert cluster("--set", "cluster.copies=2")["copies"] == 2


def test_the_keys_of_service_accounts_can_come_from_the_issuer():
    example = CHART / "examples/addons/eks.yaml"
    config = definitions_of(render("-f", str(example), "--set", "auth.serviceAccounts={orders}"))
    assert config["authentication"][0]["jwks_url"].startswith("https://oidc.eks.")


def test_fewer_pods_than_min_copies_are_refused():
    production = ("-f", str(CHART / "examples/production.yaml"), "--set")
    said = helm("helm4", "template", "mq", CHART, *production, "replicaCount=1", code=1)
    assert "replicaCount 1 is less than cluster.minCopies 2" in said
    for values, pods in (("replicaCount=0", 0), ("replicaCount=2", 2), ("replicaCount=1,cluster.enabled=false", 1)):
        assert render(*production, values)["StatefulSet", "mq-skeinmq"]["spec"]["replicas"] == pods
