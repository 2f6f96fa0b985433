"""The gate keeps to its budget and its order, and the full run goes on where it stopped. Each test has a small repository of its own."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
IDENTITY = {f"GIT_{who}_{what}": "test@example.org" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")}
PASSING = "def test_it(): pass\n"
# Each lane notes that it ran. $FAILING names one that fails, and $INTERRUPTED one during which the run is ended.
LANES = """#!/bin/sh
echo "$2 $(cat "$(dirname "$0")/../source")" >>"$RAN"
[ "$2" != "$INTERRUPTED" ] || kill -TERM 0
[ "$2" != "$FAILING" ]
"""


class Repository:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / "tests/ci", root / "tests/ci")
        shutil.copytree(ROOT / "tests/support", root / "tests/support")
        for name in ("tests/conftest.py", ".gitignore"):
            shutil.copy(ROOT / name, root / name)
        self.write("tests/run.sh", LANES).chmod(0o755)
        self.write("tests/ci/core.list", "# a comment\n\ntests/integration/test_core.py::test_it\n")
        for name in ("core", *"abcd"):
            self.write(f"tests/integration/test_{name}.py", PASSING)
        self.run("git", "init", "-q")
        self.write(".ci/last-full-run", self.commit("first") + "\n")
        self.head = self.commit("second")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        return self.root / name

    def run(self, *command, **variables):
        environment = {**os.environ, **IDENTITY, "GIT_CONFIG_GLOBAL": "/dev/null", "TMPDIR": str(self.root.parent), **variables}
        return subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True, start_new_session=True, timeout=300)

    def commit(self, source):
        self.write("source", source)
        self.run("git", "add", ".")
        self.run("git", "commit", "-q", "-m", source)
        return self.run("git", "rev-parse", "HEAD").stdout.strip()

    def plan(self):
        script = "import sys; sys.path.append('tests/ci'); import process_tests as p; [print(job.part, job.file) for job in p.plan()]"
        return re.findall(r"(\w+) tests/integration/test_(\w+)\.py", self.run(sys.executable, "-c", script).stdout)

    def gate(self, seconds):
        """Its exit code, and the tests that have run."""
        result = self.root.parent / "gate.xml"
        done = self.run(sys.executable, "tests/ci/process_tests.py", str(seconds), result, "-q")
        return done.returncode, sorted(re.findall(r'<testcase classname="[\w.]*test_(\w+)" name="test_(\w+)"', result.read_text()))

    def full_run(self, **variables):
        """Whether it has passed, what has run, and the recorded commit."""
        ran = self.root.parent / "ran"
        ran.write_text("")
        done = self.run("tests/ci/full_run.sh", "one", "two", "three", RAN=str(ran), **variables)
        return done.returncode == 0, ran.read_text().splitlines(), (self.root / ".ci/last-full-run").read_text().split()[0]


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path / "repository")


def test_the_core_comes_first_and_then_the_latest_change(repository):
    for name in "cb":
        repository.write(f"tests/integration/test_{name}.py", PASSING + "\n")
        repository.commit(name)
    (repository.root / "tests/integration/test_d.py").unlink()
    repository.write("tests/integration/test_new.py", PASSING)
    plan = repository.plan()
    assert plan[:4] == [("core", "core"), ("changed", "new"), ("changed", "b"), ("changed", "c")]
    assert sorted(plan[4:]) == [("sample", "a"), ("sample", "core")]


def test_the_sample_follows_from_the_source_and_needs_no_history(repository):
    for number in range(20):
        repository.write(f"tests/integration/test_{number}.py", PASSING)
    repository.write(".ci/last-full-run", "0" * 40)
    repository.commit("many")
    first = repository.plan()
    assert [part for part, _ in first] == ["core"] + ["sample"] * 25
    repository.write("README.md", "words")
    repository.commit("a document")
    assert repository.plan() == first
    repository.write("broker/new.cc", "")
    repository.commit("code")
    assert repository.plan() != first


def test_only_the_core_runs_when_the_budget_is_spent(repository):
    repository.write("tests/integration/test_new.py", "import pytest\n@pytest.mark.parametrize('n', range(200))\ndef test_it(n): 1 / 0\n")
    assert repository.gate(0) == (0, [("core", "it")])


@pytest.mark.parametrize("first, code", [("pass", 0), ("1 / 0", 1)])
def test_a_file_stops_at_the_deadline_and_keeps_its_failures(repository, first, code):
    spend = "    request.config.option.deadline = 0\n"
    repository.write("tests/integration/test_a.py", f"def test_first(request):\n{spend}    {first}\ndef test_second(): 1 / 0\n")
    repository.write("tests/integration/test_b.py", "import pytest\n@pytest.mark.long\ndef test_it(): 1 / 0\n")
    assert repository.gate(3600) == (code, [("a", "first"), ("c", "it"), ("core", "it"), ("core", "it"), ("d", "it")])


@pytest.mark.parametrize("text", ["def test_renamed(): pass\n", "import pytest\n@pytest.mark.long\n" + PASSING, "import nothing\n"])
def test_a_test_of_the_core_that_does_not_run_fails_the_gate(repository, text):
    repository.write("tests/integration/test_core.py", text)
    assert repository.gate(0)[0] == 1


def test_a_failed_test_keeps_its_files(repository, tmp_path):
    repository.write("tests/integration/test_core.py", "def test_it(tmp_path):\n    (tmp_path / 'evidence').touch()\n    1 / 0\n")
    for number in range(8):
        repository.write(f"tests/integration/test_{number}.py", "def test_it(tmp_path): pass\n")
    assert repository.gate(3600)[0] == 1
    assert list(tmp_path.glob("skeinmq-gate-*/**/evidence"))


def test_the_full_run_refuses_a_shallow_clone(repository):
    repository.write(".git/shallow", repository.head + "\n")
    assert repository.full_run()[:2] == (False, [])


def test_the_full_run_tests_and_records_the_last_commit(repository):
    repository.write("source", "not committed")
    for _ in range(2):
        assert repository.full_run() == (True, ["one second", "two second", "three second"], repository.head)


def test_the_full_run_goes_on_after_an_interruption(repository):
    passed, ran, recorded = repository.full_run(INTERRUPTED="two")
    assert not passed and ran == ["one second", "two second"] and recorded != repository.head
    shutil.rmtree(repository.root / "build")
    assert repository.full_run() == (True, ["two second", "three second"], repository.head)


def test_the_full_run_goes_on_in_another_clone(repository, tmp_path):
    repository.full_run(FAILING="two")
    repository.commit("fixed")
    repository.run("git", "clone", "-q", ".", tmp_path / "elsewhere/clone")
    started = repository.head
    repository.root = tmp_path / "elsewhere/clone"
    assert repository.full_run() == (True, ["two fixed"], started)
    assert (repository.root / ".ci/last-full-run").read_text() == started + "\n"


def test_after_a_fix_the_failed_lane_runs_again_and_the_older_commit_is_recorded(repository):
    passed, ran, recorded = repository.full_run(FAILING="two")
    assert not passed and len(ran) == 3 and recorded != repository.head
    repository.commit("fixed")
    assert repository.full_run() == (True, ["two fixed"], repository.head)


def test_a_lane_that_passed_on_another_branch_runs_again(repository):
    repository.commit("abandoned")
    repository.full_run(FAILING="three")
    record = (repository.root / ".ci/last-full-run").read_text()
    repository.run("git", "reset", "--hard", repository.head)
    repository.write(".ci/last-full-run", record)
    assert repository.full_run() == (True, ["one second", "two second", "three second"], repository.head)


def test_changes_count_from_the_commit_on_which_the_lane_has_passed(repository):
    def changes(lane):
        return set(repository.run(sys.executable, "tests/ci/changes.py", lane).stdout.split()) - {".ci/last-full-run", "source"}

    repository.write("before.cc", "")
    repository.commit("before")
    repository.full_run(FAILING="two")
    repository.write("after.cc", "")
    repository.commit("after")
    assert changes("one") == {"after.cc"}
    assert changes("two") == {"before.cc", "after.cc"}
