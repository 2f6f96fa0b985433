"""Examples of EMQX's "Rule SQL Reference" and of the AWS IoT SQL reference, restated with docs/reference/sql.md.

The results are those that these pages print or describe; neither product is run.
"""

import json

import pytest
from admin_document import api
from connectors import Site

pytestmark = pytest.mark.asan

RED = {"color": "red", "temperature": 50}
SENML = {"e": [{"n": "temperature", "v": 22.5}, {"n": "light", "v": 135}, {"n": "acidity", "v": 7}]}
EACH = "FROM json_each(payload, '$.e')"

# name: (the result's payload, what follows FROM messages, the message, the results or a part of the error)
RULES = {
    "emqx: two client ids": ("json_object('clientid', client_id, 'myclientid', payload->'clientid')", "", {"clientid": "p"},
                             [{"clientid": "c1", "myclientid": "p"}]),
    "emqx: one user": ("json_object('username', username)", "WHERE username = 'Steven'", {}, [{"username": "Steven"}]),
    "emqx: suffix": ("json_object('cid', upper(client_id) || '_UPPERCASE_LETTERS')", "", {}, [{"cid": "C1_UPPERCASE_LETTERS"}]),
    "emqx: arithmetic": ("json_object('num', (as_number('integer_field') + 2) * 2)", "", {"integer_field": 3}, [{"num": 10}]),
    "emqx: deep field": ("json_object('my_field', payload->'$.a.b.c.deep')", "", {"a": {"b": {"c": {"deep": True}}}}, [{"my_field": True}]),
    "emqx: nested condition": ("payload", "WHERE as_number('x.y') = 1", {"x": {"y": 1}}, [{"x": {"y": 1}}]),
    "emqx: two conditions": ("payload", "WHERE as_text('name') = 'sensor_1' AND as_number('t') > 39", {"name": "sensor_1", "t": "40"},
                             [{"name": "sensor_1", "t": "40"}]),
    "emqx: a row for each field": ("json_object('value', value)", ", json_each(json_array(payload->'field_1', payload->'field_2'))",
                                   {"field_1": 1, "field_2": "b"}, [{"value": 1}, {"value": "b"}]),
    "emqx: FOREACH": ("json_object('name', upper(as_text(value, 'name')), 'idx', as_number(value, 'idx'))",
                      ", json_each(payload, '$.sensors') WHERE as_number(value, 'idx') >= 1",
                      {"sensors": [{"idx": n, "name": f"t{n}"} for n in range(3)]}, [{"name": "T1", "idx": 1}, {"name": "T2", "idx": 2}]),
    "emqx: clamp": ("json_object('x', CASE WHEN as_number('x') < 0 THEN 0 WHEN as_number('x') > 7 THEN 7 ELSE as_number('x') END)", "",
                    {"x": 8}, [{"x": 7}]),
    "emqx: QoS": ("json_object('qos', qos, 'username', username, 'clientid', client_id)", "", {}, "no such column: qos"),
    "aws: rename": ("json_object('my_color', payload->'color', 'fahrenheit', payload->'temperature')", "", RED,
                    [{"my_color": "red", "fahrenheit": 50}]),
    "aws: add a field": ("json_set(payload, '$.speed', 15)", "", RED, [{**RED, "speed": 15}]),
    "aws: VALUE": ("payload->'color'", "", RED, ["red"]),
    "aws: nested field": ("json_object('red_value', as_number('color.red'))", "", {"color": {"red": 255}}, [{"red_value": 255}]),
    "aws: Celsius": ("json_object('celsius', (as_number('temperature') - 32) * 5 / 9.0, 'my_color', upper(as_text('color')))", "", RED,
                     [{"celsius": 10, "my_color": "RED"}]),
    "aws: WHERE": ("json_object('my_color', payload->'color')", "WHERE as_number('temperature') > 50 AND as_text('color') <> 'red'", RED,
                   []),
    "aws: CASE": ("json_object('instructions', CASE as_text('color') WHEN 'green' THEN 'go' WHEN 'yellow' THEN 'caution' END)", "",
                  {"color": "yellow"}, [{"instructions": "caution"}]),
    "aws: list of values": (f"json_object('sensors', (SELECT json_group_array(value->'n') {EACH}))", "", SENML,
                            [{"sensors": ["temperature", "light", "acidity"]}]),
    "aws: nested query": ((f"json_object('temperature', (SELECT json_group_array(json_object('v', value->'v')) {EACH} "
                           "WHERE as_text(value, 'n') = 'temperature'))"), "", SENML, [{"temperature": [{"v": 22.5}]}]),
    "aws: get": (f"json_object('temperature', (SELECT value->'v' {EACH} WHERE as_text(value, 'n') = 'temperature'))", "", SENML,
                 [{"temperature": 22.5}]),
    "aws: encode": ("json_object('data', base64(payload_bytes))", "", 1, [{"data": "MQ=="}]),
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as running:
        yield running


@pytest.mark.parametrize("name", RULES)
def test_it_gives_the_result_of_its_original_or_an_error(site, name):
    result, rest, message, wanted = RULES[name]
    trial = api(site.running, "/api/v1/rules/try", "POST", {"select": f"SELECT {result} AS payload FROM messages {rest}", "topic": "t/1",
                                                            "payload": json.dumps(message), "client_id": "c1", "user_name": "Steven"})
    if isinstance(wanted, str):
        assert wanted in trial["error"]
    else:
        assert ([json.loads(row["payload"]) for row in trial["rows"]], trial["error"], trial["warnings"]) == (wanted, None, [])
