"""Both ends of a bridge end with the same retained values, whatever their QoS. The remote broker is Debian's mosquitto."""

import signal
import types

import pytest
from bridges import both_versions, bridge, guest, wait_retained
from connectors import Site, wait_for, write_config
from etcd import EtcdCluster
from mqtt_client import Client, sentinel_at
from retained_load import messages, publish_many
from support.broker import Broker
from targets import Mosquitto

import mqtt_wire as wire

pytestmark = pytest.mark.asan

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


@pytest.mark.slow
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


def restart_empty(remote):
    remote.end()
    (remote.folder / "mosquitto.db").unlink(missing_ok=True)
    remote.start()
    sentinel_at.cache_clear()


@both_versions
@pytest.mark.parametrize("direction", ["out", "both"])
def test_a_remote_broker_that_has_lost_all_gets_the_retained_messages_again(tmp_path, remote, version, direction):
    with Site(tmp_path, bridge(remote, f"state/# {direction} 1", version=version)) as site:
        guest(site).publish("state/1", b"on", qos=1, retain=True)
        site.wait(sent=1, queued_messages=0)
        restart_empty(remote)
        wait_retained(remote, {"state/1": b"on"})
        site.wait(last_notice=lambda text: "lost the bridge's session" in (text or ""))


def test_a_both_pattern_ends_with_the_newer_value_of_each_side(tmp_path, remote):
    with Site(tmp_path, bridge(remote, "state/# both 1")) as site:
        site.wait(state="running")
        for topic in ("state/here", "state/there"):
            guest(remote).publish(topic, b"old", qos=1, retain=True)
        site.wait(received=2)
        site.control("connectors", "pause", "b")
        site.wait(state="paused")
        site.end("stop")
        guest(remote).keep("state/there", b"new")
        guest(site.start()).publish("state/here", b"new", qos=1, retain=True)
        site.again("stop").control("connectors", "resume", "b")
        for broker in (site, remote):
            wait_retained(broker, {"state/here": b"new", "state/there": b"new"})


@pytest.mark.nightly
@pytest.mark.parametrize("qos", [1, 2])
@pytest.mark.parametrize("restart", [False, True])
@both_versions
def test_both_sides_change_a_topic_during_one_outage(tmp_path, remote, qos, restart, version):
    """The remote broker's queue and the bridge's backlog cross, as does a value that was under way when the outage began."""
    with Site(tmp_path, bridge(remote, f"state/# both {qos}", version=version)) as site:
        site.wait(state="running")
        site.control("connectors", "pause", "b")
        site.wait(state="paused")
        changes = {"state/changed": (b"far", b"near"), "state/deleted-here": (b"far", b""), "state/deleted-there": (b"", b"near"),
                   "state/only-here": (None, b"near"), "state/only-there": (b"far", None)}
        for side, broker in enumerate((remote, site)):
            for topic, values in changes.items():
                if values[side] is not None:
                    guest(broker).publish(topic, values[side], qos=qos, retain=True)
        if restart:
            site.again("stop")
        watcher = guest(site)
        watcher.subscribe("state/only-here", qos=1, retain_handling=2)
        site.control("connectors", "resume", "b")
        wanted = {"state/changed": b"near", "state/deleted-there": b"near", "state/only-here": b"near", "state/only-there": b"far"}
        site.wait(sent=4, queued_messages=0)
        for broker in (remote, site):
            wait_retained(broker, wanted)
        guest(site).publish("state/only-here", b"end", qos=1)
        assert watcher.receive().payload == b"end", "a value that nothing had replaced came back"
        site.wait(sent=5, queued_messages=0)  # no value has gone out twice


def change_both_sides(site, remote, here, queued_there=0, queued_here=0):
    """During an outage: the remote change is the last of its queue, and the local one the first of the backlog."""
    site.wait(state="running")
    site.control("connectors", "pause", "b")
    site.wait(state="paused")
    publish_many(guest(remote), ["state/data"] * queued_there, retain=False)
    guest(remote).publish("state/1", b"far", qos=1, retain=True)
    guest(site).publish("state/1", here, qos=1, retain=True)
    publish_many(guest(site), ["state/data"] * queued_here, retain=False)
    site.control("connectors", "resume", "b")


@pytest.mark.parametrize("here", [b"near", b""])
def test_a_change_behind_the_backlog_is_not_replaced_by_the_value_of_the_outage(tmp_path, remote, here):
    with Site(tmp_path, bridge(remote, "state/# both 1", max_rate=20)) as site:
        change_both_sides(site, remote, here, queued_here=30)
        site.wait(received=lambda count: count >= 1)
        publish_many(guest(site), ["state/data"] * 30, retain=False)
        guest(site).publish("state/1", b"newest", qos=1, retain=True)
        site.wait(sent=62)
        for broker in (remote, site):
            wait_retained(broker, {"state/1": b"newest"})


@pytest.mark.parametrize("here", [b"near", b""])
def test_a_remote_change_at_the_end_of_a_long_queue_is_not_taken_for_a_new_one(tmp_path, remote, here):
    with Site(tmp_path, bridge(remote, "state/# both 1", window=1)) as site:
        change_both_sides(site, remote, here, queued_there=990)
        site.wait(received=lambda count: count >= 991, sent=1)
        for broker in (remote, site):
            wait_retained(broker, {"state/1": here} if here else {})


def test_both_sides_change_a_topic_with_a_remote_skeinmq(tmp_path):
    with Broker.start() as far, Site(tmp_path, bridge(types.SimpleNamespace(url=f"mqtt://127.0.0.1:{far.port}"), "state/# both 1")) as near:
        change_both_sides(near, far, b"near")
        near.wait(received=lambda count: count >= 1, sent=1)
        for broker in (far, near):
            wait_retained(broker, {"state/1": b"near"})


def test_a_retained_qos_0_message_that_a_restart_loses_is_copied(tmp_path, remote):
    with Site(tmp_path, bridge(remote, "state/# out 1")) as site:
        site.wait(state="running")
        guest(site).keep("state/1", b"old")
        site.wait(sent=1)
        site.control("connectors", "pause", "b")
        guest(site).keep("state/1", b"new")
        site.again("stop").control("connectors", "resume", "b")
        wait_retained(remote, {"state/1": b"new"})


def test_a_copy_that_may_be_short_is_reported_and_can_be_repeated(tmp_path):
    limits = "allow_anonymous true\nmax_queued_messages {}\n".format
    with Mosquitto(tmp_path / "remote", limits(1000)) as remote:
        publish_many(guest(remote), [f"state/{number}" for number in range(1_200)])
        with Site(tmp_path, bridge(remote, "state/# in 1", window=100)) as site:
            assert site.wait(last_notice=lambda text: "max_queued_messages" in (text or ""))["received"] < 1_200
            remote.end(signal.SIGTERM)
            remote.configure(limits(0))
            remote.start()
            site.wait(state="running", received=1_200)
            guest(site).publish("state/7", b"", qos=1, retain=True)
            assert site.control("connectors", "copy", "b") == "copying\n"
            site.wait(received=2_400, last_notice=lambda text: text.startswith("1200 retained messages"))
            assert len(guest(site).retained("state/#")) == 1_200
