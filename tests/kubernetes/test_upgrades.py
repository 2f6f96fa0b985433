"""Upgrades, rollbacks, and changes that must restart nothing."""

import json
import os
import pathlib
import re
import shlex
import time

import faults
import mqtt_wire as wire
from api import needs_machine, until
from mqtt_client import Client
from release import CHART, NAME, is_ready

TYPO = "config.limits.max_inflite=3"


def lets_in(release, user, password):
    """What each pod says to these credentials."""
    answers = set()
    for pod in release.pods().values():
        client = Client((pod["status"]["podIP"], 1883), 5)
        client.send(wire.connect(5, user=user, password=password))
        answers.add(client.receive().reason == 0)
        client.close()
    return answers


def test_a_rolling_upgrade(release):
    release.start()
    release.upgrade("config.limits.max_topic_levels=100")
    release.settle()
    assert release.monitor.value("max(max_over_time(skeinmq_copies_dropped_total[1h]))") == 0, "planned stops do not count"
    figures = release.finish()
    assert figures["alerts"] == [] and figures["disconnects_a_client"] <= 2


def test_a_rollback_in_the_middle_of_an_upgrade(release):
    release.start()
    before = release.pods()
    release.upgrade("config.limits.max_topic_levels=100")
    release.wait_replaced({1: before[1]})
    release.helm("rollback", "mq")
    assert release.finish()["alerts"] == []


def test_a_deleted_pod_takes_new_clients_during_its_delay(release):
    release.start("drain.preStopSeconds=30")
    before, began = release.pods(), time.monotonic()
    release.api.call("DELETE", f"{release.core}/pods/{NAME}-2")
    password = release.secret("auth", "password")
    while time.monotonic() - began < 15:
        assert lets_in(release, "skeinmq", password) == {True}
        time.sleep(1)
    release.wait_replaced({2: before[2]})
    assert time.monotonic() - began >= 30 and "FailedPreStopHook" not in release.kubectl("get", "events")
    release.finish()


@needs_machine
def test_the_last_release_is_upgraded_rolled_back_and_finalized(release):
    def running():
        release.settle()
        programs = {release.kubectl("exec", f"{NAME}-{number}", "-c", "skeinmq", "--", "skeinmqd", "--version").split()[1]
                    for number in release.pods()}
        return programs, {release.status(f"{NAME}-{number}")["cluster_version"] for number in release.pods()}

    tag = release.values["image"]["tag"]
    release.start("image.tag=0.2.0", chart=pathlib.Path(os.environ["OLDER_SOURCE"], "helm/skeinmq"))
    assert running() == ({"0.2.0"}, {5})
    notes = release.upgrade(f"image.tag={tag}")
    assert "rollback mq 1 " in notes and "cluster finalize" in notes
    assert running() == ({tag}, {5})
    release.helm("rollback", "mq", 1)
    assert running() == ({"0.2.0"}, {5})
    release.upgrade(f"image.tag={tag}")
    assert running() == ({tag}, {5})
    release.skeinmqctl(0, "cluster", "finalize")
    until(lambda: running() == ({tag}, {6}), "all nodes have the new cluster version")
    assert release.finish()["alerts"] == []


def test_a_rollback_to_a_refused_revision_leaves_the_release_usable(release):
    release.install("replicaCount=1,auth.rules.default=allow")
    before = release.processes()
    release.upgrade("auth.rules.defualt=deny", fails=True)
    mended = ("upgrade", "mq", CHART, *release.with_values("replicaCount=1,auth.rules.default=deny"))
    assert "rollback mq 1 " in release.helm(*mended)
    release.helm("rollback", "mq")
    release.helm(*mended)
    assert release.processes() == before
    assert "default: deny" in release.kubectl("get", "configmap", f"{NAME}-access", "-o", "jsonpath={.data}")
    release.helm("rollback", "mq", 1)
    assert "default: allow" in release.kubectl("get", "configmap", f"{NAME}-access", "-o", "jsonpath={.data}")


@needs_machine
def test_volumes_and_quotas_grow_by_the_printed_steps(release):
    release.start("replicaCount=2,persistence.size=8Gi,persistence.retention.whenDeleted=Delete")
    release.scale(3)
    release.settle()
    before = release.processes()
    for command in re.findall(r"^ +kubectl (.*?)(?: &&)?$", release.upgrade("persistence.size=16Gi", fails=True), re.M):
        release.kubectl(*shlex.split(command))
    assert release.processes() == before
    assert "do not use `helm rollback`" in release.upgrade("persistence.size=16Gi,persistence.retention.whenDeleted=Retain")
    quota = (16 << 30) * 3 // 8 // 3  # three eighths of a volume, divided by the copies
    until(lambda: release.monitor.value("min(skeinmq_queue_quota_bytes)") == quota, "all nodes have the quota")
    release.finish()
    assert release.processes() == before
    assert release.kubectl("get", "pvc", "-o", "jsonpath={.items[*].spec.resources.requests.storage}") == "16Gi 16Gi 16Gi"
    release.uninstall()
    assert "patch pvc" in release.helm("install", "mq", CHART, *release.with_values("persistence.size=32Gi"), fails=True)


def test_a_wrong_config_fails_the_upgrade_and_changes_nothing(release):
    release.start()
    before = release.processes()
    assert "limits.max_inflite" in release.upgrade(TYPO, fails=True)
    assert "acl.yaml" in release.upgrade("auth.rules.defualt=deny", fails=True)
    assert "/nowhere" in release.upgrade("config.admin.token_file=/nowhere", fails=True)
    assert release.processes() == before
    assert release.finish()["disconnects_a_client"] == 0


@needs_machine
def test_an_unchecked_wrong_config_stays_with_the_canary(release):
    release.start()
    release.upgrade(TYPO, f"image.tag={release.values['image']['tag']}",
                    "configCheck.enabled=false,updateStrategy.rollingUpdate.partition=2")
    until(lambda: "limits.max_inflite" in release.log(2), "the canary refuses it")
    before = release.processes()
    faults.kill(release.pods()[0])
    until(lambda: release.processes()[0] != before[0] and is_ready(release.pods()[0]), "a broker that restarts serves")
    release.delete(1)
    until(lambda: 1 in (pods := release.pods()) and is_ready(pods[1]), "a new pod of the old revision serves")
    release.helm("rollback", "mq")
    release.finish()


def test_users_passwords_and_rules_change_without_a_restart(release):
    release.start()
    before = release.processes()
    release.put_secret("team", ann="0123", eve="of eve")
    release.upgrade("auth.users[0].name=ann,auth.users[0].secret=team,auth.users[0].key=ann")
    until(lambda: lets_in(release, "ann", "0123") == {True}, "the new user is let in")
    assert lets_in(release, "eve", "of eve") == {False}
    release.put_secret("team", ann="changed")
    until(lambda: lets_in(release, "ann", "changed") == {True}, "the new password holds")
    assert lets_in(release, "ann", "0123") == {False}
    release.helm("rollback", "mq")
    until(lambda: lets_in(release, "ann", "changed") == {False}, "the removed user is refused")
    assert release.processes() == before
    assert release.finish()["disconnects_a_client"] == 0


def test_rules_reload_and_a_refused_reload_has_an_alert(release):
    release.start("auth.rules.default=allow")
    before = release.processes()
    release.upgrade("auth.rules.defualt=deny,configCheck.enabled=false")
    until(lambda: "SkeinMQReloadRefused" in release.monitor.alerts(), "the alert is pending")
    release.helm("rollback", "mq")
    until(lambda: not release.monitor.alerts(), "the mended rules are taken")
    assert release.processes() == before and f"{NAME}-check" not in release.kubectl("get", "pods")
    release.finish()


def test_a_rule_a_queue_and_a_quota_change_without_a_disconnect(release):
    def values(threshold):
        select = f"SELECT 'alarms/hot' AS topic FROM messages WHERE number('t') > {threshold}"
        return {"connectors": [{"name": "hot", "type": "republish", "from": ["plant/#"], "select": select, "publish_to": ["alarms/#"]}]}

    def upgrade(config, fails=False):
        (release.folder / "config.yaml").write_text(json.dumps({"config": config}))
        return release.helm("upgrade", "mq", CHART, "--reset-then-reuse-values", "-f", release.folder / "config.yaml", fails=fails)

    def all_have(text):
        return all(text in release.skeinmqctl(number, "config", "--json") for number in release.pods())
    release.start()
    before = release.processes()
    device = Client(release.address(), 5)
    device.handshake("device", user="skeinmq", password=release.secret("auth", "password"), keep_alive=0)
    device.subscribe("alarms/#", qos=0)
    upgrade(values(80))
    until(lambda: all_have("> 80"), "all nodes have the rule")
    until(lambda: "running" in release.skeinmqctl(0, "connectors", "list"), "the rule runs")
    device.publish("plant/1", b'{"t":85}')
    assert device.take().payload == b'{"t":85}'

    assert "no such function" in upgrade(values("numbr()"), fails=True) + release.kubectl("logs", f"{NAME}-check")
    upgrade({**values(90), "queues": [{"name": "jobs", "from": "jobs/#"}], "limits": {"max_total_queued_bytes": "777MiB"}})
    until(lambda: all_have("> 90"), "all nodes have the new rule")
    for payload in (b'{"t":85}', b'{"t":95}'):
        device.publish("plant/1", payload)
    assert device.take().payload == b'{"t":95}'
    until(lambda: release.monitor.value("max(skeinmq_queue_quota_bytes)") == 777 << 20, "all nodes have the quota")
    device.publish("jobs/1", b"weld", qos=1)
    until(lambda: release.monitor.value("sum(skeinmq_work_queue_messages)") == 1, "the job waits")
    device.barrier()
    assert release.processes() == before
    figures = release.finish()
    assert figures["disconnects_a_client"] == 0 and figures["alerts"] in ([], ["SkeinMQWorkQueueNoWorkers"])
