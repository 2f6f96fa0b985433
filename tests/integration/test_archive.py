"""The archive on a Linux that has nothing installed, and the system's authorities there and in the image. Kafka is in test_kafka.py."""

import contextlib
import json
import pathlib
import subprocess

import mqtt_wire as wire
import pytest
from bare_systems import BUNDLES, UNPACKED, BareSystems, inside, needs_chroot, put, site_in
from databases import Postgres, Schema
from mqtt_client import DEADLINE, Client
from secure import Certificates, SecureBroker
from support.broker import free_port
from targets import HaProxy, WebServer

pytestmark = [pytest.mark.release, pytest.mark.as_released, needs_chroot]


@pytest.fixture(scope="module")
def systems(tmp_path_factory):
    return BareSystems(tmp_path_factory.mktemp("systems"))


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    """An MQTT broker and a web server, with TLS as server.test: the file of their authority, and their URLs."""
    folder = tmp_path_factory.mktemp("servers")
    certificates = Certificates(folder)
    cert, key = certificates.issue("named", "DNS:server.test")
    (folder / "both.pem").write_text(pathlib.Path(cert).read_text() + pathlib.Path(key).read_text())
    listener = f"tls://127.0.0.1:0?allow_anonymous=true&cert_file={cert}&key_file={key}"
    with SecureBroker(folder, {"tls": listener}) as remote, WebServer() as web, \
            HaProxy(folder / "proxy", web.server_port, folder / "both.pem") as proxy:
        web.answer = lambda request: 204
        yield certificates.ca, f"mqtts://server.test:{remote.port('tls')}", f"https://server.test:{proxy.port}/"


def connectors_to(mqtt, https):
    return ({"name": "bridge", "type": "mqtt", "url": mqtt, "client_id": "bridge", "topics": ["t out 1"]},
            {"name": "hook", "type": "http", "url": https, "from": ["t"]})


def test_a_queue_outlives_kill_9(systems, tmp_path):
    root = systems.make(tmp_path / "root", "debian")
    with site_in(root) as site:
        site.join("sleeper").subscribe("t", qos=1)
        site.drop_clients()
        guest = site.guest()
        for number in range(20):
            guest.publish("t", b"%d" % number, qos=1)
        site.again("kill")
        sleeper = site.join("sleeper")
        assert [sleeper.take().payload for _ in range(20)] == [b"%d" % number for number in range(20)]

        process = pathlib.Path(f"/proc/{site.running.pid}")
        assert (process / "comm").read_text() == "skeinmqd\n"
        loaded = [line for line in (process / "maps").read_text().splitlines() if ".so" in line]
        assert loaded and all(UNPACKED in line for line in loaded), "nothing of the system's"
        server = site.running.admin_url()
        done = subprocess.run([*inside(root), "skeinmqctl", "clients", "list", "--server", server], capture_output=True, text=True,
                              timeout=DEADLINE, check=False)
        assert "sleeper" in done.stdout, done


def test_each_bundled_package_has_its_license(systems):
    folder = systems.other / UNPACKED
    names = {each["name"] for each in json.loads((folder / "sbom.spdx.json").read_text())["packages"]} - {"skeinmq", "ca-certificates"}
    assert "libc6" in names and all((folder / "licenses" / name / "copyright").stat().st_size for name in names)
    assert all((folder / path).is_file() for path in ("LICENSE", "licenses/common-licenses/LGPL-2.1"))


@pytest.mark.parametrize("kind", ["image", *BUNDLES])
def test_the_systems_authorities_are_trusted(kind, systems, servers, tmp_path):
    authority, mqtt, https = servers
    site = site_in(systems.make(tmp_path / "root", kind, authority), *connectors_to(mqtt, https),
                   authentication=[{"name": "web", "type": "http", "url": https}], authorization={"allow_without_rules": True})
    port = free_port()
    site.arguments["arguments"] += ["--listen", f"tcp://127.0.0.1:{port}?authentication=web"]
    with site, contextlib.closing(Client(("127.0.0.1", port), 5)) as device:
        device.handshake("device", user="ann", password=b"secret").publish("t", b"1", qos=1)
        for name in ("bridge", "hook"):
            site.wait(name, state="running", sent=1)


@pytest.mark.parametrize("kind", ["image", "suse"])
def test_postgresql_is_reached_with_the_systems_authorities(kind, systems, tmp_path):
    certificates = Certificates(tmp_path / "tls")
    with Postgres(tls=certificates.issue("named", "DNS:server.test")) as server:
        db = Schema(server)
        db.ask("CREATE TABLE topics (topic text)")
        connector = db.connector("INSERT INTO topics SELECT topic FROM messages", url=db.login["url"].replace("127.0.0.1", "server.test"))
        with site_in(systems.make(tmp_path / "root", kind, certificates.ca), connector) as site:
            site.guest().publish("t/a", b"1", qos=1)
            site.wait(state="running", rows=1)


def test_another_authority_is_not_trusted(systems, servers, tmp_path):
    _, mqtt, https = servers
    with site_in(systems.make(tmp_path / "root", "suse", Certificates(tmp_path / "other").ca), *connectors_to(mqtt, https)) as site:
        site.guest().publish("t", b"1", qos=1)
        for name in ("bridge", "hook"):
            site.wait(name, sent=0, last_error=lambda why: "certificate" in (why or ""))


def test_the_ca_file_of_an_authenticator_replaces_the_systems_authorities(systems, servers, tmp_path):
    """libcurl also looks into /etc/ssl/certs, where Debian has each authority under its hash."""
    authority, _, https = servers
    root = systems.make(tmp_path / "root", "image", authority)
    hashed = subprocess.run(["openssl", "x509", "-noout", "-hash", "-in", authority], capture_output=True, text=True, check=True).stdout
    put(root / f"etc/ssl/certs/{hashed.strip()}.0", pathlib.Path(authority).read_text())
    put(root / "private.pem", pathlib.Path(Certificates(tmp_path / "private", "private authority").ca).read_text())
    site = site_in(root, authentication=[{"name": "web", "type": "http", "url": https, "ca_file": "/private.pem"}],
                   authorization={"allow_without_rules": True})
    port = free_port()
    site.arguments["arguments"] += ["--listen", f"tcp://127.0.0.1:{port}?authentication=web"]
    with site, contextlib.closing(Client(("127.0.0.1", port), 5)) as device:
        device.send(wire.connect(5, "device", user="ann", password=b"secret"))
        device.expect_refused(0x88)
