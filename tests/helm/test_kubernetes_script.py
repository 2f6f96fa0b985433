"""deploy/kubernetes.sh with the real Helm and kubectl, a small API server (fake_api.py), and stand-ins for docker, kind and k3d.

No pod runs here. .github/workflows/image.yml runs the script on kind.
"""

import json
import os
import pathlib
import re
import subprocess

import pytest
from chart import ROOT, TOOLS
from fake_api import FakeApi, NoControllers, failure

STANDINS = pathlib.Path(__file__).parent / "standin"
REMOTE = "arn:aws:eks:eu-central-1:1:cluster/iot"
PUSH = ("--context", REMOTE, "--registry", "registry.example:5000/iot")
QUICK_WAIT = "--wait=legacy"  # Helm 4's default needs more of Kubernetes
DEFAULT_CLASS = {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}


def machine(architecture="amd64", cpu="4"):
    return {"metadata": {"name": architecture}, "status": {"nodeInfo": {"architecture": architecture}, "allocatable": {"cpu": cpu}}}


class ReadyControllers(NoControllers):
    """Hooks succeed, and a StatefulSet is ready as soon as its image is in the cluster or its registry."""

    def __init__(self, images):
        self.images = images

    def status(self, document):
        if document["kind"] == "Pod":
            return {"phase": "Succeeded"}
        if document["kind"] not in ("StatefulSet", "PodDisruptionBudget"):
            return None
        status = {"observedGeneration": document["metadata"]["generation"]}
        pod = document["spec"].get("template", {}).get("spec")
        if pod and pod["containers"][0]["image"] in self.images.read_text().split():
            counts = ("replicas", "currentReplicas", "updatedReplicas", "readyReplicas", "availableReplicas")
            status.update(dict.fromkeys(counts, document["spec"]["replicas"]))
        return status


class ClusterApi(FakeApi):
    """Also lists what is outside the namespace. A list that is missing from `lists` is forbidden."""

    def __init__(self, controllers):
        system_pod = {"metadata": {"name": "system"}, "status": {"phase": "Running"},
                      "spec": {"containers": [{"resources": {"requests": {"cpu": "950m"}}}]}}
        self.lists = {"nodes": [machine()], "storageclasses": [{"metadata": DEFAULT_CLASS}], "pods": [system_pod]}
        super().__init__(controllers=controllers)

    def answer(self, method, path, query, content, body):
        kinds = {"nodes": "Node", "storageclasses": "StorageClass", "pods": "Pod"}
        if (name := path.removeprefix("/api/v1/")) in kinds:
            if name not in self.lists:
                return failure(403, "Forbidden")
            return 200, {"apiVersion": "v1", "kind": f"{kinds[name]}List", "items": self.lists[name]}
        code, found = super().answer(method, path, query, content, body)
        if path == "/api/v1":  # kubectl finds a StorageClass in any group
            found["resources"] += [{"name": name, "namespaced": False, "kind": kinds[name], "verbs": ["list"]}
                                   for name in ("nodes", "storageclasses")]
        return code, found


class Desk:
    """A user's machine. The current context is kind's; the context `off` is of a cluster that does not answer."""

    def __init__(self, folder):
        self.folder, self.images = folder, folder / "images"
        self.images.touch()
        self.api = ClusterApi(ReadyControllers(self.images))
        (folder / "bin").mkdir()
        for path in (STANDINS / "docker", STANDINS / "kind", STANDINS / "k3d", TOOLS / "kubectl"):
            (folder / "bin" / path.name).symlink_to(path)
        self.use("helm3", "kind-dev")

    def use(self, program, current):
        (self.folder / "bin" / "helm").unlink(missing_ok=True)
        (self.folder / "bin" / "helm").symlink_to(TOOLS / program)
        contexts = {"kind-dev": "on", "kind-other": "on", "k3d-dev": "on", REMOTE: "on", "off": "off"}
        (self.folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": current,
            "contexts": [{"name": name, "context": {"cluster": cluster, "namespace": "iot"}} for name, cluster in contexts.items()],
            "clusters": [{"name": "on", "cluster": {"server": self.api.url}},
                         {"name": "off", "cluster": {"server": f"{self.api.url}/off"}}]}))

    def run(self, *arguments, code=0, **variables):
        """Returns what the script has printed."""
        environment = {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "HOME": str(self.folder), "IMAGES": str(self.images),
                       "KUBECONFIG": str(self.folder / "kubeconfig"), **variables}
        done = subprocess.run([ROOT / "deploy" / "kubernetes.sh", *arguments], env=environment, cwd=self.folder, text=True, timeout=60,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == code, done.stdout
        return done.stdout

    def refusal(self, *arguments, **variables):
        """What the script says when it ends before the build."""
        builds, objects = self.builds(), set(self.api.objects)
        said = self.run(*arguments, code=1, **variables)
        assert self.builds() == builds and set(self.api.objects) == objects
        return said

    def builds(self):
        calls = self.folder / "images.calls"
        return re.findall(r"^docker build (.*?)-f ", calls.read_text(), re.M) if calls.exists() else []

    def broker(self, name="mq-skeinmq"):
        return self.api.objects["StatefulSet", name]["spec"]


@pytest.fixture
def desk(tmp_path):
    made = Desk(tmp_path)
    yield made
    made.api.stop()


def test_kind_gets_the_image_and_a_second_run_upgrades_with_the_same_values(desk):
    desk.use("helm4", "kind-dev")
    said = desk.run("--", "--set", "replicaCount=5,auth.username=ann", QUICK_WAIT)
    assert said.split("\n\n")[-1].splitlines() == [
        "    kubectl --context kind-dev -n iot port-forward service/mq-skeinmq-mqtt 11883:1883 &",
        "    PASSWORD=$(kubectl --context kind-dev -n iot get secret mq-skeinmq-auth -o jsonpath='{.data.password}' | base64 -d)",
        '    until mosquitto_pub -p 11883 -u ann -P "$PASSWORD" -t demo/greeting -m hello -q 1 --retain; do sleep 1; done',
        '    mosquitto_sub -p 11883 -u ann -P "$PASSWORD" -t demo/greeting -C 1']
    desk.run("--", QUICK_WAIT, CONTENT="changed")
    first, second = desk.images.read_text().split()
    assert first != second == desk.broker()["template"]["spec"]["containers"][0]["image"]
    assert desk.broker()["replicas"] == 5 and desk.builds() == ["", ""], "the classic builder can do it"


def values_that_it(verb, said):
    return re.findall(rf"the release {verb} ([^,\s]+)", said)


@pytest.mark.parametrize("program, wait, flag", [("helm3", "--wait", "-f"), ("helm4", QUICK_WAIT, "--values=")])
def test_values_that_the_file_lacks_are_named_and_a_reset_forgets_them(desk, program, wait, flag):
    desk.use(program, "kind-dev")
    file = desk.folder / "my values.yaml"
    file.write_text(json.dumps({"replicaCount": 2, "tenants": {"acme": {}, "globex": {}}, "auth": {"password": "very-secret"},
                                "listeners": {"mqtt": {"options": {"allow_anonymous": True}}}}))
    assert not values_that_it("keeps", desk.run("--", "-f", file, wait))
    file.write_text("tenants: {acme: {max_users: 1}}")
    for options, verb in (([], "keeps"), (["--reset"], "forgets")):
        said = desk.run(*options, "--", f"{flag}{file}", "--set=replicaCount=2", wait)
        assert values_that_it(verb, said) == ["auth.password", "listeners.mqtt.options.allow_anonymous", "tenants.globex"]
        assert "very-secret" not in said
        # The definitions of earlier pods stay in the ConfigMap.
        config = str([text for (kind, _), each in desk.api.objects.items() if kind == "ConfigMap" for key, text in each["data"].items()
                      if not key.startswith("definitions-") or key in str(desk.broker())])
        assert ("globex" in config) == ("allow_anonymous: true" in config) == (verb == "keeps")


def test_the_kept_values_are_those_of_a_failed_install_but_not_of_a_failed_upgrade(desk):
    desk.use("helm4", "kind-dev")

    def run(values, *options, fails=False):
        (desk.folder / "values.yaml").write_text(values)
        desk.api.controllers.images = pathlib.Path(os.devnull) if fails else desk.images
        wait = [QUICK_WAIT, "--timeout=1ms"] if fails else [QUICK_WAIT]
        return desk.run(*options, "--", "-f", "values.yaml", *wait, code=int(fails))

    run("config: {limits: {max_inflite: 5}}", fails=True)
    assert values_that_it("forgets", run("tenants: {acme: {}}", "--reset")) == ["config.limits.max_inflite"]
    run("tenants: {globex: {}}", "--reset", fails=True)
    assert values_that_it("keeps", run("tenants: {}")) == ["tenants.acme"]


def test_a_remote_cluster_gets_a_pushed_image_of_its_architecture_and_no_other_context_is_used(desk):
    desk.use("helm3", "off")
    desk.api.lists.update(nodes=[machine("arm64", cpu="1")], storageclasses=[{"metadata": {"name": "fast"}}])
    said = desk.run(*PUSH, "--release=plant", "--", "--set", "persistence.storageClass=fast",
                    HELM_KUBECONTEXT="off", HELM_KUBEAPISERVER=f"{desk.api.url}/off", HELM_NAMESPACE="other")
    assert desk.builds() == ["--platform linux/arm64 "]
    assert re.fullmatch(r"registry\.example:5000/iot/skeinmq:[\d.]+-[0-9a-f]{12}\n", desk.images.read_text())
    assert desk.broker("plant-skeinmq")["template"]["spec"]["nodeSelector"] == {"kubernetes.io/arch": "arm64"}
    assert f"kubectl --context {REMOTE} -n iot port-forward service/plant-skeinmq-mqtt " in said


def test_k3d_gets_the_image_from_a_user_who_has_only_a_namespace_and_a_password_file(desk):
    desk.use("helm3", "k3d-dev")
    desk.api.lists.clear()
    assert "name their architecture with --arch" in desk.refusal()
    assert "add -u USER -P PASSWORD" in desk.run("--arch", "amd64", "--", "--set", "auth.existingSecret=users")


def test_a_failed_push_installs_nothing(desk):
    assert "docker login" in desk.run(*PUSH, code=1, FAILING="push", DOCKER_ARCH="arm64")
    assert desk.builds() == ["--platform linux/amd64 --build-arg COMPILE_ON=linux/amd64 "] and not desk.api.objects


def test_a_first_install_that_fails_is_mended_by_the_next_run(desk):
    desk.use("helm4", "kind-dev")
    desk.api.controllers.images = pathlib.Path(os.devnull)
    assert "run the script again" in desk.run("--", "--timeout=1ms", QUICK_WAIT, code=1)
    desk.api.controllers.images = desk.images
    assert "SkeinMQ is ready" in desk.run("--", QUICK_WAIT, CONTENT="mended")


@pytest.mark.parametrize("arguments, words", [
    (["--set", "a=b"], "go after --"),
    (["--context"], "--context needs a value"),
    (["--registry", "https://registry.example"], "--registry takes a host"),
    (["--namespace", "IoT"], "--namespace takes"),
    (["--arch", "s390x"], "either amd64 or arm64"),
    (["--context", "typo"], "no context 'typo'"),
    (["--context", "off"], "does not answer"),
    (["--context", REMOTE], "--registry"),
    (["--context", "kind-other"], "--registry"),
    (["--reset", "--", "-f", "-"], "can be read only once"),
    (["--", "--kube-context=off"], "would send Helm elsewhere"),
    (["--", "--set", "replicaCount=1,image.tag=1"], "names an image"),
    (["--", "--set", "replicaCont=1"], "replicaCont"),
    (["--", "--set", "persistence.storageClass=fast"], "no StorageClass 'fast'"),
], ids=lambda each: " ".join(each) if isinstance(each, list) else "")
def test_wrong_arguments_end_it_before_the_build(desk, arguments, words):
    assert words in desk.refusal(*arguments)


@pytest.mark.parametrize("lists, words", [
    ({"storageclasses": [{"metadata": {"name": "fast"}}]}, "no default StorageClass"),
    ({"nodes": [machine(cpu="2")]}, "request 1500m of CPU, and the cluster has 1050m free"),
    ({"nodes": [machine("amd64"), machine("arm64")]}, "choose one with --arch"),
    ({"nodes": []}, "name their architecture with --arch"),
], ids=["storage", "cores", "architectures", "no machines"])
def test_an_unfit_cluster_ends_it_before_the_build(desk, lists, words):
    desk.api.lists.update(lists)
    assert words in desk.refusal()


def test_an_unfit_machine_ends_it_before_the_build(desk):
    assert "Docker daemon does not answer" in desk.refusal(FAILING="version")
    desk.use("helm3", "")
    assert "no current context" in desk.refusal()
    (desk.folder / "bin" / "helm").unlink()
    for name in ("bash", "dirname"):
        (desk.folder / "bin" / name).symlink_to(f"/usr/bin/{name}")
    assert "helm is not installed" in desk.refusal(PATH=str(desk.folder / "bin"))
