"""The pods of examples/production.yaml run. A disk that is lost while another pod restarts costs no message, unlike with two copies."""

import base64
import contextlib
import pathlib
import shutil
from collections.abc import Iterator

import mqtt_wire as wire
import pytest
from chart import CHART, render
from etcd import LASTING
from kubelet import Kubernetes
from mqtt_client import DEADLINE
from network import why_not
from release import BROKER, Cluster
from secure import Certificates, SecureClient, trusting
from support.broker import wait_until

PRODUCTION = ("-f", str(CHART / "examples/production.yaml"))
DEVICES, MESSAGES = [f"device-{number}" for number in range(30)], [b"%d" % number for number in range(10)]
needs_root = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@contextlib.contextmanager
def running(folder: pathlib.Path, pki: Certificates, *arguments: str) -> Iterator[Kubernetes]:
    files = {"tls.crt": "server.pem", "tls.key": "server.key"}
    documents = render(*PRODUCTION, "--set", "affinity=null", *arguments)  # there is no scheduler
    documents["Secret", "mq-tls"] = {"data": {key: base64.b64encode((pki.folder / name).read_bytes()) for key, name in files.items()}}
    documents["Secret", "mq-s3"] = {"data": {}}
    world = Kubernetes(folder, documents)
    try:
        with world.clients.entered():
            world.scale(BROKER)
            settle(world)
            yield world
    finally:
        print(world.report())
        world.stop()


def settle(world: Kubernetes) -> None:
    world.wait_ready(BROKER, 2 * DEADLINE)
    Cluster(world).wait_shared(3)


def connect(world: Kubernetes, pki: Certificates, client_id: str) -> SecureClient:
    """A durable session through the first pod. A CONNECT is refused while its session moves."""
    def attempt() -> SecureClient | None:
        client = SecureClient((world.pods[f"{BROKER}-0"].host.address, 8883), 5, trusting(pki.ca))
        client.send(wire.connect(5, client_id, clean=False, props=LASTING, **Cluster(world).credentials))
        answer = client.receive()
        return client if answer is not None and answer.reason == 0 else client.close()
    return wait_until(attempt, DEADLINE, f"{client_id} is let in")


def lost_with_a_disk_during_a_restart(world: Kubernetes, pki: Certificates) -> int:
    for name in DEVICES:
        device = connect(world, pki, name)
        device.subscribe(f"commands/{name}", qos=1)
        device.disconnect()
    world.delete(f"{BROKER}-2")
    wait_until(lambda: f"{BROKER}-2" not in world.pods, 2 * DEADLINE, "the pod that restarts has ended")
    with contextlib.closing(connect(world, pki, "backend")) as backend:
        for name in DEVICES:
            for payload in MESSAGES:
                backend.publish(f"commands/{name}", payload, qos=1)

    world.pods[f"{BROKER}-1"].killed = True
    world.delete(f"{BROKER}-1")
    wait_until(lambda: f"{BROKER}-1" not in world.pods, DEADLINE, "the pod that fails has ended")
    shutil.rmtree(world.folder / "claims" / f"data-{BROKER}-1")
    world.scale(BROKER)
    settle(world)

    lost = 0
    with contextlib.closing(connect(world, pki, "backend")) as backend:
        for name in DEVICES:
            backend.publish(f"commands/{name}", b"end", qos=1, ok=(0x00,))
            with contextlib.closing(connect(world, pki, name)) as device:
                lost += len(set(MESSAGES) - set(iter(lambda: device.take().payload, b"end")))
    return lost


@needs_root
def test_a_disk_that_is_lost_during_a_rolling_restart_loses_nothing(tmp_path: pathlib.Path) -> None:
    pki = Certificates(tmp_path / "pki")
    with running(tmp_path, pki) as world:
        assert lost_with_a_disk_during_a_restart(world, pki) == 0


@needs_root
@pytest.mark.nightly
def test_with_two_copies_it_loses_messages(tmp_path: pathlib.Path) -> None:
    pki = Certificates(tmp_path / "pki")
    with running(tmp_path, pki, "--set", "cluster.copies=2,cluster.minCopies=1") as world:
        lost = lost_with_a_disk_during_a_restart(world, pki)
    print(f"lost {lost} of {len(DEVICES) * len(MESSAGES)} messages")
    assert lost > 0


def test_it_has_tls_alone_backups_their_alert_and_a_token_for_prometheus() -> None:
    documents = render(*PRODUCTION)
    ports = documents["StatefulSet", BROKER]["spec"]["template"]["spec"]["containers"][0]["ports"]
    assert [each["name"] for each in ports] == ["mqtts", "cluster", "admin"] and ("CronJob", f"{BROKER}-backup") in documents
    assert "SkeinMQBackupOverdue" in str(documents["PrometheusRule", BROKER])
    assert documents["ServiceMonitor", BROKER]["spec"]["endpoints"][0]["authorization"]["credentials"]["name"] == f"{BROKER}-monitor-token"
