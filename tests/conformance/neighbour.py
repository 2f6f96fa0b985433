"""A second tenant beside the one that the suite runs as. It uses the client ids and topics of the suite's clients.

A message that crossed would fail the suite's test, or check().
"""

import contextlib

from mqtt_client import Client

PAYLOAD = b"of the neighbour"


class Neighbour:
    def __init__(self, address):
        self.address, self.twins = address, {}
        self.spy = Client(address, 5).handshake("spy of the neighbour")
        self.spy.subscribe("#", retain_handling=2)

    def mirror(self, client, client_id):
        """From now on a twin retains a message on each topic that `client` publishes to."""
        if client_id not in self.twins:
            self.twins[client_id] = Client(self.address, 5).handshake(client_id)
        publish = client.publish

        def publish_twice(topic, *arguments, **fields):
            if isinstance(topic, str) and 0 < len(topic) < 200 and not set(topic) & set("+#$\0"):
                self.twins[client_id].publish(topic, PAYLOAD, qos=1, retain=True)
                self.spy.take(topic=topic, payload=PAYLOAD)
            return publish(topic, *arguments, **fields)
        client.publish = publish_twice

    def check(self):
        """The neighbour has got nothing else, and none of its clients was taken over."""
        for client in (self.spy, *self.twins.values()):
            with contextlib.closing(client):
                client.barrier()
