"""Nodes with something of everything that the admin API shows. All names are fixed, so that each run has the same owners and sizes."""

import contextlib
import json

import mqtt_wire as wire
from admin_client import ask, status_of
from builtin_users import OWN_TOPICS, answer_to, log_in, may_publish, may_subscribe, wait_for_users
from definitions import each_kind
from deployment import Deployment
from etcd import LASTING
from mqtt_client import DEADLINE, Client
from support.broker import free_port, wait_until

TOKENS = {name: f"{name}-0123456789abcdef0123456789abcdef" for name in ("admin", "read", "operate", "users", "tenant", "unknown")}
PASSWORD = "a password of the scene"
PROPERTIES = [(wire.CONTENT_TYPE, "text/plain"), (wire.RESPONSE_TOPIC, "replies/1"), (wire.CORRELATION_DATA, b"\x00\xff"),
              (wire.MESSAGE_EXPIRY, 3600), (wire.USER_PROPERTY, ("k", "1")), (wire.USER_PROPERTY, ("k", "2"))]
RULE = {"type": "republish", "select": "SELECT text('to') AS topic FROM messages", "publish_to": ["out/#"]}
UNSPECIFIED_ERROR = 0x80


def web_answer(messages):
    return 503 if any(message["topic"] == "orders/refused" for message in messages) else 200, {}


class Scene(Deployment):
    """Node `a`, with `b` in a fixed list, and also `c` with etcd.

    `web_url`: a server that answers as web_answer(). `logins`: the fields of an authenticator with a database.
    """

    def __init__(self, folder, kind, binary, web_url, logins=None):
        folder.mkdir()
        super().__init__(folder, kind, {"cluster.lease_seconds": 3, "cluster.copies": 2} if kind == "etcd" else {}, str(binary))
        self.names, self.web_url, self.logins = self.names[:3 if kind == "etcd" else 2], web_url, logins
        self.devices = {name: ("127.0.0.1", free_port()) for name in self.names}
        self.bridge_port = free_port()
        self.clients = contextlib.ExitStack()

    def configuration(self):
        files = {name: self.folder / f"{name}.token" for name in TOKENS}
        for name, token in TOKENS.items():
            files[name].write_text(token)
        rights = {"read": {"role": "read"}, "operate": {"role": "operate"}, "users": {"users": True}, "tenant": {"tenant": "acme"}}
        database = [{"name": "table", "type": "postgres", **self.logins}] if self.logins else []
        return {
            "admin": {"token_file": str(files["admin"]),
                      "tokens": [{"name": name, "file": str(files[name]), **rights[name]} for name in rights]},
            "reload.watch": False,
            "backup.directory": str(self.folder / "backups"),
            "authentication": [{"name": "fleet", "type": "builtin"}, *database],
            "authorization.allow_without_rules": True,
            "queue_rules": [{"client_id": "narrow", "max_queued_messages": 1}],
            "queues": [{"name": name, "from": f"{name}/#", "window": 2, "max_deliveries": 2} for name in ("jobs", "idle")],
            "targets": [{"name": "crm", "type": "http", "url": self.web_url},
                        {"name": "far", "type": "mqtt", "url": f"mqtt://127.0.0.1:{self.bridge_port}"}],
            "connectors": [{"name": "hook", "type": "http", "url": self.web_url, "from": ["orders/#"]},
                           {"name": "held", "type": "http", "url": self.web_url, "from": ["held/#"]},
                           {"name": "rule", "from": ["in/#"], **RULE}],
        }

    def begin(self):
        (self.folder / "skeinmq.yaml").write_text(json.dumps(self.configuration()))
        for name in self.names:
            devices = f"tcp://127.0.0.1:{self.devices[name][1]}?authentication=fleet&name=devices"
            self.arguments = ["--config", str(self.folder / "skeinmq.yaml"), "--listen", devices]
            self.arguments += ["--listen", f"tcp://127.0.0.1:{self.bridge_port}?name=bridges"] if name == "a" else []
            self.start(name, shards=1 if self.kind == "single" else 2)
        self.wait_whole()
        for node in self.nodes.values():
            wait_for_users(node, TOKENS["admin"])
        for name in ("hook", "held", "rule"):
            self.until(f"connectors/{name}", state="running")
        for name in ("jobs", "idle"):
            self.until(f"queues/{name}", waiting=0)
        return self

    def status(self, name):
        node = self.nodes[name]
        wait_until(lambda: "admin.ready" in node.log() or not node.running(), DEADLINE, f"{name} starts")
        return status_of(node, TOKENS["admin"])

    def change(self, method, path, body=None):
        status, answer = ask(self.nodes["a"], f"/api/v1/{path}", method, body and json.dumps(body), TOKENS["admin"])
        assert status < 300, (method, path, answer)
        return answer

    def until(self, path, condition=None, **fields):
        """Until each node's answer has these fields, and meets the condition."""
        def holds(node):
            status, answer = ask(node, f"/api/v1/{path}", token=TOKENS["admin"])
            return status == 200 and fields.items() <= answer.items() and (not condition or condition(answer))
        for node in self.nodes.values():
            wait_until(lambda: holds(node), DEADLINE, f"{path} has {fields}")

    def keep(self, client):
        return self.clients.enter_context(contextlib.closing(client))

    def join(self, client_id, at=0, version=5, **fields):
        """`at`: 0 for the first node, -1 for the last."""
        return self.keep(Client(self.nodes[self.names[at]].address, version)).handshake(client_id, **fields)

    def leave_session(self, client_id, topic_filter):
        client = self.join(client_id, -1, clean=False, props=LASTING)
        client.subscribe(topic_filter, qos=1)
        client.disconnect()

    def fill(self):
        self.source = self.join("source")
        self.add_users()
        self.add_clients()
        self.add_jobs()
        self.add_connector_messages()
        return self

    def add_users(self):
        self.change("PUT", "tenants/acme", {"note": "a customer", "max_sessions": 5, "max_users": 1000})
        self.change("PUT", "tenants/zeta", {"disabled": True})
        self.change("PUT", "roles/sensor", {"rules": OWN_TOPICS, "note": "its own topics"})
        self.change("PUT", "roles/unused", {"rules": [{"deny": ["subscribe"], "topics": ["a/+"], "literal": True}]})
        ann = self.change("POST", "users", {"name": "ann", "roles": ["sensor"], "client_id": "ann-1", "note": "first"})["password"]
        dev = self.change("POST", "users", {"name": "dev", "tenant": "acme", "superuser": True})["password"]
        self.change("POST", "users", {"name": "bob", "password": PASSWORD, "rules": OWN_TOPICS, "disabled": True})
        self.change("POST", "bans", {"address": "192.0.2.0/24", "note": "a network"})
        self.change("POST", "bans", {"client_id": "banned", "seconds": 3600})
        self.change("POST", "definition-changes?owner=git", {"document": json.dumps(each_kind("plant"))})
        self.until("connectors/hot-plant", state="running")
        self.until("queues/jobs-plant", waiting=0)
        devices = self.devices[self.names[-1]]
        user = self.keep(log_in(devices, "ann", ann, "ann-1"))
        assert not may_publish(user, "forbidden") and not may_subscribe(user, "forbidden/#")
        assert answer_to(devices, "nobody", "wrong", "intruder")
        customer = self.keep(log_in(devices, "acme:dev", dev, "pump", lasting=True))
        customer.subscribe("commands/#", qos=1)
        customer.publish("state", b"on", qos=1, retain=True)

    def add_clients(self):
        will = wire.will("wills/sensor", b"gone", 1, True)
        sensor = self.join("sensor", -1, clean=False, props=LASTING, will=will, keep_alive=600, user="guest")
        sensor.subscribe("site/+/set", qos=2, no_local=True, props=[(wire.SUBSCRIPTION_ID, 7)])
        sensor.subscribe("$share/g/site/shared", qos=1)
        self.join("old/ö #+", version=4).subscribe("site/#")
        self.join("visitor").disconnect()
        self.leave_session("sleeper", "mail/#")
        self.leave_session("narrow", "mail/#")
        self.source.publish("mail/1", b"x" * 2000, qos=1, props=PROPERTIES)
        for number in (2, 3):
            self.source.publish(f"mail/{number}", b"\xff%d" % number, qos=1)
        self.source.publish("site/1/set", b"unacknowledged", qos=1)
        sensor.expect(wire.PUBLISH)
        self.source.publish("state/1", "héllo".encode(), qos=1, retain=True, props=PROPERTIES)
        self.source.publish("state/2", b"y" * 2000, qos=2, retain=True)
        self.source.publish("state/3", b"\x00\xff", qos=1, retain=True)
        self.until("retained?filter=state/%23", lambda answer: len(answer["messages"]) == 3)

    def add_jobs(self):
        """Two dead letters, two jobs that run, and three that wait."""
        self.worker = self.join("worker", -1)
        self.worker.subscribe("$share/jobs/jobs/#", qos=1)
        for number in (1, 2):
            self.source.publish(f"jobs/{number}", b"bad", qos=1, props=PROPERTIES)
            self.worker.finish(wire.PUBACK, self.worker.receive().packet_id, UNSPECIFIED_ERROR)
            self.until("queues/jobs", dead_letters=number)
        for number in (3, 4):
            self.source.publish(f"jobs/{number}", b"runs", qos=1)
            self.worker.expect(wire.PUBLISH)
        for number in (5, 6, 7):
            self.source.publish(f"jobs/{number}", b"waits", qos=1)
        self.until("queues/jobs", waiting=3, running=2)

    def add_connector_messages(self):
        self.source.publish("orders/1", b'{"n":1}', qos=1)
        self.until("connectors/hook", sent=1, queued_messages=0)
        for number in (1, 2):
            self.source.publish(f"in/{number}", b'{"to":"elsewhere"}', qos=1)
            self.until("connectors/rule", dead_letters=number)
        self.change("POST", "connectors/held/pause")
        self.until("connectors/held", state="paused")
        for number in (1, 2):
            self.source.publish(f"held/{number}", b"waits", qos=1)
        self.until("connectors/held", queued_messages=2)

    def __exit__(self, *failure):
        self.clients.close()
        super().__exit__(*failure)
