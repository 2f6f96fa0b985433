"""Both ends of a bridge end with the same retained values, whatever their QoS. The remote broker is Debian's mosquitto."""

import signal

import pytest
from connectors import Site, wait_for, write_config
from etcd import EtcdCluster
from mqtt_client import Client, sentinel_at
from retained_load import messages, publish_many
from targets import Mosquitto
from test_bridge import both_versions, bridge, guest

import mqtt_wire as wire

STATES = {f"state/{number}": b"online" for number in range(10)}


@pytest.fixture
def remote(tmp_path):
    with Mosquitto(tmp_path / "remote") as running:
        yield running


def devices_reconnect(broker, will_qos):
    """Each has a retained will, and says that it is online with QoS 0; one more deletes its state."""
    for topic, payload in {**STATES, "state/gone": b""}.items():
        old, new = (Client(broker.address, 4).handshake(topic, will=wire.will(topic, b"offline", will_qos, True)) for _ in range(2))
        new.publish(topic, payload, retain=True)
        new.publish("state/sign", qos=1)
        new.disconnect()
        old.close()


def retained_after_all(source, destination):
    """A message of QoS 2 is the last to get through."""
    watcher = guest(destination, "state/end", qos=2)
    guest(source).publish("state/end", b"end", qos=2)
    next(messages(watcher))
    sentinel_at.cache_clear()
    return {topic: message.payload for topic, message in guest(destination).retained("state/#").items()}


@both_versions
@pytest.mark.parametrize("will_qos", [1, 2])
def test_devices_reconnect(tmp_path, remote, version, will_qos):
    with Site(tmp_path, bridge(remote, "state/# out 2", version=version)) as site:
        site.wait(state="running")
        devices_reconnect(site, will_qos)
        assert retained_after_all(site, remote) == STATES


@pytest.mark.parametrize(("version", "restart"), [("3.1.1", False), ("5", True)])
def test_devices_reconnect_during_an_outage(tmp_path, remote, version, restart):
    with Site(tmp_path, bridge(remote, "state/# out 2", version=version)) as site:
        site.wait(state="running")
        remote.end(signal.SIGTERM)
        site.wait(state="retrying")
        publish_many(guest(site), ["state/data"] * 1_500, retain=False)
        devices_reconnect(site, 1)
        if restart:
            site.end("kill")
        remote.start()
        if restart:
            site.start()
        assert retained_after_all(site, remote) == STATES


@both_versions
def test_remote_devices_reconnect_while_the_bridge_is_away(tmp_path, remote, version):
    with Site(tmp_path, bridge(remote, "state/# in 2", version=version)) as site:
        site.wait(state="running")
        site.end("stop")
        for topic, payload in STATES.items():
            device = guest(remote)
            device.publish(topic, b"offline", qos=1, retain=True)
            device.publish(topic, payload, retain=True)
            device.barrier()
        site.start().wait(state="running")
        assert retained_after_all(remote, site) == STATES


@both_versions
def test_the_same_with_deletions_at_a_remote_skeinmq(tmp_path, version):
    with Site(tmp_path / "far") as far, Site(tmp_path / "near", bridge(far, "state/# in 2", version=version)) as near:
        near.wait(state="running")
        near.end("stop")
        devices_reconnect(far, 1)
        near.start().wait(state="running")
        assert retained_after_all(far, near) == STATES


def test_a_bridge_of_a_cluster(tmp_path, remote):
    cluster = EtcdCluster(tmp_path, arguments=["--config", write_config(tmp_path, [bridge(remote, "state/# out 2")])])
    try:
        node = cluster.nodes["a"]
        wait_for(node, "b", state="running")
        devices_reconnect(node, 2)
        assert retained_after_all(node, remote) == STATES
        remote.end(signal.SIGTERM)
        wait_for(node, "b", state="retrying")
        publish_many(guest(node), ["state/data"] * 1_500, retain=False)
        devices_reconnect(node, 1)
        remote.start()
        assert retained_after_all(node, remote) == STATES
    finally:
        cluster.stop()
