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


def heard(watcher, node):
    """All that was published before, as (device, state)."""
    join(node).publish("state/fence", b"", qos=1)
    messages = []
    while (message := watcher.take()).topic != "state/fence":
        messages.append((message.topic.removeprefix("state/"), message.payload))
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
    messages = [watcher.take() for _ in range(2 * len(DEVICES) - 3)]
    assert {each.topic.removeprefix("state/"): each.payload for each in messages} == wanted
    assert not heard(watcher, nodes[0])
    watcher.disconnect()
    site.kill()
    nodes = start(site)
    watcher = watch(nodes[0])
    assert not heard(watcher, nodes[0])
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
    assert dict(heard(watch(nodes[0]), nodes[0])) == wanted


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["single", "fixed", "etcd"])
def test_wills_come_once_after_all_nodes_were_killed_and_never_after_a_newer_status(kind, tmp_path):
    with Deployment(tmp_path, kind) as site:
        nodes = start(site)
        join(nodes[0]).publish("z", b"end", qos=1, retain=True)
        watch(nodes[0]).disconnect()
        kill_twice(site)
        kill_and_come_back_at_once(site)
