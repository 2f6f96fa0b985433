"""The configurations and access rules in the documents and tests of a release mean today what they meant to it."""

import json
import pathlib
import re

import pytest
from support.broker import program
from typed_files import Judge, settings_of

pytestmark = pytest.mark.release

RELEASES = [pytest.param("8d1647b", marks=pytest.mark.asan), "25255be", "e8d8298", "1790aa85"]


def recorded(release, kind):
    found = json.loads((pathlib.Path(__file__).resolve().parents[1] / f"compat/typed/{release}.json").read_text())[kind]
    assert len(found) > 20
    return found


@pytest.mark.parametrize("release", RELEASES)
def test_configurations(release):
    changed = {}
    for each in recorded(release, "configurations"):
        today = settings_of(program(), each["text"]) or {}
        # These are defaults now, and defaults of a list's entries are not printed.
        today = {key: "true" for key in each["settings"] if re.fullmatch(r"(connectors|queues)\.\d+\.\w+_qos0", key)} | today
        if differences := {key: (value, today.get(key)) for key, value in each["settings"].items() if today.get(key) != value}:
            changed[each["text"]] = differences
    assert not changed


@pytest.mark.parametrize("release", RELEASES)
def test_access_rules(tmp_path, release):
    with Judge(program(), tmp_path) as judge:
        changed = {each["text"]: (each["decisions"], today) for each in recorded(release, "rules")
                   if (today := judge.decisions(each["text"])) != each["decisions"]}
    # The one correction: an unknown access word is refused, as mosquitto does.
    corrected = [(True, None)] if release == "8d1647b" else []
    assert [("topic plain topic" in text, today) for text, (_, today) in changed.items()] == corrected, changed
