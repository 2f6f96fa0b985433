"""Definitions and limits reload from the main file and from definitions_file (docs/definitions.md)."""

import os
import subprocess

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from connectors import Site, write_config
from definitions import alarm, each_kind, expect_each_kind, expect_jobs
from mqtt_client import DEADLINE, Client
from republish_rules import rule
from support.broker import program, wait_until
from support.metrics import value

pytestmark = pytest.mark.asan


def reload(site, **config):
    write_config(site.folder, config.pop("connectors", []), **{**site.config, **config})
    said = site.control("reload")
    assert "restart" not in said, said


def replace(file, document):
    file.with_suffix(".new").write_text(document if isinstance(document, str) else yaml.safe_dump(document))
    file.with_suffix(".new").replace(file)


@pytest.mark.parametrize("source", ["main", "definitions_file"])
def test_each_kind_comes_and_goes_without_a_disconnect(tmp_path, source):
    replace(file := tmp_path / "definitions.yaml", {})
    with Site(tmp_path, definitions_file=str(file)) as site:
        def change(document):
            replace(file, {} if source == "main" else document)
            reload(site, **document if source == "main" else {})
        device, backend = site.guest(), site.join("backend")
        change(each_kind("plant"))
        expect_each_kind([device], backend, "plant")
        expect_jobs(site.running, "plant", 1)
        change({})
        backend.subscribe("alarms/#", "plant/stamped", qos=1)
        for topic, payload in (("checked", b"too long"), ("telemetry", b'{"t":85}'), ("stamped", b"")):
            device.publish(f"plant/{topic}", payload, 1)
        assert not backend.take(topic="plant/stamped").props


def test_a_bad_file_leaves_the_last_good_one_active_also_after_a_restart(tmp_path):
    replace(file := tmp_path / "definitions.yaml", each_kind("plant"))
    with Site(tmp_path, definitions_file=str(file)) as site:
        for bad, named in (({"connectors": [alarm("numbr()")]}, "no such function"), ("", "is empty"), ({"shards": 4}, "main file"),
                           ({"key_of_a_later_release": 1}, "key_of_a_later_release"), (None, "definitions.yaml")):
            file.unlink() if bad is None else replace(file, bad)
            assert named in site.control("reload", code=3)
            site.again("kill")
            site.running.wait_log("config.refused", named)
            assert value(site.running, "skeinmq_config_last_reload_successful") == 0
            expect_each_kind([site.guest()], site.join("backend", clean=True), "plant")
        replace(file, each_kind("hall"))
        wait_until(lambda: value(site.running, "skeinmq_config_last_reload_successful") == 1, DEADLINE, "the mended file is taken")
        assert "hot-hall" in site.control("definitions", "list")


def test_the_file_takes_the_log_level_bans_and_the_keys_of_security_but_gives_no_rights(tmp_path):
    replace(file := tmp_path / "definitions.yaml", {})
    with Site(tmp_path, definitions_file=str(file)) as site:
        replace(file, {"log": {"level": "debug"}, "bans": [{"client_id": "noisy"}], "security": {"flapping_connects": 15}})
        assert "restart" not in site.control("reload")
        changed = site.control("config", "--changed")
        assert "flapping_connects" in changed and "noisy" in site.control("bans", "list"), changed
        for document in ({"admin": {"token_file": "mine"}}, {"authentication": []}, {"security": {"worker_threads": 1}}):
            replace(file, document)
            assert "main file" in site.control("reload", code=3)


def test_a_check_never_uses_the_last_good_copy(tmp_path):
    replace(file := tmp_path / "definitions.yaml", each_kind("plant"))
    with Site(tmp_path, definitions_file=str(file)) as site:
        site.control("reload")
    replace(file, {"queues": [{"name": "jobs"}]})
    done = subprocess.run([program(), "--check-config", f"--config={tmp_path}/skeinmq.yaml", f"--data-dir={tmp_path}/data"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "definitions.yaml:2" in done.stderr, done


def test_a_worker_that_came_before_its_queue_gets_the_jobs(tmp_path):
    with Site(tmp_path) as site:
        worker = site.guest()
        worker.subscribe("$share/jobs-plant/plant/jobs", qos=1)
        reload(site, queues=each_kind("plant")["queues"])
        site.guest().publish("plant/jobs", b"weld", 1)
        worker.take(payload=b"weld")
        worker.barrier()
        wait_until(lambda: api(site.running, "/api/v1/queues/jobs-plant")["done_total"] == 1, DEADLINE, "the job counts for the queue")


def test_presence_and_topic_limits_reload(tmp_path):
    with Site(tmp_path) as site:
        backend, early = site.guest(), site.join("early")
        backend.subscribe("$events/clients/+/+", qos=1)
        reload(site, presence={"events": True}, topic_limits=[{"filter": "slow", "publish_rate": 1}])
        early.disconnect()
        topics = set()
        while "$events/clients/early/disconnected" not in topics:
            topics.add(backend.take().topic)
        site.guest().send(*(wire.publish(5, "slow", b"") for _ in range(20)))
        wait_until(lambda: value(site.running, "skeinmq_limit_hits_total", limit="publish_rate") > 0, DEADLINE, "it is throttled")


def test_a_lower_limit_discards_nothing_and_a_higher_one_takes_more(tmp_path):
    with Site(tmp_path, limits={"when_node_full": "drop", "queue_drop": "oldest"}) as site:
        device = site.join("device")
        device.subscribe("commands", qos=1)
        device.drop()
        source, payloads = site.guest(), [os.urandom(50_000) for _ in range(60)]
        for payload in payloads:
            source.publish("commands", payload, 1)
        source.publish("state", b"kept", 1, retain=True)
        reload(site, limits={"when_node_full": "drop", "max_queued_messages": 5, "max_queued_bytes": "1MiB",
                             "max_total_queued_bytes": "1MiB", "max_retained_messages": 1, "max_connections": 1})
        Client(site.address, 5).send(wire.connect(5))
        wait_until(lambda: value(site.running, "skeinmq_limit_hits_total", limit="max_connections") == 1, DEADLINE, "a client is refused")
        source.barrier()
        reload(site, limits={"max_queued_messages": 5, "max_total_queued_bytes": "1MiB", "max_connections": 10})
        write_config(site.folder, [], limits={"when_node_full": "drop", "max_total_queued_bytes": "1MiB"})
        site.again("stop")
        site.settle()
        device = site.join("device")
        assert [device.take().payload for _ in payloads] == payloads


def test_a_full_queue_does_not_grow_by_what_it_has_dropped_during_a_read(tmp_path):
    burst, size, bound = 80, 60_000, 10 << 20
    failing = rule("SELECT 'out/1' AS topic WHERE number('t') > 80")
    with Site(tmp_path, failing, limits={"queue_drop": "oldest", "max_connector_queued_bytes": bound}) as site:
        for total in range(burst, 8 * burst, burst):
            source = site.guest()
            source.send(*(wire.publish(5, "in/1", b'{"t": x' + os.urandom(size // 2).hex().encode(), 1, 1 + n) for n in range(burst)))
            site.wait(dead=total, queued_messages=0)

        def is_the_rest(kept):
            return kept == total - value(site.running, "skeinmq_messages_dropped_total", reason="queue_bytes") <= bound // size
        site.wait(dead_letters=is_the_rest)


def test_a_check_skips_only_what_needs_an_absent_file(tmp_path):
    hook = {"name": "crm", "type": "http", "url": "https://crm.example/", "from": ["#"], "signing_secret": "${secret:crm}"}

    def check(*flags, **fields):
        file = write_config(tmp_path, [{**hook, **fields}], authorization={"file": f"{tmp_path}/acl.yaml"})
        return subprocess.run([program(), "--data-dir=data", "--check-config", "--config", file, *flags], capture_output=True, text=True,
                              check=False)
    assert check().returncode == 2
    skipped = check("--skip-absent-files")
    assert skipped.returncode == 0 and "secrets/crm is absent" in skipped.stderr and "acl.yaml is absent" in skipped.stderr, skipped
    assert "syntax" in check("--skip-absent-files", select="SELEC").stderr
    (tmp_path / "acl.yaml").write_text("defualt: deny")
    assert "defualt" in check("--skip-absent-files").stderr


def test_seven_overlapping_rules_get_a_warning_and_a_bound(tmp_path):
    rules = [{"name": f"r{number}", "type": "republish", "from": ["#"], "select": f"SELECT 'out/{number}' AS topic",
              "publish_to": ["out/#"]} for number in range(7)]
    with Site(tmp_path, *rules) as site:
        site.running.wait_log("config.warning", "r0")
        site.guest().publish("in", b"", 1)

        def totals():
            rows = api(site.running, "/api/v1/connectors")["connectors"]
            return [sum(row[field] for row in rows) for field in ("sent", "dead_letters", "queued_messages")]
        wait_until(lambda: totals() == [49, 210, 0], DEADLINE, "the rules have come to rest")
