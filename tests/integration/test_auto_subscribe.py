"""Subscriptions that the broker makes for a client at CONNECT."""

import subprocess

import pytest
import yaml
from builtin_users import add_user, ctl, log_in, start_node
from etcd import EtcdCluster
from mqtt_client import Client
from support.broker import program

pytestmark = [pytest.mark.asan, pytest.mark.tsan]

COMMANDS = {"client_id": "sensor-*", "topics": ["fleet/%c/commands"]}


def write(folder, *entries):
    (folder / "c.yaml").write_text(yaml.safe_dump({"auto_subscribe": list(entries)}))
    return ["--config", str(folder / "c.yaml")]


@pytest.mark.parametrize("version", [3, 4, 5])
def test_missing_filters_are_added_and_existing_ones_stay(start_broker, tmp_path, version):
    node = start_broker(arguments=write(tmp_path, COMMANDS), data_dir=tmp_path / "data")
    backend = Client(node.address, 5).handshake("backend")
    backend.publish("fleet/sensor-1/commands", b"kept", 1, retain=True)

    def connect():
        return Client(node.address, version).handshake("sensor-1", clean=False, props=[(0x11, 600)])

    device = connect()
    device.take(payload=b"kept", retain=True, qos=1)
    device.subscribe("own", qos=0)
    device.disconnect()
    write(tmp_path, {"client_id": "sensor-1", "topics": ["own", "all"], "qos": 2}, {"client_id": "s*", "topics": ["all", "$share/g/jobs"]})
    ctl(node, "reload")
    device = connect()
    for topic, qos in (("own", 0), ("all", 2), ("jobs", 1), ("fleet/sensor-1/commands", 1)):
        backend.publish(topic, b"live", 2)
        device.take(topic=topic, payload=b"live", qos=qos)


def test_a_name_cannot_widen_its_filter_and_a_client_gets_twenty(start_broker, tmp_path):
    many = {"client_id": "many", "topics": [f"t/{number}" for number in range(20)]}
    node = start_broker(arguments=write(tmp_path, many, {"topics": ["%c/a/b", "users/%u"]}))
    devices = [Client(node.address, 5).handshake(name) for name in ("+", "x/y", "$share", "many")]
    backend = Client(node.address, 5).handshake("backend")
    for topic in ("x/a/b", "x/y/a/b", "b", "users/", "many/a/b", "t/19"):
        backend.publish(topic, qos=1)
    devices[-1].take(topic="t/19")
    for device in devices:
        device.fence(backend)
    for name, text in (("+", "the client id is no plain topic level"), ("backend", "the user name is empty"), ("many", "more than 20")):
        assert text in ctl(node, "clients", "show", name).stdout


@pytest.mark.parametrize("limit", ["max_subscriptions", "max_subscriptions_per_session"])
def test_at_a_full_quota_the_client_connects_and_its_page_names_the_missing_filter(start_broker, tmp_path, limit):
    node = start_broker(arguments=write(tmp_path, {"topics": ["first", "second", "third"]}), settings={f"limits.{limit}": 1}, shards=1)
    device = Client(node.address, 5).handshake("sensor-1")
    device.publish("third")
    device.publish("first")
    device.take(topic="first")
    assert "third" in ctl(node, "clients", "show", "sensor-1").stdout


def test_tenants_and_access_rules_apply(tmp_path):
    config = {"authentication": [{"name": "fleet", "type": "builtin"}], "tenants": {"list": [{"name": "acme"}]},
              "auto_subscribe": [{"user_name": "acme:*", "topics": ["cmd/%u/%c", "secret"]}]}
    with start_node(tmp_path, yaml.safe_dump(config)) as node:
        ctl(node, "roles", "set", "device", "--subscribe", "cmd/#")
        device = log_in(node.devices, "acme:ann", add_user(node, "ann", "--tenant", "acme", "--role", "device"), "d1")
        root = log_in(node.devices, "root", add_user(node, "root", "--superuser"))
        for topic in ("cmd/ann/d1", "tenants/acme/secret", "tenants/acme/cmd/ann/d1"):
            root.publish(topic, topic.encode(), 1)
        device.take(topic="cmd/ann/d1", payload=b"tenants/acme/cmd/ann/d1")
        assert "secret" in ctl(node, "clients", "problems").stdout


@pytest.mark.parametrize("entry", [{}, {"topics": ["a/#/b"]}, {"topics": ["cmd/${clientid}"]}, {"topics": ["cmd/%d"]},
                                   {"topics": ["$queue/a"]}, {"topics": ["a"], "qos": 3}, {"topics": [f"t/{n}" for n in range(21)]}])
def test_mistakes_are_named(tmp_path, entry):
    done = subprocess.run([program(), "--check-config", *write(tmp_path, entry)], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "auto_subscribe[0]" in done.stderr


def test_a_command_on_another_node_right_after_connack_arrives_also_after_a_failover(tmp_path):
    cluster = EtcdCluster(tmp_path, arguments=write(tmp_path, COMMANDS))
    try:
        backend = cluster.join("b")
        for number in range(24):
            device = cluster.join("ac"[number % 2], f"sensor-{number}", lasting=number < 12)
            backend.publish(f"fleet/sensor-{number}/commands", b"first", 1)
            device.take(payload=b"first")
            device.disconnect()
        cluster.kill("c")
        cluster.wait_balanced()
        for number in range(12):
            backend.publish(f"fleet/sensor-{number}/commands", b"second", 1)
            cluster.join("a", f"sensor-{number}", lasting=True).take(payload=b"second")
    finally:
        cluster.stop()
