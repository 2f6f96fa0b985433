"""Installs, reinstalls, backups, and the memory limit."""

import contextlib
import socket
import time

import mqtt_wire as wire
import pytest
from api import IPV6, needs_machine, run, until
from mqtt_client import Client
from release import CHART, NAME
from secure import Certificates


def delete_everything(release):
    release.uninstall()
    release.delete_volumes(0, 1, 2)
    until(lambda: f"data-{NAME}" not in release.kubectl("get", "pvc"), "the volumes are gone")


def test_a_release_named_skeinmq_passes_helm_test(release):
    release.helm("install", "skeinmq", CHART, "-f", release.folder / "values.yaml", "--wait")
    assert "Phase:          Succeeded" in release.helm("test", "skeinmq")


def test_a_wrong_first_image_fails_the_install_and_an_upgrade_mends_it(release):
    wrong = release.with_values("image.tag=missing,image.pullPolicy=Never")
    release.helm("install", "mq", CHART, *wrong, "--timeout=5s", fails=True)
    assert not release.pods()
    release.upgrade(f"image.tag={release.values['image']['tag']},image.pullPolicy=IfNotPresent")
    release.settle()


@pytest.mark.parametrize("both, wrong", [
    ("configCheck.enabled=false", "image.tag=missing,image.pullPolicy=Never"), ("replicaCount=3", "persistence.storageClass=missing"),
    ("replicaCount=2,coordinator=etcd", "etcd.image.tag=missing,etcd.image.pullPolicy=Never")], ids=["image", "class", "etcd"])
def test_an_upgrade_mends_pods_that_never_started(release, both, wrong):
    release.helm("install", "mq", CHART, *release.with_values(both, wrong))
    until(lambda: len(release.pods()) > 1, "the pods exist")
    release.helm("upgrade", "mq", CHART, *release.with_values(both), "--wait")
    release.settle()


def test_rendered_and_applied_three_times_it_is_mended_by_deleting_the_pods(release):
    def apply(*values):
        own = "auth.password=mine,admin.token=0123456789abcdefg,internalTls.mode=off,secrets.generate=false,replicaCount=2"
        (release.folder / "all.yaml").write_text(release.helm("template", "mq", CHART, *release.with_values(own, *values)))
        run("kubectl", "apply", "-f", release.folder / "all.yaml")  # into the namespace that the objects name
    apply("image.tag=missing,image.pullPolicy=Never")
    until(lambda: len(release.pods()) == 2, "the pods exist")
    apply("extraEnv[0].name=TZ,extraEnv[0].value=UTC")
    release.delete(0, 1)
    release.settle()
    before = release.processes()
    apply("extraEnv[0].name=TZ,extraEnv[0].value=UTC")
    release.settle()
    assert release.processes() == before


def test_under_a_resource_quota(release):
    release.kubectl("create", "quota", "limits", "--hard=limits.cpu=3,limits.memory=3200Mi,requests.cpu=1,requests.memory=2Gi")
    release.kubectl("wait", "quota/limits", "--for=jsonpath={.status.used}")
    release.install("replicaCount=1,resources.limits.cpu=1,resources.limits.memory=1Gi")
    release.upgrade("replicaCount=2")
    release.settle()
    assert "Succeeded" in release.helm("test", "mq")


@needs_machine
@pytest.mark.only_if(IPV6)
def test_with_ipv6_alone_and_then_with_both_families(release):
    release.start("replicaCount=2")
    assert ":" in release.address()[0] and "Succeeded" in release.helm("test", "mq")
    assert "[fd00:244::" in release.skeinmqctl(0, "cluster", "status", "--output=json")
    release.upgrade("ipFamilies={IPv6,IPv4}")
    release.finish()
    _, ipv4 = release.api.call("GET", f"{release.core}/services/{NAME}-mqtt")["spec"]["clusterIPs"]
    Client((ipv4, 1883), 5).handshake(user="skeinmq", password=release.load.password).close()


def test_helm_test_with_tls_alone(release):
    pki = Certificates(release.folder / "pki")
    files = {"tls.crt": "server.pem", "tls.key": "server.key", "ca.crt": "ca.pem"}
    release.put_secret("clients", **{key: (pki.folder / name).read_text() for key, name in files.items()})
    release.install("listeners.mqtt.enabled=false,listeners.mqtts.enabled=true,clientTls.existingSecret=clients")
    assert "through mqtts" in release.helm("get", "hooks", "mq") and "Succeeded" in release.helm("test", "mq")
    release.scale(0)
    until(lambda: not release.pods(), "the pods have ended")
    release.helm("test", "mq", fails=True)


def test_a_reinstall_with_the_volumes_has_the_sessions_and_the_password(release):
    release.start()
    began = time.monotonic()
    release.uninstall()
    seconds = round(time.monotonic() - began)
    release.install()
    assert release.secret("auth", "password") == release.load.password
    release.load.address = release.address()
    release.finish(seconds_to_uninstall=seconds)
    assert seconds < 45, "a drain in vain takes 60 s"


@pytest.mark.parametrize("replicas", [3, 1])
def test_a_reinstall_without_the_volumes_begins_anew(release, replicas):
    release.install()
    delete_everything(release)
    assert release.api.call("GET", release.lease)
    release.start(f"replicaCount={replicas}")
    assert release.finish()["alerts"] == []


def test_the_backup_is_restored_and_clearing_its_name_restarts_nothing(release):
    release.api.call("POST", f"{release.core}/persistentvolumeclaims", {
        "metadata": {"name": "backups"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    release.start("backup.claim=backups,backup.schedule=@yearly,backup.resources.requests.cpu=10m")
    release.load.publishing = False
    release.kubectl("create", "job", "now", f"--from=cronjob/{NAME}-backup")
    release.kubectl("wait", "--for=condition=Complete", "job/now", "--timeout=400s")
    name = release.kubectl("logs", "job/now").split()[-1].rsplit("/", 1)[-1]
    delete_everything(release)
    release.install(f"backup.claim=backups,backup.restore={name}")
    before = release.processes()
    release.upgrade("backup.restore=")
    release.settle()
    assert release.processes() == before
    release.delete_volumes(1)
    release.delete(1)
    release.settle()
    assert name not in release.kubectl("logs", f"{NAME}-1", "-c", "restore"), "an empty volume is filled by the other nodes now"
    release.load.address = release.address()
    assert release.load.queued_lost() == 0


def test_stalled_readers_do_not_get_a_pod_killed(release):
    release.start("resources.limits.memory=512Mi")
    before, credentials = release.processes(), {"user": "skeinmq", "password": release.load.password}
    with contextlib.ExitStack() as stack:
        sender, *readers = [stack.enter_context(contextlib.closing(Client(release.address(), 5).handshake(**credentials)))
                            for _ in range(61)]
        for number, reader in enumerate(readers):
            reader.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            reader.subscribe(f"flood/{number}")
        sender.socket.settimeout(120)
        for number in range(30_000):  # 1.9 GiB
            sender.send(wire.publish(5, f"flood/{number % len(readers)}", bytes(65536)))
        release.load.progress()
    assert release.processes() == before
    release.finish()
