"""What SUBSCRIBE has granted arrives, what the rules deny does not, and every client's denial reaches the log.

tests/unit/shard/clients/access_model_test.cc holds the same against random rules.
"""

import socket

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE, Client
from support.broker import wait_until

pytestmark = pytest.mark.asan

DURABLE = {"clean": False, "props": [(wire.SESSION_EXPIRY, 1000)]}


@pytest.fixture
def ruled(start_broker, tmp_path):
    def start(rules):
        (tmp_path / "acl.yaml").write_text(f"rules: {rules}\n")
        return start_broker(shards=1, settings={"authorization.file": tmp_path / "acl.yaml", "data_dir": tmp_path / "data"})
    return start


def join(broker, client_id="", **fields):
    return Client(broker.address, 5).handshake(client_id, **fields)


def test_a_literal_rule_delivers_the_queue_and_what_follows(ruled):
    broker = ruled("[{allow: subscribe, clients: [backend], topics: ['#'], literal: true}, {allow: publish, topics: ['#']}]")
    backend, sensor = join(broker, "backend", **DURABLE), join(broker)
    backend.subscribe("#", qos=1)
    backend.disconnect()
    sensor.publish("a/1", b"queued", qos=1)
    backend = join(broker, "backend", **DURABLE)
    backend.take(payload=b"queued")
    sensor.publish("a/1", b"live", qos=1)
    backend.take(payload=b"live")


def test_a_shared_subscription_that_is_wider_than_a_denied_share(ruled):
    broker = ruled("[{deny: share, topics: ['pay/#']}, {allow: all, topics: ['#']}]")
    worker, sender = join(broker), join(broker)
    worker.subscribe("$share/w/#", qos=1)
    for topic in ("pay/1", "job/1"):
        sender.publish(topic, qos=1)
    worker.take(topic="job/1")


def test_neither_strangers_nor_a_noisy_client_hide_a_denial(ruled):
    broker = ruled("[{allow: all, topics: ['ok/#']}]")
    insider, noisy = join(broker, "insider"), join(broker, "noisy")
    for _ in range(120):
        with socket.create_connection(broker.address, DEADLINE) as stranger:
            stranger.sendall(wire.pingreq())
            stranger.recv(10)
    noisy.send(*(wire.publish(5, "noise", b"", 0, 0) for _ in range(500)))
    noisy.barrier()
    insider.publish("door/open", qos=1, ok=[0x87])
    wait_until(lambda: any("access.refused" in line and "door/open" in line for line in broker.log().splitlines()), DEADLINE,
               "the denial is in the log")
