"""To and from a real Kafka broker, which kafka/setup.sh fetches."""

import contextlib
import math
import threading
import time

import mqtt_wire as wire
import pytest
from bare_systems import BareSystems, needs_chroot, site_in
from connectors import TOPICS, Cluster, Collector, Numbers, Site, example, wait_for, write_config
from faults_of_targets import WINDOW, between, cut_off, killed, outlasting, own_network, stopped, suffer, timeouts  # noqa: F401
from mqtt_client import DEADLINE
from retained_load import publish_many
from secure import Certificates
from targets import Kafka, has_scram_for_kafka_4

pytestmark = pytest.mark.release  # most of the work is Kafka's and librdkafka's, which no sanitizer sees


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    made = Certificates(tmp_path_factory.mktemp("certificates"))
    (made.folder / "both.pem").write_text("".join((made.folder / name).read_text() for name in ("server.key", "server.pem")))
    return made


@pytest.fixture(scope="module")
def systems(tmp_path_factory):
    return BareSystems(tmp_path_factory.mktemp("systems"))


@pytest.fixture(scope="module")
def kafka(own_network, certificates, tmp_path_factory):  # noqa: F811
    with Kafka(tmp_path_factory.mktemp("kafka"), certificates.folder / "both.pem") as running:
        yield running


def test_the_example_of_the_documents_waits_for_its_topic(tmp_path, kafka):
    with Site(tmp_path, example("kafka.md", brokers=[kafka.brokers], headers={"unit": "${payload.unit:-none}"})) as site:
        site.guest().publish("fleet/21/telemetry", b'{"unit": "K"}', qos=1,
                             props=[(wire.USER_PROPERTY, pair) for pair in (("k", "v"), ("mqtt.topic", "forged"))])
        published = time.time()
        site.wait(state="failing", last_error=lambda why: why.startswith("topic telemetry: "))
        kafka.create("telemetry")
        site.wait(state="running", sent=1, dead=0)
        (record,) = kafka.records("telemetry")
        assert (record.key(), record.value()) == (b"21", b'{"unit": "K"}') and record.timestamp()[1] / 1000 < published + 1
        assert record.partition() == (-973932308 & 0x7FFFFFFF) % 3, "murmur2 of the key, as Java's clients have it"
        assert [each for each in record.headers() if each[0] != "mqtt.id"] == [("mqtt.topic", b"fleet/21/telemetry"), ("unit", b"K"),
                                                                               ("k", b"v")]


def test_select_makes_a_record_of_each_row(tmp_path, kafka):
    kafka.create("rows")
    select = "SELECT value AS payload FROM messages, json_each(payload) WHERE value > 1"
    with Site(tmp_path, example("kafka.md", brokers=[kafka.brokers], topic="rows", select=select)) as site:
        site.guest().publish("fleet/21/telemetry", b"[1, 2, 3]", qos=1)
        site.wait(sent=2)
        assert [(each.value(), dict(each.headers())["mqtt.id"][32:]) for each in kafka.records("rows")] == [(b"2", b"-1"), (b"3", b"-2")]


def test_the_publisher_in_key_and_headers(tmp_path, kafka):
    kafka.create("by-client")
    with Site(tmp_path, example("kafka.md", brokers=[kafka.brokers], topic="by-client", key="${client_id}", publisher=True)) as site:
        site.join("pump").publish("fleet/21/telemetry", b"1", qos=1, props=[(wire.USER_PROPERTY, ("mqtt.username", "forged"))])
        site.wait(sent=1)
        (record,) = kafka.records("by-client")
        assert (record.key(), record.headers()[2:]) == (b"pump", [("mqtt.client_id", b"pump")])


def test_a_login_and_records_that_kafka_refuses(tmp_path, kafka):
    kafka.create("small.a", **{"max.message.bytes": "2000"})
    connector = {"name": "k", "type": "kafka", "brokers": [kafka.sasl], "from": ["small/#"], "topic": "${topic}",
                 "properties": {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "mq",
                                "sasl.password": "${secret:kafka}"}}
    with Site(tmp_path, connector, secrets={"kafka": "wrong"}) as site:
        guest = site.guest()
        for number in range(100):
            guest.publish({10: "small/no such name", 99: "small/missing"}.get(number, "small/a"),
                          b"x" * 3000 if number == 50 else b"%d" % number, qos=1)
        site.wait(state="failing", last_error=lambda why: "SASL" in why)
        site.set_secret("kafka", "secret")
        site.wait(sent=97, dead_letters=3, queued_messages=0)
        assert [int(record.value()) for record in kafka.records("small.a")] == [n for n in range(100) if n not in (10, 50, 99)]


def test_scram_works_or_the_error_says_what_it_needs(tmp_path, kafka):
    kafka.create("scram")
    connector = {"name": "k", "type": "kafka", "brokers": [kafka.sasl], "from": ["scram"], "topic": "scram",
                 "properties": {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "mq",
                                "sasl.password": "secret"}}
    with Site(tmp_path, connector) as site:
        site.guest().publish("scram", b"1", qos=1)
        if has_scram_for_kafka_4():
            site.wait(state="running", sent=1)
        else:
            site.wait(state="failing", last_error=lambda why: "needs librdkafka 2.6.1" in why and "invalid credentials" in why)


@needs_chroot
@pytest.mark.as_released
@pytest.mark.parametrize("kind", ["image", "red-hat"])
def test_a_login_over_tls_by_the_systems_authorities(kind, tmp_path, kafka, systems, certificates):
    kafka.create(kind)
    connector = {"name": "k", "type": "kafka", "brokers": [kafka.sasl_tls], "from": ["t"], "topic": kind,
                 "properties": {"security.protocol": "SASL_SSL", "sasl.username": "mq", "sasl.password": "secret",
                                "sasl.mechanism": "SCRAM-SHA-512" if has_scram_for_kafka_4() else "PLAIN"}}
    with site_in(systems.make(tmp_path / "root", kind, certificates.ca), connector) as site:
        site.guest().publish("t", b"1", qos=1)
        site.wait(state="running", sent=1)
    assert [record.value() for record in kafka.records(kind)] == [b"1"]


def test_one_invalid_record_does_not_hold_up_its_batch(tmp_path, kafka):
    """A compacted topic refuses a record without a key. From 2.4 on librdkafka gives the others of its batch an error of their own."""
    connector = {"name": "k", "type": "kafka", "brokers": [kafka.brokers], "from": ["compact"], "topic": "compact",
                 "key": "${payload.key}", "properties": {"partitioner": "consistent"}}
    with Site(tmp_path, connector) as site:
        guest = site.guest()
        for number in range(9):  # "a" is in the partition of the empty key
            guest.publish("compact", b'{"key": "%s"}' % (b"" if number == 4 else b"a"), qos=1)
        site.wait(state="failing")
        kafka.create("compact", **{"cleanup.policy": "compact"})
        site.wait(sent=8, dead_letters=1, queued_messages=0)


def test_the_example_that_consumes(tmp_path, kafka):
    kafka.create("commands")
    connector, producer = example("kafka.md", 1, brokers=[kafka.brokers], retain=True), kafka.producer()
    with Site(tmp_path, connector) as site:
        device = site.guest()
        device.subscribe("fleet/#", qos=1)
        producer.produce("commands", b"no key")
        producer.produce("commands", b"21.5", key=b"pump-17", headers={"unit": b"C", "raw": b"\xff"})
        got = dict(wire.values_of(device.take(topic="fleet/pump-17/commands", payload=b"21.5"), wire.USER_PROPERTY))
        assert (got["unit"], got["raw"], got["kafka.key"]) == ("C", "ff", "pump-17")
        site.wait(received=1, dead_letters=1)
        site.reconfigure({**connector, "topic": "fleet/${key:-all}/commands"})
        site.wait(state="running", received=0)
        site.control("connectors", "replay", "commands")
        device.take(topic="fleet/all/commands", payload=b"no key")  # and nothing again: it was committed


def consumer(kafka, group, topics, name="in", **fields):
    return {"name": name, "type": "kafka_consumer", "brokers": [kafka.brokers], "from": topics, "group": group, "topic": "k/${key}",
            "retain": True, **fields}


def put(kafka, topic, key, value=b"1", **more):
    producer = kafka.producer()
    producer.produce(topic, value, key, **more)
    assert producer.flush(DEADLINE) == 0


def test_a_replayed_record_replaces_no_newer_one(tmp_path, kafka):
    kafka.create("replayed")
    with Site(tmp_path, consumer(kafka, "replayed", ["replayed"], payload="${payload.v}")) as site:
        for key, value in (("newer", b"{}"), ("deleted", b"{}"), ("only", b"{}"), ("newer", b'{"v": 2}'), ("deleted", None)):
            put(kafka, "replayed", key, value)
        site.wait(received=2, dead_letters=3)
        site.reconfigure(consumer(kafka, "replayed", ["replayed"]))
        site.control("connectors", "replay", "in")
        site.wait(received=3)
        assert {topic: message.payload for topic, message in site.guest().retained("k/#").items()} == {"k/newer": b"2", "k/only": b"{}"}


@pytest.mark.parametrize("strategy", ["range", "cooperative-sticky"])
def test_a_consumer_follows_a_changed_from(tmp_path, kafka, strategy):
    old, new, properties = f"old-{strategy}", f"new-{strategy}", {"partition.assignment.strategy": strategy}
    for topic in (old, new):
        kafka.create(topic)
        put(kafka, topic, topic[:3])
    with Site(tmp_path, consumer(kafka, strategy, [old], properties=properties)) as site:
        site.wait(received=1)
        site.reconfigure()
        put(kafka, old, "too-late")
        site.reconfigure(consumer(kafka, strategy, [new], properties=properties))
        site.wait(state="running", received=1)
        assert sorted(site.guest().retained("k/#")) == ["k/new", "k/old"]


def test_a_missing_topic_of_a_consumer_shows_while_the_others_are_read(tmp_path, kafka):
    kafka.create("there")
    put(kafka, "there", "a")
    with Site(tmp_path, consumer(kafka, "late", ["there", "late"], properties={"topic.metadata.refresh.interval.ms": 500})) as site:
        site.wait(state="failing", received=1, last_error=lambda why: "late" in why)
        kafka.create("late")
        site.wait(state="running")


def test_partitions_that_were_added_during_a_restart_are_read(tmp_path, kafka):
    kafka.create("grown")
    with Site(tmp_path, consumer(kafka, "grown", ["grown"])) as site:
        site.wait(state="running")
        site.end("stop")
        kafka.grow("grown", 5)
        for partition in range(5):
            put(kafka, "grown", str(partition), partition=partition)
        site.start().wait(state="running", received=5)


@pytest.mark.long
def test_a_consumer_that_does_not_lead_its_group_follows_a_changed_from(tmp_path, kafka):
    for topic in ("led", "before", "after"):
        kafka.create(topic)
    put(kafka, "after", "after")
    with Site(tmp_path, leader := consumer(kafka, "two", ["led"], name="leader")) as site:
        site.wait(state="running")
        site.reconfigure(leader, consumer(kafka, "two", ["before"]))
        site.wait("in", state="running")
        site.reconfigure(leader, consumer(kafka, "two", ["after"]))
        site.wait("in", state="running", received=1)


def test_a_missing_topic_of_one_device_holds_up_no_other(tmp_path, kafka):
    kafka.create("chosen")
    with Site(tmp_path, {"name": "k", "type": "kafka", "brokers": [kafka.brokers], "from": ["t/#"], "topic": "${topic[2]}"}) as site:
        publish_many(site.guest(), [f"t/typo/{number}" for number in range(25)], retain=False)
        site.wait(dead_letters=25)
        publish_many(site.guest(), ["t/chosen"] * 10, retain=False)
        site.wait(state="running", sent=10, queued_messages=0)


def test_a_removal_is_a_tombstone_and_a_tombstone_a_removal(tmp_path, kafka):
    kafka.create("states")
    producer = {"name": "out", "type": "kafka", "brokers": [kafka.brokers], "from": ["state/#"], "topic": "states", "key": "${topic[2]}",
                "payload": '{"v": ${payload.t}}'}
    with Site(tmp_path, producer, consumer(kafka, "states", ["states"], payload="${payload.v}")) as site:
        for topic, payload in (("state/gone", b'{"t": 1}'), ("state/kept", b'{"t": 2}'), ("state/gone", b"")):
            site.guest().publish(topic, payload, qos=1, retain=True)
        site.wait("in", received=3, dead_letters=0)
        assert [record.value() for record in kafka.records("states") if record.key() == b"gone"] == [b'{"v": 1}', None]
        assert {topic: message.payload for topic, message in site.guest().retained("k/#").items()} == {"k/kept": b"2"}


def test_a_frozen_kafka_does_not_keep_the_node_from_stopping(tmp_path, kafka):
    kafka.create("frozen")
    common = {"brokers": [kafka.brokers]}
    with Site(tmp_path, {**common, "name": "out", "type": "kafka", "from": ["out/#"], "topic": "frozen"},
              {**common, "name": "in", "type": "kafka_consumer", "from": ["frozen"], "topic": "in", "group": "frozen",
               "window": 1}) as site, Numbers(lambda: [site.address], "out"):
        site.wait("in", received=lambda count: count > 100)
        with stopped([kafka]):
            site.running.process.terminate()
            assert site.running.process.wait(20) == 0


class Records(threading.Thread):
    """As connectors.Numbers, into Kafka. With `got` it stays near its reader, who takes a large backlog one partition after the other."""

    def __init__(self, kafka, topic, got=None):
        super().__init__(daemon=True)
        self.got, self.limit = got, math.inf
        self.producer, self.topic, self.count, self.over = kafka.producer(), topic, 0, threading.Event()
        self.start()

    def run(self):
        while not self.over.wait(0.02):
            if self.count >= self.limit or (self.got is not None and self.count > len(self.got) + 2_000):
                continue
            for self.count in range(self.count + 1, self.count + 21):
                self.producer.produce(self.topic, b"%d" % self.count, key=b"%d" % (self.count % TOPICS))
            self.producer.poll(0)

    def finish(self):
        self.over.set()
        self.join()
        assert self.producer.flush(DEADLINE) == 0
        return self.count


@pytest.mark.long
@pytest.mark.slow
def test_faults_under_load(tmp_path, kafka, request, timeouts):  # noqa: F811
    out, back = (f"{way}-{request.node.callspec.id}" for way in ("out", "in"))
    for topic in (out, back):
        kafka.create(topic)
    common = {"brokers": [kafka.brokers], "window": WINDOW,
              "properties": {"reconnect.backoff.max.ms": 500, **timeouts({"socket.timeout.ms": 3000})}}
    with Site(tmp_path, {**common, "name": "out", "type": "kafka", "from": ["out/#"], "topic": out, "max_refusals": 0},
              {**common, "name": "back", "type": "kafka_consumer", "from": [back], "topic": "in/${key}", "group": back},
              limits={"max_queued_messages": 1_000_000, "max_queued_bytes": "1GiB"}) as site, \
            Collector(lambda: [site.address], "in") as near, Numbers(lambda: [site.address], "out") as going:
        coming = Records(kafka, back)
        request.addfinalizer(coming.over.set)
        errors = {"out": "timed out", "back": ""}
        suffer({"stopped": outlasting(stopped([kafka]), site, **errors), "cut off": outlasting(cut_off(kafka.port), site, **errors),
                "refusing": between(lambda: kafka.alter(out, **{"max.message.bytes": "70"}), lambda: kafka.alter(out)),
                "killed": killed(kafka), "this node killed": between(lambda: site.again("kill"), lambda: None)},
               (going, lambda: [int(record.value()) for record in kafka.records(out)], WINDOW), (coming, lambda: near.got, WINDOW))


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.parametrize("ends", ["kill", pytest.param("kill drain kill", marks=pytest.mark.long)])
def test_connectors_move_to_another_node_under_load(tmp_path, kafka, request, ends):
    @contextlib.contextmanager
    def its_node(connector, end):
        cluster.wait_balanced()
        name = wait_for(next(iter(cluster.nodes.values())), connector, state="running")["node"]
        getattr(cluster, end)(name)
        wait_for(next(iter(cluster.nodes.values())), connector, state="running", node=lambda node: node != name)
        yield
        cluster.start(name)

    out, back = (f"moving-{way}-{len(ends)}" for way in ("out", "in"))
    for topic in (out, back):
        kafka.create(topic)
    common = {"brokers": [kafka.brokers], "window": WINDOW}
    config = write_config(tmp_path, [{**common, "name": "out", "type": "kafka", "from": ["out/#"], "topic": out},
                                     {**common, "name": "in", "type": "kafka_consumer", "from": [back], "topic": "in/${key}",
                                      "group": back}])
    with contextlib.closing(Cluster(tmp_path, arguments=["--config", config])) as cluster:
        for name in ("out", "in"):
            wait_for(cluster.nodes["a"], name, state="running")
        with Collector(cluster.addresses, "in") as near, Numbers(cluster.addresses, "out") as going:
            coming = Records(kafka, back, near.got)
            request.addfinalizer(coming.over.set)
            faults = {f"{number}: {end} the node of {name}": its_node(name, end)
                      for number, end in enumerate(ends.split()) for name in ("out", "in")}
            # Each moves there and back.
            suffer(faults, (going, lambda: [int(record.value()) for record in kafka.records(out)], 2 * WINDOW),
                   (coming, lambda: near.got, 2 * WINDOW))
        assert len({dict(record.headers())["mqtt.id"] for record in kafka.records(out)}) == going.count, "a repetition has its old id"
