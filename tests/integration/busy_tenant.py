"""A tenant who does permitted things beside two others. All share a back end, a rule, a webhook, two declared queues and logins."""

import contextlib
import http.client
import json
import os
import threading
import typing

import mqtt_wire as wire
from admin_client import ask
from admin_document import api
from builtin_users import log_in
from busy_logins import LoginStorms, log_in_every_way, pbkdf2
from heavy_user import Hog
from http_callers import Caller, basic
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from support.broker import wait_until
from tenants import QUOTA_EXCEEDED, back_end, burst

RULE = {"name": "copy", "type": "republish", "from": ["tenants/+/in"], "publish_to": ["tenants/+/out"],
        "select": "SELECT 'tenants/' || level(2) || '/out' AS topic FROM messages"}
QUEUES = [{"name": "jobs", "from": "tenants/+/job", "max_messages": 1000},
          {"name": "orders", "from": "tenants/+/order", "max_messages": 400, "when_full": "refuse"},
          {"name": "tenant.work", "from": "tenants/hog/out", "max_messages": 10, "when_full": "refuse"}]
SHARED_TOPICS = ("up", "in", "job")
MANY_RULES = [{"allow": "all", "topics": [f"site/building/floor/room/sensor/{number}/telemetry"]} for number in range(1000)]
UNSPECIFIED_ERROR = 0x80
MAX_SESSIONS, MAX_SUBSCRIPTIONS, MAX_USERS = 1_200, 8_000, 600
USERS = "/api/v1/users"


class Amounts(typing.NamedTuple):
    login_queue: int  # security.worker_queue
    entries: int  # that one deed adds to a cache or a table
    filter_bytes: int


LIGHT, HEAVY = Amounts(32, 50, 40), Amounts(1_000, 1_000, 1_000)


def add_hashed_user(tenant, name, password_hash):
    api(tenant.node, USERS, "POST", {"name": name, "tenant": tenant.name, "password_hashes": [password_hash]}, status=201)


def make_token(tenant):
    return api(tenant.node, f"/api/v1/tenants/{tenant.name}/tokens", "POST", status=201)["token"]


def webhook_to(server):
    """The server refuses the busy tenant, as for a suspended account."""
    server.answer = lambda request: 403 if b"tenants/hog/" in request.body else 200
    return {"name": "hook", "type": "http", "url": server.url, "from": ["tenants/+/hook/+"], "window": 100}


class OrderWorker(threading.Thread):
    """Rejects the busy tenant's orders. `done` has the payloads of all others."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.client, self.done = back_end(node), set()
        self.client.subscribe("$queue/orders", qos=1)
        self.start()

    def run(self):
        with contextlib.suppress(OSError, AssertionError):
            while (job := self.client.receive(3600)) is not None and job.kind == wire.PUBLISH:
                rejected = job.topic.startswith("tenants/hog/")
                self.client.finish(wire.PUBACK, job.packet_id, UNSPECIFIED_ERROR if rejected else None)
                if not rejected:
                    self.done.add(job.payload)


class BusyTenant(Hog):
    """All deeds of the heavy user, and floods of what the tenants share. A deed that returns true has met its bound."""

    def __init__(self, tenant, doors, random, servers, amounts):
        super().__init__(doors, random)
        self.tenant, self.amounts, self.token = tenant, amounts, make_token(tenant)
        self.http_port, self.http_login = servers.doors_of(tenant)["http"][1], basic("hog:dev", tenant.password)
        self.held = contextlib.ExitStack()  # what the last deed occupies, until relent()
        add_hashed_user(tenant, "hashed", pbkdf2(300_000))
        add_hashed_user(tenant, "quick", pbkdf2(2_000))
        self.deeds += LoginStorms(tenant, servers, self.held, amounts).deeds
        self.deeds += [self.flood_shared, self.flood_shared, self.flood_shared, self.publish_and_leave, self.broadcast,
                       self.fail_orders, self.be_refused_by_webhook, self.bring_rules, self.fill_sessions, self.fill_subscriptions,
                       self.add_users, self.flood_admin_api, self.flood_transient_back_end, self.outrun_the_disk, self.publish_qos2,
                       self.exceed_topic_rate, self.send_commands, self.burden_sql, self.read_everything, self.remove_retained,
                       self.be_denied, self.stick_to_members, self.flood_all_partitions, self.burden_decoder,
                       self.send_half_a_request, self.wait_for_replies, self.flood_stream, self.read_the_past,
                       self.take_all_readers, self.reply_to_many, self.post_costly_json, self.schedule_much]

    def relent(self):
        self.held.close()

    def close(self):
        self.relent()
        super().close()

    def join_until_relenting(self, client_id=""):
        client = self.join(client_id)
        self.held.callback(end_session, client)
        return client

    def log_in(self, client_id, lasting, **fields):
        client = Client(self.random.choice(self.doors), 5)
        self.open.append(client)
        props = [*(LASTING if lasting else []), *fields.pop("props", [])]
        return client.handshake(client_id, clean=not lasting, props=props, user="hog:dev", password=self.tenant.password, **fields)

    def flood_shared(self, _topic):
        size = self.random.choice([100, 15_000, 200_000])
        self.flood(self.random.choice(SHARED_TOPICS), size, total=min(2_000_000, 300 * size))

    def flood_stream(self, _topic):
        self.flood("past", 15_000, total=2_000_000)

    def add_readers(self, clients):
        """A hundred for each client, which acknowledges nothing."""
        filters = [(f"$share/$since:{1 + number}h/past", 1) for number in range(100)]
        for _ in range(clients):
            self.held.callback((reader := self.join(props=[(wire.RECEIVE_MAXIMUM, 1)])).close)
            reader.send(wire.subscribe(5, 1, filters))
            reader.expect_suback()

    def read_the_past(self, topic):
        self.flood_stream(topic)
        self.add_readers(self.amounts.entries // 50)

    def take_all_readers(self, _topic):
        self.add_readers(21)

    def publish_and_leave(self, _topic):
        for _ in range(20):
            with contextlib.closing(self.join()) as device:
                device.send(wire.publish(5, self.random.choice(SHARED_TOPICS), os.urandom(10_000), 1, 1), wire.disconnect(5))

    def broadcast(self, topic):
        for number in range(40):
            self.join(f"{topic}/{number}", lasting=True, topic=topic).close()
        self.flood(topic, 15_000, total=300_000)

    def fail_orders(self, _topic):
        self.flood("order", 100, total=60_000)

    def be_refused_by_webhook(self, _topic):
        burst(self.join(), [(f"hook/{number % 15}", b"x") for number in range(150)])

    def bring_rules(self, topic):
        for number in range(10):
            user = api(self.tenant.node, "/api/v1/users", "POST", {"name": f"{topic}/{number}", "tenant": "hog", "rules": MANY_RULES},
                       status=201)
            log_in(self.tenant.address, user["name"], user["password"], user["name"], lasting=True).close()

    def fill_sessions(self, topic):
        for number in range(2 * MAX_SESSIONS):
            client = Client(self.tenant.address, 5)
            self.held.callback(end_session, client)
            client.send(wire.connect(5, f"{topic}/{number}", user="hog:dev", password=self.tenant.password))
            if client.expect(wire.CONNACK).reason == QUOTA_EXCEEDED:
                return wait_until(self.is_weighed, DEADLINE, "others have the reserve")
        return False

    def fill_subscriptions(self, topic):
        for number in range(2 * MAX_SUBSCRIPTIONS // 500):
            client = self.join_until_relenting(f"{topic}/{number}")
            client.send(wire.subscribe(5, 1, [(f"{topic}/{each}", 0) for each in range(500)]))
            if QUOTA_EXCEEDED in client.expect_suback().codes:
                return wait_until(self.is_weighed, DEADLINE, "others have the reserve")
        return False

    def is_weighed(self):
        """Until a weighing has found the heaviest holder, a bound refuses everybody. The probes are spread over the shards."""
        with contextlib.suppress(AssertionError):
            for number in range(12):
                with contextlib.closing(back_end(self.tenant.node, f"probe{number}")) as probe:
                    probe.subscribe("nothing")
                    probe.disconnect()
            return True
        return False

    def add_users(self, topic):
        return any(ask(self.tenant.node, USERS, "POST", json.dumps({"name": f"{topic}/{number}"}), self.token)[0] == 409
                   for number in range(MAX_USERS))

    def flood_admin_api(self, _topic):
        for _ in range(100):
            request = http.client.HTTPConnection(self.tenant.node.admin_url().removeprefix("http://"), timeout=DEADLINE)
            self.held.callback(request.close)
            request.request("PATCH", f"{USERS}/quick", json.dumps({"note": os.urandom(8).hex()}), {"Authorization": f"Bearer {self.token}"})

    def flood_transient_back_end(self, _topic):
        with contextlib.closing(back_end(self.tenant.node, props=[(wire.RECEIVE_MAXIMUM, 1)])) as reader:
            reader.subscribe("tenants/+/live", qos=1)
            self.flood("live", 200_000, total=6_000_000)
            reader.expect(wire.PUBLISH)
            return reader.expect_closed() == QUOTA_EXCEEDED

    def outrun_the_disk(self, topic):
        for number in range(20):
            self.join(f"{topic}/{number}", lasting=True, topic=topic).close()
        self.join_until_relenting().send(*(wire.publish(5, topic, b"x", 1, 1 + number) for number in range(200)))

    def publish_qos2(self, topic):
        self.join(topic, lasting=True, topic=topic).close()
        source = self.join_until_relenting()
        for _ in range(self.amounts.entries // 50):
            source.send(*(wire.publish(5, topic, b"x", 2, 1 + number) for number in range(250)))
            taken = [answer.packet_id for answer in [source.expect(wire.PUBREC) for _ in range(250)] if answer.reason < 0x80]
            source.send(*(wire.ack(5, wire.PUBREL, each) for each in taken))
            for _ in taken:
                source.expect(wire.PUBCOMP)

    def exceed_topic_rate(self, _topic):
        self.join_until_relenting().send(*[wire.publish(5, "metered")] * 1_500)

    def send_commands(self, topic):
        for number in range(self.amounts.entries // 50):
            device = self.join(f"{topic}/{number}", topic="command")
            burst(self.join_until_relenting(), [("command", b"x")] * 100)
            device.close()

    def burden_sql(self, _topic):
        payload = json.dumps(list(range(3_000))).encode()
        self.join_until_relenting().send(*[wire.publish(5, "checked", payload)] * (self.amounts.entries // 50))

    def burden_decoder(self, _topic):
        many_falses = b"\x9f" + b"\xf4" * 100_000 + b"\xff"  # in CBOR; its JSON is six times as long
        self.join_until_relenting().send(*[wire.publish(5, "packed", many_falses)] * (self.amounts.entries // 50))

    def send_half_a_request(self, _topic):
        caller = self.held.enter_context(Caller(self.http_port, self.http_login))
        caller.send("half", bytes(900_000), Content_Length="1000000")

    def wait_for_replies(self, topic):
        device = self.join_until_relenting()
        device.subscribe(topic)
        for number in range(self.amounts.entries // 5):
            self.held.enter_context(Caller(self.http_port, self.http_login)).send(f"{topic}?reply={topic}/{number}&timeout=5m")
            device.expect(wire.PUBLISH)

    def reply_to_many(self, topic):
        """No caller reads its response."""
        device = self.join_until_relenting()
        device.subscribe(topic)
        for match, reply in (("id", json.dumps({"id": 0, "values": [{}] * 15_000}).encode()), ("any", bytes(2_000_000))):
            for _ in range(self.amounts.entries // 5):
                caller = self.held.enter_context(Caller(self.http_port, self.http_login))
                caller.send(f"{topic}?reply={topic}/{match}&match={match}&timeout=5m", b'{"id":1}')
                device.expect(wire.PUBLISH)
            device.publish(f"{topic}/{match}", reply, qos=1)

    def post_costly_json(self, _topic):
        for filler in (b"\n", b"[],\n", b"1,"):
            caller = self.held.enter_context(Caller(self.http_port, self.http_login))
            caller.send("/api/v5/publish/bulk", b"[" + filler * (self.amounts.entries * 1000) + b"x")

    def replace_wills(self, _topic):
        """Unlike new wills, these never fill the client memory, at which the tenant is refused."""
        self.leave_wills("hog/replaced")

    def read_everything(self, topic):
        self.stay_away(topic)
        self.held.callback(self.join(topic, lasting=True).close)
        for _ in range(10):
            self.held.callback(self.join(topic="hog/#").close)

    def remove_retained(self, topic):
        for payload in (b"x", b""):
            burst(self.join_until_relenting(), [(f"{topic}/{number}", payload) for number in range(self.amounts.entries)], retain=True)

    def schedule_much(self, topic):
        burst(self.join_until_relenting(), [(f"$delayed/1h/{topic}/{number}", b"x" * 10_000) for number in range(self.amounts.entries)])

    def be_denied(self, topic):
        for number in range(self.amounts.entries // 10):
            with contextlib.closing(self.join(f"{topic}/{number}")) as client:
                burst(client, [(f"$SYS/{each}", b"") for each in range(20)])

    def stick_to_members(self, topic):
        for _ in range(2):
            self.held.callback(self.join(topic=f"$share/sticky/{topic}").close)
        for number in range(self.amounts.entries):
            with contextlib.closing(self.join(f"{topic}/{number}")) as source:
                source.publish(topic, qos=1)

    def flood_all_partitions(self, topic, outage=lambda: None):
        """Only with an outage do its messages and wills wait for another node."""
        for number in range(30):
            self.join(f"{topic}/{number}", lasting=True, topic=topic).close()
        outage()
        for number in range(30):
            self.join(f"{topic}/will/{number}", will=wire.will(topic, bytes(1_000))).close()
        source = self.join_until_relenting()
        return any(QUOTA_EXCEEDED in burst(source, [(topic, os.urandom(20_000))]) for _ in range(100))


def end_session(client):
    """Returns when a clean session is gone, whatever its connection has left unread."""
    with contextlib.closing(client), contextlib.suppress(OSError, wire.WireError):
        client.drop()


class QuietTenant:
    """Uses all that the tenants share. Each refusal and each loss is an AssertionError."""

    def __init__(self, tenant, servers):
        self.tenant, self.servers, self.sent, self.token = tenant, servers, [], make_token(tenant)
        add_hashed_user(tenant, "hashed", pbkdf2(2_000, "secret"))
        self.results = tenant.join("results", lasting=True)
        self.results.subscribe("out", qos=1)

    def step(self):
        log_in_every_way(self.tenant, self.servers)
        api(self.tenant.node, USERS, "POST", {"name": "new"}, self.token, 201)
        api(self.tenant.node, f"{USERS}/new", "DELETE", None, self.token)
        with Caller(self.servers.doors_of(self.tenant)["http"][1], basic(f"{self.tenant.name}:dev", self.tenant.password)) as caller:
            assert caller.post("nobody").status == 202  # no subscription matches
            assert caller.post("/api/v5/publish", json.dumps({"topic": "nobody", "payload": "x" * 5000})).status == 202
        self.sent.append(os.urandom(1000))
        with contextlib.closing(self.tenant.join()) as device:
            device.subscribe("nothing")
            for topic in ("metered", "checked", "command"):
                device.publish(topic, b"[1]", qos=2)
            device.publish("packed", b"\x81\x01", qos=1)
            device.publish("state", self.sent[-1], qos=1, retain=True)
            device.publish("hook/0", str(len(self.sent)).encode(), qos=1)
            for topic in (*SHARED_TOPICS, "order"):
                device.publish(topic, self.sent[-1], qos=1)
            device.subscribe("$share/$since:latest/past", qos=1)
        self.results.take(payload=self.sent[-1])


def expect_all(node, quiet, client_id, topic_filter):
    """The back end gets all messages of the quiet tenants, each tenant's in order."""
    reader = back_end(node, client_id, clean=False, props=LASTING)
    reader.send(wire.subscribe(5, 1, [(topic_filter, 1)]))
    owed = {each.tenant.prefix: list(each.sent) for each in quiet}
    while any(owed.values()):
        if (packet := reader.receive()).kind != wire.PUBLISH:
            continue
        reader.finish(wire.PUBACK, packet.packet_id)
        if sent := owed.get(packet.topic.rsplit("/", 1)[0] + "/"):
            assert packet.payload == sent.pop(0)
