"""As stored.py, for what came with cluster version 3: tenants, declared queues, receipts and rules."""

import json

import mqtt_wire as wire
from admin_client import ask
from builtin_users import wait_for_users
from mqtt_client import DEADLINE, Client
from stored import FEW, FOREVER, PASSWORD, durable, expect, leave, login_address, read, resume, wait_connector
from support.broker import wait_until

TENANTS = {"acme": 50, "globex": 60}  # with max_connections
JOBS = [b"job %d" % number for number in FEW]
RULE = {"name": "alarms", "type": "republish", "from": ["readings"], "publish_to": ["alarm"],
        "select": "SELECT 'alarm' AS topic, payload->>'t' AS payload FROM messages"}


def configure(site):
    """After stored.configure_connector(). A second listener is for the tenants."""
    file = site.folder / "skeinmq.yaml"
    config = json.loads(file.read_text())
    config["connectors"].append(RULE)
    file.write_text(json.dumps({**config, "queues": [{"name": "orders", "from": "orders/+"}], "receipts": [{"topics": ["commands/+"]}],
                                "authentication": [{"name": "fleet", "type": "builtin"}], "authorization.allow_without_rules": True}))
    site.arguments += ["--listen", "tcp://127.0.0.1:0?authentication=fleet&name=tenants"]


def call(site, path, method="GET", body=None):
    code, answer = ask(site.nodes["a"], "/api/v1/" + path, method, None if body is None else json.dumps(body))
    assert code < 300, answer
    return answer


def device_of(site, tenant):
    """The devices of all tenants have the same client id, user name and topics."""
    client = Client(login_address(site.nodes["a"]), 5)
    return client.handshake("meter", clean=False, props=FOREVER, user=f"{tenant}:meter", password=PASSWORD)


def write_tenants(site, publisher):
    wait_for_users(site.nodes["a"])
    for tenant, connections in TENANTS.items():
        call(site, f"tenants/{tenant}", "PATCH", {"max_connections": connections})
        call(site, "users", "POST", {"name": "meter", "tenant": tenant, "superuser": True, "password": PASSWORD})
        device = device_of(site, tenant)
        device.subscribe("inbox", qos=1)
        device.publish("owner", tenant.encode(), qos=1, retain=True)
        leave(device)
        publisher.publish(f"tenants/{tenant}/inbox", tenant.encode(), qos=1)
    call(site, "tenants/deleted", "PATCH", {})
    call(site, "tenants/deleted", "DELETE")


def check_tenants(site, publisher):
    wait_for_users(site.nodes["a"])
    assert {each["name"]: each["max_connections"] for each in call(site, "tenants")["tenants"]} == TENANTS
    for tenant in TENANTS:
        device = device_of(site, tenant)
        assert expect(device, publisher, f"tenants/{tenant}/inbox", [tenant.encode()])[0].topic == "inbox"
        device.subscribe("owner", qos=1)
        assert read(device, 1)[0].payload == tenant.encode()


def write_queue(site, publisher):
    wait_until(lambda: call(site, "routes?prefix=%24share/orders")["routes"], DEADLINE, "the queue is declared")
    for job in JOBS:
        publisher.publish("orders/new", job, qos=1)


def check_queue(site):
    worker = durable(site, "packer")
    worker.subscribe("$share/orders/orders/+", qos=1)
    assert sorted(each.payload for each in read(worker, len(JOBS))) == JOBS


def write_receipts(site, publisher):
    """One receipt waits for its reader, and one command still waits for its outcome."""
    auditor, valve = durable(site, "auditor"), durable(site, "valve")
    auditor.subscribe("$events/receipts/valve/#", qos=1)
    valve.subscribe("commands/valve", qos=1)
    leave(auditor)
    publisher.publish("commands/valve", b"open", qos=1, props=[(wire.USER_PROPERTY, ("order", "1"))])
    read(valve, 1)
    leave(valve)
    wait_until(lambda: call(site, "clients/auditor/queue")["messages"], DEADLINE, "the receipt is queued")
    publisher.publish("commands/valve", b"shut", qos=1, props=[(wire.USER_PROPERTY, ("order", "2"))])


def check_receipts(site):
    valve, auditor, receipts = resume(site, "valve"), resume(site, "auditor"), {}
    assert read(valve, 1)[0].payload == b"shut"
    while len(receipts) < 2:  # after a fault a receipt may come again, with its id
        receipt = json.loads(read(auditor, 1)[0].payload)
        receipts[receipt["id"]] = (receipt["outcome"], dict(receipt["user_properties"])["order"])
    assert sorted(receipts.values()) == [("acknowledged", "1"), ("acknowledged", "2")]


def write_rule(site, publisher):
    """A paused rule with a result, a dead letter and a message that waits."""
    siren = durable(site, "siren")
    siren.subscribe("alarm", qos=1)
    leave(siren)
    wait_connector(site, "alarms", state="running")
    for payload in (b'{"t": 81}', b"{broken"):
        publisher.publish("readings", payload, qos=1)
    wait_connector(site, "alarms", dead_letters=1, queued_messages=0)
    call(site, "connectors/alarms/pause", "POST")
    wait_connector(site, "alarms", state="paused")
    publisher.publish("readings", b'{"t": 82}', qos=1)


def check_rule(site):
    wait_connector(site, "alarms", state="paused", dead_letters=1, queued_messages=1)
    call(site, "connectors/alarms/resume", "POST")
    assert [each.payload for each in read(resume(site, "siren"), 2)] == [b"81", b"82"]


def write_all(site):
    publisher = site.connect("publisher")
    for write in (write_tenants, write_queue, write_receipts, write_rule):
        write(site, publisher)
    call(site, "users", "POST", {"name": "former", "password": PASSWORD})  # whom stored.write_bans() bans


def check_all(site):
    check_tenants(site, site.connect("publisher"))
    check_queue(site)
    check_receipts(site)
    check_rule(site)
