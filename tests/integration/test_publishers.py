"""The client id and the user name of a publisher reach the connectors that ask for them, and nobody else. And the ids of messages."""

import base64
import contextlib
import json
import re
import subprocess
import tarfile
import urllib.parse

import mqtt_wire as wire
import pytest
from admin_document import api
from connectors import Cluster, Site, wait_for, write_config
from deployment import FIXTURES
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from secure import HASH
from support.broker import program, wait_until
from targets import WebServer

pytestmark = pytest.mark.asan

FOR_USERS = ["--listen", "tcp://127.0.0.1:0?name=users&authentication=users"]
FORGERIES = [(wire.USER_PROPERTY, pair) for pair in (("r", "1 1 origin"), ("client_id", "boss"), ("user_name", "root"))]


@pytest.fixture
def web():
    with WebServer() as server:
        yield server


@pytest.fixture
def plain():
    with WebServer() as server:
        yield server


def hook(web, **fields):
    return {"name": "h", "type": "http", "url": web.url, "from": ["t/#"], **fields}


def with_ann(folder):
    (folder / "users.txt").write_text(f"ann:{HASH}\n")
    return {"authentication": [{"name": "users", "type": "password_file", "file": str(folder / "users.txt")}],
            "authorization": {"allow_without_rules": True}}


def log_in_as_ann(broker, client_id, lasting=True, **fields):
    """At the listener of FOR_USERS."""
    port = int(wait_until(lambda: re.findall(r"listener.ready .*127.0.0.1:(\d+)", broker.log())[1:], DEADLINE, "it listens")[0])
    return Client(("127.0.0.1", port), 5).handshake(client_id, clean=not lasting, props=LASTING if lasting else [], user="ann",
                                                    password="secret", **fields)


def publishers(web):
    return [(each.get("client_id"), each.get("username")) for each in web.taken()]


def test_they_survive_the_disk_and_a_dead_letter_and_cannot_be_forged_or_seen(tmp_path, web, plain):
    web.answer = lambda request: 503
    large = b"x" * 20_000
    site = Site(tmp_path, hook(web, publisher=True, concurrency=1), hook(plain, name="plain"), **with_ann(tmp_path))
    site.arguments["arguments"] += FOR_USERS
    with site:
        live, stored = site.guest(), site.join("stored")
        for subscriber in (live, stored):
            subscriber.subscribe("t/#", qos=1)
        stored.disconnect()
        ann = log_in_as_ann(site.running, "pump", will=wire.will("t/will", b"gone", qos=1))
        ann.publish("t/a", b"1", qos=1, retain=True)
        ann.publish("t/a", large, qos=2)
        site.join("thief").publish("t/a", b"3", qos=1, props=FORGERIES)
        api(site.running, "/api/v1/publish", "POST", {"topic": "t/a", "user_properties": [pair for _, pair in FORGERIES]})
        ann.close()
        expected = [(b"1", []), (large, []), (b"3", FORGERIES), (b"", FORGERIES), (b"gone", [])]
        assert [(each.payload, each.props) for each in (live.take() for _ in expected)] == expected
        site.wait("plain", sent=5)
        site.settle()
        site.again("kill")
        stored = site.join("stored")
        assert [(each.payload, each.props) for each in (stored.take() for _ in expected)] == expected
        assert site.guest().retained("t/a")["t/a"].props == []
        web.answer = lambda request: 422
        site.wait(dead_letters=5)
        letters = api(site.again("stop").running, "/api/v1/connectors/h/dead")["messages"]
        web.answer = lambda request: 200
        site.wait(dead_letters=5)
        site.control("connectors", "replay", "h")
        site.wait(sent=5)
        taken = sorted(web.taken(), key=lambda each: each["topic"])  # refused topics become dead letters in turns
        assert [(each.get("client_id"), each.get("username")) for each in taken] == [
            ("pump", "ann"), ("pump", "ann"), ("thief", None), (None, None), ("pump", "ann")]
        assert [(each["id"], each["client_id"]) for each in letters] == [(each["id"], each.get("client_id")) for each in web.taken()]
        assert [len(each.get("user_properties", [])) for each in taken] == [0, 0, 3, 3, 0]
        assert set(publishers(plain)) == {(None, None)}


def test_only_messages_that_a_connector_asks_about_carry_them(tmp_path, web):
    def cost(topic):
        before = api(site.running, "/api/v1/clients/stored")["queued_bytes"]
        device.publish(topic, b"", qos=1)
        return api(site.running, "/api/v1/clients/stored")["queued_bytes"] - before

    with Site(tmp_path, hook(web)) as site:
        stored = site.join("stored")
        stored.subscribe("+/a", qos=1)
        stored.disconnect()
        device = site.join("d" * 100, will=wire.will("t/will", qos=1))
        usual = cost("t/a")
        site.wait(sent=1, queued_messages=0)
        site.reconfigure(hook(web, format="raw", payload="${client_id} ${username:-nobody}"))
        assert (cost("t/a"), cost("u/a")) == (usual + 104, usual)
        device.close()  # it has connected before the connector asked
        wait_until(lambda: len(web.requests) == 3, DEADLINE, "message and will have come")
        assert [each.body for each in web.requests[1:]] == [b"d" * 100 + b" nobody"] * 2
        site.reconfigure(hook(web))
        device = site.join("d" * 100)
        assert cost("t/a") == usual


def test_the_stored_form_opens(tmp_path, web):
    """See tests/compat/README.md."""
    with tarfile.open(FIXTURES / "publishers.tar.xz") as archive:
        archive.extractall(tmp_path)
    with Site(tmp_path, hook(web, publisher=True)) as site:
        site.wait(sent=1, dead_letters=1)
        site.control("connectors", "replay", "h")
        site.wait(sent=2)
        assert {each["payload"]: each for each in web.taken()} == json.loads((tmp_path / "facts.json").read_text())["sent"]
        assert publishers(web) == [("pump", None)] * 2


@pytest.mark.slow
def test_they_survive_other_nodes_and_a_failover_and_so_do_ids(tmp_path, web):
    web.answer = lambda request: 503
    config = write_config(tmp_path, [hook(web, publisher=True, concurrency=1)], **with_ann(tmp_path))
    with contextlib.closing(Cluster(tmp_path, arguments=["--config", config, *FOR_USERS])) as cluster:
        owner = wait_for(cluster.nodes["a"], "h", state="running")["node"]
        other = next(name for name in cluster.nodes if name != owner)
        watcher = cluster.join(other)
        watcher.subscribe("t/#", qos=1)
        names = [f"{node}{number}" for node in cluster.nodes for number in range(4)]
        for name in names:
            device = log_in_as_ann(cluster.nodes[name[0]], name, name[1] in "01", will=wire.will("t/will", name.encode(), qos=1))
            device.publish("t/a", name.encode(), qos=2, props=FORGERIES if name[1] in "02" else [])
            device.close()
        assert all(watcher.take().props in ([], FORGERIES) for _ in 2 * names)
        wait_for(cluster.nodes[owner], "h", state="retrying", queued_messages=2 * len(names))
        first_id = web.requests[0].body[:41]
        cluster.kill(owner)
        web.answer = lambda request: 200
        wait_until(lambda: len({(each["topic"], each["payload"]) for each in web.taken()}) == 2 * len(names), DEADLINE, "all have come")
        assert publishers(web) == [(each["payload"], "ann") for each in web.taken()]
        assert next(each for each in web.requests if each.status == 200).body[:41] == first_id


def test_the_headers_of_a_raw_request_keep_blanks_and_cannot_be_ended(tmp_path, web):
    texts = [" ", " a b ", "a\r\nmqtt-username: root", "%20ä"]
    with Site(tmp_path, hook(web, format="raw", publisher=True, concurrency=1, **{"from": ["#"]})) as site:
        for text in texts:
            site.join(text).publish(text, b"", qos=1)
        site.wait(sent=len(texts))
        for header in ("mqtt-topic", "mqtt-client-id"):
            assert [urllib.parse.unquote(each.headers.get(header, "")) for each in web.requests] == texts
        assert not any("mqtt-username" in each.headers for each in web.requests)


def test_blanks_around_a_topic_reach_the_receiver(tmp_path, web):
    with Site(tmp_path, hook(web, format="raw", concurrency=1, **{"from": ["#"]})) as site:
        for topic in (" ", " a b "):
            site.guest().publish(topic, b"", qos=1)
        site.wait(sent=2)
        assert [each.headers["mqtt-topic"] for each in web.requests] == ["%20", "%20a b%20"]


def test_connectors_and_installations_give_different_ids(tmp_path, web):
    with Site(tmp_path / "one", hook(web), hook(web, name="second")) as one, Site(tmp_path / "two", hook(web)) as two:
        for site in (one, two):
            site.guest().publish("t/a", b"same", qos=1)
        wait_until(lambda: len(web.taken()) == 3, DEADLINE, "all have come")
        assert len({each["id"][16:] for each in web.taken()}) == 3, "they would differ also within one millisecond"


@pytest.mark.parametrize("fields, warning", [
    ({"signing_secret": base64.b64encode(b"hush" * 6).decode()}, "looks like base64 but is used as text"),
    ({"headers": {"X-Device": "${topic[2]}"}}, "X-Device is sent as it is"),
    ({"signing_secret": ["whsec_" + base64.b64encode(b"hush" * 6).decode(), "0123456789abcdef" * 2, "a plain text of some length"]}, ""),
])
def test_what_a_receiver_would_misread_gets_a_warning(tmp_path, web, fields, warning):
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", write_config(tmp_path, [hook(web, **fields)])],
                          capture_output=True, text=True, check=True)
    assert warning in done.stderr and ("connector 'h'" in done.stderr) == bool(warning) and "aHVz" not in done.stderr
