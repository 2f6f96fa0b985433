"""Certificates between nodes and towards etcd are renewed without a restart, and every certificate's end is in the metric.

One test runs a cluster with certificates of one minute for five minutes: tests/run.sh leaves it to --all.
"""

import itertools
import pathlib
import shutil
import signal
import ssl
import subprocess
import threading
import time

import pytest
from admin_client import ctl
from checked_load.load import Load
from etcd import Etcd, EtcdCluster
from fixed_cluster import Cluster
from mqtt_client import DEADLINE
from secure import Certificates, SecureBroker, openssl
from support.broker import free_port, wait_until
from support.metrics import Scrape, value, wait_value

pytestmark = pytest.mark.release  # with TLS in gRPC, LeakSanitizer at times reports a few KB of OpenSSL's at the exit

EXPIRY = "skeinmq_tls_certificate_not_after_timestamp_seconds"
DAY = 86_400
NAMES = ("a", "b", "c")


class Authority(Certificates):
    def __init__(self, folder):
        super().__init__(folder)
        (self.folder / "dated.cnf").write_text(
            "[ca]\ndefault_ca=d\n[d]\ndatabase=index.txt\ndefault_md=sha256\nrand_serial=yes\nunique_subject=no\nnew_certs_dir=.\n"
            "copy_extensions=copy\npolicy=p\n[p]\ncommonName=supplied\n")

    def secret(self, names=NAMES, seconds=DAY, since=-60):
        """The files of a Secret of cert-manager, valid from `since` until `seconds` from now."""
        def date(offset):
            return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + offset))
        self.issue("node", ",".join(f"DNS:{name}" for name in names))
        openssl(self.folder, "ca", "-batch", "-notext", "-config", "dated.cnf", "-keyfile", "ca.key", "-cert", "ca.pem", "-in", "node.csr",
                "-out", "node.pem", "-startdate", date(since), "-enddate", date(seconds))
        return {name: (self.folder / file).read_bytes() for name, file in (("ca.crt", "ca.pem"), ("tls.crt", "node.pem"),
                                                                           ("tls.key", "node.key"))}


class Volume:
    """A folder as the kubelet fills it from a Secret: each name is a link through `..data`, which is replaced at once."""

    def __init__(self, folder, files):
        self.folder, self.versions = folder, itertools.count()
        folder.mkdir()
        self.swap(files)
        for name in files:
            (folder / name).symlink_to(f"..data/{name}")

    def swap(self, files):
        version = self.folder / f"..{next(self.versions)}"
        version.mkdir()
        for name, text in files.items():
            (version / name).write_bytes(text)
        (self.folder / "..next").symlink_to(version.name)
        (self.folder / "..next").replace(self.folder / "..data")

    def settings(self, prefix):
        return {f"{prefix}{key}_file": self.folder / name for key, name in (("ca", "ca.crt"), ("cert", "tls.crt"), ("key", "tls.key"))}


def end_of(pem, kind="x509", field="-enddate"):
    text = pem if isinstance(pem, bytes) else pathlib.Path(pem).read_bytes()
    said = subprocess.run(["openssl", kind, "-noout", field], input=text, capture_output=True, check=True).stdout.decode()
    return ssl.cert_time_to_seconds(said.strip().partition("=")[2])


class CertifiedCluster(EtcdCluster):
    """One Secret serves the links and etcd, as in the Helm chart. The test itself asks etcd over plain HTTP."""

    def __init__(self, folder, authority, files):
        self.volume = Volume(folder / "secret", files)
        self.etcd_port, self.etcd_files = free_port(), [folder / name for name in ("etcd-ca.pem", "etcd.pem", "etcd.key")]
        etcd = Etcd(folder)
        ca, cert, key = map(str, self.etcd_files)
        etcd.arguments = ["--listen-client-urls", f"{etcd.url},https://127.0.0.1:{self.etcd_port}", "--client-cert-auth",
                          "--trusted-ca-file", ca, "--cert-file", cert, "--key-file", key]
        self.etcd = etcd
        self.restart_etcd(authority)
        super().__init__(folder, etcd=etcd, settings={**self.volume.settings("cluster."), **self.volume.settings("cluster.etcd_")})

    def coordinator(self):
        return ["--etcd", f"https://127.0.0.1:{self.etcd_port}"]

    def restart_etcd(self, authority):
        """From now on it trusts that authority only."""
        self.etcd.stop()
        for source, file in zip((authority.ca, *authority.files("server")), self.etcd_files):
            shutil.copy(source, file)
        self.etcd.start()

    def restart(self, name):
        assert "partitions_left=0" in self.drain(name)
        self.start(name)
        self.wait_balanced()


@pytest.mark.nightly
@pytest.mark.tls_between_nodes
def test_the_authority_is_replaced_under_load(tmp_path):
    """Nodes a and c never restart: a dials b, and c is dialed by it."""
    old, new = Authority(tmp_path / "old"), Authority(tmp_path / "new")
    cluster = CertifiedCluster(tmp_path, old, old.secret())
    try:
        load = Load(cluster, publishers=2, subscribers=2)
        load.progress()
        files = new.secret(seconds=2 * DAY)
        cluster.volume.swap(files)
        cluster.restart_etcd(new)
        for node, key in itertools.product(cluster.nodes.values(), ("cluster.cert_file", "cluster.etcd_cert_file")):
            wait_value(node, EXPIRY, end_of(files["tls.crt"]), DEADLINE, listener=key)
        cluster.restart("b")
        load.progress()
        assert load.finish() >= 80
        for name in ("a", "c"):
            assert cluster.nodes[name].log().count("broker.starting") == 1
        client = cluster.join("b", "asked-for")
        wait_until(lambda: "asked-for" in ctl("clients", "list", "--server", cluster.nodes["a"].admin_url()), DEADLINE, "a can ask b")
        client.disconnect()
    finally:
        cluster.stop()


@pytest.mark.long
def test_certificates_of_one_minute_for_five_minutes(tmp_path):
    authority, over = Authority(tmp_path / "pki"), threading.Event()
    cluster = CertifiedCluster(tmp_path, authority, authority.secret(seconds=60))

    def renew():
        while not over.wait(20):
            cluster.volume.swap(authority.secret(seconds=60))
    issuer = threading.Thread(target=renew)
    issuer.start()
    try:
        load, began = Load(cluster), time.monotonic()
        # Each node runs for longer than its first certificate lasts before another one restarts.
        for turn, name in enumerate(itertools.cycle("bcbca")):
            while time.monotonic() - began < 70 + 20 * turn:
                load.progress()
            if time.monotonic() - began > 300:
                break
            if turn % 4 == 3:
                cluster.restart_etcd(authority)
            cluster.restart(name)
            load.caught_up()
        print(f"{load.finish()} messages, {turn} restarts")
        assert turn >= 5
        assert not any("config.refused" in node.log() for node in cluster.nodes.values())
    finally:
        over.set()
        issuer.join()
        cluster.stop()


@pytest.mark.tls_between_nodes
def test_files_that_cannot_work_are_refused_and_the_old_ones_stay(tmp_path):
    authority, stranger = Authority(tmp_path / "pki"), Authority(tmp_path / "stranger")
    first, second = authority.secret(), authority.secret(seconds=2 * DAY)
    volume, of_b = Volume(tmp_path / "secret", first), Volume(tmp_path / "of-b", first)
    cluster = Cluster(tmp_path, names=("a", "b"), settings={**volume.settings("cluster."), "reload.watch": "false"})
    node = cluster.nodes["a"]
    try:
        for files, cause in (
            ({**first, "tls.crt": second["tls.crt"]}, "tls.key: is not the key of"),
            ({**second, "tls.crt": second["tls.crt"][:300]}, "tls.crt: not a PEM certificate"),
            ({**second, "tls.key": b""}, "tls.key: not a PEM private key"),
            ({**second, "ca.crt": second["ca.crt"] + second["ca.crt"][:300]}, "ca.crt: not a PEM certificate"),
            (authority.secret(names=("b", "c")), "lacks the DNS name 'a'"),
            (authority.secret(seconds=-30), "has expired at"),
            (authority.secret(seconds=2 * DAY, since=DAY), "is not valid before"),
            ({**stranger.secret(), "ca.crt": first["ca.crt"]}, "is not accepted by"),
        ):
            volume.swap(files)
            node.process.send_signal(signal.SIGHUP)
            cluster.wait_log("a", cause)
        node.wait_log("the old certificates stay in use")
        wait_value(node, "skeinmq_config_last_reload_successful", 0, DEADLINE)
        assert value(node, EXPIRY, listener="cluster.cert_file") == end_of(first["tls.crt"])
        cluster.kill("b")
        cluster.start("b", **of_b.settings("cluster."))
        cluster.wait_log("a", "peer.up node=b", 2)

        volume.swap({name: text.decode().replace("\n", "\r\n  ").encode("utf-16") for name, text in second.items()})
        ctl("reload", "--server", node.admin_url())
        assert value(node, EXPIRY, listener="cluster.cert_file") == end_of(second["tls.crt"])
        cluster.kill("b")
        cluster.start("b", **of_b.settings("cluster."))
        cluster.wait_log("a", "peer.up node=b", 3)
    finally:
        cluster.stop()


def test_every_certificate_has_its_end_in_the_metric(tmp_path):
    authority = Authority(tmp_path / "pki")
    secrets = {name: authority.secret(seconds=days * DAY) for days, name in enumerate(("front", "web", "hook", "bridge"), 1)}
    volumes = {name: Volume(tmp_path / name, files) for name, files in secrets.items()}
    nobody, crl = f"127.0.0.1:{free_port()}", authority.revoke()

    def fields(name):
        return ", ".join(f"{key}: {file}" for key, file in volumes[name].settings("").items())
    config = (f"authentication: [{{name: web, type: http, url: 'https://{nobody}/', {fields('web')}}}]\nconnectors:\n"
              f"- {{name: hook, type: http, url: 'https://{nobody}/', from: [a], {fields('hook')}}}\n"
              f"- {{name: bridge, type: mqtt, client_id: b, url: 'mqtts://{nobody}', topics: ['a out 1'], {fields('bridge')}}}\n")
    front = (f"tls://127.0.0.1:0?cert_file={tmp_path}/front/tls.crt&key_file={tmp_path}/front/tls.key&client_ca_file={authority.ca}"
             f"&crl_file={crl}&authentication=web")
    ends = {"front": end_of(secrets["front"]["tls.crt"]), "listeners[front].client_ca_file": end_of(authority.ca),
            "listeners[front].crl_file": end_of(crl, "crl", "-nextupdate")}
    for prefix, name in (("authentication", "web"), ("connectors", "hook"), ("connectors", "bridge")):
        ends |= {f"{prefix}[{name}].cert_file": end_of(secrets[name]["tls.crt"]), f"{prefix}[{name}].ca_file": end_of(authority.ca)}
    with SecureBroker(tmp_path, {"front": front}, config) as site:
        site.port("front")
        assert {of["listener"]: end for name, of, end in Scrape(site.running).samples if name == EXPIRY} == ends
        renewed = authority.secret(seconds=9 * DAY)
        for volume in volumes.values():
            volume.swap(renewed)
        for key in ("front", "authentication[web].cert_file", "connectors[hook].cert_file", "connectors[bridge].cert_file"):
            wait_value(site.running, EXPIRY, end_of(renewed["tls.crt"]), DEADLINE, listener=key)


def test_the_metric_stays_at_the_end_of_an_issuing_authority(tmp_path):
    authority = Authority(tmp_path / "pki")
    Volume(tmp_path / "front", authority.secret())
    expired = Volume(tmp_path / "expired", authority.secret(seconds=-DAY, since=-2 * DAY)).settings("")["cert_file"]
    bundle = tmp_path / "bundle.pem"
    bundle.write_bytes(pathlib.Path(expired).read_bytes() + pathlib.Path(authority.ca).read_bytes())
    front = f"tls://127.0.0.1:0?cert_file={tmp_path}/front/tls.crt&key_file={tmp_path}/front/tls.key&client_ca_file={bundle}"
    with SecureBroker(tmp_path, {"front": front}) as site:
        site.port("front")
        assert 0 < value(site.running, EXPIRY, listener="listeners[front].client_ca_file") < time.time()
