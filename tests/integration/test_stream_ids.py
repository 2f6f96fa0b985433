"""A stream does not disturb the order of a connector's ids (docs/postgres.md). The wrong clock needs libfaketime."""

import contextlib
import glob
import json

import mqtt_wire as wire
import pytest
from connectors import wait_for
from declared_queues import Site
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from targets import WebServer

pytestmark = pytest.mark.release


def start(site, web, kept):
    site.restart(json.dumps({"targets": [{"name": "web", "type": "http", "url": web.url}],
                             "connectors": [{"name": "hook", "target": "web", "from": ["plant/#"]}],
                             "streams": [{"name": "history", "from": [kept], "max_bytes": "1MiB"}]}))
    wait_for(site.node(), "hook", state="running")


def payloads_by_id(web, count):
    wait_until(lambda: len({each["id"] for each in web.taken()}) >= count, DEADLINE, f"the webhook has {count} messages")
    return [payload for _, payload in sorted({each["id"]: each["payload"] for each in web.taken()}.items())]


def test_later_messages_have_higher_ids_although_a_clock_is_ahead(tmp_path, monkeypatch):
    with WebServer() as web, Site(tmp_path, "fixed") as site:
        start(site, web, "plant/#")
        site.kill("b")
        with monkeypatch.context() as patch:
            patch.setenv("LD_PRELOAD", glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0])
            patch.setenv("FAKETIME", "+20s")
            patch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
            site.start("b")
        site.wait_whole()
        for number, name in enumerate("bac"):
            with contextlib.closing(Client(site.nodes[name].address, 5).handshake()) as device:
                device.publish("plant/1", b"%d" % number, qos=1)
            wait_for(site.node(), "hook", state="running", queued_messages=0)
        assert payloads_by_id(web, 3) == [0, 1, 2]


def test_ids_rise_across_topics_that_a_stream_keeps_and_others(tmp_path):
    topics = ["plant/birth", "plant/data"] * 50
    with WebServer() as web, Site(tmp_path, "single") as site:
        start(site, web, "plant/data")
        site.join().send(b"".join(wire.publish(5, topic, b"%d" % number) for number, topic in enumerate(topics)))
        assert payloads_by_id(web, len(topics)) == list(range(len(topics)))
