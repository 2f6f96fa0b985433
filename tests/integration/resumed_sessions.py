"""Durable sessions that resume while a cluster recovers, and the messages that they must still get."""

import mqtt_wire as wire
from etcd import LASTING
from hostile import collect
from mqtt_client import DEADLINE, Client
from support.broker import wait_until

IDS = [f"device-{number}" for number in range(12)]


def connack(cluster, name, client_id):
    client = Client(cluster.nodes[name].address, 5)
    client.send(wire.connect(5, client_id, clean=False, props=LASTING))
    return client, client.receive(4 * DEADLINE)


def resume(cluster, name, client_id):
    def accepted():
        client, answer = connack(cluster, name, client_id)
        return client if answer is not None and answer.reason == 0 else client.close()
    return wait_until(accepted, 2 * DEADLINE, f"{client_id} is served")


def publish(cluster, name, payload):
    client = resume(cluster, name, "publisher")
    wait_until(lambda: client.publish("news", payload, qos=1, ok=(0, 0x97)).reason == 0, DEADLINE, "it is acknowledged")
    client.disconnect()


def expect_everywhere(cluster, name, payloads):
    for client_id in IDS:
        client = resume(cluster, name, client_id)
        assert [message.payload for message in collect(client, len(payloads))] == payloads
        client.disconnect()
