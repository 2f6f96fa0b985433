"""A bridge to brokers that limit its rate, refuse parts of it, or leave packets unanswered."""

import time

import mqtt_wire as wire
import pytest
from bridges import bridge, guest
from connectors import Site
from mqtt_client import DEADLINE
from retained_load import publish_many
from strict_broker import CLOSE, StrictBroker, at_most
from support import metrics
from support.broker import wait_until

pytestmark = pytest.mark.asan

V3 = {"version": "3.1.1", "try_private": False}


@pytest.fixture
def remote():
    with StrictBroker() as running:
        yield running


def publish(site, topics):
    publish_many(guest(site), list(topics), retain=False)


def numbered(count, root="t"):
    return [f"{root}/{number}" for number in range(count)]


def notices(site, kind):
    return metrics.value(site.running, "skeinmq_connector_notices_total", connector="b", kind=kind)


@pytest.mark.parametrize(("try_private", "connects"), [(False, [False]), (True, [True, False])])
def test_a_broker_that_refuses_user_properties_in_connect(tmp_path, remote, try_private, connects):
    remote.refuses_user_properties = True
    with Site(tmp_path, bridge(remote, "t/# out 1", try_private=try_private)) as site:
        publish(site, ["t/1"])
        site.wait(state="running", sent=1)
        assert remote.connects == connects


def test_what_is_discarded_without_an_answer_goes_again(tmp_path, remote):
    discarded = {"t/3", "t/40"}
    remote.on_publish = lambda topic: discarded.remove(topic) if topic in discarded else 0
    with Site(tmp_path, bridge(remote, "t/# out 1", timeout="500ms", **V3)) as site:
        publish(site, numbered(45))
        site.wait(state="running", queued_messages=0, sent=45, dead_letters=0, last_error=lambda why: "but not PUBLISH" in why)
        assert set(remote.taken) == set(numbered(45))


def test_a_discarded_retained_message_does_not_replace_a_newer_one(tmp_path, remote):
    answers = iter([None])
    remote.on_publish = lambda topic: next(answers, 0)
    with Site(tmp_path, bridge(remote, "t/# out 1", timeout="2s")) as site:
        publisher = guest(site)
        for value in (b"old", b"new"):
            publisher.publish("t/state", value, qos=1, retain=True)
        site.wait(state="running", sent=2, queued_messages=0)
        assert remote.retained == {"t/state": b"new"}


def test_a_broker_that_answers_only_pingreq_is_not_running(tmp_path, remote):
    remote.on_publish = lambda topic: None
    with Site(tmp_path, bridge(remote, "t/# out 1", timeout="200ms")) as site:
        publish(site, ["t/1"])
        site.wait(state="retrying", retried=lambda count: count >= 2, queued_messages=1)
        remote.on_publish = lambda topic: 0
        site.wait(state="running", sent=1)


def test_a_missing_pubcomp_has_a_deadline_too(tmp_path, remote):
    remote.completes = False
    with Site(tmp_path, bridge(remote, "t/# out 2", timeout="200ms")) as site:
        guest(site).publish("t/1", qos=2)
        site.wait(last_error=lambda why: "but not PUBREL" in (why or ""))
        remote.completes = True
        site.wait(state="running", queued_messages=0)
        assert remote.taken == ["t/1"]


def test_it_slows_down_to_a_quota(tmp_path, remote):
    remote.on_publish = at_most(100, 0x97)
    with Site(tmp_path, bridge(remote, "t/# out 1")) as site:
        site.control("connectors", "pause", "b")
        publish(site, numbered(300))
        site.control("connectors", "resume", "b")
        site.wait(state="running", queued_messages=0, sent=300, dead_letters=0)
        assert set(remote.taken) == set(numbered(300))


@pytest.mark.long
@pytest.mark.parametrize(("beyond", "fields"), [(0x97, {}), (None, V3)])
def test_it_catches_up_under_a_rate_limit_with_default_settings(tmp_path, remote, beyond, fields):
    remote.on_publish = at_most(100, beyond)
    with Site(tmp_path, bridge(remote, "t/# out 1", **fields)) as site:
        publish(site, numbered(1_000))
        began, published = time.monotonic(), 1_000
        while site.wait()["queued_messages"] > 100 or published == 1_000:
            assert time.monotonic() - began < 3 * DEADLINE, "the backlog does not shrink"
            publish(site, numbered(30, f"t/{published}"))
            published += 30
            time.sleep(1)  # the pace of the publisher
        site.wait(sent=published, dead_letters=0, last_notice=lambda text: "max_rate" in text)
        assert len(set(remote.taken)) == published


def test_max_rate_is_kept(tmp_path, remote):
    with Site(tmp_path, bridge(remote, "t/# out 1", max_rate=100)) as site:
        began = time.monotonic()
        publish(site, numbered(150))
        site.wait(sent=150, retried=0)
        assert time.monotonic() - began > 1.4 and remote.taken == numbered(150)


@pytest.mark.parametrize(("answer", "error"), [(0x80, "is refused"), (None, "try QoS 1"), (CLOSE, "ends the connection")])
def test_one_subscription_that_fails_stops_nothing_else(tmp_path, remote, answer, error):
    remote.on_subscribe = lambda topic, qos: answer if topic == "commands/#" else qos
    with Site(tmp_path, bridge(remote, "t/# out 1", "commands/# in 2", "other in 1", timeout="300ms", **V3)) as site:
        publish(site, ["t/1"])
        site.wait(state="failing", sent=1, last_error=lambda why: "commands/#" in why and error in why)
        wait_until(lambda: remote.subscribed.get("other") == 1, DEADLINE, "the other pattern is subscribed to")


@pytest.mark.long
def test_a_refused_subscription_is_asked_for_again(tmp_path, remote):
    remote.on_subscribe = lambda topic, qos: 0x87
    with Site(tmp_path, bridge(remote, "commands/# in 1")) as site:
        site.wait(state="failing")
        remote.on_subscribe = lambda topic, qos: qos
        site.wait(state="running")
        assert remote.subscribed == {"commands/#": 1} and len(remote.connects) == 1


def test_lower_terms_and_a_lost_session_are_reported(tmp_path, remote):
    remote.connack = [(wire.MAXIMUM_QOS, 1), (wire.SESSION_EXPIRY, 3600)]
    remote.on_subscribe = lambda topic, qos: qos if qos < 2 else None
    with Site(tmp_path, bridge(remote, "t/# out 1", "commands/# in 2")) as site:
        site.wait(state="running", last_notice=lambda text: "only QoS 1 for commands/#" in (text or ""))
        assert (notices(site, "session_shortened"), notices(site, "session_lost")) == (1, 0)
        site.running.wait_log("for 3600 s only")
        site.end("stop")
        remote.has_session = False
        site.start().wait(state="running")
        assert notices(site, "session_lost") == 1 and "notice of b at " in site.control("connectors", "list")


@pytest.mark.parametrize("bad", [25, 250])
def test_a_device_that_the_remote_broker_refuses_holds_up_no_other(tmp_path, remote, bad):
    remote.on_publish = lambda topic: 0x87 if topic == "t/bad" else 0
    with Site(tmp_path, bridge(remote, "t/# out 2", window=100)) as site:
        publisher = guest(site)
        for topic in ["t/bad"] * bad + numbered(10):
            publisher.publish(topic, qos=2 if bad < 100 else 1)
        site.wait(state="running", sent=10, dead_letters=bad, queued_messages=0)
        assert remote.taken == numbered(10) and len(remote.connects) == 1


def test_a_remote_broker_that_refuses_every_device_makes_messages_wait(tmp_path, remote):
    refused = []
    remote.on_publish = lambda topic: refused.append(topic) or 0x87
    with Site(tmp_path, bridge(remote, "t/# out 1", max_refusals=3)) as site:
        publish(site, numbered(30))
        site.wait(state="failing", dead_letters=3, queued_messages=27)
        wait_until(lambda: "t/29" in refused, DEADLINE, "each was tried")
        remote.on_publish = lambda topic: 0
        publish(site, ["t/30"])
        site.wait(state="running", dead_letters=3, queued_messages=0)
        assert remote.taken == numbered(31)[3:]


@pytest.mark.nightly
@pytest.mark.parametrize(("refusal", "qos"), [(CLOSE, 1), (CLOSE, 2), (None, 1)])
def test_a_topic_that_is_refused_without_a_word_holds_up_no_other(tmp_path, remote, refusal, qos):
    remote.on_publish = lambda topic: refusal if topic == "t/bad" else 0
    with Site(tmp_path, bridge(remote, "t/# out 2", timeout="500ms", **V3)) as site:
        publisher = guest(site)
        for topic in ["t/bad"] * 4 + numbered(10):
            publisher.publish(topic, qos=qos)
        site.wait(sent=lambda count: count >= 10)

        def found_at_fault():
            publisher.publish("t/0", qos=qos)  # the evidence: a message that passes after the topic was set aside
            time.sleep(0.2)
            return site.wait()["dead_letters"] == 4
        wait_until(found_at_fault, 2 * DEADLINE, "they are dead letters")
        site.wait(state="running", queued_messages=0)
        assert set(remote.taken) == set(numbered(10))


def test_a_broker_that_closes_for_every_topic_gets_all_when_it_recovers(tmp_path, remote):
    """It recovers at the worst moment: when the bridge has set t/0 aside and tries the next topic."""
    tried = set()
    remote.on_publish = lambda topic: tried.add(topic) or (0 if "t/1" in tried else CLOSE)
    with Site(tmp_path, bridge(remote, "t/# out 1", **V3)) as site:
        publish(site, numbered(5))
        site.wait(state="running", sent=5, dead_letters=0, queued_messages=0)


def test_a_refusal_of_the_topic_that_is_tried_instead_loses_no_message(tmp_path, remote):
    answers = {"t/0": iter([CLOSE] * 4), "t/1": iter([0x97])}
    remote.on_publish = lambda topic: next(answers.get(topic, iter(())), 0)
    with Site(tmp_path, bridge(remote, "t/# out 2")) as site:
        publish(site, numbered(5))
        site.wait(state="running", sent=5, dead_letters=0, queued_messages=0)


def test_what_waits_shows_in_the_queues_and_qos_0_is_not_discarded_quietly(tmp_path, remote):
    connector = bridge(remote, "t/# out 1", queue_qos0=False)
    with Site(tmp_path, connector) as site:
        site.wait(state="running")
        site.control("connectors", "pause", "b")
        publisher = guest(site)
        for qos in (0, 0, 0, 1):
            publisher.publish("t/1", qos=qos)
        metrics.wait_value(site.running, "skeinmq_queued_messages", 1, DEADLINE)
        site.reconfigure({**connector, "max_rate": 5})
        wait_until(lambda: "connector.qos0_discarded connector=b messages=3" in site.running.log(), DEADLINE, "the loss is logged")


def test_a_message_that_the_remote_broker_is_not_willing_to_take_stops_no_other(tmp_path, remote):
    remote.on_publish = lambda topic: 0x83 if topic == "t/1" else 0
    with Site(tmp_path, bridge(remote, "t/# out 1")) as site:
        publish(site, numbered(5))
        site.wait(state="running", queued_messages=0, sent=4, dead_letters=1)
