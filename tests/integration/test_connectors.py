"""What all connectors share, shown with webhooks: queue, dead letters, orders, configuration. And what a webhook sends."""

import base64
import hmac
import json
import subprocess

import mqtt_wire as wire
import pytest
from admin_document import api
from connectors import Numbers, Site, example, judge, write_config
from mqtt_client import DEADLINE, Client
from support import metrics
from support.broker import program, wait_until
from targets import WebServer

pytestmark = pytest.mark.asan

KEY = b"0123456789abcdef01234567"
HOOK = {"name": "h", "type": "http", "url": "http://127.0.0.1:1/", "from": ["t/#"]}
BRIDGE = {"name": "b", "type": "mqtt", "url": "mqtt://a", "client_id": "c", "topics": ["# both"]}
KAFKA = {"name": "k", "type": "kafka", "brokers": ["127.0.0.1:1"], "from": ["#"], "topic": "t"}


@pytest.fixture
def web():
    with WebServer() as server:
        yield server


def publish(site, *payloads, topic="t/a"):
    guest = site.guest()
    for payload in payloads:
        guest.publish(topic, str(payload).encode(), qos=1)


def payloads(web):
    return [each["payload"] for each in web.taken()]


def filters(site):
    return {row["filter"] for row in api(site.running, "/api/v1/subscriptions", client_id="$connector/h")["subscriptions"]}


def test_the_example_of_the_documents_sends_signed_batches(tmp_path, web):
    secrets = {"crm-token": "hush-token", "crm-signing": "whsec_" + base64.b64encode(KEY).decode()}
    with Site(tmp_path, example("webhooks.md", url=web.url), secrets=secrets) as site:
        site.control("connectors", "pause", "crm")
        guest = site.guest()
        guest.publish("fleet/7/telemetry", b'{"a": [1]}', qos=2, retain=True, props=[(wire.USER_PROPERTY, ("k", "v"))])
        guest.publish("fleet/7/telemetry", 'ä "text"'.encode(), qos=0)
        guest.publish("fleet/7/telemetry", b"\xff", qos=1)
        site.wait(queued_messages=3)
        site.control("connectors", "resume", "crm")
        site.wait(sent=3, queued_messages=0)
        first, second, third = web.taken()
        assert (first["topic"], first["payload"], first["retain"]) == ("fleet/7/telemetry", {"a": [1]}, True)
        assert (first["user_properties"], second["payload"], third["payload_base64"]) == ([["k", "v"]], 'ä "text"', "/w==")
        (request,) = web.requests
        signed = f"{request.headers['webhook-id']}.{request.headers['webhook-timestamp']}.".encode() + request.body
        assert request.headers["webhook-signature"] == "v1," + base64.b64encode(hmac.digest(KEY, signed, "sha256")).decode()
        assert request.headers["Authorization"] == "Bearer hush-token"
        assert "hush" not in site.control("config") + site.control("connectors", "show", "crm") + site.running.log()
        assert metrics.value(site.running, "skeinmq_connector_messages_total", connector="crm", result="sent") == 3
        assert "$connector/crm" in site.control("explain", "fleet/7/telemetry")


def test_raw_requests_and_templates(tmp_path, web):
    with Site(tmp_path, {**HOOK, "url": web.url, "format": "raw", "payload": "v=${payload.v}"}) as site:
        publish(site, '{"w": 1}', '{"v": 2}', topic="t/a\r\nx: y")
        site.wait(sent=1, dead_letters=1)
        assert [(each.body, each.headers["mqtt-topic"]) for each in web.requests] == [(b"v=2", "t/a%0d%0ax: y")]
        assert "the message has no ${payload.v}" in site.control("connectors", "dead", "h")


def test_a_repetition_has_the_same_id_also_after_a_crash(tmp_path, web):
    web.answer = lambda request: 503
    with Site(tmp_path, {**HOOK, "url": web.url}) as site:
        publish(site, "same", "same")
        site.wait(state="retrying", last_error="HTTP 503", retried=lambda count: count > 2)
        site.end("kill")
        assert len({request.headers["webhook-id"] for request in web.requests}) == 1
        web.answer = lambda request: 200
        site.start().wait(sent=2)
        ids = [each["id"] for each in web.taken()]
        assert ids[0] == json.loads(web.requests[0].body)[0]["id"] != ids[1]


def test_a_planned_stop_repeats_nothing(tmp_path, web):
    with Site(tmp_path, {**HOOK, "url": web.url}) as site, Numbers(lambda: [site.address], "t") as numbers:
        for _ in range(2):
            numbers.progress(300)
            site.again("stop")
        judge(lambda: payloads(web), numbers.finish(), duplicates=0)


def test_only_the_wrong_messages_of_a_batch_become_dead_letters(tmp_path, web):
    web.answer = lambda request: 422 if b"wrong" in request.body else 200
    with Site(tmp_path, {**HOOK, "url": web.url}) as site:
        api(site.running, "/api/v1/connectors/h/pause", "POST")
        publish(site, *range(10), "wrong one", *range(10, 30), "wrong two", 30)
        site.again("kill").wait(state="paused", queued_messages=33)
        assert not web.requests
        api(site.running, "/api/v1/connectors/h/resume", "POST")
        site.wait(sent=31, dead_letters=2, queued_messages=0)
        assert payloads(web) == list(range(31))
        letters = api(site.again("stop").running, "/api/v1/connectors/h/dead")["messages"]
        assert [(each["topic"], each["reason"], each["payload_bytes"]) for each in letters] == [("t/a", "HTTP 422", 9)] * 2
        web.answer = lambda request: 422 if b"two" in request.body else 200
        assert api(site.running, "/api/v1/connectors/h/dead/replay", "POST") == {"dead_letters": 2}
        site.wait(sent=1, dead=1, dead_letters=1, queued_messages=0)
        assert (web.taken()[-1]["payload"], web.taken()[-1]["id"]) == ("wrong one", letters[0]["id"])
        api(site.running, "/api/v1/connectors/h/dead", "DELETE")
        site.wait(dead_letters=0)
        api(site.running, "/api/v1/connectors/h/skip", "POST", status=409)
        api(site.running, "/api/v1/connectors/other", status=404)
        assert api(site.running, "/api/v1/connectors/h")["target"] == web.url.replace("/hook", "/***")


def test_a_dead_letter_has_no_secret_that_the_server_quotes(tmp_path, web):
    def quote(request):
        request.answer_body = f"no {request.path} for {request.headers['X-Key']} here".encode()
        return 400
    web.answer = quote
    hook = {**HOOK, "url": web.url + "/${secret:path}", "headers": {"X-Key": "${secret:key}"}}
    with Site(tmp_path, hook, secrets={"path": "T0123456789", "key": "hunter2"}) as site:
        publish(site, 1)
        site.wait(dead_letters=1)
        assert api(site.running, "/api/v1/connectors/h/dead")["messages"][0]["reason"] == "HTTP 400: no *** for *** here"


def test_if_all_is_refused_it_is_the_target(tmp_path, web):
    web.answer = lambda request: 400
    with Site(tmp_path, {**HOOK, "url": web.url, "max_refusals": 3}) as site:
        publish(site, *range(20))
        site.wait(state="failing", dead_letters=3, queued_messages=17)
        assert "max_refusals" in site.control("connectors", "list")
        site.control("connectors", "skip", "h")
        site.wait(state="failing", dead_letters=7)
        web.answer = lambda request: 200
        site.wait(state="running", sent=13)
        assert payloads(web) == list(range(7, 20))


@pytest.mark.parametrize("form", ["json", "raw"])
def test_an_outage_with_400_makes_no_dead_letters(tmp_path, web, form):
    with Site(tmp_path, {**HOOK, "url": web.url, "format": form}) as site:
        publish(site, 0)
        site.wait(sent=1)
        web.answer = lambda request: 400
        publish(site, *range(1, 50))
        site.wait(state="failing", dead_letters=0, queued_messages=49)
        web.answer = lambda request: 200
        site.wait(state="running", sent=50, dead_letters=0)


def test_each_overtaken_message_keeps_its_own_reason(tmp_path, web):
    def quote(request):
        request.answer_body = request.body
        return 200 if request.body == b"good" else 400
    web.answer = quote
    with Site(tmp_path, {**HOOK, "url": web.url, "format": "raw"}) as site:
        publish(site, "one", "two", "good")
        site.wait(sent=1, dead_letters=2)
        letters = api(site.running, "/api/v1/connectors/h/dead")["messages"]
        assert [each["reason"] for each in letters] == ["HTTP 400: one", "HTTP 400: two"]


def test_its_queue_has_a_limit_of_its_own_and_the_largest_message_can_be_a_dead_letter(tmp_path, web):
    web.answer = lambda request: 503
    limits = {"max_queued_messages": 2, "max_connector_queued_bytes": "20KiB", "max_packet_size": 1024}
    with Site(tmp_path, {**HOOK, "url": web.url, "window": 1, "when_full": "drop"}, limits=limits) as site:
        publish(site, *["x" * 1012] * 30)
        dropped = metrics.value(site.running, "skeinmq_limit_hits_total", limit="max_connector_queued_bytes")
        assert 10 <= dropped <= 14
        answers = iter([413])
        web.answer = lambda request: next(answers, 200)
        site.wait(sent=29 - dropped, dead_letters=1)


def test_a_new_quota_and_more_rules_cost_a_waiting_connector_nothing(tmp_path, web):
    web.answer = lambda request: 503
    hook = {**HOOK, "url": web.url, "window": 4}
    rules = [{"name": name, "type": "republish", "from": [name], "publish_to": ["out"], "select": "SELECT 'out' AS topic FROM messages"}
             for name in "abc"]
    with Site(tmp_path, hook) as site:
        publish(site, *["x" * 15_000] * 100)
    with Site(tmp_path, hook, *rules, limits={"max_total_connector_bytes": "1MiB"}) as site:
        publish(site, *range(100))
        web.answer = lambda request: 200
        site.wait(sent=200)


def test_dead_letters_give_way_at_the_quota_and_no_replay_drops_them(tmp_path, web):
    def hits():
        return metrics.value(site.running, "skeinmq_limit_hits_total", limit="max_total_connector_bytes")

    web.answer = lambda request: 422
    hook = {**HOOK, "url": web.url, "max_refusals": 1000}
    with Site(tmp_path, hook, {**hook, "name": "small", "from": ["u"]}, limits={"max_total_connector_bytes": "1MiB"}) as site:
        count = 0
        for more in [10] * 8 + [4, 3, 2, 1]:  # a message counts twice while it becomes a dead letter
            publish(site, *["x" * 10_000] * more)
            count += more
            site.wait(dead_letters=count, queued_messages=0)
        assert "max_total_connector_bytes" in site.control("connectors", "replay", "h", code=3)
        site.control("connectors", "pause", "small")
        site.wait("small", state="paused")
        publish(site, *["x" * 10_000] * 20, topic="u")
        site.wait(dead_letters=lambda count: count < 80 and count + hits() == 90)
        wait_until(lambda: "queue.dropped client_id=$connector/h/dead" in site.running.log(), DEADLINE, "the log has the loss")
        wait_until(lambda: 0.8 < metrics.value(site.running, "skeinmq_connectors_quota_used_bytes") / 2**20 < 1, DEADLINE, "it is counted")
        web.answer = lambda request: 200
        site.control("connectors", "resume", "small")
        site.wait("small", sent=20)


def test_a_reload_changes_it_and_keeps_its_queue(tmp_path, web):
    web.answer = lambda request: 200 if request.headers["Authorization"] == "new, better" else 401
    changed = {**HOOK, "url": web.url, "from": ["u/#"], "headers": {"Authorization": "${secret:token}"}}
    with Site(tmp_path, HOOK, secrets={"token": "old"}) as site:
        publish(site, 1)
        site.reconfigure(changed)
        site.wait(state="failing", last_error="HTTP 401")
        assert filters(site) == {"u/#", "$dead/h/replay"}
        site.set_secret("token", "new, better")
        site.wait(sent=1)
        write_config(tmp_path, [{**changed, "payload": "${nothing}"}])
        assert "connector 'h': payload: column 1" in site.control("reload", code=3)
        publish(site, 2, topic="u/a")
        site.wait(sent=2)
        site.reconfigure()
        wait_until(lambda: "u/#" not in filters(site), DEADLINE, "the queue of a removed connector does not grow")


def test_no_client_gets_at_its_sessions_or_topics(tmp_path):
    with Site(tmp_path, HOOK) as site:
        thief = Client(site.address, 5)
        thief.send(wire.connect(5, "$connector/h"))
        thief.expect_refused(0x85)
        guest = site.guest()
        for topic in ("$dead/h", "$dead/h/replay", "$events/clients/a/connected"):
            guest.publish(topic, b"x", qos=1, ok=[0x87])
        guest.send(wire.subscribe(5, 9, [("$dead/#", 1), ("$share/g/$dead/h", 1)]))
        guest.expect(wire.SUBACK, codes=[0x87, 0x87])


@pytest.mark.parametrize("connectors, error", [
    ([HOOK, HOOK], "the name is given twice"),
    ([{**HOOK, "group": "g"}], "key 'connectors[0].group' is not for the type http"),
    ([{**HOOK, "type": "kafka"}], "key 'connectors[0].brokers' is missing"),
    ([{**HOOK, "url": "ftp://u:hush@a"}], "url: allowed: one of http://"),
    ([{**HOOK, "from": ["a/#/b"]}], "from: got 'a/#/b'"),
    ([{**HOOK, "signing_secret": "hush"}], "16 bytes or more"),
    ([{**HOOK, "ca_file": "/nowhere"}], "/nowhere: cannot be read"),
    ([{**BRIDGE, "topics": [None]}], "in quotes if it begins with #"),
    ([{**BRIDGE, "password": "${secret:../hush}"}], "needs the name of a file in secrets_dir"),
    ([{**BRIDGE, "password": "${secret:none}"}], "none: cannot be read"),
    ([{**BRIDGE, "version": "3.1.1", "try_private": False}], "what goes out would come back"),
    ([{**KAFKA, "properties": {"acks": 1}}], "acks cannot be changed"),
    ([{**KAFKA, "properties": {"sasl.pasword": "hush"}}], "sasl.pasword"),
    ([{**KAFKA, "topic": "a b"}], "topic: allowed"),
])
def test_a_mistake_names_its_place(tmp_path, connectors, error):
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", write_config(tmp_path, connectors)],
                          capture_output=True, text=True)
    assert done.returncode == 2 and error in done.stderr and "skeinmq.yaml:" in done.stderr and "hush" not in done.stderr, done
