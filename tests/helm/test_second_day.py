"""The pods of ci/second-day-values.yaml run: certificates, users, proxies, zones; and a backup comes back in an empty namespace."""

import base64
import contextlib
import http.client
import json
import pathlib
import shutil
import socket
import ssl

import mqtt_wire as wire
import paho.mqtt.client as paho
import pytest
from chart import CHART, render
from etcd import LASTING
from kubelet import Kubernetes
from lease_api import state_of
from mqtt_client import DEADLINE, Client
from network import why_not
from release import BROKER, Cluster
from s3 import KEYS, SmallS3
from secure import Certificates, SecureClient, trusting
from support.broker import wait_until

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))

VALUES = ("-f", str(CHART / "ci" / "second-day-values.yaml"), "--set", "auth.mountUsers=true")
IDS = [f"device-{number}" for number in range(9)]


def secret(data):
    return {"data": {key: base64.b64encode(text.encode()).decode() for key, text in data.items()}}


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    made = {name: Certificates(tmp_path_factory.mktemp(name)) for name in ("public", "web", "device")}
    for name in ("good", "stolen"):
        made["device"].issue(name)
    made["device"].revoke("stolen")
    return made


@contextlib.contextmanager
def release(folder, pki, *arguments, namespace="iot"):
    def text(name, file):
        return (pki[name].folder / file).read_text()
    theirs = {
        **{f"{name}-tls": {"tls.crt": text(name, "server.pem"), "tls.key": text(name, "server.key")} for name in ("public", "web")},
        "device-ca": {"ca.crt": text("device", "ca.pem"), "ca.key": "not for brokers"}, "device-crl": {"ca.crl": text("device", "crl.pem")},
        "ann": {"password": "of ann\n"}, "team": {"bob": "of bob", "eve": "of eve"}, "token-key": {"key": "k" * 64}, "s3": KEYS}
    documents = {**render(*VALUES, *arguments, namespace=namespace), **{("Secret", name): secret(data) for name, data in theirs.items()}}
    made = Kubernetes(folder, documents, namespace)
    made.zones = {f"{BROKER}-0": "east", f"{BROKER}-1": "east", f"{BROKER}-2": "west"}
    try:
        with made.clients.entered():
            yield made
    finally:
        print(made.report())
        made.stop()


def run(world):
    world.scale(BROKER)
    world.wait_ready(BROKER, DEADLINE)
    Cluster(world).wait_shared(3)


@pytest.fixture(scope="module")
def world(tmp_path_factory, pki):
    with release(tmp_path_factory.mktemp("kubernetes"), pki) as made:
        run(made)
        yield made


def log_in(world, user, password, client_id="", **fields):
    """The client, if it is let in."""
    client = Client(world.members(BROKER)[0].address, 5)
    client.send(wire.connect(5, client_id, user=user, password=password, **fields))
    answer = client.receive()
    return client if answer is not None and answer.reason == 0 else client.close()


def resume(world, client_id, user="ann"):
    return wait_until(lambda: log_in(world, user, b"of " + user.encode(), client_id, clean=False, props=LASTING), DEADLINE, client_id)


def test_copies_are_in_both_zones(world):
    def spread():
        state = state_of(world.api)
        zones = {str(node["number"]): node["zone"] for node in state["nodes"].values()}
        return all({zones[each] for each in row.split(":")[1].split(",")} == {"east", "west"} for row in state["rows"].split())
    wait_until(spread, DEADLINE, "each partition is in both zones")
    Cluster(world).wait_shared(3)


def test_each_user_has_a_secret_and_a_change_ends_the_connections(world):
    assert log_in(world, "ann", b"of ann") and not log_in(world, "ann", b"of bob") and not log_in(world, "eve", b"of eve")
    clients = [resume(world, f"bob-{number}", "bob") for number in range(9)]  # most are relayed
    world.documents["Secret", "team"] = secret({"bob": "changed"})
    world.members(BROKER)[0].refresh("users")
    for client in clients:
        SecureClient.expect_gone(client)
    assert log_in(world, "bob", b"changed") and not log_in(world, "bob", b"of bob")


def test_certificates_of_clients_and_of_each_listener(world, pki):
    pod = world.members(BROKER)[0]

    def connect(certificate):
        return SecureClient((pod.host.address, 8883), 5, trusting(pki["public"].ca, certificate)).handshake("with-certificate")
    connect(pki["device"].files("good")).disconnect()
    for certificate in (pki["device"].files("stolen"), pki["web"].files("server"), None):
        with pytest.raises((OSError, AssertionError)):
            connect(certificate)
    with trusting(pki["web"].ca).wrap_socket(socket.create_connection((pod.host.address, 8084)), server_hostname="localhost") as web:
        web.sendall(b"GET /mqtt HTTP/1.1\r\nHost: a\r\n\r\n")
        assert web.recv(12) == b"HTTP/1.1 426"
    with pytest.raises(ssl.SSLCertVerificationError):
        SecureClient((pod.host.address, 8084), 5, trusting(pki["public"].ca))
    assert not list(pathlib.Path(f"/proc/{pod.process.pid}/root/etc/skeinmq").glob("*/ca.key"))


def test_helm_test_takes_the_admin_api_where_no_listener_lets_it_in(world):
    manifest = render(*VALUES, "--set", "listeners.mqtt.enabled=false")["Pod", "mq-skeinmq-test"]
    pod = world.launch("mq-skeinmq-test", manifest["spec"], manifest["metadata"])
    assert pod.gone.wait(DEADLINE) and pod.exit_code == 0 and "works" in pod.log_path.read_text(), pod.log_path.read_text()
    world.forget(pod)


def test_proxies_say_where_clients_and_operators_come_from(world):
    pod = world.members(BROKER)[0]
    client = paho.Client("behind", transport="websockets")
    client.username_pw_set("ann", "of ann")
    client.ws_set_options(headers={"X-Forwarded-For": "127.0.0.1, 192.0.2.7"})
    client.connect(pod.host.address, 8083)
    wait_until(lambda: client.loop(0.05) == 0 and client.is_connected(), DEADLINE, "it is let in")

    def ask(method, path):
        token = world.data("Secret", "mq-skeinmq-admin")["token"].decode()
        admin = http.client.HTTPConnection(pod.host.address, 9883)
        admin.request(method, path, headers={"Authorization": f"Bearer {token}", "X-Forwarded-For": "192.0.2.8"})
        return json.dumps(json.load(admin.getresponse()))
    assert "192.0.2.7" in ask("GET", "/api/v1/clients/behind")
    ask("POST", "/api/v1/config/reload")
    wait_until(lambda: "192.0.2.8" in pod.log_path.read_text(), DEADLINE, "the operator's address is logged")


def run_job(world, documents):
    """Returns where the backup is."""
    template = documents["CronJob", "mq-skeinmq-backup"]["spec"]["jobTemplate"]["spec"]["template"]
    pod = world.launch("backup", template["spec"], template["metadata"])
    assert pod.gone.wait(DEADLINE) and pod.exit_code == 0, pod.log_path.read_text()
    world.forget(pod)
    return pod.log_path.read_text().split()[-1]


def test_the_job_writes_to_a_bucket(world):
    bucket = SmallS3(world.clients.address)
    values = f"backup.claim=,backup.s3.url=s3://backups/mq,backup.s3.secret=s3,backup.s3.endpoint={bucket.url}"
    assert run_job(world, render(*VALUES, "--set", values)).startswith("s3://backups/mq/")
    bucket.stop()


def test_from_the_jobs_volume_into_an_empty_namespace(world, pki, tmp_path):
    for client_id in IDS:
        client = resume(world, client_id)
        client.subscribe("news", qos=1)
        client.disconnect()
    log_in(world, "ann", b"of ann").publish("news", b"before the backup", qos=1)
    name = pathlib.Path(run_job(world, world.documents)).name
    (tmp_path / "claims").mkdir()
    shutil.move(world.folder / "claims/backups", tmp_path / "claims")
    with release(tmp_path, pki, "--set", f"backup.restore={name}", namespace="elsewhere") as restored:
        run(restored)
        assert "has data: nothing is restored" in restored.replace(restored.members(BROKER)[1], DEADLINE).log_path.read_text()
        for client_id in IDS:
            wait_until(lambda: getattr(resume(restored, client_id).receive(), "payload", None) == b"before the backup", DEADLINE, client_id)
