"""Applications publish and ask devices by HTTP, as MQTT users (docs/http.md). One node."""

import concurrent.futures
import contextlib
import json
import pathlib
import re
import shlex
import socket
import subprocess

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import add_user, ctl, log_in, start_node
from http_callers import Caller, basic, raw_answer, reply_to
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from secure import Certificates, SecureBroker, trusting
from support.broker import Broker, free_port, wait_until
from support.metrics import value
from tenants import Tenant, config_of

pytestmark = pytest.mark.asan

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/http.md"
CONFIG = config_of(receipts=[{"topics": ["fleet/+/commands"]}], presence={"events": True}, limits={"max_packet_size": 300_000},
                   checks=[{"name": "short", "topics": ["fleet/checked"], "require": "payload_size < 3"}],
                   auto_subscribe=[{"user_name": "backend", "topics": ["fleet/auto"]}])


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    port, slow = free_port(), free_port()
    listeners = ["--listen", f"http://127.0.0.1:{port}?authentication=fleet&name=web&origins=https://app.example&forwarded_from=127.0.0.1",
                 "--listen", f"http://127.0.0.1:{slow}?name=slow&publish_bytes=1000"]
    with start_node(tmp_path_factory.mktemp("http"), CONFIG, more=listeners) as node:
        ctl(node, "roles", "add", "backend", "--publish", "fleet/#", "--subscribe", "fleet/+/replies", "--subscribe", "$events/receipts/#",
            "--read", "fleet/+/state")
        node.web, node.slow, node.password = port, slow, add_user(node, "backend", "--role", "backend")
        yield node


@pytest.fixture
def caller(site):
    with Caller(site.web, basic("backend", site.password)) as made:
        yield made


@pytest.fixture
def subscriber(site):
    with contextlib.ExitStack() as clients:
        def make(topic_filter, client_id="", version=5, **fields):
            client = clients.enter_context(contextlib.closing(Client(site.address, version))).handshake(client_id, **fields)
            client.subscribe(topic_filter, qos=1)
            return client
        yield make


def durable(subscriber, name):
    return subscriber(f"fleet/{name}/commands", name, clean=False, props=LASTING)


@pytest.mark.parametrize("qos", [0, 1])
def test_a_publish_gets_the_status_of_its_fate(caller, subscriber, name, qos):
    device, payload = subscriber(f"fleet/{name}"), bytes(range(256)) * 1000
    assert caller.post(f"fleet/{name}?qos={qos}", payload, Content_Type="image/png").status == 200
    assert dict(device.take(payload=payload, qos=qos).props)[wire.CONTENT_TYPE] == "image/png"
    assert caller.post(f"fleet/nobody?qos={qos}").status == 202
    for topic, status, reason in (("other", 403, 0x87), ("$SYS/x", 403, 0x87), ("fleet/checked", 400, 0x99)):
        answer = caller.post(f"{topic}?qos={qos}", b"long")
        assert (answer.status, answer.json["reason_code"]) == (status, reason)


def test_the_id_of_a_publish_finds_and_withdraws_it(site, caller, subscriber, name):
    durable(subscriber, name).disconnect()
    given = caller.post(f"fleet/{name}/commands?qos=1").json["id"]
    assert ctl(site, "pending", "count", given).stdout == "waiting for 1 client (1 offline)\n"
    assert ctl(site, "pending", "withdraw", given).stdout == "1 message withdrawn\n"


def test_logins_that_fail(site):
    tied = basic("tied", add_user(site, "tied", "--role", "backend", "--client-id", "tied"))
    for login, status in ((None, 401), (basic("backend", "wrong"), 401), ("Bearer wrong", 401), (tied, 403)):
        with Caller(site.web, login) as stranger:
            assert stranger.post("fleet/x").status == status
    with Caller(site.web, basic("acme", "dev:secret")) as stranger:
        assert "%3A" in stranger.post("fleet/x").json["error"]


def test_no_mqtt_client_passes_for_a_caller(site):
    with contextlib.closing(Client(site.address, 5)) as client:
        client.send(wire.connect(5, "$http-" + "0" * 32))
        client.expect(wire.CONNACK, reason=0x85)


def test_a_caller_is_no_device(site, subscriber):
    events = subscriber("$events/clients/#")
    with Caller(site.web, basic("backend", site.password)) as caller:
        assert caller.post("fleet/auto", X_Forwarded_For="192.0.2.7").status == 202
        (row,) = api(site, "/api/v1/clients", username="backend")["clients"]
        assert row["subscriptions"] == 0 and row["address"].startswith("192.0.2.7:")
    subscriber("x", "device")
    while (client_id := json.loads(events.take().payload)["client_id"]) != "device":
        assert "$http" not in client_id


def test_the_commands_of_the_manual_work(site, subscriber):
    device = subscriber("fleet/sensor-1/commands", version=4)
    text = PAGE.read_text().replace("\\\n", "").replace("8080", str(site.web)).replace("$PASSWORD", site.password)
    device.publish("fleet/sensor-1/state", b'{"valve":"open"}', qos=1, retain=True)
    outputs = []
    for command in re.findall(r"^curl .*", text, re.M):
        with subprocess.Popen([*shlex.split(command), "-sS", "--noproxy", "*"], stdout=subprocess.PIPE) as curl:
            if " -d " in command and b"battery" in device.take().payload:
                for payload in (b'{"id":6}', b'{"id":7,"battery":83}'):
                    device.publish("fleet/sensor-1/replies", payload, qos=1)
            outputs.append(json.loads(curl.communicate(timeout=DEADLINE)[0]))
    shown = [json.loads(block) for block in re.findall(r"^```json\n(.*)", text, re.M)]
    assert outputs[:3] == [{**shown[0], "id": outputs[0]["id"]}, *shown[1:]] and list(outputs[3]) == ["id"]


def test_a_device_answers_with_correlation_data(caller, subscriber, name):
    device = subscriber(f"fleet/{name}/other")
    path = f"fleet/{name}/commands?reply=fleet/{name}/replies"
    assert caller.post(path).status == 404
    device.subscribe(f"fleet/{name}/commands", qos=1)
    device.publish(f"fleet/{name}/replies", b"retained", qos=1, retain=True)
    for payload in (b"83", bytes(200_000)):
        caller.send(path + "&match=any&timeout=5m")
        reply_to(device, device.take(), payload, [(wire.CONTENT_TYPE, "text/plain")])
        answer = caller.answer()
        assert (answer.status, answer.body, answer.headers["Content-Type"]) == (200, payload, "text/plain")


@pytest.mark.parametrize("by_field", [False, True])
def test_a_reply_goes_to_its_caller_and_not_to_all_who_wait(site, subscriber, name, by_field):
    device, observer = subscriber(f"fleet/{name}/service"), subscriber(f"fleet/{name}/replies")
    with contextlib.ExitStack() as stack:
        callers = [stack.enter_context(Caller(site.web, basic("backend", site.password))) for _ in range(20)]
        for _ in range(2):  # the second time, with the subscriptions of the first
            for number, each in enumerate(callers):
                each.send(f"fleet/{name}/service?reply=fleet/{name}/replies&match=id&timeout=5m", b'{"id":%d}' % (number // 2))
            requests = [device.take() for _ in callers]
            before = value(site, "skeinmq_messages_total", direction="out", qos=0)
            for request in requests:
                if by_field:
                    device.publish(f"fleet/{name}/replies", request.payload, qos=1)
                else:
                    reply_to(device, request, request.payload)
                observer.take(payload=request.payload)
            assert [json.loads(each.answer().body)["id"] for each in callers] == [number // 2 for number in range(20)]
            deliveries = value(site, "skeinmq_messages_total", direction="out", qos=0) - before
            assert deliveries <= 3 * len(requests), "two callers match, and a shard without either gives the reply to one of its own"


def test_callers_of_one_device_get_their_own_receipts_and_any_reply(site, subscriber, name):
    device = durable(subscriber, name)
    with contextlib.ExitStack() as stack:
        callers = [stack.enter_context(Caller(site.web, basic("backend", site.password))) for _ in range(6)]
        for number, each in enumerate(callers):
            reply = f"&reply=fleet/{name}/replies&match=any" if number >= 3 else ""
            each.send(f"fleet/{name}/commands?device={name}&timeout=5m{reply}", str(number).encode())
        for request in [device.expect(wire.PUBLISH) for _ in callers]:
            device.send(wire.ack(5, wire.PUBACK, request.packet_id, 0x80 if request.payload in (b"1", b"4") else 0))
        assert [callers[number].answer().status for number in (0, 1, 2, 4)] == [200, 502, 200, 502]
        device.publish(f"fleet/{name}/replies", b"done", qos=1)
        assert [callers[number].answer().body for number in (3, 5)] == [b"done", b"done"]


def test_a_message_that_was_retained_earlier_is_no_reply(caller, subscriber, name):
    device = subscriber(f"fleet/{name}/commands")
    device.publish(f"fleet/{name}/replies", b"old", qos=1, retain=True)
    caller.send(f"fleet/{name}/commands?reply=fleet/{name}/replies&match=any")
    device.take()
    device.publish(f"fleet/{name}/replies", b"new", qos=1, retain=True)
    assert caller.answer().body == b"new"


def test_a_right_that_was_revoked_is_missed_at_once(site, subscriber, name):
    device, path = subscriber(f"fleet/{name}/commands"), f"fleet/{name}/commands?reply=fleet/{name}/replies&timeout=5m"
    ctl(site, "roles", "add", name, "--publish", "fleet/#", "--subscribe", "fleet/#")
    with Caller(site.web, basic(name, add_user(site, name, "--role", name))) as caller:
        caller.send(path)
        reply_to(device, device.take(), b"1")
        assert caller.answer().status == 200
        ctl(site, "roles", "revoke", name, "--subscribe", "fleet/#")
        assert "nothing was published" in caller.post(path).json["error"]
        device.barrier()


def test_a_durable_device_returns_in_time_or_never_gets_the_request(site, caller, subscriber, name):
    path = f"fleet/{name}/commands?reply=fleet/{name}/replies&device={name}"
    durable(subscriber, name).disconnect()
    late = caller.post(path + "&timeout=1s", b"late")
    assert late.status == 504 and not late.json.get("acknowledged")
    wait_until(lambda: api(site, "/api/v1/pending", filter=f"fleet/{name}/#")["waiting"] == 0, DEADLINE, "the request has expired")
    caller.send(path + "&timeout=5m", b"in time")
    wait_until(lambda: api(site, "/api/v1/pending", filter=f"fleet/{name}/#")["waiting"] == 1, DEADLINE, "the request waits")
    with contextlib.closing(Client(site.address, 5).handshake(name, clean=False, props=LASTING)) as device:
        reply_to(device, device.take(payload=b"in time"), b"here")
    assert caller.answer().body == b"here"


def test_the_receipt_is_the_answer(caller, subscriber, name):
    device = durable(subscriber, name)
    for reason, status, outcome in ((0, 200, "acknowledged"), (0x80, 502, "dropped")):
        caller.send(f"fleet/{name}/commands?device={name}&timeout=5m")
        device.send(wire.ack(5, wire.PUBACK, device.expect(wire.PUBLISH).packet_id, reason))
        answer = caller.answer()
        assert (answer.status, answer.json["outcome"]) == (status, outcome)


def test_a_throttled_request_is_not_sent_after_its_timeout(site, subscriber, name):
    device = subscriber(f"{name}/in")
    with Caller(site.slow) as caller:
        assert caller.post(f"{name}/large", bytes(200_000)).status == 202
        answer = caller.post(f"{name}/in?timeout=200ms")
        assert (answer.status, answer.headers["Connection"]) == (504, "close")
    wait_until(lambda: not api(site, "/api/v1/clients", listener="slow")["clients"], DEADLINE, "the caller's client has ended")
    device.barrier()


def test_callers_on_one_connection_have_only_their_own_rights(site, caller, subscriber):
    """As behind a proxy."""
    watcher, tenants = subscriber("tenants/#"), [Tenant(site, name) for name in ("acme", "zeta")]
    ctl(site, "roles", "add", "reader", "--subscribe", "fleet/#")
    reader = basic("reader", add_user(site, "reader", "--role", "reader"))
    caller.post("fleet/x")
    first = caller.connection.sock
    for _ in range(3):
        assert [caller.post("fleet/x", login=login).status for login in (None, reader)] == [202, 403]
        for tenant in tenants:
            assert caller.post("fleet/x", login=basic(*tenant.login[1:])).status == 200
            watcher.take(topic=tenant.prefix + "fleet/x")
    with contextlib.closing(log_in(*tenants[0].login)) as device:
        device.subscribe("in", qos=1)
        caller.send("in?reply=out&timeout=5m", login=basic(*tenants[0].login[1:]))
        reply_to(device, device.take(), b"of acme")
    assert caller.answer().body == b"of acme" and caller.connection.sock is first
    assert caller.post("in?device=door", login=basic(*tenants[0].login[1:])).status == 403
    assert caller.post("fleet/x", login=basic("backend", "wrong")).status == 401


def test_emqxs_requests_get_its_answers(caller, subscriber, name):
    device = subscriber(f"fleet/{name}")
    properties = {"user_properties": {"a": "b"}, "content_type": "t", "correlation_data": "c", "response_topic": "r",
                  "message_expiry_interval": 600, "payload_format_indicator": 0}
    for qos in (0, 1, 2, 2):
        message = {"topic": f"fleet/{name}", "payload": "AP8=", "payload_encoding": "base64", "qos": qos, "clientid": "x", "retain": False}
        assert caller.post("/api/v5/publish", json.dumps({**message, "properties": properties})).json == {"id": "c"}
        assert (wire.USER_PROPERTY, ("a", "b")) in device.take(payload=b"\0\xff").props
    unheard = {"topic": "fleet/nobody", "payload": ""}
    answer = caller.post("/api/v5/publish", json.dumps(unheard))
    assert (answer.status, answer.json) == (202, {"message": "no_matching_subscribers", "reason_code": 16})
    answer = caller.post("/api/v5/publish/bulk", json.dumps([message, unheard, message]))
    assert (answer.status, [list(each)[0] for each in answer.json]) == (202, ["id", "message", "id"])
    device.take(), device.take()
    for wrong in ({"topic": "a/#", "payload": ""}, {"topic": "a"}, {**message, "qos": 3}, {**message, "payload": "?"}, {**message, "x": 1}):
        answer = caller.post("/api/v5/publish/bulk", json.dumps([message, wrong]))
        assert (answer.status, answer.json["code"]) == (400, "BAD_REQUEST")
    device.barrier()


def test_only_a_listed_web_page_may_publish(site, caller):
    assert caller.post("fleet/x", Origin="https://app.example").headers["Access-Control-Allow-Origin"] == "https://app.example"
    assert b" 200 " in raw_answer(site.web, b"OPTIONS /topics/x HTTP/1.1\r\nOrigin: https://app.example\r\n\r\n")
    assert caller.post("fleet/x", Origin="https://other.example").status == 403
    with Caller(site.slow) as anonymous:
        assert anonymous.post("x", Origin="https://app.example").status == 403


def test_cut_and_oversized_requests_publish_nothing(site, caller, subscriber, name):
    device = subscriber(f"fleet/{name}")
    for size in (300_001, 299_999):
        assert caller.post(f"fleet/{name}", bytes(size)).status == 413
    request = f"POST /topics/fleet/{name} HTTP/1.1\r\nAuthorization: {caller.login}\r\nContent-Length: 5\r\n\r\n1234".encode()
    for end in (1, 30, len(request) - 5, len(request)):
        with socket.create_connection(("127.0.0.1", site.web), DEADLINE) as cut:
            cut.sendall(request[:end])
    wait_until(lambda: [each["connections"] for each in api(site, "/api/v1/overview")["nodes"][0]["listeners"]][2] == 0, DEADLINE,
               "the connections have ended")
    device.barrier()
    two = (request + b"5") + (request + b"6").replace(b"Content-", b"Connection: close\r\nContent-")
    assert raw_answer(site.web, two).count(b"HTTP/1.1 200") == 2
    assert [device.take().payload for _ in range(2)] == [b"12345", b"12346"]


def test_nodes_fetch_asks_a_device(site, subscriber, name):
    device = subscriber(f"fleet/{name}/commands")
    script = (f"fetch('http://127.0.0.1:{site.web}/topics/fleet/{name}/commands?reply=fleet/{name}/replies&timeout=5m', {{method: 'POST', "
              f"body: 'get', headers: {{Authorization: '{basic('backend', site.password)}'}}}}).then((r) => r.text()).then(console.log)")
    with subprocess.Popen(["node", "-e", script], stdout=subprocess.PIPE) as node:
        reply_to(device, device.take(payload=b"get"), b"83")
        assert node.communicate(timeout=DEADLINE)[0] == b"83\n"


def test_a_certificate_logs_in_over_tls(tmp_path):
    authority = Certificates(tmp_path)
    files = "cert_file={}&key_file={}".format(*authority.files("server"))
    url = f"https://127.0.0.1:0?{files}&client_ca_file={authority.ca}&authentication=certs"
    more = ("authentication: [{name: certs, type: certificate}]\nauthorization.allow_without_rules: true\n"
            "security.require_client_id: true\nlimits.server_keep_alive: 1\n")
    with SecureBroker(tmp_path, {"web": url}, more) as broker, \
            Caller(broker.port("web"), context=trusting(authority.ca, authority.issue("portal"))) as caller, \
            contextlib.closing(Client(broker.running.address, 4)) as device:
        device.handshake("device").subscribe("in", qos=1)
        assert caller.post("in", bytes(100_000)).status == 200
        assert caller.post("in?reply=out&timeout=2s").status == 504  # longer than the keep alive
        assert len(api(broker.running, "/api/v1/clients", username="portal")["clients"]) == 1


def test_a_node_that_stops_waits_for_its_devices_replies_but_not_for_ever():
    port = free_port()
    with Broker.start(shards=2, arguments=["--listen", f"http://127.0.0.1:{port}"]) as node, Caller(port) as answered, \
            Caller(port) as ignored, Caller(port) as idle, contextlib.closing(Client(node.address, 5)) as device:
        device.handshake().subscribe("in", qos=1)
        assert idle.post("nobody").status == 202
        answered.send("in?reply=out&timeout=5m")
        request = device.take()
        ignored.send("in?reply=out&timeout=5m")
        device.take()
        node.process.terminate()
        assert idle.connection.sock.recv(1) == b""
        reply_to(device, request, b"83")
        answer = answered.answer()
        assert (answer.body, answer.headers["Connection"]) == (b"83", "close")
        assert ignored.answer().status == 503
        assert node.process.wait(DEADLINE) == 0


def test_skeinmqctl_asks_a_device(site, subscriber, name):
    ask = ("request", f"{name}/in", '{"id":7}', "--reply", f"{name}/out", "--timeout")
    assert "no client's subscription matches" in ctl(site, *ask, "5m", code=1).stderr
    device = subscriber(f"{name}/in")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        asked = pool.submit(ctl, site, *ask, "5m")
        request = device.take()
        device.publish(f"{name}/out", b"no reply", qos=1)
        reply_to(device, request, b"83")
        assert asked.result().stdout == "83\n"
        asked = pool.submit(ctl, site, *ask, "5m", "--match", "id")
        device.take()
        for payload in (b'{"id":6}', b'{"id": 7}'):
            device.publish(f"{name}/out", payload, qos=1)
        assert asked.result().stdout == '{"id": 7}\n'
    assert "--match" in ctl(site, *ask, "1", code=1).stderr
    assert "the field 'key'" in ctl(site, *ask, "1", "--match", "key", code=2).stderr
