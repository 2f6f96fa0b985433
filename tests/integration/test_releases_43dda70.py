"""The way from an etcd cluster of 43dda70, with what goes wrong on it; and the bans of that release."""

import hashlib
import json
import os
import re
import shutil
import subprocess

import mqtt_wire as wire
import pytest
import stored
from admin_client import ask, control
from deployment import PREFIX, Deployment, unpack
from etcd import b64
from mqtt_client import DEADLINE, Client
from support.broker import accepts, wait_until

pytestmark = pytest.mark.release


def contents(folder):
    return {str(file): hashlib.sha256(file.read_bytes()).digest() for file in folder.rglob("*") if file.is_file()}


def wait_for_log(node, text):
    wait_until(lambda: text in node.log(), DEADLINE, f"the log has {text}")


def reason_of(node):
    wait_for_log(node, "cluster.upgrade_waits")
    answer = wait_until(lambda: ask(node, "/readyz")[1].get("waiting"), DEADLINE, "/readyz says why")
    assert ask(node, "/readyz")[0] == ask(node, "/startupz")[0] == 503 and not accepts(node.address)
    assert answer in control("ready", "--server", node.admin_url(), code=1)
    return answer


def test_beside_running_old_nodes_nothing_changes_until_they_have_stopped(tmp_path):
    site, facts = unpack("43dda70/etcd", tmp_path)
    with site:
        for name in "ab":
            site.etcd.put(f"{PREFIX}live/{name}", facts["etcd"][f"nodes/{name}"])
        keys, files = site.etcd.values(PREFIX), contents(tmp_path / "c")
        site.start("c", "new")
        for node in site.nodes.values():
            assert re.search("node by node: a, b\\..*stop all of them", reason_of(node))
        assert site.etcd.values(PREFIX) == keys and contents(tmp_path / "c") == files and not (tmp_path / "new").exists()
        for name in "ab":
            site.etcd.call("/v3/kv/deleterange", key=b64(f"{PREFIX}live/{name}"))
        stored.check_all(site.start("a", "b").wait_whole(), facts, None)
        # The old program refuses a format that it does not know, and ends when its key below nodes/ is gone.
        left = site.etcd.values(PREFIX)
        assert left.keys() == {"config", "state"} and left["config"] == {"format": 2}


def test_an_empty_node_forms_no_cluster_beside_the_old_keys(tmp_path):
    site, _ = unpack("43dda70/etcd", tmp_path)
    with site:
        keys = site.etcd.values(PREFIX)
        site.start("c", data_dir=tmp_path / "empty")
        assert "Start its nodes with this program and their own data directories" in reason_of(site.nodes["c"])
        assert site.etcd.values(PREFIX) == keys
        site.stop("c")


def test_copies_are_made_so_that_a_node_and_its_disk_can_be_lost(tmp_path):
    site, facts = unpack("43dda70/etcd-drained", tmp_path)
    with site:
        site.start().wait_whole()
        wait_until(lambda: not (tmp_path / "a/inherited-outbox").exists(), DEADLINE, "the outbox is in partitions with copies")
        site.kill("b")
        shutil.rmtree(tmp_path / "b")
        stored.check_all(site.start("b").wait_whole(), facts, None)


@pytest.mark.nightly
@pytest.mark.parametrize("step", ["cluster.upgraded", "store.replayed", "store.upgraded", "coordinator.counted"])
def test_a_migration_that_is_killed_goes_on(step, tmp_path):
    site, facts = unpack("43dda70/etcd-drained", tmp_path)
    with site:
        wait_for_log(site.start("a").nodes["a"], step)
        site.kill("a")
        stored.check_all(site.start().wait_whole(), facts, None)
        assert not any("store.replaced" in node.log() for node in site.nodes.values())


@pytest.mark.nightly
@pytest.mark.parametrize("blocked", ["inherited-outbox/0000000002.new", "cluster.new"])
def test_a_migration_that_cannot_write_ends_and_goes_on_later(blocked, tmp_path):
    """Exactly within the outbox's files, and between them and the node's file."""
    site, facts = unpack("43dda70/etcd", tmp_path)
    with site:
        (tmp_path / "a" / blocked / "x").mkdir(parents=True)
        assert "cannot be written" in site.start("a").refusal("a")
        shutil.rmtree(tmp_path / "a" / blocked)
        stored.check_all(site.start().wait_whole(), facts, None)


def test_an_etcd_without_the_cluster_is_refused_and_the_advice_works(tmp_path):
    site, facts = unpack("43dda70/etcd", tmp_path, settings={"cluster.name": "mistyped"})
    with site:
        files = contents(tmp_path / "a")
        assert re.search("Keep the data directory.*cluster.name that it had.*cluster.backup", site.start("a").refusal("a"))
        assert contents(tmp_path / "a") == files and not site.etcd.values("/skeinmq/mistyped/")
        for name in site.names:
            (tmp_path / name / "cluster").rename(tmp_path / name / "cluster.backup")
        site.start().wait("all have started", lambda status: sum(each["state"] == "active" for each in status["members"]) == 3)
        control("recover", "--lose-newer", "--server", site.nodes["a"].admin_url())
        stored.check_all(site.wait_whole(), facts, None)


def test_backups_do_not_follow_a_table_that_has_changed_since(tmp_path):
    site, facts = unpack("43dda70/etcd-backup", tmp_path)
    with site:
        identity = (tmp_path / "a/cluster").read_text().strip()
        site.etcd.put(PREFIX + "config", json.dumps({"format": 1, "id": identity, "partitions": 256}))
        site.etcd.put(PREFIX + "nodes/c", '{"number": 2}')
        for partition in range(256):  # the last node to stop was handed all of them
            site.etcd.put(f"{PREFIX}table/{partition:05}", '{"epoch": 9, "node": 2}')
        site.start().wait("all have started", lambda status: sum(each["state"] == "active" for each in status["members"]) == 3)
        site.nodes["a"].wait_log("cluster recover --lose-newer")
        control("recover", "--lose-newer", "--server", site.nodes["a"].admin_url())
        stored.check_all(site.wait_whole(), facts, None)


def test_an_empty_directory_does_not_replace_an_old_one_until_an_operator_says_so(tmp_path):
    site, _ = unpack("43dda70/etcd", tmp_path)
    with site:
        site.start("a").wait("it has joined", bool)
        site.start("c", data_dir=tmp_path / "empty")
        assert re.search(r"only copy of \d+ partitions.*--dead-node c", reason_of(site.nodes["c"]))
        control("leave", "--dead-node", "c", "--lose-sessions", "--server", site.nodes["a"].admin_url())
        site.wait("it has joined", bool)
        site.kill("c")
        files = contents(tmp_path / "c")
        assert "has another data directory by now" in site.start("c").refusal("c")
        assert contents(tmp_path / "c") == files


def test_a_backup_that_starts_first_does_not_overwrite_newer_directories(tmp_path):
    site, _ = unpack("43dda70/etcd-drained", tmp_path)
    with site:
        shutil.rmtree(tmp_path / "a")
        shutil.copytree(tmp_path / "b", tmp_path / "a")  # it has some sessions that b has, as a backup from before a hand-over does
        (tmp_path / "a/LOCK").unlink()  # a backup has none
        with Deployment(tmp_path, "single") as alone:
            alone.start().wait_whole()
            for device in stored.DEVICES:
                stored.leave(alone.connect(f"device-{device}"))
            alone.stop()
        (tmp_path / "a/LOCK").unlink()
        site.start("a").wait("it has joined", bool)
        assert "formed from a backup, which has older copies" in site.start("b").refusal("b")


@pytest.mark.nightly
def test_the_outbox_of_a_node_that_starts_without_partitions_is_sent(tmp_path):
    """The node had left the old cluster. It has many shards, so the outbox's own shards seldom get the first partition."""
    site, _ = unpack("43dda70/etcd-drained", tmp_path)
    with site:
        site.etcd.call("/v3/kv/deleterange", key=b64(PREFIX + "nodes/a"))
        site.start("b", "c").start("d", data_dir=tmp_path / "a", shards=64).wait_whole()
        site.names = ["b", "c"]
        stored.check_queues(site, site.connect("publisher", "b"), hints=True)


def test_a_node_with_an_outbox_left_to_send_makes_no_backup_and_does_not_leave(tmp_path):
    site, _ = unpack("43dda70/etcd", tmp_path, settings={"backup.directory": tmp_path / "backups"})
    with site:
        (tmp_path / "b/inherited-outbox").mkdir()
        (tmp_path / "b/inherited-outbox/0000000000").write_bytes(b"\xff")
        node = site.start().wait_whole().nodes["b"]
        wait_for_log(node, "0000000000 is damaged")
        assert "not sent yet" in control("leave", "--server", node.admin_url(), code=3)
        assert "not sent yet" in json.dumps(ask(node, "/api/v1/backup", "POST", '{"name": "one"}')[1])


def user_of_one_key(site):
    """Returns the settings for an etcd user with the key `state` only, as 8d1647b asked for."""
    for name in ("root", "broker"):
        site.etcd.call("/v3/auth/user/add", name=name, password="secret")
        site.etcd.call("/v3/auth/role/add", name=name)
        site.etcd.call("/v3/auth/user/grant", user=name, role=name)
    site.etcd.call("/v3/auth/role/grant", name="broker", perm={"permType": "READWRITE", "key": b64(PREFIX + "state")})
    site.etcd.call("/v3/auth/enable")
    (site.folder / "password").write_text("secret")
    return {"cluster.etcd_user": "broker", "cluster.etcd_password_file": site.folder / "password"}


def test_an_etcd_user_without_the_old_keys_is_told_so(tmp_path):
    site, _ = unpack("43dda70/etcd", tmp_path)
    with site:
        site.start("a", settings=user_of_one_key(site))
        assert "has to read and write all keys below" in site.refusal("a")


def test_an_empty_node_that_cannot_see_the_old_keys_forms_no_cluster(tmp_path):
    site, facts = unpack("43dda70/etcd", tmp_path)
    with site:
        site.etcd.put(f"{PREFIX}live/a", facts["etcd"]["nodes/a"])
        node = site.start("new", settings=user_of_one_key(site)).nodes["new"]
        assert "role grant-permission" in reason_of(node)
        subprocess.run(["etcdctl", "--endpoints", site.etcd.url, "--user", "root:secret", "role", "grant-permission", "broker",
                        "--prefix=true", "readwrite", PREFIX], env={**os.environ, "ETCDCTL_API": "3"}, check=True)
        wait_for_log(node, "these nodes run below cluster version")
        assert not (tmp_path / "new").exists()


def test_the_one_key_is_enough_in_an_unused_etcd_and_to_join(tmp_path):
    with Deployment(tmp_path, "etcd") as site:
        settings = user_of_one_key(site)
        site.start("a", settings=settings).wait("it is ready", lambda status: status["ready"])
        site.start("b", settings=settings).wait("b has joined", lambda status: len(status["members"]) == 2)


def test_a_backup_that_comes_too_late_is_refused(tmp_path):
    site, _ = unpack("43dda70/etcd-backup", tmp_path)
    with site:
        site.start("a").wait("it is active", lambda status: any(each["state"] == "active" for each in status["members"]))
        control("recover", "--lose-newer", "--server", site.nodes["a"].admin_url())
        assert "Restore the backups of all nodes together" in site.start("b").refusal("b")


def test_bans_are_listed_once_and_can_be_lifted(tmp_path):
    site, _ = unpack("43dda70/single", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        assert sorted(re.findall(r"ban\.imported .*?banned=(\S+)", node.log())) == ["192.0.2.0/24", "former", "stolen"]
        assert re.search(r"WARN +ban\.ignored .*2000::/3.*would ban everybody", node.log())
        assert ask(node, "/api/v1/bans?client_id=stolen", "DELETE")[0] == 200
        site.stop()
        node = site.start().wait_whole().nodes["a"]
        assert "ban." not in node.log() and len(stored.bans_of(node)) == 2
        site.connect("stolen")


def test_a_node_that_joins_later_gets_the_imported_bans(tmp_path):
    site, _ = unpack("43dda70/etcd", tmp_path)
    with site:
        new = site.start().wait_whole().start("d").wait("it is ready", lambda status: status["ready"]).nodes["d"]

        def refused():
            client = Client(new.address, 5)
            client.send(wire.connect(5, "stolen"))
            return client.expect(wire.CONNACK).reason == 0x87

        wait_until(refused, DEADLINE, "the new node refuses the banned client")


def test_no_refusal_of_a_directory_advises_deleting_it(tmp_path):
    with Deployment(tmp_path, "etcd") as site:
        site.start("a").wait("it is ready", lambda status: status["ready"])
        (tmp_path / "b").mkdir()
        (tmp_path / "b/cluster").write_text('{"sto')
        (tmp_path / "c/db").mkdir(parents=True)
        (tmp_path / "d").mkdir()
        (tmp_path / "d/cluster").write_text("0123456789abcdef" * 2)
        for name in "bcd":
            log = site.start(name).refusal(name)
            assert "Keep the data directory" in log and not re.search("empty|delete", log), log
