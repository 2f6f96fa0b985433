"""The format `sparkplug` and the recipes of docs/payload-formats.md, with payloads that pysparkplug has written."""

import base64
import json
import random
import struct

import pytest
import sparkplug_payloads
from admin_document import api
from connectors import DOCS, Site, blocks_of
from definitions import apply, wait_for_catalog
from formatted import db, definitions_of, postgres, target_of  # noqa: F401  (fixtures)
from sparkplug_payloads import TIME_MS, VALUES

pytestmark = pytest.mark.asan

PAGE = "payload-formats.md#Sparkplug B"
PAYLOADS = sparkplug_payloads.load()
FORMAT, RECIPE, ALARM = (definitions_of(PAGE, number) for number in range(3))


@pytest.fixture
def site(tmp_path, db):  # noqa: F811
    db.ask((DOCS / "sparkplug.sql").read_text().replace("TO skeinmq", f"TO {db.user}"))
    with Site(tmp_path, targets=[target_of(db)]) as running:
        wait_for_catalog(running.running)
        for document in (FORMAT, RECIPE, ALARM):
            assert apply(running.running, document)["warnings"] == []
        yield running


def publish(client, name, device="press"):
    client.publish(f"spBv1.0/plant/{'DBIRTH' if 'birth' in name else 'DDATA'}/edge-1/{device}", PAYLOADS[name])


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def field(number, value):
    return varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value


def metric(*fields, alias=1):
    return field(2, field(2, alias) + b"".join(fields))


def birth_and_data(site, database, cases):
    """A case is a type's number and the field of a value. Returns the view's values of a birth with types, and of data without."""
    edge = site.guest()
    edge.publish("spBv1.0/g/NBIRTH/n", b"".join(metric(field(4, kind), value, alias=at) for at, (kind, value) in enumerate(cases)), 1)
    edge.publish("spBv1.0/g/NDATA/n", b"".join(metric(value, alias=at) for at, (_, value) in enumerate(cases)), 1)
    site.wait("sparkplug", sent=2)
    values = database.column("SELECT value FROM metrics ORDER BY id, position")
    return values[:len(cases)], values[len(cases):]


def test_all_types_reach_postgres_exactly(site, db):  # noqa: F811
    edge = site.guest()
    edge.publish("spBv1.0/plant/NBIRTH/edge-1", PAYLOADS["all types"])
    edge.publish("spBv1.0/plant/NDATA/edge-1", PAYLOADS["all types as data"])
    site.wait("sparkplug", sent=2)
    assert db.ask("SELECT count(type) FROM sparkplug") == [(len(VALUES),)]
    wanted = [(kind, kind, value) for kind, value in VALUES.items()]
    assert db.ask("SELECT name, type, value FROM metrics ORDER BY id, position") == wanted * 2
    assert db.ask("SELECT DISTINCT source, extract(epoch FROM time) * 1000 FROM metrics") == [("spBv1.0/plant/edge-1", TIME_MS)]


def test_the_view_reads_data_as_the_decoder_reads_a_birth(site, db):  # noqa: F811
    noise = random.Random(1).randbytes(800)
    extremes = (0.0, -0.0, 0.1, 1e-45, 3.4e38, float("inf"), float("nan"))
    arrays = [*((kind, noise) for kind in range(22, 32)), *((kind, b"") for kind in (22, 30, 33)),
              (30, struct.pack("<7f", *extremes)), (31, struct.pack("<9d", *extremes, 5e-324, -1.7e308)),
              (32, struct.pack("<I", 300) + noise[:38]), (32, bytes(4)), (33, b"\0"), (33, b"\xb0C\0" + 'é,"€😀\0\0'.encode())]
    integers = [(kind, field(10, 2**bits - 5)) for kind in (1, 2, 3) for bits in (4 << kind, 32, 64)]
    birth, data = birth_and_data(site, db, [*integers, (7, field(11, 2**32 - 5)), *((kind, field(16, each)) for kind, each in arrays)])
    assert birth[:10] == [-5] * 9 + [2**32 - 5] and birth[-1] == ["\ufffdC", 'é,"€😀', ""]
    assert data[:10] == birth[:10]
    for (kind, _), *both in zip(arrays, birth[10:], data[10:], strict=True):
        # The digits of a large floating-point number may differ beyond the precision of its type.
        code = {30: "f", 31: "d"}.get(kind)
        first, second = ([struct.unpack(code, struct.pack(code, each)) if code and each else each for each in values] for values in both)
        assert first == second, kind


def test_a_malformed_array_does_not_break_the_view(site, db):  # noqa: F811
    edge = site.guest()
    edge.publish("spBv1.0/g/NBIRTH/n", metric(field(4, 30)) + metric(field(4, 32), alias=2), 1)
    edge.publish("spBv1.0/g/NDATA/n", metric(field(16, b"abc")) + metric(field(15, b"?")) + metric(field(16, b"\xff" * 6), alias=2), 1)
    site.wait("sparkplug", sent=2)
    assert db.column("SELECT value FROM metrics ORDER BY id, position") == [None, None, "YWJj", "?", "////////"]


def test_a_birth_with_a_unit_in_latin1_names_its_data(site, db):  # noqa: F811
    edge, unit = site.guest(), field(9, field(1, b"engUnit") + field(2, field(1, 12) + field(8, b"\xb0C")))
    edge.publish("spBv1.0/g/NBIRTH/n", metric(field(1, b"temperature"), field(4, 3), field(10, 20), unit), 1)
    edge.publish("spBv1.0/g/NDATA/n", metric(field(10, 65)), 1)
    site.wait("sparkplug", sent=2)
    assert db.ask("SELECT name, number FROM metrics ORDER BY id") == [("temperature", 20), ("temperature", 65)]


@pytest.mark.parametrize("bits", [8, 16])
def test_frost_raises_no_heat_alarm(site, bits):
    (rule,) = ALARM["connectors"]
    select = rule["select"].replace("32768", str(2**(bits - 1))).replace("65536", str(2**bits))
    apply(site.running, {"connectors": [{**rule, "select": select}]})
    backend, edge, hottest = site.guest(), site.guest(), 2**(bits - 1) - 1
    backend.subscribe("alarms/#")
    for value in (field(10, 2**bits - 5), field(10, 2**32 - 5), field(10, 2**64 - 5), field(11, 2**64 - 5), field(10, hottest)):
        edge.publish("spBv1.0/plant/DDATA/edge-1/press", metric(value), 1)
    assert backend.take(topic="alarms/press").payload == str(hottest).encode()


def test_queued_births_that_swap_aliases_give_no_wrong_name(site, db):  # noqa: F811
    site.control("connectors", "pause", "sparkplug")
    edge, rounds = site.guest(), 50
    publish(edge, "data")
    for name in ("birth", "data", "swapped birth", "swapped data") * rounds:
        publish(edge, name)
    publish(edge, "data", "without-birth")
    site.wait("sparkplug", queued_messages=4 * rounds + 2)
    site.control("connectors", "resume", "sparkplug")
    site.wait("sparkplug", sent=4 * rounds + 2)
    unnamed = [(None, 2**16 - 5), (None, 85.5)]
    named = [("offset", 1), ("temperature", 20), ("offset", -5), ("temperature", 85.5),
             ("temperature", 30), ("offset", 2), ("temperature", 31.5), ("offset", -6), (None, 9)]
    for column in ("number", "value"):
        assert db.ask(f"SELECT name, {column} FROM metrics ORDER BY id, position") == unnamed + named * rounds + unnamed


def test_a_rule_splits_the_metrics(site):
    backend, edge = site.guest(), site.guest()
    backend.subscribe("alarms/#")
    for name in ("swapped birth", "data"):
        publish(edge, name)
    assert backend.take(topic="alarms/press").payload == b"85.5"


def test_data_sets_templates_and_properties_are_decoded_and_a_state_is_not(site):
    def tried(topic, payload):
        body = {"require": "1", "topic": topic, "payload_base64": base64.b64encode(payload).decode()}
        return api(site.running, "/api/v1/rules/try", "POST", body).get("decoded")

    assert tried("spBv1.0/STATE/scada", b'{"online": true}') is None
    message = json.loads(tried("spBv1.0/plant/DDATA/edge-1/press", PAYLOADS["nested"])["json"])
    shown = json.loads(blocks_of(PAGE, "json")[0])
    assert {**message, "seq": 4, "metrics": []} == {**shown, "metrics": []} and list(message["metrics"][0]) == list(shown["metrics"][0])
    speed = {"name": "speed", "alias": None, "type": "Double", "value": 1450, "number": 1450, "time_ms": 7, "historical": True,
             "properties": {"engUnit": "rpm", "Quality": 192}}
    assert [each["value"] for each in message["metrics"]] == [
        [{"step": -7, "label": "a"}],
        {"template": "Motor", "version": None, "definition": False, "parameters": {"poles": 4}, "metrics": [speed]}]
