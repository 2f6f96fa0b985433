"""The format `sparkplug` and the recipes of docs/payload-formats.md, with payloads that pysparkplug has written."""

import base64
import json

import pytest
import sparkplug_payloads
from admin_document import api
from connectors import Site, blocks_of
from definitions import apply, wait_for_catalog
from formatted import db, definitions_of, postgres, target_of  # noqa: F401  (fixtures)
from sparkplug_payloads import TIME_MS, VALUES

pytestmark = pytest.mark.asan

PAGE = "payload-formats.md#Sparkplug B"
PAYLOADS = sparkplug_payloads.load()
FORMAT, RECIPE, ALARM = (definitions_of(PAGE, number) for number in range(3))


@pytest.fixture
def site(tmp_path, db):  # noqa: F811
    db.ask(blocks_of(PAGE, "sql")[0].replace("TO skeinmq", f"TO {db.user}"))
    with Site(tmp_path, targets=[target_of(db)]) as running:
        wait_for_catalog(running.running)
        for document in (FORMAT, RECIPE, ALARM):
            assert apply(running.running, document)["warnings"] == []
        yield running


def publish(client, name, device="press"):
    client.publish(f"spBv1.0/plant/{'DBIRTH' if 'birth' in name else 'DDATA'}/edge-1/{device}", PAYLOADS[name])


def test_all_types_reach_postgres_exactly(site, db):  # noqa: F811
    site.guest().publish("spBv1.0/plant/NBIRTH/edge-1", PAYLOADS["all types"])
    site.wait("sparkplug", sent=1)
    assert db.ask("SELECT name, type, value FROM metrics ORDER BY position") == [(kind, kind, value) for kind, value in VALUES.items()]
    assert db.ask("SELECT DISTINCT source, extract(epoch FROM time) * 1000 FROM metrics") == [("spBv1.0/plant/edge-1", TIME_MS)]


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
