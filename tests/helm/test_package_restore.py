"""The commands of docs/backup-and-restore.md as printed, with the Debian package on a copy of this machine's file system."""

import pathlib
import shutil

import pytest
from chart import ROOT, skeinmqctl_of
from debian_package import MACHINE, on_a_copy, pack
from network import why_not
from support.broker import program
from support.terminal import blocks, chapter, shape

pytestmark = pytest.mark.skipif(why_not() is not None, reason="needs root and namespaces")

PAGE = ROOT / "docs" / "backup-and-restore.md"
CONFIGURE = """
unset SKEINMQ_ADMIN_LISTEN
cat >/etc/skeinmq/skeinmq.yaml <<EOF
data_dir: /var/lib/skeinmq
admin.token_file: /etc/skeinmq/admin-token
listeners: [{url: "tcp://127.0.0.1:1883", authentication: [fleet]}]
authentication: [{name: fleet, type: builtin}]
EOF
"""
WITH_ETCD = """
echo '127.0.0.1 etcd-0' >>/etc/hosts
etcd --data-dir /etcd 2>/etcd.log &
echo 'node.id: skeinmq-0' >>/etc/skeinmq/skeinmq.yaml
echo 'cluster: {name: fleet, listen: "127.0.0.1:7883", etcd: "http://etcd-0:2379"}' >>/etc/skeinmq/skeinmq.yaml
systemctl stop skeinmq
find /var/lib/skeinmq -mindepth 1 -delete
until etcdctl endpoint health; do sleep 0.1; done
"""
QUEUE = """
systemctl restart skeinmq
until skeinmqctl cluster ready; do sleep 0.1; done
skeinmqctl roles set device --publish 'fleet/%u/telemetry' --subscribe 'fleet/%u/commands'
secret=$(skeinmqctl users add sensor-1 --role device --client-id sensor-1)
receive() { mosquitto_sub -u sensor-1 -P "$secret" -i sensor-1 -c -q 1 -t fleet/sensor-1/commands "$@"; }
receive -E
skeinmqctl publish fleet/sensor-1/commands --message reboot --qos 1
"""
LOSE = "skeinmqctl clients delete sensor-1\n"
RECEIVE = 'test "$(receive -C 1 -W 60)" = reboot\n'


@pytest.mark.parametrize("coordinator", [False, True], ids=["one node", "etcd"])
def test_a_backup_is_restored_and_tested(tmp_path, coordinator):
    files = tmp_path / "files"
    for name in ("download", "usr/sbin"):
        (files / name).mkdir(parents=True)
    shutil.copy(pathlib.Path(__file__).parent / "standin" / "systemctl", files / "usr" / "sbin")
    steps = [blocks(chapter(PAGE, heading)) for heading in ("Back up", "Restore a cluster", "Restore", "Test a backup")]
    back_up, delete_state, restore, trial = (commands for ((commands, _),) in steps)
    if coordinator:
        restore = "systemctl stop skeinmq\n" + delete_state + restore

    package = pack(tmp_path / "skeinmq.deb", ROOT, program(), skeinmqctl_of(program()))
    try:
        script = MACHINE + CONFIGURE + (WITH_ETCD if coordinator else "") + QUEUE + back_up + LOSE + restore + trial + RECEIVE
        said = on_a_copy(tmp_path, package, script, files)
    finally:
        package.unlink()
    assert all(shown for ((_, shown),) in steps)
    assert [line for ((_, shown),) in steps for line in shown if shape(line) not in shape(said)] == []
    assert not coordinator or "1" in said.splitlines(), "etcdctl has deleted one key"
