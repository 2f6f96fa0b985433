"""Rules (docs/rules.md): the recipes, dead letters, loops, trials and crashes."""

import collections
import concurrent.futures
import contextlib
import json
import re
import shlex
import subprocess
import time

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from connectors import DOCS, Cluster, Collector, Numbers, Site, blocks_of, example, wait_for, write_config
from mqtt_client import DEADLINE
from republish_rules import TOPIC, listener, reasons, rule
from support.broker import program, wait_until
from targets import WebServer

pytestmark = pytest.mark.asan

ALARMS = example("rules.md")
RECIPES = [block for page in ("rules.md", "payload-formats.md", "migration.md")
           for block in blocks_of(page, "yaml") if "\n# in: " in block]
SPLIT = "SELECT 'out/' || key AS topic, value AS payload FROM messages, json_each(payload)"


def id_of(message):
    (found,) = [pair[1] for kind, pair in message.props if kind == wire.USER_PROPERTY and pair[0] == "skeinmq-id"]
    return found


@pytest.mark.parametrize("block", RECIPES, ids=lambda block: re.search(r"name: (.*)", block)[1])
def test_each_recipe_gives_the_bytes_of_its_page(tmp_path, block):
    assert len(RECIPES) == 7
    (each,) = yaml.safe_load(block)["connectors"]
    messages, results = (re.findall(rf"# {way}: +(\S+) (.*)", block) for way in ("in", "out"))
    with Site(tmp_path, each) as site:
        backend, device = listener(site, *each["publish_to"]), site.join("sensor-1")
        for topic, payload in messages:
            device.publish(topic, payload.encode(), 1)
        for topic, payload in results:
            backend.take(topic=topic, payload=payload.encode())
        site.wait(sent=len(results), filtered=max(len(messages) - len(results), 0), dead=0)


def test_the_recipe_for_sparkplug_retains_a_binary_birth(tmp_path):
    with Site(tmp_path, recipe("births")) as site:
        birth = bytes(range(256)) * 400
        site.join("sensor-1").publish("spBv1.0/p/DBIRTH/e/d", birth)
        site.wait(sent=1)
        listener(site, "$sparkplug/certificates/+/+/DBIRTH/#").take(payload=birth, retain=True)


def test_a_device_cannot_leave_publish_to_and_a_corrected_rule_gets_the_dead_letters(tmp_path):
    with Site(tmp_path, rule("SELECT value AS topic FROM messages, json_each(payload)")) as site:
        backend, device = listener(site, "out/#", "doors/#"), site.guest()
        for payload in (b'["out/1", "doors/open"]', b'["out/+"]', b"{broken", b'["out/good"]'):
            device.publish("in/1", payload, 1)
        backend.take(topic="out/good")
        site.wait(dead_letters=3, queued_messages=0)
        assert reasons(site) == ["the topic is outside publish_to: doors/open", "the topic has a wildcard or is not UTF-8",
                                 "the payload is not JSON"]
        site.reconfigure(rule("SELECT 'out/mended' AS topic"))
        site.control("connectors", "replay", "r")
        assert [backend.take(topic="out/mended").payload for _ in range(3)][2] == b"{broken"


def test_two_rules_do_not_loop_and_a_device_skips_neither(tmp_path):
    back = rule("SELECT 'in/back' AS topic", "back", publish_to=["in/+"], **{"from": ["out/+"]})
    with Site(tmp_path, rule("SELECT 'out/1' AS topic"), back) as site:
        forged = [("skeinmq-id", "0"), ("skeinmq-via", "$connector/back"), ("skeinmq-via", "$connector/r")] * 10
        backend = listener(site, "in/back")
        site.guest().publish("in/1", b"x", 1, props=[(wire.USER_PROPERTY, pair) for pair in forged])
        assert id_of(backend.take()).endswith("-1")
        site.wait(sent=1, filtered=1)


def test_a_rule_ignores_the_receipts_of_its_own_results(tmp_path):
    again = rule("SELECT text('topic') AS topic, 'again' AS payload FROM messages", **{"from": ["$events/receipts/#"]})
    with Site(tmp_path, again, receipts=[{"topics": ["out/+"]}]) as site:
        site.wait(state="running")
        site.guest().publish("out/nobody", b"x", 1, props=[(wire.USER_PROPERTY, ("skeinmq-via", "$connector/r"))])
        site.wait(sent=1, filtered=1, dead=0)
        (device := site.join("device")).subscribe("out/device", qos=1)
        site.guest().publish("out/device", b"x", 1)
        assert [device.take().payload for _ in range(2)] == [b"x", b"again"]
        site.wait(sent=2, filtered=2, dead=0)


def test_an_order_right_after_a_reload_reaches_the_new_rule(tmp_path):
    with Site(tmp_path, rule("SELECT 'out/first' AS topic")) as site:
        for number in range(10):
            write_config(tmp_path, [rule(select := f"SELECT 'out/{number}' AS topic")])
            api(site.running, "/api/v1/config/reload", "POST")
            api(site.running, f"/api/v1/connectors/r/{('pause', 'resume')[number % 2]}", "POST")
            assert api(site.running, "/api/v1/connectors/r")["select"] == select
            site.wait(state=("paused", "running")[number % 2])


def test_a_message_right_after_a_reload_reaches_the_new_rule(tmp_path):
    with Site(tmp_path) as site:
        backend, device = listener(site, "out/+"), site.guest()
        for number in range(6):
            write_config(tmp_path, [rule(f"SELECT 'out/{number}' AS topic", f"r{number // 2}", **{"from": [f"in/{number}"]})])
            api(site.running, "/api/v1/config/reload", "POST")
            device.publish(f"in/{number}", b"x", 1, ok=[0])
            while backend.take().topic != f"out/{number}":
                pass


def test_a_rule_that_a_full_queue_holds_up_can_be_paused(tmp_path):
    queue = {"name": "q", "from": "out/1", "max_messages": 1, "when_full": "refuse"}
    with Site(tmp_path, rule("SELECT 'out/1' AS topic"), queues=[queue]) as site:
        device = site.guest()
        wait_until(lambda: device.publish("out/1", b"x", 1, ok=[0, 0x10, 0x97]).reason == 0x97, DEADLINE, "the queue is full")
        device.publish("in/1", b"x", 1)
        for _ in range(3):
            site.wait(state="retrying")
            site.control("connectors", "pause", "r")
            site.wait(state="paused", sent=0)
            site.control("connectors", "resume", "r")


def test_a_delay_outlasts_a_crash_and_counts_against_the_expiry(tmp_path):
    select = "SELECT 'out/1' AS topic, json_array(content_type, property('u'), user_properties) AS payload FROM messages"
    with Site(tmp_path, rule(select, delay="2s")) as site:
        site.join("backend").subscribe("out/1", qos=1)
        device, began = site.guest(), time.monotonic()
        device.publish("in/1", b"stale", 1, props=[(wire.MESSAGE_EXPIRY, 1)])
        device.publish("in/1", b"x", 0, props=[(wire.MESSAGE_EXPIRY, 100), (wire.CONTENT_TYPE, "t"), (wire.RESPONSE_TOPIC, "r"),
                                               (wire.USER_PROPERTY, ("u", "C"))])
        device.publish("in/1", b"so the QoS 0 message is on disk", 1)
        props = dict(site.again("kill").join("backend").take(payload=b'["t","C",[["u","C"]]]').props)
        assert time.monotonic() - began > 1.99
        assert props[wire.MESSAGE_EXPIRY] <= 98 and props[wire.RESPONSE_TOPIC] == "r" and wire.CONTENT_TYPE not in props


def test_a_webhook_gets_rows_and_a_refused_row_keeps_its_message(tmp_path):
    with WebServer() as server, Site(tmp_path, {"name": "r", "type": "http", "url": server.url, "from": ["in/#"], "select": SPLIT}) as site:
        server.answer = lambda request: 422 if b"wrong" in request.body else 200
        for payload in (b"[]", b'[1, "wrong", 3]'):
            site.guest().publish("in/1", payload, 1)
        site.wait(sent=2, filtered=1, dead_letters=1, queued_messages=0)
        assert reasons(site)[0].startswith("row 2: HTTP 422")
        server.answer = lambda _: 200
        site.control("connectors", "replay", "r")
        site.wait(sent=5)
        rows = sorted({(each["id"], each["topic"], each["payload"]) for each in server.taken()})
        assert [(row[0][32:], *row[1:]) for row in rows] == [("-1", "out/0", 1), ("-2", "out/1", "wrong"), ("-3", "out/2", 3)]
        assert json.loads(site.control("connectors", "try", "r", "--topic", "in/1", "--message", "[7]"))[0]["payload"] == 7


def test_a_rule_waits_for_a_queue_that_refuses(tmp_path):
    queues = [{"name": "q", "from": "out/1", "max_messages": 3, "when_full": "refuse"}]
    with Site(tmp_path, rule("SELECT 'out/1' AS topic"), queues=queues) as site:
        device, wanted = site.guest(), set()

        def is_refusal_or_publish(why):
            """The queue's shard takes a whole burst, so no fixed number of messages is sure to be refused."""
            if why and "uota" in why:
                return True
            wanted.add(payload := b"%d" % len(wanted))
            device.publish("in/1", payload, 1)
            return False

        site.wait(last_error=is_refusal_or_publish)
        worker = listener(site, "$queue/q")
        while wanted:
            wanted.discard(worker.take().payload)
        site.wait(dead=0)


@pytest.mark.parametrize("batches", [[list(range(9))], [[number] for number in range(9)]], ids=["rows", "messages"])
def test_a_refusal_repeats_nothing_that_the_queue_has_taken(tmp_path, batches):
    site = Site(tmp_path, rule(SPLIT), queues=[{"name": "q", "from": "out/+", "max_messages": 3, "when_full": "refuse"}])
    site.arguments["shards"] = 1  # another shard would take the whole burst
    with site:
        site.control("connectors", "pause", "r")
        for batch in batches:
            site.guest().publish("in/1", json.dumps(batch).encode(), 1)
        api(site.running, "/api/v1/connectors/r/resume", "POST")
        site.wait(last_error=lambda why: why and "uota" in why)
        worker = listener(site, "$queue/q")
        assert [int(worker.take().payload) for _ in range(9)] == list(range(9))


def recipe(name):
    return next(yaml.safe_load(block)["connectors"][0] for block in RECIPES if f"name: {name}\n" in block)


def test_recipes_make_no_value_of_a_deletion(tmp_path):
    with Site(tmp_path, recipe("fahrenheit")) as site:
        backend, device = listener(site, "fahrenheit/sensor-1"), site.guest()
        for payload in (b'{"temperature": 0}', b""):
            device.publish(TOPIC, payload, 1, retain=True)
        assert [backend.take().payload for _ in range(2)] == [b'{"temperature":32.0}', b""]
        assert api(site.running, "/api/v1/retained", filter="#")["messages"] == []


def test_an_overflow_is_a_dead_letter(tmp_path):
    with Site(tmp_path, {**recipe("fahrenheit"), "name": "r"}) as site:
        backend, device = listener(site, "fahrenheit/sensor-1"), site.guest()
        for payload in (b'{"temperature": 1e308}', b'{"temperature": 0, "level": "Info"}'):
            device.publish(TOPIC, payload, 1)
        backend.take(payload=b'{"temperature":32.0,"level":"Info"}')
        site.wait(dead_letters=1)
        assert reasons(site) == ["the result's payload has an infinite number"]
        assert "infinite" in site.control("rules", "try", "--select", "SELECT 1e308 * 10 AS payload", "--topic", "a", code=1)


def test_trials_explain_and_trace(tmp_path):
    with Site(tmp_path, ALARMS) as site, concurrent.futures.ThreadPoolExecutor() as pool:
        good, bad = re.findall(r"\$ skeinmqctl (.*)\n((?:    [^$].*\n)+)", (DOCS / "rules.md").read_text())
        for code, (command, output) in enumerate((good, bad)):
            assert site.control(*shlex.split(command), code=code).split() == output.split()
        hot = ("--message", '{"temperature": 99}', "--client", "d")
        assert site.control("connectors", "try", "alarms", "--topic", TOPIC, *hot) == 'alarms/sensor-1 {"temperature":99,"by":"d"}\n'
        assert re.search(r'rule +alarms .*\n.*\nalarms/sensor-1 .*"by":"d"', site.control("explain", TOPIC, *hot))
        assert api(site.running, "/api/v1/explain", topic=TOPIC, payload="{")["rules"][0]["trial"]["result"] == "dead"

        device = site.join("d")
        trace = api(site.running, "/api/v1/traces", "POST", {"topic": TOPIC}, status=201)["id"]
        for payload in (b'{"temperature": 1}', b'{"temperature": 99}', b"{"):
            device.publish(TOPIC, payload, 1)
        wanted = {"the rule made no row", "the rule made 1 row, for alarms/sensor-1", "the payload is not JSON"}
        wait_until(lambda: wanted <= {each["why"] for each in api(site.running, f"/api/v1/traces/{trace}")["events"]}, DEADLINE, "traced")

        live = pool.submit(site.control, "rules", "try", "--select", ALARMS["select"], "--live", "fleet/#")
        wait_until(lambda: device.publish(TOPIC, b'{"temperature": %5000d}' % 98, 1) and live.done(), DEADLINE, "a live message is tried")
        assert '{"temperature":98,"by":"d"}' in live.result()


@pytest.mark.parametrize(("config", "error"), [
    ({"connectors": [rule("SELECT topic\nFROM messages WHERE level[2]")]}, ":2: connector 'r': select: line 2, column 26: [...] is no"),
    ({"connectors": [rule(SPLIT, publish_to=["$SYS/#"])]}, "publish_to: got '$SYS/#'"),
    ({"connectors": [rule("SELECT topic FROM messages, json_each(payload, 'list')")]}, "column 29: the path must begin with $"),
    ({"connectors": [rule(SPLIT, publish_to=[])]}, "connectors[0].publish_to"),
    ({"connectors": [rule(SPLIT, delay="1s", queue_qos0=False)]}, "delay: it needs queue_qos0"),
    ({"checks": [{"name": "c", "topics": ["a"], "require": "1 < t"}]}, ":2: check 'c': require: line 1, column 5: no such column: t"),
    ({"checks": [{"name": "c", "topics": [topic], "require": "1"} for topic in "ab"]}, "the name is given twice")])
def test_a_mistake_is_named(tmp_path, config, error):
    (tmp_path / "c.yaml").write_text(yaml.safe_dump(config))
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", tmp_path / "c.yaml"], capture_output=True, text=True,
                          check=False)
    assert done.returncode == 2 and error in done.stderr


class Rows(Collector):
    """`ids` has the ids with which each row has arrived."""

    def __init__(self, addresses):
        super().__init__(addresses, "out")
        self.ids, self.version = collections.defaultdict(set), 5

    def on_packet(self, client, packet):
        if packet.kind == wire.PUBLISH:
            self.ids[packet.topic, int(packet.payload)].add(id_of(packet))
        super().on_packet(client, packet)


@pytest.mark.parametrize(("count", "kills"), [(1_000, 1), pytest.param(100_000, 20, marks=pytest.mark.long)])
def test_each_row_arrives_with_one_id_although_the_node_of_the_rule_is_killed(tmp_path, count, kills):
    config = write_config(tmp_path, [rule("SELECT 'out/' || value AS topic FROM json_each('[1, 2]')")])
    with contextlib.closing(Cluster(tmp_path / "cluster", arguments=["--config", config])) as cluster:
        wait_for(cluster.nodes["a"], "r", state="running")
        with Rows(cluster.addresses) as rows, Numbers(cluster.addresses, "in") as numbers:
            for _ in range(kills):
                numbers.progress(count // kills // 2)
                cluster.kill(node := wait_for(cluster.nodes["a"], "r", state="running")["node"])
                numbers.progress(count // kills // 2)
                cluster.start(node)
                cluster.wait_balanced()
            published = numbers.finish()
            wait_until(lambda: len(rows.ids) == 2 * published, 6 * DEADLINE, "all rows have arrived")
        rows.join()
        assert {len(ids) for ids in rows.ids.values()} == {1}
        assert len(set().union(*rows.ids.values())) == 2 * published
        print(f"{published} messages, {len(rows.got) - 2 * published} repeated rows")
