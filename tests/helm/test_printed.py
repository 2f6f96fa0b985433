"""The commands that the notes and docs/kubernetes.md print, and the values that the page shows, work on an installed release."""

import pathlib
import re
import shlex
from collections.abc import Iterator

import pytest
import yaml
from chart import CHART, PROGRAMS, ROOT, render
from installed import Installed

PAGE = (ROOT / "docs/kubernetes.md").read_text()


@pytest.fixture(params=PROGRAMS)
def release(request: pytest.FixtureRequest) -> Iterator[Installed]:
    made = Installed(request.param)
    yield made
    made.api.stop()


def run_upgrades(release: Installed, text: str) -> int:
    """Runs the text's commands that set a value, and returns their number."""
    commands = re.findall(r"^ *helm (?:-n iot )?upgrade mq \S+ (.*--set .*)$", text.replace("\\\n", ""), re.M)
    for command in commands:
        words = [word for word in shlex.split(command) if word != "--wait"]
        release.helm("upgrade", "mq", CHART, "--no-hooks", "--disable-openapi-validation", *words)
    return len(commands)


def test_the_commands_work_after_a_value_was_removed(release: Installed, tmp_path: pathlib.Path) -> None:
    (tmp_path / "values.yaml").write_text("affinity: {podAntiAffinity: {}}")
    notes = release.helm("install", "mq", CHART, "--no-hooks", "--disable-openapi-validation", "-f", tmp_path / "values.yaml",
                         "--set=affinity=null")
    assert run_upgrades(release, notes) == 1
    assert release.objects["StatefulSet", "mq-skeinmq"]["spec"]["replicas"] == 5
    assert run_upgrades(release, PAGE) == 3


def test_the_notes_suggest_no_more_pods_than_the_chart_accepts(release: Installed) -> None:
    assert run_upgrades(release, release.deploy("cluster.maxReplicas=4")) == 1


def test_no_values_of_the_page_lock_out_the_generated_user(tmp_path: pathlib.Path) -> None:
    blocks = [block for block in re.findall(r"```yaml\n(.*?)```", PAGE, re.S) if "rules:" in block]
    assert blocks
    for number, block in enumerate(blocks):
        (values := tmp_path / f"{number}.yaml").write_text(block)
        rules = yaml.safe_load(render("-f", str(values))["ConfigMap", "mq-skeinmq-access"]["data"]["acl.yaml"])
        assert {"allow": "all", "users": ["skeinmq"], "topics": ["#"]} in rules["rules"]
