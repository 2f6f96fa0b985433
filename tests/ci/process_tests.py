#!/usr/bin/env python3
"""Runs the gate's process tests within a budget of time. tests/run.sh calls it.

First comes the core (core.list), which always runs to its end. Then come the test files that have changed since the lane `integration`
last passed, and then the other files, in an order that follows from the committed source. Outside the core no test starts after the
budget is spent, so new tests change which tests run, and not how long that takes. The clock decides no test's result.
"""

import argparse
import collections
import dataclasses
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time
from xml.etree import ElementTree

from changes import ROOT, changed_files, git

LOAD_A_CORE = 3  # these tests wait for clocks and for other programs more than they compute
NO_TEST_SELECTED = 5  # an exit code of pytest
SHORT = "not long and not nightly and not servers"


@dataclasses.dataclass(frozen=True)
class Suite:
    load: int  # of one file, in the unit of LOAD_A_CORE
    marks: str


SUITES = {"tests/integration": Suite(1, SHORT), "tests/helm": Suite(2, SHORT), "tests/cluster": Suite(3, "release")}


@dataclasses.dataclass(frozen=True)
class Job:
    """One process of pytest. The suites cannot share one, since their modules have the same names."""

    part: str  # "core", "changed" or "sample"
    file: str
    tests: tuple[str, ...]  # pytest's arguments

    @property
    def suite(self) -> Suite:
        return SUITES["/".join(self.file.split("/")[:2])]


def plan() -> list[Job]:
    core = collections.defaultdict(list)
    for line in (ROOT / "tests/ci/core.list").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            core[line.partition("::")[0]].append(line)
    files = sorted(path.relative_to(ROOT).as_posix() for folder in SUITES for path in (ROOT / folder).rglob("test_*.py"))
    changed = [name for name in changed_files("integration") or [] if name in files]
    # Documents are no part of the seed: a run before their last edit and the merge's run have the same order.
    random.Random(str(git("ls-tree", "-z", "HEAD", "broker", "cluster", "cmd", "helm", "proto", "storage", "tests"))).shuffle(files)
    return [*(Job("core", file, tuple(tests)) for file, tests in core.items()),
            *(Job("changed", file, (file,)) for file in changed),
            *(Job("sample", file, (file,)) for file in files if file not in changed)]


class Runner:
    """Runs jobs side by side, as many as the machine bears, and collects their results."""

    def __init__(self, folder: pathlib.Path, pytest_arguments: list[str]) -> None:
        self.folder, self.pytest_arguments = folder, pytest_arguments
        self.capacity = LOAD_A_CORE * len(os.sched_getaffinity(0))
        self.running: dict[int, tuple[subprocess.Popen[bytes], Job, pathlib.Path]] = {}
        self.results = ElementTree.Element("testsuites")
        self.passed = True

    def wait_for_room(self, load: int) -> None:
        while sum(job.suite.load for _, job, _ in self.running.values()) + load > self.capacity:
            self.finish(os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT).si_pid)

    def start(self, job: Job, deadline: float) -> None:
        # Each job has its own folder, because pytest removes the older ones of its default place. tests/conftest.py keeps the slots for
        # clusters in their parent.
        own = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        log = own.with_suffix(".log")
        command = [sys.executable, "-m", "pytest", *self.pytest_arguments, f"--basetemp={own}", f"--junitxml={log.with_suffix('.xml')}",
                   "-m", job.suite.marks]
        command += job.tests if job.part == "core" else [f"--deadline={deadline}", *job.tests]
        with log.open("wb") as output:
            process = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        self.running[process.pid] = process, job, log

    def finish(self, pid: int) -> None:
        process, job, log = self.running.pop(pid)
        code = process.wait()
        output = log.read_text(encoding="utf-8", errors="replace").strip()
        if log.with_suffix(".xml").exists():
            self.results.extend(ElementTree.parse(log.with_suffix(".xml")).getroot())
        if code == 0 or (code == NO_TEST_SELECTED and job.part != "core"):
            counts = [line for line in output.splitlines() if not line.startswith("!")][-1]  # "!" marks the line about the deadline
            print(f"{job.part:8}{job.file}: {counts}", flush=True)
        else:
            print(f"{job.part:8}{job.file}: FAILED with exit code {code}\n{output}\n", flush=True)
            self.passed = False


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("seconds", type=float, help="the budget, the core included")
    parser.add_argument("result", type=pathlib.Path, help="the JUnit file to write")
    parser.add_argument("pytest", nargs=argparse.REMAINDER, help="further arguments for pytest")
    arguments = parser.parse_args()
    deadline = time.monotonic() + arguments.seconds
    waiting = collections.deque(plan())
    runner = Runner(pathlib.Path(tempfile.mkdtemp(prefix="skeinmq-gate-")), arguments.pytest)
    while waiting:
        runner.wait_for_room(waiting[0].suite.load)
        if waiting[0].part != "core" and time.monotonic() >= deadline:
            break
        runner.start(waiting.popleft(), deadline)
    runner.wait_for_room(runner.capacity)
    ElementTree.ElementTree(runner.results).write(arguments.result, encoding="utf-8")
    print(f"{len(waiting)} files are left to the full run")
    for job in waiting:
        if job.part == "changed":
            print(f"  changed, but not run: {job.file}")
    if not runner.passed:
        print(f"the files of the failed tests are in {runner.folder}")
        return 1
    shutil.rmtree(runner.folder, ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
