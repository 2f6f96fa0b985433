"""One of everything that a release stores: write_*() has clients leave it there, check_*() has them find it again."""

import json
import re

import mqtt_wire as wire
from admin_client import ask
from mqtt_client import DEADLINE, Client
from mqtt_wire import PUBCOMP, PUBLISH, PUBREC, PUBREL
from support.broker import wait_until

FOREVER = [(wire.SESSION_EXPIRY, 0xFFFFFFFF)]
DEVICES = range(24)  # enough for each node to have some
FEW = range(6)
PROPERTIES = [(wire.CONTENT_TYPE, "text/plain"), (wire.USER_PROPERTY, ("unit", "bar"))]
FIRMWARE = bytes(range(256)) * 2  # large enough to be stored once for several queues
RETAINED = {"state/pump": b"on", "state/valve/7": b"shut"}
BANS = [{"client_id": "stolen", "note": "reported"}, {"user_name": "former", "note": ""}, {"address": "192.0.2.0/24", "note": "scanner"}]
WILL_DELAY = 30
PASSWORD = "a password of the fixtures"


def durable(site, client_id, node="a", version=5, **fields):
    return site.connect(client_id, node, version, clean=False, props=FOREVER if version == 5 else [], **fields)


def resume(site, client_id, node="a", version=5):
    client = durable(site, client_id, node, version)
    assert client.connack.session_present or version == 3, f"{client_id} has lost its session"
    return client


def leave(client):
    client.send(wire.disconnect(client.version))
    assert client.receive() is None
    client.close()


def read(client, count):
    """So many messages, each with its whole handshake."""
    messages, open_ids = [], set()
    while len(messages) < count or open_ids:
        got = client.receive()
        assert got is not None, f"the connection ended after {[each.topic for each in messages]}"
        if got.kind == PUBREL:
            open_ids.discard(got.packet_id)
            client.finish(PUBCOMP, got.packet_id)
            continue
        assert got.kind == PUBLISH
        messages.append(got)
        if got.qos == 2:
            open_ids.add(got.packet_id)
            client.send(wire.ack(client.version, PUBREC, got.packet_id))
        else:
            client.acknowledge(got)
    return messages


def expect(client, publisher, topic, payloads):
    """The client gets these and then, by its old subscription, a new message: so nothing is missing and nothing comes twice."""
    messages = read(client, len(payloads))
    assert [each.payload for each in messages] == payloads
    publisher.publish(topic, b"new", qos=1)
    assert read(client, 1)[0].payload == b"new"
    return messages


def version_of(device):
    return (5, 4, 3)[device % 3]


def write_queues(site):
    for device in DEVICES:
        client = durable(site, f"device-{device}", site.names[device % len(site.names)], version_of(device))
        identifier = [(wire.SUBSCRIPTION_ID, 7)] if client.version == 5 else []
        client.subscribe(f"to/{device}/#", "to/all", qos=2, props=identifier)
        leave(client)
    publisher = site.connect("publisher")
    for device in DEVICES:
        publisher.publish(f"to/{device}/a", b"first", qos=1, props=PROPERTIES)
        publisher.publish(f"to/{device}/b", b"second", qos=2)
    publisher.publish("to/all", FIRMWARE, qos=1)
    leave(publisher)


def write_hints(site):
    """While the owners of some devices are down."""
    publisher = site.connect(site.served_by_a)
    for number in range(3):
        publisher.publish("to/all", b"hint %d" % number, qos=2)
    leave(publisher)
    nodes = ask(site.nodes["a"], "/api/v1/overview")[1]["nodes"]
    assert sum(each["outbox_messages"] for each in nodes if each["node"] == "a") > 0


def check_queues(site, publisher, hints):
    for device in DEVICES:
        client = resume(site, f"device-{device}", site.names[device % len(site.names)], version_of(device))
        payloads = [b"first", b"second", FIRMWARE, *(b"hint %d" % number for number in range(3 if hints else 0))]
        first, second, *_ = expect(client, publisher, f"to/{device}/c", payloads)
        assert (first.topic, first.qos, second.topic, second.qos) == (f"to/{device}/a", 1, f"to/{device}/b", 2)
        if client.version == 5:
            assert sorted(first.props) == sorted([*PROPERTIES, (wire.SUBSCRIPTION_ID, 7)])
        leave(client)


def write_groups(site):
    for number in FEW:
        client = durable(site, f"worker-{number}")
        client.subscribe(f"$share/g{number}/jobs", qos=1)
        leave(client)
    site.connect("publisher").publish("jobs", b"job", qos=1)


def check_groups(site, publisher):
    workers = [resume(site, f"worker-{number}") for number in FEW]
    publisher.publish("jobs", b"new", qos=1)
    for worker in workers:
        assert [each.payload for each in read(worker, 2)] == [b"job", b"new"]


def write_handshakes(site):
    """QoS 2 exchanges that stop at each step, in both directions."""
    publisher = site.connect("publisher")
    witness = durable(site, "witness")
    witness.subscribe("once/#", qos=2)
    leave(witness)
    packet_ids = []
    for number in FEW:
        client = durable(site, f"half-{number}")
        client.subscribe(f"half/{number}", qos=2)
        publisher.publish(f"half/{number}", b"released", qos=2)
        released = client.expect(PUBLISH).packet_id
        client.send(wire.ack(5, PUBREC, released))
        client.expect(PUBREL)
        publisher.publish(f"half/{number}", b"sent", qos=2)
        packet_ids.append([released, client.expect(PUBLISH).packet_id])
        client.send(wire.publish(5, "once/x", b"%d" % number, 2, 77))
        client.expect(PUBREC, packet_id=77)
        leave(client)
    return packet_ids


def check_handshakes(site, publisher, packet_ids):
    for number, (released, sent) in zip(FEW, packet_ids, strict=True):
        client = resume(site, f"half-{number}")
        client.expect(PUBREL, packet_id=released)
        client.expect(PUBLISH, packet_id=sent, payload=b"sent", dup=True)
        client.send(wire.publish(5, "once/x", b"%d" % number, 2, 77, dup=True))
        client.expect(PUBREC, packet_id=77)
        client.send(wire.ack(5, PUBREL, 77))
        client.expect(PUBCOMP, packet_id=77, reason=0)
    expect(resume(site, "witness"), publisher, "once/x", [b"%d" % number for number in FEW])


def write_wills(site):
    """Returns the clients that stay connected."""
    mourner = durable(site, "mourner")
    mourner.subscribe("wills/#", qos=2)
    leave(mourner)
    for number in FEW:
        will = wire.will(f"wills/delayed/{number}", b"gone", 2, props=[(wire.WILL_DELAY, WILL_DELAY)])
        client = durable(site, f"delayed-{number}", will=will)
        client.send(wire.disconnect(5, 0x04))
        assert client.receive() is None
    return [durable(site, f"alive-{number}", will=wire.will(f"wills/alive/{number}", b"gone", 2)) for number in FEW]


def check_wills(site, publisher):
    mourner = resume(site, "mourner")
    topics = [f"wills/{kind}/{number}" for kind in ("alive", "delayed") for number in FEW]
    assert sorted(each.topic for each in read(mourner, len(topics))) == topics
    expect(mourner, publisher, "wills/x", [])


def write_retained(site):
    publisher = site.connect("publisher")
    for topic, payload in (*RETAINED.items(), ("state/removed", b"x"), ("state/removed", b"")):
        publisher.publish(topic, payload, qos=1, retain=True, props=PROPERTIES)


def check_retained(site):
    for name in site.nodes:
        client = site.connect("", name)
        client.subscribe("state/#", qos=1)
        messages = read(client, len(RETAINED))
        assert {each.topic: each.payload for each in messages} == RETAINED
        assert all(each.retain and sorted(each.props) == sorted(PROPERTIES) for each in messages)
        assert len(ask(site.nodes[name], "/api/v1/retained?filter=state/%23")[1]["messages"]) == len(RETAINED)


def write_bans(site, forge):
    """forge: a client bans all of IPv6 by its will, as 43dda70 lets it."""
    for ban in BANS:
        assert ask(site.nodes["a"], "/api/v1/bans", "POST", json.dumps(ban))[0] == 201
    if forge:
        forger = site.connect("forger", will=wire.will("$skeinmq/bans/address/MjAwMDo6LzM", b"{}", 1, retain=True))
        forger.send(wire.disconnect(5, 0x04))
        assert forger.receive() is None
    for node in site.nodes.values():
        wait_until(lambda node=node: len(bans_of(node)) >= len(BANS), DEADLINE, "every node has the bans")


def bans_of(node):
    found = ask(node, "/api/v1/bans")[1]["bans"]
    return [{key: ban[key] or "" for key in ("client_id", "user_name", "address", "note") if ban[key] or key == "note"} for ban in found]


def login_address(node):
    """The listener for built-in users, see stored_version3.configure()."""
    ports = wait_until(lambda: re.findall(r"listener\.ready url=\S*127\.0\.0\.1:(\d+)", node.log())[1:], DEADLINE, "it listens")
    return "127.0.0.1", int(ports[-1])


def check_bans(site, logins=False):
    """logins: the nodes have built-in users, so a user name counts only with its password."""
    for node in site.nodes.values():
        assert sorted(bans_of(node), key=str) == sorted(BANS, key=str)
        user = {"client_id": "other", "user": "former", **({"password": PASSWORD} if logins else {})}
        for address, fields in ((node.address, {"client_id": "stolen"}), (login_address(node) if logins else node.address, user)):
            client = Client(address, 5)
            client.send(wire.connect(5, **fields))
            client.expect_refused(0x86, 0x87)  # a ban looks like wrong credentials


def configure_connector(site, url):
    connector = {"name": "crm", "type": "http", "url": url, "from": ["crm/#"]}
    (site.folder / "skeinmq.yaml").write_text(json.dumps({"connectors": [connector], "presence": {"events": True}}))
    site.arguments = ["--config", str(site.folder / "skeinmq.yaml")]


def wait_connector(site, name="crm", **wanted):
    def found():
        rows = ask(site.nodes["a"], "/api/v1/connectors")[1].get("connectors", [])
        return any(all(row[key] == value for key, value in wanted.items()) for row in rows if row["name"] == name)
    wait_until(found, DEADLINE, f"the connector {name} has {wanted}")


def write_dead_letters(site, web):
    """Two dead letters, and a message that waits for the web server."""
    wait_connector(site, state="running")
    web.answer = lambda request: 422 if b"wrong" in request.body else 200
    publisher = site.connect("publisher")
    for payload in (b"fine", b"wrong 1", b"fine", b"wrong 2", b"fine"):
        publisher.publish("crm/x", payload, qos=1)
    wait_connector(site, dead_letters=2, queued_messages=0)
    web.answer = lambda request: 503
    publisher.publish("crm/x", b"waits", qos=1)


def check_dead_letters(site, web):
    wait_connector(site, dead_letters=2, queued_messages=0)
    letters = ask(site.nodes["a"], "/api/v1/connectors/crm/dead")[1]["messages"]
    assert [(each["topic"], each["reason"]) for each in letters] == [("crm/x", "HTTP 422")] * 2
    assert ask(site.nodes["a"], "/api/v1/connectors/crm/dead/replay", "POST")[0] == 200
    wait_connector(site, dead_letters=0, queued_messages=0)
    assert [each["payload"] for each in web.taken() if each["payload"] != "fine"] == ["waits", "wrong 1", "wrong 2"]


def write_presence(site):
    """Returns the client that stays connected, and the numbers of its events."""
    watcher = durable(site, "watcher")
    watcher.subscribe("$events/clients/pump/#", qos=1)
    leave(watcher)
    live = site.connect("live")
    live.subscribe("$events/clients/pump/#", qos=1)
    leave(durable(site, "pump"))
    pump = durable(site, "pump")
    return pump, [json.loads(each.payload)["number"] for each in read(live, 3)]


def check_presence(site, numbers):
    watcher, events = resume(site, "watcher"), {}

    def wait_for_events(count):
        while len(events) < count:  # after a fault an event may come again, with its number
            event = json.loads(read(watcher, 1)[0].payload)
            events[event["number"]] = event["event"]

    wait_for_events(4)
    pump = resume(site, "pump")
    wait_for_events(5)
    assert list(events)[:3] == numbers
    assert [events[number] for number in sorted(events)] == ["connected", "disconnected", "connected", "disconnected", "connected"]
    leave(pump)


def check_all(site, facts, web):
    """`site` is whole, and `web` answers as the connector's target if the fixture has one."""
    if "presence" in facts:
        check_presence(site, facts["presence"])
    if facts.get("only_presence"):
        return
    publisher = site.connect("publisher")
    check_queues(site, publisher, facts["hints"])
    check_groups(site, publisher)
    check_handshakes(site, publisher, facts["packet_ids"])
    check_wills(site, publisher)
    check_retained(site)
    check_bans(site, logins="version3" in facts)
    if facts["connector"]:
        check_dead_letters(site, web)
