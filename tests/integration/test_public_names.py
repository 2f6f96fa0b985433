"""No name of the last release goes unnoticed, and no default changes unless "Changed defaults" in the changelog says so.

Its list is in tests/compat/names, whose README.md says what to do when a test here fails.
"""

import json
import pathlib
import re
import subprocess
import sys

import pytest
from support.broker import program

ROOT = pathlib.Path(__file__).resolve().parents[2]
LISTS = ROOT / "tests/compat/names"
sys.path.append(str(LISTS))

import public_names  # noqa: E402  (the path above is needed first)

CHANGES = "CHANGELOG.md"
RELEASES = {file.stem: json.loads(file.read_text()) for file in sorted(LISTS.glob("*.json"))}
KINDS = sorted({kind for release in RELEASES.values() for kind in release["names"]})
REMOVED = set((LISTS / "removed.txt").read_text().splitlines())
# A new key in these sections may refuse what a release allowed.
RESTRICTING = ("limits.", "security.")

pytestmark = [pytest.mark.release, pytest.mark.as_released, pytest.mark.default_timers]  # a sanitizer's build has no skeinmq-bench


@pytest.fixture(scope="module")
def today():
    folder = pathlib.Path(program()).resolve().parent
    return public_names.collect(ROOT, folder.parent if folder.name == "skeinmqd" else folder)


@pytest.fixture(scope="module")
def upgrading():
    """The table rows, list items and paragraphs of the section "Changed defaults"."""
    section = (ROOT / CHANGES).read_text().partition("\n### Changed defaults\n")[2].partition("\n#")[0]
    return re.split(r"\n(?=[-|\n])", section)


def is_told(upgrading, *words):
    """One entry has all of the words, each as code: `word`, `word: value` or `key: word`."""
    return any(all(re.search(rf"(`|: ){re.escape(word)}(`|: )", entry) for word in words) for entry in upgrading)


def test_each_kind_of_name_is_listed(today):
    assert list(RELEASES) == ["5ea6ad70"]
    assert sorted(today["names"]) == KINDS


@pytest.mark.parametrize("kind", KINDS)
def test_no_name_has_gone(today, kind):
    present = set(today["names"].get(kind, ()))
    gone = {f"{kind}: {name}" for release in RELEASES.values() for name in release["names"].get(kind, ()) if name not in present}
    assert gone == {line for line in REMOVED if line.startswith(f"{kind}: ")}, "these are gone, or are wrongly listed in removed.txt"


@pytest.mark.parametrize("kind", ["configuration key", "chart value"])
def test_a_changed_default_is_in_the_manual_with_the_value_that_restores_it(today, upgrading, kind):
    untold = []
    for commit, release in RELEASES.items():
        for name, old in release["defaults"][kind].items():
            new = today["defaults"][kind].get(name, "not set")
            if new != old and not is_told(upgrading, name, old):
                untold.append(f"`{name}` was `{old}` in {commit} and is `{new}`")
    assert not untold, f'name each with its old value under "Changed defaults" in {CHANGES}:\n' + "\n".join(untold)


def test_a_new_restriction_is_in_the_manual(today, upgrading):
    in_all = set.intersection(*(set(release["names"]["configuration key"]) for release in RELEASES.values()))
    untold = [key for key in today["names"]["configuration key"]
              if key.startswith(RESTRICTING) and key not in in_all and not is_told(upgrading, key)]
    assert not untold, f'a release did not have these; say under "Changed defaults" in {CHANGES} what each restricts:\n' + (
        "\n".join(untold))


def check_config(settings):
    arguments = [f"--set={key}={value}" for key, value in settings.items()]
    return subprocess.run([program(), "--check-config", *arguments], env={}, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize("commit", RELEASES)
def test_the_defaults_of_a_release_can_be_set(commit):
    defaults = RELEASES[commit]["defaults"]["configuration key"]
    done = check_config({key: value for key, value in defaults.items() if "[]" not in key and value != "empty"})
    assert done.returncode == 0, done.stderr


def test_a_field_may_be_a_list_of_one_value_as_in_43dda70(tmp_path):
    def printed(audience):
        (tmp_path / "config").write_text(f"authentication: [{{name: a, type: jwt, secret_file: secret, audience: {audience}}}]")
        return subprocess.run([program(), "--print-config", "--config", tmp_path / "config"], capture_output=True, text=True, timeout=60)

    assert "audience: fleet" in printed("[fleet]").stdout
    assert printed("[fleet, other]").returncode == 2


WITH_ETCD = {"cluster.etcd": "http://127.0.0.1:2379", "cluster.listen": "127.0.0.1:7883"}


@pytest.mark.parametrize(("settings", "key", "value"), [
    ({**WITH_ETCD, "node.id": "a"}, "data_dir", "data"),
    ({**WITH_ETCD, "data_dir": "data"}, "node.id", "skeinmq-0"),
    ({**WITH_ETCD, "node.id": "a", "data_dir": "data", "storage.durability": "os"}, "cluster.copies", "1"),
    ({"node.id": "a", "cluster.peers": "a=127.0.0.1:7883", "cluster.listen": "0.0.0.0:7883"}, "cluster.insecure", "true"),
])
def test_a_configuration_of_43dda70_that_needs_one_more_key_is_told_which(settings, key, value):
    refused = check_config(settings)
    assert refused.returncode == 2 and key in refused.stderr
    assert is_told((ROOT / CHANGES).read_text().partition("\n### Upgrading from before 0.2.0\n")[2].splitlines(), key)
    mended = check_config({**settings, key: value})
    assert mended.returncode == 0, mended.stderr
