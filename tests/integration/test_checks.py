"""Checks (docs/rules.md): on each way into the broker, a message that fails reaches nobody."""

import concurrent.futures
import contextlib
import re

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from connectors import DOCS, Site, write_config
from deployment import Deployment
from device_states import expect_states
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from republish_rules import TOPIC, listener, reasons, rule
from support.broker import wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

CHECKS = yaml.safe_load(re.search(r"```yaml\n(checks.*?)```", (DOCS / "rules.md").read_text(), re.DOTALL)[1])["checks"]
GOOD, BAD = b'{"temperature": 20}', b'{"temperature": 200}'


def failures(broker, action="refuse"):
    return value(broker, "skeinmq_check_failures_total", action=action)


def test_each_kind_of_publish(tmp_path):
    with Site(tmp_path, checks=CHECKS) as site:
        backend, device = listener(site, TOPIC), site.join("d")
        trace = api(site.running, "/api/v1/traces", "POST", {"topic": TOPIC}, status=201)["id"]
        for payload in (b"", b"{}", b'{"temperature": "warm"}', b"{temperature: 20}", b'{"temperature": 20, "temperature": 200}',
                        b"\xff", b"[" * 4000, GOOD + b" " * 65536):
            device.publish(TOPIC, payload, 1, ok=[0x99], props=[(wire.TOPIC_ALIAS, 1)])
        old = site.join("old", 4, will=wire.will(TOPIC, BAD, 1, True))
        for qos in (0, 1, 2):
            device.publish("", BAD, qos, retain=True, ok=[0x99], props=[(wire.TOPIC_ALIAS, 1)])
            old.publish(TOPIC, BAD, qos, retain=True)
        old.drop()
        with contextlib.closing(Client(site.address, 5)) as client:
            client.send(wire.connect(5, "w", will=wire.will(TOPIC, BAD)))
            client.expect_refused(0x99)
        why = "check 'reading': the condition is not true"
        assert api(site.running, "/api/v1/publish", "POST", {"topic": TOPIC, "payload": "1"}, status=400)["error"] == why
        wait_until(lambda: failures(site.running) == 17, DEADLINE, "all are counted")
        assert api(site.running, "/api/v1/retained", filter="#")["messages"] == []
        for payload in (GOOD, b""):
            device.publish(TOPIC, payload, 2, retain=True)
            backend.take(payload=payload)
        device.publish("unchecked", BAD, 1)
        assert why in [event["why"] for event in api(site.running, f"/api/v1/traces/{trace}")["events"]]
        assert why in site.control("clients", "show", "d")
        assert api(site.running, "/api/v1/explain", topic=TOPIC, payload="1")["receivers"][0]["would"] == "drop"


def test_a_large_reading_is_judged_or_not_acknowledged(tmp_path):
    with Site(tmp_path, checks=CHECKS) as site:
        backend, large = listener(site, TOPIC), GOOD.ljust(65536)
        site.join("old", 4).publish(TOPIC, large, 1)
        backend.take(payload=large)
        for qos in (1, 2):
            old = site.join("old", 4)
            old.send(wire.publish(4, TOPIC, large + b" ", qos, packet_id=1))
            old.expect_closed()
        site.join("old", 4).publish(TOPIC, GOOD, 2)
        backend.take(payload=GOOD)
        assert failures(site.running) == 2


def test_checks_reload_and_a_wrong_one_changes_nothing(tmp_path):
    own = {"name": "own", "topics": ["#"], "require": "text() = client_id", "action": "count"}
    with Site(tmp_path, checks=[own]) as site:
        backend, device = listener(site, "t"), site.join("d", will=wire.will("t", b"d"))
        device.publish("t", b"other", 1)
        backend.take(payload=b"other")
        site.reconfigure()
        assert failures(site.running, "count") == 1
        own["action"] = "refuse"
        site.reconfigure()
        write_config(tmp_path, [], checks=[{**own, "require": "nonsense("}])
        assert "check 'own': require" in site.control("reload", code=3)
        device.publish("t", b"other", 1, ok=[0x99])
        device.drop()
        backend.take(payload=b"d")


def test_a_will_that_was_stored_before_the_check(tmp_path):
    with Site(tmp_path) as site:
        site.join("d", will=wire.will(TOPIC, BAD, 1, True))
        site.settle()
        site.running.discard()
        write_config(tmp_path, [], checks=CHECKS)
        site.start()
        wait_until(lambda: failures(site.running) == 1, DEADLINE, "the will is due")
        assert api(site.running, "/api/v1/retained", filter="#")["messages"] == []


def test_a_will_that_is_older_than_a_check_is_checked_with_its_client_id(tmp_path):
    good, bad = ({f"{kind}{number}" for number in range(9)} for kind in ("good", "bad"))
    with Deployment(tmp_path, "fixed") as site:
        site.arguments = ["--config", write_config(tmp_path, [])]
        site.start().wait_whole()
        devices = [site.connect(name, will=wire.will(f"state/{name}", name.encode() if name in good else b"?", 1, True))
                   for name in sorted(bad | good)]
        for name, device in zip(sorted(bad | good), devices, strict=True):
            device.publish(f"state/{name}", b"", 1, retain=True)  # waits for the will's disk
            device.publish("z", b"end", 1, retain=True)
        write_config(tmp_path, [], checks=[{"name": "own", "topics": ["state/+"], "require": "text() = client_id"}])
        api(site.nodes["c"], "/api/v1/config/reload", "POST")
        site.kill("a", "b")
        # Some of them are back before their owners.
        with concurrent.futures.ThreadPoolExecutor(len(devices)) as pool:
            devices += pool.map(lambda name: site.connect(name, "c"), sorted(bad)[:4])
        site.start("a", "b").wait_whole()
        expect_states(site, {name: name.encode() for name in good})


def test_bridges_and_rules_keep_what_fails_as_dead_letters(tmp_path):
    with Site(tmp_path / "remote") as remote:
        remote.guest().publish(TOPIC, BAD, 1, retain=True)
        bridge = {"name": "b", "type": "mqtt", "url": remote.url, "client_id": "b", "topics": ["fleet/# in 1"]}
        with Site(tmp_path, bridge, rule(f"SELECT '{TOPIC}' AS topic", publish_to=[TOPIC]), checks=CHECKS) as site:
            site.guest().publish("in/1", BAD, 1)
            site.wait("b", dead_letters=1, received=0)
            site.wait("r", dead_letters=1, sent=0)
            assert "format invalid" in reasons(site)[0]


def test_an_edge_with_a_permit_checks_too(tmp_path):
    cluster = EtcdCluster(tmp_path, arguments=["--config", write_config(tmp_path, [], checks=CHECKS)])
    try:
        backend = cluster.join("b")
        backend.subscribe(TOPIC, qos=1)
        for number in range(9):
            device = cluster.join("a", f"d{number}", lasting=True)
            for payload in (GOOD, GOOD, GOOD, BAD, GOOD):
                device.publish(TOPIC, payload, 1, ok=[0x99 if payload == BAD else 0])
            assert [backend.take().payload for _ in range(4)] == [GOOD] * 4
            cluster.join("a", f"old{number}", 4, will=wire.will(TOPIC, BAD, 1, True)).drop()
        assert value(cluster.nodes["a"], "skeinmq_edge_routed_messages_total") > 0
        wait_until(lambda: sum(map(failures, cluster.nodes.values())) == 18, DEADLINE, "each failure is counted once")
        answer = api(cluster.nodes["a"], "/api/v1/explain", topic=TOPIC, payload="1")
        assert answer["refused_by"] == "reading" and len(answer["receivers"]) == 1 and not answer["retained"]
    finally:
        cluster.stop()
