"""Programs, package, image and chart have one version."""

import re
import subprocess

import yaml
from chart import CHART, ROOT, VERSION
from support.broker import program


def test_everything_names_the_version_of_the_project() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    named = {"chart": chart["version"], "the chart's image": chart["appVersion"],
             "image": re.findall(r"^ARG VERSION=(\S+)", (ROOT / "deploy/Dockerfile").read_text(), re.M)[0],
             "changelog": re.findall(r"^## (\d\S+)", (ROOT / "CHANGELOG.md").read_text(), re.M)[0],
             "program": subprocess.check_output([program(), "--version"], text=True).split()[1]}
    assert named == dict.fromkeys(named, VERSION)
    assert VERSION != "0.1.0", "all earlier releases have that version"


def test_the_commands_of_the_manual_name_that_version() -> None:
    pages = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *ROOT.glob("docs/**/*.md")]
    for page in pages:
        named = re.findall(r"(?:skeinmq[:-]|image\.tag=|release\.sh |--version )(\d+\.\d+\.\d+)", page.read_text())
        assert set(named) <= {VERSION}, page
