"""A rule is never silently wrong: fields of another type, and SQL that cannot mean what it says (docs/reference/sql.md)."""

import subprocess

import pytest
import yaml
from admin_document import api
from connectors import Site, says
from republish_rules import rule
from support.broker import program
from support.metrics import value

pytestmark = pytest.mark.asan


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site"), rule("SELECT 'out/1' AS topic WHERE number('t') > 80")) as running:
        yield running


def trials(site, condition, payload):
    return [api(site.running, "/api/v1/rules/try", "POST", {"topic": "a/7", "payload": payload, **sql})
            for sql in ({"select": "SELECT topic FROM messages WHERE " + condition}, {"require": condition})]


@pytest.mark.parametrize(("condition", "payload", "warning"), [
    ("number('t') > 80", '{"t": "85.5"}', "the field 't' is a JSON string"),
    ("number('a.leak') = true", '{"a": {"leak": true}}', "the field 'a.leak' is a JSON boolean"),
    ("text() = '1'", "1", "the payload is a JSON number"),
    ("as_number('t') > 80", '{"t": "85 C"}', "finds no number"),
    ("as_text('t') = 'a'", '{"t": ["a"]}', "JSON array"),
    ("payload->>'t' > 80", '{"t": "fault"}', "payload->>'t' > 80 compares a number with a text"),
    *((each, '{"t": "fault"}', "is a text without a number") for each in (
        "payload->>'t' * 1.8 + 32 > 80", "100 - payload->>'t' > 80", "round(payload->>'t', 1) > 80", "CAST(payload->>'t' AS REAL) > 80",
        "(SELECT avg(value) FROM json_each(payload))", "(SELECT t / 10.0 FROM (SELECT payload->>'t' AS t))", "1 AND payload->>'t'")),
    ("(SELECT 1 FROM json_each(payload) WHERE as_number(value, '$') > 80)", '["a", "b"]', "finds no number"),
    ("payload->>'engine.t' > 80", "{}", "one key"),
    ("1 -- only hot ones and number('t') > 80", "", "comment")])
def test_a_trial_warns(site, condition, payload, warning):
    for trial in trials(site, condition, payload):
        (only,) = trial["warnings"]
        assert warning in only


@pytest.mark.parametrize(("condition", "form"), [
    ("username <> NULL", "IS NOT NULL"),
    ("(SELECT 1 FROM json_each(payload) WHERE number(value) > 80)", "is a path"),
    ("payload->>'$.a[x]'", "JSON path"),
    ("(SELECT group_concat(key ORDER BY key) FROM json_each(payload))", "3.44")])
def test_a_trial_refuses_what_is_never_right(site, condition, form):
    for trial in trials(site, condition, "{}"):
        assert trial["result"] == "invalid" and form in " ".join([trial["error"], *trial["warnings"]])


@pytest.mark.parametrize(("condition", "payload"), [
    ("NOT payload > 80", "21.5"),
    ("payload->>'t' < 80 AND level(2) = 7", '{"t": "21.5"}'),
    ("as_number('t') > 80", '{"t": "85.5"}'),
    ("number('t') IS NULL", '{"t": null}'),
    ("number() IS NULL", ""),
    ("payload->>'40001' > 80", '{"40001": 81}'),
    ("level(2) + 0 = 7 AND 1 * level(2) = 7 AND CAST(level(2) AS REAL) = 7 AND length(payload_bytes) > 0 AND payload = '1'", "1"),
    ("(SELECT 1 FROM json_each(payload) WHERE as_text(value, '$') = 'ON')", '["ON"]'),
    ("payload->>'t' * 2 = 171 AND payload->'a'->>-1 - 1 = 1 AND payload->>'on'", '{"t": "85.5", "a": [1, 2], "on": true}'),
    ("(SELECT t = '7' FROM (SELECT CAST(t AS REAL) AS t FROM (SELECT payload->>'t' AS t)))", '{"t": 7}'),
    ("(SELECT count(*) FROM json_each(payload) WHERE value BETWEEN 'a' AND payload->>0) = 1", '["b"]'),
    ("(SELECT payload > 1 FROM (SELECT 2 AS payload))", ""),
    ("coalesce(payload_base64, 1) -- hot and cold\n-- AND 0\n", "")])
def test_a_sound_statement_gets_no_warning(site, condition, payload):
    select, check = trials(site, condition, payload)
    assert (select["warnings"], len(select["rows"]), check["warnings"], check["result"]) == ([], 1, [], "passed")


def test_the_command_line_names_the_fields(site):
    message = ("--topic", "in/1", "--message", '{"t": "85"}')
    shown = site.control("rules", "try", "--require", "number('t') OR number('gone')", *message, code=1)
    assert says("warning: the field 't'", "missing or null: gone\n", "is not true: the field 't'")(shown)
    assert "the field 't'" in site.control("connectors", "try", "r", *message)


def test_a_running_rule_counts_and_logs_them(site):
    for payload in (b'{"t": "hush-hush"}', b"{}", b'{"t": true}', b'{"t": 85}'):
        site.guest().publish("in/1", payload, 1)
    site.wait(sent=1, filtered=3, last_notice=says("in/1: the field 't' is a JSON boolean"))
    assert value(site.running, "skeinmq_connector_notices_total", kind="mistyped_field") == 2
    site.running.wait_log("connector.notice", "mistyped_field")
    assert "hush-hush" not in str(site.running.log())


def check_config(file):
    return subprocess.run([program(), "--data-dir=data", "--check-config", "--config", file], capture_output=True, text=True, check=False)


def test_a_file_and_the_api_warn_but_accept(site, tmp_path):
    (file := tmp_path / "c.yaml").write_text(yaml.safe_dump({
        "connectors": [rule("SELECT substr(topic, 5) AS topic FROM messages", "w", **{"from": "hall/t, yard/t"})]}))
    done = check_config(file)
    assert done.returncode == 0
    for shown in (done.stderr, site.control("apply", "-f", file)):
        assert says("'w': from: 'hall/t, yard/t' is one filter", "'w': select: line 1, column 8")(shown)


def test_a_file_and_the_api_refuse_a_mistake(site, tmp_path):
    (file := tmp_path / "c.yaml").write_text(yaml.safe_dump({
        "connectors": [rule("SELECT topic FROM messages -- hot ones WHERE number('t') > 80\n", "m")],
        "checks": [{"name": "c", "topics": ["a"], "require": "username <> NULL"}]}))
    done = check_config(file)
    assert done.returncode == 2 and says("'m': select: line 1, column 28", "'c': require: line 1, column 10")(done.stderr)
    assert "checks/c: require: line 1, column 10" in site.control("apply", "-f", file, code=3)
