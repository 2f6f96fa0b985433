"""A user, a right or a certificate that is taken away is gone, whatever else is wrong or waits; and the traps of access rules."""

import contextlib
import http.client
import json
import pathlib
import re
import signal
import subprocess
import urllib.request

import mqtt_wire as wire
import pytest
from authenticators import KEY, token_of
from imported_setups import connack
from mqtt_client import DEADLINE
from offline_commands import passwd, tool_program
from secure import HASH, Certificates, SecureBroker, SecureClient, trusting
from support.broker import accepts, free_port, program, wait_until
from targets import Server

pytestmark = pytest.mark.tsan

NOT_AUTHORIZED = 0x87
DURABLE = {"clean": False, "props": [(wire.SESSION_EXPIRY, 1000)]}
OPEN_RULES = "default: allow\nrules: []\n"


class Site:
    """A broker that reloads when it is asked to, with users, rules and a revocation list."""

    def __init__(self, folder):
        self.folder, self.users, self.rules = folder, folder / "users", folder / "acl.yaml"
        self.users.write_text("".join(f"{name}:{HASH}\n" for name in ("ann", "bob", "pump")))
        self.rules.write_text(OPEN_RULES)
        self.pki = Certificates(folder / "pki")
        self.pki.issue("device")
        cert, key = self.pki.files("server")
        self.broker = SecureBroker(folder, {
            "main": "tcp://127.0.0.1:0?authentication=users",
            "tls": f"tls://127.0.0.1:0?cert_file={cert}&key_file={key}&client_ca_file={self.pki.ca}&crl_file={self.pki.revoke()}",
        }, f"authentication: [{{name: users, type: password_file, file: {self.users}}}]\nauthorization.file: {self.rules}\n"
           "reload.watch: false\npresence.events: true\n")

    def configure(self, line):
        self.broker.config.write_text(self.broker.config.read_text() + line + "\n")

    def reload(self):
        """What `skeinmqctl reload` says."""
        done = subprocess.run([tool_program(), "reload", "--server", self.broker.running.admin_url()], capture_output=True, text=True,
                              timeout=DEADLINE, check=False)
        return done.stdout + done.stderr

    def api(self, path):
        with urllib.request.urlopen(f"{self.broker.running.admin_url()}/api/v1/{path}", timeout=DEADLINE) as answer:
            return answer.read().decode()

    def join(self, user, client_id="", **fields):
        return self.broker.client("main").handshake(client_id, user=user, password="secret", **fields)

    def connack(self, user, client_id="", **fields):
        client = self.broker.client("main")
        client.send(wire.connect(5, client_id, user=user, password="secret", **fields))
        got = client.expect(wire.CONNACK)
        client.close()
        return got


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    with made.broker:
        yield made


def names(file):
    return sorted(line.split(":")[0] for line in file.read_text().splitlines())


def start_passwd(*arguments):
    return subprocess.Popen([tool_program(), "passwd", *arguments], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)


def test_users_that_are_added_side_by_side_are_all_there(tmp_path):
    users = [f"dev-{number}" for number in range(8)]
    runs = [start_passwd(tmp_path / "users", user, "--scram", "--iterations", "4096") for user in users]
    for run in runs:
        run.stdin.write(b"secret\n")
        run.stdin.close()
    assert [run.wait(DEADLINE) for run in runs] == [0] * len(users)
    assert names(tmp_path / "users") == users


def test_a_user_that_is_removed_while_another_run_waits_for_its_password_stays_removed(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"stolen:{HASH}\n")
    waiting = start_passwd(users, "new")
    waiting.stdin.write(b"x" * 100_000)  # more than a pipe holds: it is reading now
    waiting.stdin.flush()
    passwd(users, "stolen", "--delete")
    waiting.communicate(b"\n", DEADLINE)
    assert waiting.returncode == 0 and names(users) == ["new"]


def test_every_line_of_a_user_is_removed(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"\ufeffann:{HASH}\nbob:{HASH}\n  ann :{HASH}\r\nann:{HASH}")
    passwd(users, "ann", "--delete")
    assert names(users) == ["bob"]


def test_a_removal_from_a_file_that_a_node_refuses_is_no_success(tmp_path):
    users = tmp_path / "users"
    users.write_text(f"ann:{HASH}\nbob:$2y$no such hash\n")
    assert "a running node keeps its old users" in passwd(users, "ann", "--delete", code=1)


@pytest.mark.slow
def test_a_removal_acts_in_a_file_above_16_mib(site):
    with site.users.open("a") as file:
        file.writelines(f"{number:0800}:{HASH}\n" for number in range(20_000))
    passwd(site.users, "bob", "--delete")
    site.reload()
    assert site.connack("bob").reason >= 0x80
    assert site.connack(f"{19_999:0800}").reason == 0


def webhook(path):
    """One that gets no message."""
    return f"connectors: [{{name: chat, type: http, url: 'http://127.0.0.1:{free_port()}/{path}', from: [nothing]}}]"


def break_certificate(site):
    (site.pki.folder / "server.key").write_text("half a key")


@pytest.mark.parametrize(("trouble", "said"), [
    (lambda site: site.configure("limits.max_packet_size: 32MiB"), "needs a restart: limits.max_packet_size"),
    (lambda site: site.configure("no.such.key: 1"), "unknown key"),
    (lambda site: site.configure(webhook("${secret:none}")), "secret"),
    (break_certificate, "server.key"),
], ids=["restart", "mistake", "connector", "certificate"])
def test_users_rules_and_revocation_lists_reload_whatever_else_does_not(site, trouble, said):
    ann, bob = site.join("ann"), site.join("bob")
    device = site.broker.client("tls", context=trusting(site.pki.ca, site.pki.files("device"))).handshake("device")
    trouble(site)
    passwd(site.users, "bob", "--delete")
    site.rules.write_text("default: allow\nrules: [{deny: all, topics: [door]}]\n")
    site.pki.revoke("device")
    assert said in site.reload()
    bob.expect_closed(NOT_AUTHORIZED)
    device.expect_closed(NOT_AUTHORIZED)
    assert site.connack("bob").reason >= 0x80
    site.join("ann").publish("door", qos=1, ok=[NOT_AUTHORIZED])
    ann.barrier()
    assert json.loads(site.api("overview"))["nodes"][0]["reload_refused"]


def test_a_mistake_in_the_rules_does_not_keep_a_user(site):
    site.rules.write_text("rules: [{allow: everything}]\n")
    passwd(site.users, "bob", "--delete")
    assert "acl.yaml:1" in site.reload()
    assert site.connack("bob").reason >= 0x80
    site.join("ann").publish("door", qos=1)


def test_a_ban_acts_while_another_key_waits_for_a_restart(site):
    site.configure("limits.max_packet_size: 37MiB\nbans: [{user_name: bob}]")
    assert "needs a restart" in site.reload()
    assert site.connack("bob").reason >= 0x80
    assert "37MiB" not in site.api("config") and "bans[0].user_name" in site.api("config")


def test_a_ban_acts_and_none_is_lifted_while_the_rules_have_a_mistake(site):
    plain = site.broker.config.read_text()
    site.configure("bans: [{user_name: pump}]")
    site.reload()
    bob = site.join("bob")
    site.rules.write_text("rules: [{allow: everything}]\n")
    site.broker.config.write_text(plain + "bans: [{user_name: bob}]\n")
    assert "acl.yaml:1" in site.reload()
    assert [site.connack(user).reason >= 0x80 for user in ("ann", "bob", "pump")] == [False, True, True]
    bob.expect_closed(0x98)
    site.rules.write_text(OPEN_RULES)
    site.reload()
    assert [site.connack(user).reason >= 0x80 for user in ("bob", "pump")] == [True, False]


@pytest.mark.parametrize("rules", [OPEN_RULES, "rules: [{allow: everything}]\n"], ids=["alone", "beside a mistake"])
def test_admin_tokens_and_anonymous_clients_are_revoked_by_a_reload(tmp_path, rules):
    port, config = free_port(), tmp_path / "b.yaml"
    token = {name: f"{name}-0123456789abcdef" for name in ("ann", "bob")}
    for name, text in {**token, "acl.yaml": OPEN_RULES}.items():
        (tmp_path / name).write_text(text)

    def configure(anonymous, *names):
        config.write_text(json.dumps({
            "listeners": [{"url": f"tcp://127.0.0.1:{port}", "allow_anonymous": anonymous}], "reload.watch": False,
            "authorization.file": str(tmp_path / "acl.yaml"),
            "admin.tokens": [{"name": name, "role": "admin", "file": str(tmp_path / name)} for name in names]}))

    def status(name):
        headers = {"Authorization": f"Bearer {token[name]}"} if name else {}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", admin, timeout=DEADLINE)) as connection:
            connection.request("GET", "/api/v1/config", headers=headers)
            return connection.getresponse().status

    configure(True, "ann", "bob")
    admin, node = free_port(), Server(tmp_path)
    node.port, node.address = port, ("127.0.0.1", port)
    node.command = [program(), "--config", str(config), "--set=data_dir=", "--shards", "1", "--admin-listen", f"127.0.0.1:{admin}"]
    with node:
        wait_until(lambda: accepts(("127.0.0.1", admin)), DEADLINE, "the admin API listens")
        assert (connack(port), status("bob")) == (0, 200)
        (tmp_path / "acl.yaml").write_text(rules)
        configure(False, "ann")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: status("bob") == 401, DEADLINE, "the token is refused")
        assert (connack(port), connack(port, user="any"), status("ann")) == (NOT_AUTHORIZED, 0x86, 200)
        configure(True)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: status("ann") == 401, DEADLINE, "the last token is refused")
        assert (connack(port), status(None)) == (NOT_AUTHORIZED, 401), "only a restart opens either"


def test_a_removed_user_holds_no_client_id(site):
    squatter = site.join("bob", "pump", **DURABLE)
    squatter.subscribe("mail", qos=1)
    squatter.disconnect()
    site.join("ann").publish("mail", b"for bob", qos=1)
    assert site.connack("pump", "pump", **DURABLE).reason == 0x85
    passwd(site.users, "bob", "--delete")
    site.reload()
    pump = site.join("pump", "pump", **DURABLE)
    assert not pump.connack.session_present
    pump.barrier()


def test_default_allow_does_not_reach_events(site):
    ann = site.join("ann")
    ann.send(wire.subscribe(5, 1, [("$events/#", 0), ("$share/g/$events/#", 0)]))
    ann.expect_suback(codes=[NOT_AUTHORIZED] * 2)
    site.broker.wait_log("'default: allow' does not reach $events")
    site.rules.write_text("default: allow\nrules: [{allow: subscribe, users: [ann], topics: ['$events/#']}]\n")
    site.reload()
    site.join("ann").subscribe("$events/#")


@pytest.mark.parametrize(("topic", "more", "warns"), [
    ("devices/%c/#", "", True),
    ("devices/%c/#", "security.user_name_is_client_id: true", False),
    ("devices/%u/%c/#", "", False),
])
def test_a_rule_that_trusts_the_client_id_is_named(tmp_path, topic, more, warns):
    (tmp_path / "users").write_text(f"ann:{HASH}\n")
    (tmp_path / "acl.yaml").write_text(f"rules:\n- {{deny: all, topics: [a/%c]}}\n- {{allow: all, topics: ['{topic}']}}\n")
    (tmp_path / "config").write_text("listeners: [{url: 'tcp://127.0.0.1:0', authentication: [u]}]\nauthorization.file: acl.yaml\n"
                                     "authentication: [{name: u, type: password_file, file: users}]\n" + more)
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", "config"], cwd=tmp_path, capture_output=True,
                          text=True, timeout=DEADLINE, check=True)
    assert ("acl.yaml:3: %c allows by the client id" in done.stderr) == warns


def test_the_path_of_a_webhook_is_shown_to_nobody(site):
    site.configure(webhook("services/T0PSECRET"))
    site.reload()
    wait_until(lambda: "http://127.0.0.1:" in site.api("connectors"), DEADLINE, "the connector is listed")
    assert "http://127.0.0.1:" in site.api("config")
    assert "T0PSECRET" not in site.api("config") + site.api("connectors") + site.broker.running.log()


def reload_by_signal(process, log):
    """Returns what the log says of it."""
    def said():
        return re.findall(r"config\.(?:reloaded|refused).*", log())
    before = len(said())
    process.send_signal(signal.SIGHUP)
    return wait_until(lambda: said()[before:], DEADLINE, "the reload is logged")[0]


class Pair:
    """Node a, whose listener is in its file, and b, which owns about half of its durable clients."""

    def __init__(self, folder, more, **fields):
        self.port, self.more, self.fields, ports = free_port(), more, fields, (free_port(), free_port())
        self.nodes = contextlib.ExitStack()
        peers = f"a=127.0.0.1:{ports[0]},b=127.0.0.1:{ports[1]}"
        for name, port in zip("ab", ports):
            (folder / name).mkdir()
            config = self.config() if name == "a" else self.config(url=fields["url"].replace("PORT", "0"))
            arguments = ["--config", str(folder / name / "config"), "--node-id", name, "--cluster-listen", f"127.0.0.1:{port}", "--peers",
                         peers, "--admin-listen", "127.0.0.1:0", "--shards", "2", "--data-dir", ""]
            (folder / name / "config").write_text(config + "reload.watch: false\n")
            node = Server(folder / name)
            node.command, node.address = [program(), *arguments], ("127.0.0.1", port)
            self.nodes.enter_context(node)
            if name == "a":
                self.a = node
        wait_until(lambda: "peer.up" in self.log() and accepts(("127.0.0.1", self.port)), DEADLINE, "the nodes are linked")

    def log(self):
        return (self.a.folder / "log").read_text()

    def config(self, **changed):
        listener = {"name": "main", **self.fields, **changed}
        listener["url"] = listener["url"].replace("PORT", str(self.port))
        return f"listeners: [{json.dumps(listener)}]\n{self.more}"

    def reload(self, **changed):
        (self.a.folder / "config").write_text(self.config(**changed) + "reload.watch: false\n")
        return reload_by_signal(self.a.process, self.log)

    def clients(self, name, context=None, **fields):
        """Transient and durable ones; some of the latter are relayed."""
        return [SecureClient(("127.0.0.1", self.port), 5, context).handshake(f"{name}{number}", **fields, **(DURABLE if number else {}))
                for number in range(8)]


def assert_only_these_go(going, staying):
    for client in going:
        client.expect_gone()
    for client in staying:
        client.barrier()


@pytest.mark.parametrize("rules", ["authorization.allow_without_rules: true", "authorization.file: RULES"], ids=["no rules", "rules"])
def test_connected_clients_go_with_what_let_them_in(tmp_path, rules):
    for name, text in {"users": f"ann:{HASH}\n", "key": KEY, "acl.yaml": OPEN_RULES}.items():
        (tmp_path / name).write_text(text)
    more = (f"authentication: [{{name: tokens, type: jwt, secret_file: {tmp_path}/key}},"
            f" {{name: users, type: password_file, file: {tmp_path}/users}}]\n{rules.replace('RULES', f'{tmp_path}/acl.yaml')}\n")
    pair = Pair(tmp_path, more, url="tcp://127.0.0.1:PORT", allow_anonymous=True, authentication=["tokens", "users"])
    with pair.nodes:
        anonymous, ann = pair.clients("anonymous"), pair.clients("ann", user="ann", password="secret")
        eve = pair.clients("eve", user="eve", password=token_of("eve"))
        assert "config.reloaded" in pair.reload()
        assert_only_these_go([], anonymous + ann + eve)
        pair.reload(allow_anonymous=False)
        assert_only_these_go(anonymous, ann + eve)
        pair.reload(allow_anonymous=False, authentication=["users"])
        assert_only_these_go(eve, ann)
        for text in ("no longer allows anonymous clients", "no longer has the client's authenticator"):
            wait_until(lambda text=text: text in pair.log(), DEADLINE, f"the log has {text}")


def test_connected_clients_go_when_their_certificates_are_no_longer_accepted(tmp_path):
    ours, theirs = Certificates(tmp_path / "ours"), Certificates(tmp_path / "theirs", "another authority")
    (tmp_path / "both.pem").write_text("".join(pathlib.Path(each.ca).read_text() for each in (ours, theirs)))
    cert, key = ours.files("server")
    pair = Pair(tmp_path, "", url="tls://127.0.0.1:PORT", allow_anonymous=True, cert_file=cert, key_file=key,
                client_ca_file=str(tmp_path / "both.pem"), client_certificates="optional")
    with pair.nodes:
        bare = pair.clients("bare", trusting(ours.ca))
        kept, lost = (pair.clients(name, trusting(ours.ca, pki.issue("device"))) for name, pki in (("kept", ours), ("lost", theirs)))
        assert "'listeners[0].client_ca_file' has become empty" in pair.reload(client_ca_file="", client_certificates="none")
        pair.reload(client_ca_file=ours.ca)
        assert_only_these_go(lost, kept + bare)
        pair.reload(client_ca_file=ours.ca, client_certificates="required")
        assert_only_these_go(bare, kept)


def test_rules_are_not_lifted_by_an_empty_text(tmp_path):
    (tmp_path / "acl.yaml").write_text("default: allow\nrules: [{deny: all, topics: [door]}]\n")
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0"}, f"authorization.file: {tmp_path}/acl.yaml\nreload.watch: false\n") as broker:
        def reload(config):
            broker.config.write_text(config + "reload.watch: false\n")
            return reload_by_signal(broker.running.process, broker.running.log)
        client = broker.client("main").handshake("")
        assert "'authorization.file' has become empty" in reload('authorization.file: ""\n')
        broker.config.write_text("")
        assert "skeinmq.yaml: has become empty" in reload_by_signal(broker.running.process, broker.running.log)
        client.publish("door", qos=1, ok=[NOT_AUTHORIZED])
        for name in ("empty.yaml", "empty.acl"):
            (tmp_path / name).touch()
            assert "config.reloaded" in reload(f"authorization.file: {tmp_path}/{name}\n")
            broker.client("main").handshake("").publish("bell", qos=1, ok=[NOT_AUTHORIZED])
        assert "config.reloaded" in reload("")
        broker.client("main").handshake("").publish("door", qos=1)
