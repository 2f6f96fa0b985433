"""cluster.zoneLookup: a pod reads the zone of its machine from the Kubernetes API."""

import json
import os
import shutil
import subprocess

import pytest
import yaml
from chart import CHART, NEWEST, OLDEST, helm, render, text_of, validate
from kubelet import Kubernetes
from lease_api import RealApi
from mqtt_client import DEADLINE
from network import why_not
from release import BROKER, Cluster
from support.broker import wait_until

LOOKUP = "--set=cluster.zoneLookup.enabled=true"
ZONE = "topology.kubernetes.io/zone"


def node_with(labels):
    """Its annotations and other labels resemble a zone."""
    annotations = {ZONE: "annotated", "applied": json.dumps({"labels": {ZONE: "applied"}})}
    return {"apiVersion": "v1", "kind": "Node",
            "metadata": {"name": "machine", "annotations": annotations, "labels": {f"x.{ZONE}": "x", f"{ZONE}-id": "1", **labels}}}


def lookup_of(*values):
    return render(LOOKUP, *values)["StatefulSet", BROKER]["spec"]["template"]["spec"]["initContainers"][0]


def test_it_is_valid_and_follows_the_registry():
    assert validate(text_of("helm4", LOOKUP), OLDEST, NEWEST) == []
    assert lookup_of("--set=global.imageRegistry=mirror")["image"].startswith("mirror/curlimages/curl:")
    assert lookup_of("--set=cluster.zoneLookup.image=null") == lookup_of(), "as with the values of an older release"


@pytest.mark.parametrize("values", ["config.node.zone=a", "cluster.zoneLabel="])
def test_a_contradiction_is_refused(values):
    assert "cluster.zoneLookup" in helm("helm4", "template", "mq", CHART, LOOKUP, "--set", values, code=1)


@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_the_brokers_know_their_zones(tmp_path):
    machines = {("Node", f"machine-of-{BROKER}-{number}"): node_with(labels) for number, labels in enumerate([{ZONE: "01"}, {}])}
    world = Kubernetes(tmp_path, {**render(LOOKUP, "--set=replicaCount=2"), **machines})
    try:
        world.scale(BROKER)
        world.wait_ready(BROKER, DEADLINE)
        assert {member.get("zone") for member in Cluster(world).status()["members"]} == {"01", None}
    finally:
        print(world.report())
        world.stop()


@pytest.mark.servers
def test_a_real_api_answers_once_the_account_has_the_cluster_role(tmp_path, request):
    documents, container = render(LOOKUP), lookup_of()
    api = RealApi(tmp_path, documents)
    request.addfinalizer(api.close)
    api.run("kubectl", "create", "-f-", given=json.dumps(node_with({ZONE: "eu-1a"})))
    for mount in container["volumeMounts"]:
        (tmp_path / mount["name"]).mkdir()
    (tmp_path / "config/skeinmq.yaml").write_text("shards: 2")
    (tmp_path / "kubernetes/token").write_text(api.token())
    shutil.copy(api.ca, tmp_path / "kubernetes/ca.crt")
    command = [*container["command"], container["args"][0].replace("/etc/skeinmq", str(tmp_path))]
    environment = {"PATH": os.environ["PATH"], "MACHINE": "machine", "LABEL": ZONE,
                   "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.port)}
    assert subprocess.call(command, env=environment) != 0

    api.run("kubectl", "create", "-f-", given=yaml.safe_dump_all(each for (kind, _), each in documents.items() if "ClusterRole" in kind))
    wait_until(lambda: subprocess.call(command, env=environment) == 0, DEADLINE, "the role is in force")
    assert yaml.safe_load((tmp_path / "zone/skeinmq.yaml").read_text()) == {"shards": 2, "node.zone": "eu-1a"}
