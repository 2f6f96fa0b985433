"""The configuration of an MQTT bridge, and clients at either end of it."""

import pytest
from mqtt_client import DEADLINE, Client, sentinel_at
from support.broker import wait_until

both_versions = pytest.mark.parametrize("version", ["5", "3.1.1"])


def bridge(remote, *topics, **fields):
    return {"name": "b", "type": "mqtt", "url": remote.url, "client_id": "bridge", "topics": list(topics), **fields}


def guest(broker, *filters, qos=1, **fields):
    client = Client(broker.address, 5).handshake("", **fields)
    if filters:
        client.subscribe(*filters, qos=qos, retain_as_published=True)
    return client


def wait_retained(broker, wanted):
    sentinel_at.cache_clear()

    def now():
        return {topic: message.payload for topic, message in guest(broker).retained("state/#", skip_live=True).items()}
    try:
        wait_until(lambda: now() == wanted, DEADLINE, f"{wanted} is retained")
    except AssertionError as error:
        raise AssertionError(f"{error}; {type(broker).__name__} has {now()}") from error
