"""The configurations and access rules in the documents and tests of 8d1647b mean today what they meant to that release."""

import json
import pathlib

import pytest
from support.broker import program
from typed_files import Judge, settings_of

pytestmark = pytest.mark.asan

RECORDED = json.loads((pathlib.Path(__file__).resolve().parents[1] / "compat/typed/8d1647b.json").read_text())


def test_configurations():
    assert len(RECORDED["configurations"]) > 20
    changed = {}
    for each in RECORDED["configurations"]:
        today = settings_of(program(), each["text"]) or {}
        if differences := {key: (value, today.get(key)) for key, value in each["settings"].items() if today.get(key) != value}:
            changed[each["text"]] = differences
    assert not changed


def test_access_rules(tmp_path):
    assert len(RECORDED["rules"]) > 20
    with Judge(program(), tmp_path) as judge:
        changed = {each["text"]: (each["decisions"], today) for each in RECORDED["rules"]
                   if (today := judge.decisions(each["text"])) != each["decisions"]}
    # The one correction: an unknown access word is refused, as mosquitto does.
    assert [("topic plain topic" in text, today) for text, (_, today) in changed.items()] == [(True, None)], changed
