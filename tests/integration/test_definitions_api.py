"""Definitions in the catalog of one node: the API, `skeinmqctl diff` and `apply` (docs/definitions.md)."""

import json
import subprocess

import pytest
import yaml
from admin_client import ask, ctl
from admin_document import api
from connectors import Site, run_program, write_config
from definitions import CHANGES, DEFINITIONS, alarm, apply, each_kind, expect_each_kind, expect_jobs, listed, wait_for_catalog
from deployment import unpack
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from support.broker import program, wait_until
from targets import Mosquitto, WebServer

pytestmark = pytest.mark.asan

SECRET = "hunter2-hunter2-hunter2"
HOOK = {"name": "hook", "target": "crm", "from": ["orders/#"]}


@pytest.fixture
def server():
    with WebServer() as made:
        yield made


@pytest.fixture
def site(tmp_path, server):
    targets = [{"name": "crm", "type": "http", "url": server.url, "headers": {"X-Key": "${secret:key}"}, "signing_secret": "${secret:key}"}]
    with Site(tmp_path, secrets={"key": SECRET}, targets=targets) as made:
        wait_for_catalog(made.running)
        yield made


def test_diff_apply_export_and_prune(site, tmp_path):
    plant = each_kind("plant")
    plant["checks"][0]["require"] = "payload_size < 3"  # without a warning, so that `diff` can be silent
    (file := tmp_path / "plant.yaml").write_text(yaml.safe_dump(plant))
    device, backend = site.guest(), site.join("backend")
    assert "create queues/jobs-plant" in site.control("diff", "-f", file, code=1) and not listed(site.running)
    assert site.control("apply", "-f", file, "--owner", "git").count("create ") == 5
    expect_each_kind([device], backend, "plant")
    before = listed(site.running)
    assert site.control("diff", "-f", file) == "" and "no changes" in site.control("apply", "-f", file, "--owner", "git")
    file.write_text(site.control("definitions", "export"))
    assert yaml.safe_load(file.read_text()) == plant and "no changes" in site.control("apply", "-f", file)
    assert listed(site.running) == before

    file.write_text(yaml.safe_dump({"connectors": [alarm(90)]}))
    assert "belongs to the owner 'git'" in site.control("apply", "-f", file, code=3)
    shown = site.control("diff", "-f", file, "--owner", "git", code=1)
    assert [line[0] + line[-2:] for line in shown.splitlines() if line[0] in "+-"] == ["-80", "+90"]
    apply(site.running, {"stamps": [{"name": "mine", "topics": ["a"]}]})
    assert "holds 1 message or dead letter" in site.control("apply", "-f", file, "--owner", "git", "--prune", code=3)
    site.control("apply", "-f", file, "--owner", "git", "--prune", "--force")
    assert set(listed(site.running)) == {"connectors/hot-plant", "stamps/mine"}
    site.running.wait_log("definitions.changed", "action=delete definition=queues/jobs-plant")


@pytest.mark.parametrize(("record", "named"), [
    (alarm("numbr()", "hall"), "no such function"), ({**alarm(1, "hall"), "form": "a"}, "form"), (alarm(80), "twice"),
    ({**HOOK, "target": "erp"}, "known: crm"), ({**alarm(1, "hall"), "from": ["a/#/b"]}, "a/#/b")])
def test_one_mistake_gets_its_line_and_changes_nothing(site, record, named):
    text = f"stamps: [{{name: who, topics: [a]}}]\nconnectors:\n  - {json.dumps(alarm(80))}\n  - {json.dumps(record)}\n"
    error = apply(site.running, text, 400)["error"]
    assert "plant.yaml:4" in error and named in error and not listed(site.running), error


def test_a_caller_names_no_secret_file_or_address(site, server, tmp_path):
    pem, kinit = str(tmp_path / "secrets/key"), {"sasl.kerberos.kinit.cmd": f"touch {tmp_path}/ran"}
    records = [{**HOOK, **fields} for fields in (
        {"url": server.url}, {"headers": {"X-Key": "a"}}, {"signing_secret": "a"}, {"ca_file": pem}, {"cert_file": pem}, {"key_file": pem},
        {"host": "127.0.0.1"}, {"select": "SELECT '${secret:key}' AS payload"})]
    records += [{"name": "own", "from": ["#"], **fields} for fields in (
        {"type": "http", "url": server.url}, {"type": "kafka", "brokers": [f"127.0.0.1:{server.server_port}"], "topic": "t"},
        {"type": "kafka", "properties": kinit, "topic": "t"}, {"type": "postgres", "url": f"postgresql:///a?passfile={pem}", "table": "t"})]
    records.append({"name": "own", "type": "mqtt", "client_id": "a", "topics": ["#"], "username": "a", "password": "${secret:key}"})
    assert apply(site.running, {"connectors": [HOOK]}, dry_run=True)["changes"]
    for record in records:
        for dry_run in (True, False):
            error = apply(site.running, {"connectors": [record]}, 400, dry_run=dry_run)["error"]
            assert SECRET not in error and ("target" in error or "secret" in error), error
        api(site.running, f"{DEFINITIONS}/connectors/{record['name']}", "PUT", record, status=400)
    for other in ({"targets": [{"name": "own", "type": "http", "url": server.url}]}, {"secrets_dir": "/etc"}, {"limits": {"max_users": 1}}):
        assert "unknown kind" in apply(site.running, other, 400)["error"]
    assert not server.requests and not listed(site.running) and not (tmp_path / "ran").exists()


def test_a_connector_gets_its_address_and_secrets_from_a_target(site, server):
    api(site.running, f"{DEFINITIONS}/connectors/hook", "PUT", HOOK)
    site.guest().publish("orders/1", b"one", 1)
    (request,) = wait_until(lambda: server.requests, DEADLINE, "the hook is called")
    assert request.headers["X-Key"] == SECRET and any("signature" in name.lower() for name in request.headers)
    assert SECRET not in json.dumps(api(site.running, DEFINITIONS))


def test_a_connector_whose_target_is_gone_keeps_collecting(site, server):
    apply(site.running, {"connectors": [HOOK, alarm(80)]})
    write_config(site.folder, [])
    site.again("kill")
    site.wait("hook", state="failing")
    assert "no target 'crm'" in site.control("definitions", "list")
    site.guest().publish("orders/1", b"one", 1)
    site.wait("hot-plant", state="running")
    site.reconfigure()
    wait_until(server.taken, DEADLINE, "the message arrives")


def test_a_recreated_connector_inherits_no_backlog(site, server):
    path = f"{DEFINITIONS}/connectors/hook"
    api(site.running, path, "PUT", HOOK)
    site.control("definitions", "pause", "connectors", "hook")
    site.guest().publish("orders/old", b"old", 1)
    assert "holds 1 message or dead letter" in api(site.running, path, "DELETE", status=409)["error"]
    api(site.running, path, "DELETE", force=True)
    api(site.running, path, "PUT", HOOK)
    site.guest().publish("orders/new", b"new", 1)
    assert [each["topic"] for each in wait_until(server.taken, DEADLINE, "a message arrives")] == ["orders/new"]


def test_a_bridge_chooses_among_the_hosts_of_its_target(tmp_path):
    with Mosquitto(tmp_path / "far") as far:
        targets = [{"name": "sites", "type": "mqtt", "url": f"mqtt://absent.invalid:{far.port}", "hosts": ["localhost", "*.sites.invalid"],
                    "username": "ann", "password": "${secret:key}"}]
        with Site(tmp_path, secrets={"key": SECRET}, targets=targets) as site:
            wait_for_catalog(site.running)
            bridge = {"name": "up", "target": "sites", "client_id": "up", "topics": ["# out 1"]}
            for host in ("evilsites.invalid", "a.sites.invalid.invalid", "localhost:1", "a@localhost"):
                assert "host" in apply(site.running, {"connectors": [{**bridge, "host": host}]}, 400)["error"]
            apply(site.running, {"connectors": [{**bridge, "host": "localhost"}]})
            site.wait("up", state="running")
            wait_until(lambda: "u'ann'" in (far.folder / "log").read_text(), DEADLINE, "the target's user has logged in")


def test_the_files_and_properties_of_a_target_reach_its_connector(tmp_path):
    def said(fields):
        targets = [{"name": "bus", "type": "kafka", "brokers": ["127.0.0.1:1"], **fields}]
        file = write_config(tmp_path, [{"name": "k", "target": "bus", "from": ["#"], "topic": "t"}], targets=targets)
        return subprocess.run([program(), "--data-dir=data", "--check-config", "--config", file], capture_output=True, text=True,
                              check=False).stderr
    assert "no.such.property" in said({"properties": {"no.such.property": "1"}})
    assert "/absent/ca" in said({"ca_file": "/absent/ca"})
    assert "/absent/" in said({"cert_file": "/absent/cert", "key_file": "/absent/key"})


def test_a_paused_queue_collects_and_a_paused_check_does_nothing(site):
    apply(site.running, each_kind("plant"))
    for name in ("queues/jobs-plant", "checks/short-plant"):
        api(site.running, f"{DEFINITIONS}/{name}/pause", "POST")
    assert not apply(site.running, each_kind("plant"))["changes"]
    worker, device = site.guest(), site.guest()
    worker.subscribe("$share/jobs-plant/plant/jobs", qos=1)
    device.publish("plant/checked", b"too long", 1)
    device.publish("plant/jobs", b"weld", 1)
    wait_until(lambda: api(site.running, "/api/v1/queues/jobs-plant")["waiting"] == 1, DEADLINE, "the job waits")
    worker.barrier()
    api(site.running, f"{DEFINITIONS}/queues/jobs-plant/resume", "POST")
    worker.take(payload=b"weld")


def test_one_name_has_one_source(site):
    apply(site.running, {"queues": each_kind("plant")["queues"]})
    site.guest().publish("plant/jobs", b"weld", 1)
    site.config["queues"] = each_kind("plant")["queues"]
    site.reconfigure(alarm(80))
    assert listed(site.running)["queues/jobs-plant"]["state"] == "shadowed"
    assert "files" in apply(site.running, {"connectors": [alarm(90)]}, 409)["error"]
    api(site.running, f"{DEFINITIONS}/queues/jobs-plant", "DELETE")
    expect_jobs(site.running, "plant", 1)


def test_if_match_and_cycles(site):
    def put(record, revision):
        path = f"{DEFINITIONS}/connectors/{record['name']}"
        return ask(site.running, path, "PUT", json.dumps(record), headers={"If-Match": f'"{revision}"'})
    assert [put(alarm(80), 0)[0], put(alarm(90), 0)[0]] == [200, 409]
    revision = listed(site.running)["connectors/hot-plant"]["revision"]
    assert [put(alarm(90), revision)[0], put(alarm(95), revision)[0]] == [200, 412]
    status, answer = put({**alarm(1), "name": "back", "from": ["alarms/+"], "publish_to": ["plant/#"]}, 0)
    assert status == 400 and "back" in answer["error"] and "hot-plant" in answer["error"]


def test_rules_that_multiply_without_a_cycle(site):
    def layers(count):
        return [{**alarm(1), "name": f"r{layer}-{number}", "from": [f"l{layer}"], "publish_to": [f"l{layer + 1}"]}
                for layer in range(count) for number in range(7)]
    assert "2801 results" in apply(site.running, {"connectors": layers(5)}, 400)["error"]
    assert len(apply(site.running, {"connectors": layers(4)}, dry_run=True)["changes"]) == 28
    assert "2801 results" in run_program(site.folder / "other", "--check-config", *layers(5)).stderr


def test_a_node_can_refuse_all_changes(tmp_path):
    with Site(tmp_path, admin={"definitions": False}) as site:
        body = json.dumps({"document": yaml.safe_dump(each_kind("plant"))})
        wait_until(lambda: ask(site.running, CHANGES, "POST", body)[0] != 503, DEADLINE, "the catalog answers")
        assert "admin.definitions" in apply(site.running, each_kind("plant"), 403)["error"]


def test_a_backup_has_the_definitions_and_no_secret(site, tmp_path):
    apply(site.running, {"connectors": [HOOK]})
    apply(site.running, each_kind("plant"), owner="git")
    before = listed(site.running)
    site.control("backup", "one", "--to", tmp_path)
    site.end("stop")
    assert not any(SECRET.encode() in file.read_bytes() for file in (tmp_path / "one").rglob("*") if file.is_file())
    site.data_dir = tmp_path / "restored"
    ctl("restore", "--from", tmp_path / "one", "--node", "skeinmq-0", "--data-dir", site.data_dir)
    site.start()
    expect_each_kind([site.guest()], site.join("backend"), "plant")
    before["checks/short-plant"]["failures"] = 1  # by the line above
    assert listed(site.running) == before


def test_the_stored_form_opens(tmp_path):
    deployment, _ = unpack("definitions", tmp_path)
    with deployment:
        node = deployment.start().wait_whole().nodes["a"]
        stored = listed(node)
        assert {key: (each["owner"], each["state"]) for key, each in stored.items() if each["name"] in ("who-hall", "who-plant")} == {
            "stamps/who-plant": ("git", "active"), "stamps/who-hall": (None, "paused")}
        expect_each_kind([Client(node.address, 5).handshake()], Client(node.address, 5).handshake("backend", props=LASTING), "plant")
        expect_jobs(node, "plant", 2)
