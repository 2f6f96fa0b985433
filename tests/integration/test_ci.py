"""No test drops out of CI unnoticed: .ci/run, the workflow and the marks of the integration tests agree with tests/run.sh."""

import itertools
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import yaml
from support.broker import free_port, program, wait_until
from support.cluster_slots import ClusterSlots
from support.terminal import blocks, chapter

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
PYTEST = (sys.executable, "-m", "pytest")


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_ci_begins_with_the_test_command_of_the_readme():
    [(command, _)] = blocks(chapter(ROOT / "README.md", "Test"))
    calls = re.findall(r"^tests/run\.sh.*\n", (ROOT / ".ci/run").read_text(), re.M)
    assert calls == [command, "tests/run.sh --rest\n"]


def test_the_test_command_of_the_readme_installs_no_server_browser_or_linter(tmp_path):
    (tmp_path / "deploy").mkdir()
    shutil.copytree(ROOT / "tests/support", tmp_path / "tests/support")
    shutil.copy(ROOT / "tests/run.sh", tmp_path / "tests")
    (tmp_path / "deploy/deps.sh").write_text(f'#!/bin/sh\nshift\n"{ROOT}/deploy/deps.sh" list "$@"\nexit 1\n')
    (tmp_path / "deploy/deps.sh").chmod(0o755)
    quick, rest = (set(run(tmp_path / "tests/run.sh", flag).stdout.split()) for flag in ("--quick", "--rest"))
    assert {"g++", "python3-pytest"} < quick < rest
    assert not quick & {"chromium", "postgresql", "influxdb", "maven", "systemd", "etcd-server", "prometheus", "mosquitto"}
    assert not quick & {"clang-tidy-14", "shellcheck", "mypy"}


def test_the_workflows_have_a_job_for_each_lane():
    refused = run(ROOT / "tests/run.sh", "--lane", "slow")
    assert refused.returncode == 2, refused
    matrix = yaml.safe_load((ROOT / ".github/workflows/full.yml").read_text())["jobs"]["test"]["strategy"]["matrix"]
    assert matrix["lane"] == refused.stderr.partition("allowed: ")[2].split()


def test_a_job_ahead_keeps_its_exit_code_and_ends_with_the_run(tmp_path):
    done = run("bash", "-c", f"""set -u; cd {tmp_path}; source {ROOT}/tests/support/ahead.sh .; mkfifo started
        chrt() {{ :; }}  # at idle priority the jobs would starve beside the other tests
        start_ahead first bash -c 'echo said; exit 7'
        start_ahead second bash -c 'sleep 600 & echo $! >started; wait'
        await first; echo $?
        promote "${{ahead[second]}}"; cat started""")
    said, code, sleeper = done.stdout.split()
    assert (said, code) == ("said", "7")
    wait_until(lambda: run("ps", "-o", "stat=", sleeper).stdout[:1] in ("", "Z"), 60, "the job's descendant has ended")


@pytest.fixture
def suite(tmp_path):
    """An empty folder of tests below tests/conftest.py."""
    shutil.copy(ROOT / "tests/conftest.py", tmp_path)
    shutil.copytree(ROOT / "tests/support", tmp_path / "support")
    return tmp_path


def test_the_parts_have_every_test_and_a_sample_has_every_file(suite):
    def selected(*options):
        return set(re.findall(r"test_(\w)\.py::test_it\[(\d)]", run(*PYTEST, "--collect-only", "-q", suite, *options).stdout))

    for name in "abc":
        (suite / f"test_{name}.py").write_text("import pytest\n@pytest.mark.parametrize('n', range(3))\ndef test_it(n): pass\n")
    for options, in_first in (([], 6), (["--split-files"], 5)):
        first, second = (selected(f"--part={part}/2", *options) for part in (1, 2))
        assert len(first) == in_first and sorted([*first, *second]) == list(itertools.product("abc", "012"))
    assert "K from 1 to N" in run(*PYTEST, suite, "--part=3/2").stderr
    assert selected("--sample=2") == set(itertools.product("abc", "02"))


def test_a_cluster_needs_a_free_slot(tmp_path):
    first, second, third = (ClusterSlots(tmp_path, 2) for _ in range(3))
    for worker in (first, first, second):  # a worker's second node takes no second slot
        worker.acquire()
    assert not third.try_acquire()
    first.release()
    assert third.try_acquire()


@pytest.mark.parametrize("patient", [True, pytest.param(False, marks=pytest.mark.default_timers)])
def test_timers_are_patient_unless_they_are_the_subject(patient):
    config = yaml.safe_load(run(program(), "--print-config").stdout)
    assert (config["limits"]["max_loop_lag_ms"], config["cluster"]["evict_after"]) == (("1m", "30s") if patient else ("1s", "3s"))


def test_two_processes_get_no_port_in_common():
    script = f"import sys; sys.path.append('{ROOT}/tests')\nfrom support.broker import free_port\nfor _ in range(100): print(free_port())"
    theirs = set(map(int, run(sys.executable, "-c", script).stdout.split()))
    assert len(theirs | {free_port() for _ in range(100)}) == 200


def test_a_file_that_names_no_build_fails_each_lane(tmp_path):
    shutil.copytree(ROOT / "tests", tmp_path / "tests", ignore=shutil.ignore_patterns("test_*.py", "corpus", "fixtures", "unit"))
    folder = tmp_path / "tests/integration"
    (folder / "test_marked.py").write_text("import pytest\npytestmark = pytest.mark.asan\ndef test_it(): pass\n")
    lane = (*PYTEST, "-m", "asan", "-n", "1", folder)
    assert (done := run(*lane)).returncode == 0, done
    (folder / "test_unmarked.py").write_text("def test_it(): pass\n")
    assert (done := run(*lane)).returncode != 0 and "test_unmarked.py names no build" in done.stdout + done.stderr, done
