"""No test drops out of CI unnoticed: .ci/run, the workflow and the marks of the integration tests agree with tests/run.sh."""

import pathlib
import re
import shutil
import subprocess
import sys

import pytest
import yaml
from support.terminal import blocks, chapter

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]


def run(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_ci_begins_with_the_test_command_of_the_readme():
    [(command, _)] = blocks(chapter(ROOT / "README.md", "Test"))
    calls = re.findall(r"^tests/run\.sh.*\n", (ROOT / ".ci/run").read_text(), re.M)
    assert calls == [command, "tests/run.sh --rest\n"]


def test_the_test_command_of_the_readme_installs_no_server_or_browser(tmp_path):
    for folder in ("tests", "deploy"):
        (tmp_path / folder).mkdir()
    shutil.copy(ROOT / "tests/run.sh", tmp_path / "tests")
    (tmp_path / "deploy/deps.sh").write_text(f'#!/bin/sh\nshift\n"{ROOT}/deploy/deps.sh" list "$@"\nexit 1\n')
    (tmp_path / "deploy/deps.sh").chmod(0o755)
    quick, rest = (set(run(tmp_path / "tests/run.sh", flag).stdout.split()) for flag in ("--quick", "--rest"))
    assert {"g++", "python3-pytest"} < quick < rest
    assert not quick & {"chromium", "postgresql", "influxdb", "maven", "systemd", "etcd-server", "prometheus", "mosquitto"}


def test_the_workflow_has_a_job_for_each_lane():
    refused = run(ROOT / "tests/run.sh", "--lane", "slow")
    assert refused.returncode == 2, refused
    job = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())["jobs"]["test"]
    assert job["strategy"]["matrix"]["lane"] == refused.stderr.partition("allowed: ")[2].split()


def test_a_file_that_names_no_build_fails_each_lane(tmp_path):
    shutil.copytree(ROOT / "tests", tmp_path / "tests", ignore=shutil.ignore_patterns("test_*.py", "corpus", "fixtures", "unit"))
    folder = tmp_path / "tests/integration"
    (folder / "test_marked.py").write_text("import pytest\npytestmark = pytest.mark.asan\ndef test_it(): pass\n")
    lane = (sys.executable, "-m", "pytest", "-m", "asan", "-n", "1", folder)
    assert (done := run(*lane)).returncode == 0, done
    (folder / "test_unmarked.py").write_text("def test_it(): pass\n")
    assert (done := run(*lane)).returncode != 0 and "no build would run test_unmarked.py" in done.stdout + done.stderr, done
