"""To and from a real Kafka broker, which kafka/setup.sh fetches."""

import threading
import time

import mqtt_wire as wire
import pytest
from bare_systems import BareSystems, needs_chroot, site_in
from connectors import TOPICS, Collector, Numbers, Site, example
from faults_of_targets import WINDOW, between, cut_off, killed, own_network, stopped, suffer  # noqa: F401
from mqtt_client import DEADLINE
from secure import Certificates
from targets import Kafka, has_scram_for_kafka_4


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
        site.guest().publish("plant/21/telemetry", b'{"unit": "K"}', qos=1,
                             props=[(wire.USER_PROPERTY, pair) for pair in (("k", "v"), ("mqtt.topic", "forged"))])
        published = time.time()
        site.wait(state="failing", last_error=lambda why: why.startswith("topic telemetry: "))
        kafka.create("telemetry")
        site.wait(state="running", sent=1, dead=0)
        (record,) = kafka.records("telemetry")
        assert (record.key(), record.value()) == (b"21", b'{"unit": "K"}') and record.timestamp()[1] / 1000 < published + 1
        assert record.partition() == (-973932308 & 0x7FFFFFFF) % 3, "murmur2 of the key, as Java's clients have it"
        assert [each for each in record.headers() if each[0] != "mqtt.id"] == [("mqtt.topic", b"plant/21/telemetry"), ("unit", b"K"),
                                                                               ("k", b"v")]


def test_the_publisher_in_key_and_headers(tmp_path, kafka):
    kafka.create("by-client")
    with Site(tmp_path, example("kafka.md", brokers=[kafka.brokers], topic="by-client", key="${client_id}", publisher=True)) as site:
        site.join("pump").publish("plant/21/telemetry", b"1", qos=1, props=[(wire.USER_PROPERTY, ("mqtt.username", "forged"))])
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
    kafka.create("setpoints")
    connector, producer = example("kafka.md", 1, brokers=[kafka.brokers]), kafka.producer()
    with Site(tmp_path, connector) as site:
        device = site.guest()
        device.subscribe("devices/#", qos=1)
        producer.produce("setpoints", b"no key")
        producer.produce("setpoints", b"21.5", key=b"pump-17", headers={"unit": b"C", "raw": b"\xff"})
        got = dict(wire.values_of(device.take(topic="devices/pump-17/setpoint", payload=b"21.5"), wire.USER_PROPERTY))
        assert (got["unit"], got["raw"], got["kafka.key"]) == ("C", "ff", "pump-17")
        site.wait(received=1, dead_letters=1)
        site.reconfigure({**connector, "topic": "devices/${key:-all}/setpoint"})
        site.wait(state="running", received=0)
        site.control("connectors", "replay", "setpoints")
        device.take(topic="devices/all/setpoint", payload=b"no key")  # and nothing again: it was committed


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
    """As connectors.Numbers, into Kafka."""

    def __init__(self, kafka, topic):
        super().__init__(daemon=True)
        self.producer, self.topic, self.count, self.over = kafka.producer(), topic, 0, threading.Event()
        self.start()

    def run(self):
        while not self.over.wait(0.02):
            for self.count in range(self.count + 1, self.count + 21):
                self.producer.produce(self.topic, b"%d" % self.count, key=b"%d" % (self.count % TOPICS))
            self.producer.poll(0)

    def finish(self):
        self.over.set()
        self.join()
        assert self.producer.flush(DEADLINE) == 0
        return self.count


@pytest.mark.slow
def test_faults_under_load(tmp_path, kafka, request):
    for topic in ("out", "in"):
        kafka.create(topic)
    common = {"brokers": [kafka.brokers], "window": WINDOW, "properties": {"reconnect.backoff.max.ms": 500}}
    with Site(tmp_path, {**common, "name": "out", "type": "kafka", "from": ["out/#"], "topic": "out", "max_refusals": 0},
              {**common, "name": "in", "type": "kafka_consumer", "from": ["in"], "topic": "in/${key}", "group": "g"},
              limits={"max_queued_messages": 1_000_000, "max_queued_bytes": "1GiB"}) as site, \
            Collector(lambda: [site.address], "in") as near, Numbers(lambda: [site.address], "out") as going:
        coming = Records(kafka, "in")
        request.addfinalizer(coming.over.set)
        suffer({"stopped": stopped([kafka]), "cut off": cut_off(kafka.port),
                "refusing": between(lambda: kafka.alter("out", **{"max.message.bytes": "70"}), lambda: kafka.alter("out")),
                "killed": killed(kafka), "this node killed": between(lambda: site.again("kill"), lambda: None)},
               (going, lambda: [int(record.value()) for record in kafka.records("out")], WINDOW), (coming, lambda: near.got, WINDOW))
