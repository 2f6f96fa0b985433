"""Pods, volumes, the Lease and the API server fail."""

import faults
import pytest
from api import needs_machine, until
from release import is_ready


def test_a_pod_is_deleted_and_another_by_force(release):
    release.start()
    for number, force in ((1, False), (0, True)):
        release.delete(number, force=force)
        release.settle()
    assert release.finish()["alerts"] == []


@needs_machine
def test_a_broker_is_killed_and_another_freezes_and_is_lost_with_its_volume(release):
    release.start()
    before = release.processes()
    faults.kill(release.pods()[1])
    until(lambda: release.processes()[1] != before[1], "the broker restarts")
    release.settle()
    faults.freeze(frozen := release.pods()[0])
    release.load.progress()
    release.delete_volumes(0)
    release.delete(0, force=True)
    faults.kill(frozen)
    release.finish()


def test_all_pods_are_deleted(release):
    release.start()
    release.delete(0, 1, 2)
    release.finish()


@needs_machine
@pytest.mark.parametrize("rate", [None, "8mbit"], ids=["fast", "slow_links"])
def test_all_machines_are_replaced_with_their_volumes_as_fast_as_the_budget_allows(release, rate):
    release.start(queued_bytes=100_000)
    for number in (2, 1, 0):
        pods = release.pods()
        for pod in pods.values() if rate else ():
            faults.slow_down(pod, rate)
        release.evict(number)
        release.delete_volumes(number)
        release.wait_replaced({number: pods[number]})
        until(lambda: release.pods().get(number, {}).get("status", {}).get("phase") == "Running", "the new pod runs")
    assert "SkeinMQSessionsLost" not in release.finish()["alerts"]


def test_the_lease_is_deleted_and_no_second_cluster_forms(release):
    release.start()
    release.api.call("DELETE", release.lease)
    release.delete(1)
    release.scale(4)
    until(lambda: "cluster.not_formed" in release.log(3), "the new pod says why it waits")
    until(lambda: "SkeinMQCoordinatorStateMissing" in release.monitor.alerts("firing"), "the alert fires")
    release.load.progress()
    assert release.api.call("GET", release.lease) is None and not is_ready(release.pods()[3])
    release.skeinmqctl(0, "cluster", "recover")
    release.finish()


@needs_machine
@pytest.mark.alone
def test_no_puback_is_later_than_3_s_while_the_api_server_is_away(release):
    release.start()
    with faults.api_server_frozen():
        release.load.forget_pubacks()
        release.load.progress(45)  # several times as long as any timeout of the coordinator
        latest = release.load.latest_puback()
    assert release.finish(latest_puback_without_api=round(latest, 2))["disconnects_a_client"] == 0
    assert latest <= 3


@needs_machine
@pytest.mark.alone
def test_a_broker_is_killed_while_the_api_server_is_away(release):
    release.start()
    pod = release.pods()[1]
    with faults.api_server_frozen():
        release.load.progress(5)
        faults.kill(pod)
        release.load.progress(10)
    release.finish()


@needs_machine
@pytest.mark.parametrize("replicas", [3, 1])
def test_an_alert_fires_when_no_broker_is_up(release, replicas):
    release.start(f"replicaCount={replicas},probes.liveness.failureThreshold=100")
    pods = release.pods().values()
    for pod in pods:
        faults.freeze(pod)
    until(lambda: "SkeinMQNoBrokerUp" in release.monitor.alerts("firing"), "the alert fires")
    for pod in pods:
        faults.kill(pod)
    release.finish()
