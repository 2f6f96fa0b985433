"""An authenticator's acl_url: a web server decides about each topic, on one node and on three."""

import contextlib
import itertools
import signal
import socket
import struct
import subprocess
import time

import mqtt_wire as wire
import pytest
import yaml
from authenticators import SECRET, hs_token
from builtin_users import (
    EtcdUsers,
    answer_to,
    arguments_for,
    ctl,
    log_in,
    may_publish,
    may_subscribe,
    skeinmqctl,
    start_node,
    wait_for_users,
)
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from support.broker import program, wait_until
from topic_server import DIALECTS, TopicServer

pytestmark = [pytest.mark.asan, pytest.mark.tsan]

BUSY = 0x89
WITH_WILL = 0x04


@pytest.fixture
def web(request):
    with contextlib.closing(TopicServer(getattr(request, "param", "emqx"))) as made:
        yield made


@pytest.fixture
def start(tmp_path, web):
    with contextlib.ExitStack() as nodes:
        def make(more=None, **fields):
            config = {"authentication": [web.authenticator(**fields)], **(more or {})}
            return nodes.enter_context(start_node(tmp_path, yaml.safe_dump(config)))
        yield make


def join(node, user="ann", client_id="", **fields):
    return log_in(node.devices, user, "right", client_id, **fields)


def backend_of(node):
    backend = join(node, "root")
    backend.subscribe("#", qos=1)
    return backend


@pytest.mark.parametrize("web", DIALECTS, indirect=True)
def test_the_server_decides_and_is_asked_once(start, web):
    node = start()
    assert answer_to(node.devices, "ann", "wrong") == 0x86
    backend, device = backend_of(node), join(node, client_id="d1")
    assert [may_publish(device, topic) for topic in ("secret", "open", "secret", "open")] == [False, True, False, True]
    assert [backend.take().topic for _ in range(2)] == ["open", "open"]
    assert may_subscribe(device, "$share/g/jobs/#") and not may_subscribe(device, "secret/#")
    assert may_subscribe(device, "unreadable") == (web.dialect == "emqx")
    backend.publish("jobs/1")
    device.take(topic="jobs/1")
    own = {"action": "publish", "peerhost": "127.0.0.1", "listener": "devices"} if web.dialect == "emqx" else {"acc": 2}
    assert web.asked("open") == [{"username": "ann", "clientid": "d1", "topic": "open", **own}]
    assert len(web.asked("secret")) == 1 and web.asked("#") == []
    assert "the answer of acl_url" in ctl(node, "clients", "problems").stdout
    assert "without access rules" not in node.log()


def test_access_rules_decide_what_is_ignored_and_their_denials_always_hold(start, tmp_path):
    rules = {"default": "deny", "rules": [{"deny": "all", "topics": ["plant/keys/#"]}, {"allow": "all", "topics": ["ignored/yes"]}]}
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rules))
    node = start({"authorization": {"file": str(tmp_path / "rules.yaml")}})
    root, device = join(node, "root"), join(node)
    for may in (may_publish, may_subscribe):
        assert [may(device, topic) for topic in ("ignored/yes", "ignored/no", "plant/keys/a")] == [True, False, False]
    device.subscribe("plant/#")
    root.publish("plant/keys/a")
    root.publish("plant/t")
    device.take(topic="plant/t")


@pytest.mark.parametrize(("web", "failure"), [("status", (503, b"")), ("emqx", (404, b"")), ("json", (404, b"")),
                                              ("emqx", (200, b"<html>"))], indirect=["web"])
def test_an_outage_is_no_denial(start, web, failure):
    node = start(acl_cache="1s")
    backend = backend_of(node)
    old = Client(node.devices, 4).handshake("old", user="ann", password="right", clean=False)
    old.publish("known", qos=1)
    web.failure = failure
    wait_until(lambda: old.publish("known", qos=1) and "http_backend.acl_failed" in node.log(), DEADLINE, "a renewal has failed")
    old.publish("known", b"last", 1)
    old.send(wire.publish(4, "new", b"once", 2, 7))
    old.expect_closed()
    new = join(node)
    new.send(wire.subscribe(5, 1, [("new", 0)]))
    assert new.expect_closed() == BUSY
    assert answer_to(node.devices, "ann", "right", will=wire.will("gone")) == BUSY
    web.failure = None
    old = Client(node.devices, 4).handshake("old", user="ann", password="right", clean=False)
    old.send(wire.publish(4, "new", b"once", 2, 7, dup=True))
    old.expect(wire.PUBREC, packet_id=7)
    while backend.take(topic="known").payload != b"last":
        pass
    backend.take(topic="new", payload=b"once")


@pytest.mark.parametrize("web", ["json"], indirect=True)
def test_a_failing_superuser_route_makes_ordinary_users(start, web):
    node = start(cache_allowed="1h")
    working, web.superusers.answer = web.superusers.answer, lambda _: (500, b"")
    assert not may_publish(join(node, "root"), "secret")
    node.wait_log("http_backend.superuser_failed")
    web.superusers.answer = working
    assert may_publish(join(node, "root"), "secret")


@pytest.mark.long
def test_known_topics_flow_through_a_minute_without_answers(start, web):
    node = start(acl_cache="1s", timeout="5s")
    reader, device = join(node), join(node)
    reader.subscribe("known", qos=1)
    end = time.monotonic() + 60
    while time.monotonic() < end:
        device.publish("known", qos=1)
        reader.take(topic="known")
        web.failure = (503, b"")
        web.running.clear()
        time.sleep(0.02)
    assert "http_backend.acl_failed" in node.log()


def test_an_expired_answer_is_renewed_when_it_is_used(start, web):
    node = start(acl_cache="1s")
    root, device = join(node, "root"), join(node)
    device.subscribe("in", "fence")
    assert may_publish(device, "out")

    def receives():
        root.publish("in")
        root.publish("fence")
        return device.take().topic == "in" and device.take(topic="fence") is not None

    for allowed in (False, True):
        web.revoked = set() if allowed else {"in", "out"}
        wait_until(lambda allowed=allowed: may_publish(device, "out") == receives() == allowed, DEADLINE, "the new answers act")


def test_a_recheck_clears_the_answers_and_explain_shows_them(start, web):
    node = start()
    ann, bob = join(node, client_id="d1"), join(node, "bob")
    ann.subscribe("in")
    assert may_publish(ann, "out") and may_publish(bob, "out")
    assert "the answer of acl_url" in ctl(node, "explain", "out", "--client", "d1").stdout
    assert "acl_url has not been asked" in ctl(node, "explain", "other", "--client", "d1").stdout
    web.revoked = {"in", "out"}
    assert ctl(node, "auth", "recheck", "ann").stdout.strip() == "connections to recheck: 1"
    assert not may_publish(ann, "out") and may_publish(bob, "out")
    node.wait_log("access.subscription_lost")
    join(node, "root").publish("in", qos=1)
    ann.barrier()


def test_a_recheck_revokes_a_will(start, web):
    node = start()
    backend = backend_of(node)
    devices = [join(node, will=wire.will(topic)) for topic in ("revoked", "kept")]
    web.revoked = {"revoked"}
    ctl(node, "auth", "recheck")
    wait_until(lambda: not may_publish(devices[0], "revoked"), DEADLINE, "the new answer has come")
    for device in devices:
        device.drop()
    while (message := backend.take()).payload:  # of may_publish()
        pass
    assert message.topic == "kept"


def test_a_revoked_will_of_a_clean_session_does_not_return_after_a_crash(start, web):
    node = start()
    devices = [join(node, will=wire.will(topic, b"gone", qos=1, retain=True)) for topic in ("will/revoked", "will/kept")]
    web.revoked = {"will/revoked"}
    ctl(node, "auth", "recheck")
    wait_until(lambda: not may_publish(devices[0], "will/revoked"), DEADLINE, "the new answer has come")
    for device in devices:  # they may be on two shards
        device.publish("synced", b"x", qos=1, retain=True)
    node.expected_exit = -signal.SIGKILL
    node.kill()
    root = join(start(), "root")
    root.subscribe("will/#", qos=1)
    topics = {root.take().topic}
    log_in(root.address, "root", "right").publish("will/end", qos=1)
    while "will/end" not in topics:
        topics.add(root.take().topic)
    assert topics == {"will/kept", "will/end"}


def test_after_a_crash_only_a_denying_rule_ends_a_will_that_the_server_has_allowed(start, tmp_path):
    def start_with(*rules):
        (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"default": "deny", "rules": list(rules)}))
        return start({"authorization": {"file": str(tmp_path / "rules.yaml")}})

    node = start_with()
    devices = [join(node, will=wire.will(topic, b"gone", qos=1, retain=True)) for topic in ("will/denied", "will/kept")]
    for device in devices:  # they may be on two shards
        device.publish("synced", b"x", qos=1, retain=True)
    node.expected_exit = -signal.SIGKILL
    node.kill()
    root = join(start_with({"deny": "all", "topics": ["will/denied"]}), "root")
    root.subscribe("will/#", qos=1)
    topics = {root.take().topic}
    log_in(root.address, "root", "right").publish("will/end", qos=1)
    while "will/end" not in topics:
        topics.add(root.take().topic)
    assert topics == {"will/kept", "will/end"}


def test_a_null_acl_in_a_login_answer_brings_no_rules(start, web):
    web.login_fields = {"acl": None}
    device = join(start())
    assert may_publish(device, "open") and not may_publish(device, "secret")


def test_a_quick_reconnect_does_not_cut_off_the_last_packets(start, web):
    node = start()
    backend, device = backend_of(node), join(node, client_id="d1", will=wire.will("will"))
    web.running.clear()
    device.send(wire.publish(5, "reading"), wire.disconnect(5))
    wait_until(lambda: web.asked("reading"), DEADLINE, "the server is asked")
    again = Client(node.devices, 5)
    again.send(wire.connect(5, "d1", user="ann", password="right"))
    wait_until(lambda: len(web.logins.asked) == 3, DEADLINE, "the next login is under way")
    join(node, "bob")  # a later login has been answered
    web.running.set()
    again.expect(wire.CONNACK, reason=0)
    again.publish("next")
    assert [backend.take().topic for _ in range(2)] == ["reading", "next"]


def test_wills_and_stored_filters_are_asked_about_at_connect(start, web):
    node = start({"auto_subscribe": [{"client_id": "d*", "topics": ["cmd/%c", "secret/%c"]}]})
    device = join(node, client_id="d1", lasting=True)
    device.subscribe("old/#", qos=1)
    device.disconnect()
    root = join(node, "root")
    for topic in ("old/a", "secret/d1", "cmd/d1"):
        root.publish(topic, qos=1)
    node.stop()
    web.revoked = {"old/#"}
    node = start()
    join(node, client_id="d1", lasting=True).take(topic="cmd/d1")
    backend = backend_of(node)
    for topic in ("secret", "gone"):
        join(node, client_id="w", will=wire.will(topic)).drop()
    backend.take(topic="gone")


def test_a_tenants_client_is_asked_about_with_its_own_names(start, web):
    node = start({"tenants": {"list": [{"name": "acme"}]}}, read_tenant=True, rename={"clientid": "clientId"})
    backend = backend_of(node)
    web.login_fields = {"tenant": "acme"}
    device = join(node, client_id="d1", will=wire.will("gone"))
    device.subscribe("$share/g/jobs")
    assert not may_publish(device, "secret")
    device.publish("jobs")
    device.take(topic="jobs")
    device.drop()
    assert [backend.take().topic for _ in range(2)] == ["tenants/acme/jobs", "tenants/acme/gone"]
    assert web.asked("jobs")[0] == {"username": "ann", "clientId": "d1", "tenant": "acme", "topic": "jobs", "group": "g",
                                    "action": "subscribe", "peerhost": "127.0.0.1", "listener": "devices"}
    assert web.logins.asked[-1][1]["clientId"] == "d1"


def test_a_worker_follows_its_queue_to_a_filter_that_is_asked_about(start, web, tmp_path):
    node = start({"queues": [{"name": "q", "from": "before"}]})
    worker = join(node, client_id="w", lasting=True)
    worker.subscribe("$share/q/before", qos=1)
    (file,) = tmp_path.glob("users-*.yaml")
    file.write_text(file.read_text().replace("before", "after"))
    web.running.clear()
    ctl(node, "reload")
    join(node, "root").publish("after", qos=1)
    web.running.set()
    worker.take(topic="after")


def test_invented_topics_delay_no_login(start, web):
    node = start()
    web.running.clear()
    floods = [join(node) for _ in range(8)]
    for flood in floods:
        flood.send(wire.subscribe(5, 1, [(f"invented/{number}", 0) for number in range(40)]))
    wait_until(lambda: len(web.topics.asked) >= 32, DEADLINE, "all connections to the server are taken")
    join(node, "bob").barrier()
    web.running.set()
    for flood in floods:
        flood.expect_suback(codes=[0] * 40)


def test_a_reload_that_adds_acl_url_leaves_no_client_unasked(start, web, tmp_path):
    node = start()
    (file,) = tmp_path.glob("users-*.yaml")
    with_url = file.read_text()
    for text in (with_url.replace("acl_url", "#"), with_url):
        device = join(node)
        file.write_text(text)
        ctl(node, "reload")
        device.expect_closed(0x87)
    assert may_publish(join(node), "open") and web.asked("open")


def test_fields_that_would_separate_clients_are_named_once(tmp_path, web):
    (tmp_path / "secret").write_bytes(SECRET)
    logins = [{"name": "fleet", "type": "http", "url": web.logins.url}, {"name": "jwt", "type": "jwt", "secret_file": f"{tmp_path}/secret"}]
    web.login_fields = {"clientid_override": "acme-1", "client_attrs": {}}
    with start_node(tmp_path, yaml.safe_dump({"authentication": logins}), chain="jwt,fleet") as node:
        for _ in range(3):
            join(node).disconnect()
        log_in(node.devices, "", hs_token(sub="bob", client_attrs={"team": "acme"})).disconnect()
        node.wait_log("login.field_ignored field=client_attrs user_name=bob")
        assert node.log().count("login.field_ignored field=clientid_override") == 1


@pytest.mark.parametrize(("fields", "error"), [
    ({"dialect": "go_auth"}, "needs response: status, json or text"),
    ({"response": "json"}, "need dialect: go_auth"),
    ({"superuser_url": "http://127.0.0.1/s"}, "need dialect: go_auth"),
    ({"rename": {"client_id": "id"}}, "new names for username, password, clientid"),
    ({"rename": {"clientid": "id", "username": "id"}}, "two fields the name 'id'"),
    ({"rename": {"clientid": "username"}}, "two fields the name 'username'"),
    ({"acl_url": "app/acl"}, "http://"),
    ({"type": "certificate", "acl_url": None, "rename": {"clientid": "id"}}, "are for the type http, or need acl_url"),
    ({"type": "certificate", "superuser_url": "http://127.0.0.1/s"}, "is for the type http")])
def test_mistakes_are_named(tmp_path, fields, error):
    entry = {"name": "app", "type": "http", "url": "http://127.0.0.1/a", "acl_url": "http://127.0.0.1/b", **fields}
    (tmp_path / "c.yaml").write_text(yaml.safe_dump({"authentication": [{name: value for name, value in entry.items() if value}]}))
    done = subprocess.run([program(), "--check-config", "--config", tmp_path / "c.yaml"], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and error in done.stderr


@pytest.mark.parametrize("web", ["json"], indirect=True)
def test_go_auth_is_imported_and_stays_closed_until_the_operator_opens_it(tmp_path, web):
    web.logins.answer = lambda body: (web.judge_topic if "acc" in body else web.judge_login)(body)
    options = {"backends": "http", "http_host": "127.0.0.1", "http_port": web.logins.server.server_port, "http_getuser_uri": "/user",
               "http_aclcheck_uri": "/acl", "http_response_mode": "json", "http_timeout": 60, "cache": "true", "acl_cache_seconds": 20}
    conf = tmp_path / "mosquitto.conf"
    conf.write_text("listener 1883\nallow_anonymous true\nauth_plugin /go-auth.so\n" +
                    "".join(f"auth_opt_{name} {value}\n" for name, value in options.items()))
    done = skeinmqctl("import", conf)
    config = yaml.safe_load(done.stdout)
    assert "authentication: [go-auth]" in done.stderr and config["authentication"][0]["acl_cache"] == "20s"
    assert all("authentication" not in each and not each["allow_anonymous"] for each in config.pop("listeners"))
    with start_node(tmp_path, yaml.safe_dump(config), chain="go-auth") as node:
        device = join(node)
        assert may_publish(device, "open") and not may_publish(device, "secret")
    conf.write_text(conf.read_text() + "auth_opt_http_params_mode form\n")
    assert "SkeinMQ sends only JSON" in skeinmqctl("import", conf).stderr


class Asking(EtcdUsers):
    def __init__(self, folder, web):
        self.config = yaml.safe_dump({"authentication": [web.authenticator()]})
        super().__init__(folder, settings={"cluster.keep_connections": "true"})
        for node in self.nodes.values():
            wait_for_users(node)

    def start(self, name):
        self.arguments = arguments_for(self.folder, self.devices[name][1], self.config)
        EtcdCluster.start(self, name)
        self.nodes[name].devices = self.devices[name]


@pytest.fixture
def cluster(tmp_path, web):
    made = Asking(tmp_path, web)
    yield made
    made.stop()


@pytest.mark.parametrize("web", ["emqx", "json"], indirect=True)
def test_relayed_clients_keep_their_order_with_aliases_and_every_qos(cluster):
    backend = backend_of(cluster.nodes["a"])
    topics = [f"{'secret' if number % 3 == 1 else 'open'}/{number}" for number in range(12)]
    for qos in range(3):
        for name, lasting in (("a", True), ("b", True), ("c", False)):
            device = join(cluster.nodes[name], client_id="d1", lasting=lasting)
            device.send(*(wire.publish(5, text, b"", qos, device.new_id(), props=[(wire.TOPIC_ALIAS, 1)])
                          for topic in topics for text in (topic, "")))
            allowed = [topic for topic in topics if "open" in topic for _ in range(2)]
            assert [backend.take().topic for _ in allowed] == allowed
            answers = [device.receive() for _ in range(2 * len(topics) if qos else 0)]
            for number, answer in enumerate(answers):
                assert answer.reason == (0 if "open" in topics[number // 2] else 0x87)
                if qos == 2 and answer.reason == 0:
                    device.send(wire.ack(5, wire.PUBREL, answer.packet_id))
                    device.expect(wire.PUBCOMP)
            device.disconnect()


@pytest.mark.parametrize("end", ["takeover", "outage"])
def test_a_disconnect_behind_a_waiting_publish_withdraws_the_will(cluster, web, end):
    backend = backend_of(cluster.nodes["a"])
    for number, (node, lasting, reason) in enumerate(itertools.product(cluster.nodes.values(), (False, True), (0, WITH_WILL))):
        device = join(node, client_id="d1", lasting=lasting, will=wire.will(f"will/{number}"))
        web.running.clear()
        device.send(wire.publish(5, f"secret/{number}"))
        wait_until(lambda number=number: web.asked(f"secret/{number}"), DEADLINE, "the server is asked")
        device.send(wire.disconnect(5, reason))
        ctl(node, "clients", "list")  # the owner of a relayed client has the bytes
        if end == "takeover":
            join(cluster.nodes["c" if node is cluster.nodes["b"] else "b"], client_id="d1").disconnect()
        web.failure = (503, b"")
        web.running.set()
        device.expect_closed()
        web.failure = None
        if reason == WITH_WILL:
            backend.take(topic=f"will/{number}")


def test_rights_hold_through_a_reset_a_recheck_and_a_hand_over(cluster, web):
    a, b = cluster.nodes["a"], cluster.nodes["b"]
    backend = backend_of(a)
    for name, node in cluster.nodes.items():  # one reading and DISCONNECT, and the device is gone before the answer comes
        device = join(node, client_id="brief", lasting=True, will=wire.will("will"))
        web.running.clear()
        device.send(wire.publish(5, f"reading/{name}"), wire.disconnect(5))
        wait_until(lambda name=name: web.asked(f"reading/{name}"), DEADLINE, "the server is asked")
        device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        device.close()
        ctl(a, "clients", "list")  # each shard has had a turn
        web.running.set()
        backend.take(topic=f"reading/{name}")
    backend.disconnect()
    devices = [join(a, client_id=f"d{number}", lasting=True) for number in range(12)]
    for device in devices:
        device.subscribe("commands", qos=1)
        assert all(may_publish(device, "out") for _ in range(5))
    web.revoked = {"out"}
    assert ctl(b, "auth", "recheck").stdout.strip() == "connections to recheck: 12"
    assert not any(may_publish(device, "out") for device in devices)
    cluster.drain("c")
    join(b, "root").publish("commands", qos=1)
    for device in devices:
        device.take(topic="commands")
        assert may_publish(device, "open") and not may_publish(device, "secret")
    # An owner without acl_url would skip the questions.
    arguments_for(cluster.folder, b.devices[1], cluster.config.replace("acl_url", "#"))
    b.process.send_signal(signal.SIGHUP)
    wait_until(lambda: {answer_to(a.devices, "ann", "right", f"e{number}", lasting=True) for number in range(12)} == {0, 0x87},
               DEADLINE, "b refuses the logins of a")
