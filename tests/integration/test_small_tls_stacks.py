"""Small records and session ids, for devices with a small TLS stack (docs/certificates.md)."""

import mqtt_wire as wire
import pytest
from builtin_users import ctl
from fixed_cluster import LASTING, Cluster
from mqtt_client import Client
from secure import NO_RULES, Certificates, SecureBroker
from small_stacks import KEY, LOGINS, REFUSED, Device, handshake_of, key_listener, write_keys
from support.broker import free_port

pytestmark = [pytest.mark.asan, pytest.mark.tsan]

SMALL = 2000
BY_CERTIFICATE = NO_RULES + "reload: {watch: false}\nauthentication: [{name: certificates, type: certificate}]\n"


@pytest.fixture
def authority(tmp_path):
    return Certificates(tmp_path / "tls")


@pytest.fixture
def login(authority):
    return ["certificate", authority.ca, *authority.issue("device")]


def start(authority, fields="", scheme="tls"):
    certificate, key = authority.files("server")
    url = f"{scheme}://127.0.0.1:0?cert_file={certificate}&key_file={key}&client_ca_file={authority.ca}&authentication=certificates"
    return SecureBroker(authority.folder, {"main": url + fields}, BY_CERTIFICATE)


def publish(node, payloads, retain=False):
    sender = Client(node.address, 5).handshake()
    for payload in payloads:
        sender.publish("commands", payload, qos=1, retain=retain)
    sender.disconnect()


def fetch_backlog(node, port, session, login, count):
    """Returns the connection that has subscribed, and the one that has fetched."""
    payloads = [b"%200d" % number for number in range(count)]
    with Device(port, session, login) as first:
        first.handshake("device", clean=False, props=LASTING).subscribe("commands", qos=1)
        first.disconnect()
    publish(node, payloads)
    with Device(port, session, login) as second:
        second.handshake("device", clean=False, props=LASTING)
        assert [second.take().payload for _ in payloads] == payloads
        second.barrier()
    return first, second


@pytest.mark.parametrize("by", ["certificate", "key"])
def test_a_device_resumes_and_fetches_its_backlog_in_small_records(tmp_path, authority, login, by):
    keys = key_listener(write_keys(tmp_path / "keys.txt", device=KEY))
    with start(authority) if by == "certificate" else SecureBroker(tmp_path, {"main": keys}, LOGINS) as broker:
        shown = login if by == "certificate" else ["psk", "device", KEY]
        first, second = fetch_backlog(broker.running, broker.port("main"), tmp_path / "session", shown, 1000)
    assert first.largest_record <= SMALL and SMALL / 2 < second.largest_record <= SMALL
    assert (first.tls, second.tls) == ("full", "resumed")


@pytest.mark.parametrize(("fields", "data"), [("", 1900), ("&tls_record_bytes=512", 512), ("&tls_record_bytes=16KiB", 16384)])
def test_a_large_message_is_cut_as_the_listener_says(tmp_path, authority, login, fields, data):
    with start(authority, fields) as broker:
        publish(broker.running, [b"x" * 100_000], retain=True)
        handshake_of(broker.port("main"), tmp_path / "session", login)
        with Device(broker.port("main"), tmp_path / "session", login) as device:
            device.handshake().subscribe("commands")
            device.take(payload=b"x" * 100_000)
    assert data < device.largest_record < data + 100


def test_websocket_has_small_records(tmp_path, authority, login):
    with start(authority, scheme="wss") as broker, Device(broker.port("main"), tmp_path / "session", login) as device:
        publish(broker.running, [b"x" * 10_000 + b"end"], retain=True)
        device.ask_by_websocket(wire.connect(4, "device") + wire.packet(wire.SUBSCRIBE, 2, b"\0\1\0\1#\0"), b"end")
    assert device.largest_record <= SMALL


def test_a_relayed_device_gets_small_records(tmp_path, authority, login):
    ports = {"a": free_port(), "b": free_port()}
    certificate, key = authority.files("server")

    class TlsCluster(Cluster):
        def start(self, name):
            super().start(name, ["--listen", f"tls://127.0.0.1:{ports[name]}?cert_file={certificate}&key_file={key}&name=main"])

    cluster = TlsCluster(tmp_path, tuple(ports))
    try:
        for name, port in ports.items():  # one of the two nodes relays
            assert fetch_backlog(cluster.nodes[name], port, tmp_path / f"{name}.session", login, 40)[1].largest_record <= SMALL
    finally:
        cluster.stop()


def test_a_long_chain_stays_in_one_record(tmp_path, authority, login):
    """mbedTLS 2 cannot join the parts of a handshake message."""
    authority.issue("server", "DNS:localhost," + ",".join(f"DNS:name-{number}.example.com" for number in range(150)))
    with start(authority) as broker, Device(broker.port("main"), tmp_path / "session", login) as device:
        device.handshake()
    assert device.largest_record > SMALL


def test_a_session_outlasts_a_renewal_but_not_a_revocation(tmp_path, authority, login):
    with start(authority, f"&crl_file={authority.revoke()}") as broker:
        way = (broker.port("main"), tmp_path / "session", login)
        assert [handshake_of(*way) for _ in range(9)] == ["full"] + ["resumed"] * 8, "on whichever shard"
        authority.issue("server", "DNS:localhost")
        ctl(broker.running, "reload")
        with Device(*way) as device:
            assert device.handshake().tls == "resumed"
            authority.revoke("device")
            ctl(broker.running, "reload")
            device.expect_closed(0x87)
        assert handshake_of(*way) == REFUSED


def test_resumption_can_be_turned_off(tmp_path, authority, login):
    with start(authority, "&session_resumption=false") as broker:
        assert [handshake_of(broker.port("main"), tmp_path / "session", login) for _ in range(2)] == ["full", "full"]
