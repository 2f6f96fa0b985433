"""`skeinmqctl upgrade-check` names who has a right only by absence."""

import json

import pytest
from builtin_users import ALLOW_ALL, add_user, ctl, start_node
from tenants import back_end, config_of

pytestmark = pytest.mark.release

QUEUES = [{"name": "jobs", "from": "fleet/+/job"}, {"name": "tenant.print", "from": "tenants/acme/job"}]


def losses(node):
    lines = json.loads(ctl(node, "upgrade-check", "--json", code=1).stdout)["lost_rights"]
    return sorted(line.split(";")[0] for line in lines)


def test_users_without_roles_readers_of_queues_and_tokens_are_listed(tmp_path):
    (tmp_path / "secret").write_text("k" * 40)
    logins = [{"name": "fleet", "type": "builtin"}, {"name": "tokens", "type": "jwt", "secret_file": str(tmp_path / "secret")}]
    with start_node(tmp_path, config_of(authentication=logins, queues=QUEUES)) as node:
        ctl(node, "roles", "add", "viewer", "--subscribe", "fleet/#", "--subscribe", "job")
        for tenant in ("acme", "globex"):
            ctl(node, "tenants", "set", tenant)
            add_user(node, "viewer", "--tenant", tenant, "--role", "viewer")
        users = {"bare": [], "root": ["--superuser"], "viewer": ["--role", "viewer"], "reader": ["--read", "fleet/#"],
                 "worker": ["--role", "viewer", "--share", "jobs/fleet/+/job"]}
        for name, rights in users.items():
            add_user(node, name, *rights)
        back_end(node).subscribe("$share/jobs/fleet/+/job", qos=1)
        assert losses(node) == [
            "the users of authenticator 'tokens' may lose their logins: tokens that have the claim aud are refused",
            "user 'acme:viewer' loses the jobs of queue 'tenant.print'", "user 'bare' loses all topics",
            "user 'viewer' loses the jobs of queue 'jobs'"]


def test_under_a_rule_file_only_the_present_workers_are_listed(tmp_path):
    with start_node(tmp_path, config_of(queues=QUEUES, **{"authorization.file": ALLOW_ALL})) as node:
        add_user(node, "bare")
        assert ctl(node, "upgrade-check").stdout == "nothing found\n"
        (worker := back_end(node)).subscribe("$share/jobs/fleet/+/job", qos=1)
        assert "anonymous clients may lose the jobs of queue 'jobs'; its grant (" + ALLOW_ALL in ctl(node, "upgrade-check", code=1).stdout
        worker.disconnect()


def test_the_publishers_to_a_rule_for_delayed_topics_are_listed(tmp_path):
    rule = {"name": "delayed-2", "type": "republish", "from": ["$delayed/2/#"], "delay": "2s", "publish_to": ["fleet/#"],
            "select": "SELECT substr(topic, 12) AS topic FROM messages"}
    with start_node(tmp_path, config_of(connectors=[rule], **{"authorization.file": ALLOW_ALL, "cluster.version": 5})) as node:
        assert losses(node) == ["the publishers to '$delayed/2/#' may lose their messages at cluster version 6, which bypass 'delayed-2'"]
