"""What a first install made is kept by the next ones: Helm asks for the Secrets that are there."""

import copy

import pytest
import yaml
from chart import CHART, WITH_ETCD, definitions_of, documents_of, helm, render, with_both
from fake_api import FakeApi
from lease_api import RealApi

KEPT = ("mq-skeinmq-auth", "mq-skeinmq-admin", "mq-skeinmq-ca", "mq-skeinmq-node-tls", "mq-skeinmq-etcd-tls")


@pytest.fixture
def api():
    made = FakeApi([copy.deepcopy(document) for (kind, _), document in render(*WITH_ETCD).items() if kind == "Secret"])
    yield made
    made.stop()


def data_of(api, name):
    return api.objects["Secret", name]["data"]


def upgrade(program, api, *arguments):
    text = helm(program, "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--is-upgrade", "--disable-openapi-validation",
                "--kube-apiserver", api.url, *WITH_ETCD, *arguments)
    return {each["metadata"]["name"]: each["data"] for each in yaml.safe_load_all(text) if each and each["kind"] == "Secret"}


@with_both
def test_everything_is_kept(program, api):
    after = upgrade(program, api, "--set", "replicaCount=5")
    assert set(after) == {name for _, name in api.objects} == set(KEPT)
    for name in KEPT:
        assert after[name] == data_of(api, name), name


@with_both
def test_more_names_make_a_new_certificate_of_the_same_authority(program, api):
    after = upgrade(program, api, "--set", "cluster.maxReplicas=64")
    before = {name: data_of(api, name) for name in KEPT}
    assert after["mq-skeinmq-node-tls"]["tls.crt"] != before["mq-skeinmq-node-tls"]["tls.crt"]
    assert after["mq-skeinmq-node-tls"]["ca.crt"] == before["mq-skeinmq-ca"]["ca.crt"]
    assert after["mq-skeinmq-etcd-tls"] == before["mq-skeinmq-etcd-tls"]


def test_a_secret_that_was_deleted_is_made_anew_and_the_others_stay(api):
    before = api.objects.pop(("Secret", "mq-skeinmq-node-tls"))["data"]
    after = upgrade("helm4", api)
    assert after["mq-skeinmq-node-tls"]["tls.crt"] != before["tls.crt"]
    assert after["mq-skeinmq-ca"] == data_of(api, "mq-skeinmq-ca")


def test_a_given_password_wins(api):
    after = upgrade("helm4", api, "--set", "auth.password=new")
    assert after["mq-skeinmq-auth"]["password"] != data_of(api, "mq-skeinmq-auth")["password"]
    assert after["mq-skeinmq-admin"] == data_of(api, "mq-skeinmq-admin")


@with_both
def test_a_running_release_keeps_its_number_of_pods_and_its_coordinator(program, api):
    api.objects.update(render(*WITH_ETCD))
    running = api.objects["StatefulSet", "mq-skeinmq"]["spec"]

    def rendered(*arguments, code=0):
        return helm(program, "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--disable-openapi-validation",
                    "--kube-apiserver", api.url, "--is-upgrade", "-s", "templates/statefulset.yaml", *arguments, code=code)
    running["replicas"] = 4
    assert "replicas: 4" in rendered(*WITH_ETCD) and "replicas: 5" in rendered(*WITH_ETCD, "--set", "replicaCount=5")
    assert "scale to 0 first" in rendered(code=1)
    running["replicas"] = 0
    assert "replicas: 0" in rendered()


def test_an_upgrade_does_not_lower_the_quota_of_what_is_queued_already(api):
    """The quota of a release of 8d1647b does not count copies; beyond a lower one the largest queues would be cut."""
    def quota(*arguments):
        text = helm("helm4", "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--disable-openapi-validation",
                    "--kube-apiserver", api.url, "--is-upgrade", *WITH_ETCD, *arguments)
        return definitions_of(documents_of(text))["limits"]["max_total_queued_bytes"]
    api.objects.update(render(*WITH_ETCD))
    assert quota() == "1536MiB"
    api.objects.update(render(*WITH_ETCD, "--set", "config.limits.max_total_queued_bytes=3072MiB,configReload=false"))
    assert quota() == "3072MiB"
    for size, wanted in (("10Gi", "3072MiB"), ("32Gi", "6144MiB")):
        api.objects["StatefulSet", "mq-skeinmq"]["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] = size
        assert quota("--set", f"persistence.size={size}") == wanted
    api.objects.update(render(*WITH_ETCD, "--set", "config.limits.max_total_queued_bytes=3072MiB,configReload=false"))
    assert quota("--set", "config.limits.max_total_queued_bytes=1536MiB") == "1536MiB"


def test_the_higher_quota_stays_in_later_upgrades_but_one_of_the_values_does_not(api):
    def quota(*arguments):
        api.objects.update(documents_of(helm("helm4", "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--is-upgrade",
                                             "--disable-openapi-validation", "--kube-apiserver", api.url, *arguments)))
        return definitions_of(api.objects)["limits"]["max_total_queued_bytes"]
    api.objects.update(render())  # as with two copies
    assert [quota(), quota("--set", "config.limits.max_total_queued_bytes=2048MiB"), quota()] == ["1536MiB", "2048MiB", "1536MiB"]
    assert [quota("--set", "cluster.copies=3") for _ in range(2)] == ["1536MiB"] * 2


def test_the_quotas_of_a_new_release_allow_for_three_copies_also_after_an_upgrade(api):
    api.objects.clear()
    for arguments in ((), ("--is-upgrade",), ("--is-upgrade",)):
        api.objects.update(documents_of(helm("helm4", "template", "mq", CHART, "--namespace", "iot", "--dry-run=server",
                                             "--disable-openapi-validation", "--kube-apiserver", api.url, *arguments)))
        limits = definitions_of(api.objects)["limits"]
        assert (limits["max_total_queued_bytes"], limits["max_total_connector_bytes"]) == ("1024MiB", "341MiB")


@pytest.mark.servers
def test_kubectl_scale_and_helm_4_at_a_real_api_server(tmp_path):
    real = RealApi(tmp_path, {})

    def replicas(*arguments):
        real.run("helm4", "upgrade", "mq", CHART, "--reuse-values", "--no-hooks", *arguments)  # no kubelet runs here
        return int(real.run("kubectl", "get", "statefulset", "mq-skeinmq", "-o", "jsonpath={.spec.replicas}"))
    try:
        no_gateways = "listeners.ws.httpRoute.parentRefs=[],admin.httpRoute.parentRefs=[]"
        real.run("helm4", "install", "mq", CHART, "-f", CHART / "ci/second-day-values.yaml", "--set-json", no_gateways, "--no-hooks")
        assert replicas("--set", "replicaCount=5") == 5
        real.run("kubectl", "scale", "statefulset", "mq-skeinmq", "--replicas=4")
        assert replicas("--set", "backup.restore=one") == 4
        assert replicas("--set", "replicaCount=6", "--force-conflicts") == 6
    finally:
        real.close()
