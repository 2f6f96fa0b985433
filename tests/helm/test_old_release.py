"""An upgrade from below cluster version 5: what the chart refuses, and the commands that it prints instead.

released/ has 43dda70's objects.
"""

import copy
import json
import re
import shlex

import pytest
import yaml
from chart import CHART, ROOT, WITH_ETCD, config_of, helm, render, with_both
from fake_api import FakeApi
from lease_api import RealApi
from release import BROKER, ETCD
from support.terminal import blocks, chapter

OBJECTS = ROOT / "tests" / "helm" / "released" / "43dda70.yaml"
NEW_IMAGE = ("--set", "image.tag=0.3.0-2")


class Release:
    """The old objects at an API server, and what `helm upgrade` makes of them."""

    def __init__(self):
        self.api = FakeApi(filter(None, yaml.safe_load_all(OBJECTS.read_text())))

    @property
    def spec(self):
        return self.api.objects["StatefulSet", BROKER]["spec"]

    def add_pod(self, name):
        self.api.objects["Pod", name] = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
                                         "spec": copy.deepcopy(self.spec["template"]["spec"])}

    def template(self, *arguments, program="helm4", code=0):
        return helm(program, "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--is-upgrade",
                    "--disable-openapi-validation", "--kube-apiserver", self.api.url, *arguments, code=code)

    def refusal(self, *arguments, program="helm4"):
        return self.template(*arguments, program=program, code=1)

    def upgrade(self, *arguments, program="helm4"):
        documents = filter(None, yaml.safe_load_all(self.template(*arguments, program=program)))
        self.api.objects.update({(each["kind"], each["metadata"]["name"]): each for each in documents if each["kind"] != "Pod"})


@pytest.fixture
def release():
    made = Release()
    yield made
    made.api.stop()


def chart_of(folder, objects):
    (folder / "templates").mkdir(parents=True)
    (folder / "Chart.yaml").write_text("{apiVersion: v2, name: skeinmq, version: 0.1.0}")
    (folder / "templates" / "all.yaml").write_text(objects)
    return folder


def commands_in(text):
    return re.findall(r"^ +((?:kubectl|helm) .*)$", text, re.M)


@with_both
@pytest.mark.parametrize("arguments", [(), WITH_ETCD], ids=["default", "etcd"])
def test_running_nodes_are_not_upgraded_and_the_commands_are_those_of_the_manual(release, program, arguments):
    said = release.refusal(*arguments, *NEW_IMAGE, program=program)
    assert "cannot be upgraded pod by pod" in said and "another image.tag" not in said
    manual = "".join(commands for commands, _ in blocks(chapter(ROOT / "docs/upgrading.md", "Older data with Helm")))
    printed = [each.replace(" -n iot", "").replace("CHART", "./helm/skeinmq").replace("coordinator=etcd,", "")
               for each in commands_in(said)]
    assert "--set-string coordinator=etcd," in said
    assert printed == re.findall(r"^(?:kubectl|helm) .*$", manual, re.M)


def run_later_release(release, chart, cluster_version, *values):
    """Without a cluster version there is no Lease, as with etcd."""
    release.api.objects.clear()
    release.api.objects.update(copy.deepcopy(render(*values)))
    release.spec["template"]["metadata"]["labels"]["app.kubernetes.io/version"] = chart
    if cluster_version:
        state = json.dumps({"format": 2} if cluster_version == 1 else {"format": 4, "cluster_version": cluster_version})
        release.api.objects["Lease", BROKER] = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
                                                "metadata": {"name": BROKER, "annotations": {"skeinmq/state": state}}}


@with_both
@pytest.mark.parametrize("cluster_version", [None, 1, 4])
def test_a_later_release_below_version_5_stops_too_and_keeps_its_coordinator(release, program, cluster_version):
    run_later_release(release, "0.1.0", cluster_version)
    said = release.refusal(program=program)
    assert "cannot be upgraded pod by pod" in said and "--set" not in said
    release.spec["replicas"] = 0
    release.upgrade(program=program)
    assert release.spec["replicas"] == 0
    release.spec["replicas"] = 3
    release.upgrade(program=program)  # the Lease is still old while the first pod starts


def test_the_last_release_is_finalized_first(release):
    run_later_release(release, "0.2.0", 4)
    assert "cluster finalize" in commands_in(release.refusal())[0]


@pytest.mark.parametrize("chart, cluster_version, values", [
    ("0.2.0", 5, ()), ("0.1.0", 5, ()), ("0.2.0", None, WITH_ETCD), ("0.1.0", None, ("--set", "cluster.enabled=false,replicaCount=1"))])
def test_what_is_not_seen_to_be_an_old_cluster_is_upgraded_while_it_runs(release, chart, cluster_version, values):
    run_later_release(release, chart, cluster_version, *values)
    release.upgrade(*values)
    assert release.spec["replicas"] > 0


def test_the_commands_start_as_many_nodes_as_run(release):
    release.spec["replicas"] = 5
    assert re.findall(r"--replicas=(\d+)", release.refusal()) == ["0", "5"]


def test_an_image_with_the_old_name_is_pointed_out(release):
    assert "The image skeinmq:0.1.0 is the one that runs" in release.refusal("--set", "image.tag=0.1.0")


def test_a_mistake_in_the_values_shows_before_nodes_are_stopped(release):
    said = release.refusal("--set", "auth.enabled=false")
    assert "would refuse every client" in said and not commands_in(said)


@with_both
def test_pods_that_are_still_stopping_are_waited_for(release, program):
    release.spec["replicas"] = 0
    release.add_pod("another-skeinmq-0")
    release.add_pod(f"{BROKER}-1")
    assert "1 pods of the old release are still stopping" in release.refusal(*WITH_ETCD, program=program)


def test_old_pods_of_a_rollout_that_is_stuck_are_seen(release):
    release.add_pod(f"{BROKER}-0")
    release.api.objects["StatefulSet", BROKER] = render(*WITH_ETCD)["StatefulSet", BROKER]
    assert "cannot be upgraded pod by pod" in release.refusal(*WITH_ETCD)


@with_both
def test_stopped_it_is_upgraded_with_its_etcd_and_its_volumes(release, program):
    release.spec["replicas"] = 0
    before = copy.deepcopy(release.api.objects)
    release.upgrade(*WITH_ETCD, program=program)
    after = release.api.objects
    assert release.spec["replicas"] == 0, "the operator knows how many ran, and replicaCount may be fewer"
    assert after["StatefulSet", ETCD]["spec"] == before["StatefulSet", ETCD]["spec"], "etcd is not restarted"
    for field in ("selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"):
        assert release.spec[field] == before["StatefulSet", BROKER]["spec"][field], f"{field} is immutable"
    old, new = yaml.safe_load(before["ConfigMap", BROKER]["data"]["skeinmq.yaml"]), yaml.safe_load(config_of(after))
    assert (new["data_dir"], new["cluster"]["name"], new["cluster"]["etcd"]) == (old["data_dir"], old["cluster"]["name"],
                                                                                old["cluster"]["etcd"])


@pytest.mark.parametrize("values, remedy", [
    ("coordinator=kubernetes", "coordinator=etcd"),
    ("coordinator=etcd,etcd.enabled=false,etcd.external.endpoints={http://etcd:2379}", "etcd.enabled=true"),
    ("coordinator=etcd,cluster.enabled=false,replicaCount=1", "cluster.enabled=true"),
])
def test_its_etcd_is_not_dropped_at_0_nodes_neither_by_this_upgrade_nor_by_later_ones(release, values, remedy):
    release.spec["replicas"] = 0
    for _ in range(3):
        assert f"add --set {remedy}," in release.refusal("--set", values)
        release.upgrade(*WITH_ETCD)


def test_an_operator_can_allow_another_coordinator(release):
    release.spec["replicas"] = 0
    assert "annotate" not in release.refusal(), "not before the new program has run"
    release.upgrade(*WITH_ETCD)
    annotation = re.search(rf"annotate statefulset {BROKER} (\S+)-$", release.refusal(), re.M).group(1)
    del release.api.objects["StatefulSet", BROKER]["metadata"]["annotations"][annotation]
    release.upgrade()
    assert f"kubernetes: {BROKER}" in config_of(release.api.objects)


@pytest.mark.parametrize("old", [True, False], ids=["43dda70", "another coordinator"])
def test_no_advice_scales_to_0_while_that_deletes_the_volumes(release, old):
    if not old:
        release.api.objects.update(copy.deepcopy(render(*WITH_ETCD)))
    release.spec["persistentVolumeClaimRetentionPolicy"]["whenScaled"] = "Delete"
    first, second, *_ = commands_in(release.refusal())
    assert first.endswith('''{"whenScaled":"Retain"}}}' &&''') and second.endswith("--replicas=0")


def test_without_volumes_the_loss_is_named_and_the_cluster_gets_another_name(release):
    del release.spec["volumeClaimTemplates"]
    in_memory = (*WITH_ETCD, "--set", "persistence.enabled=false")
    said = release.refusal(*in_memory)
    assert "no volumes: all sessions" in said and f"cluster.name={BROKER}-2" in said
    release.spec["replicas"] = 0
    assert f"add --set cluster.name={BROKER}-2" in release.refusal(*in_memory)
    release.upgrade(*in_memory, "--set", f"cluster.name={BROKER}-2")


def test_a_single_node_is_upgraded_while_it_runs(release):
    release.spec["replicas"] = 1
    container = release.spec["template"]["spec"]["containers"][0]
    del container["lifecycle"]
    container["env"] = [each for each in container["env"] if each["name"] != "SKEINMQ_CLUSTER_ADVERTISE"]
    release.api.objects["ConfigMap", BROKER]["data"]["skeinmq.yaml"] = "data_dir: /var/lib/skeinmq"
    release.upgrade("--set", "cluster.enabled=false,replicaCount=1")
    assert release.spec["replicas"] == 1


@with_both
def test_reuse_values_is_refused_with_the_flag_that_works(release, tmp_path, program):
    release.api.objects.clear()
    server = ("--namespace", "iot", "--kube-apiserver", release.api.url)
    helm(program, "install", "mq", chart_of(tmp_path, OBJECTS.read_text()), *server)
    assert "use --reset-then-reuse-values" in helm(program, "upgrade", "mq", CHART, "--reuse-values", *server, code=1)


@pytest.mark.parametrize("values, said, unsaid", [
    ("replicaCount=0", "Start as many as ran before", "More nodes, or fewer"),
    ("persistence.retention.whenScaled=Delete", "Scaling down deletes volumes", "No node runs"),
])
def test_the_notes_advise_no_scaling_that_loses_sessions(release, values, said, unsaid):
    notes = helm("helm4", "install", "another", CHART, "--namespace", "iot", "--dry-run=server", "--disable-openapi-validation",
                 "--kube-apiserver", release.api.url, "--set", values).split("NOTES:")[1]
    assert said in notes and unsaid not in notes


@pytest.mark.servers
@with_both
def test_the_printed_commands_work_at_a_real_api_server(tmp_path, program):
    """No controller runs there, so nothing becomes ready."""
    old = chart_of(tmp_path / "old", OBJECTS.read_text().replace("whenScaled: Retain", "whenScaled: Delete"))
    real = RealApi(tmp_path, {})

    def spec():
        return yaml.safe_load(real.run("kubectl", "get", "statefulset", BROKER, "-o", "yaml"))["spec"]
    try:
        real.run(program, "install", "mq", old)
        real.run("kubectl", "scale", "statefulset", BROKER, "--replicas=5")
        for command in commands_in(real.run(program, "upgrade", "mq", CHART, "--reset-then-reuse-values", *NEW_IMAGE, code=1)):
            tool, *words = (CHART if word == "CHART" else word for word in shlex.split(command) if word not in ("--wait", "&&"))
            real.run(program if tool == "helm" else tool, *words, *(["--no-hooks"] if tool == "helm" else []))
        upgraded = spec()
        (container,) = upgraded["template"]["spec"]["containers"]
        assert upgraded["replicas"] == 5 and upgraded["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Retain"
        assert container["image"] == "skeinmq:0.3.0-2" and "lifecycle" not in container
        real.run("kubectl", "get", "statefulset", ETCD)
        real.run(program, "upgrade", "mq", CHART, "--reuse-values", "--no-hooks", "--set", "config.shards=4")
        real.run(program, "rollback", "mq", "--no-hooks")
        assert spec() == upgraded
    finally:
        real.close()
