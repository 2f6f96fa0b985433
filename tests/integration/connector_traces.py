"""What a trace and `explain` say about a message for a connector."""

from admin_document import api
from mqtt_client import DEADLINE
from support.broker import wait_until


class Steps:
    """What a trace says about the connector's queue."""

    def __init__(self, site, **what):
        self.site = site
        self.path = "/api/v1/traces/" + api(site.running, "/api/v1/traces", "POST", {"seconds": 600, **what}, status=201)["id"]

    def all(self, topic):
        events = api(self.site.running, self.path)["events"]
        return [(event["step"], event["why"]) for event in events if event["client_id"] == "$connector/h" and event["topic"] == topic]

    def wait(self, topic, step, text):
        wait_until(lambda: any(each == step and text in why for each, why in self.all(topic)), DEADLINE, f"{step} {text} of {topic}")


def explained(site, **wanted):
    def look():
        (row,) = api(site.running, "/api/v1/explain", topic="t/a")["receivers"]
        return row if all(row.get(name) == value for name, value in wanted.items()) else None
    return wait_until(look, DEADLINE, f"explain says {wanted}")
