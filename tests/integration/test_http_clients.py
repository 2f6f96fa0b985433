"""What ordinary HTTP clients and load balancers send, and what a back end reads (docs/http.md). One node."""

import concurrent.futures
import contextlib
import json
import subprocess

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import add_user, ctl, start_node
from http_callers import Caller, basic, raw_answer, reply_to
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import free_port
from tenants import Tenant, config_of
from topic_server import TopicServer

pytestmark = pytest.mark.asan

RPC = {"name": "rpc", "type": "protobuf", "topics": ["rpc/#", "tenants/+/calls/#"],
       "proto": 'syntax = "proto3"; message Rpc { uint32 id = 1; uint32 value = 2; }'}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    port, open_port, websocket = free_port(), free_port(), free_port()
    listeners = ["--listen", f"http://127.0.0.1:{port}?authentication=fleet&name=web",
                 "--listen", f"http://127.0.0.1:{open_port}?name=open", "--listen", f"ws://127.0.0.1:{websocket}?name=ws"]
    with start_node(tmp_path_factory.mktemp("http"), config_of(formats=[RPC], limits={"max_packet_size": 900_000}), more=listeners) as node:
        node.web, node.open, node.websocket = port, open_port, websocket
        node.root = basic("root", add_user(node, "root", "--superuser"))
        yield node


@pytest.fixture
def caller(site):
    with Caller(site.web, site.root) as made:
        yield made


@pytest.fixture
def device(site):
    with contextlib.closing(Client(site.address, 5).handshake()) as made:
        yield made


def admin_port(node):
    return int(node.admin_url().rsplit(":", 1)[1])


def test_every_port_takes_a_body_in_chunks(site, caller, device, name):
    device.subscribe(name, qos=1)
    pieces = [bytes([number]) * 3_000 for number in range(250)]
    assert caller.post(name, iter(pieces)).status == 200
    device.take(payload=b"".join(pieces))
    message = json.dumps({"topic": name, "payload": "reboot", "qos": 1}).encode()
    assert caller.post("/api/v5/publish", iter([message[:9], message[9:]])).status == 200
    device.take(payload=b"reboot")
    with Caller(admin_port(site)) as operator:
        assert operator.post("/api/v1/publish", iter([message[:9], message[9:]]), Content_Type="application/json").status == 200
    device.take(payload=b"reboot")


def test_nodes_request_writes_chunks(site, device, name):
    device.subscribe(name, qos=1)
    script = (f"const r = require('http').request('http://127.0.0.1:{site.open}/topics/{name}', {{method: 'POST', agent: false}}, "
              "(answer) => console.log(answer.resume().statusCode)); r.write('re'); r.write('boot'); r.end()")
    assert subprocess.check_output(["node", "-e", script], timeout=DEADLINE) == b"200\n"
    device.take(payload=b"reboot")


@pytest.mark.parametrize(("rest", "status", "cause"), [
    (b"\r\nzz", 400, b"hexadecimal"), (b"\r\n1\r\nab", 400, b"as long as"), (b"\r\n1\r\na\r\nfffffff", 413, b"too large"),
    (b"Content-Length: 5\r\n\r\n", 400, b"both Content-Length and Transfer-Encoding")])
def test_wrong_chunks_are_refused_before_the_request_ends(site, device, rest, status, cause):
    device.subscribe("cut", qos=1)
    for port, path in ((site.open, b"/topics/cut"), (admin_port(site), b"/api/v1/publish")):
        answer = raw_answer(port, b"POST %s HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n%s" % (path, rest))
        assert answer.startswith(b"HTTP/1.1 %d" % status) and cause in answer
    device.barrier()


def test_a_health_check_needs_no_login_and_is_no_incident(site):
    before = site.log()
    for port in (site.web, site.websocket):
        for line in (b"GET / HTTP/1.1\r\nHost: 10.0.0.7", b"OPTIONS / HTTP/1.0", b"HEAD / HTTP/1.1"):
            answer = raw_answer(port, line + b"\r\n\r\n")
            assert answer.startswith(b"HTTP/1.1 200")
        assert answer.endswith(b"\r\n\r\n")
    assert not [event for event in api(site, "/api/v1/events")["events"] if event["kind"] == "refused"]
    assert "client." not in site.log().removeprefix(before)


def test_emqxs_encoding(caller, device, name):
    device.subscribe(name, qos=1)
    message = {"topic": name, "payload": "AQI=", "encoding": "base64"}
    for wrong in ({"encoding": "hex"}, {"payload_encoding": "plain"}):
        assert caller.post("/api/v5/publish", json.dumps({**message, **wrong})).status == 400
    assert caller.post("/api/v5/publish/bulk", json.dumps([message, {**message, "encoding": "plain"}])).status == 200
    assert [device.take().payload for _ in range(2)] == [b"\1\2", b"AQI="]


def test_get_reads_the_retained_value_and_subscribes_to_nothing(caller, device, name):
    assert caller.get(name).status == 404
    for payload in (b"<b>on</b>", bytes(800_000)):
        device.publish(name, payload, qos=1, retain=True, props=[(wire.CONTENT_TYPE, "text/html")])
        head, answer = caller.get(name, method="HEAD"), caller.get(name)
        assert (answer.status, answer.body, answer.headers["Content-Type"]) == (200, payload, "text/html")
        assert (answer.headers["Cache-Control"], answer.headers["Content-Security-Policy"]) == ("no-store", "sandbox")
        assert (head.status, head.headers["Content-Length"]) == (200, str(len(payload)))
    assert caller.post(f"{name}?retain=true", b"own").status == 202
    assert caller.get(name).body == b"own"
    assert caller.post(f"{name}?retain=true", b"").status == 202
    assert caller.get(name).status == 404
    assert [caller.get(wrong).status for wrong in ("", "%23", "a/+", "a?reply=b", "$share/g/a", "$queue/a")] == [400] * 6


def test_a_web_page_cannot_read_an_open_local_listener_under_its_own_name(site, device, name):
    device.publish(name, b"secret", qos=1, retain=True)

    def status(port, login, host):
        with Caller(port, login) as caller:
            caller.send(f"/topics/{name}", b"", method="GET", Host=host)
            return caller.answer().status
    assert [status(site.open, None, host) for host in ("page.example", "127.0.0.1.page.example", "localhost:80")] == [403, 403, 200]
    assert status(site.web, site.root, "broker.example") == 200


def test_get_has_only_the_callers_rights(site, caller, device):
    acme, zeta = (basic(*Tenant(site, tenant).login[1:]) for tenant in ("acme", "zeta"))
    for topic in ("state/open", "state/withheld", "other", "tenants/acme/state/open"):
        device.publish(topic, topic.encode(), qos=1, retain=True)
    rules = [{"deny": "receive", "topics": ["state/withheld", "state/empty"]}, {"allow": "subscribe", "topics": ["state/#"]}]
    reader = basic("reader", api(site, "/api/v1/users", "POST", {"name": "reader", "rules": rules}, status=201)["password"])
    topics = ("state/open", "state/none", "state/withheld", "state/empty", "other", "none")
    assert [caller.get(topic, reader).status for topic in topics] == [200, 404, 403, 403, 403, 403]
    assert caller.get("state/open", acme).body == b"tenants/acme/state/open"
    assert [caller.get(topic, zeta).status for topic in ("state/open", "tenants/acme/state/open", "$SYS/broker/version")] == [404, 404, 403]
    with Caller(site.web) as stranger:
        assert stranger.get("state/open").status == 401


def test_get_asks_the_web_server_and_reads_from_the_disk(tmp_path):
    (tmp_path / "users").write_text(f"listed:{HASH}\n")
    port, payload = free_port(), bytes(range(256)) * 400
    listener = ["--listen", f"http://127.0.0.1:{port}?authentication=asking"]
    with contextlib.closing(TopicServer()) as web:
        asking = {"name": "asking", "type": "password_file", "file": f"{tmp_path}/users", "acl_url": web.topics.url, "timeout": "60s"}
        config = config_of(authentication=[{"name": "fleet", "type": "builtin"}, asking])
        with start_node(tmp_path, config, more=listener) as node, contextlib.closing(Client(node.address, 5).handshake()) as device:
            for topic in ("open", "secret"):
                device.publish(topic, payload, qos=1, retain=True)
        with start_node(tmp_path, config, more=listener), Caller(port, basic("listed", "secret")) as caller:
            assert (caller.get("open").body, caller.get("secret").status) == (payload, 403)


def test_match_reads_the_format_of_each_topic(site, caller, device):
    tenant = Tenant(site, "calling")
    for prefix, root, login in (("", "rpc", None), (tenant.prefix, "calls", basic(*tenant.login[1:]))):
        device.subscribe(f"{prefix}{root}/in", qos=1)
        for out, other, reply in ((f"{root}/out", b"\x08\x06", b"\x08\x07\x10\x53"), ("plain", b'{"id":6}', b'{"id":7}')):
            caller.send(f"{root}/in?reply={out}&match=id&timeout=5m", b"\x08\x07", login)
            device.take()
            for payload in (other, reply):
                device.publish(prefix + out, payload, qos=1)
            assert caller.answer().body == reply
    assert "lacks the field 'key'" in caller.post("rpc/in?reply=rpc/out&match=key", b"\x08\x07").json["error"]


def test_a_reply_with_a_bad_character_matches(caller, device):
    device.subscribe("plain/in", qos=1)
    caller.send("plain/in?reply=plain/out&match=id&timeout=5s", b'{"id":7}')
    device.take()
    device.publish("plain/out", b'{"id":7,"unit":"\xb0C"}', qos=1)
    assert caller.answer().status == 200


def test_skeinmqctl_matches_by_the_format(site, device):
    device.subscribe("rpc/in", qos=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(ctl, site, "request", "rpc/in", "\x08\x07", "--reply", "rpc/out", "--match", "id", "--timeout", "5m")
        device.take()
        for payload in (b"\x08\x06", b"\x08\x07\x10\x53"):
            device.publish("rpc/out", payload, qos=1)
        assert asked.result().stdout == "\x08\x07\x10\x53\n"


def test_waiting_for_a_reply_does_not_let_a_retained_value_expire(site, caller, device, name):
    device.subscribe(name, qos=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for ask in (lambda: caller.post(f"{name}?retain=true&reply=out&timeout=5m"),
                    lambda: ctl(site, "request", name, "x", "--retain", "--reply", "out", "--timeout", "5m")):
            asked = pool.submit(ask)
            request = device.take()
            reply_to(device, request, b"done")
            asked.result()
            assert wire.MESSAGE_EXPIRY not in dict(request.props)
