"""Devices that leave a delayed will with each kind of credential, and a node whose files can take the credential away."""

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
WITH_WILL, LONGEST = 0x04, 0xFFFFFFFF
DAYS = 36_500  # a fixture has these certificates
OTHER_HASH = HASH.replace("Glb9", "Alb9")


class Credentials:
    """Each kind has a user "kept-KIND" and a user "revoked-KIND", whose client id is its name. It reuses the files of `folder`."""

    def __init__(self, folder):
        self.folder, self.ports = pathlib.Path(folder), {}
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
        logins = [{"name": "password", "type": "password_file", "file": str(folder / "users")}, {"name": "key", "type": "psk"},
                  {"name": "certificate", "type": "certificate"}]
        (folder / "config.yaml").write_text(yaml.safe_dump({"authentication": logins, "authorization.allow_without_rules": True}))
        ports = self.ports[node] = {each["name"]: free_port() for each in logins}
        files = f"cert_file={folder}/tls/server.pem&key_file={folder}/tls/server.key&client_ca_file={folder}/authorities.pem"
        urls = {"password": "tcp://{}?", "key": f"tls://{{}}?psk_file={folder}/keys&",
                "certificate": f"tls://{{}}?{files}&crl_file={folder}/crl.pem&"}
        return ["--config", str(folder / "config.yaml"), *(word for name, url in urls.items() for word in (
            "--listen", url.format(f"127.0.0.1:{ports[name]}") + f"name={name}&authentication={name}"))]

    def start(self, **options):
        return Broker.start(shards=2, data_dir=self.folder / "a", arguments=self.arguments("a"), **options)

    @contextlib.contextmanager
    def connect(self, user, client_id, **fields):
        """At node a."""
        kind = user.split("-")[1]
        if kind == "key":
            with Device(self.ports["a"]["key"], self.folder / f"{client_id}.session", ["psk", user, KEY]) as device:
                yield device.handshake(client_id, **fields)
        elif kind == "password":
            yield Client(("127.0.0.1", self.ports["a"][kind]), 5).handshake(client_id, user=user, password="secret", **fields)
        else:
            files = self.folder / ("second" if user == "revoked-authority" else "tls") / user
            context = trusting(self.folder / "tls/ca.pem", (f"{files}.pem", f"{files}.key"))
            yield SecureClient(("127.0.0.1", self.ports["a"]["certificate"]), 5, context).handshake(client_id, **fields)

    def leave_wills(self, count=1):
        """Each will's topic is will/USER. Returns the client ids."""
        ids = {f"{user}.{number}": user for kind in KINDS for user in (f"kept-{kind}", f"revoked-{kind}") for number in range(count)}
        for client_id, user in ids.items():
            will = wire.will(f"will/{user}", qos=1, props=[(wire.WILL_DELAY, LONGEST)])
            with self.connect(user, client_id, props=[(wire.SESSION_EXPIRY, LONGEST)], will=will) as device:
                device.send(wire.disconnect(5, WITH_WILL))
                device.expect_closed()
        return list(ids)
