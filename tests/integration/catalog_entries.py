"""Bans and presence: makes these entries of the catalog and looks for them."""

import json

import mqtt_wire as wire
from admin_client import ask
from mqtt_client import Client
from mqtt_wire import CONNACK
from offline_commands import Store

FOREVER = [(wire.SESSION_EXPIRY, 0xFFFFFFFF)]


def ban(node, client_id="pump"):
    status, answer = ask(node, "/api/v1/bans", "POST", json.dumps({"client_id": client_id}))
    assert status == 201, answer


def types_in(data_dir):
    return sorted(line["type"] for line in Store(data_dir).lines() if line["type"] != "receipt")


def come_online(node):
    client = Client(node.address, 5).handshake("device")
    Client(node.address, 5).handshake("keeper", clean=False, props=FOREVER).disconnect()
    return client


def refused(broker, client_id):
    client = Client(broker.address, 5)
    client.send(wire.connect(5, client_id))
    answer = client.expect(CONNACK)
    client.close()
    return answer.reason == 0x87
