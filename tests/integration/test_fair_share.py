"""A subscriber that is behind is served between the publishers of one turn of the event loop."""

import pathlib
import signal

import pytest
from mqtt_client import DEADLINE, Client
from support.broker import wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.asan

WINDOW = 10
BURST = 100  # more than Outputs::kBehind


def is_stopped(broker):
    tasks = pathlib.Path(f"/proc/{broker.pid}/task").iterdir()
    return all((task / "stat").read_text().rpartition(")")[2].split()[0] == "T" for task in tasks)


@pytest.mark.parametrize("version", [4, 5], ids=["3.1.1", "5"])
def test_acknowledgements_are_read_before_the_next_publisher(start_broker, version):
    """The stopped broker finds all three in one turn, in this order: a burst, another publisher, the subscriber's PUBACKs."""
    broker = start_broker(shards=1, settings={"limits.max_inflight": WINDOW})
    subscriber, first, second = (Client(broker.address, version).handshake("") for _ in range(3))
    subscriber.subscribe("t", qos=1)
    for _ in range(WINDOW):
        first.publish("t", b"early", qos=1)
    in_flight = [subscriber.expect(wire.PUBLISH) for _ in range(WINDOW)]
    first.barrier()
    broker.process.send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: is_stopped(broker), DEADLINE, "the broker is stopped")
        first.send(*(wire.publish(version, "t", b"burst", 1, 100 + number) for number in range(BURST)))
        second.publish("t", b"next publisher")
        for message in in_flight:
            subscriber.acknowledge(message)
    finally:
        broker.process.send_signal(signal.SIGCONT)
    got = [subscriber.expect(wire.PUBLISH).payload for _ in range(WINDOW + 1)]
    assert got == [b"burst"] * WINDOW + [b"next publisher"]
