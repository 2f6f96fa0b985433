"""Setups of Mosquitto, and a node that runs what `skeinmqctl import` makes of one."""

import contextlib
import glob
import subprocess

import mqtt_wire as wire
from admin_client import ctl_path
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import accepts, program, wait_until
from targets import Server

PLUGIN = glob.glob("/usr/lib/*/mosquitto_dynamic_security.so")
_, _, ITERATIONS, SALT, DIGEST = HASH.split("$")


class Imported(Server):
    def __init__(self, folder, conf, **files):
        super().__init__(folder)
        for name, text in {"mosquitto.conf": conf.replace("PORT", str(self.port)), **files}.items():
            (self.folder / name).write_text(text)
        self.said = subprocess.run([ctl_path(), "import", "mosquitto.conf", "--output", "b.yaml"], cwd=self.folder, capture_output=True,
                                   text=True, timeout=DEADLINE, check=True).stderr
        self.command = [program(), "--config", "b.yaml", "--shards", "1", "--admin-listen", "", "--data-dir", "data"]


def connack(port, client_id="c", **fields):
    wait_until(lambda: accepts(("127.0.0.1", port)), DEADLINE, "it listens")
    with contextlib.closing(Client(("127.0.0.1", port), 5)) as client:
        client.send(wire.connect(5, client_id, **fields))
        return client.expect(wire.CONNACK).reason
