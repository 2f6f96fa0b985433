"""The Job of the load test: what is rendered, and its pods beside a broker (kubelet.py). tests/kubernetes runs deploy/load-test.sh."""

import base64
import contextlib
import functools
import json
import pathlib
import subprocess

import pytest
from chart import CHART, ROOT, broken_copy, documents_of, helm, program_beside, render, with_both
from fake_api import FakeApi
from kubelet import Kubernetes, image_of
from mqtt_client import DEADLINE
from network import why_not
from release import BROKER
from secure import Certificates
from support.broker import program as skeinmqd

JOB = ("Job", f"{BROKER}-load")
MILLION = ("-f", str(CHART / "ci/load-test-values.yaml"))
SMALL = (*MILLION, "-f", str(CHART / "examples/fleet.yaml"), "--set=replicaCount=1,loadTest.args={--telemetry-interval=1}",
         "--set=loadTest.devices=50,loadTest.devicesPerPod=20,loadTest.seconds=2")


def pod_of(documents):
    return documents[JOB]["spec"]["template"]["spec"]


def flags_of(documents):
    return dict(each.partition("=")[::2] for each in pod_of(documents)["containers"][0]["args"])


@pytest.mark.parametrize("values, pods, memory", [
    ("loadTest.listener=", 50, "1691Mi"), ("loadTest.listener=mqtt", 50, "207Mi"), ("loadTest.devices=20001", 2, "910Mi"),
    ("loadTest.devicesPerPod=1000000,loadTest.args={--offline}", 1, "373Mi")])
def test_pods_and_memory_follow_the_devices(values, pods, memory):
    documents = render(*MILLION, "--set", values)
    job, flags = documents[JOB]["spec"], flags_of(documents)
    assert job["completions"] == job["parallelism"] == int(flags["--generators"]) == pods
    assert flags["--devices"].isdigit() and ("--storm-at" in flags) != ("--offline" in flags)
    assert pod_of(documents)["containers"][0]["resources"]["limits"]["memory"] == memory


def test_it_is_a_test_hook_that_changes_no_broker_and_passes_their_policy():
    closed = '--set-json=networkPolicy.clients=[{"ipBlock": {"cidr": "10.0.0.0/8"}}]'
    before, after = render(closed), render(closed, "--set=loadTest.devices=5")
    assert after.keys() - before.keys() == {JOB} and after[JOB]["metadata"]["annotations"]["helm.sh/hook"] == "test"
    assert after["StatefulSet", BROKER]["spec"] == before["StatefulSet", BROKER]["spec"]
    admitted = before["NetworkPolicy", BROKER]["spec"]["ingress"][0]["from"][-1]["podSelector"]["matchLabels"]
    assert admitted.items() <= after[JOB]["spec"]["template"]["metadata"]["labels"].items()


@with_both
def test_the_values_of_an_older_release_give_the_same_job(tmp_path, program):
    older = {}
    for path, value in json.loads((ROOT / "tests/compat/names/5ea6ad70.json").read_text())["defaults"]["chart value"].items():
        *parents, name = path.split(".")
        with contextlib.suppress(ValueError):  # a text is there as it is
            value = json.loads(value)
        functools.reduce(lambda values, parent: values.setdefault(parent, {}), parents, older)[name] = value
    older["dashboards"]["labelValue"] = "1"  # the only text that looks like a number
    reused = broken_copy(tmp_path, "values.yaml", (CHART / "values.yaml").read_text(), json.dumps(older))
    assert JOB not in documents_of(helm(program, "template", "mq", reused))
    assert documents_of(helm(program, "template", "mq", reused, "-n", "iot", *MILLION))[JOB] == render(*MILLION)[JOB]


def test_it_takes_a_listener_that_it_can_use():
    assert flags_of(render(*MILLION, "--set=listeners.mqtts.service.port=443"))["--port"] == "443"
    assert flags_of(render(*MILLION, "--set=clientTls.clientCa.secret=devices"))["--port"] == "1883"
    anonymous = ("--set-json=listeners.mqtts.authentication=[]", "--set=listeners.mqtts.options.allow_anonymous=true")
    assert "--username" not in flags_of(render(*MILLION, *anonymous))


def test_storm_and_machines_can_be_chosen():
    documents = render(*MILLION, "--set=loadTest.storm=false,nodeSelector.pool=mqtt,loadTest.nodeSelector.role=load")
    assert "--storm-at" not in flags_of(documents) and pod_of(documents)["nodeSelector"] == {"role": "load"}


@pytest.mark.parametrize("values", ["loadTest.listener=ws,listeners.ws.enabled=true", "loadTest.listener=x",
                                    "loadTest.devicesPerPod=50000"])
def test_what_cannot_work_is_refused(values):
    assert values.partition("=")[0] in helm("helm4", "template", "mq", CHART, *MILLION, "--set", values, code=1)


def test_a_certificate_without_its_authority_is_checked_against_the_public_ones(request):
    api = FakeApi([{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "public-tls"},
                    "data": {"tls.crt": "eA==", "tls.key": "eA=="}}])
    request.addfinalizer(api.stop)
    text = helm("helm4", "template", "mq", CHART, "-n", "iot", "--dry-run=server", "--disable-openapi-validation",
                "--kube-apiserver", api.url, *MILLION)
    assert flags_of(documents_of(text))["--tls"] == "/etc/ssl/certs/ca-certificates.crt"


@pytest.mark.parametrize("arguments", [(), ("--devices",), ("--devices=1e6",), ("--devices", "0"), ("--devices=5", "--set", "a=b")])
def test_the_script_refuses_wrong_arguments(arguments):
    done = subprocess.run([ROOT / "deploy/load-test.sh", *arguments], capture_output=True, text=True, check=False,
                          env={"PATH": "/usr/bin:/bin", "KUBECONFIG": "/dev/null"})
    assert done.returncode == 2 and ("--devices needs" in done.stderr or "unknown argument --set" in done.stderr)


def secret_of(data):
    return {"data": {key: base64.b64encode(value).decode() for key, value in data.items()}}


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    if why_not():
        pytest.skip(why_not())
    folder = tmp_path_factory.mktemp("load")
    pki = Certificates(folder / "pki")
    files = zip(("ca.crt", "tls.crt", "tls.key"), (pki.ca, *pki.issue("public", "DNS:mqtt.example.com")), strict=True)
    secrets = {("Secret", "public-tls"): secret_of({name: pathlib.Path(path).read_bytes() for name, path in files}),
               ("Secret", "wrong"): secret_of({"username": b"skeinmq", "password": b"wrong"})}
    image = image_of(folder / "image", skeinmqd(), program_beside(skeinmqd(), "skeinmq-bench"))
    made = Kubernetes(folder, {**render(*SMALL), **secrets}, image=image)
    try:
        made.scale(BROKER)
        made.wait_ready(BROKER, DEADLINE)
        yield made
    finally:
        print(made.report())
        made.stop()


def run_job(world, values):
    """Returns the exit codes of the pods, and their logs as one text."""
    job = render(*SMALL, "--set", values)[JOB]["spec"]
    pods = [world.launch(f"load-{index}", job["template"]["spec"], {"annotations": {"batch.kubernetes.io/job-completion-index": index}})
            for index in map(str, range(job["completions"]))]
    assert all(pod.gone.wait(DEADLINE) for pod in pods)
    assert not list(world.folder.glob("pods/load-*/*/tls.key"))
    return [pod.exit_code for pod in pods], "".join(pod.log_path.read_text() for pod in pods)


@pytest.mark.parametrize("values", ["loadTest.listener=mqtts", "loadTest.listener=mqtt", "loadTest.args={--offline}"])
def test_the_pods_pass_and_leave_nothing_behind(world, values):
    codes, logs = run_job(world, values)
    assert codes == [0, 0, 0], logs
    for kept in (("clients", "list"), ("retained", "list", "#")):
        done = world.members(BROKER)[0].execute(["skeinmqctl", *kept, "--token-file=/etc/skeinmq/admin/token"])
        assert done.returncode == 0 and "load-test" not in done.stdout, done


def test_a_pod_that_cannot_log_in_fails(world):
    codes, logs = run_job(world, "loadTest.loginSecret=wrong,loadTest.devices=1,loadTest.args={--stall-seconds=3}")
    assert codes == [1], logs
