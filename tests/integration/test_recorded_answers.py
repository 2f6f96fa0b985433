"""The admin API answers the requests of tests/compat/answers as each recorded release did. Additions are allowed."""

import pathlib
import sys

import pytest
from support.broker import program

RECORDINGS = pathlib.Path(__file__).resolve().parents[1] / "compat/answers"
sys.path.append(str(RECORDINGS))

import answer_forms  # noqa: E402  (the path above is needed first)
import recorded_answers  # noqa: E402

pytestmark = [pytest.mark.release, pytest.mark.as_released]


@pytest.fixture(scope="module", params=sorted(RECORDINGS.glob("*.json.xz")), ids=lambda file: file.name.partition(".")[0])
def recording(request):
    return recorded_answers.load(request.param)


@pytest.mark.parametrize("kind", recorded_answers.SCRIPTS)
def test_the_answers_are_as_recorded(recording, kind):
    if report := recorded_answers.compare(kind, program(), recording):
        pytest.fail(report, pytrace=False)


def test_each_documented_operation_is_asked(recording):
    documented = set(recorded_answers.documented_operations())
    assert documented - set(map(recorded_answers.Operations(documented).of, recording)) == set(), "see tests/compat/answers/README.md"


def test_each_operation_of_the_release_has_succeeded(recording):
    operations = recorded_answers.Operations(recording[recorded_answers.DOCUMENT_REQUEST]["body"])
    assert set(operations.operations) - {operations.of(name) for name, answer in recording.items() if answer["status"] < 300} == set()


@pytest.mark.parametrize(("old", "new", "differs"), [
    ({"a": 1}, {"a": 1, "added": 2}, False), ({"a": 1}, {"a": 1, "known": None}, True), ({"a": None}, {}, True),
    ({"a": None}, {"a": 0}, True), ({"a": 1}, {"a": True}, True), ({"a": 1}, {"a": 1.0}, True), ({"a": [1, 2]}, {"a": [2, 1]}, True),
    ({"events": [1, 2]}, {"events": [2, 1]}, False), ({"events": [1]}, {"events": [1, 2]}, True), ("no queue", "no queue here", True),
    ("there is no parameter 'x'; known: a", "there is no parameter 'x'; known: a, b", False),
    ("there is no parameter 'x'; known: a, b", "there is no parameter 'x'; known: a", True)])
def test_only_additions_are_tolerated(old, new, differs):
    assert any(answer_forms.differences(old, new, {"known"})) == differs
