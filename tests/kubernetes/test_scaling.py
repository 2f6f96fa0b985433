"""More pods, fewer, and none."""

import collections
import datetime
import json
import re
import time

import faults
import pytest
from api import needs_machine, until
from load import QUEUED_EACH
from release import CHART


def wait_calm(release):
    until(lambda: not release.monitor.alerts(), "no alert is pending", 60)


def seconds_to_join(release, number):
    """From the container's start, which Kubernetes rounds down to a second, to its first link."""
    started = release.pods()[number]["status"]["containerStatuses"][0]["state"]["running"]["startedAt"]
    (linked, *_) = [json.loads(line)["time"] for line in release.log(number).splitlines() if '"peer.up"' in line]
    return round((datetime.datetime.fromisoformat(linked) - datetime.datetime.fromisoformat(started)).total_seconds(), 1)


def test_a_single_node_grows_to_three_as_the_manual_says(release):
    release.start("cluster.enabled=false", "replicaCount=1")
    release.upgrade("cluster.enabled=true")
    release.settle()
    release.upgrade("replicaCount=3")
    release.finish()
    assert len(release.pods()) == 3


def test_5_to_3_never_lacks_a_copy(release):
    release.start("replicaCount=5")
    with release.fewest_copies() as copies:
        release.upgrade("replicaCount=3")
        release.settle()
    release.skeinmqctl(0, "backup", "--to=/tmp/backups")
    wait_calm(release)
    figures = release.finish(fewest_copies=min(copies))
    assert len(copies) > 1 and min(copies) == 3 and figures["seconds_at_risk"] == 0 and figures["alerts"] == []


@pytest.mark.parametrize("percent, large_percent, pods_without_room", [(45, 0, 0), (45, 30, 1), (80, 0, 3)],
                         ids=["45_percent", "one_large_queue", "80_percent"])
def test_a_scale_down_with_full_queues_drops_nothing(release, percent, large_percent, pods_without_room):
    """From 5 pods to 3. At 45 % of every pod's quota the queues fit. With one large queue more their sum fits, but one pod has no room."""
    quota, sessions = 16 << 20, 2000

    def payload_sizes():
        release.settle()
        clients = json.loads(release.skeinmqctl(0, "--json", "clients", "list", "--prefix=offline-", "--all"))["clients"]
        owned = collections.Counter(client["owner"] for client in clients)
        sizes = {client["client_id"]: quota * percent // 100 // (owned[client["owner"]] * QUEUED_EACH) for client in clients}
        sizes["offline-0"] += quota * large_percent // 100 // QUEUED_EACH
        return sizes

    def shares_of_three():
        whole = release.monitor.value('sum(skeinmq_partitions_led{instance=~".*-[012]"})') == 256
        found = release.monitor.query(f'skeinmq_queue_quota_used_bytes{{instance=~".*-[012]"}} / {quota}')
        return whole and {each["metric"]["instance"]: float(each["value"][1]) for each in found}
    release.start(f"replicaCount=5,config.limits.max_total_queued_bytes={quota >> 20}MiB", offline=sessions, queued_bytes=payload_sizes)
    used = until(lambda: (share := release.monitor.value("min(skeinmq_queue_quota_used_bytes)") / quota) >= percent / 100 and share,
                 f"the queues have {percent} % of the quota", 60)
    if percent == 80:
        until(lambda: "SkeinMQQueueHeadroom" in release.monitor.alerts(), "the alert about the room with one pod away is pending", 60)
    lines = release.follow_logs()
    release.upgrade("replicaCount=3")
    release.settle()
    told = [line for line in lines if '"cluster.leave_exceeds_quota"' in line]
    shares = until(shares_of_three, "Prometheus sees all queues on the three pods", 60)
    figures = release.finish(percent_of_quota=round(100 * used), fullest_afterwards=round(100 * max(shares.values())),
                             leaves_over_quota=len(told))
    without_room = {pod for pod, share in shares.items() if share > 15 / 16}
    assert len(without_room) == pods_without_room, shares
    assert {pod for line in told for pod in re.findall(r"node '(.+?)' would hold", line)} == without_room, told
    assert all("max_total_queued_bytes" in line for line in told)
    if pods_without_room == 0:
        assert figures["alerts"] == []
    if percent == 80:
        assert "SkeinMQOverQuota" in figures["alerts"]


def test_with_etcd_kubectl_scale_is_a_planned_leave_too(release):
    release.start("replicaCount=4,coordinator=etcd,etcd.members=1")
    release.scale(3)
    release.settle()
    wait_calm(release)
    figures = release.finish()
    assert figures["seconds_at_risk"] == 0 and figures["alerts"] == []


@needs_machine
@pytest.mark.parametrize("before, after", [(4, 3), (5, 2)])
def test_a_pod_is_lost_with_its_volume_right_after_a_scale_down(release, before, after):
    release.start(f"replicaCount={before}")
    release.scale(after)
    until(lambda: len(release.pods()) == after, "the others have ended")
    release.delete_volumes(1, *range(after, before))
    faults.kill(release.pods()[1])
    release.delete(1, force=True)
    release.finish()


def test_3_to_5_to_1_and_to_5_onto_stale_volumes(release):
    release.start()
    for replicas in (5, 1, 5):
        release.scale(replicas)
        release.settle()
    joined = max(seconds_to_join(release, number) for number in range(1, 5))
    release.finish(seconds_to_join=joined)
    assert joined < 30, "the DNS cache keeps a name that was missing for so long"


def test_5_to_0_is_quick_and_3_say_which_pods_they_need(release):
    release.start("replicaCount=5,cluster.copies=2")  # of three copies, any three pods would have one
    began = time.monotonic()
    release.scale(0)
    until(lambda: not release.pods(), "all pods have ended")
    seconds = round(time.monotonic() - began)
    release.scale(3)

    def name_a_missing_pod():
        """While the missing pods still count as members, the event names the pods that wait to join them."""
        said = [line for number in range(3) for line in release.log(number).splitlines() if "cluster.nodes_needed" in line]
        return said and re.search(r"mq-skeinmq-[34].* at least [45] running pods", said[-1])
    until(name_a_missing_pod, "the pods say which pods are missing")
    release.scale(5)
    release.finish(seconds_to_stop=seconds)
    assert seconds < 45, "a drain in vain takes 60 s"


def test_the_autoscaler_of_the_example_adds_pods_and_a_rollback_keeps_them(release):
    """The cluster has no metrics server, so a higher minimum stands for load."""
    release.add_example("addons/hpa.yaml")
    release.start()
    (autoscaler,) = release.values["extraObjects"]
    autoscaler["spec"]["minReplicas"] = 5
    release.helm("upgrade", "mq", CHART, "--reuse-values", f"--set-json=extraObjects={json.dumps([autoscaler])}")
    until(lambda: len(release.pods()) == 5, "the autoscaler has added two pods")
    release.settle()
    before = release.processes()
    release.helm("rollback", "mq", 1)
    assert release.finish()["seconds_at_risk"] == 0 and release.processes() == before


@pytest.mark.alone
def test_2000_clients_spread_after_a_scale_up_and_after_a_rollout(release):
    def sockets():
        return [int(each["value"][1]) for each in release.monitor.query("skeinmq_sockets")]

    def are_even(counts):
        mean = sum(counts) / 5
        return len(counts) == 5 and sum(counts) >= 2000 and all(abs(each - mean) <= 0.2 * mean for each in counts)

    def seconds_to_spread(change):
        release.upgrade(change)
        release.settle()
        began = time.monotonic()
        until(lambda: are_even(sockets()), "each pod is within 20 % of the mean", 120)
        return round(time.monotonic() - began)
    release.start()
    release.load.add_idle(2000)
    release.load.forget_pubacks()
    figures = {"seconds_after_scale_up": seconds_to_spread("replicaCount=5"), "puback_in_scale_up": round(release.load.latest_puback(), 1)}
    release.finish(**figures, seconds_after_rollout=seconds_to_spread("config.limits.max_topic_levels=100"))
