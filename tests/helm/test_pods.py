"""The rendered pods run: probes, discovery, certificates, users. Scaling, upgrades and failures are in tests/kubernetes."""

import base64
import contextlib
import json
import pathlib
import re

import mqtt_wire as wire
import pytest
from chart import CHART, render
from checked_load.load import Load
from kubelet import Kubernetes
from mqtt_client import DEADLINE, Client
from network import why_not
from prometheus import Prometheus
from release import BROKER, ETCD, Cluster
from support.broker import wait_until

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    made = Kubernetes(tmp_path_factory.mktemp("kubernetes"), render("--set", "minReadySeconds=0"))
    try:
        with made.clients.entered():
            made.scale(BROKER)
            made.wait_ready(BROKER, DEADLINE)
            Cluster(made).wait_shared(3)
            yield made
    finally:
        made.stop()


@pytest.fixture
def cluster(world):
    yield Cluster(world)
    for pod in [*world.pods.values(), *world.leaving]:
        assert pod.restarts == 0 and not pod.failures, (pod.name, pod.failures, world.report())


@pytest.mark.nightly
def test_with_etcd_pods_are_ready_when_it_is_there_and_not_before(tmp_path):
    world = Kubernetes(tmp_path, render("--set", "coordinator=etcd"))
    try:
        world.scale(BROKER)
        wait_until(lambda: all(pod.probed.get("startupProbe") is False and "coordinator.unreachable" in pod.log_path.read_text()
                               for pod in world.members(BROKER)), DEADLINE, "the nodes wait for etcd")
        assert not any(pod.started or pod.ready for pod in world.members(BROKER))
        world.scale(ETCD)
        world.wait_ready(ETCD, DEADLINE)
        world.wait_ready(BROKER, DEADLINE)
        Cluster(world).wait_shared(3)
    finally:
        world.stop()


def test_three_pods_are_all_and_none_warns_of_its_configuration(world, cluster):
    assert cluster.status()["coordinator"] == "kubernetes"
    assert not any("config.warning" in pod.log_path.read_text() for pod in world.members(BROKER)), world.report()


def test_the_pod_of_helm_test(world, cluster):
    manifest = world.documents["Pod", "mq-skeinmq-test"]
    pod = world.launch("mq-skeinmq-test", manifest["spec"], manifest["metadata"])
    assert pod.gone.wait(DEADLINE)
    assert pod.exit_code == 0, pod.log_path.read_text()
    assert "published at mq-skeinmq-2, subscribed at mq-skeinmq-0: works" in pod.log_path.read_text()
    world.forget(pod)


def test_a_container_cannot_do_what_it_should_not(world, cluster):
    pod = world.pods[f"{BROKER}-0"]
    root = pathlib.Path(f"/proc/{pod.process.pid}/root")
    for path in ("x", "etc/skeinmq/x", "usr/x", "etc/skeinmq/auth/x", "etc/skeinmq/config/skeinmq.yaml"):
        with pytest.raises(OSError, match="Read-only file system"):
            (root / path).write_text("")
    (root / "tmp/x").write_text("")
    assert not (root / "bin").exists() and not (root / "usr/bin").exists(), "there is no shell"
    status = pathlib.Path(f"/proc/{pod.process.pid}/status").read_text()
    assert "CapEff:\t0000000000000000" in status and "CapBnd:\t0000000000000000" in status and "NoNewPrivs:\t1" in status
    assert "Uid:\t10001\t10001" in status and "Gid:\t10001\t10001" in status


def lets_in(pod, user, password):
    with contextlib.closing(Client(pod.address, 5)) as client:
        client.send(wire.connect(5, user=user, password=password))
        return client.receive().reason == 0


def test_users_come_and_go_in_running_pods(world, cluster):
    pod = world.pods[f"{BROKER}-0"]

    def name_users(**secrets):
        users = [{"name": name, "secret": secret, "key": name} for name, secret in secrets.items()]
        documents = render("--set", "minReadySeconds=0", "--set-json", f"auth.users={json.dumps(users)}")
        assert documents["StatefulSet", BROKER]["spec"]["template"] == world.stateful(BROKER)["template"]
        world.documents.update({key: documents[key] for key in (("Role", BROKER), ("ConfigMap", f"{BROKER}-access"))})
        pod.refresh("config")

    def put(secret, **passwords):
        world.documents["Secret", secret] = {"data": {key: base64.b64encode(text.encode()).decode() for key, text in passwords.items()}}
    put("team", ann="0123\n", bob="of bob", eve="of eve")
    name_users(ann="team", bob="team", cy="missing")
    wait_until(lambda: lets_in(pod, "ann", "0123") and lets_in(pod, "bob", "of bob"), DEADLINE, "the new users are let in")
    assert not lets_in(pod, "ann", "of bob") and not lets_in(pod, "eve", "of eve") and not lets_in(pod, "cy", "")
    wait_until(lambda: "user cy cannot log in: there is no Secret missing" in pod.log_path.read_text(), DEADLINE, "the node says why")

    put("team", ann="changed", eve="of eve")
    name_users(ann="team", bob="team", eve="team")
    wait_until(lambda: lets_in(pod, "eve", "of eve"), DEADLINE, "another is let in")
    assert lets_in(pod, "ann", "changed") and not lets_in(pod, "ann", "0123") and not lets_in(pod, "bob", "of bob")

    def files():
        return {path.name: path.stat().st_mtime_ns for path in pod.folders["users"].glob("[.a]*") if path.name != ".draft"}
    before = files()
    name_users(ann="team", eve="team", dan="missing")
    wait_until(lambda: "user dan cannot log in" in pod.log_path.read_text(), DEADLINE, "the Secrets are read again")
    world.api.readable.popitem()  # every request for a Secret is refused
    name_users(ann="team")
    wait_until(lambda: not lets_in(pod, "eve", "of eve"), DEADLINE, "a removal needs no API server")
    wait_until(lambda: "Secret team at" in pod.log_path.read_text(), DEADLINE, "the refusal is logged")
    assert lets_in(pod, "ann", "changed") and files() == before, "a file that is written again makes the node reload"


def expressions(tenant=".*"):
    """(dashboard, panel, expression) of all dashboards, with their variables filled in as Grafana does it for "All"."""
    for path in sorted((CHART / "dashboards").glob("*.json")):
        for panel in json.loads(path.read_text())["panels"]:
            for target in panel["targets"]:
                text = re.sub(r"\$(namespace|job|instance)\b", ".*", target["expr"]).replace("$__rate_interval", "15s")
                yield path.stem, panel["title"], text.replace("$tenant", tenant)


def test_every_panel_has_data_and_every_rule_is_well(world, cluster):
    load = Load(cluster, publishers=2, subscribers=4)
    prometheus = Prometheus(world.folder / "prometheus", world.clients, world.members(BROKER), DEADLINE)
    try:
        missing = set(expressions())
        assert len(missing) > 50

        def all_there():
            for each in list(missing):
                if prometheus.query(each[2]):
                    missing.discard(each)
            return not missing
        try:
            wait_until(all_there, DEADLINE, "every panel has data")
        except AssertionError:
            raise AssertionError(f"no data: {sorted(missing)}")
        wait_until(lambda: all(rule["health"] == "ok" for rule in prometheus.rules().values()), DEADLINE, "the rules are evaluated")
        rules = prometheus.rules()
        assert len(rules) == 52 and not [name for name, rule in rules.items() if rule["state"] == "firing"], rules
    finally:
        prometheus.stop()
        load.finish()


def test_the_panels_of_tenants_show_the_selected_one(world, cluster):
    """Without data these panels show 0, so this test asks for the label."""
    for name in ("acme", "acme2"):
        done = world.pods[f"{BROKER}-0"].execute(["skeinmqctl", "tenants", "add", name, "--token-file=/etc/skeinmq/admin/token"])
        assert done.returncode == 0, done.stderr
    prometheus = Prometheus(world.folder / "prometheus-tenants", world.clients, world.members(BROKER), DEADLINE)

    def shown(selected):
        return {tuple(sorted(series["metric"].get("tenant", "") for series in prometheus.query(text)))
                for _, _, text in expressions(selected) if "skeinmq_tenant_" in text}
    try:
        wait_until(lambda: shown(".*") == {("acme", "acme2")}, DEADLINE, "every panel has both tenants")
        assert shown("acme") == {("acme",)}
    finally:
        prometheus.stop()
