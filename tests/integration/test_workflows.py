"""Each job of .github/workflows installs and fetches what its steps need. A developer's machine has all of it, and so hides a gap."""

import pathlib
import re
import shutil
import subprocess
from collections.abc import Callable

import pytest
import yaml

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
JOBS = {f"{file.stem}/{name}": job for file in sorted((ROOT / ".github/workflows").glob("*.yml"))
        for name, job in yaml.safe_load(file.read_text())["jobs"].items() if "steps" in job}
# What a step or a script calls, and the packages of that.
NEEDS = {
    r"\bmvn ": {"maven"}, r"\bcurl ": {"curl"}, r"\bmosquitto_[ps]ub ": {"mosquitto-clients"}, r"\bbuildah ": {"buildah"},
    r"\bcosign ": {"cosign"}, r"\boras ": {"oras"}, r"\bcpack ": {"cmake", "dpkg-dev", "file", "help2man"},
    r" -m venv ": {"python3-venv"}, r"pytest .*tests/integration": {"python3-pytest", "python3-yaml", "haproxy", "postgresql"}}
# Scripts that install their own groups of deploy/deps.sh.
INSTALLS = {r"tests/run\.sh --quick": "build quick", r"tests/run\.sh (?!--quick)|\.ci/run": "build test",
            r"deploy/quickstart\.sh": "build demo"}
OF_THE_RUNNER = {"curl", "buildah"}  # outside a container

Lister = Callable[[str], set[str]]


@pytest.fixture(scope="module")
def packages_of(tmp_path_factory: pytest.TempPathFactory) -> Lister:
    """As on a bare system: deps.sh leaves out what the PATH has."""
    path = tmp_path_factory.mktemp("bin")
    for name in ("bash", "sort", "tr"):
        (path / name).symlink_to(shutil.which(name))
    command = [ROOT / "deploy/deps.sh", "list"]
    return lambda groups: set(subprocess.check_output([*command, *groups.split()], env={"PATH": path}, text=True).split())


def lacking(job: dict, packages_of: Lister) -> set[str]:
    installed, absent = set() if "container" in job else set(OF_THE_RUNNER), set()
    for step in job["steps"]:
        installed |= set(re.findall(r"setup-(\w+)@", step.get("uses", "")) + re.findall(r"/(\w+)-installer@", step.get("uses", "")))
        for line in step.get("run", "").splitlines():
            installed |= set(line.split()) if "apt-get install" in line else set()
            own = [groups for pattern, groups in INSTALLS.items() if re.search(pattern, line)]
            for groups in own + re.findall(r"deploy/deps\.sh install ([\w ]+)", line):
                installed |= packages_of(groups)
            scripts = [] if own else re.findall(r"(?:deploy|tests)/[\w/-]+(?<!deps)\.sh", line)
            # Without comments, and without the commands that a script only prints.
            texts = [re.sub(r"(?ms)^ *#.*?$|^ *cat <<(\w+).*?^\1$", "", (ROOT / script).read_text()) for script in scripts]
            for pattern, packages in NEEDS.items():
                absent |= packages - installed if any(re.search(pattern, text) for text in [line, *texts]) else set()
    return absent


@pytest.mark.parametrize("name", JOBS)
def test_a_job_installs_each_program_before_it_calls_it(name: str, packages_of: Lister) -> None:
    assert lacking(JOBS[name], packages_of) == set()


def test_a_program_that_comes_too_late_is_noticed(packages_of: Lister) -> None:
    steps = [{"run": "tests/run.sh --quick"}, {"run": "tests/integration/kafka/setup.sh"}, {"run": "deploy/deps.sh install test"}]
    assert lacking({"container": "debian", "steps": steps}, packages_of) == {"maven"}
    assert lacking({"container": "debian", "steps": steps[::-1]}, packages_of) == set()


def test_both_runs_have_the_history_and_only_the_full_run_reads_a_release_from_it() -> None:
    with_history = [name for name, job in JOBS.items() if any(step.get("with", {}).get("fetch-depth") == 0 for step in job["steps"])]
    assert with_history == ["ci/test", "full/test"]
    for folder in ("conformance", "integration", "cluster", "helm", "lint"):
        for file in (ROOT / "tests" / folder).glob("*.py"):
            text = file.read_text()
            if re.search(r'\["git",.*"[0-9a-f]{7,8}\b', text):
                assert re.search(r"^pytestmark = pytest\.mark\.(servers|nightly)$", text, re.M), f"{file} reads an earlier commit"


def test_the_lanes_that_need_micromamba_get_it() -> None:
    nightly = (ROOT / "tests/run.sh").read_text().partition("run_long_lane() {")[2].partition("\n}")[0]
    lanes = re.split(r"^    (\S+)\)", nightly, flags=re.M)[1:]
    needing = {name for name, commands in zip(lanes[::2], lanes[1::2]) if "has_micromamba" in commands}
    (step,) = [step for step in JOBS["full/test"]["steps"] if "setup-micromamba" in step.get("uses", "")]
    assert needing and set(re.findall(r"matrix\.lane == '([\w-]+)'", step["if"])) == needing


def test_the_full_run_follows_each_merge_and_precedes_a_release() -> None:
    full, release = (yaml.safe_load((ROOT / f".github/workflows/{name}.yml").read_text()) for name in ("full", "release"))
    assert full[True]["push"] == {"branches": ["main"]}  # YAML reads the key `on` as a boolean
    assert "./.github/workflows/full.yml" in [release["jobs"][name]["uses"] for name in release["jobs"]["publish"]["needs"]]
