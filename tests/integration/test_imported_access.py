"""Clients of another broker have the same rights after the import."""

import contextlib
import json

import mqtt_wire as wire
import pytest
from builtin_users import BAD_PASSWORD, EtcdUsers, answer_to, ctl, log_in, may_publish, may_subscribe, skeinmqctl, start_node
from imported_setups import DIGEST, ITERATIONS, PLUGIN, SALT, Imported
from mqtt_client import DEADLINE
from secure import HASH
from support.broker import free_port, wait_until
from targets import Mosquitto

pytestmark = pytest.mark.release

TOPICS = ("public/a", "public/secret", "devices/ann", "other")


def role(name, *acls, **more):
    return {"rolename": name, "acls": [{"acltype": kind, "topic": topic, "allow": allow} for kind, topic, allow in acls], **more}


def user(name, *roles, **more):
    return {"username": name, "iterations": int(ITERATIONS), "salt": SALT, "password": DIGEST,
            "roles": [{"rolename": each} for each in roles], **more}


def dynsec_file(folder, **changes):
    content = {
        "defaultACLAccess": {"publishClientReceive": True},
        "clients": [user("root", "all"), user("ann", "device"), user("off", "all", disabled=True)],
        "anonymousGroup": "guests", "groups": [{"groupname": "guests", "roles": [{"rolename": "guest"}]}],
        "roles": [role("all", ("publishClientSend", "#", True), ("subscribePattern", "#", True)),
                  role("device", ("publishClientSend", "devices/#", True)),
                  role("guest", ("subscribePattern", "public/#", True), ("publishClientReceive", "public/secret", False))]}
    file = folder / "dynamic-security.json"
    file.write_text(json.dumps({**content, **changes}, indent=1))
    return file


def rights_at(address):
    """For each client that gets in with a will: where it may publish, and what it receives of public/#."""
    rights = {}
    for name in (None, "ann", "off", "filed", "stranger"):
        login = (address, name, name and "secret", f"id-{name}")
        if answer_to(*login, will=wire.will("app/status", b"offline")) != 0:
            continue
        with contextlib.closing(log_in(*login)) as client, contextlib.closing(log_in(address, "root", "secret", "root")) as root:
            rights[name] = ([topic for topic in TOPICS if may_publish(client, topic)], [])
            if name != "ann" and may_subscribe(client, "public/#"):  # an acl_file grants mosquitto's users any subscription
                assert all(may_publish(root, topic) for topic in (*TOPICS, "public/end"))
                while (topic := client.expect(wire.PUBLISH).topic) != "public/end":
                    rights[name][1].append(topic)
    return rights


@pytest.mark.parametrize(("more", "others"), [
    ("", {}), ("allow_anonymous true\n", {None: ([], ["public/a"])}), ("password_file {folder}/users\n", {"filed": ([], [])}),
    ("password_file {folder}/users\nacl_file {folder}/acl\n", {"filed": (["other"], [])})],
    ids=["alone", "anonymous group", "password file", "both files"])
def test_dynamic_security_comes_over_in_one_command(tmp_path, more, others):
    (tmp_path / "users").write_text(f"filed:{HASH}\noff:{HASH}\n")
    (tmp_path / "acl").write_text("user filed\ntopic write other\ntopic read public/end\nuser ann\ntopic deny devices/ann\n")
    conf = f"{more.format(folder=tmp_path)}plugin {PLUGIN[0]}\nplugin_opt_config_file {dynsec_file(tmp_path)}\n"
    with (Mosquitto(tmp_path / "old", "max_queued_messages 1000\n" + conf) as old,
          Imported(tmp_path / "new", "listener PORT 127.0.0.1\n" + conf) as new):
        wait_until(lambda: "users.imported" in (new.folder / "log").read_text(), DEADLINE, "the import")
        assert rights_at(new.address) == rights_at(old.address) == {"ann": (["devices/ann"], []), **others}


def test_a_mistake_in_the_plugins_file_stops_the_conversion(tmp_path):
    file = dynsec_file(tmp_path, clients=[user("ann", disabled="yes")])
    (tmp_path / "m.conf").write_text(f"listener 1883\nplugin {PLUGIN[0]}\nplugin_opt_config_file {file}\n")
    done = skeinmqctl("import", tmp_path / "m.conf", code=1)
    assert "dynamic-security.json:6: allowed: true or false" in done.stderr and done.stdout == ""


def test_initial_users_do_not_return_after_their_deletion(tmp_path):
    file = tmp_path / "users"
    settings = {"initial_users_file": file}
    with start_node(tmp_path, settings=settings) as node:
        wait_until(lambda: "users.import_failed" in node.log(), DEADLINE, "the missing file is reported")
    file.write_text(f"ann:{HASH}\n")
    with start_node(tmp_path, settings=settings) as node:
        wait_until(lambda: answer_to(node.devices, "ann", "secret") == 0, DEADLINE, "the import")
        ctl(node, "users", "delete", "ann")
    with start_node(tmp_path, settings=settings) as node:
        wait_until(lambda: "users.import_skipped" in node.log(), DEADLINE, "the file is skipped")
        assert answer_to(node.devices, "ann", "secret") == BAD_PASSWORD


@pytest.mark.nightly
def test_all_nodes_of_a_new_cluster_may_have_the_initial_users(tmp_path):
    (tmp_path / "users").write_text("".join(f"u{number}:{HASH}\n" for number in range(10_000)))
    cluster = EtcdUsers(tmp_path, settings={"initial_users_file": tmp_path / "users"})
    try:
        wait_until(lambda: all(answer_to(each, "u9999", "secret") == 0 for each in cluster.devices.values()), 3 * DEADLINE, "the import")
        assert not any("users.import_failed" in node.log() for node in cluster.nodes.values())
    finally:
        cluster.stop()


def test_a_role_without_wildcard_subscriptions_keeps_its_other_ones(tmp_path):
    roles = [role("a", ("subscribePattern", "devices/%u/#", True), ("publishClientSend", "#", True), allowwildcardsubs=False),
             role("b", ("subscribePattern", "later/#", True))]
    with start_node(tmp_path) as node:
        ctl(node, "users", "import", dynsec_file(tmp_path, changeIndex=1, roles=roles, clients=[user("u", "a", "b")]))
        with contextlib.closing(log_in(node.devices, "u", "secret")) as client:
            filters = ("devices/u/cmd", "devices/u/#", "devices/v/cmd", "later/a", "later/+")
            assert [each for each in filters if may_subscribe(client, each)] == ["devices/u/cmd", "later/a"]
            client.send(wire.publish(5, "devices/u/cmd", b"x"))
            assert client.expect(wire.PUBLISH).topic == "devices/u/cmd"


def test_a_will_that_no_role_grants_is_dropped_and_logged(tmp_path):
    with start_node(tmp_path) as node:
        ctl(node, "users", "import", dynsec_file(tmp_path))
        with contextlib.closing(log_in(node.devices, "root", "secret")) as reader:
            reader.subscribe("#")
            for topic in ("app/status", "devices/ann"):
                log_in(node.devices, "ann", "secret", "c1", will=wire.will(topic, b"offline")).close()
            assert reader.expect(wire.PUBLISH).topic == "devices/ann"
        wait_until(lambda: "action=will topic=app/status" in node.log(), DEADLINE, "the log line")


@pytest.mark.parametrize("settings", [{}, {"authorization.acl_format": "vernemq"}], ids=["by default", "as VerneMQ"])
def test_vernemqs_default_rule_holds_for_users_or_gets_a_warning(tmp_path, settings):
    (tmp_path / "vmq.passwd").write_text(f"ann:{HASH}\n")
    (tmp_path / "rules").write_text("topic #\n")
    port = free_port()
    listener = f"tcp://127.0.0.1:{port}?authentication=fleet&authorization_file={tmp_path}/rules"
    config = f"authentication: [{{name: fleet, type: password_file, file: {tmp_path}/vmq.passwd}}]\n"
    with start_node(tmp_path, config, more=["--listen", listener], settings=settings) as node:
        with contextlib.closing(log_in(("127.0.0.1", port), "ann", "secret")) as client:
            assert may_publish(client, "a") == bool(settings)
        assert ("rules:1: 'topic' lines before the first 'user' are for anonymous clients only" in node.log()) != bool(settings)


def test_a_listener_on_an_interface_gets_a_note(tmp_path):
    (tmp_path / "m.conf").write_text("allow_anonymous true\nlistener 18883 lo\nlistener 18884 eth0\n")
    done = skeinmqctl("import", tmp_path / "m.conf")
    assert "tcp://127.0.0.1:18883" in done.stdout and "m.conf:2: listener: differs: the interface lo" in done.stderr
    assert "m.conf:3: listener: differs: 'eth0' is taken as a host name" in done.stderr
