"""The MQTT bridge, to Debian's mosquitto and to brokers of our own. Faults under load are in test_connector_faults.py."""

import contextlib
import signal
import subprocess

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from bridges import both_versions, bridge, guest
from connectors import Site, example
from mqtt_client import DEADLINE
from secure import HASH, Certificates
from support.broker import free_port, program, wait_until
from targets import Mosquitto

pytestmark = pytest.mark.asan


@pytest.fixture
def remote(tmp_path):
    with Mosquitto(tmp_path / "remote") as running:
        yield running


def test_the_example_of_the_documents_with_tls_and_a_password(tmp_path):
    tls = Certificates(tmp_path / "tls")
    (tmp_path / "users").write_text(f"plant7:{HASH}\n")
    remote, secure = Mosquitto(tmp_path / "remote"), free_port()
    remote.configure(f"password_file {tmp_path}/users\nlistener {secure} 0.0.0.0\nrequire_certificate true\ncafile {tls.ca}\n"
                     "certfile %s\nkeyfile %s\n" % tls.files("server"))
    cert, key = tls.issue("plant7")
    right = example("bridge.md", url=f"mqtts://localhost:{secure}", ca_file=tls.ca, cert_file=cert, key_file=key)
    with remote, Site(tmp_path, {**right, "url": f"mqtts://127.0.0.2:{secure}"}, secrets={"head-office": "wrong"}) as site:
        far, near = guest(remote, "+/fleet/+/telemetry", user="plant7", password=b"secret"), guest(site, "fleet/+/commands", qos=2)
        guest(site).publish("fleet/1/telemetry", b"x" * 300_000, qos=1, props=[(wire.CONTENT_TYPE, "t"), (wire.MESSAGE_EXPIRY, 900)])
        site.wait(state="failing", last_error=lambda why: "IP address mismatch" in why)
        site.reconfigure({**right, "ca_file": ""})
        site.wait(state="failing", last_error=lambda why: "verify failed" in why and "mismatch" not in why)
        site.reconfigure(right)
        site.wait(state="failing", last_error="CONNECT is refused: Not authorized")
        site.set_secret("head-office", "secret")
        got = far.take(topic="plant7/fleet/1/telemetry", payload=b"x" * 300_000)
        assert wire.value_of(got, wire.CONTENT_TYPE) == "t" and 600 < wire.value_of(got, wire.MESSAGE_EXPIRY) <= 900
        far.publish("plant7/fleet/1/commands", b"now", qos=2)
        near.take(topic="fleet/1/commands", payload=b"now", qos=2)


@both_versions
def test_side_by_side_nothing_comes_back_and_retained_messages_come_once(tmp_path, remote, version):
    guest(remote).publish("kept/old", b"1", qos=1, retain=True)
    with Site(tmp_path, example("migration.md", url=remote.url, version=version)) as site:
        site.wait(received=1)
        near, far = guest(site, "#"), guest(remote, "#")
        for each in (near, far):
            each.take(topic="kept/old", retain=True)
        for broker, topic in ((site, "kept/new"), (remote, "from/old"), (site, "from/new")):
            guest(broker).publish(topic, b"2", qos=1, retain=topic.startswith("kept"))
            for each in (near, far):
                each.take(topic=topic, retain=topic.startswith("kept"))
        site.wait(sent=2, received=2)
        remote.end(signal.SIGTERM)
        site.wait(state="retrying")
        guest(site).publish("kept/old", b"", qos=1, retain=True)
        near.take(topic="kept/old", payload=b"")
        remote.start()
        site.wait(state="running", sent=3)
        guest(remote).publish("last", b"", qos=1)
        near.take(topic="last")
        assert list(guest(remote).retained("kept/#")) == list(guest(site).retained("kept/#")) == ["kept/new"]


def test_a_ring_of_three_ends(tmp_path):
    with contextlib.ExitStack() as stack:
        ring = [stack.enter_context(Site(tmp_path / name)) for name in "abc"]
        for site, following in zip(ring, ring[1:] + ring[:1]):
            site.reconfigure(bridge(following, "# out 1"))
            site.wait(state="running")
        guest(ring[0]).publish("round", b"", qos=1)
        ring[0].wait(sent=1, filtered=1, queued_messages=0)


def test_it_unsubscribes_from_what_it_had_before_a_restart(tmp_path):
    with Site(tmp_path / "remote") as remote:
        for topics in (["a/# in", "b in"], ["b in", "c in"]):
            with Site(tmp_path, bridge(remote, *topics)) as site:
                site.wait(state="running")
        assert [row["filter"] for row in api(remote.running, "/api/v1/subscriptions")["subscriptions"]] == ["b", "c"]


def test_the_limits_of_the_remote_broker_are_kept(tmp_path):
    (tmp_path / "acl").write_text("topic readwrite t/#\n")
    # With max_queued_messages 0 Debian's mosquitto closes the connection after each PUBLISH that it refuses.
    more = (f"allow_anonymous true\nacl_file {tmp_path}/acl\nmax_queued_messages 1000\n"
            "max_qos 1\nmax_packet_size 500\nmax_inflight_messages 2\nretain_available false\n")
    with Mosquitto(tmp_path / "remote", more) as remote, Site(tmp_path, bridge(remote, "# out 2")) as site:
        far, publisher = guest(remote, "t/#"), guest(site)
        publisher.publish("forbidden", b"", qos=2)
        publisher.publish("t/large", b"x" * 600, qos=1)
        for number in range(30):
            publisher.publish("t/a", b"%d" % number, qos=2, retain=True)
        assert [int(far.take().payload) for _ in range(30)] == list(range(30))
        site.wait(sent=30, retried=0, dead_letters=2, queued_messages=0)
        dead = site.control("connectors", "dead", "b")
        assert "Not authorized" in dead and "Maximum Packet Size" in dead


def test_a_message_that_the_remote_broker_disconnects_for_is_a_dead_letter(tmp_path):
    with Site(tmp_path / "remote", limits={"max_topic_levels": 3}) as remote, Site(tmp_path, bridge(remote, '# out 2 "" r/')) as site:
        far, publisher = guest(remote, "#"), guest(site)
        for topic in ("a", "a/b/c", "b"):
            publisher.publish(topic, b"", qos=2)
        site.wait(state="running", sent=2, dead_letters=1, queued_messages=0)
        assert [far.take().topic for _ in range(2)] == ["r/a", "r/b"]


@pytest.fixture
def small_packets_only(tmp_path):
    """With MQTT 3.1.1 mosquitto closes the connection for a larger packet."""
    with Mosquitto(tmp_path / "remote", "allow_anonymous true\nmax_packet_size 200\n") as running:
        yield running


@pytest.mark.parametrize("qos", [1, 2])
def test_a_message_that_is_too_large_for_mosquitto_does_not_stop_its_topic(tmp_path, small_packets_only, qos):
    with Site(tmp_path, bridge(small_packets_only, "camera out 2", version="3.1.1")) as site:
        far, publisher = guest(small_packets_only, "#"), guest(site)
        for payload in (b"x" * 400, b"x" * 300, b"first", b"2nd"):
            publisher.publish("camera", payload, qos=qos)
        site.wait(state="running", sent=2, dead_letters=2, queued_messages=0)
        assert [far.take().payload for _ in range(2)] == [b"first", b"2nd"]


def test_both_directions_go_on_while_mosquitto_refuses_many_topics(tmp_path, small_packets_only):
    with Site(tmp_path, bridge(small_packets_only, "up/# out 1", "down in 1", version="3.1.1")) as site:
        far, near = guest(small_packets_only, "up/#"), guest(site, "down")
        for device in range(12):
            near.publish(f"up/{device}", b"x" * 300, qos=1)
        site.wait(state="failing", last_error=lambda why: "takes no message" in why, dead_letters=0)
        far.publish("down", qos=1)
        assert near.take().topic == "down"
        near.publish("up/good", qos=1)
        assert far.take().topic == "up/good"


def test_what_this_broker_would_not_take_is_a_dead_letter(tmp_path, remote):
    with Site(tmp_path, bridge(remote, '# in 2 "" r/'), limits={"max_topic_levels": 8}) as site:
        site.wait(state="running")
        for topic in ("r/$SYS/broker/uptime", "r/$dead/b/replay", "r/" + "a/" * 9, "r/fine"):
            guest(remote).publish(topic, b"x", qos=2)
        site.wait(received=1, dead_letters=3)
        near = guest(site, "far/#")
        site.reconfigure(bridge(remote, "# in 2 far/ r/"))
        site.wait(state="running", received=0)
        site.control("connectors", "replay", "b")
        near.take(topic="far/$SYS/broker/uptime")
        site.wait(received=2, dead=1, dead_letters=1, queued_messages=0)


def test_a_mosquitto_bridge_is_known_as_one_and_its_block_is_imported(tmp_path):
    with Site(tmp_path / "hub") as hub:
        block = f'connection up\naddress 127.0.0.1:{hub.address[1]}\nnotifications false\ntopic # both 1 "" edge/\n'
        with Mosquitto(tmp_path / "edge", "allow_anonymous true\n" + block) as edge:
            wait_until(lambda: api(hub.running, "/api/v1/subscriptions")["subscriptions"], DEADLINE, "mosquitto has subscribed")
            near, far = guest(edge, "#"), guest(hub, "#")
            guest(edge).publish("up", b"", qos=1)
            far.take(topic="edge/up")
            guest(hub).publish("edge/down", b"x", qos=1, retain=True)
            near.take(topic="up")
            near.take(topic="down", retain=True)
        text = subprocess.run([program().replace("skeinmqd", "skeinmqctl"), "import", edge.folder / "mosquitto.conf"],
                              capture_output=True, text=True, check=True).stdout
        guest(hub).publish("edge/meanwhile", b"", qos=1)
        with Site(tmp_path) as site:
            near = guest(site, "meanwhile")
            site.reconfigure(*yaml.safe_load(text)["connectors"])
            near.take(topic="meanwhile")  # it goes on with mosquitto's session
