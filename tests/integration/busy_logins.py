"""The logins that tenants share: hashes, a web server, a database and a key set. One tenant storms them, and others log in."""

import base64
import contextlib
import hashlib
import os
import selectors
import ssl
import threading

import mqtt_wire as wire
from authenticators import KEY, EcKey, Server, encode, token_of
from builtin_users import BAD_PASSWORD, UNAVAILABLE, answer_to, log_in, may_publish
from databases import Postgres
from login_tables import Devices
from mqtt_client import DEADLINE, Client
from secure import Certificates, SecureClient, trusting
from support.broker import free_port
from topic_server import TopicServer

TENANTS = ("hog", "ann", "bob")
SCHEMES = ("tls", "http")  # also the names of their listeners
BUSY = 0x89
FAR_FUTURE = 4_000_000_000
WEB_QUEUE, TOPIC_QUEUE, QUESTIONS_OF_ONE = 1_000, 20_000, 64  # the broker's constants
MAX_CONNECTIONS, MAX_HANDSHAKES = 100, 50  # of the listeners "small" and "hog-small"
QUERY = ("SELECT password_hash, salt, ${tenant} AS tenant FROM devices, pg_sleep(CASE name WHEN 'slow' THEN 0.05 ELSE 0 END) "
         "WHERE name = ${username}")


def pbkdf2(iterations, password=None):
    """Without a password, none matches."""
    salt = bytes(12)
    digest = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, iterations) if password else bytes(32)
    return f"$pbkdf2$sha256${iterations}${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}"


class LoginServers(contextlib.ExitStack):
    """While `answering` is clear, the web server holds the user "slow" and the topics below slow/."""

    def __init__(self, folder):
        super().__init__()
        self.answering = threading.Event()
        self.web = self.enter_context(contextlib.closing(TopicServer()))
        self.web.logins.answer = lambda body: self.hold(body["username"] == "slow") or self.web.judge_login(body)
        self.web.topics.answer = lambda body: self.hold(body["topic"].startswith("slow/")) or self.web.judge_topic(body)
        self.callback(self.answering.set)
        self.database = Devices(self.enter_context(Postgres()), "dev", "slow")
        key = EcKey(folder, "current")
        self.tokens = [key.token(sub=f"d{number}", exp=FAR_FUTURE) for number in range(5)]
        key_set = {"keys": [key.jwk()]}
        self.keys = self.enter_context(contextlib.closing(Server(lambda _: (200, key_set))))
        self.secret_file = folder / "secret"
        self.secret_file.write_text(KEY)
        self.tls = Certificates(folder / "tls")
        self.doors = {}  # by the port of a node's listener "devices", then by the listener's name

    def hold(self, wanted):
        if wanted:
            self.answering.wait()

    def authenticators(self, **built_in):
        return [{"name": "fleet", "type": "builtin", **built_in}, self.web.authenticator(name="web", cache_allowed="1h"),
                {"name": "database", "type": "postgres", **self.database.fields(query=QUERY, timeout="60s", recheck="1s")},
                {"name": "token", "type": "jwt", "jwks_url": self.keys.url, "timeout": "60s"},
                {"name": "secret", "type": "jwt", "secret_file": str(self.secret_file)}]

    def listeners(self, port):
        """Returns the arguments for one node."""
        fields = {f"{name}-{kind}": f"tenant={name}&authentication={kind}&connection_rate_per_source=1000000"
                  for name in TENANTS for kind in ("web", "database", "token", "secret")}
        fields["small"] = f"authentication=fleet&max_connections={MAX_CONNECTIONS}"
        fields["hog-small"] = f"tenant=hog&authentication=fleet&max_handshakes={MAX_HANDSHAKES}"
        fields["tls"] = "authentication=fleet&cert_file={}&key_file={}".format(*self.tls.files("server"))
        fields["http"] = "authentication=fleet"
        doors = self.doors.setdefault(port, {name: ("127.0.0.1", free_port()) for name in fields})
        return [word for name, more in fields.items()
                for word in ("--listen", f"{name if name in SCHEMES else 'tcp'}://127.0.0.1:{doors[name][1]}?name={name}&{more}")]

    def doors_of(self, tenant):
        return self.doors[tenant.address[1]]


def log_in_every_way(tenant, servers):
    """For a quiet tenant. No cache knows these logins, except that of a token."""
    doors, new = servers.doors_of(tenant), os.urandom(8).hex()
    assert answer_to(tenant.address, f"{tenant.name}:hashed", new) == BAD_PASSWORD
    assert answer_to(tenant.address, f"{tenant.name}:hashed", "secret") == 0
    assert answer_to(doors["small"], f"{tenant.name}:dev", tenant.password) == 0
    assert answer_to(doors[f"{tenant.name}-database"], "dev", "secret") == 0
    assert answer_to(doors[f"{tenant.name}-token"], "", servers.tokens[0]) == 0
    assert answer_to(doors[f"{tenant.name}-secret"], "", token_of("dev")) == 0
    with contextlib.closing(log_in(doors[f"{tenant.name}-web"], "dev", "right", new)) as device:
        assert may_publish(device, "open")


def next_answers(clients):
    """Waits for an answer, and removes the clients that have one. Returns their reason codes, with None for a connection that has ended."""
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.socket, selectors.EVENT_READ, client)
        ready = selector.select(DEADLINE)
    assert ready, "nobody is answered"
    for key, _ in ready:
        clients.remove(key.data)
    return {getattr(key.data.receive(), "reason", None) for key, _ in ready}


class LoginStorms:
    """Deeds of the busy tenant. What they occupy stays occupied until `held` is closed. A deed returns true if it has met its bound."""

    def __init__(self, tenant, servers, held, amounts):
        self.tenant, self.servers, self.held, self.amounts = tenant, servers, held, amounts
        self.doors = servers.doors_of(tenant)
        self.deeds = [self.storm_hashes, self.storm_web_server, self.storm_database, self.storm_topics, self.name_unknown_keys,
                      self.stay_for_rechecks, self.fill_handshakes, self.fill_listener, self.churn_logins, self.churn_tls_sessions]

    def keep(self, client):
        return self.held.enter_context(contextlib.closing(client))

    def begin(self, door, user, password, source=None):
        client = self.keep(SecureClient(door, 5, source=source))
        client.send(wire.connect(5, "", user=user, password=password))
        return client

    def storm(self, door, user, count):
        """Sends wrong passwords from many addresses, until one is refused for want of room."""
        waiting = []
        for batch in (count, *[count // 4] * 12):
            waiting += [self.begin(door, user, os.urandom(8).hex(), f"127.1.0.{1 + number % 250}") for number in range(batch)]
            if next_answers(waiting) & {BUSY, UNAVAILABLE}:
                return True
        return False

    def hold_answers(self):
        self.servers.answering.clear()
        self.held.callback(self.servers.answering.set)

    def storm_hashes(self, _topic):
        return self.storm(self.tenant.address, "hog:hashed", self.amounts.login_queue * 3 // 2)

    def storm_database(self, _topic):
        return self.storm(self.doors["hog-database"], "slow", self.amounts.login_queue * 3 // 2)

    def storm_web_server(self, _topic):
        self.hold_answers()
        return self.storm(self.doors["hog-web"], "slow", WEB_QUEUE + 100)

    def storm_topics(self, topic):
        self.hold_answers()
        clients = [self.begin(self.doors["hog-web"], "dev", "right") for _ in range(TOPIC_QUEUE // QUESTIONS_OF_ONE + 10)]
        filters = [(f"slow/{topic}/{number}/".ljust(self.amounts.filter_bytes, "x"), 0) for number in range(QUESTIONS_OF_ONE)]
        for client in clients:
            client.expect(wire.CONNACK, reason=0)
            client.send(wire.subscribe(5, 1, filters))
        return BUSY in next_answers(clients)

    def name_unknown_keys(self, topic):
        _, claims, signature = self.servers.tokens[0].split(".")
        for number in range(self.amounts.entries):
            self.begin(self.doors["hog-token"], "", f"{encode({'alg': 'ES256', 'kid': f'{topic}/{number}'})}.{claims}.{signature}")

    def stay_for_rechecks(self, _topic):
        for number in range(self.amounts.entries):
            self.begin(self.doors["hog-database"], "dev" if number % 20 else "slow", "secret").receive()

    def fill_handshakes(self, _topic):
        clients = [self.keep(Client(self.doors["hog-small"], 5)) for _ in range(MAX_HANDSHAKES + 10)]
        for client in clients:
            with contextlib.suppress(OSError):
                client.send(b"\x10" + wire.varint(60_000) + bytes(59_000))
        return 0 not in next_answers(clients)

    def fill_listener(self, _topic):
        with contextlib.suppress(ConnectionError):
            for _ in range(2 * MAX_CONNECTIONS):
                if next_answers([self.begin(self.doors["small"], "hog:dev", self.tenant.password)]) != {0}:
                    break
            else:
                return False
        return True

    def churn_logins(self, topic):
        """Each has another client id and address, and a password or token that the broker remembers."""
        logins = [(self.doors["hog-web"], "dev", "right"), (self.tenant.address, "hog:quick", None)]
        logins += [(self.doors["hog-token"], "", token) for token in self.servers.tokens[1:]]
        for number in range(self.amounts.entries):
            door, user, password = logins[number % len(logins)]
            with contextlib.closing(SecureClient(door, 5, source=f"127.2.{number // 250}.{1 + number % 250}")) as client:
                client.send(wire.connect(5, f"{topic}/{number}", user=user, password=password or f"{topic}/{number}"))
                client.receive()

    def churn_tls_sessions(self, _topic):
        context = trusting(self.servers.tls.ca)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_TICKET
        for _ in range(self.amounts.entries // 5):
            SecureClient(self.doors["tls"], 5, context).handshake(user="hog:dev", password=self.tenant.password).close()
