"""A delayed will ends with its credential, also when no running node has seen its login."""

import collections
import pathlib
import tarfile

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import ctl
from fixed_cluster import Cluster
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from will_credentials import KINDS, Credentials

pytestmark = pytest.mark.asan

FIXTURE = pathlib.Path(__file__).resolve().parents[1] / "compat/fixtures/will-logins.tar.xz"


def published_wills(node, client_ids):
    """Ends the sessions, which makes their wills due. Returns how many each user has published."""
    wait_until(lambda: ask(node, "/readyz")[0] == 200, DEADLINE, "all shards serve")
    backend = Client(node.address, 5).handshake()
    backend.subscribe("will/#", qos=1)
    for client_id in client_ids:
        api(node, f"/api/v1/clients/{client_id}/session", "DELETE")
    Client(node.address, 5).handshake().publish("will/end", qos=1)
    return collections.Counter(topic.removeprefix("will/") for topic in iter(lambda: backend.take().topic, "will/end"))


def kept(count):
    return {f"kept-{kind}": count for kind in KINDS}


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


def test_the_owner_of_a_relayed_session_knows_its_credential_after_a_restart(tmp_path):
    credentials = Credentials(tmp_path / "credentials")

    class WithCredentials(Cluster):
        def start(self, name):
            super().start(name, credentials.arguments(name))

    cluster = WithCredentials(tmp_path, ("a", "b"))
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


def test_no_login_is_stored_below_cluster_version_5(tmp_path):
    credentials = Credentials(tmp_path)
    with credentials.start(settings={"cluster.version": 4}):
        client_ids = credentials.leave_wills()
    credentials.revoke()
    with credentials.start(settings={"cluster.version": 4}) as node:
        assert sum(published_wills(node, client_ids).values()) == len(client_ids)


@pytest.mark.parametrize("revoked", [False, True])
def test_the_stored_logins_of_data_directory_5_are_read(tmp_path, revoked):
    with tarfile.open(FIXTURE) as fixture:
        fixture.extractall(tmp_path)
    credentials = Credentials(tmp_path)
    if revoked:
        credentials.revoke()
    users = [f"{fate}-{kind}" for fate in ("kept", "revoked") for kind in KINDS]
    with credentials.start() as node:
        assert published_wills(node, [f"{user}.0" for user in users]) == (kept(1) if revoked else dict.fromkeys(users, 1))
