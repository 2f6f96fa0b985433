"""TLS with pre-shared keys (docs/certificates.md)."""

import contextlib
import subprocess

import mqtt_wire as wire
import pytest
from builtin_users import add_user, ctl, wait_for_users
from fixed_cluster import LASTING, Cluster
from imported_setups import Imported
from mqtt_client import DEADLINE, Client
from secure import HASH, NO_RULES, Certificates, SecureBroker, trusting
from small_stacks import KEY, LOGINS, REFUSED, Device, handshake_of, key_listener, write_keys
from support.broker import free_port, program, wait_until

pytestmark = pytest.mark.asan

HEX = KEY.encode().hex()
ZEROS = "0000" + HEX
ANN = ["psk", "ann", KEY]


@pytest.fixture
def keys(tmp_path):
    return write_keys(tmp_path / "keys.txt", ann=KEY, bob=KEY, eve=KEY)


def publishes(port, identity, key, *more, environment=None):
    done = subprocess.run(["mosquitto_pub", "-h", "127.0.0.1", "-p", str(port), "--psk-identity", identity, "--psk", key, "-V", "5",
                           "-t", f"of/{identity}", "-m", "hello", "-q", "1", "-d", *more],
                          capture_output=True, text=True, timeout=DEADLINE, env=environment, check=False)
    return "received PUBACK" in done.stdout and "failed" not in done.stderr


def check(folder, listener, *arguments):
    (folder / "check.yaml").write_text(LOGINS)
    return subprocess.run([program(), "--set=data_dir=", "--config", folder / "check.yaml", "--listen", listener,
                          *(arguments or ["--check-config"])], capture_output=True, text=True, timeout=DEADLINE, check=False)


@pytest.mark.parametrize("with_certificate", [False, True])
@pytest.mark.parametrize("version", ["1.2", "1.3"])
def test_mosquitto_pub_connects_only_with_a_listed_key(tmp_path, keys, version, with_certificate):
    # --tls-version names only the oldest version.
    (tmp_path / "openssl.cnf").write_text(f"openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nMaxProtocol=TLSv{version}\n")
    (tmp_path / "acl.yaml").write_text("rules: [{allow: publish, topics: [of/%u]}]")
    keys.write_text(f"ann:{HEX}\nzeros:{ZEROS}\nodd:f{HEX}\n")
    listener = key_listener(keys) + f"&tls_min_version={version}&authorization_file={tmp_path}/acl.yaml"
    if with_certificate:
        listener += "&cert_file={}&key_file={}".format(*Certificates(tmp_path / "tls").files("server"))
    with SecureBroker(tmp_path, {"main": listener}, LOGINS) as broker:
        def works(*login):
            return publishes(broker.port("main"), *login, "--tls-version", f"tlsv{version}",
                             environment={"OPENSSL_CONF": str(tmp_path / "openssl.cnf")})
        assert works("ann", HEX, "-u", "somebody-else") and works("zeros", ZEROS) and works("odd", f"f{HEX}")
        assert not works("ann", ZEROS)
        broker.wait_log("bad record mac" if version == "1.2" else "binder does not verify")
        assert not works("zeros", HEX) and not works("nobody", HEX)
        keys.write_text(f"new:{HEX}\n")
        ctl(broker.running, "reload")
        assert works("new", HEX) and not works("ann", HEX)
        assert HEX not in broker.running.log() + ctl(broker.running, "config", "--json").stdout


@pytest.mark.parametrize(("fields", "cipher", "result"), [
    ("", "PSK-WITH-AES-128-GCM-SHA256", "full"), ("", "PSK-WITH-AES-128-CCM", "full"), ("", "PSK-WITH-AES-128-CBC-SHA256", REFUSED),
    ("&ciphers=PSK", "PSK-WITH-AES-128-CBC-SHA256", "full"), ("&ciphers=kPSK+AESCCM:@SECLEVEL=0", "PSK-WITH-AES-128-CCM-8", "full")])
def test_ciphers(tmp_path, keys, fields, cipher, result):
    with SecureBroker(tmp_path, {"main": key_listener(keys) + fields}, LOGINS) as broker:
        assert handshake_of(broker.port("main"), tmp_path / "session", ANN, f"TLS-{cipher}") == result


def test_a_removed_or_changed_key_ends_its_connection_and_its_tls_session(tmp_path, keys):
    watching = LOGINS.replace("watch: false", "watch: true")
    with SecureBroker(tmp_path, {"main": key_listener(keys)}, watching) as broker, contextlib.ExitStack() as stack:
        ways = {name: (broker.port("main"), tmp_path / name, ["psk", name, KEY]) for name in ("ann", "bob", "eve")}
        ann, bob, eve = (stack.enter_context(Device(*way)) for way in ways.values())
        ann.handshake("ann").subscribe("wills/#")
        bob.handshake("bob")
        eve.handshake("eve", will=wire.will("wills/eve"))
        write_keys(tmp_path / "new.txt", ann=KEY, bob="another sixteen.").replace(keys)
        bob.expect_closed(0x87)
        eve.expect_closed(0x87)
        assert [handshake_of(*way) for way in ways.values()] == ["full", REFUSED, REFUSED]
        ann.barrier()  # no will


def test_a_removed_or_changed_key_leaves_no_will(tmp_path, keys):
    config = LOGINS.replace("[", f"[{{name: web, type: http, url: 'http://127.0.0.1:{free_port()}/'}}, ")
    listeners = {"main": key_listener(keys), "people": "tcp://127.0.0.1:0?authentication=web"}
    with SecureBroker(tmp_path, listeners, config) as broker, contextlib.ExitStack() as stack:
        def connect(identity, client_id, **fields):
            device = stack.enter_context(Device(broker.port("main"), tmp_path / client_id, ["psk", identity, KEY]))
            return device.handshake(client_id, **fields)

        def take_over(identity, key):
            """A clean start ends the session, and so makes its will due."""
            with Device(broker.port("main"), tmp_path / "later", ["psk", identity, key]) as device:
                device.handshake(f"{identity}-away")
            (tmp_path / "later").unlink(missing_ok=True)

        (watcher := connect("ann", "watcher")).subscribe("wills/#")
        live = [connect(name, name, will=wire.will(f"wills/{name}")) for name in ("bob", "eve")]
        for name in ("ann", "bob", "eve"):
            away = connect(name, f"{name}-away", props=LASTING, will=wire.will(f"wills/{name}", props=[(wire.WILL_DELAY, 3600)]))
            away.send(wire.disconnect(5, 0x04))
            away.expect_closed()
        write_keys(keys, ann=KEY, bob=KEY.upper())
        ctl(broker.running, "reload")
        for device in live:
            device.expect_closed(0x87)
        wait_until(lambda: broker.running.log().count("access.refused") == 2, DEADLINE, "both delayed wills are dropped")
        take_over("bob", KEY.upper())
        take_over("ann", KEY)
        watcher.take(topic="wills/ann")
        watcher.barrier()


def test_a_wrong_file_keeps_the_keys_and_a_wrong_certificate_delays_no_revocation(tmp_path, keys):
    authority = Certificates(tmp_path / "tls")
    listener = key_listener(keys) + "&cert_file={}&key_file={}".format(*authority.files("server"))
    with SecureBroker(tmp_path, {"main": listener}, LOGINS) as broker:
        keyless = broker.client("main", context=trusting(authority.ca))
        keyless.send(wire.connect(5, "ann", user="ann"))
        keyless.expect_refused(0x86)
        keys.write_text("<html>")
        ctl(broker.running, "reload", code=3)
        with Device(broker.port("main"), tmp_path / "session", ANN) as device:
            device.handshake()
            write_keys(keys, bob=KEY)
            (authority.folder / "server.pem").write_text("")
            ctl(broker.running, "reload", code=3)
            device.expect_closed(0x87)


def test_websocket(tmp_path, keys):
    with SecureBroker(tmp_path, {"main": key_listener(keys).replace("tls://", "wss://")}, LOGINS) as broker:
        with Device(broker.port("main"), tmp_path / "session", ANN) as device:
            device.ask_by_websocket(wire.connect(4, "ann"), b"\x20\x02\x00\x00")


def test_each_tenant_has_its_own_keys(tmp_path, keys):
    others = write_keys(tmp_path / "others.txt", ann=KEY.upper())
    listeners = {"acme": key_listener(keys) + "&tenant=acme", "other": key_listener(others) + "&tenant=other"}
    with SecureBroker(tmp_path, listeners, LOGINS) as broker:
        operator = Client(broker.running.address, 5).handshake()
        operator.subscribe("#")
        assert publishes(broker.port("acme"), "ann", HEX) and not publishes(broker.port("other"), "ann", HEX)
        assert operator.take().topic.endswith("/acme/of/ann")
        assert [handshake_of(broker.port(name), tmp_path / "session", ANN) for name in listeners] == ["full", REFUSED]
        assert "also works" not in broker.running.log()
    assert "also works" in check(tmp_path, listeners["acme"], "--listen", key_listener(keys) + "&tenant=other", "--check-config").stderr


def test_an_identity_can_be_tied_to_a_user_and_to_its_client_id(tmp_path, keys):
    config = NO_RULES + "authentication: [{name: keys, type: psk, registered: true, client_id_must_match: true}]\n"
    with SecureBroker(tmp_path, {"main": key_listener(keys)}, config) as broker:
        wait_for_users(broker.running)
        add_user(broker.running, "ann")
        for name, client_id, reason in [("ann", "ann", 0), ("ann", "bob", 0x85), ("bob", "bob", 0x87)]:
            with Device(broker.port("main"), tmp_path / name, ["psk", name, KEY]) as device:
                device.send(wire.connect(5, client_id))
                device.expect(wire.CONNACK, reason=reason)


def test_a_relayed_device_has_its_name_and_is_revoked(tmp_path):
    ports = {"a": free_port(), "b": free_port()}
    (tmp_path / "config.yaml").write_text(LOGINS)
    (tmp_path / "acl.yaml").write_text("rules: [{allow: publish, topics: [of/%u]}, {allow: will}]")

    class KeyCluster(Cluster):
        def start(self, name):
            listener = key_listener(write_keys(tmp_path / f"{name}.txt", ann=KEY), ports[name])
            super().start(name, ["--config", f"{tmp_path}/config.yaml", "--listen",
                                 f"{listener}&name=main&authorization_file={tmp_path}/acl.yaml"])

    cluster = KeyCluster(tmp_path, tuple(ports))
    try:
        (watcher := cluster.join("a")).subscribe("of/#", qos=1)
        for name, port in ports.items():  # one of the two nodes relays
            with Device(port, tmp_path / f"{name}.session", ANN) as device:
                device.handshake("device", clean=False, props=LASTING, will=wire.will("of/ann", b"will", qos=1))
                device.publish("of/ann", b"online", qos=1)
                watcher.take(payload=b"online")
                device.publish("of/bob", qos=1, ok=(0x87,))
                write_keys(tmp_path / f"{name}.txt", ann=KEY.upper())
                ctl(cluster.nodes[name], "reload")
                device.expect_closed(0x87)
        watcher.fence(cluster.join("b"))
    finally:
        cluster.stop()


@pytest.mark.parametrize("by_identity", [True, False])
def test_an_imported_listener(tmp_path, by_identity):
    conf = "psk_file keys\npassword_file users\nacl_file acl\nlistener PORT 127.0.0.1\npsk_hint my plant\n"
    conf += "use_identity_as_username true\n" * by_identity
    node = Imported(tmp_path, conf, keys=f"ann:{HEX}\nbob\n", users=f"ann:{HASH}\n", acl="pattern write of/%u\n")
    assert "ciphers: PSK" in node.said and "keys:2: not of the form" in node.said
    with node:
        assert publishes(node.port, "ann", HEX) == by_identity
        assert publishes(node.port, "ann", HEX, "-u", "ann", "-P", "secret")
        assert not publishes(node.port, "ann", ZEROS, "-u", "ann", "-P", "secret")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows(tmp_path, keys, encoding):
    keys.write_bytes(f"ann : {HEX.upper()} \r\n\r\n# old\r\n".encode(encoding))
    with SecureBroker(tmp_path, {"main": key_listener(keys)}, LOGINS) as broker:
        assert publishes(broker.port("main"), "ann", HEX)


@pytest.mark.parametrize(("line", "said"), [
    (f"bob:0x{HEX}", "hexadecimal"), ("bob:", "hexadecimal"), (HEX, "not of the form"), (f"bob:{HEX * 17}", "more than 256"),
    (f"{'b' * 257}:{HEX}", "more than 256"), (f"ann:{HEX}", "twice"), ("bob:1234", "guessed")], ids=range(7))
def test_a_wrong_line_gets_a_warning_without_its_key(tmp_path, keys, line, said):
    keys.write_text(f"ann:{HEX}\n{line}\n")
    done = check(tmp_path, key_listener(keys))
    assert done.returncode == 0 and said in done.stderr and HEX not in done.stderr


def test_an_empty_file_gets_a_warning(tmp_path, keys):
    done = check(tmp_path, key_listener(write_keys(keys)))
    assert done.returncode == 0 and "has no keys" in done.stderr


@pytest.mark.parametrize(("listener", "said"), [
    ("tcp://127.0.0.1:0?psk_file=KEYS", "tls://, wss:// and https:// only"), ("tls://127.0.0.1:0?psk_hint=a", "psk_hint needs psk_file"),
    ("tls://127.0.0.1:0?psk_file=KEYS&client_ca_file=ca", "cert_file and key_file are missing"),
    ("tls://127.0.0.1:0?psk_file=KEYS.old", "cannot be read"), ("tls://127.0.0.1:0?psk_file=KEYS&psk_hint=" + "a" * 257, "psk_hint: ")],
    ids=range(5))
def test_a_wrong_listener_is_refused(tmp_path, keys, listener, said):
    done = check(tmp_path, listener.replace("KEYS", str(keys)))
    assert done.returncode != 0 and said in done.stderr


def test_keys_prefer_the_curve_that_older_wolfssl_can_use(tmp_path, keys):
    with SecureBroker(tmp_path, {"main": key_listener(keys)}, LOGINS) as broker:
        done = subprocess.run(["openssl", "s_client", "-tls1_2", "-connect", f"127.0.0.1:{broker.port('main')}", "-groups", "X25519:P-256",
                               "-psk_identity", "ann", "-psk", HEX],
                              input="", capture_output=True, text=True, timeout=DEADLINE, check=False)
        assert "ECDHE-PSK" in done.stdout and "prime256v1" in done.stdout
