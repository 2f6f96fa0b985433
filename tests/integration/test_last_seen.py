"""What an operator learns about a device that is offline or refused: when and where it was last seen, why it left, which user it named."""

import datetime
import socket
import struct

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from connectors import Site
from etcd import EtcdCluster
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import free_port, wait_until

pytestmark = pytest.mark.tsan

RULES = "default: deny\nrules:\n  - {allow: all, users: [ann], topics: ['plant/#']}\n"


def last_seen(broker, client_id, **wanted):
    """Waits until the client is offline with those fields, whether it has a session or not."""
    def look():
        seen = ask(broker, f"/api/v1/clients/{client_id}")[1].get("last_seen")
        return seen if seen and all(seen[name] == value for name, value in wanted.items()) else None
    return wait_until(look, DEADLINE, f"{client_id} was last seen with {wanted}")


def address_of(client):
    return "{}:{}".format(*client.socket.getsockname())


def seconds_between(first, second):
    return (datetime.datetime.fromisoformat(second) - datetime.datetime.fromisoformat(first)).total_seconds()


def test_a_durable_session_says_why_its_client_left_also_after_a_crash(tmp_path):
    with Site(tmp_path) as site:
        clients = {reason: site.join(reason, keep_alive=int(reason == "keep_alive"))
                   for reason in ("client", "closed", "kicked", "protocol_error", "node_lost", "keep_alive")}
        addresses = {reason: address_of(client) for reason, client in clients.items()}
        listener = api(site.running, "/api/v1/clients/client")["listener"]
        assert api(site.running, "/api/v1/clients/client")["last_seen"] is None
        clients["client"].disconnect()
        clients["closed"].socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a reset
        clients["closed"].close()
        site.control("clients", "kick", "kicked")
        clients["protocol_error"].send(wire.connect(5, "again"))
        before = {reason: last_seen(site.running, reason, reason=reason, address=addresses[reason], listener=listener)
                  for reason in clients if reason != "node_lost"}
        assert seconds_between(before["keep_alive"]["at"], before["keep_alive"]["disconnected_at"]) >= 1.5
        site.settle()
        site.running.kill()
        site.again("kill")
        assert {reason: last_seen(site.running, reason) for reason in before} == before
        last_seen(site.running, "node_lost", reason="node_lost", address=addresses["node_lost"])
        shown = site.control("clients", "show", "keep_alive")
        assert addresses["keep_alive"] in shown and "silent for 1.5 times the keep alive" in shown
        assert before["kicked"]["at"] in site.control("clients", "list", "--offline")
        site.join("client")
        assert api(site.running, "/api/v1/clients/client")["last_seen"] is None


def test_clients_without_a_session_are_remembered_within_a_bound(tmp_path):
    site = Site(tmp_path, limits={"max_last_seen_bytes": "4KiB"})
    site.arguments["shards"] = 1
    with site:
        client = site.join("meter", clean=True, props=[])
        address = address_of(client)
        client.drop()
        assert api(site.running, "/api/v1/clients/meter", status=404)["last_seen"]["address"] == address
        told = site.control("clients", "show", "meter", code=3)
        assert f"from {address}" in told and "reason closed" in told
        site.join("deleted").disconnect()
        site.control("clients", "delete", "deleted")
        last_seen(site.running, "deleted", reason="client")
        for number in range(40):
            site.join(f"other-{number}", clean=True, props=[]).drop()
        last_seen(site.running, "other-39")
        assert "last_seen" not in api(site.running, "/api/v1/clients/meter", status=404)


@pytest.fixture
def guarded(tmp_path):
    (tmp_path / "users.txt").write_text(f"ann:{HASH}\nbob:{HASH}\n")
    (tmp_path / "acl.yaml").write_text(RULES)
    site = Site(tmp_path, authentication=[{"name": "users", "type": "password_file", "file": str(tmp_path / "users.txt")}],
                authorization={"file": str(tmp_path / "acl.yaml")})
    port = free_port()
    site.arguments["arguments"] += ["--listen", f"tcp://127.0.0.1:{port}?authentication=users"]
    with site:
        site.running.address = ("127.0.0.1", port)  # where join() connects
        yield site


def test_events_of_one_client_and_the_user_of_a_refused_login(guarded):
    guarded.join("other", user="bob", password="secret")
    for user in ("ann", "t" * 65):
        client = Client(guarded.running.address, 5)
        guarded.clients.append(client)
        client.send(wire.connect(5, "pump", user=user, password="wrong"))
        assert client.expect(wire.CONNACK).reason >= 0x80
    guarded.join("pump", user="ann", password="secret")
    events = api(guarded.running, "/api/v1/events", client_id="pump")["events"]
    assert [(event["kind"], event["username"]) for event in events] == \
        [("client.refused", "ann"), ("client.refused", "(too long to show)"), ("client.connected", "ann")]
    assert [event["client_id"] for event in api(guarded.running, "/api/v1/events", username="bob")["events"]] == ["other"]
    shown = guarded.control("events", "--client", "pump")
    assert "ann" in shown and "other" not in shown
    wait_until(lambda: "user=ann" in guarded.running.log(), DEADLINE, "the log names the user")
    assert "t" * 65 not in guarded.running.log()


def test_explain_judges_a_publisher_by_its_user(guarded):
    guarded.join("reader", user="ann", password="secret").subscribe("plant/#", qos=1)

    def explain(**publisher):
        answer = api(guarded.running, "/api/v1/explain", topic="plant/1", **publisher)
        return answer["publisher"]["allowed"], answer["receivers"][0]["would"]

    assert explain(client_id="s1") == (None, "deliver")
    assert "DENIED" not in guarded.control("explain", "plant/1", "--client", "s1")
    assert explain(client_id="s1", username="ann") == explain(username="ann") == (True, "deliver")
    assert explain(client_id="reader", username="bob") == (False, "drop")
    assert "s1 as user bob: DENIED" in guarded.control("explain", "plant/1", "--client", "s1", "--user", "bob")
    guarded.join("s1", clean=True, props=[], user="ann", password="secret").drop()
    assert explain(client_id="s1") == (True, "deliver")
    guarded.join("s1", clean=True, props=[], user="bob", password="secret").drop()
    assert explain(client_id="s1") == (False, "drop")


@pytest.mark.long
def test_last_seen_survives_the_loss_of_a_node(tmp_path):
    cluster = EtcdCluster(tmp_path)
    clients = {}
    try:
        asked = cluster.nodes["a"]
        ids = [f"device-{number}" for number in range(18)]
        for client_id in ids:
            for kind in ("left", "stays", "transient"):
                clients[f"{client_id}-{kind}"] = cluster.join("c", f"{client_id}-{kind}", lasting=kind != "transient")
        rows = {row["client_id"]: row for row in api(asked, "/api/v1/clients")["clients"]}
        listener = f"tcp://127.0.0.1:{cluster.nodes['c'].port}"
        assert {row["owner"] for name, row in rows.items() if name.endswith("left")} == {"a", "b", "c"}
        for client_id in ids:
            clients[f"{client_id}-left"].disconnect()
        before = {client_id: last_seen(asked, f"{client_id}-left", reason="client", node="c", listener=listener) for client_id in ids}
        cluster.kill("c")
        for client_id in ids:
            last_seen(asked, f"{client_id}-left", **before[client_id])
            last_seen(asked, f"{client_id}-stays", reason="node_lost", node="c", address=rows[f"{client_id}-stays"]["address"])
            if rows[f"{client_id}-transient"]["owner"] != "c":
                last_seen(asked, f"{client_id}-transient", reason="node_lost", node="c")
    finally:
        for client in clients.values():
            client.close()
        cluster.stop()


def test_explain_knows_built_in_users(tmp_path):
    with Site(tmp_path, authentication=[{"name": "fleet", "type": "builtin"}]) as site:
        wait_until(lambda: ask(site.running, "/readyz")[0] == 200, DEADLINE, "the node is ready")
        api(site.running, "/api/v1/roles/sensor", "PUT", {"rules": [{"allow": ["publish"], "topics": ["devices/%c/#"]}]})
        api(site.running, "/api/v1/users", "POST", {"name": "pump", "roles": ["sensor"], "client_id": "p17"}, status=201)

        def publisher(topic, **more):
            answer = api(site.running, "/api/v1/explain", topic=topic, username="pump", **more)["publisher"]
            return answer["allowed"], answer["rule"] or answer["why"]

        assert publisher("devices/p17/t") == (True, "role sensor, rule 1")
        assert publisher("devices/p18/t") == (False, "no rule of the user or its roles")
        assert publisher("devices/p18/t", client_id="p18") == (False, "the user may log in only with the client id p17")
