"""What becomes of a client's messages and its will when it loses a right or a credential."""

import contextlib

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from authenticators import Server
from builtin_users import FixedUsers, ctl, log_in, start_node, wait_for_users
from fixed_cluster import LASTING, Cluster
from mqtt_client import DEADLINE
from secure import HASH, Certificates, SecureClient, trusting
from support.broker import free_port, wait_until
from support.metrics import wait_value
from topic_server import TopicServer

pytestmark = pytest.mark.asan

BUSY, WITH_WILL = 0x89, 0x04
DELAYED = [(wire.WILL_DELAY, 900)]


@pytest.fixture
def web():
    with contextlib.closing(TopicServer()) as made:
        yield made


def asking_about_users(web):
    return yaml.safe_dump({"authentication": [{"name": "fleet", "type": "builtin", "acl_url": web.topics.url, "timeout": "60s"}]})


def set_user(node, name, **fields):
    api(node, "/api/v1/user-changes", "POST", {"users": [{"name": name, "password_hashes": [HASH], **fields}], "existing": "replace"})


def topics_before_end(subscriber, publisher):
    publisher.publish("will/end", qos=1)
    return set(iter(lambda: subscriber.take().topic, "will/end"))


@pytest.fixture
def node(tmp_path, web):
    """Its users ann and root are superusers."""
    with start_node(tmp_path, asking_about_users(web)) as running:
        for name in ("ann", "root"):
            set_user(running, name, superuser=True)
        yield running


def demote(node, web, client_id, **fields):
    """Returns ann's client and a publisher, while the questions about ann's filters wait."""
    ann, root = log_in(node.devices, "ann", "secret", client_id, **fields), log_in(node.devices, "root", "secret")
    ann.subscribe("open/#", "secret/#", qos=1)
    web.running.clear()
    set_user(node, "ann")
    wait_until(lambda: web.asked("open/#") or root.publish("open/early"), DEADLINE, "the server is asked")
    return ann, root


def payloads_of(client, count):
    """Leaves out what demote() has published."""
    payloads = []
    while len(payloads) < count:
        payloads += filter(None, [client.take().payload])
    return payloads


@pytest.mark.parametrize("lasting", [False, True])
@pytest.mark.parametrize("qos", [0, 1])
def test_a_demoted_superuser_gets_exactly_what_the_server_allows(node, web, lasting, qos):
    ann, root = demote(node, web, "ann", lasting=lasting)
    for payload in (b"1", b"2"):
        root.publish("secret/a", b"secret", qos)
        root.publish("open/a", payload, qos)
    root.publish("open/a", b"3", qos=1)
    web.running.set()
    root.publish("open/a", b"4", qos=1)
    assert payloads_of(ann, 4) == [b"1", b"2", b"3", b"4"]
    ann.barrier()
    node.wait_log("topic=secret/#")
    assert ["secret/#" in line for line in node.log().splitlines() if "access.subscription_lost" in line] == [True]


def test_a_demotion_during_an_outage_loses_no_queued_message(node, web):
    ann, root = demote(node, web, "ann", lasting=True)
    root.publish("open/a", b"1", qos=1)
    web.failure = (503, b"")
    web.running.set()
    while (packet := ann.receive()).kind == wire.PUBLISH:
        assert not packet.payload
    assert packet.reason == BUSY
    root.publish("secret/a", b"secret", qos=1)
    root.publish("open/a", b"2", qos=1)
    web.failure = None
    assert payloads_of(log_in(node.devices, "ann", "secret", "ann", lasting=True), 2) == [b"1", b"2"]


def test_a_superuser_that_is_demoted_while_offline_keeps_its_messages_and_loses_a_denied_will(node):
    ann = log_in(node.devices, "ann", "secret", "ann", lasting=True, will=wire.will("secret", props=DELAYED))
    ann.subscribe("open/#", "secret/#", qos=1)
    ann.disconnect(WITH_WILL)
    set_user(node, "ann")
    node.wait_log("action=will topic=secret")
    root = log_in(node.devices, "root", "secret")
    root.publish("secret/a", b"secret", qos=1)
    root.publish("open/a", b"1", qos=1)
    log_in(node.devices, "ann", "secret", "ann", lasting=True).take(payload=b"1")


@pytest.mark.parametrize(("built_in", "chain"), [(False, "fleet"), (True, "fleet"), (False, "fleet,spare")])
def test_a_recheck_reaches_a_delayed_will_after_a_restart(tmp_path, web, built_in, chain):
    authenticators = [web.authenticator(name=name) for name in chain.split(",")]
    config = asking_about_users(web) if built_in else yaml.safe_dump({"authentication": authenticators})
    password, names = "secret" if built_in else "right", ("revoked", "kept")
    with start_node(tmp_path, config, chain) as node:
        set_user(node, "ann")
        for name in names:
            log_in(node.devices, "ann", password, name, lasting=True, will=wire.will(f"will/{name}", props=DELAYED)).disconnect(WITH_WILL)
    web.revoked = {"will/revoked"}
    with start_node(tmp_path, config, chain) as node:
        backend = log_in(node.devices, "ann", password)
        backend.subscribe("will/#")
        ctl(node, "auth", "recheck", "ann")
        node.wait_log("action=will topic=will/revoked")
        at_connect, at_recheck = web.asked("will/revoked")
        assert at_recheck == at_connect
        for name in names:
            log_in(node.devices, "ann", password, name)  # a clean start ends the delay
        assert topics_before_end(backend, log_in(node.devices, "ann", password)) == {"will/kept"}


def test_a_revoked_login_ends_its_delayed_will(tmp_path):
    revoked = set()
    with contextlib.closing(Server(lambda body: (200, {"result": "deny" if body["username"] in revoked else "allow"}))) as logins:
        config = yaml.safe_dump({"authentication": [{"name": "fleet", "type": "http", "url": logins.url, "timeout": "60s", "recheck": 1}],
                                 "authorization.allow_without_rules": True})
        with start_node(tmp_path, config) as node:
            backend = log_in(node.devices, "root", "right")
            backend.subscribe("will/#")
            for name in ("ann", "bob"):
                log_in(node.devices, name, "right", name, lasting=True, will=wire.will(f"will/{name}", props=DELAYED)).disconnect(WITH_WILL)
            revoked.add("ann")
            node.wait_log("action=will topic=will/ann")
            log_in(node.devices, "bob", "right", "bob")  # a clean start ends the delay
            backend.take(topic="will/bob")


def test_a_recheck_without_an_answer_keeps_a_stored_will(tmp_path, web):
    with start_node(tmp_path, asking_about_users(web)) as node:
        set_user(node, "ann")
        log_in(node.devices, "ann", "secret", "d1", lasting=True, will=wire.will("gone", props=DELAYED)).disconnect(WITH_WILL)
    with start_node(tmp_path, asking_about_users(web)) as node:
        backend = log_in(node.devices, "ann", "secret")
        backend.subscribe("gone")
        web.failure = (503, b"")
        ctl(node, "auth", "recheck")
        wait_until(lambda: len(web.asked("gone")) >= 4, DEADLINE, "the server is asked again about the filter and the will")
        log_in(node.devices, "ann", "secret", "d1")
        backend.take(topic="gone")


@pytest.mark.parametrize("denied_by", ["answer", "rule", "rule beside an answer"])
def test_a_denied_will_of_a_clean_session_stays_denied_when_its_node_fails(tmp_path, web, denied_by):
    rules = tmp_path / "acl.yaml"
    rules.write_text("rules: [{allow: all}]")
    login = {"name": "fleet", "type": "http", "url": web.logins.url, "timeout": "60s"} if denied_by == "rule" else web.authenticator()
    cluster = FixedUsers(tmp_path, ("a", "b"), config=yaml.safe_dump({"authentication": [login], "authorization.file": str(rules)}))
    try:
        for each in cluster.nodes.values():
            wait_for_users(each)

        def connect(topic):
            return [log_in(cluster.devices["a"], "ann", "right", each, will=wire.will(topic, qos=1)) for each in cluster.ids(topic)]

        backend = log_in(cluster.devices["b"], "root", "right")
        backend.subscribe("will/#", qos=1)
        revoked = connect("will/revoked")
        if denied_by == "answer":
            web.revoked = {"will/revoked"}
            ctl(cluster.nodes["a"], "auth", "recheck")
        else:
            rules.write_text("rules: [{deny: all, topics: [will/revoked]}, {allow: all}]")
            ctl(cluster.nodes["a"], "reload")
        wait_value(cluster.nodes["a"], "skeinmq_authorizations_total", len(revoked), DEADLINE, action="publish", result="deny")
        cluster.clients += revoked + connect("will/kept")  # these claims follow the denials on each link
        cluster.kill("a")
        backend.take(topic="will/kept")
        for client_id in cluster.ids("will/revoked"):
            log_in(cluster.devices["b"], "ann", "right", client_id).close()  # its CONNACK follows the older will
        assert topics_before_end(backend, log_in(cluster.devices["b"], "root", "right")) <= {"will/kept"}
    finally:
        cluster.stop()


def test_a_revoked_certificate_ends_its_delayed_wills_on_all_nodes(tmp_path):
    tls, ports = Certificates(tmp_path / "tls"), {"a": free_port(), "b": free_port()}
    (tmp_path / "c.yaml").write_text("authentication: [{name: c, type: certificate}]\nauthorization.allow_without_rules: true\n")
    files = "cert_file={}&key_file={}&client_ca_file={}&crl_file={}".format(*tls.files("server"), tls.ca, tls.revoke())

    class MutualTls(Cluster):
        def start(self, name):
            super().start(name, ["--config", str(tmp_path / "c.yaml"),
                                 "--listen", f"tls://127.0.0.1:{ports[name]}?name=devices&authentication=c&{files}"])

    def connect(name, context, client_id, **fields):
        return SecureClient(("127.0.0.1", ports[name]), 5, context).handshake(client_id, **fields)

    old = trusting(tls.ca, tls.issue("ann"))
    (tls.folder / "ann.pem").rename(tls.folder / "old.pem")
    renewed = trusting(tls.ca, tls.issue("ann"))
    cluster = MutualTls(tmp_path, tuple(ports))
    try:
        (backend := cluster.join("a")).subscribe("will/#", qos=1)
        ids = {"revoked": cluster.ids("revoked", 12), "kept": cluster.ids("kept", 1)}  # node a relays some of them
        for kind, context in (("revoked", old), ("kept", renewed)):
            for client_id in ids[kind]:
                connect("a", context, client_id, props=LASTING, will=wire.will(f"will/{kind}", qos=1, props=DELAYED)).disconnect(WITH_WILL)
        tls.revoke("old")
        for each in cluster.nodes.values():
            ctl(each, "reload")
        for client_id in ids["revoked"] + ids["kept"]:
            connect("a", renewed, client_id, props=LASTING).disconnect()  # a clean start ends the delay
        backend.take(topic="will/kept")
        assert not topics_before_end(backend, cluster.join("b"))
    finally:
        cluster.stop()
