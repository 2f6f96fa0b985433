"""A will ends with its credential, also when no running node has seen its login."""

import collections
import contextlib
import pathlib
import shutil
import signal
import tarfile

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from builtin_users import arguments_for, ctl, log_in, skeinmqctl
from databases import Postgres
from etcd import EtcdCluster
from fixed_cluster import LASTING, Cluster
from login_tables import Devices, config_of
from mqtt_client import DEADLINE, Client
from support.broker import Broker, free_port, wait_until
from support.metrics import wait_value
from will_credentials import KINDS, LONGEST, USERS, WITH_WILL, Credentials

pytestmark = pytest.mark.asan

DURABLE = {"clean": False, "props": LASTING}
END_OF_CRL = "-----END X509 CRL-----\n"
FIXTURE = pathlib.Path(__file__).resolve().parents[1] / "compat/fixtures/will-logins.tar.xz"


def count_wills(node, watcher, awaited):
    """Returns how many wills of each user the watcher gets. In a cluster they can follow a later message, so `awaited` are waited for."""
    topics = [watcher.take().topic for _ in range(awaited)]
    Client(node.address, 5).handshake().publish("will/end", qos=1)
    return collections.Counter(topic.removeprefix("will/") for topic in [*topics, *iter(lambda: watcher.take().topic, "will/end")])


def published_wills(node, client_ids, awaited=0):
    """Ends the sessions, which makes their wills due. Returns how many each user has published."""
    wait_until(lambda: ask(node, "/readyz")[0] == 200, DEADLINE, "all shards serve")
    backend = Client(node.address, 5).handshake()
    backend.subscribe("will/#", qos=1)
    for client_id in client_ids:
        api(node, f"/api/v1/clients/{client_id}/session", "DELETE")
    return count_wills(node, backend, awaited)


def kept(count):
    return {f"kept-{kind}": count for kind in KINDS}


def leave_watcher(node):
    watcher = Client(node.address, 5).handshake("watcher", **DURABLE)
    watcher.subscribe("will/#", qos=1)
    watcher.disconnect()


def watched_wills(node, awaited):
    return count_wills(node, Client(node.address, 5).handshake("watcher", **DURABLE), awaited)


class FixedCredentials(Cluster):
    def __init__(self, folder, **credentials):
        self.credentials = credentials  # by node
        super().__init__(folder, tuple(credentials))

    def start(self, name):
        super().start(name, self.credentials[name].arguments(name))


class EtcdCredentials(EtcdCluster):
    def __init__(self, folder, credentials):
        self.credentials = credentials
        super().__init__(folder, settings={"cluster.replace_after": "1h"})

    def start(self, name):
        self.arguments = self.credentials.arguments(name)
        super().start(name)


@pytest.mark.parametrize("when", ["before the restart", "during the restart", "after the restart"])
def test_a_revocation_ends_a_delayed_will(tmp_path, when):
    credentials = Credentials(tmp_path)
    with credentials.start() as node:
        client_ids = credentials.leave_wills()
        if when == "before the restart":
            credentials.revoke()
            ctl(node, "reload")
    if when == "during the restart":
        credentials.revoke()
    with credentials.start() as node:
        if when == "after the restart":
            credentials.revoke()
            ctl(node, "reload")
        assert published_wills(node, client_ids) == kept(1)


def test_a_revocation_ends_a_will_in_an_earlier_backup(tmp_path):
    credentials = Credentials(tmp_path)
    with credentials.start() as node:
        client_ids = credentials.leave_wills()
        ctl(node, "backup", "--to", str(tmp_path / "backups"), "before")
    credentials.revoke()
    shutil.rmtree(tmp_path / "a")
    (name,) = (each.name for each in (tmp_path / "backups/before").iterdir() if each.is_dir())
    skeinmqctl("restore", "--from", str(tmp_path / "backups/before"), "--node", name, "--data-dir", str(tmp_path / "a"))
    with credentials.start() as node:
        assert published_wills(node, client_ids) == kept(1)


def test_the_owner_of_a_relayed_session_knows_its_credential_after_a_restart(tmp_path):
    credentials = Credentials(tmp_path / "credentials")
    cluster = FixedCredentials(tmp_path, a=credentials, b=credentials)
    try:
        client_ids = credentials.leave_wills(6)
        on_b = [each for each in client_ids if api(cluster.nodes["a"], f"/api/v1/clients/{each}")["owner"] == "b"]
        assert {each.split(".")[0] for each in on_b} == {each.split(".")[0] for each in client_ids}
        cluster.nodes["b"].stop()
        credentials.revoke()
        cluster.start("b")
        cluster.wait_whole()
        expected = collections.Counter(each.split(".")[0] for each in on_b if each.startswith("kept"))
        assert published_wills(cluster.nodes["b"], on_b) == expected
    finally:
        cluster.stop()


@pytest.mark.parametrize("session", [{"retain": True}, DURABLE], ids=["clean", "durable"])
def test_a_revocation_during_a_crash_ends_a_will_without_delay(tmp_path, session):
    credentials = Credentials(tmp_path)
    with credentials.start() as node, contextlib.ExitStack() as devices:
        credentials.connect_all(devices, "live", **session)
        leave_watcher(node)  # its sync follows the records of the wills
        node.expected_exit = -signal.SIGKILL
        node.kill()
    credentials.revoke()
    with credentials.start() as node:
        assert watched_wills(node, len(KINDS)) == kept(1)


def test_wills_fail_over_from_a_node_that_has_not_read_the_revocation(tmp_path):
    credentials = Credentials(tmp_path / "credentials")
    with contextlib.ExitStack() as stack:
        cluster = EtcdCredentials(tmp_path, credentials)
        stack.callback(cluster.stop)
        delayed, survivors = credentials.leave_wills(3), [cluster.nodes["b"], cluster.nodes["c"]]
        credentials.connect_all(stack, "clean")
        credentials.connect_all(stack, "durable", **DURABLE)
        leave_watcher(survivors[0])
        cluster.nodes["a"].process.send_signal(signal.SIGSTOP)
        credentials.revoke()
        for node in survivors:
            node.process.send_signal(signal.SIGHUP)
            node.wait_log("config.reloaded")
        cluster.kill("a")
        for client_id in ("watcher", *delayed):
            wait_until(lambda path=f"/api/v1/clients/{client_id}": ask(survivors[0], path)[0] == 200, DEADLINE, "it has an owner")
        assert watched_wills(survivors[0], 2 * len(KINDS)) == kept(2)
        assert published_wills(survivors[0], delayed, 3 * len(KINDS)) == kept(3)


def test_a_session_that_has_moved_keeps_its_credential_over_a_restart(tmp_path):
    credentials = Credentials(tmp_path / "credentials")
    cluster = EtcdCredentials(tmp_path, credentials)
    try:
        client_ids = credentials.leave_wills(3)
        cluster.drain("a")
        cluster.kill("b")
        cluster.kill("c")
        credentials.revoke()
        for name in "abc":
            cluster.start(name)
        cluster.wait_balanced()
        assert published_wills(cluster.nodes["a"], client_ids, 3 * len(KINDS)) == kept(3)
    finally:
        cluster.stop()


@pytest.mark.parametrize("catches_up", [False, True])
def test_an_owner_that_lacks_a_new_credential_keeps_its_will(tmp_path, catches_up):
    new = Credentials(tmp_path / "new")
    old = Credentials(shutil.copytree(new.folder, tmp_path / "old"))
    old.revoke()
    (old.folder / "crl.pem").write_text("".join((new.folder / "crl.pem").read_text().partition(END_OF_CRL)[:2]))  # it lists nobody
    cluster = FixedCredentials(tmp_path, a=new, b=old)
    try:
        client_ids = new.leave_wills(6)
        if catches_up:
            for file in ("users", "keys", "authorities.pem", "crl.pem"):
                shutil.copy(new.folder / file, old.folder)
            ctl(cluster.nodes["b"], "reload")
        assert published_wills(cluster.nodes["b"], client_ids, len(client_ids)) == dict.fromkeys(USERS, 6)
    finally:
        cluster.stop()


def test_a_will_ends_when_no_node_has_its_credential_though_its_owner_never_had_it(tmp_path):
    old = Credentials(tmp_path / "old")
    new = Credentials(shutil.copytree(old.folder, tmp_path / "new"))
    new.revoke()
    cluster = FixedCredentials(tmp_path, a=old, b=new)
    try:
        users = [user for user in USERS if not user.endswith("certificate")]  # a revocation list needs no other node
        client_ids = old.leave_wills(6, users)
        old.revoke()
        ctl(cluster.nodes["a"], "reload")

        def dropped():
            return sum(node.log().count("action=will") for node in cluster.nodes.values())

        wait_until(lambda: dropped() == len(client_ids) // 2, 2 * DEADLINE, "both nodes drop the revoked wills")
        kept = {user: 6 for user in users if user.startswith("kept")}
        assert published_wills(cluster.nodes["b"], client_ids, len(client_ids) // 2) == kept
    finally:
        cluster.stop()


def test_an_owner_that_lacks_a_new_user_keeps_its_will(tmp_path):
    new = Credentials(tmp_path / "new")
    old = Credentials(shutil.copytree(new.folder, tmp_path / "old"))
    (old.folder / "users").write_text((new.folder / "users").read_text().replace("kept-", "other-"))
    for each in (new, old):
        each.chains = dict.fromkeys(each.chains, "password")  # a certificate could have any name
    cluster = FixedCredentials(tmp_path, a=new, b=old)
    try:
        client_ids = new.leave_wills(12, ["kept-password"])
        assert published_wills(cluster.nodes["b"], client_ids, 12) == {"kept-password": 12}
    finally:
        cluster.stop()


@pytest.mark.parametrize("renamed", [False, True])
def test_a_will_ends_with_its_authenticator_during_a_restart(tmp_path, renamed):
    credentials = Credentials(tmp_path)
    with credentials.start():
        client_ids = credentials.leave_wills()
    credentials.listener_prefix = "new-" if renamed else ""
    credentials.logins["certificate"]["name"] = credentials.chains["certificate"] = "another"
    with credentials.start() as node:
        assert sorted(published_wills(node, client_ids)) == ["kept-key", "kept-password", "revoked-key", "revoked-password"]


def test_a_renamed_listener_changes_no_revocation(tmp_path):
    credentials = Credentials(tmp_path)
    with credentials.start():
        client_ids = credentials.leave_wills()
    credentials.listener_prefix = "new-"
    credentials.revoke()
    with credentials.start() as node:
        assert published_wills(node, client_ids) == kept(1)


def test_a_certificate_does_not_depend_on_a_password_of_the_same_user(tmp_path):
    credentials = Credentials(tmp_path)
    credentials.chains["certificate"] = "certificate,password"
    users = (tmp_path / "users").read_text()
    (tmp_path / "users").write_text(users + users.replace("-password", "-certificate"))
    with credentials.start() as node:
        client_ids = credentials.leave_wills()
        (tmp_path / "users").write_text(users)
        ctl(node, "reload")
        assert published_wills(node, client_ids) == dict.fromkeys(USERS, 1)


def test_a_database_revokes_a_delayed_will_after_a_restart(tmp_path):
    users, address = ["kept", "before", "after"], ("127.0.0.1", free_port())
    with Postgres() as server:
        devices = Devices(server, *users)
        config = config_of(devices.fields(acl_query=None, recheck="1s"), **{"authorization.allow_without_rules": True})
        options = {"shards": 2, "data_dir": tmp_path / "data", "arguments": arguments_for(tmp_path, address[1], config)}
        with Broker.start(**options):
            for user in users:
                will = wire.will(f"will/{user}", qos=1, props=[(wire.WILL_DELAY, LONGEST)])
                device = log_in(address, user, "secret", user, lasting=True, will=will)
                device.send(wire.disconnect(5, WITH_WILL))
                device.expect_closed()
        devices.ask("UPDATE devices SET salt = 'other' WHERE name = 'before'")
        with Broker.start(**options) as node:
            node.wait_log("access.refused client_id=before")
            devices.ask("DELETE FROM devices WHERE name = 'after'")
            node.wait_log("access.refused client_id=after")
            assert published_wills(node, users) == {"kept": 1}
            wait_value(node, "skeinmq_recheck_logins", 0, DEADLINE)


@pytest.mark.parametrize("revoked", [False, True])
def test_the_stored_logins_of_data_directory_5_are_read(tmp_path, revoked):
    with tarfile.open(FIXTURE) as fixture:
        fixture.extractall(tmp_path)
    credentials = Credentials(tmp_path)
    if revoked:
        credentials.revoke()
    with credentials.start() as node:
        assert published_wills(node, [f"{user}.0" for user in USERS]) == (kept(1) if revoked else dict.fromkeys(USERS, 1))
