"""The chart as part of a platform: a subchart, a mirror of registries, a pool of machines, a load balancer, the oldest Helm."""

import json
import re
import shutil

import pytest
from chart import ADDONS, CHART, CI, NEWEST, OLDEST, OLDEST_HELM, ROOT, WITH_ETCD, documents_of, helm, render, text_of, validate, with_both
from fake_api import FakeApi
from release import BROKER, ETCD

ALL_PODS = (*WITH_ETCD, "--set", "backup.schedule=@daily,backup.s3.url=s3://backups,backup.s3.secret=s3")
NO_TESTED_LISTENER = ("--set", "listeners.mqtt.options.proxy_from={10.0.0.1}")
LOAD_TEST = ("--set", "loadTest.devices=1")
MACHINES = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
    "nodeSelectorTerms": [{"matchExpressions": [{"key": "disk", "operator": "Exists"}]}]}}}
APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "kubernetes.io/hostname"}]}}
SCHEDULING = {"nodeSelector": {"pool": "mqtt"}, "tolerations": [{"key": "mqtt", "operator": "Exists"}], "affinity": MACHINES,
              "priorityClassName": "high", "runtimeClassName": "sandbox"}


def given(values):
    return [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]


def pods_in(tree):
    """Every pod specification, in whatever kind of object."""
    if isinstance(tree, dict):
        yield from [tree] if "containers" in tree else (pod for each in tree.values() for pod in pods_in(each))


def containers_in(tree):
    return [each for pod in pods_in(tree) for each in (*pod.get("initContainers", []), *pod["containers"])]


@pytest.mark.parametrize("more", [(), NO_TESTED_LISTENER, LOAD_TEST], ids=["mosquitto", "admin API", "load test"])
def test_every_pod_follows_the_registry_and_the_scheduling_values(more):
    values = {**SCHEDULING, "affinity": {**MACHINES, **APART}, "imagePullSecrets": [{"name": "own"}],
              "serviceAccount": {"create": False, "name": "pulls"},
              "global": {"imageRegistry": "mirror.example/all", "imagePullSecrets": ["text", {"name": "map"}, "own"]}}
    pods = list(pods_in(render(*ALL_PODS, *more, *given(values))))
    assert len(pods) == (6 if more == LOAD_TEST else 5)
    for pod in pods:
        name = pod["containers"][0]["name"]
        wanted = {**SCHEDULING, "serviceAccountName": "pulls", "imagePullSecrets": [{"name": each} for each in ("own", "text", "map")],
                  "affinity": values["affinity"] if name == "skeinmq" else MACHINES}
        assert {field: pod.get(field) for field in wanted} == wanted, name
        assert all(each["image"].startswith("mirror.example/all/") for each in containers_in(pod)), name


def test_values_for_one_image_or_for_etcd_come_first():
    own = "global.imageRegistry=mirror,image.registry=own,etcd.image.registry=own,tests.image.registry=own,etcd.nodeSelector.pool=etcd"
    documents = render(*ALL_PODS, *given(SCHEDULING), "--set", own)
    assert all(each["image"].startswith("own/") for each in containers_in(documents))
    (etcd,) = pods_in(documents["StatefulSet", ETCD])
    assert etcd["nodeSelector"] == {"pool": "etcd"} and "affinity" not in etcd


def test_etcd_of_an_earlier_chart_is_not_moved_away_from_its_volumes(request):
    api = FakeApi([running := render(*WITH_ETCD)["StatefulSet", ETCD]])
    request.addfinalizer(api.stop)

    def upgraded():
        return documents_of(helm("helm4", "template", "mq", CHART, "-n", "iot", "--dry-run=server", "--disable-openapi-validation",
                                 "--kube-apiserver", api.url, "--is-upgrade", *WITH_ETCD, *given(SCHEDULING)))["StatefulSet", ETCD]
    assert "nodeSelector" in upgraded()["spec"]["template"]["spec"]
    del running["metadata"]["annotations"]
    assert upgraded() == running


@pytest.mark.parametrize("values", ["admin.tlsSecret=mine", "config.admin.tls.cert_file=/mine"])
def test_everything_that_asks_the_admin_port_follows_its_tls(values):
    arguments = (*ALL_PODS, *NO_TESTED_LISTENER, "--set", f"{values},serviceMonitor.enabled=true,podMonitor.enabled=true")
    documents = render(*arguments)
    assert re.findall(r"--server=(\w+)", json.dumps(containers_in(documents))) == ["https"] * 3
    broker = containers_in(documents["StatefulSet", BROKER])[-1]
    assert [probe["httpGet"]["scheme"] for name, probe in broker.items() if name.endswith("Probe")] == ["HTTPS"] * 3
    assert documents["ServiceMonitor", BROKER]["spec"]["endpoints"][0]["scheme"] == "https"
    assert documents["PodMonitor", BROKER]["spec"]["podMetricsEndpoints"][0]["scheme"] == "https"
    assert validate(text_of("helm4", *arguments), OLDEST, NEWEST) == []


def test_only_backup_and_restore_get_the_web_identity():
    containers = containers_in(render("-f", str(ADDONS / "eks.yaml")))
    assert sorted(each["name"] for each in containers if "s3-identity" in json.dumps(each)) == ["backup", "restore"]


def test_the_delay_before_a_stop_takes_no_time_from_the_drain():
    (plain,), (delayed,) = (pods_in(render("--set", f"drain.preStopSeconds={seconds}")["StatefulSet", BROKER]) for seconds in (0, 30))
    assert delayed["containers"][0].pop("lifecycle") == {"preStop": {"exec": {"command": ["skeinmqctl", "sleep", "30"]}}}
    assert delayed == {**plain, "terminationGracePeriodSeconds": plain["terminationGracePeriodSeconds"] + 30}


def test_the_routes_of_the_examples_lead_to_the_tls_listener():
    documents = {**render("-f", str(ADDONS / "gateway.yaml")), **render("-f", str(ADDONS / "openshift.yaml"))}
    (port,) = documents["Service", service := f"{BROKER}-mqtts"]["spec"]["ports"]
    for kind in ("TLSRoute", "TCPRoute"):
        assert documents[kind, BROKER]["spec"]["rules"] == [{"backendRefs": [{"name": service, "port": port["port"]}]}]
    route = documents["Route", BROKER]["spec"]
    assert (route["to"]["name"], route["port"]["targetPort"]) == (service, port["name"])


@with_both
def test_as_a_subchart_twice(tmp_path, program):
    shutil.copytree(CHART, tmp_path / "charts/skeinmq")
    (tmp_path / "Chart.yaml").write_text(json.dumps({"apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": [
        {"name": "skeinmq", "version": "*", "alias": name, "condition": f"{name}.enabled"} for name in ("core", "edge")]}))

    def brokers(values):
        documents = documents_of(helm(program, "template", "mq", tmp_path, "--set", f"global.imageRegistry=mirror,global.other=1,{values}"))
        assert all(each["image"].startswith("mirror/") for each in containers_in(documents))
        return {name: each["spec"]["replicas"] for (kind, name), each in documents.items() if kind == "StatefulSet"}
    assert brokers("core.enabled=true,edge.enabled=true,edge.replicaCount=1") == {"mq-core": 3, "mq-edge": 1}
    assert brokers("core.enabled=true,edge.enabled=false") == {"mq-core": 3}
    assert "condition" in helm(program, "template", "mq", CHART, "--set", "enabled=false", code=1)


@pytest.mark.servers
def test_the_oldest_helm_of_the_manual_renders_the_same():
    promised = re.search(r"Helm (\d+\.\d+)\+", (ROOT / "docs/kubernetes.md").read_text()).group(1)
    assert helm(OLDEST_HELM, "version", "--short").startswith(f"v{promised}")
    for values in CI:
        old, new = (render("-f", str(values), "--kube-version", OLDEST, program=program) for program in (OLDEST_HELM, "helm4"))
        assert old.keys() == new.keys() and all(old[key] == new[key] for key in old if key[0] != "Secret"), values
