"""Rollbacks, with each Helm at a real kube-apiserver. No pod runs there, so a hook that is not skipped fails."""

import json
import re
import secrets
import subprocess

import pytest
from chart import ADDONS, CHART, OLDEST_HELM, PROGRAMS, with_both
from lease_api import RealApi
from mqtt_client import DEADLINE
from support.broker import server_program, wait_until

pytestmark = pytest.mark.servers
with_all = pytest.mark.parametrize("program", [*PROGRAMS, OLDEST_HELM])
AUTOSCALED, CHANGE = "--set=autoscaled=true", "--set=config.shards=3"


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    made = RealApi(tmp_path_factory.mktemp("api"), {})
    yield made
    made.close()


class Release:
    def __init__(self, api, program):
        self.api, self.program, self.name = api, program, f"skeinmq-{secrets.token_hex(3)}"

    def helm(self, verb, *arguments, code=0):
        return self.api.run(self.program, verb, self.name, *arguments, code=code)

    def deploy(self, *arguments):
        return self.helm("upgrade", CHART, "--install", "--no-hooks", *arguments)

    def scale(self, replicas):
        """Through the same subresource as an autoscaler."""
        self.api.run("kubectl", "scale", "statefulset", self.name, f"--replicas={replicas}")

    def spec(self):
        return json.loads(self.api.call(f"/apis/apps/v1/namespaces/iot/statefulsets/{self.name}")[1])["spec"]


@pytest.fixture
def release(api, program):
    return Release(api, program)


@with_all
def test_a_rollback_to_a_refused_revision_locks_nothing_and_the_notes_name_the_good_one(release):
    release.deploy()
    release.helm("upgrade", CHART, "--timeout=1s", code=1)
    notes = release.deploy(CHANGE)
    release.helm("rollback", "--timeout=30s")
    release.deploy(CHANGE)
    assert f"rollback {release.name} 1 " in notes


@with_all
def test_no_rollback_changes_the_number_of_an_autoscaler(release):
    release.deploy(AUTOSCALED)
    release.scale(3)
    release.deploy(AUTOSCALED, CHANGE)
    release.scale(5)
    for revision in "12":
        release.helm("rollback", revision, "--no-hooks")
        assert release.spec()["replicas"] == 5


@with_both
def test_a_release_that_once_had_a_number_goes_back_by_the_printed_upgrade(release, tmp_path):
    release.deploy()
    release.deploy(AUTOSCALED)
    before = release.spec()
    assert before["replicas"] == 3
    release.scale(4)
    notes = release.deploy(AUTOSCALED, CHANGE)
    assert release.spec()["replicas"] == 4
    release.scale(5)
    (values := tmp_path / "before.yaml").write_text(release.api.run(release.program, *re.search(r"(get values .*) >", notes)[1].split()))
    release.deploy("--reset-values", "-f", values)
    assert release.spec() == {**before, "replicas": 5}


@pytest.mark.parametrize("program", ["helm4"])
def test_the_controller_of_kubernetes_scales_the_example_within_its_bounds(api, release):
    release.deploy("-f", ADDONS / "hpa.yaml")
    with subprocess.Popen([server_program("kube-controller-manager"), f"--kubeconfig={api.folder}/kubeconfig", "--leader-elect=false",
                           "--secure-port=0", "--controllers=horizontalpodautoscaling",
                           "--horizontal-pod-autoscaler-sync-period=1s"]) as controller:
        try:
            wait_until(lambda: release.spec()["replicas"] == 3, DEADLINE, "it has the minimum")
            release.scale(20)
            wait_until(lambda: release.spec()["replicas"] == 9, DEADLINE, "it has the maximum")
        finally:
            controller.kill()
