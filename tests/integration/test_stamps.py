"""Stamps (docs/stamps.md): on each way into the broker, subscribers see the broker's values only."""

import contextlib
import datetime
import pathlib
import re
import subprocess
import time

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from connectors import Site
from etcd import LASTING, EtcdCluster
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import Broker, accepts, free_port, program, wait_until
from support.metrics import value

pytestmark = pytest.mark.asan

RECIPE = re.search(r"```yaml\n(.*?)```", (pathlib.Path(__file__).parents[2] / "docs/stamps.md").read_text(), re.DOTALL)[1]
TOPIC = "fleet/1/telemetry"
NAMES = ID, USER, TIME = ["skeinmq-client-id", "skeinmq-user-name", "skeinmq-received-at"]
PAIRS = [(ID, "boss"), ("unit", "C"), (USER, "root"), (TIME, "never"), (ID, "")]
FORGED = [(wire.CONTENT_TYPE, "t"), *((wire.USER_PROPERTY, pair) for pair in PAIRS), (wire.RESPONSE_TOPIC, "r")]


def pairs(message):
    return [tuple(pair) for kind, pair in message.props if kind == wire.USER_PROPERTY]


def before_the_time(message):
    *others, (name, text) = pairs(message)
    assert name == TIME and abs(datetime.datetime.fromisoformat(text).timestamp() - time.time()) < 300
    return others


def configured(folder, text=RECIPE):
    (folder / "stamps.yaml").write_text(text)
    return ["--config", str(folder / "stamps.yaml")]


@pytest.fixture(name="join")
def joining():
    with contextlib.ExitStack() as stack:
        def join(broker, client_id="", version=5, **fields):
            client = stack.enter_context(contextlib.closing(Client(broker.address, version).handshake(client_id, **fields)))
            if not client_id:
                client.subscribe("#", qos=1)
            return client
        yield join


def test_each_kind_of_publish(tmp_path, join):
    (tmp_path / "users").write_text(f"ann:{HASH}\n")
    logins = f"authentication: [{{name: f, type: password_file, file: {tmp_path}/users}}]\n"
    (tmp_path / "rules.yaml").write_text("default: allow\nrules: []\n")
    logins += f"authorization: {{file: {tmp_path}/rules.yaml}}\n"
    ann = {"user": "ann", "password": b"secret"}
    config, port = configured(tmp_path, RECIPE + "  - {topics: [timed], with: [received_at]}\n" + logins), free_port()
    with Broker.start(arguments=[*config, "--listen", f"tcp://127.0.0.1:{port}?authentication=f"]) as broker:
        broker.address = (broker.host, port)
        wait_until(lambda: accepts(broker.address), DEADLINE, "the listener with logins is open")
        backend, device = join(broker, **ann), join(broker, "d", will=wire.will(TOPIC, b"gone", props=FORGED), **ann)
        true = [("unit", "C"), (ID, "d"), (USER, "ann")]
        for topic, qos in ((TOPIC, 0), ("", 1), ("", 2)):
            device.publish(topic, b"x", qos, retain=qos == 1, props=[*FORGED[:2], (wire.TOPIC_ALIAS, 1), *FORGED[2:]])
            message = backend.take()
            assert before_the_time(message) == true and {FORGED[0], FORGED[-1]} <= set(message.props)
        assert before_the_time(join(broker, **ann).take()) == true
        device.publish("timed", props=FORGED)
        assert before_the_time(backend.take()) == true[:1]
        device.publish("other", props=FORGED)
        assert pairs(backend.take()) == PAIRS
        device.drop()
        assert before_the_time(backend.take()) == true
        join(broker, "old", 4, **ann).publish(TOPIC)
        assert before_the_time(backend.take()) == [(ID, "old"), (USER, "ann")]
        api(broker, "/api/v1/publish", "POST", {"topic": TOPIC, "payload": "x", "user_properties": PAIRS})
        assert before_the_time(backend.take()) == true[:1]
        assert [value(broker, f"skeinmq_{name}_total") for name in ("stamped_messages", "stamps_replaced")] == [7, 6]


@pytest.mark.parametrize("session", [{}, {"clean": False, "props": LASTING}], ids=["transient", "durable"])
def test_a_will_that_was_stored_before_the_topic_was_stamped(tmp_path, join, session):
    broker = Broker.start(data_dir=tmp_path / "data")
    try:
        join(broker, "d", will=wire.will(TOPIC, b"gone", 1, True, FORGED), **session).publish("synced", b"", 1, retain=True)
    finally:
        broker.discard()
    with Broker.start(data_dir=tmp_path / "data", arguments=configured(tmp_path)) as broker:
        assert before_the_time(join(broker).take()) in ([("unit", "C")], [("unit", "C"), (ID, "d")])


def test_relayed_and_routed_publishes_and_wills_on_three_nodes(tmp_path, join):
    cluster = EtcdCluster(tmp_path, arguments=configured(tmp_path))
    try:
        backend = join(cluster.nodes["b"])
        for number in range(12):
            session = {"clean": False, "props": LASTING} if number % 3 else {}
            device = join(cluster.nodes["a"], f"d{number}", user="unproven", will=wire.will(TOPIC, b"gone", 1, props=FORGED), **session)
            for _ in range(3):
                device.publish(TOPIC, b"x", 1, props=FORGED)
            device.drop()
            assert [before_the_time(backend.take()) for _ in range(4)] == [[("unit", "C"), (ID, f"d{number}")]] * 4
        assert value(cluster.nodes["a"], "skeinmq_edge_routed_messages_total") > 0
    finally:
        cluster.stop()


def test_a_bridge_is_the_publisher_of_what_it_brings(tmp_path, join):
    with Broker.start() as remote:
        join(remote, "d").publish(TOPIC, b"x", 1, retain=True, props=FORGED)
        bridge = {"name": "b", "type": "mqtt", "url": f"mqtt://127.0.0.1:{remote.port}", "client_id": "b", "topics": ["fleet/# in 1"]}
        with Site(tmp_path, bridge, **yaml.safe_load(RECIPE)) as site:
            assert [pair for pair in before_the_time(join(site).take()) if pair[0] in NAMES] == [(ID, "$connector/b")]


def test_explain_and_trace_show_stamps_and_the_drop_that_they_cause(tmp_path, join):
    with Broker.start(arguments=configured(tmp_path)) as broker:
        join(broker, "small", props=[(wire.MAXIMUM_PACKET_SIZE, 64)]).subscribe(TOPIC)
        answer = api(broker, f"/api/v1/explain?topic={TOPIC}")
        assert answer["stamps"] == NAMES and answer["receivers"][0]["would"] == "drop"
        command = [program().replace("skeinmqd", "skeinmqctl"), "explain", TOPIC, "--server", broker.admin_url()]
        assert ID in subprocess.run(command, capture_output=True, text=True, check=False).stdout
        trace = api(broker, "/api/v1/traces", "POST", {"topic": TOPIC}, status=201)["id"]
        join(broker, "d").publish(TOPIC, qos=1)

        def steps():
            return {event["step"]: event["why"] for event in api(broker, f"/api/v1/traces/{trace}")["events"]}
        wait_until(lambda: "dropped" in steps(), DEADLINE, "the drop is traced")
        assert steps()["stamped"].startswith(f"{ID}=d {TIME}=")


@pytest.mark.parametrize(("rule", "key"), [("topics: [a], with: [address]", "with"), ("topics: [a], with: []", "with"),
                                           ("topics: ['a/#/b']", "topics"), ("with: [client_id]", "topics")])
def test_a_bad_rule_is_named(tmp_path, rule, key):
    done = subprocess.run([program(), "--check-config", *configured(tmp_path, f"stamps: [{{{rule}}}]\n")], capture_output=True, text=True,
                          check=False)
    assert done.returncode != 0 and f"stamps[0].{key}" in done.stderr
