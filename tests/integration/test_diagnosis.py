"""Finding a device, and learning what is wrong with it, from any node of a cluster."""

import socket
import subprocess

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api, check
from connectors import Site
from fixed_cluster import LASTING, NAMES, Cluster
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import external_address, free_port, program, sanitized, wait_until

pytestmark = pytest.mark.release

RULES = """default: deny
rules:
  - {deny: all, topics: ['secret/#']}
  - {allow: all, topics: ['plant/#']}
  - {allow: publish, topics: ['readings/#']}
"""
QUEUE_RULES = """queue_rules:
  - {client_id: few, max_queued_messages: 1}
  - {client_id: small, max_queued_bytes: 1KiB}
  - {client_id: newest, queue_drop: oldest}
"""


class Fleet(Cluster):
    """Three nodes with passwords and access rules."""

    def start(self, name, arguments=(), **settings):
        (self.folder / "users.txt").write_text(f"ann:{HASH}\nbob:{HASH}\n")
        (self.folder / "acl.yaml").write_text(RULES)
        config = self.folder / "fleet.yaml"
        config.write_text(f"authentication: [{{name: users, type: password_file, file: {self.folder}/users.txt}}]\n"
                          f"authorization: {{file: {self.folder}/acl.yaml}}\nlimits: {{max_queued_messages: 2}}\n{QUEUE_RULES}")
        port = free_port()
        super().start(name, ["--config", str(config), "--listen", f"tcp://127.0.0.1:{port}?authentication=users"])
        self.nodes[name].address = ("127.0.0.1", port)

    def device(self, node, client_id, **fields):
        return self.join(node, client_id, user="ann", password="secret", **fields)

    def refuse(self, node, client_id, user="ann"):
        client = Client(self.nodes[node].address, 5)
        client.send(wire.connect(5, client_id, user=user, password="wrong"))
        assert client.expect(wire.CONNACK).reason >= 0x80
        client.close()

    def control(self, *arguments):
        command = [program().replace("skeinmqd", "skeinmqctl"), *arguments, "--server", self.nodes["c"].admin_url()]
        done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE, check=False)
        return done.stdout + done.stderr

    def answers(self, client_id):
        """The client's problems as each route of each node tells them."""
        for node in self.nodes.values():
            status, page = ask(node, f"/api/v1/clients/{client_id}")
            check("GET", f"/api/v1/clients/{client_id}", status, page)
            yield page["problems"]
            yield api(node, "/api/v1/events", client_id=client_id)["problems"]
            yield api(node, "/api/v1/explain", topic="plant/1", client_id=client_id)["problems"]
            yield next((row["problems"] for row in api(node, "/api/v1/problems")["clients"] if row["client_id"] == client_id), [])

    def diagnosis(self, client_id, *kinds):
        """Waits until all answers are the same, with problems of these kinds."""
        def agreed():
            first, *others = self.answers(client_id)
            return tuple(problem["kind"] for problem in first) == kinds and all(other == first for other in others) and [first]
        return wait_until(agreed, DEADLINE, f"{client_id} has the problems {kinds}")[0]


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    cluster = Fleet(tmp_path_factory.mktemp("fleet"))
    yield cluster
    for client in cluster.clients:
        client.close()
    for name in NAMES:
        cluster.kill(name)


def test_denials_of_a_relayed_client_have_their_rule(fleet):
    name = "denied"
    fleet.device("a", name, lasting=True).disconnect()
    owner = api(fleet.nodes["a"], f"/api/v1/clients/{name}")["owner"]
    device = fleet.device("b" if owner == "a" else "a", name, lasting=True)
    fleet.diagnosis(name)
    device.send(wire.subscribe(5, 9, [("secret/#", 0)]))
    device.expect_suback(codes=[0x87])
    device.publish("other/1", qos=1, ok=(0x87,))
    subscription, publish = fleet.diagnosis(name, "subscribe_denied", "publish_denied")
    assert subscription["topic"] == "secret/#" and "acl.yaml:3" in subscription["rule"]
    assert (publish["topic"], publish["rule"]) == ("other/1", "default")
    assert subscription["text"] in fleet.control("clients", "show", name).splitlines()[0]
    for command in (("clients", "problems"), ("events", "--client", name), ("explain", "secret/1", "--client", name)):
        assert subscription["text"] in fleet.control(*command)


def test_a_denial_names_the_action_that_the_rules_were_asked(fleet):
    fleet.device("a", "keeper").publish("readings/1", b"x", qos=1, retain=True, ok=(0x87,))
    fleet.device("b", "stranger").publish("other/1", qos=1, ok=(0x87,))
    assert fleet.diagnosis("keeper", "publish_denied")[0]["action"] == "retain"
    assert fleet.diagnosis("stranger", "publish_denied")[0]["action"] == "publish"


def test_a_refused_device_is_known_until_it_logs_in_on_any_node(fleet):
    fleet.refuse("a", "locked-out")
    fleet.refuse("b", "locked-out")
    [problem] = fleet.diagnosis("locked-out", "login_refused")
    assert problem["count"] == 2 and "as user ann" in problem["text"]
    assert problem["text"] in fleet.control("clients", "show", "locked-out")
    assert [row["username"] for row in api(fleet.nodes["c"], "/api/v1/problems", search="KED-o")["clients"]] == ["ann"]
    assert api(fleet.nodes["c"], "/api/v1/problems", search="locked", kind="stalled")["clients"] == []
    assert "login_refused" in api(fleet.nodes["c"], "/api/v1/problems", kind="x", status=400)["error"]
    wait_until(lambda: fleet.device("c", "locked-out").disconnect() or not next(fleet.answers("locked-out")), DEADLINE, "it is over")


def test_takeovers_and_loops_add_up_over_the_nodes(fleet):
    for node in NAMES:
        fleet.device(node, "twin")
    wait_until(lambda: fleet.diagnosis("twin", "takeover")[0]["count"] == 2, DEADLINE, "both takeovers count")
    for node in "abcab":
        fleet.device(node, "looper").drop()
    fleet.diagnosis("looper", "reconnect_loop")


def test_drops_and_protocol_errors(fleet):
    sleeper = fleet.device("a", "sleeper", lasting=True)
    sleeper.subscribe("plant/sleeper", qos=1)
    sleeper.send(wire.connect(5, "again"))
    sleeper.expect_closed(0x82)
    sender = fleet.device("b", "sender")
    for topic in ["plant/sleeper"] * 5 + ["plant/nobody"]:
        sender.publish(topic, b"x", qos=1)
    closed, dropped = fleet.diagnosis("sleeper", "closed", "dropped")
    assert "a second CONNECT" in closed["text"] and closed["action"] is None
    assert (dropped["count"], dropped["rule"]) == (3, "limits.max_queued_messages")
    nodes = api(fleet.nodes["a"], "/api/v1/overview")["nodes"]
    assert [(node["lost_total"], node["lost_by_reason"]) for node in nodes if node["lost_total"]] == [(3, {"queue_full": 3})]
    assert sum(node["no_subscriber_total"] for node in nodes) > 0


@pytest.mark.parametrize(("name", "key"), [("few", "queue_rules[].max_queued_messages"), ("small", "queue_rules[].max_queued_bytes"),
                                           ("newest", "limits.max_queued_messages")])
def test_a_drop_names_the_key_that_sets_the_bound(fleet, name, key):
    sleeper = fleet.device("a", name, lasting=True)
    sleeper.subscribe(f"plant/{name}", qos=1)
    sleeper.disconnect()
    wait_until(lambda: not api(fleet.nodes["a"], f"/api/v1/clients/{name}")["connected"], DEADLINE, "it is offline")
    sender = fleet.device("b", f"to-{name}")
    for _ in range(3):
        sender.publish(f"plant/{name}", b"x" * 600, qos=1)
    [dropped] = fleet.diagnosis(name, "dropped")
    assert dropped["rule"] == key and key in dropped["text"]
    assert f"{key}: 1 dropped so far" in fleet.control("events", "--client", name)


def test_the_reason_of_a_departure_is_said_once(fleet):
    fleet.device("a", "outlaw")
    fleet.control("bans", "add", "--client-id", "outlaw")
    wait_until(lambda: "last seen" in fleet.control("clients", "show", "outlaw"), DEADLINE, "it has no session")
    assert fleet.control("clients", "show", "outlaw").endswith(", reason banned\n")


def test_explain_says_whether_a_client_may_subscribe(fleet):
    fleet.device("a", "reader").subscribe("plant/r/+")

    def verdict(topic, **who):
        answer = api(fleet.nodes["b"], "/api/v1/explain", topic=topic, **who)
        assert answer["publisher"] is None
        return answer["subscriber"]["allowed"], answer["subscriber"]["subscribed"]

    assert verdict("plant/r/+", client_id="reader") == (True, True)
    assert verdict("$share/g/plant/#", username="bob") == (True, False)
    assert verdict("secret/1", client_id="reader", subscribe=True) == (False, False)
    assert verdict("other/#", client_id="never-seen") == (None, False)
    assert "DENIED" in fleet.control("explain", "secret/#", "--client", "reader")
    assert "no valid topic filter" in fleet.control("explain", "a/#/b", "--client", "reader")


def test_search_and_order_by_traffic(fleet):
    def found(**query):
        return [row["client_id"] for row in api(fleet.nodes["c"], "/api/v1/clients", **query)["clients"]]

    devices = []
    for number, node in enumerate(NAMES, 1):
        address = fleet.nodes[node].address
        devices.append(Client(address, 5, socket.create_connection(address, source_address=(f"127.0.9.{number}", 0))))
        devices[-1].handshake(f"x-Pump-{number}", user="bob", password="secret", props=LASTING)
        for _ in range(number):
            devices[-1].publish("plant/pump", b"x" * 100, qos=1)
    fleet.clients += devices
    pumps = ["x-Pump-1", "x-Pump-2", "x-Pump-3"]
    assert found(search="pump") == found(search="bo") == found(search="127.0.9.") == found(address="127.0.9.0/24") == pumps
    wait_until(lambda: [api(fleet.nodes["c"], f"/api/v1/clients/{name}")["messages_in"] for name in pumps] == [1, 2, 3], DEADLINE,
               "the edges have reported what they routed")
    assert found(search="pump", order="traffic", limit=2) == ["x-Pump-3", "x-Pump-2"]
    devices[0].subscribe("plant/pump")
    devices[2].publish("plant/pump", qos=1)
    devices[0].take()
    assert found(search="pump", order="messages_out") == ["x-Pump-1"]
    row = api(fleet.nodes["a"], "/api/v1/clients/x-Pump-2")
    assert (row["messages_in"], row["messages_out"], row["last_topic"]) == (2, 0, "plant/pump")
    assert row["bytes_in"] > 200 > row["bytes_out"] > 0
    devices[1].disconnect()
    assert found(address="127.0.9.2") == ["x-Pump-2"]
    api(fleet.nodes["a"], "/api/v1/clients", address="pump", status=400)


@pytest.mark.parametrize("qos", [0, 2])
def test_a_live_message_has_its_publisher_and_properties(fleet, qos):
    def watched():
        return api(fleet.nodes["a"], "/api/v1/topics", filter=f"plant/live/{qos}")["topics"]

    watched()
    fleet.device("b", f"live-{qos}", lasting=True).publish(
        f"plant/live/{qos}", qos=qos, props=[(wire.CONTENT_TYPE, "text/plain"), (wire.USER_PROPERTY, ("unit", "bar"))])
    [message] = wait_until(watched, DEADLINE, "the message is seen")[0]["messages"]
    assert message["client_id"] == f"live-{qos}"
    assert message["properties"] == {"content_type": "text/plain", "user_properties": [["unit", "bar"]]}


# Peers wait 2 s for a node. With ThreadSanitizer, it needs most of that time to list a thousand problems.
@pytest.mark.only_if(external_address() or not sanitized(b"tsan"))
def test_a_noisy_device_hides_no_other(fleet):
    fleet.refuse("a", "quiet")
    for number in range(2_400):  # more than the event logs of two shards hold
        fleet.refuse("a", f"noise-{number}", user="bob")
    fleet.diagnosis("quiet", "login_refused")
    assert api(fleet.nodes["b"], "/api/v1/problems")["truncated"]
    assert [event["kind"] for event in api(fleet.nodes["b"], "/api/v1/events", client_id="quiet")["events"]] == ["client.refused"]


def test_a_connector_is_no_client_and_shows_its_topics(tmp_path):
    with Site(tmp_path, {"name": "hook", "type": "http", "url": f"http://127.0.0.1:{free_port()}/", "from": ["plant/#"]}) as site:
        site.join("pump")
        [node] = api(site.running, "/api/v1/overview")["nodes"]
        assert node["sessions"] == node["connections"] == len(api(site.running, "/api/v1/clients")["clients"]) == 1
        assert api(site.running, "/api/v1/connectors/hook")["topics"] == ["plant/#"]
