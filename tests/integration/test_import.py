"""`skeinmqctl import`: what clients of a mosquitto may do they may do afterwards, and nothing else."""

import contextlib
import os
import shutil
import signal
import subprocess

import pytest

from admin_client import ctl
from mqtt_client import DEADLINE, Client
from secure import Certificates
from support.broker import STOP_SECONDS, accepts, free_port, program, wait_until

pytestmark = pytest.mark.asan

MOSQUITTO = shutil.which("mosquitto", path=os.environ.get("PATH", "") + ":/usr/sbin")
needs_mosquitto = pytest.mark.skipif(not MOSQUITTO or not shutil.which("mosquitto_passwd"), reason="mosquitto is not installed")

CONF = """# two listeners, passwords and rules for both
user root
persistence true
persistence_location {folder}/
log_dest file {folder}/mosquitto.log
max_queued_messages 0
allow_anonymous false
password_file {folder}/users
acl_file {folder}/acl
include_dir {folder}/conf.d
"""
LISTENERS = """listener {plain} 127.0.0.1
listener {tls} 127.0.0.1
cafile {pki}/ca.pem
certfile {pki}/server.pem
keyfile {pki}/server.key
max_connections 100
"""
ACL = """user ann
topic readwrite #

user bob
topic read plant/#
topic write plant/in
topic deny plant/secret
pattern readwrite of/%u/#
"""

# On each listener: who may log in; what bob may publish to; what he is given of what ann publishes.
LOGINS = {("ann", "secret"): True, ("ann", "wrong"): False, ("eve", "secret"): False, ("ann", None): False, (None, None): False}
PUBLISHES = {"plant/in": True, "plant/1": False, "plant/secret": False, "of/bob/1": True, "of/ann/1": False, "other": False}
TOPICS = ("plant/1", "plant/secret", "of/bob/1", "of/ann/1", "other", "plant/last")
RECEIVED = ["plant/1", "of/bob/1", "plant/last"]


class Site:
    """A mosquitto.conf and what it names."""

    def __init__(self, folder):
        self.folder, self.plain, self.tls = folder, free_port(), free_port()
        self.certificates = Certificates(folder / "pki")
        (folder / "conf.d").mkdir()
        (folder / "conf.d" / "listeners.conf").write_text(LISTENERS.format(plain=self.plain, tls=self.tls, pki=folder / "pki"))
        (folder / "acl").write_text(ACL)
        self.conf = folder / "mosquitto.conf"
        self.conf.write_text(CONF.format(folder=folder))
        for user, create in (("ann", ["-c"]), ("bob", [])):
            subprocess.run(["mosquitto_passwd", *create, "-b", str(folder / "users"), user, "secret"], check=True, capture_output=True,
                           timeout=DEADLINE)

    @contextlib.contextmanager
    def running(self, *command):
        with open(self.folder / "broker.log", "ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            for port in (self.plain, self.tls):
                wait_until(lambda: process.poll() is not None or accepts(("127.0.0.1", port)), DEADLINE, "the broker accepts clients")
            assert process.poll() is None, (self.folder / "broker.log").read_text()
            yield
            process.send_signal(signal.SIGTERM)
            assert process.wait(STOP_SECONDS) == 0
        finally:
            process.kill()
            process.wait()

    def publish(self, port, user, password, topic, encrypted):
        """mosquitto_pub: the client could log in, and the broker took the message."""
        command = ["mosquitto_pub", "-h", "localhost", "-p", str(port), "-V", "mqttv5", "-q", "1", "-t", topic, "-m", "x"]
        command += ["-u", user] if user else []
        command += ["-P", password] if password else []
        command += ["--cafile", self.certificates.ca] if encrypted else []
        done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE, check=False)
        return done.returncode == 0, done.returncode == 0 and "failed" not in done.stderr

    def received(self):
        """What bob, who subscribes to everything, is given."""
        address = ("127.0.0.1", self.plain)
        bob = Client(address, 4).handshake("b", user="bob", password="secret")
        bob.subscribe("#", qos=1)
        ann = Client(address, 4).handshake("a", user="ann", password="secret")
        for topic in TOPICS:
            ann.publish(topic, b"x", qos=1)
        topics = [bob.take().topic]
        while topics[-1] != TOPICS[-1]:
            topics.append(bob.take().topic)
        ann.close()
        bob.close()
        return topics

    def check(self):
        for port, encrypted in ((self.plain, False), (self.tls, True)):
            for (user, password), good in LOGINS.items():
                assert self.publish(port, user, password, "other", encrypted)[0] == good, (port, user, password)
            for topic, good in PUBLISHES.items():
                assert self.publish(port, "bob", "secret", topic, encrypted) == (True, good), (port, topic)
        assert not self.publish(self.tls, "ann", "secret", "other", encrypted=False)[0], "the listener speaks TLS only"
        assert self.received() == RECEIVED


@needs_mosquitto
def test_clients_of_mosquitto_may_do_the_same(tmp_path):
    site = Site(tmp_path)
    with site.running(MOSQUITTO, "-c", str(site.conf)):
        site.check()
    ours = tmp_path / "broker.yaml"
    assert "--check-config" in ctl("import", str(site.conf), "--output", str(ours))
    checked = subprocess.run([program(), "--check-config", "--config", str(ours)], capture_output=True, text=True, timeout=DEADLINE)
    assert checked.returncode == 0 and "warning" not in checked.stderr, checked
    with site.running(program(), "--config", str(ours), "--data-dir", str(tmp_path / "data"), "--admin-listen", "127.0.0.1:0"):
        site.check()


def test_files(tmp_path):
    conf, ours = tmp_path / "mosquitto.conf", tmp_path / "broker.yaml"
    assert "cannot be read: No such file" in ctl("import", str(conf), code=1)
    assert f"{tmp_path}: cannot be read: Is a directory" in ctl("import", str(tmp_path), code=1)
    conf.write_text("listener 1883 127.0.0.1\nallow_anonymous maybe\n")
    wrong = ctl("import", str(conf), "--output", str(ours), code=1)
    assert f"{conf}:2: option 'allow_anonymous': got 'maybe'; allowed: true or false" in wrong and not ours.exists()
    conf.write_text("listener 1883 127.0.0.1\nallow_anonymous true\n")
    assert "url: tcp://127.0.0.1:1883" in ctl("import", str(conf))
    ours.write_text("mine")
    assert "--force replaces it" in ctl("import", str(conf), "--output", str(ours), code=1) and ours.read_text() == "mine"
    ctl("import", str(conf), "--output", str(ours), "--force")
    assert "url: tcp://127.0.0.1:1883" in ours.read_text()
    ctl("import", str(conf), "--force", code=2)


def test_include_dir_is_read_in_mosquittos_order(tmp_path):
    folder = tmp_path / "conf.d"
    folder.mkdir()
    for name, seconds in (("b.conf", 4), ("B.conf", 3), ("a.conf", 2), ("A.conf", 1), ("z.txt", 5)):
        (folder / name).write_text(f"sys_interval {seconds}\n")
    (tmp_path / "m.conf").write_text(f"include_dir {folder}\n")
    assert "interval: 4" in ctl("import", str(tmp_path / "m.conf")), "the last one counts"
