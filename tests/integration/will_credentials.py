"""Devices that leave a will with each kind of credential, and a node whose files can take the credential away."""

import contextlib
import pathlib
import shutil

import mqtt_wire as wire
import yaml
from mqtt_client import Client
from secure import HASH, Certificates, SecureClient, trusting
from small_stacks import KEY, Device, write_keys
from support.broker import Broker, free_port

KINDS = ("password", "key", "certificate", "authority")
USERS = [f"{fate}-{kind}" for kind in KINDS for fate in ("kept", "revoked")]
WITH_WILL, LONGEST = 0x04, 0xFFFFFFFF
DAYS = 36_500  # a fixture has these certificates
OTHER_HASH = HASH.replace("Glb9", "Alb9")


class Credentials:
    """Each kind has a user "kept-KIND" and a user "revoked-KIND", whose client id is its name. It reuses the files of `folder`."""

    def __init__(self, folder):
        self.folder, self.ports = pathlib.Path(folder), {}
        self.listener_prefix = ""
        self.logins = {"password": {"name": "password", "type": "password_file", "file": str(self.folder / "users")},
                       "key": {"name": "key", "type": "psk"}, "certificate": {"name": "certificate", "type": "certificate"}}
        self.chains = {name: name for name in self.logins}  # each listener's authenticators
        if (self.folder / "users").exists():
            return
        tls, second = Certificates(self.folder / "tls", days=DAYS), Certificates(self.folder / "second", "second authority", DAYS)
        for name in ("kept-certificate", "revoked-certificate", "kept-authority"):
            tls.issue(name)
        second.issue("revoked-authority")
        shutil.copy(tls.revoke(), self.folder / "crl.pem")
        with (self.folder / "crl.pem").open("a") as lists:
            lists.write(pathlib.Path(second.revoke()).read_text())
        tls.revoke("revoked-certificate")
        (self.folder / "authorities.pem").write_text(pathlib.Path(tls.ca).read_text() + pathlib.Path(second.ca).read_text())
        (self.folder / "users").write_text(f"kept-password:{HASH}\nrevoked-password:{HASH}\n")
        write_keys(self.folder / "keys", **{"kept-key": KEY, "revoked-key": KEY})

    def revoke(self):
        (self.folder / "users").write_text(f"kept-password:{HASH}\nrevoked-password:{OTHER_HASH}\n")
        write_keys(self.folder / "keys", **{"kept-key": KEY, "revoked-key": KEY.upper()})
        (self.folder / "authorities.pem").write_text((self.folder / "tls/ca.pem").read_text())
        shutil.copy(self.folder / "tls/crl.pem", self.folder / "crl.pem")

    def arguments(self, node):
        folder = self.folder
        config = {"authentication": list(self.logins.values()), "authorization.allow_without_rules": True, "reload.watch": False}
        (folder / "config.yaml").write_text(yaml.safe_dump(config))
        ports = self.ports[node] = {name: free_port() for name in self.chains}
        files = f"cert_file={folder}/tls/server.pem&key_file={folder}/tls/server.key&client_ca_file={folder}/authorities.pem"
        urls = {"password": "tcp://{}?", "key": f"tls://{{}}?psk_file={folder}/keys&",
                "certificate": f"tls://{{}}?{files}&crl_file={folder}/crl.pem&"}
        return ["--config", str(folder / "config.yaml"), *(word for name, url in urls.items() for word in (
            "--listen", url.format(f"127.0.0.1:{ports[name]}") + f"name={self.listener_prefix}{name}&authentication={self.chains[name]}"))]

    def start(self, **options):
        return Broker.start(shards=2, data_dir=self.folder / "a", arguments=self.arguments("a"), **options)

    @contextlib.contextmanager
    def connect(self, user, client_id, **fields):
        """At node a."""
        kind = user.split("-")[1]
        if kind == "key":
            device = Device(self.ports["a"]["key"], self.folder / f"{client_id}.session", ["psk", user, KEY])
        elif kind == "password":
            device = contextlib.closing(Client(("127.0.0.1", self.ports["a"][kind]), 5))
            fields |= {"user": user, "password": "secret"}
        else:
            files = self.folder / ("second" if user == "revoked-authority" else "tls") / user
            context = trusting(self.folder / "tls/ca.pem", (f"{files}.pem", f"{files}.key"))
            device = contextlib.closing(SecureClient(("127.0.0.1", self.ports["a"]["certificate"]), 5, context))
        with device as client:
            yield client.handshake(client_id, **fields)

    def connect_all(self, stack, suffix, retain=False, **fields):
        """Their wills have no delay. The stack closes them."""
        for user in USERS:
            will = wire.will(f"will/{user}", user.encode(), qos=1, retain=retain)
            stack.enter_context(self.connect(user, f"{user}.{suffix}", will=will, **fields)).publish("online", qos=1)

    def leave_wills(self, count=1, users=USERS):
        """Each will's topic is will/USER. Returns the client ids."""
        ids = {f"{user}.{number}": user for user in users for number in range(count)}
        for client_id, user in ids.items():
            will = wire.will(f"will/{user}", qos=1, props=[(wire.WILL_DELAY, LONGEST)])
            with self.connect(user, client_id, props=[(wire.SESSION_EXPIRY, LONGEST)], will=will) as device:
                device.send(wire.disconnect(5, WITH_WILL))
                device.expect_closed()
        return list(ids)
