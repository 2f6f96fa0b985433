"""What the tests of tenants share."""

import json

import mqtt_wire as wire
from admin_client import ask
from admin_document import api
from builtin_users import log_in
from mqtt_client import DEADLINE, Client
from support.broker import wait_until

QUOTA_EXCEEDED = 0x97


class Tenant:
    """A new tenant whose user `dev` is a superuser, so that nothing but the tenant confines it."""

    def __init__(self, node, name, address=None, **quotas):
        self.node, self.name, self.address, self.prefix = node, name, address or node.devices, f"tenants/{name}/"
        self.set(**quotas)
        self.password = api(node, "/api/v1/users", "POST", {"name": "dev", "tenant": name, "superuser": True}, status=201)["password"]
        self.login = self.address, f"{name}:dev", self.password

    def set(self, **fields):
        api(self.node, f"/api/v1/tenants/{self.name}", "PATCH", fields)

    def join(self, client_id="", **fields):
        return log_in(*self.login, client_id, **fields)

    def leave_queue(self, client_id, topic):
        client = self.join(client_id, lasting=True)
        client.subscribe(topic, qos=1)
        client.disconnect()

    def figure(self, name):
        return ask(self.node, f"/api/v1/tenants/{self.name}")[1][name]

    def wait_warning(self, quota):
        wait_until(lambda: f"tenant.quota_reached tenant={self.name} quota={quota}" in self.node.log(), DEADLINE, f"a warning of {quota}")


def back_end(node, client_id="", **fields):
    """A client without a tenant."""
    return Client(node.address, 5).handshake(client_id, **fields)


def gets_nothing(client):
    """For a subscriber of `#`: its own message is its next one. All that was acknowledged before would have come first."""
    client.publish("end")
    client.take(topic="end")


def burst(client, messages, retain=False):
    """Publishes (topic, payload) pairs with QoS 1, and returns the reason codes."""
    client.send(*(wire.publish(5, topic, payload, 1, client.new_id(), retain) for topic, payload in messages))
    return [client.expect(wire.PUBACK).reason for _ in messages]


def config_of(**keys):
    return json.dumps({"authentication": [{"name": "fleet", "type": "builtin"}], "authorization.allow_without_rules": True, **keys})
