"""A rule that republishes, a subscriber to its output, and the reasons of its dead letters."""

from admin_document import api

TOPIC = "fleet/sensor-1/telemetry"


def rule(select, name="r", **fields):
    return {"name": name, "type": "republish", "from": ["in/#"], "select": select, "publish_to": ["out/+"], **fields}


def listener(site, *filters):
    client = site.guest()
    client.subscribe(*filters, qos=1)
    return client


def reasons(site):
    return [letter["reason"] for letter in api(site.running, "/api/v1/connectors/r/dead")["messages"]]
