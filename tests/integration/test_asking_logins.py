"""An acl_url judges the topics of logins by certificate, key, token and password."""

import base64
import contextlib
import hashlib
import subprocess

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from authenticators import SECRET, hs_token
from builtin_users import FixedUsers, ctl, log_in, may_publish, may_subscribe, skeinmqctl, start_node, wait_for_users
from mqtt_client import DEADLINE
from secure import HASH, Certificates, SecureBroker, trusting
from small_stacks import KEY, Device, key_listener, write_keys
from support.broker import program, wait_until
from tenants import Tenant, config_of
from topic_server import TopicServer

pytestmark = pytest.mark.asan

OPEN = {"authorization.allow_without_rules": True, "reload.watch": False}


@pytest.fixture
def web():
    with contextlib.closing(TopicServer()) as made:
        yield made


def asking(web, name, kind, **fields):
    return {"name": name, "type": kind, "acl_url": web.topics.url, "timeout": "60s", **fields}


def expect_judged(web, client, user):
    assert may_publish(client, f"open/{user}") and not may_publish(client, f"secret/{user}")
    assert not may_subscribe(client, "secret/#")
    assert [each["username"] for each in web.asked(f"open/{user}")] == [user]


def test_certificates_keys_tokens_and_passwords(tmp_path, web):
    tls = Certificates(tmp_path / "tls")
    tls.issue("certified")
    (tmp_path / "secret").write_bytes(SECRET)
    (tmp_path / "users").write_text(f"listed:{HASH}\n")
    logins = [asking(web, "certificates", "certificate"), asking(web, "keys", "psk"),
              asking(web, "tokens", "jwt", secret_file=f"{tmp_path}/secret", superuser_claim="root"),
              asking(web, "users", "password_file", file=f"{tmp_path}/users")]
    listeners = {"mutual": "tls://127.0.0.1:0?cert_file={}&key_file={}".format(*tls.files("server")) +
                           f"&client_ca_file={tls.ca}&authentication=certificates",
                 "keys": key_listener(write_keys(tmp_path / "keys", keyed=KEY)), "plain": "tcp://127.0.0.1:0?authentication=tokens,users"}
    with SecureBroker(tmp_path, listeners, yaml.safe_dump({"authentication": logins, **OPEN})) as broker:
        expect_judged(web, broker.client("mutual", context=trusting(tls.ca, tls.files("certified"))).handshake(), "certified")
        with Device(broker.port("keys"), tmp_path / "session", ["psk", "keyed", KEY]) as device:
            expect_judged(web, device.handshake(), "keyed")
        plain = ("127.0.0.1", broker.port("plain"))
        expect_judged(web, log_in(plain, "", hs_token(sub="bearer")), "bearer")
        listed = log_in(plain, "listed", "secret")
        expect_judged(web, listed, "listed")
        assert may_publish(log_in(plain, "", hs_token(root=True)), "secret")
        web.revoked = {"open/listed"}
        assert ctl(broker.running, "auth", "recheck", "listed").stdout.strip() == "connections to recheck: 1"
        assert not may_publish(listed, "open/listed")
        (warning,) = [line for line in broker.running.log().splitlines() if "no acl_url is asked" in line]
        assert f"{broker.running.port}': no acl_url is asked about anonymous clients" in warning, "the test's own listener"


def test_a_built_in_user_needs_both_its_rules_and_the_answer(tmp_path, web):
    def change(**fields):
        api(node, "/api/v1/user-changes", "POST", {"users": [{"name": "ann", "password_hashes": [HASH], **fields}], "existing": "replace"})

    with start_node(tmp_path, yaml.safe_dump({"authentication": [asking(web, "fleet", "builtin")]})) as node:
        change(superuser=True)
        ann = log_in(node.devices, "ann", "secret")
        assert may_publish(ann, "secret") and not web.topics.asked
        change(rules=[{"allow": ["all"], "topics": ["own/#"]}])
        wait_until(lambda: not may_publish(ann, "other"), DEADLINE, "the rules act")
        assert [may_publish(ann, topic) for topic in ("own/a", "own/secret", "other")] == [True, False, False]
        assert [may_subscribe(ann, topic) for topic in ("own/a", "own/secret", "other")] == [True, False, False]
        change()
        wait_until(lambda: may_publish(ann, "other"), DEADLINE, "the rules are gone")
        expect_judged(web, ann, "ann")


def test_the_stored_will_of_a_built_in_user_outlives_its_answer(tmp_path, web):
    config = yaml.safe_dump({"authentication": [asking(web, "fleet", "builtin")]})
    with start_node(tmp_path, config) as node:
        api(node, "/api/v1/user-changes", "POST", {"users": [{"name": "ann", "password_hashes": [HASH]}]})
        log_in(node.devices, "ann", "secret", "d1", lasting=True, will=wire.will("gone", props=[(wire.WILL_DELAY, 3000)]))
    with start_node(tmp_path, config) as node:
        backend = log_in(node.devices, "ann", "secret")
        backend.subscribe("gone")
        log_in(node.devices, "ann", "secret", "d1")
        backend.take(topic="gone")


def test_a_reload_that_adds_acl_url_ends_the_logins_of_a_file(tmp_path, web):
    (tmp_path / "users").write_text(f"ann:{HASH}\n")
    config = yaml.safe_dump({"authentication": [asking(web, "users", "password_file", file=f"{tmp_path}/users")], **OPEN})
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=users"}, config.replace("acl_url", "superuser_claim")) as broker:
        address = ("127.0.0.1", broker.port("main"))
        unasked = log_in(address, "ann", "secret")
        broker.config.write_text(config)
        ctl(broker.running, "reload")
        unasked.expect_closed(0x87)
        expect_judged(web, log_in(address, "ann", "secret"), "ann")


def test_the_owner_asks_although_its_file_has_other_salts(tmp_path, web):
    class OwnFiles(FixedUsers):
        def start(self, name, **settings):
            salt = name.encode() * 12
            parts = [base64.b64encode(each).decode() for each in (salt, hashlib.sha512(b"secret" + salt).digest())]
            (tmp_path / f"{name}.users").write_text("ann:$6${}${}\n".format(*parts))
            self.config = yaml.safe_dump({"authentication": [asking(web, "fleet", "password_file", file=f"{tmp_path}/{name}.users")]})
            super().start(name, **settings)

    cluster = OwnFiles(tmp_path, names=("a", "b"))
    try:
        for node in cluster.nodes.values():
            wait_for_users(node)
        for address in cluster.devices.values():
            device = log_in(address, "ann", "secret", "d1", lasting=True)
            assert may_publish(device, "open") and not may_publish(device, "secret")
            device.disconnect()
    finally:
        cluster.stop()


def test_a_listener_names_the_logins_that_escape(tmp_path, web):
    (tmp_path / "users").write_text(f"ann:{HASH}\n")
    chains = {"mixed": ["users", "fleet"], "beside": ["users"], "judged": ["fleet"]}
    listeners = [{"url": "tcp://127.0.0.1:0", "name": name, "authentication": chain, "allow_anonymous": name == "mixed"}
                 for name, chain in chains.items()]
    logins = [{"name": "users", "type": "password_file", "file": f"{tmp_path}/users"}, web.authenticator()]
    (tmp_path / "c.yaml").write_text(yaml.safe_dump({"listeners": listeners, "authentication": logins, **OPEN}))
    said = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", tmp_path / "c.yaml"], capture_output=True, text=True,
                          check=True).stderr
    assert "'mixed': no acl_url is asked about the clients of 'users' and anonymous clients; without rules they may do everything" in said
    assert "'beside': no acl_url is asked about the clients of 'users';" in said and "'judged'" not in said


@pytest.mark.parametrize("registered", ["user, acl", "acl"])
def test_go_auth_beside_certificates_is_imported(tmp_path, registered):
    tls = Certificates(tmp_path / "tls")
    tls.issue("certified")
    with contextlib.closing(TopicServer("json")) as web:
        options = {"backends": "http", "http_host": "127.0.0.1", "http_port": web.topics.server.server_port, "http_getuser_uri": "/user",
                   "http_aclcheck_uri": "/acl", "http_response_mode": "json", "http_timeout": 60, "http_register": registered}
        conf = tmp_path / "mosquitto.conf"
        conf.write_text("auth_plugin /go-auth.so\n" + "".join(f"auth_opt_{name} {value}\n" for name, value in options.items()) +
                        "listener 8883 127.0.0.1\nrequire_certificate true\nuse_identity_as_username true\n" +
                        "cafile {}\ncertfile {}\nkeyfile {}\n".format(tls.ca, *tls.files("server")))
        done = skeinmqctl("import", conf)
        assert "`authentication: [go-auth-certificates]`" in done.stderr
        config = yaml.safe_load(done.stdout)
        del config["listeners"]
        listener = "tls://127.0.0.1:0?cert_file={}&key_file={}".format(*tls.files("server"))
        with SecureBroker(tmp_path, {"main": f"{listener}&client_ca_file={tls.ca}&authentication=go-auth-certificates"},
                          yaml.safe_dump(config)) as broker:
            expect_judged(web, broker.client("main", context=trusting(tls.ca, tls.files("certified"))).handshake(), "certified")


def test_a_tenants_superuser_is_asked_about(tmp_path, web):
    with start_node(tmp_path, config_of(authentication=[asking(web, "fleet", "builtin")])) as node:
        device = Tenant(node, "acme").join()
        assert may_publish(device, "open") and not may_publish(device, "secret")
        api(node, "/api/v1/users/acme:dev", "PATCH", {"superuser": True, "rules": [{"allow": ["all"], "topics": ["own/#"]}]})
        wait_until(lambda: not may_publish(device, "other"), DEADLINE, "the rules act")


def test_a_changed_password_ends_the_wills_of_relayed_clients_too(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"ann:{HASH}\nbob:{HASH}\n")

    class SharedFile(FixedUsers):
        def start(self, name, **settings):
            self.config = yaml.safe_dump({"authentication": [{"name": "fleet", "type": "password_file", "file": str(users)}], **OPEN})
            super().start(name, **settings)

    cluster = SharedFile(tmp_path, names=("a", "b"))
    try:
        for node in cluster.nodes.values():
            wait_for_users(node)
        backend = log_in(cluster.devices["a"], "bob", "secret")
        backend.subscribe("gone", qos=1)
        devices = [log_in(cluster.devices["a"], "ann", "secret", f"d{number}", lasting=True, will=wire.will("gone", b"%d" % number, qos=1))
                   for number in range(8)]
        users.write_text(f"bob:{HASH}\n")
        ctl(cluster.nodes["a"], "reload")
        for number, device in enumerate(devices):
            device.expect_closed(0x87)
            wait_until(lambda number=number: not api(cluster.nodes["a"], f"/api/v1/clients/d{number}")["connected"], DEADLINE, "it is over")
        log_in(cluster.devices["b"], "bob", "secret").publish("gone", b"end", qos=1)
        assert backend.take().payload == b"end"
    finally:
        cluster.stop()


def test_other_ways_to_escape_are_named(tmp_path, web):
    database = {"url": "postgresql://mq@127.0.0.1:9/fleet", "query": "SELECT password_hash FROM devices WHERE name = ${username}",
                "acl_query": "SELECT permission, action, topic FROM rules WHERE name = ${username} ORDER BY 1"}
    listeners = [{"url": "tcp://127.0.0.1:0", "name": "judged", "authentication": ["fleet"]},
                 {"url": "tcp://127.0.0.1:0", "name": "open", "allow_anonymous": True}]
    logins = [asking(web, "fleet", "postgres", **database)]
    (tmp_path / "c.yaml").write_text(yaml.safe_dump({"listeners": listeners, "authentication": logins, **OPEN}))
    said = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", tmp_path / "c.yaml"], capture_output=True, text=True,
                          check=True).stderr
    assert "'fleet': acl_url is never asked" in said and "'open': no acl_url is asked about anonymous clients" in said
