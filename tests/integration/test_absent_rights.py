"""No right comes from the absence of a rule: users without roles, and readers of a queue's topics."""

import contextlib
import json

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import add_user, ctl, log_in, may_publish, may_subscribe, skeinmqctl, start_node
from mqtt_client import Client
from offline_commands import check_config
from tenants import config_of

pytestmark = pytest.mark.release

JOBS, WORKER = [{"name": "jobs", "from": "fleet/+/job"}], "$share/jobs/fleet/+/job"


@pytest.mark.parametrize("more", [[], ["--listen", "tcp://127.0.0.1:0?authorization_file=/dev/null"]], ids=["no rules", "rules elsewhere"])
def test_a_user_whose_role_is_taken_away_may_do_nothing(tmp_path, more):
    with start_node(tmp_path, config_of(), more=more) as node:
        ctl(node, "roles", "add", "device", "--publish", "fleet/%u/telemetry", "--read", "fleet/%u/commands")
        password = add_user(node, "sensor-1", "--role", "device")
        backend, device = Client(node.address, 5).handshake(), log_in(node.devices, "sensor-1", password)
        device.subscribe("fleet/sensor-1/commands", qos=1)
        assert "warning: this configuration" not in ctl(node, "users", "set", "sensor-1", "--no-roles").stderr
        assert not api(node, "/api/v1/users")["open_without_role"]
        backend.subscribe("gone", qos=1)
        again = log_in(node.devices, "sensor-1", password, will=wire.will("gone", b"will", qos=1))
        for client in (device, again):
            assert not any(may_subscribe(client, each) for each in ("#", "fleet/sensor-1/x", "$share/g/#", "$SYS/#"))
            assert not may_publish(client, "fleet/sensor-1/telemetry")
        again.drop()
        assert may_publish(backend, "fleet/sensor-1/commands")
        device.barrier()
        backend.publish("gone", b"end")
        backend.take(payload=b"end")
        if not more:
            assert not api(node, "/api/v1/explain", topic="a", username="sensor-1")["publisher"]["allowed"]


def test_users_of_a_password_file_keep_their_rights_beside_built_in_users(tmp_path):
    file = tmp_path / "users.txt"
    logins = [{"name": "file", "type": "password_file", "file": str(file)}, {"name": "fleet", "type": "builtin"}]
    password = skeinmqctl("passwd", file, "skeinmq", "--generate").stdout.strip()
    with start_node(tmp_path, config_of(authentication=logins, queues=JOBS), chain="file,fleet") as node:
        with contextlib.closing(log_in(node.devices, "skeinmq", password)) as client:
            assert may_publish(client, "a") and may_subscribe(client, "$SYS/#") and may_subscribe(client, WORKER)


def test_a_rule_file_still_applies_to_a_user_without_a_role(tmp_path):
    (tmp_path / "acl.yaml").write_text("rules: [{allow: all, topics: [fleet/%u/#]}]")
    with start_node(tmp_path, config_of(**{"authorization.file": str(tmp_path / "acl.yaml")})) as node:
        with contextlib.closing(log_in(node.devices, "ann", add_user(node, "ann"))) as ann:
            assert may_publish(ann, "fleet/ann/a") and not may_publish(ann, "fleet/bob/a")


def test_a_reader_takes_jobs_only_after_a_grant_that_names_the_queue(tmp_path):
    with start_node(tmp_path, config_of(queues=JOBS)) as node:
        ctl(node, "roles", "add", "viewer", "--subscribe", "fleet/#")
        viewer = log_in(node.devices, "viewer", add_user(node, "viewer", "--role", "viewer"), "viewer")
        Client(node.address, 5).handshake().publish("fleet/a/job", b"1", qos=1)
        assert not may_subscribe(viewer, WORKER)
        assert "a grant that names it" in ctl(node, "clients", "problems").stdout
        ctl(node, "roles", "grant", "viewer", "--share", "jobs/fleet/+/job")
        viewer.subscribe(WORKER, qos=1)
        viewer.take(payload=b"1")
        ctl(node, "roles", "grant", "viewer", "--share", "jobs/fleet/+/job")
        assert len(api(node, "/api/v1/roles/viewer")["rules"]) == 2
        assert "share on 'fleet/+/job'" in ctl(node, "roles", "set", "viewer", "--subscribe", "fleet/#").stderr


def test_check_config_names_what_grants_less_than_it_seems_to(tmp_path):
    def notes(**keys):
        return [line for line in check_config(tmp_path, json.dumps({"data_dir": "data", **keys})).splitlines() if "note:" in line]

    (tmp_path / "secret").write_text("k" * 40)
    tokens = {"name": "tokens", "type": "jwt", "secret_file": "secret"}
    assert "set audience" in notes(authentication=[tokens])[0]
    assert not notes(authentication=[{**tokens, "audience": "mqtt"}])

    users = {"authentication": [{"name": "fleet", "type": "builtin"}], "listeners": ["tcp://127.0.0.1:1883?authentication=fleet"]}
    assert "does not cover built-in users" in notes(**users, authorization={"allow_without_rules": True})[0]
    assert not notes(**users)

    rules = "rules:\n- {allow: [subscribe, share], topics: [news/#]}\n- {allow: [subscribe, share], topics: [fleet/#]}\n"
    (tmp_path / "acl.yaml").write_text(rules)
    (note,) = notes(queues=JOBS, authorization={"file": "acl.yaml"})
    assert "acl.yaml:3" in note and "groups: [jobs]" in note
    (tmp_path / "acl.yaml").write_text(rules + "- {allow: share, users: [backend], groups: [jobs]}")
    assert not notes(queues=JOBS, authorization={"file": "acl.yaml"})
