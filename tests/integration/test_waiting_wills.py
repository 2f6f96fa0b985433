"""A file, a web server or a database ends a will that waits, though the node of its client's socket has stopped."""

import contextlib

import mqtt_wire as wire
import pytest
import yaml
from builtin_users import arguments_for, ctl, log_in, skeinmqctl
from databases import Postgres
from etcd import EtcdCluster
from login_tables import Devices, config_of
from mqtt_client import DEADLINE
from support.broker import free_port, wait_until
from topic_server import TopicServer

pytestmark = pytest.mark.asan

HOLD = {"cluster.hold_wills_ms": "8s"}
WITH_WILL = 0x04


def topics_of(user, *lasting):
    return [f"will/{user}/{each}.{number}" for each in lasting for number in range(6)]


def expect_kept_wills(backend, count):
    assert {backend.take().topic for _ in range(count)} == set(topics_of("kept", False, True))


class Nodes(EtcdCluster):
    """The devices connect to node a, and the back end to node b."""

    def __init__(self, folder, config, settings):
        self.config, self.devices = config, {name: ("127.0.0.1", free_port()) for name in "ab"}
        super().__init__(folder, "ab", settings={"cluster.replace_after": "1h", **settings})

    def start(self, name):
        # Without a name, each node's listener is named after its own URL.
        self.arguments = [each.removesuffix("&name=devices") for each in arguments_for(self.folder, self.devices[name][1], self.config)]
        super().start(name)

    def connect(self, user, password, lasting, props=()):
        """So many devices that both nodes own some."""
        wills = [wire.will(topic, b"gone", qos=1, retain=not lasting, props=props) for topic in topics_of(user, lasting)]
        return [log_in(self.devices["a"], user, password, will.topic.replace("/", "."), lasting=lasting, will=will) for will in wills]

    def wait_dropped(self, user, count):
        wait_until(lambda: self.nodes["b"].log().count(f"action=will topic=will/{user}") == count, 2 * DEADLINE, "the wills are dropped")


@contextlib.contextmanager
def running(folder, config, settings):
    cluster = Nodes(folder, config, settings)
    try:
        yield cluster
    finally:
        cluster.stop()


def hold_wills(cluster, password):
    """Returns the back end, and how many wills of each user are held."""
    backend = log_in(cluster.devices["b"], "root", password)
    backend.subscribe("will/#", qos=1)
    devices = [each for user in ("revoked", "kept") for lasting in (False, True) for each in cluster.connect(user, password, lasting)]
    cluster.drain("a")
    return backend, len(devices) // 2


@pytest.fixture
def database():
    """Yields the devices' table, and a configuration that reads it."""
    with Postgres() as server:
        devices = Devices(server, "root", "kept", "revoked")
        yield devices, config_of(devices.fields(acl_query=None, recheck="1s"), **{"authorization.allow_without_rules": True})


def test_a_recheck_of_its_topic_ends_a_held_will(tmp_path):
    with (
        contextlib.closing(TopicServer()) as web,
        running(tmp_path, yaml.safe_dump({"authentication": [web.authenticator()]}), HOLD) as cluster,
    ):
        backend, count = hold_wills(cluster, "right")
        web.revoked = set(topics_of("revoked", False, True))
        ctl(cluster.nodes["b"], "auth", "recheck", code=1)  # it names node a, which is offline
        cluster.wait_dropped("revoked", count)
        expect_kept_wills(backend, count)
        questions = [each for topic in web.revoked for each in web.asked(topic)]
        assert all(questions.count(each) == 2 for each in questions), "a recheck repeats the question of the CONNECT"


def test_a_replaced_password_ends_a_held_will(tmp_path):
    users, secret = tmp_path / "users.txt", tmp_path / "secret"
    secret.write_text("secret")
    for user in ("root", "kept", "revoked"):
        skeinmqctl("passwd", users, user, "--password-file", secret)
    config = {"authentication": [{"name": "fleet", "type": "password_file", "file": str(users)}], "authorization.allow_without_rules": True}
    with running(tmp_path, yaml.safe_dump(config), HOLD) as cluster:
        backend, count = hold_wills(cluster, "secret")
        skeinmqctl("passwd", users, "revoked", "--generate")
        ctl(cluster.nodes["b"], "reload", code=1)
        cluster.wait_dropped("revoked", count)
        expect_kept_wills(backend, count)


def test_a_database_ends_a_held_will(tmp_path, database):
    devices, config = database
    with running(tmp_path, config, HOLD) as cluster:
        backend, count = hold_wills(cluster, "secret")
        devices.ask("DELETE FROM devices WHERE name = 'revoked'")
        cluster.wait_dropped("revoked", count)
        expect_kept_wills(backend, count)


def test_a_database_ends_a_delayed_will_whose_edge_has_failed(tmp_path, database):
    devices, config = database
    with running(tmp_path, config, {}) as cluster:
        revoked = cluster.connect("revoked", "secret", lasting=True, props=[(wire.WILL_DELAY, 900)])
        for device in revoked:
            device.send(wire.disconnect(5, WITH_WILL))
            device.expect_closed()
        cluster.kill("a")
        devices.ask("DELETE FROM devices WHERE name = 'revoked'")
        cluster.wait_dropped("revoked", len(revoked))
