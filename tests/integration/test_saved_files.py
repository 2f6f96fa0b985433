"""Each kind of file, as editors on Windows and templating tools save it, gives the result of the clean one."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import pathlib
import re
import ssl
import subprocess
import textwrap
import threading
import urllib.request

import pytest
from admin_client import ctl
from authenticators import KEY, token_of
from mqtt_client import DEADLINE
from offline_commands import check_config, passwd, tool_program
from secure import HASH, Certificates, SecureBroker, trusting
from support.broker import program, wait_until

pytestmark = pytest.mark.asan

TOKEN = "0123456789abcdef0123"

FORMS = {
    "notepad": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "powershell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "carriage returns": lambda text: text.replace("\n", "\r").encode(),
    "template": lambda text: f"\n{text}  \n\n".encode(),
    "no last line end": lambda text: text.rstrip("\n").encode(),
}
RULES = {"acl.yaml": "rules:\n  - deny: all\n    topics:\n      - door/open\n  - allow: all\n    users: [ann, bob, eve]\n",
         "acl": "pattern deny door/open\npattern readwrite #\n"}


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("pki") / "pki")


@pytest.mark.parametrize("form", FORMS)
def test_a_node_serves_with_them(tmp_path, tls, form):
    (tmp_path / "folder").mkdir()
    files = {**RULES, "users": f"ann:{HASH}\n", "folder/bob": "secret\n", "key": KEY + "\n", "token": TOKEN + "\n"}
    for name, source in zip(("tls.crt", "tls.key"), tls.files("server")):
        with open(source) as pem:
            files[name] = pem.read()
    files["skeinmq.yaml"] = (
        f"authentication:\n  - {{name: u, type: password_file, file: {tmp_path}/users}}\n"
        f"  - {{name: f, type: password_file, file: {tmp_path}/folder}}\n  - {{name: j, type: jwt, secret_file: {tmp_path}/key}}\n"
        f"authorization:\n  file: {tmp_path}/acl.yaml\nadmin:\n  token_file: {tmp_path}/token\n")
    for name, text in files.items():
        (tmp_path / ("saved.yaml" if name == "skeinmq.yaml" else name)).write_bytes(FORMS[form](text))
    listeners = {"plain": "tcp://127.0.0.1:0?authentication=u,f,j",
                 "tls": f"tls://127.0.0.1:0?authentication=u,f,j&cert_file={tmp_path}/tls.crt&key_file={tmp_path}/tls.key"
                        f"&authorization_file={tmp_path}/acl"}
    with SecureBroker(tmp_path, listeners, (tmp_path / "saved.yaml").read_bytes(), ["--admin-listen", "127.0.0.1:0"]) as broker:
        for listener, context in (("plain", None), ("tls", trusting(tls.ca))):
            for user, password in (("ann", "secret"), ("bob", "secret"), ("eve", token_of("eve"))):
                client = broker.client(listener, context=context).handshake(user, user=user, password=password)
                client.publish("door/bell", qos=1)
                client.publish("door/open", qos=1, ok=(0x87,))
                client.disconnect()
        request = urllib.request.Request(broker.running.admin_url() + "/api/v1/config", headers={"Authorization": f"Bearer {TOKEN}"})
        with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
            assert answer.status == 200
        assert "config.warning" not in broker.running.log()


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_skeinmqctl_reads_them(tmp_path, form):
    conf, users, password = tmp_path / "mosquitto.conf", tmp_path / "users", tmp_path / "password"
    conf.write_text("listener 1884 127.0.0.1\nallow_anonymous true\n")
    clean = ctl("import", str(conf))
    conf.write_bytes(FORMS[form](conf.read_text()))
    assert ctl("import", str(conf)) == clean
    users.write_bytes(FORMS[form](f"ann:{HASH}\n bob :{HASH}\neve:{HASH}\nbob:{HASH}\n"))
    ctl("passwd", "--delete", str(users), "ann")
    ctl("passwd", "--delete", str(users), "bob")
    assert re.findall(r"(\w+) ?:", users.read_text()) == ["eve"]
    password.write_bytes(FORMS[form]("secret\n"))
    ctl("passwd", "--scram", "--iterations", "4096", "--password-file", str(password), str(tmp_path / "scram"), "ann")
    salt, stored = re.search(r"4096:(.+)\$(.+):", (tmp_path / "scram").read_text()).groups()
    salted = hashlib.pbkdf2_hmac("sha256", b"secret", base64.b64decode(salt), 4096)
    assert hashlib.sha256(hmac.digest(salted, b"Client Key", hashlib.sha256)).digest() == base64.b64decode(stored)


def test_check_config_names_the_lines(tmp_path):
    (tmp_path / "users").write_text(f" ann :{HASH}\n  \nbob\neve:plain text\nann:{HASH}\n")
    (tmp_path / "acl.yaml").write_text("rules:\n  - {allow: all, anonymous: false}\n")
    (tmp_path / "key").write_text(KEY + " \n\n")
    (tmp_path / "token").write_text(TOKEN + " \n")
    (tmp_path / "b.yaml").write_text(
        "listeners: ['tcp://127.0.0.1:1883?authentication=u,j']\nauthorization.file: acl.yaml\nadmin.token_file: token\n"
        "authentication: [{name: u, type: password_file, file: users}, {name: j, type: jwt, secret_file: key}]\n")
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "-c", "b.yaml"], cwd=tmp_path, capture_output=True, text=True,
                          timeout=DEADLINE, check=True)
    assert sorted(re.findall(r"skeinmqd: (\w+: \S+):", done.stderr)) == [
        "warning: key:1", "warning: users:3", "warning: users:4", "warning: users:5"]
    assert "plain text" not in done.stderr


@pytest.mark.parametrize("quote", ["", "'", '"'])
def test_a_long_name_that_helm_has_folded_is_one_name(tmp_path, quote):
    head, tail = "CN=pump 17 of the north hall,OU=Field Devices and Gateways,O=Example Water Works", "Limited,L=Some Town,C=GB"
    (tmp_path / "users").write_text(f"{head} {tail}:{HASH}\n")
    (tmp_path / "acl.yaml").write_text(f"rules:\n- allow: all\n  users:\n  - {quote}{head}\n    {tail}{quote}\n")
    config = f"authentication: [{{name: u, type: password_file, file: {tmp_path}/users}}]\nauthorization.file: {tmp_path}/acl.yaml\n"
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=u"}, config) as broker:
        broker.client("main").handshake("pump", user=f"{head} {tail}", password="secret").publish("level", qos=1)


def test_the_syntax_of_other_tools_is_warned_of(tmp_path):
    foreign = [f'users: ["{name}"]' for name in ("!bob", "dev-.*", "^dev", "[ann bob]", "$BANNED", "%BANNED%", "$(X)", "<%= u %>")]
    foreign += ['topics: ["!door/#"]', "topics: [door/$USER/#]"]
    plain = ["topics: [$SYS/#, homie/+/$state, a/%u/%c]", "users: [ann, 'CN=a b', 'auth0|17', dev-*]"]
    (tmp_path / "acl.yaml").write_text("rules:\n" + "".join(f"- {{deny: all, {each}}}\n" for each in foreign + plain))
    said = check_config(tmp_path, "authorization.file: acl.yaml\n")
    assert re.findall(r"warning: acl.yaml:(\d+):", said) == [str(line + 2) for line in range(len(foreign))]
    (tmp_path / "acl").write_text("topic #\ntopic deny\u00a0door/#\n", encoding="utf-8")
    assert re.search("warning: acl:2: .* no-break space", check_config(tmp_path, "authorization.file: acl\n"))


def test_a_listener_that_reads_as_closed(tmp_path):
    twice = "listeners: ['tcp://127.0.0.1:1883?allow_anonymous=false&allow_anonymous=true']\n"
    assert "allow_anonymous; it is given twice" in check_config(tmp_path, twice, code=2)
    assert "restricts nothing" in check_config(tmp_path, "listeners: [{url: 'ws://127.0.0.1:8083', origins: ['']}]\n")
    assert "'listeners[0].authorization_file' is empty" in check_config(tmp_path, "listeners: ['tcp://127.0.0.1:1?authorization_file=']\n")


def test_a_star_in_a_filter_of_the_configuration(tmp_path):
    config = "topic_limits: [{filter: a/*, publish_rate: 5}]\nconnectors: [{name: h, type: http, url: 'http://127.0.0.1:1', from: [a/*]}]\n"
    assert re.findall(r"key '(\S+)' has '\*'", check_config(tmp_path, config)) == ["topic_limits[0].filter", "connectors[0].from"]


def test_a_key_set_that_is_not_json(tmp_path):
    (tmp_path / "keys.json").write_text('{"keys": [\n  {"kty": "oct"},\n]}\n')
    said = check_config(tmp_path, "authentication: [{name: j, type: jwt, jwks_file: keys.json}]", code=2)
    assert "keys.json: no JWK Set: line 3 is not JSON" in said


def test_a_field_in_the_url_and_in_the_map(tmp_path):
    url = "url: 'tcp://127.0.0.1:1883?name=a&allow_anonymous=false'"
    for fields in (f"{url}, allow_anonymous: true", f"allow_anonymous: true, {url}"):
        assert "'listeners[0].allow_anonymous' is given twice" in check_config(tmp_path, f"listeners: [{{{fields}}}]\n", code=2)
    check_config(tmp_path, f"listeners: [{{{url}, allow_anonymous: false, max_connections: 5}}]\n")


@pytest.mark.parametrize("key", ["authorization.file", "admin.token_file"])
def test_an_empty_path_that_reads_as_a_restriction(tmp_path, key):
    config = f'{key}: ""\nauthorization.allow_without_rules: true\n'
    assert f"warning: key '{key}' (file:1) is empty, so it restricts nothing" in check_config(tmp_path, config)
    assert "is empty" not in check_config(tmp_path, "shards: 1\n")


def test_an_empty_rules_file_key_does_not_open_a_node(tmp_path):
    assert re.search("error: key 'authorization.file' .* allow_without_rules", check_config(tmp_path, 'authorization.file: ""\n', code=2))
    started = subprocess.run([program(), "--listen", "tcp://127.0.0.1:0", "--set", "authorization.file="], capture_output=True, text=True,
                             timeout=DEADLINE, check=False)
    assert started.returncode == 2 and "'authorization.file'" in started.stderr
    # Neither gives a right that was not meant: the first allows nothing, and the second is what --print-config writes.
    check_config(tmp_path, 'authorization.file: ""\ndata_dir: data\nauthentication: [{name: fleet, type: builtin}]\n')
    check_config(tmp_path, subprocess.run([program(), "--print-config"], capture_output=True, text=True, check=True).stdout)


def test_an_indented_revocation_list_counts(tmp_path):
    pki = Certificates(tmp_path / "pki")
    pki.issue("device")
    crl, (cert, key) = pathlib.Path(pki.revoke()), pki.files("server")
    before = crl.read_text()
    url = f"tls://127.0.0.1:0?cert_file={cert}&key_file={key}&client_ca_file={pki.ca}&crl_file={tmp_path}/lists.pem"
    (tmp_path / "lists.pem").write_text(before)
    with SecureBroker(tmp_path, {"tls": url}, "reload.watch: false\n") as broker:
        device = broker.client("tls", context=trusting(pki.ca, pki.files("device"))).handshake("device")
        pki.revoke("device")
        (tmp_path / "lists.pem").write_text(before + textwrap.indent(crl.read_text(), "  "))
        ctl("reload", "--server", broker.running.admin_url())
        device.expect_closed(0x87)


def test_a_binary_certificate_is_named(tmp_path, tls):
    cert, key = tls.files("server")
    (tmp_path / "server.cer").write_bytes(ssl.PEM_cert_to_DER_cert(pathlib.Path(cert).read_text()))
    config = f"listeners: [{{url: 'tls://127.0.0.1:8883', cert_file: server.cer, key_file: {key}}}]\n"
    assert "server.cer: is binary (DER), not PEM; convert it with openssl x509" in check_config(tmp_path, config, code=2)


def test_a_password_from_a_pipe_on_windows(tmp_path):
    passwd(tmp_path / "users", "ann", password="\ufeffsecret\r")
    config = f"authentication: [{{name: u, type: password_file, file: {tmp_path}/users}}]\n"
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=u"}, config) as broker:
        broker.client("main").handshake("ann", user="ann", password="secret").disconnect()


@pytest.mark.parametrize(("lines", "closed"), [("listener 1884 ::0\nbind_interface lo", "tcp://127.0.0.1:1884"),
                                               ("listener 1884\nplugin /lib/my_persist_auth.so", "allow_anonymous: false")])
def test_import_opens_nothing_for_an_unusual_spelling(tmp_path, lines, closed):
    (tmp_path / "mosquitto.conf").write_text(lines + "\nallow_anonymous true\n")
    assert closed in ctl("import", str(tmp_path / "mosquitto.conf"))


def test_check_config_names_lines_of_scram_files(tmp_path, tls):
    passwd(tmp_path / "clean", "ann", "--scram", "--iterations", "4096", password="secret")
    line, (cert, key) = (tmp_path / "clean").read_text(), tls.files("server")
    (tmp_path / "scram").write_text("\ufeff" + line + line.replace("ann:", " bob :"), encoding="utf-8")
    authority = pathlib.Path(tls.ca).read_text()
    (tmp_path / "ca.pem").write_text(authority + textwrap.indent(authority, "  "))
    config = (f"listeners: [{{url: 'tls://127.0.0.1:8883', authentication: s, cert_file: {cert}, key_file: {key}, client_ca_file: ca.pem}}]"
              "\nauthentication: [{name: s, type: scram_file, file: scram}]\nauthorization.allow_without_rules: true\n")
    check_config(tmp_path, config)
    (tmp_path / "scram").write_text(line + "bob:secret\n")
    assert "scram:2: not of the form SCRAM-SHA-256" in check_config(tmp_path, config, code=2)


class Witness(http.server.ThreadingHTTPServer):
    """HTTPS for clients with a certificate. It lets everybody log in, and notes the names in the certificates."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(b'{"result": "allow"}')

        do_GET = do_POST

        def log_message(self, *_):
            pass

    def __init__(self, tls):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.context, self.seen = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=tls.ca), set()
        self.context.load_cert_chain(*tls.files("server"))
        self.context.verify_mode = ssl.CERT_REQUIRED
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request, client_address):
        with contextlib.suppress(OSError), self.context.wrap_socket(request, server_side=True) as secured:
            self.seen.add(name := secured.getpeercert()["subject"][0][0][1])
            if name not in ("bridge", "kafka"):
                super().finish_request(secured, client_address)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@pytest.mark.parametrize("form", ["powershell", "indented"])
def test_certificates_towards_servers(tmp_path, tls, form):
    """Each of them is read by another library."""
    save = FORMS.get(form, lambda text: textwrap.indent(text, "    ").encode())
    users = ("web", "hook", "bridge", "kafka", "ctl")

    def files(name):
        saved = {key: tmp_path / f"{name}.{key}" for key in ("ca_file", "cert_file", "key_file")}
        for file, source in zip(saved.values(), (tls.ca, *tls.issue(name))):
            file.write_bytes(save(pathlib.Path(source).read_text()))
        return {key: str(file) for key, file in saved.items()}
    with Witness(tls) as witness:
        address = f"127.0.0.1:{witness.server_port}"
        config = {"authentication": [{"name": "web", "type": "http", "url": f"https://{address}/", **files("web")}],
                  "authorization.allow_without_rules": True,
                  "connectors": [{"name": "hook", "type": "http", "url": f"https://{address}/", "from": ["a"], **files("hook")},
                                 {"name": "bridge", "type": "mqtt", "url": f"mqtts://{address}", "client_id": "b", "topics": ["a out 1"],
                                  **files("bridge")},
                                 {"name": "kafka", "type": "kafka", "brokers": [address], "from": ["a"], "topic": "a",
                                  "properties": {"ssl.endpoint.identification.algorithm": "none"}, **files("kafka")}]}
        with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0?authentication=web"}, json.dumps(config)) as broker:
            ca, cert, key = files("ctl").values()
            subprocess.run([tool_program(), "config", "--server", f"https://{address}", "--ca", ca, "--cert", cert, "--key", key],
                           capture_output=True, timeout=DEADLINE, check=False)
            client = broker.client("main").handshake("ann", user="ann", password="any")
            broker.wait_log("connector.running connector=hook")  # it has subscribed
            client.publish("a", qos=1)
            for user in users:
                wait_until(lambda user=user: user in witness.seen, DEADLINE, f"{user} has shown its certificate")


def test_an_empty_acl_claim_gets_a_warning(tmp_path):
    (tmp_path / "secret").write_text("0123456789abcdef" * 4)
    config = "authentication: [{name: t, type: jwt, secret_file: secret, acl_claim: ''}]\n"
    assert "acl_claim' is empty, so it restricts nothing" in check_config(tmp_path, config)
