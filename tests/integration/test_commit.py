"""The programs name the commit that they were built from; .cmake/commit.cmake finds it in a checkout and in an archive."""

import pathlib
import re
import shutil
import subprocess

import pytest
from mqtt_client import DEADLINE
from support.broker import program, wait_until
from support.metrics import Scrape

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
STAMP = ".cmake/archived-commit.txt"
GIVEN = "0123456789abcdef0123456789abcdef01234567"


def output_of(*command):
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout.strip()


def git(folder, *arguments):
    return output_of("git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false",
                     *arguments)


@pytest.fixture
def checkout(tmp_path):
    folder = tmp_path / "checkout"
    (folder / ".cmake").mkdir(parents=True)
    shutil.copy(ROOT / ".gitattributes", folder)
    # This tree may be from an archive itself.
    (folder / STAMP).write_text(re.sub(r"^[0-9a-f]{40}$", "$Format:%H$", (ROOT / STAMP).read_text()))
    (folder / "source.cc").write_text("first")
    git(folder, "init")
    git(folder, "add", ".")
    git(folder, "commit", "-m", "first")
    return folder


@pytest.fixture
def commit_of(tmp_path):
    def find(folder, revision=""):
        output_of("cmake", f"-DROOT={folder}", f"-DREVISION={revision}", f"-DOUTPUT={tmp_path}/commit.cc",
                  "-P", ROOT / ".cmake/commit.cmake")
        return re.search(r'return "(.*)";', (tmp_path / "commit.cc").read_text())[1]
    return find


def head(folder):
    return git(folder, "rev-parse", "HEAD")[:7]


def test_a_checkout_is_marked_while_a_tracked_file_differs(checkout, commit_of):
    (checkout / "notes").write_text("not tracked")
    assert commit_of(checkout, GIVEN) == head(checkout)
    (checkout / "source.cc").write_text("second")
    assert commit_of(checkout) == head(checkout) + "-modified"
    git(checkout, "commit", "-am", "second")
    assert commit_of(checkout) == head(checkout)


def test_the_source_is_not_written_again_for_the_same_commit(checkout, commit_of, tmp_path):
    commit_of(checkout)
    written = (tmp_path / "commit.cc").stat().st_mtime_ns
    commit_of(checkout)
    assert (tmp_path / "commit.cc").stat().st_mtime_ns == written


def test_an_archive_names_its_commit(checkout, commit_of, tmp_path):
    git(checkout, "archive", "--output", tmp_path / "source.tar", "HEAD")
    shutil.unpack_archive(tmp_path / "source.tar", tmp_path / "unpacked")
    assert commit_of(tmp_path / "unpacked") == head(checkout)


def test_what_docker_copies_names_its_commit(checkout, commit_of):
    commit = head(checkout)
    for line in (ROOT / ".dockerignore").read_text().splitlines():
        left_out = checkout / line
        if left_out.is_dir():
            shutil.rmtree(left_out)
        left_out.unlink(missing_ok=True)
    assert commit_of(checkout) == commit


def test_a_plain_copy_does_not_take_the_commit_of_a_repository_around_it(checkout, commit_of):
    copy = checkout / "copy"
    shutil.copytree(checkout / ".cmake", copy / ".cmake")
    assert commit_of(copy) == commit_of(copy, 'no "hash"') == "unknown"
    assert commit_of(copy, GIVEN) == GIVEN[:7]


def test_both_programs_the_log_and_the_metric_name_one_commit(broker):
    said = re.fullmatch(r"skeinmqd (\d+\.\d+\.\d+) \(commit ([0-9a-f]{7}(?:-modified)?|unknown)\)", output_of(program(), "--version"))
    assert said
    version, commit = said.groups()
    assert commit != "unknown" or not (ROOT / ".git").exists()
    assert output_of(program().replace("skeinmqd", "skeinmqctl"), "--version") == f"skeinmqctl {version} (commit {commit})"
    wait_until(lambda: f"broker.starting version={version} commit={commit} " in broker.log(), DEADLINE, "the log names the commit")
    assert Scrape(broker)("skeinmq_build_info", version=version, commit=commit) == 1
