"""Well-known set-ups of mosquitto, imported and started."""

import contextlib
import re
import socket

import mqtt_wire as wire
import pytest
from admin_client import ctl
from imported_setups import Imported, connack
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import accepts, free_port, wait_until
from targets import Mosquitto, system_program

pytestmark = pytest.mark.asan


def login(port, user=None, **fields):
    wait_until(lambda: accepts(("127.0.0.1", port)), DEADLINE, "it listens")
    return Client(("127.0.0.1", port), 5).handshake(user or "", **({"user": user, "password": "secret"} if user else {}), **fields)


def writable(client, topics=("one", "two", "other")):
    return [topic for topic in topics if client.publish(topic, qos=1, ok=(0x00, 0x10, 0x87)).reason != 0x87]


BY_LISTENER = {
    "2.0": "per_listener_settings true\nlistener {one} 127.0.0.1\npassword_file users\nacl_file one\n"
           "listener {two} 127.0.0.1\npassword_file users\nacl_file two\nlistener PORT 127.0.0.1\nallow_anonymous true\n",
    "2.1": "plugin_load p /usr/lib/mosquitto_password_file.so\nplugin_opt_password_file users\n"
           "plugin_load a /usr/lib/mosquitto_acl_file.so\nplugin_opt_acl_file one\n"
           "plugin_load b /usr/lib/mosquitto_acl_file.so\nplugin_opt_acl_file two\n"
           "listener {one} 127.0.0.1\nplugin_use p\nplugin_use a\nlistener {two} 127.0.0.1\nplugin_use p\nplugin_use b\n"
           "listener PORT 127.0.0.1\nlistener_allow_anonymous true\n"}


@pytest.mark.parametrize("version", BY_LISTENER)
def test_rules_by_listener(tmp_path, version):
    one, two = free_port(), free_port()
    durable = {"clean": False, "props": [(wire.SESSION_EXPIRY, 600)]}
    with Imported(tmp_path, BY_LISTENER[version].format(one=one, two=two), users=f"ann:{HASH}\n", one="user ann\ntopic one\n",
                  two="user ann\ntopic two\n") as node:
        assert node.said == ""
        backend = login(node.port)
        assert writable(backend) == ["one", "two", "other"]
        backend.subscribe("$SYS/none")
        assert writable(login(two, "ann")) == ["two"]
        ann = login(one, "ann", **durable)
        assert writable(ann) == ["one"]
        ann.subscribe("#", qos=1)
        ann.disconnect()
        backend.publish("one", qos=1)
        # The session is judged by the listener that it comes back on.
        ann = login(two, "ann", **durable)
        writable(backend, ("one", "other", "two"))
        assert ann.take().topic == "two"
        ann.disconnect()
        login(two, "ann", will=wire.will("one")).disconnect()
        (tmp_path / "one").write_text("a mistake\n")
        (tmp_path / "two").write_text("user ann\ntopic other\n")
        wait_until(lambda: writable(login(two, "ann")) == ["other"], DEADLINE, "the new rules hold, whatever is in another file")
        assert writable(login(one, "ann")) == ["one"]


def test_a_restored_will_is_judged_by_the_rules_of_the_listeners(tmp_path):
    one, two = free_port(), free_port()
    conf = BY_LISTENER["2.0"].format(one=one, two=two).replace("allow_anonymous true", "allow_anonymous true\nacl_file all")
    with Imported(tmp_path, conf, users=f"ann:{HASH}\n", one="user ann\ntopic one\n", two="", all="topic read #\n") as node:
        ann = login(one, "ann", will=wire.will("one", b"gone", 1, True), clean=False, props=[(wire.SESSION_EXPIRY, 600)])
        ann.subscribe("one", qos=1)
        node.end()
        node.start()
        backend = login(node.port)
        backend.subscribe("one")
        assert backend.take().payload == b"gone"


@pytest.mark.skipif(not system_program("mosquitto"), reason="mosquitto is not installed")
def test_a_password_file_with_useless_lines(tmp_path):
    other = HASH.replace("Glb9", "AAAA")
    users = f"  ann :{HASH} \n  \nbob:{other}\nno hash\neve:\nbob:{HASH}:a remark\nold:{HASH}\nold:{other}\n"
    ours = Imported(tmp_path, "listener PORT 127.0.0.1\npassword_file users\n", users=users)
    assert re.findall(r"warning: users:(\d)", ours.said) == ["4", "5", "6", "8"]
    for broker in (Mosquitto(tmp_path / "m", f"password_file {tmp_path}/users\n"), ours):
        with broker:
            for user, good in {"ann": True, "bob": True, "eve": False, "old": False, "no hash": False}.items():
                client = Client(broker.address, 4)
                client.send(wire.connect(4, "c", user=user, password="secret"))
                assert (client.expect(wire.CONNACK).reason == 0) == good, (broker.command, user)
                client.close()


def test_a_bridge_to_a_broker_without_sessions_and_retained_messages(tmp_path):
    with contextlib.closing(socket.create_server(("127.0.0.1", 0))) as server:
        server.settimeout(DEADLINE)
        conf = (f"listener PORT 127.0.0.1\nallow_anonymous true\nconnection cloud\naddress 127.0.0.1:{server.getsockname()[1]}\n"
                "cleansession true\nbridge_outgoing_retain false\ntopic a/# OUT 1 # up\n")
        with Imported(tmp_path, conf) as node:
            remote = Client(None, 4, server.accept()[0])
            assert remote.read_packet()[1][7] & 2, "Clean Session"
            remote.send(bytes([0x20, 2, 0, 0]))
            login(node.port).publish("a/1", b"x", qos=1, retain=True)
            assert remote.read_packet()[0] == 0x32, "PUBLISH with QoS 1, without RETAIN"


def test_the_files_that_the_result_names_are_checked(tmp_path):
    node = Imported(tmp_path, "listener PORT 127.0.0.1\npassword_file users\nacl_file acl\n", acl="topic Deny a\n")
    assert "will not start: acl:1: unknown access 'Deny'" in node.said
    assert "will not start: users: cannot be read" in node.said
    (tmp_path / "dynamic-security.json").write_text('{\n\t"clients": []\n}\n')
    assert "skeinmqctl users import" in ctl("import", str(tmp_path / "dynamic-security.json"), code=1)


OPEN = "listener PORT 127.0.0.1\nallow_anonymous true\n"


def test_a_name_that_nobody_checks_does_not_get_the_rights_of_anonymous_clients(tmp_path):
    with Imported(tmp_path, OPEN + "acl_file acl\n", acl="topic one\nuser guest\ntopic read one\n") as node:
        assert connack(node.port, user="guest") == 0x86
        assert writable(login(node.port)) == ["one"]
        assert "a client that sends one is refused" in node.said and "will not start" not in node.said


def test_an_acl_file_does_not_decide_without_the_plugin_beside_it(tmp_path):
    conf = "listener PORT 127.0.0.1\npassword_file users\nacl_file acl\nplugin /lib/guard.so\n"
    with Imported(tmp_path, conf, users=f"ann:{HASH}\n", acl="user ann\ntopic one\n") as node:
        assert writable(login(node.port, "ann")) == []
        assert "a plugin decided beside this file" in node.said


def test_an_empty_client_id_stays_refused(tmp_path):
    with Imported(tmp_path, OPEN + "allow_zero_length_clientid false\n") as node:
        assert (connack(node.port, ""), connack(node.port, "pump"), node.said) == (0x85, 0, "")


def test_a_client_without_the_name_that_is_its_id_stays_refused(tmp_path):
    with Imported(tmp_path, OPEN + "use_username_as_clientid true\n") as node:
        assert connack(node.port) == 0x87
        assert "no client can connect" in node.said


def test_a_listener_for_some_versions_is_not_opened_to_all(tmp_path):
    (tmp_path / "m.conf").write_text("listener 1884 127.0.0.1\naccept_protocol_versions 4, 5\n")
    assert "remove accept_protocol_versions" in ctl("import", str(tmp_path / "m.conf"), code=1)
