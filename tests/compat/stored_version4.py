"""As stored.py, for what came with cluster version 4. It needs the tenants and the listener of stored_version3.py."""

import hashlib

import mqtt_wire as wire
from admin_client import ask
from admin_document import api
from definitions import DEFINITIONS, PAYLOAD_FORMAT_INVALID, apply, each_kind, listed, user_properties, wait_for_catalog
from deployment import Deployment
from mqtt_client import DEADLINE, Client
from stored import PASSWORD, durable, leave, login_address, read, resume, wait_connector
from stored_version3 import call
from support.broker import wait_until

LARGE_PROPERTIES = [(wire.USER_PROPERTY, ("manifest", "m" * 20_000))]
FOREIGN_HASH = "scrypt:1024:8:1$salt$" + hashlib.scrypt(PASSWORD.encode(), salt=b"salt", n=1024, r=8, p=1).hex()
JOBS = "$share/jobs-plant/plant/jobs"
REJECTED = 0x80


def write_definitions(site: Deployment) -> None:
    wait_for_catalog(*site.nodes.values())
    apply(site.nodes["a"], each_kind("plant"), owner="git")
    apply(site.nodes["a"], {"stamps": each_kind("hall")["stamps"]})
    api(site.nodes["a"], f"{DEFINITIONS}/stamps/who-hall/pause", "POST")


def check_definitions(site: Deployment) -> None:
    wait_for_catalog(*site.nodes.values())
    for node in site.nodes.values():
        owners = [each["owner"] or "" for each in listed(node).values() if each["kind"] not in ("formats", "streams")]
        assert sorted(owners) == ["", *["git"] * 5]
    wait_connector(site, "hot-plant", state="running")
    publisher, backend = site.connect("publisher"), site.connect("backend")
    backend.subscribe("alarms/plant", "+/stamped", qos=1)
    publisher.publish("plant/checked", b"too long", 1, ok=(PAYLOAD_FORMAT_INVALID,))
    for root, stamped in (("plant", True), ("hall", False)):
        publisher.publish(f"{root}/stamped", b"", 1)
        assert ("skeinmq-client-id" in user_properties(backend.take())) == stamped
    publisher.publish("plant/telemetry", b'{"t":85}', 1)
    backend.take(topic="alarms/plant")


def dead_letters(site: Deployment) -> int | None:
    return ask(site.nodes["a"], "/api/v1/queues/jobs-plant")[1].get("dead_letters")


def write_failed_jobs(site: Deployment, publisher: Client) -> None:
    """One job is a dead letter. Another has had a failed delivery, and stays with its worker because it has QoS 2."""
    wait_until(lambda: dead_letters(site) == 0, DEADLINE, "the queue is declared")
    worker = durable(site, "welder")
    worker.subscribe(JOBS, qos=2)
    publisher.publish("plant/jobs", b"rejected", qos=1)
    worker.send(wire.ack(5, wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, REJECTED))
    wait_until(lambda: dead_letters(site) == 1, DEADLINE, "the job is a dead letter")
    publisher.publish("plant/jobs", b"failed", qos=2)
    worker.expect(wire.PUBLISH)
    worker.drop()
    wait_until(lambda: not call(site, "clients/welder")["connected"], DEADLINE, "the delivery has failed")


def check_failed_jobs(site: Deployment) -> None:
    wait_until(lambda: dead_letters(site) == 1, DEADLINE, "the dead letter is there")
    (job,) = read(resume(site, "welder"), 1)
    assert (job.payload, user_properties(job)["skeinmq-delivery"]) == (b"failed", "2")


def write_session(site: Deployment, publisher: Client) -> int:
    """A session that has used a packet id, and has a message with large properties. Returns that id."""
    display = durable(site, "display")
    display.subscribe("manifest", qos=1)
    publisher.publish("manifest", b"first", qos=1)
    (first,) = read(display, 1)
    leave(display)
    publisher.publish("manifest", b"second", qos=1, props=LARGE_PROPERTIES)
    return first.packet_id


def check_session(site: Deployment, used_packet_id: int) -> None:
    (message,) = read(resume(site, "display"), 1)
    assert (message.payload, message.props) == (b"second", LARGE_PROPERTIES)
    assert message.packet_id > used_packet_id


def write_logins(site: Deployment) -> str:
    """A user with another program's hash and a rule with a name inside a level. Returns a tenant's token."""
    call(site, "roles/device", "PUT", {"rules": [{"allow": ["all"], "topics": ["dev-%u/#"]}]})
    call(site, "user-changes", "POST", {"users": [{"name": "imported", "password_hashes": [FOREIGN_HASH], "roles": ["device"]}]})
    return call(site, "tenants/acme/tokens", "POST", {"note": "portal"})["token"]


def check_logins(site: Deployment, token: str) -> None:
    device = Client(login_address(site.nodes["a"]), 5).handshake("imported", user="imported", password=PASSWORD)
    device.publish("dev-imported/state", qos=1)
    assert call(site, "roles/device")["rules"][0]["topics"] == ["dev-%u/#"]
    api(site.nodes["a"], "/api/v1/users", "POST", {"name": "added"}, token, 201)
    assert call(site, "users/acme:added")["tenant"] == "acme"


def write_all(site: Deployment) -> dict:
    """Returns what check_all() has to know."""
    publisher = site.connect("publisher")
    write_definitions(site)
    write_failed_jobs(site, publisher)
    return {"packet_id": write_session(site, publisher), "token": write_logins(site)}


def check_all(site: Deployment, facts: dict) -> None:
    check_definitions(site)
    check_failed_jobs(site)
    check_session(site, facts["packet_id"])
    check_logins(site, facts["token"])
