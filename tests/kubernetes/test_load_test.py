"""The load test, through deploy/load-test.sh and through `helm test`."""

import os
import subprocess

from api import FOLDER, KUBECONFIG, ROOT
from release import NAME

SMALL = "loadTest.devicesPerPod=100,loadTest.seconds=10"


def load_test(release, helm, *values):
    """Returns the exit code and the output."""
    tools = release.folder / helm
    if not tools.exists():
        tools.mkdir()
        (tools / "helm").symlink_to(ROOT / "build/helm" / helm)
        (tools / "kubectl").symlink_to(ROOT / "build/helm/kubectl")
    environment = {**os.environ, "PATH": f"{tools}:{os.environ['PATH']}", "KUBECONFIG": KUBECONFIG, "KUBECACHEDIR": FOLDER / "cache"}
    done = subprocess.run([ROOT / "deploy/load-test.sh", "--namespace", release.namespace, "--devices=200", "--",
                           *(f"--set={each}" for each in (SMALL, *values))],
                          stdout=subprocess.PIPE, text=True, env=environment, check=False)
    print(done.stdout)
    return done.returncode, done.stdout


def test_the_load_test_gives_one_verdict_and_restarts_no_broker(release):
    release.kubectl("label", "namespace", release.namespace, "pod-security.kubernetes.io/enforce=restricted")
    release.install()
    before = release.processes()
    code, output = load_test(release, "helm3")
    assert code == 0 and "PASSED: 200 devices" in output and f"[pod/{NAME}-load-1-" in output

    code, output = load_test(release, "helm4", "loadTest.args={--no-such-flag}")
    assert code == 1 and "--no-such-flag" in output and "FAILED" in output

    one_at_a_time = "patches[0].kind=Job,patches[0].merge.spec.parallelism=1,loadTest.seconds=2"
    code, output = load_test(release, "helm4", one_at_a_time)
    assert code == 1 and "did not all run at the same time" in output

    release.upgrade(SMALL, "loadTest.devices=300")
    release.helm("test", "mq")
    assert release.kubectl("get", "job", f"{NAME}-load", "-o=jsonpath={.status.succeeded}") == "3"
    assert release.processes() == before
