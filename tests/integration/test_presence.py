"""Presence events: one for each change, with numbers that grow. The simulator has many more faults (tests/sim)."""

import json
import os

import mqtt_wire as wire
import pytest
from admin_document import api
from connectors import Site, example
from etcd import EtcdCluster
from targets import WebServer

pytestmark = pytest.mark.tsan

TAKEOVERS = int(os.environ.get("TAKEOVERS", 300))


class Story:
    """The events of one client id, as a durable session gets them."""

    def __init__(self, watcher, level):
        self.watcher, self.level, self.last = watcher, level, 0
        watcher.subscribe(f"$events/clients/{level}/+", qos=1)

    def next(self, event, **fields):
        got = json.loads(self.watcher.take(topic=f"$events/clients/{self.level}/{event}", qos=1).payload)
        assert got == {**got, "event": event, **fields} and self.last < got["number"] < 2**53
        self.last = got["number"]


@pytest.mark.parametrize("shards", [1, 2])
def test_the_life_of_a_client_id(tmp_path, shards):
    site = Site(tmp_path, presence={"events": True})
    site.arguments["shards"] = shards
    with site:
        story = Story(site.join("watcher"), "pump%2F17")
        site.join("pump/17")
        story.next("connected", client_id="pump/17", session_present=False, takeover=False)
        site.join("pump/17").disconnect()
        story.next("connected", session_present=True, takeover=True)
        story.next("disconnected", reason="client", session="kept")
        site.join("pump/17", clean=True, props=[]).drop()
        story.next("ended", reason="clean_start")
        story.next("connected", takeover=False)
        story.next("disconnected", reason="closed", session="ended")
        site.join("pump/17", props=[(wire.SESSION_EXPIRY, 1)]).disconnect()
        for event in ("connected", "disconnected"):
            story.next(event)
        story.next("ended", reason="expired")
        for end, reason in (("discard", "lost"), ("stop", "draining")):
            site.join("pump/17", clean=True, props=[])
            story.next("connected", takeover=False)
            story.watcher.disconnect()
            getattr(site.running, end)()
            story.watcher = site.start().join("watcher")
            story.next("disconnected", reason=reason, session="ended")
        site.join("pump/17")
        api(site.running, "/api/v1/clients/pump%2F17/session", "DELETE")
        story.next("connected")
        story.next("disconnected", reason="kicked")
        story.next("ended", reason="deleted")


def test_the_example_of_the_documents_and_connectors_have_no_events(tmp_path):
    with WebServer() as web, Site(tmp_path, example("presence.md#Who is online", url=web.url), presence={"events": True}) as site:
        site.again("stop").join("pump-17")
        site.wait(sent=1)
        assert [each["payload"]["client_id"] for each in web.taken()] == ["pump-17"]


@pytest.mark.slow
@pytest.mark.default_timers
def test_takeovers_and_failovers_in_a_cluster(tmp_path, request):
    cluster = EtcdCluster(tmp_path, settings={"presence.events": True})
    request.addfinalizer(cluster.stop)
    story, device = Story(cluster.join("a", "watcher", lasting=True), "pump"), None
    for number in range(TAKEOVERS):
        before, device = device, cluster.join("abc"[number % 3], "pump", lasting=number % 5 == 0)
        story.next("connected", takeover=before is not None)
    owner = api(cluster.nodes["a"], "/api/v1/clients/pump")["owner"]
    edge, third = (name for name in "abc" if name != owner)
    device = cluster.join(edge, "pump")
    story.next("connected", node=edge)
    story.watcher.disconnect()
    cluster.kill(owner)  # no event: the device is still there
    cluster.wait_balanced()
    device.barrier()
    cluster.kill(edge)
    cluster.wait_balanced()
    story.watcher = cluster.join(third, "watcher", lasting=True)
    story.next("disconnected", reason="lost")
    device = cluster.join(third, "pump")
    story.next("connected", takeover=False)
