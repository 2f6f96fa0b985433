"""deploy/Dockerfile keeps to what Docker's classic builder can do. .github/workflows/image.yml builds it with that builder."""

import re
import subprocess

import pytest
from chart import ROOT

DOCKERFILE = re.sub(r"^#.*\n|\\\n", "", (ROOT / "deploy" / "Dockerfile").read_text(), flags=re.M)


@pytest.mark.parametrize("given, platform", [({}, "linux"), ({"BUILDPLATFORM": "linux/arm64"}, "linux/arm64")], ids=["classic", "buildkit"])
def test_each_builder_compiles_on_its_own_platform(given, platform):
    """Only BuildKit sets BUILDPLATFORM. The classic builder refuses an empty platform, and completes `linux` with its architecture."""
    (word,) = re.findall(r"^FROM --platform=(\S+)", DOCKERFILE, re.M)
    assert re.fullmatch(r"\$\w+", word), "buildah 1.28 refuses a default without an architecture in FROM"
    defaults = re.findall(r"^ARG (\w+=\S+)", DOCKERFILE.split("\nFROM ")[0], re.M)
    assert subprocess.check_output(["/bin/sh", "-c", "; ".join([*defaults, f"printf %s {word}"])], env=given).decode() == platform
    assert not re.search(r"^ARG (BUILD|TARGET)(PLATFORM|ARCH)=", DOCKERFILE, re.M), "a default would replace BuildKit's value"


def test_the_image_needs_every_stage():
    """The classic builder runs unused stages, too."""
    *stages, image = re.split(r"^FROM ", DOCKERFILE, flags=re.M)[1:]
    assert {stage.splitlines()[0].split()[-1] for stage in stages} == set(re.findall(r"--from=(\S+)", image))


def test_no_instruction_needs_buildkit():
    flags = {flag for flags in re.findall(r"^(?:RUN|COPY|ADD)((?: +--\S+)+)", DOCKERFILE, re.M) for flag in re.findall(r"--(\w+)", flags)}
    assert flags <= {"from", "chown"}
    assert "<<" not in DOCKERFILE
