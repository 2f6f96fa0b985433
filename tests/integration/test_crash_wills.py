"""After `kill -9` no device with a clean session stays "online", and none that is back becomes "offline"."""

import mqtt_wire as wire
import pytest
from deployment import Deployment
from device_states import expect_states, join
from mqtt_client import DEADLINE
from support.broker import wait_until

pytestmark = pytest.mark.tsan

DEVICES = [f"device{number}" for number in range(18)]


def come_online(node, name, version=5):
    device = join(node, name, version, will=wire.will(f"state/{name}", b"offline", qos=1, retain=True))
    device.publish(f"state/{name}", b"online", qos=1, retain=True)
    return device


def watch(node):
    """A durable session that hears every state."""
    watcher = join(node, "watcher", 4, clean=False)
    if not watcher.connack.session_present:
        watcher.subscribe("state/#", qos=1)
    return watcher


def take_state(watcher):
    message = watcher.take()
    return message.topic.removeprefix("state/"), message.payload


def heard(watcher, node, wanted):
    """Waits until the watcher has the wanted states. Returns all that was published until then, as (device, state)."""
    messages = []
    while not wanted.items() <= dict(messages).items():
        messages.append(take_state(watcher))
    join(node).publish("state/fence", b"", qos=1)
    while (message := take_state(watcher))[0] != "fence":
        messages.append(message)
    return messages


def start(site):
    site.start().wait_whole()
    return list(site.nodes.values())


def kill_twice(site):
    nodes = list(site.nodes.values())
    devices = [come_online(nodes[number % len(nodes)], name, 4 + number % 2) for number, name in enumerate(DEVICES)]
    for device in devices[:3]:
        device.disconnect()
    site.kill()
    nodes = start(site)
    wanted = {name: b"online" if name in DEVICES[:3] else b"offline" for name in DEVICES}
    expect_states(site, wanted)
    watcher = watch(nodes[0])
    messages = heard(watcher, nodes[0], wanted)
    assert dict(messages) == wanted
    assert sorted(name for name, state in messages if state == b"offline") == sorted(DEVICES[3:])
    assert {name for name, state in messages if state == b"online"} == set(DEVICES)
    watcher.disconnect()
    join(nodes[0]).publish("state/stored", b"", qos=1)  # and with it, the watcher's acknowledgements
    site.kill()
    nodes = start(site)
    watcher = watch(nodes[0])
    # A second after a crash, a cluster repeats the recent values that are not wills (docs/retained.md#corrections).
    repeatable = {(name, b"online") for name in DEVICES[:3]} if len(nodes) > 1 else set()
    assert set(heard(watcher, nodes[0], {"stored": b""})) - repeatable == {("stored", b"")}
    watcher.disconnect()


def kill_and_come_back_at_once(site):
    nodes = list(site.nodes.values())
    devices = [come_online(nodes[number % len(nodes)], name) for number, name in enumerate(["dead", *DEVICES])]
    site.kill()
    nodes = list(site.start().nodes.values())

    def is_back(name):
        try:
            devices.append(come_online(nodes[-1], name))
        except (OSError, AssertionError):  # it does not listen yet, or refuses publishes
            return False
        return True

    for name in DEVICES:
        wait_until(lambda name=name: is_back(name), DEADLINE, f"{name} is back")
    site.wait_whole()
    wanted = {"dead": b"offline", **dict.fromkeys(DEVICES, b"online")}
    expect_states(site, wanted)
    assert dict(heard(watch(nodes[0]), nodes[0], wanted)) == wanted


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["single", "fixed", "etcd"])
def test_wills_come_once_after_all_nodes_were_killed_and_never_after_a_newer_status(kind, tmp_path):
    with Deployment(tmp_path, kind) as site:
        nodes = start(site)
        join(nodes[0]).publish("z", b"end", qos=1, retain=True)
        watch(nodes[0]).disconnect()
        kill_twice(site)
        kill_and_come_back_at_once(site)
