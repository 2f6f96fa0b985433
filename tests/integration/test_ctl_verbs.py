"""skeinmqctl's verbs: the same for each kind of object, and none takes a right away without saying so."""

import concurrent.futures
import datetime
import json
import re
import time

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import add_user, ctl, log_in, may_publish, may_subscribe, skeinmqctl, start_node

pytestmark = pytest.mark.asan

PUBLISH = "publish, retain, will"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with start_node(tmp_path_factory.mktemp("verbs")) as started:
        yield started


def set_rules(node, name, rules, *more):
    return ctl(node, "roles", "set", name, "--file", "-", *more, given=f"rules: [{rules}]")


def rules_of(node, name):
    return api(node, f"/api/v1/roles/{name}")["rules"]


def test_grant_and_revoke_keep_the_other_rights(node):
    ctl(node, "roles", "add", "device", "--publish", "up/%u", "--subscribe", "down/%u", "--note", "kept")
    client = log_in(node.devices, "d", add_user(node, "d", "--role", "device"))
    for _ in range(2):
        assert "1 user" in ctl(node, "roles", "grant", "device", "--publish", "job/%u").stdout
    assert len(rules_of(node, "device")) == 3 and may_publish(client, "job/d") and may_publish(client, "up/d")
    assert f"{PUBLISH} on 'up/%u'" in ctl(node, "roles", "revoke", "device", "--publish", "up/#").stdout
    assert not may_publish(client, "up/d") and may_publish(client, "job/d") and may_subscribe(client, "down/d")
    assert api(node, "/api/v1/roles/device")["note"] == "kept"


def test_a_reader_takes_no_jobs_and_a_worker_only_those_of_its_group(node):
    def may(client):
        return [may_subscribe(client, each) for each in ("job/+", "$share/jobs/job/+", "$share/other/job/+")]

    assert ctl(node, "roles", "add", "crew", "--read", "job/+").stderr == ""
    client = log_in(node.devices, "crew", add_user(node, "crew", "--role", "crew"))
    assert may(client) == [True, False, False]
    for typed in ("jobs/job/+", "$share/jobs/job/+"):
        assert ctl(node, "roles", "grant", "crew", "--share", typed).stderr == ""
    assert may(client) == [True, True, False] and len(rules_of(node, "crew")) == 2
    ctl(node, "roles", "revoke", "crew", "--read", "job/+")
    assert may(client) == [False, True, False]
    ctl(node, "roles", "grant", "crew", "--read", "job/+", "--share", "other/job/+")
    ctl(node, "roles", "revoke", "crew", "--share", "jobs/job/+")
    assert may(client) == [True, False, True]
    assert may(log_in(node.devices, "any", add_user(node, "any", "--share", "*/job/+"))) == [False, True, True]
    assert "GROUP/FILTER" in ctl(node, "roles", "grant", "crew", "--share", "jobs", code=2).stderr


def test_subscribe_still_allows_every_group_and_names_the_narrower_flags(node):
    assert re.search("--read.*--share", ctl(node, "roles", "add", "wide", "--subscribe", "job/+").stderr)
    assert may_subscribe(log_in(node.devices, "wide", add_user(node, "wide", "--role", "wide")), "$share/any/job/+")
    ctl(node, "roles", "revoke", "wide", "--read", "job/+")
    assert rules_of(node, "wide") == []  # or a later --read would bring the groups back


def test_revoke_divides_a_rule(node):
    set_rules(node, "divided", "{allow: all, topics: [a, b], clients: [c]}")
    ctl(node, "roles", "revoke", "divided", "--publish", "a")
    assert rules_of(node, "divided") == [{"allow": ["all"], "topics": ["b"], "clients": ["c"]},
                                         {"allow": ["subscribe", "share"], "topics": ["a"], "clients": ["c"]}]
    ctl(node, "roles", "revoke", "divided", "--publish", "#", "--subscribe", "#")
    assert rules_of(node, "divided") == []


@pytest.mark.parametrize(("rules", "typed", "said"), [
    ("{allow: all, topics: [a/b, a/#]}", "revoke --publish a/b", "a wider rule"),
    ("{allow: all, topics: [a/%u]}", "revoke --publish a/bob", "no rule names"),
    ("{allow: all, topics: [a]}, {allow: all, users: [ann]}", "revoke --publish a", "a wider rule"),
    ("{allow: all, topics: [a]}", "revoke --publish a --publish typo", "no rule names"),
    ("{deny: retain, topics: [a/#]}", "grant --publish a/b", "an earlier rule denies retain"),
    ("{deny: share, groups: [jobs]}", "grant --share jobs/a", "an earlier rule denies share"),
    ("{allow: all, topics: [a]}", "revoke --share jobs/a", "a wider rule"),
    ("{allow: all, groups: ['j*']}, {allow: all, groups: [jobs], topics: [a]}", "revoke --share jobs/a", "a wider rule"),
    ("{allow: all, groups: [jobs], topics: [a]}", "revoke --read a", "no rule names"),
    ("{allow: all}", "grant --publish a/#/b", "last level")])
def test_an_edit_that_would_not_act_changes_nothing(node, rules, typed, said):
    set_rules(node, "stuck", rules)
    before = rules_of(node, "stuck")
    assert said in ctl(node, "roles", *typed.split(), "stuck", code=3).stderr
    assert rules_of(node, "stuck") == before


def test_grants_at_the_same_time_are_all_kept(node):
    ctl(node, "roles", "set", "busy", "--no-rules")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda topic: ctl(node, "roles", "grant", "busy", "--publish", topic), "abcdef"))
    assert sorted(rule["topics"][0] for rule in rules_of(node, "busy")) == list("abcdef")


def test_set_names_what_it_takes_away(node):
    ctl(node, "roles", "set", "fleet", "--publish", "up", "--subscribe", "commands")
    ctl(node, "users", "generate", "--names", "-", "--role", "fleet", given="ann\nbob\n")
    done = ctl(node, "roles", "set", "fleet", "--publish", "job")
    assert done.stdout == "role 'fleet' set\n"
    assert f"with 2 users, has lost:\n  {PUBLISH} on 'up'\n  subscribe, share on 'commands'\n" in done.stderr
    assert ctl(node, "roles", "set", "fleet", "--publish", "job/#").stderr == ""
    assert f"{PUBLISH} on 'job/#'\n  the role 'fleet'" in ctl(node, "users", "set", "ann", "--no-roles", "--publish", "x").stderr


@pytest.mark.parametrize(("before", "after", "lost"), [
    ("{allow: publish, topics: [a/%u]}", "{allow: all, topics: [a/+]}", []),
    ("{allow: publish, topics: [a/+]}", "{allow: all, topics: [a/%u]}", ["publish on 'a/+'"]),
    ("{allow: publish}", "{allow: publish, from: [10.0.0.0/8]}", ["publish on '#'"]),
    ("{allow: will, users: [ann]}", "{allow: will}", []),
    ("{allow: will, users: [ann]}", "{allow: will, users: [bob]}", ["will on '#' (under conditions)"]),
    ("{allow: all}", "{allow: all}, {deny: receive, topics: [a]}", ["receive on 'a' (a new denial)"]),
    ("{allow: will}, {deny: will}", "{deny: will}, {allow: will}", ["will on '#'", "will on '#' (a new denial)"])])
def test_a_dry_run_compares_rights_and_not_texts(node, before, after, lost):
    set_rules(node, "dry", before)
    stored = rules_of(node, "dry")
    assert json.loads(set_rules(node, "dry", after, "--dry-run", "--json").stdout) == {"users": 0, "lost": lost}
    assert rules_of(node, "dry") == stored


@pytest.mark.parametrize(("kind", "options", "body"), [("roles", ["--no-rules"], '{"rules": []}'), ("tenants", [], "{}")])
def test_add_replaces_nothing(node, kind, options, body):
    ctl(node, kind, "add", "once", *options)
    assert "exists already" in ctl(node, kind, "add", "once", *options, code=3).stderr
    assert ask(node, f"/api/v1/{kind}/once", "PUT", body, headers={"If-Match": "0"})[0] == 412


def test_list_show_and_delete(node):
    rule = {"type": "republish", "from": ["t"], "publish_to": ["out"], "select": "SELECT 'out' AS topic\nFROM messages"}
    document = {"connectors": [{"name": name, **rule} for name in ("one", "two")], "queues": [{"name": "jobs", "from": "job"}]}
    ctl(node, "apply", "-f", "-", given=json.dumps(document))
    ctl(node, "pub", "sub", "--retain", "--message", "sub")
    assert "AS topic\n  FROM messages" in ctl(node, "rules", "show", "one").stdout
    assert "from: job" in ctl(node, "definitions", "show", "queues", "jobs").stdout
    assert "queues waiting jobs" in ctl(node, "queue", "jobs", code=3).stderr
    for typed in ("subscriptions list", "events list", "config show", "retained get sub", "rules dead one", "rules replay one",
                  "rules pause one", "queues resume jobs"):
        ctl(node, *typed.split())
    for kind, name in (("rules", "one"), ("connectors", "two"), ("queues", "jobs"), ("retained", "sub")):
        assert name in ctl(node, kind, "list").stdout and name in ctl(node, kind, "show", name).stdout
        ctl(node, kind, "delete", name)
    assert api(node, "/api/v1/definitions")["definitions"] == []
    for verb, flag in (("delete", "--user"), ("remove", "--user-name")):
        ctl(node, "bans", "add", "--username", "eve")
        ctl(node, "bans", verb, flag, "eve")


@pytest.mark.parametrize("words", [["a b"], ["-m", "a b"], ["--message", "a b"]])
def test_publish_takes_the_payload_as_nats_and_mosquitto_do(node, words):
    ctl(node, "publish", "forms", *words, "--retain")
    assert ctl(node, "retained", "show", "forms").stdout.strip() == "a b"
    ctl(node, "retained", "delete", "forms")
    ctl(node, "publish", "forms", *words, "more", code=2)


def test_each_command_belongs_to_a_task():
    text = skeinmqctl("--help").stdout
    assert len(re.findall("^Commands to ", text, re.M)) > 4 and "Subcommands:" not in text


def test_a_dry_run_of_a_new_role_adds_nothing(node):
    assert "role 'unborn' would be added" in set_rules(node, "unborn", "{allow: all}", "--dry-run").stdout
    assert json.loads(set_rules(node, "unborn", "{allow: all}", "--dry-run", "--json").stdout) == {"users": 0, "lost": []}
    ctl(node, "roles", "show", "unborn", code=3)
    assert "name" in ctl(node, "roles", "set", "un\tborn", "--no-rules", "--dry-run", code=2).stderr
    skeinmqctl("--server", node.admin_url() + "/other", "roles", "set", "unborn", "--no-rules", "--dry-run", code=3)


@pytest.mark.parametrize("command", ["clients show", "clients kick", "clients delete", "queue"])
def test_a_refusal_names_a_client_as_its_tenant_does(node, command):
    ctl(node, "tenants", "set", "acme")
    assert "tenant 'acme': there is no client 'pump'" in ctl(node, "--tenant", "acme", *command.split(), "pump", code=3).stderr


def test_seconds_can_have_a_unit(node):
    ctl(node, "cluster", "wait", "--timeout", "5m")
    ctl(node, "publish", "timed", "x", "--retain", "--expiry", "1h30m")
    expires_at = json.loads(ctl(node, "retained", "show", "timed", "--json").stdout)["expires_at"]
    assert 4800 < datetime.datetime.fromisoformat(expires_at).timestamp() - time.time() < 5460
    ctl(node, "retained", "delete", "timed")


@pytest.mark.parametrize("value", ["soon", "500ms", "25h", "86401", "-1m", "inf"])
def test_wrong_seconds_are_explained(value):
    said = skeinmqctl("cluster", "wait", f"--timeout={value}", code=2).stderr
    assert f"got '{value}'; allowed: 0 to 86400 whole seconds" in said
