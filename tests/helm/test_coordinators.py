"""One set of tests for every StateStore; and a cluster under load whose Kubernetes API fails. `-s` shows the longest waits."""

import os
import pathlib
import re
import shutil
import subprocess

import pytest
from admin_client import control
from chart import render
from checked_load.load import Load
from etcd import Etcd, EtcdCluster, b64
from lease_api import NAME, RealApi, SmallApi, state_of
from mqtt_client import DEADLINE
from support.broker import program, wait_until


@pytest.fixture(scope="module", params=[SmallApi, pytest.param(RealApi, marks=pytest.mark.servers)])
def api(request, tmp_path_factory):
    made = request.param(tmp_path_factory.mktemp("api"), render())
    made.account = tmp_path_factory.mktemp("account")
    shutil.copy(made.ca, made.account / "ca.crt")
    (made.account / "namespace").write_text("iot")
    renew(made)
    yield made
    made.close()


def renew(api, expired=False):
    (api.account / "next").write_text(api.token(expired))
    (api.account / "next").rename(api.account / "token")


def run_store_tests(empty, **environment):
    tests = pathlib.Path(program()).parents[2] / "tests/unit/cluster/cluster_test"
    names = re.findall(r"^  (\w+)", subprocess.check_output([tests, "--gtest_filter=StateStore*", "--gtest_list_tests"], text=True), re.M)
    assert names
    for name in names:
        empty()
        subprocess.run([tests, f"--gtest_filter=StateStoreTest.{name}"], env={**os.environ, **environment}, check=True)


def test_etcd_is_a_state_store(tmp_path):
    etcd = Etcd(tmp_path)
    try:
        run_store_tests(lambda: etcd.call("/v3/kv/deleterange", key=b64("/skeinmq/skeinmq/state")), STORE_ETCD=f"127.0.0.1:{etcd.port}")
    finally:
        etcd.stop()


def test_a_lease_is_a_state_store(api):
    run_store_tests(api.delete, STORE_KUBERNETES=f"https://127.0.0.1:{api.port}", STORE_ACCOUNT=api.account)


class LeaseCluster(EtcdCluster):
    def __init__(self, folder, api):
        self.api = api
        super().__init__(folder, etcd=api, settings={"cluster.lease_seconds": 5, "cluster.replace_after": "1h"})

    def coordinator(self):
        return ["--set", f"cluster.kubernetes={NAME}", "--set", f"cluster.kubernetes_account={self.api.account}"]

    def where(self, name):
        return {"host": "127.0.0.1", "environment": {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.api.port)}}

    def state(self):
        return state_of(self.api)

    def wait_told(self, text):
        wait_until(lambda: all(text in node.log() for node in self.nodes.values()), DEADLINE, f"all nodes say {text!r}")

    def fail_over(self, load):
        """It takes a coordinator."""
        self.kill("c")
        wait_until(lambda: "c" not in self.owners(), DEADLINE, "the others take over")
        load.progress()
        assert load.finish() > 0


@pytest.fixture
def cluster(api, tmp_path):
    api.delete()
    made = LeaseCluster(tmp_path, api)
    yield made
    for name in list(made.nodes):
        made.kill(name)


@pytest.mark.nightly
@pytest.mark.parametrize("fail, repair", [("stop", "start"), ("freeze", "thaw")])
def test_a_broker_is_killed_and_comes_back_while_the_api_is_away(api, cluster, fail, repair):
    load = Load(cluster)
    getattr(api, fail)()
    try:
        cluster.wait_told("coordinator.unreachable")
        cluster.kill("b")
        cluster.start("b")
        load.progress()
        load.caught_up()
        print(f"\n{type(api).__name__}, {fail}: the latest PUBACK took {max(each.longest for each in load.publishers):.2f} s")
    finally:
        getattr(api, repair)()
    cluster.fail_over(load)


@pytest.mark.nightly
def test_refusals_are_an_outage_and_the_token_is_read_anew(api, cluster):
    load = Load(cluster)
    renew(api, expired=True)
    cluster.wait_told("status 401")
    renew(api)
    for api.refusal in (429, 404, 200, None) if isinstance(api, SmallApi) else ():
        cluster.wait_told(f"status {api.refusal or ''}")
        load.progress()
    cluster.fail_over(load)


def test_a_deleted_lease_is_written_again_on_an_operators_word(api, cluster):
    load = Load(cluster)
    api.delete()
    cluster.wait_told("skeinmqctl cluster recover")
    load.progress()
    assert api.lease() is None
    control("recover", "--server", cluster.nodes["a"].admin_url())
    cluster.fail_over(load)


@pytest.mark.servers
@pytest.mark.parametrize("api", [RealApi], indirect=True)
def test_the_token_opens_nothing_else_and_labels_of_others_stay(api, cluster):
    leases = "/apis/coordination.k8s.io/v1/namespaces/iot/leases"
    for method, path in (("GET", leases), ("POST", leases), ("PUT", f"{leases}/other"), ("DELETE", f"{leases}/{NAME}"),
                         ("GET", "/api/v1/namespaces/iot/secrets")):
        assert api.call(path, method, api.token())[0] == 403, (method, path)
    api.run("kubectl", "label", "lease", NAME, "team=devices")
    cluster.fail_over(Load(cluster))
    assert api.lease()["metadata"]["labels"] == {"team": "devices"}
