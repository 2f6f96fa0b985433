"""Every allowed function and operator, held against its namesakes in the rules of EMQX 5 and AWS IoT.

Their results follow from emqx_rule_funcs, emqx_variform_bif and emqx_rule_runtime, and from AWS's pages on SQL functions and operators.
"""

import base64
import json
import math
import re
from typing import NamedTuple

import pytest
from admin_document import api
from connectors import DOCS, Site

pytestmark = pytest.mark.release

FIELDS = json.dumps({"used": 95, "total": 100, "x": -1.5, "angle": 370.5, "id": "AB12-0042", "line": "\tON\r\n", "city": "Köln",
                     "list": [4, 5, 6], "ms": 1716806412000, "on": True}).encode()
FRAME = b"\x01\xff\xc4"


class Row(NamedTuple):
    """`ours` is what somebody would write for the namesake, which gives `theirs`. If the results differ, `right` gives `theirs`."""
    ours: str
    theirs: object
    right: str = ""
    told: str = ""  # a part of the warning or the error
    payload: bytes = FIELDS


SAME = [
    *(Row(f"{name}(0.5)", getattr(math, name)(0.5)) for name in
      ("acos", "asin", "atan", "cos", "exp", "log10", "log2", "sin", "sqrt", "tan")),
    Row("atan2(1, 0)", math.pi / 2), Row("ln(10)", math.log(10)), Row("power(2, 5)", 32), Row("abs(-5)", 5), Row("sign(-7)", -1),
    Row("ceil(-1.2)", -1), Row("floor(-1.2)", -2), Row("round(1.5)", 2), Row("round(as_number('x'))", -2),
    Row("mod(-8, 3)", -2), Row("mod(as_number('angle'), 360)", 10.5), Row("8 % 3", 2), Row("as_number('used') / 10.0", 9.5),
    Row("1 + 2 * 3 - -4", 11), Row("1 = 1.0 AND 1 <> 2 AND 1 != 2 AND 1 < 2 AND 2 <= 2 AND (2 > 3 OR 3 >= 3) AND NOT 0", 1),
    Row("as_number('used') IN (94, 95)", 1), Row("as_number('on') = true", 1), Row("CASE 2 WHEN 1 THEN 'a' ELSE 'b' END", "b"),
    Row("coalesce(as_number('gone'), 7)", 7), Row("CAST(7 AS NVARCHAR)", "7"), Row("CAST('1.5' AS DOUBLE)", 1.5),
    Row("CAST(level(2) AS INT)", 7), Row("CAST(trunc(as_number('angle')) AS INTEGER) % 360", 10),
    Row("length(payload_bytes)", 3, payload=FRAME),
    Row("upper(as_text('id') || 'x')", "AB12-0042X"), Row("lower(as_text('id'))", "ab12-0042"), Row("length(as_text('city'))", 4),
    Row("replace('abcdabcd', 'b', 'x')", "axcdaxcd"), Row("level(2)", "7"),
    Row("trim(as_text('line'))", "ON"), Row("ltrim(as_text('line'))", "ON\r\n"), Row("rtrim(as_text('line'))", "\tON"),
    Row("trim(as_text()) = 'ON'", 1, payload=b"ON\r\n"), Row("trim('-a-', '-') || ltrim('-b', '-') || rtrim('c-', '-')", "abc"),
    Row("hex(payload_bytes)", "01FFC4", payload=FRAME), Row("hex(unhex('01ff'))", "01FF"), Row("hex(unbase64('Af8='))", "01FF"),
    Row("as_text('iccid')", "89882280666012345678", payload=b'{"iccid":89882280666012345678}'),
    Row("as_text('a[0]') || ' ' || as_text(payload->'a', '$[1]')", "1.50 -0", payload=b'{"a":[1.50,-0]}'),
    Row("as_text()", "12E4", payload=b"12E4"),
    Row("parse_time('20240527104012', '%Y%m%d%H%M%S')", 1716806412000), Row("parse_time('2026-045', '%Y-%j')", 1771027200000),
    Row("parse_time('27.5.2024  12:40:12.5 +02', '%d.%m.%Y %H:%M:%E3S %z')", 1716806412500),
    Row("as_number('used') / as_number('total')", 0.95), Row("(as_number('used') - 32) * 5 / 2", 157.5),
    Row("coalesce(as_number('used'), 0.0) / 100", 0.95), Row("as_number('angle') % 360", 10.5),
    Row("trunc(as_number('used') / 10)", 9),  # AWS divides integers so
    Row("'level/' || round(1.5)", "level/2"), Row("floor(1.5) || '%'", "1%"), Row("CAST(as_text('id') AS STRING)", "AB12-0042"),
    Row("hex(payload)", "01FFC4", payload=FRAME), Row("base64(payload)", "Af/E", payload=FRAME),
    Row("upper(payload)", "ON", payload=b"on"), Row("payload LIKE 'ON%'", 1, payload=b"ON"),
    Row("upper(as_text('city'))", "KÖLN"), Row("lower('ŁA 5°')", "ła 5°"),
    Row("length(payload->'list')", 3), Row("length(payload)", 2, payload=b"[1,2]"), Row("json_array_length(payload, '$.list')", 3),
]
DIFFERENT = [
    Row("as_text('id') + as_text('city')", "AB12-0042Köln", "as_text('id') || as_text('city')", "||"),
    Row("topic =~ 'a/+'", 1, "level(1) = 'a'", "level()"),
    Row("CAST(as_text('on') AS BOOLEAN)", 1, "as_number('on')", "as_number()"),
    Row("hex(255)", "FF", "hex(substr(payload_bytes, 2, 1))", "pass bytes", FRAME),
    Row("substr(as_text('id'), 0, 4)", "AB12", "substr(as_text('id'), 1 + 0, 4)", "1 + 0, 4"),
    Row("substring('012345', 1, 3)", "12", "substr('012345', 1 + 1, 2)", "is a length"),
    Row("format_time(as_number('ms'), 'yyyy-MM-dd')", "2024-05-27", "format_time(as_number('ms'), '%Y-%m-%d')", "%Y-%m-%d"),
    Row("format_time(as_number('ms'), '%S.%3N%:z')", "12.000+00:00", "format_time(as_number('ms'), '%E3S%Ez')", "%E3S"),
    Row("parse_time('yyyy', as_number('ms'))", "2024", "format_time(as_number('ms'), '%Y')", "format_time("),
    Row("log(100)", 2, "log10(100)", "log"), Row("trunc(2.888, 2)", 2.88, "trunc(2.888 * 100) / 100", "arguments"),
    Row("substr(as_text('id'), 5)", "0042", "substr(as_text('id'), 1 + 5)", "1 + 5"),
    Row("substr(as_text('id'), 1, 3)", "B12", "substr(as_text('id'), 1 + 1, 3)", "1 + 5"),
    Row("as_number('list[1]')", 4, "as_number('$.list[0]')", "$.list[0]"),
    Row("as_text(payload->'list', '[2]')", "5", "as_text(payload->'list', '$[1]')", "$.list[0]"),
    Row("CAST(-1.5 AS INT)", -2, "CAST(floor(-1.5) AS INT)", "floor(x)"),
    Row("CAST(as_number('x') AS INTEGER)", -2, "CAST(floor(as_number('x')) AS INTEGER)", "floor(x)"),
    Row("CAST(payload->>'used' * -0.1 AS INTEGER)", -10, "CAST(floor(payload->>'used' * -0.1) AS INTEGER)", "floor(x)"),
    Row("CAST(round(as_number('x'), 1) AS INT)", -2, "CAST(floor(round(as_number('x'), 1)) AS INT)", "floor(x)"),
    Row("CAST(-abs(as_number('x')) AS INT)", -2, "CAST(floor(-abs(as_number('x'))) AS INT)", "floor(x)"),
    Row("CAST(0 - abs(as_number('x')) AS INT)", -2, "CAST(floor(0 - abs(as_number('x'))) AS INT)", "floor(x)"),
]
WITHOUT_NAMESAKE = """number text property uint_be uint_le int_be int_le float_be float_le strftime unixepoch ->> json json_array
    json_extract json_group_array json_group_object json_insert json_object json_quote json_remove json_replace json_set json_type char
    glob instr unicode degrees pi pow radians ifnull iif nullif typeof avg count group_concat max min sum total""".split()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as running:
        yield running


def run(site, expression, payload=FIELDS):
    """The value, and what the trial tells."""
    select = f"SELECT json_array({expression}) AS payload FROM messages"
    trial = api(site.running, "/api/v1/rules/try", "POST",
                {"select": select, "topic": "a/7", "payload_base64": base64.b64encode(payload).decode()})
    value = json.loads(trial["rows"][0]["payload"])[0] if trial["rows"] else None
    return pytest.approx(value) if isinstance(value, float) else value, " ".join([*trial["warnings"], trial["error"] or ""]).strip()


@pytest.mark.parametrize("row", SAME, ids=lambda row: row.ours)
def test_it_means_the_same(site, row):
    assert run(site, row.ours, row.payload) == (row.theirs, "")


@pytest.mark.parametrize("row", DIFFERENT, ids=lambda row: row.ours)
def test_a_difference_is_told_with_the_right_form(site, row):
    assert row.told and row.told in run(site, row.ours, row.payload)[1]
    assert run(site, row.right, row.payload) == (row.theirs, "")


def test_every_allowed_function_is_in_the_table():
    source = (DOCS.parent / "broker/rules/query.cc").read_text()
    allowed = re.search(r"kAllowedFunctions =(.*?);", source, re.S)[1].replace('"', " ").split()
    held = set(re.findall(r"\w+(?=\()|->|like", " ".join(row.ours + " " + row.right for row in SAME + DIFFERENT).lower()))
    assert {name for name in allowed if not name.startswith("skein_")} - held == set(WITHOUT_NAMESAKE)


@pytest.mark.parametrize(("text", "form", "told"), [
    ("171680641210", "%s%H", "where %s ends"), ("2024 1", "%Y %u", "needs %d or %j"), ("2024", "%999Y", "a time's format has")])
def test_a_format_that_cannot_be_read_is_refused_before_any_message(site, text, form, told):
    assert told in run(site, f"parse_time(as_text('gone'), '{form}')")[1]
    assert run(site, f"parse_time('{text}', '{form}')")[0] is None


@pytest.mark.parametrize(("text", "form"), [("2026-02-30", "%F"), ("2026-366", "%Y-%j"), ("2026-00-01", "%F"), ("2026-000", "%Y-%j"),
                                            ("24:00", "%H:%M"), ("2026-01-01 045", "%F %j"), ("202601011", "%Y%m%d"), ("", "%Y")])
def test_a_time_that_does_not_exist_is_an_error(site, text, form):
    assert "does not fit" in run(site, f"parse_time('{text}', '{form}')")[1]


def test_a_definition_gets_the_warning_when_it_is_applied(site, tmp_path):
    (file := tmp_path / "c.yaml").write_text("checks: [{name: c, topics: [a], require: \"substr(topic, 5) = 'a'\"}]")
    assert "check 'c': require: line 1, column 1: the first character" in site.control("apply", "-f", file)
