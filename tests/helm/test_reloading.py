"""A key that reloads replaces no pod, and every other key replaces them."""

import json
import pathlib
import re
import subprocess
from typing import Any

import pytest
import yaml
from chart import CHART, config_of, definitions_file_of, definitions_of, render
from release import BROKER
from rendered_config import complaints
from support.broker import program

TLS = ("--set", "listeners.mqtts.enabled=true,clientTls.existingSecret=mine")
WEB = {"name": "web", "type": "http", "url": "https://login.example/"}
OIDC = {"issuer": "https://login.example", "audience": "operators", "roles": {"desk": "read"}}


def template_of(documents: Any) -> Any:
    return documents["StatefulSet", BROKER]["spec"]["template"]


def given(key: str, value: object) -> str:
    return f"--set-json={key}={json.dumps(value)}"


def test_the_chart_lists_the_keys_that_the_broker_reloads() -> None:
    printed = subprocess.check_output([program(), "--print-keys"], text=True)
    listed = re.findall(r"^- (\S+)$", (CHART / "templates/_definitions.tpl").read_text(), re.M)
    assert sorted([*listed, "definitions_file", "definitions_trusted"]) == sorted(re.findall(r"^\| `(\S+)` .*\*Reloads", printed, re.M))


@pytest.mark.parametrize("key, value, shows", [
    ("auth.authenticators", [WEB], "login.example"), ("auth.builtin", True, "builtin"), ("auth.serviceAccounts", ["orders"], "iot/orders"),
    ("auth.rules", {"default": "deny"}, "acl.yaml"), ("tenants", {"acme": {}}, "tenants.yaml"),
    ("config.admin.oidc", OIDC, "operators"), ("config.admin.definitions", False, "definitions: false"),
    ("config.admin.tokens", [{"name": "desk", "role": "read", "file": "/etc/skeinmq/admin/token"}], "desk"),
    ("config.authorization.allow_without_rules", False, "allow_without_rules: false"),
    ("listeners.mqtt.authentication", ["user-secrets"], "authentication:\n  - user-secrets"),
    ("listeners.mqtt.options.connection_rate", 77, "connection_rate: 77"),
    ("listeners.mqtts.options.tls_min_version", "1.3", "tls_min_version")])
@pytest.mark.parametrize("families", [["IPv4"], ["IPv6", "IPv4"]], ids=len)
def test_a_key_that_reloads_replaces_no_pod(tmp_path: pathlib.Path, families: list[str], key: str, value: object, shows: str) -> None:
    values = (*TLS, given("ipFamilies", families))
    before, after = render(*values), render(*values, given(key, value))
    assert template_of(after) == template_of(before)
    assert shows in yaml.safe_dump(definitions_of(after)) and shows not in yaml.safe_dump(definitions_of(before))
    assert complaints(tmp_path, after) == ""


@pytest.mark.parametrize("key, value", [
    ("listeners.mqtt.options.max_connections", 5), ("listeners.mqtt.options.allow_anonymous", True), ("listeners.mqtt.port", 1884),
    ("listeners.mqtt.options.tenant", "acme"), ("listeners.mqtt.options.proxy_from", ["10.0.0.0/8"]), ("listeners.ws.enabled", True),
    ("config.admin.metrics", "token"), ("auth.secrets", ["mine"])])
def test_any_other_change_replaces_the_pods_and_reaches_only_the_new_ones(tmp_path: pathlib.Path, key: str, value: object) -> None:
    before, after = render(), render(given(key, value))
    assert definitions_file_of(after) != definitions_file_of(before), "its name is a part of the pods' template"
    assert complaints(tmp_path, after) == ""


def test_so_does_a_volume_that_may_have_the_file_of_an_authenticator() -> None:
    volume = (given("extraVolumes", [{"name": "mine", "emptyDir": {}}]), given("extraVolumeMounts", [{"name": "mine", "mountPath": "/m"}]))
    assert definitions_file_of(render(*volume)) != definitions_file_of(render())


@pytest.mark.parametrize("values, folder, replaces", [
    ((), "/etc/skeinmq/secrets/mine", False), ((), "/etc/skeinmq/secrets/misspelt", True), ((), "/vault/secrets", True),
    ((), "/etc/skeinmq/config", True), (("-f", str(CHART / "examples/argocd.yaml")), "/etc/skeinmq/secrets/mine", True)])
def test_a_file_that_the_check_may_skip_is_tried_on_one_pod_first(values: tuple[str, ...], folder: str, replaces: bool) -> None:
    """Running pods would refuse a wrong name, and none could start again."""
    values = (*values, given("auth.secrets", ["mine"]))
    changed = render(*values, given("auth.authenticators", [{"name": "team", "type": "password_file", "file": f"{folder}/team"}]))
    assert (template_of(changed) != template_of(render(*values))) == replaces


def test_other_addresses_of_the_proxies_reload() -> None:
    first, second = (render(given("listeners.mqtt.options.proxy_from", [f"10.{number}.0.0/16"])) for number in (1, 2))
    assert template_of(first) == template_of(second) and definitions_of(second)["listeners"][0]["proxy_from"] == ["10.2.0.0/16"]


@pytest.mark.parametrize("values", [
    "configReload=false", "config.definitions_file=/mine", "config.reload.watch=false",
    "extraEnv[0].name=SKEINMQ_RELOAD_WATCH,extraEnv[0].value=off"])
def test_pods_that_might_not_reload_their_logins_are_replaced(values: str) -> None:
    config = config_of(render("--set", values, given("auth.authenticators", [WEB])))
    assert "login.example" in config and "definitions_trusted" not in config
