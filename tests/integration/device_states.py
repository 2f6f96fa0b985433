"""Reads the retained states that devices and their wills publish."""

from mqtt_client import DEADLINE, Client
from support.broker import wait_until


def join(node, client_id="", version=5, **fields):
    return Client(node.address, version).handshake(client_id, **fields)


def states(node):
    """What is retained. A last message of the reader's own ends the list."""
    reader = join(node)
    reader.subscribe("state/#", "z")
    found = {}
    while (message := reader.take()).topic != "z":
        found[message.topic.removeprefix("state/")] = message.payload
    reader.close()
    return found


def expect_states(site, wanted):
    for name, node in site.nodes.items():
        wait_until(lambda node=node: states(node) == wanted, DEADLINE, f"node {name} retains {wanted}")
