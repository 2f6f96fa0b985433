"""deploy/release.sh, as far as it compiles nothing: notes, source and chart, what it refuses, and what it would push."""

import os
import re
import shutil
import subprocess
import tarfile

import pytest
from chart import CHART, ROOT, VERSION, helm, with_both

PARTS = "notes,source,chart"
COMMITTED = {"GIT_AUTHOR_DATE": "2026-01-02T03:04:05Z", "GIT_COMMITTER_DATE": "2026-01-02T03:04:05Z", "GIT_CONFIG_GLOBAL": "/dev/null",
             **{f"GIT_{who}_{what}": "ann@example.org" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")}}


def repository(folder, changelog=lambda text: text):
    """What the script reads, committed anew."""
    (folder / "deploy").mkdir(parents=True)
    shutil.copy(ROOT / "deploy" / "release.sh", folder / "deploy")
    shutil.copy(ROOT / "CMakeLists.txt", folder)
    shutil.copytree(CHART, folder / "helm" / "skeinmq")
    (folder / "CHANGELOG.md").write_text(changelog((ROOT / "CHANGELOG.md").read_text()))
    (folder / ".gitignore").write_text("/build/\n*.pyc\n")
    for command in (["init", "-q"], ["add", "."], ["commit", "-q", "-m", "all"]):
        subprocess.run(["git", *command], cwd=folder, env={**os.environ, **COMMITTED}, check=True)
    return folder


def release(folder, *arguments):
    return subprocess.run([folder / "deploy" / "release.sh", *arguments], capture_output=True, text=True, timeout=60, check=False)


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    """The folder of the files, and what was said."""
    folder = repository(tmp_path_factory.mktemp("release") / "here")
    done = release(folder, VERSION, "--only", PARTS)
    assert done.returncode == 0, done.stderr
    return folder / "build" / "dist", done.stdout


def test_one_commit_gives_the_same_files(built, tmp_path):
    umask = os.umask(0o077)
    try:
        again = repository(tmp_path / "elsewhere")
        (again / "helm" / "skeinmq" / "left-over.pyc").write_text("nobody committed this")
        assert release(again, VERSION, "--only", PARTS).returncode == 0
    finally:
        os.umask(umask)
    sums = (built[0] / "SHA256SUMS").read_text()
    assert sums == (again / "build" / "dist" / "SHA256SUMS").read_text()
    assert sorted(line.split()[1] for line in sums.splitlines()) == [
        "release-notes.md", f"skeinmq-{VERSION}-source.tar.gz", f"skeinmq-chart-{VERSION}.tgz"]
    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=built[0], check=True)


def test_the_notes_are_the_versions_part_of_the_changelog(tmp_path):
    folder = repository(tmp_path / "here", lambda text: f"# Changelog\n\n## {VERSION} (2026-01-02)\n\n- New.\n\n## 0.0.1\n\n- Old.\n")
    assert release(folder, VERSION, "--only", "notes").returncode == 0
    assert (folder / "build" / "dist" / "release-notes.md").read_text().strip() == "- New."


@with_both
def test_the_chart_is_what_helm_packs(program, built, tmp_path):
    (ours,) = built[0].glob("skeinmq-chart-*.tgz")
    helm(program, "package", CHART, "--destination", tmp_path)
    (helms,) = tmp_path.glob("*.tgz")
    files = []
    for path in (ours, helms):
        with tarfile.open(path) as archive:
            files.append({each.name: archive.extractfile(each).read() for each in archive if each.isfile()})
    # Helm writes Chart.yaml in its own way.
    assert all(f"version: {VERSION}" in each.pop("skeinmq/Chart.yaml").decode() for each in files)
    assert files[0] == files[1]
    assert f"image: skeinmq:{VERSION}" in helm(program, "template", "mq", ours)


def test_the_pushed_chart_finds_the_pushed_image(tmp_path, monkeypatch):
    folder = repository(tmp_path / "here", lambda text: f"## {VERSION} (2026-01-02)\n")
    (tmp_path / "helm").symlink_to("/bin/true")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert release(folder, VERSION, "--only", "chart", "--push", "registry.example:5000/iot").returncode == 0
    (chart,) = folder.glob("build/dist/*.tgz")
    assert f"image: registry.example:5000/iot/skeinmq:{VERSION}" in helm("helm4", "template", "mq", chart)
    assert f"image: mirror/skeinmq:{VERSION}" in helm("helm4", "template", "mq", chart, "--set", "global.imageRegistry=mirror")
    with tarfile.open(chart) as archive:
        assert len({each.mtime for each in archive}) == 1


def test_it_says_what_it_would_push(built):
    assert f"oci://REGISTRY/charts/skeinmq:{VERSION}" in built[1] and "for amd64" not in built[1], "no image was built"


@pytest.mark.parametrize("file", ["CMakeLists.txt", "helm/skeinmq/Chart.yaml", "CHANGELOG.md"])
def test_a_version_that_a_file_does_not_name_is_refused(file, tmp_path):
    folder = repository(tmp_path / "here")
    for name in ("CMakeLists.txt", "helm/skeinmq/Chart.yaml", "CHANGELOG.md"):
        path = folder / name
        path.write_text(path.read_text().replace(VERSION, VERSION if name == file else "9.9.9"))
    done = release(folder, "9.9.9", "--only", "notes")
    assert done.returncode == 1 and f"{file} names version {VERSION}, not 9.9.9" in done.stderr
    assert not (folder / "build").exists()


def test_what_is_not_committed_is_refused(tmp_path):
    folder = repository(tmp_path / "here")
    (folder / "new.cc").touch()
    done = release(folder, VERSION, "--only", "notes")
    assert done.returncode == 1 and "new.cc" in done.stderr


def test_an_unreleased_version_is_not_pushed(tmp_path):
    folder = repository(tmp_path / "here", lambda text: f"## {VERSION} (unreleased)\n")
    done = release(folder, VERSION, "--only", "notes", "--push", "registry.example")
    assert done.returncode == 1 and "unreleased" in done.stderr


def test_on_loopback_it_is_rehearsed_without_tls(tmp_path, monkeypatch):
    folder = repository(tmp_path / "here", lambda text: f"## {VERSION} (unreleased)\n")
    (tmp_path / "helm").write_text(f'#!/bin/sh\necho "$@" >{tmp_path}/asked\n')
    (tmp_path / "helm").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert release(folder, VERSION, "--only", "chart", "--push", "127.0.0.1:5000/iot").returncode == 0
    assert "--plain-http" in (tmp_path / "asked").read_text()
    assert "unreleased" in release(folder, VERSION, "--only", "chart", "--push", "localhost.example/iot").stderr


def test_another_user_can_read_what_was_signed(tmp_path, monkeypatch):
    """The workflow signs as root, and publishes as the runner's user. cosign gives its bundle the mode 0600."""
    folder = repository(tmp_path / "here")
    for name, script in {"helm": "", "oras": "", "cosign": '[ "$1" != sign-blob ] || install -m 600 /dev/null "$4"'}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    done = release(folder, VERSION, "--only", PARTS, "--push", "127.0.0.1:5000/iot", "--sign", "keyless")
    assert done.returncode == 0, done.stderr
    modes = {file.name: file.stat().st_mode & 0o777 for file in (folder / "build/dist").iterdir()}
    assert "SHA256SUMS.sigstore.json" in modes and modes == dict.fromkeys(modes, 0o644)


@pytest.mark.parametrize("known, flag", [("--timestamp", "--timestamp"), ("--timestamp --rewrite-timestamp", "--source-date-epoch")])
def test_buildah_gets_the_time_of_the_commit_in_one_way(tmp_path, monkeypatch, known, flag):
    folder = repository(tmp_path / "here")
    (tmp_path / "buildah").write_text(f'#!/bin/sh\n[ "$2" != --help ] || exec echo {known}\necho "$* env=$SOURCE_DATE_EPOCH"\nexit 1\n')
    (tmp_path / "buildah").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    said = release(folder, VERSION, "--only", "images").stderr
    assert re.findall(r"(--timestamp|--source-date-epoch) 1767323045", said) == [flag] and " env=\n" in said, said


def test_programs_that_were_built_here_are_only_rehearsed(tmp_path):
    folder = repository(tmp_path / "here", lambda text: f"## {VERSION} (2026-01-02)\n")
    assert "only to a registry on loopback" in release(folder, VERSION, "--built", tmp_path, "--push", "registry.example").stderr
    assert "cmake --build" in release(folder, VERSION, "--built", tmp_path).stderr
    assert "--sign needs --push" in release(folder, VERSION, "--sign", "keyless").stderr


@pytest.mark.parametrize("arguments", [[], ["one"], [VERSION, "--only"], [VERSION, "--only", "cake"], [VERSION, "--push"], [VERSION, "x"]])
def test_wrong_arguments(arguments):
    done = release(ROOT, *arguments)
    assert done.returncode in (1, 2) and done.stderr and not done.stdout
