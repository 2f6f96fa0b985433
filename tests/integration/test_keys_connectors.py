"""What the keys of connectors change, for those that no test of a larger subject sets. The remote broker is a second node."""

import socket
import ssl

import pytest
from connectors import Site
from mqtt_client import DEADLINE
from secure import Certificates
from support.broker import free_port

pytestmark = pytest.mark.asan



@pytest.fixture
def remote(tmp_path):
    with Site(tmp_path / "remote") as site:
        yield site


def bridge(port, *topics, **fields):
    return {"name": "b", "type": "mqtt", "url": f"mqtt://127.0.0.1:{port}", "client_id": "bridge", "topics": list(topics), **fields}


def watching(node, topic_filter):
    client = node.guest()
    client.subscribe(topic_filter, qos=1, retain_as_published=True)
    return client


def test_clean_session_leaves_no_session_at_the_remote_broker(tmp_path, remote):
    with Site(tmp_path, bridge(remote.running.port, "down/# in 1", clean_session=True)) as site:
        site.wait(state="running")
    assert not remote.join("bridge").connack.session_present


def test_outgoing_retain_false_clears_the_flag(tmp_path, remote):
    watcher = watching(remote, "up/#")
    with Site(tmp_path, bridge(remote.running.port, "up/# out 1", outgoing_retain=False)) as site:
        site.wait(state="running")
        site.guest().publish("up/state", b"on", qos=1, retain=True)
        assert not watcher.take(topic="up/state").retain


def test_retained_from_local_copies_the_local_messages_and_fetches_none(tmp_path, remote):
    remote.guest().publish("state/remote", b"old", qos=1, retain=True)
    with Site(tmp_path) as site:
        site.guest().publish("state/local", b"old", qos=1, retain=True)
        watcher = watching(remote, "state/local")
        site.reconfigure(bridge(remote.running.port, "state/# both 1", retained_from="local"))
        assert watcher.take(payload=b"old").retain
        site.wait(state="running")
        here = watching(site, "state/end")
        remote.guest().publish("state/end", qos=1)
        here.take()
        assert list(site.guest().retained("state/#")) == ["state/local"]


def test_alpn_is_asked_for_in_the_handshake(tmp_path):
    certificates = Certificates(tmp_path / "certificates")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*certificates.files("server"))
    tls.set_alpn_protocols(["x-amzn-mqtt-ca"])
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(DEADLINE)
        port = server.getsockname()[1]
        connector = bridge(port, "up/# out 1", url=f"mqtts://127.0.0.1:{port}", ca_file=certificates.ca, alpn="x-amzn-mqtt-ca")
        with Site(tmp_path, connector), tls.wrap_socket(server.accept()[0], server_side=True) as link:
            assert link.selected_alpn_protocol() == "x-amzn-mqtt-ca"


def test_qos_0_queues_nothing_on_disk_for_a_webhook_that_is_down(tmp_path):
    hook = {"type": "http", "url": f"http://127.0.0.1:{free_port()}/hook", "from": ["data"]}
    with Site(tmp_path, {**hook, "name": "default"}, {**hook, "name": "set", "qos": 0}) as site:
        site.guest().publish("data", b"x", qos=1)
        site.again("stop")
        site.wait("default", queued_messages=1)
        assert site.wait("set")["queued_messages"] == 0


def test_timeout_ends_the_wait_for_a_silent_kafka(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        kafka = {"name": "k", "type": "kafka", "brokers": [f"127.0.0.1:{silent.getsockname()[1]}"], "from": ["t"], "topic": "t"}
        with Site(tmp_path, {**kafka, "timeout": "200ms"}) as site:
            site.guest().publish("t", b"x", qos=1)
            site.wait(state="retrying", retried=bool, last_error="no answer within the timeout of 200 ms", dead=0)
