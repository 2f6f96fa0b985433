"""Limits come before the work, and rules meet the same checks in each format. Below the limits costs grow in proportion."""

import contextlib
import json
import pathlib
import re

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import NOT_AUTHORIZED, OWN_TOPICS, answer_to, ctl, log_in, may_publish, start_node
from support.broker import sanitized
from support.metrics import value

pytestmark = pytest.mark.release

MIB = 1 << 20
DEEP = "[" * 300_000 + "]" * 300_000


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with start_node(tmp_path_factory.mktemp("limits")) as running:
        yield running


def peak_bytes(node):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.pid}/status").read_text())[1]) << 10


def aliases(topic_bytes, topics, rules):
    return f"- &r {{allow: publish, topics: [&a {'x' * topic_bytes}{', *a' * topics}]}}\n" + "- *r\n" * rules


def wide(keys):
    return "{" + ",".join(f'"{number:06x}":0' for number in range(keys)) + "}"


BODIES = {
    "aliases": ("PUT", "roles/r", json.dumps({"rules": aliases(4000, 100, 400)}), "they may add 1048576 bytes"),
    "small aliases": ("PUT", "roles/r", json.dumps({"rules": aliases(1, 1000, 1000)}), "more than 100000 values"),
    "aliases in a batch": ("POST", "user-changes", json.dumps({"users": [{"name": f"u{number}", "rules": aliases(60, 30, 30)}
                                                                         for number in range(1500)]}), "more than 2097152 bytes"),
    "brackets": ("PUT", "roles/r", json.dumps({"rules": "[" * 900_000}), "allowed: 64 levels"),
    "keys": ("POST", "user-changes", wide(30_000), "more than 1000 keys"),
    "keys of a publish": ("POST", "publish", wide(30_000), "more than 1000 keys"),
    "values of a publish": ("POST", "publish", '{"a":[' + "0," * 500_000 + "0]}", "more than 500000 values"),
    "depth": ("POST", "cluster/nodes/x/leave", "[" * 30_000, "more than 32 levels"),
    "a repeated key": ("PUT", "roles/r", '{"rules":[{"deny":"all","topics":["a/#"],"t\\u006fpics":["b/#"]}]}', "the key 'topics' twice"),
    "a repeated key of a ban": ("POST", "bans", '{"client_id":"a","client_id":"b"}', "the key 'client_id' twice"),
}


@pytest.mark.parametrize("case", BODIES)
def test_a_body_beyond_a_limit_is_refused_before_the_work(node, case):
    method, path, body, words = BODIES[case]
    before = peak_bytes(node)
    status, answer = ask(node, f"/api/v1/{path}", method, body)
    assert status == 400 and words in answer["error"]
    assert sanitized() or peak_bytes(node) - before < 64 * MIB  # a sanitizer keeps freed memory


@pytest.mark.parametrize("condition", [
    {"clients": ["*-test"]}, {"users": ["%u"]}, {"topics": ["a/%u"], "literal": True}, {"topics": ["door/*"]}, {"users": [" "]},
    {"topics": ["a/#"], "literal": True}], ids=json.dumps)
def test_a_denial_that_can_match_nobody_is_refused_in_each_format(node, condition):
    rules = [{"deny": ["publish"], **condition}, {"allow": ["all"]}]
    for given in (rules, json.dumps(rules)):  # the text is read as YAML
        api(node, "/api/v1/roles/r", "PUT", {"rules": given}, status=400)
        api(node, "/api/v1/users", "POST", {"name": "u", "rules": given}, status=400)
    line = json.dumps({"type": "role", "name": "r", "rules": rules})
    assert "stdin:1: rule 1" in ctl(node, "users", "import", "-", "--dry-run", given=line, code=1).stderr


def test_a_denial_with_two_readings_gets_both_in_each_format(node, name):
    rules = [{"deny": ["all"], "users": ["ann, bob"], "topics": [" a/b"]}]
    stored = api(node, f"/api/v1/roles/{name}", "PUT", {"rules": json.dumps(rules)})["rules"]
    assert {"ann", "bob"} < set(stored[0]["users"]) and "a/b" in stored[0]["topics"]
    for given in (rules, stored):
        assert api(node, f"/api/v1/roles/{name}", "PUT", {"rules": given})["rules"] == stored


FILES = {
    "a deep line": ('{"note":' + DEEP + ',"name":"a","password":"x"}\n', "stdin:1: the line is nested more than 32 levels"),
    "a deep list": (DEEP, "line 1 is nested more than 32 levels"),
    "deep dynsec": ('{"clients":\n' + DEEP + "}", "line 2 is nested more than 32 levels"),
    "a repeated key": ('{"name":"a","password":"x","disabled":true,"disabled":false}\n', "stdin:1: the line has the key 'disabled' twice"),
    "a column that may lock": ("name,password,expired\na,x,true\n", "the column 'expired' is unknown"),
    "a misspelt column": ("name,password,rols\na,x,sensor\n", "the column 'rols' is unknown"),
}


@pytest.mark.parametrize("case", FILES)
def test_an_import_is_refused_with_the_cause(node, case):
    assert FILES[case][1] in ctl(node, "users", "import", "-", "--dry-run", given=FILES[case][0], code=1).stderr


def test_a_column_enabled_locks_a_user_and_another_can_be_left_out(node, name):
    rows = f"name,password,enabled,Hall\n{name}-on,0123456789abcdef,true,3\n{name}-off,0123456789abcdef,false,3\n"
    ctl(node, "users", "import", "-", "--merge", "--device-secrets", "--ignore-column", "Hall", given=rows)
    assert [answer_to(node.devices, f"{name}-{each}", "0123456789abcdef") for each in ("on", "off")] == [0, NOT_AUTHORIZED]


@pytest.mark.parametrize("limit", [{"limits.max_users": 3000}, {"limits.max_user_bytes": "300KiB"}], ids=lambda each: next(iter(each)))
def test_an_import_beyond_a_limit_writes_nothing_and_its_dry_run_says_so(tmp_path, limit):
    rows = "name,password\n" + "".join(f"u{number},0123456789abcdef\n" for number in range(5000))
    with start_node(tmp_path, settings=limit) as running:
        for way in (["--dry-run"], []):
            said = ctl(running, "users", "import", "-", "--device-secrets", *way, given=rows, code=1).stderr
            assert f"{next(iter(limit))} leaves room for" in said
        assert api(running, "/api/v1/users")["total"] == 0


@pytest.mark.as_released
def test_rules_take_memory_once_however_many_clients_have_them(tmp_path):
    many = [{"allow": ["subscribe"], "topics": [f"site/{number}/status/#"]} for number in range(1000)]
    with start_node(tmp_path) as running, contextlib.ExitStack() as clients:
        roles = [{"name": "common", "rules": many}, *({"name": f"r{number}", "rules": OWN_TOPICS} for number in range(200))]
        users = [{"name": f"u{number}", "roles": [f"r{number}", "common"]} for number in range(200)]
        made = api(running, "/api/v1/user-changes", "POST", {"roles": roles, "users": [*users, {"name": "own", "rules": many}]})
        before = running.resident_bytes()
        for each in made["passwords"] + made["passwords"][-1:] * 200:
            client = clients.enter_context(contextlib.closing(log_in(running.devices, each["name"], each["password"])))
            assert may_publish(client, f"devices/{each['name']}/t") == (each["name"] != "own")
        assert running.resident_bytes() - before < 40 * MIB


def test_the_default_limits_follow_the_nodes_memory(node):
    memory = 2 * value(node, "skeinmq_client_memory_limit_bytes")
    assert value(node, "skeinmq_catalog_limit_entries", kind="user") == max(2_000_000, memory // 1024)
    assert value(node, "skeinmq_user_limit_bytes") == max(512 * MIB, memory // 8)
