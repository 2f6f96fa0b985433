"""The commands of docs/upgrading.md with the package's default configuration, on a copy of this machine's file system.

The running program is this one, or the older one that mixed_versions.sh names. dpkg and apt are real, systemctl is a stand-in (standin/).
"""

import pathlib
import shutil

import pytest
from chart import ROOT, skeinmqctl_of
from debian_package import MACHINE, on_a_copy, pack
from network import why_not
from older import IS_FIRST_RELEASE, NEEDS_FULL_STOP, OLDER_SKEINMQD, OLDER_SOURCE
from support.broker import program
from support.terminal import blocks, chapter

pytestmark = pytest.mark.skipif(why_not() is not None, reason="needs root and namespaces")

PAGE = ROOT / "docs" / "upgrading.md"
QUEUE = """
until mosquitto_sub -c -i device -q 1 -t orders -E; do sleep 0.1; done
mosquitto_pub -q 1 -t orders -m first
before=$(pid)
"""
TAKE = """
test "$(pid)" != "$before"
cmp "/proc/$(pid)/exe" /newer
test "$(mosquitto_sub -c -i device -q 1 -t other -C 1 -W 60)" = first
skeinmqctl store inspect --data-dir "$(dirname "$(find /var/backups/skeinmq* -name FORMAT)")" --client-id device
"""
CLUSTER = """
printf 'node.id: a\\ncluster.listen: 127.0.0.1:7883\\ncluster.peers: a=127.0.0.1:7883,b=127.0.0.1:7884\\n' >>/etc/skeinmq/skeinmq.yaml
"""


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """What the machine has beside the package that is installed first."""
    folder = tmp_path_factory.mktemp("files")
    for name in ("download", "usr/sbin"):
        (folder / name).mkdir(parents=True)
    pack(folder / "download" / "skeinmq_0.1.0_all.deb", ROOT, program(), skeinmqctl_of(program()))
    shutil.copy(program(), folder / "newer")
    shutil.copy(pathlib.Path(__file__).parent / "standin" / "systemctl", folder / "usr" / "sbin")
    yield folder
    shutil.rmtree(folder)


@pytest.fixture
def run(tmp_path, files):
    def with_installed(script, skeinmqd=OLDER_SKEINMQD):
        older = pack(tmp_path / "older.deb", OLDER_SOURCE, skeinmqd, skeinmqctl_of(OLDER_SKEINMQD))
        try:
            return on_a_copy(tmp_path, older, MACHINE + script, files)
        finally:
            older.unlink()
    return with_installed


def commands_of(*headings, page=PAGE):
    found = [commands for heading in headings for commands, _ in blocks(chapter(page, heading))]
    assert len(found) >= len(headings)
    return "".join(found)


@pytest.mark.only_if(not NEEDS_FULL_STOP)  # those releases have steps of their own
def test_the_steps_keep_a_queue_and_make_a_backup(run):
    said = run(QUEUE + commands_of("Upgrade", "Cluster version") + TAKE)
    assert "the cluster version is" in said


def test_a_package_that_was_removed_runs_again_when_it_is_installed(run):
    run("""
dpkg -i skeinmq_*.deb
dpkg -r skeinmq
test "$(pid)" = 0
dpkg -i skeinmq_*.deb
test "$(pid)" != 0
systemctl stop skeinmq
dpkg -i skeinmq_*.deb
test "$(pid)" = 0
""")


def test_the_steps_for_older_data_keep_a_queue_and_make_a_backup(run):
    run(QUEUE + commands_of("Older data", page=ROOT / "docs/upgrading.md") + TAKE)


@pytest.mark.parametrize("of_43dda70, cluster", [(True, True), (True, False), (False, True)])
def test_the_package_restarts_every_node_but_a_cluster_node_of_43dda70(run, tmp_path, of_43dda70, cluster):
    """Its successor would only wait for the other nodes to stop."""
    running = OLDER_SKEINMQD if of_43dda70 else program()
    if of_43dda70 and not IS_FIRST_RELEASE:
        running = tmp_path / "without-copies"
        running.write_text("#!/bin/sh\nwhile sleep 0.1; do :; done\n")
    said = run((CLUSTER if cluster else "") + """
systemctl restart skeinmq
before=$(pid)
test "$before" != 0
dpkg -i --force-confold skeinmq_*.deb 2>&1
test "$(pid)" != 0
if [ "$(pid)" = "$before" ]; then echo "<runs on>"; fi
""", running)
    assert ("<runs on>" in said) == ("systemctl stop skeinmq" in said) == (of_43dda70 and cluster), said
