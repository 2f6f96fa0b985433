"""Errors and --help name the cause and the remedy."""

import re
import shlex
import socket
import ssl
import struct
import subprocess

import mqtt_wire as wire
import pytest
from admin_client import ctl
from mqtt_client import DEADLINE
from secure import HASH, Certificates, SecureBroker
from support.broker import program

pytestmark = pytest.mark.asan


def commands_below(*path):
    text = ctl(*path, "--help")
    names = re.findall(r"^  ([a-z-]+)[ ,]", "".join(re.findall(r"^(?:Subcommands|Commands).*\n((?:  .*\n)+)", text, re.M)), re.M)
    if not names:
        yield path, text
    for name in names:
        yield from commands_below(*path, name)


@pytest.mark.slow
def test_each_command_has_an_example_with_options_that_it_knows():
    commands = dict(commands_below())
    assert len(commands) > 40
    for path, text in commands.items():
        options, _, examples = text.partition("Examples:")
        lines = [shlex.split(line) for line in examples.splitlines() if line.startswith("  skeinmqctl ")]
        assert lines, path
        for words in lines:
            assert tuple(words[1:1 + len(path)]) == path
            assert all(re.search(rf"^  +(\S+,)?{word}[ ,]", options, re.M) for word in words if word.startswith("--")), words
        assert not re.search(r"INT in|Needs:|Excludes:|:\{", options), path


@pytest.mark.parametrize(("typed", "said"), [
    ("client list", "unknown command 'client'; did you mean 'clients'?"),
    ("clients lsit", "skeinmqctl clients: unknown command 'lsit'; did you mean 'list'?"),
    ("clients", "a command is missing; allowed: list, problems, show, kick, delete"),
    ("clients list --ofline", "unknown option '--ofline'; did you mean '--offline'?"),
    ("reload now", "unexpected argument 'now'"),
    ("clients show", "See 'skeinmqctl clients show --help'")])
def test_a_mistyped_command_line(typed, said):
    assert said in ctl(*typed.split(), code=2)


@pytest.mark.parametrize(("typed", "said"), [
    ("--confg b.yaml", "unknown option '--confg'; did you mean '--config'?"),
    ("b.yaml", "unexpected argument 'b.yaml'; a configuration file goes behind --config")])
def test_a_mistyped_command_line_of_the_broker(typed, said):
    done = subprocess.run([program(), *typed.split()], capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert done.returncode == 2 and said in done.stderr


def test_the_flags_of_skeinmqd_have_meaning_and_default():
    text = subprocess.run([program(), "--help"], capture_output=True, text=True, check=True, timeout=DEADLINE).stdout
    assert re.search(r"--shards N +Event loop threads.*default: 0", text)
    assert "Examples:\n  skeinmqd " in text


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("words")
    cert, key = Certificates(folder / "pki").files("server")
    (folder / "users").write_text(f"ann:{HASH}\n")
    listeners = {"plain": "tcp://127.0.0.1:0?authentication=u", "tls": f"tls://127.0.0.1:0?cert_file={cert}&key_file={key}"}
    config = (f"authentication: [{{name: u, type: password_file, file: {folder}/users}}]\nauthorization.allow_without_rules: true\n"
              f"limits.max_packet_size: 1MB\nbackup.directory: {folder}/backups\n")
    with SecureBroker(folder, listeners, config, ["--admin-listen", "127.0.0.1:0"]) as running:
        yield running


def test_an_unknown_user(node):
    client = node.client("plain")
    client.send(wire.connect(5, "c", user="eve", password="secret"))
    client.expect_refused(0x86)
    node.wait_log("unknown user 'eve'")


def test_a_packet_that_is_too_large(node):
    client = node.client("plain").handshake("c", user="ann", password="secret")
    client.send(b"\x30" + wire.varint(2_000_000))
    client.expect_closed(0x95)
    node.wait_log("2000004 bytes; limits.max_packet_size is 1000000")


def test_tls_on_a_plain_port(node):
    with socket.create_connection(("127.0.0.1", node.port("plain")), DEADLINE) as plain, pytest.raises(OSError):
        ssl.create_default_context().wrap_socket(plain, server_hostname="localhost")
    node.wait_log("TLS on a plain port")


def test_a_client_that_does_not_trust_the_certificate(node):
    with socket.create_connection(("127.0.0.1", node.port("tls")), DEADLINE) as plain:
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        port = plain.getsockname()[1]
        with pytest.raises(ssl.SSLCertVerificationError):
            ssl.create_default_context().wrap_socket(plain, server_hostname="localhost")
    node.wait_log("the client does not trust this certificate")
    assert re.search(rf"peer=127\.0\.0\.1:{port} .*does not trust", node.running.log())


def test_publish_takes_what_a_client_may_publish(node):
    client = node.client("plain").handshake("reader", user="ann", password="secret")
    client.subscribe("image")
    file, server = node.folder / "image", ["--server", node.running.admin_url()]
    file.write_bytes(bytes(range(256)) * 3_000)
    ctl(*server, "publish", "image", "--file", str(file))
    assert client.take().payload == file.read_bytes()
    file.write_bytes(bytes(1_100_000))
    assert "limits.max_packet_size is 1000000" in ctl("publish", "image", "--file", str(file), *server, code=3)


def test_a_good_backup_warns_of_nothing(node):
    ctl("backup", "--server", node.running.admin_url())
    assert "WARN rocksdb" not in node.running.log()


def test_a_silent_connection_is_logged_with_the_key_that_ended_it(tmp_path):
    with SecureBroker(tmp_path, {"main": "tcp://127.0.0.1:0"}, "limits.connect_timeout_ms: 50ms\nlog.level: debug\n") as broker:
        broker.client("main").expect_gone()
        broker.wait_log("no complete CONNECT within")
        broker.running.wait_log("within limits.connect_timeout_ms")
