"""SkeinMQ as the benchmarks of a fleet run it: on one node or three, with default limits, and with a listener for TLS and passwords."""

import base64
import contextlib
import dataclasses
import hashlib
import os
import pathlib
import subprocess
import tempfile
import typing

from compare import GENERATOR_CORE, Failure
from nodes import SECONDS, Broker, Certificates, EtcdCluster, free_port, stopping
from support.metrics import value

DATA = os.environ.get("TMPDIR", "/var/tmp")
# The broker's defaults, which the tests' cluster shortens.
DEFAULT_TIMERS = {"cluster.lease_seconds": 5, "cluster.replace_after": "5m"}
DEFAULT_COPIES = 3
PASSWORD = "abcdefghijkmnpqrstuvwxyz23"


@dataclasses.dataclass
class Running:
    """What the generator needs to know of a broker."""

    ports: list[int]
    pids: list[int]
    last_node: list[int]  # its processes
    nodes: typing.Sequence[Broker] = ()  # of SkeinMQ only, as are the next two
    tls_ports: typing.Sequence[int] = ()
    ca_file: str = ""

    def targets(self, tls=False):
        secure = ["--tls", self.ca_file, "--password", PASSWORD] if tls else []
        return ["--port", ",".join(map(str, self.tls_ports if tls else self.ports)), "--broker-pid", ",".join(map(str, self.pids)), *secure]

    def total(self, metric):
        return sum(value(node, metric) for node in self.nodes)


def start_generator(bench, running, arguments, tls=False):
    return subprocess.Popen(["taskset", "-c", str(GENERATOR_CORE), bench, *map(str, arguments), *running.targets(tls), "--json"],
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def output_of(generator, seconds=SECONDS):
    """Its report. A message that is lost, repeated or not acknowledged is a Failure."""
    try:
        out, errors = generator.communicate(timeout=seconds)
    finally:
        generator.kill()
    if generator.returncode != 0:
        raise Failure(f"{errors.strip() or 'messages were lost, repeated or not acknowledged'}\n{' '.join(generator.args)}\n{out}")
    return out


def write_passwords(file, users):
    """As `skeinmqctl passwd --generate` hashes them."""
    def line(number, user):
        salt = number.to_bytes(12, "big")
        parts = (base64.b64encode(each).decode() for each in (salt, hashlib.sha512(PASSWORD.encode() + salt).digest()))
        return f"{user}:$6${'$'.join(parts)}\n"
    file.write_text("".join(line(number, user) for number, user in enumerate(users)))


@dataclasses.dataclass(frozen=True)
class Skein:
    program: str
    nodes: int
    shards: int = 1
    copies: int = DEFAULT_COPIES
    tls_between_nodes: bool = False
    preload: str = ""
    settings: tuple[str, ...] = ()  # KEY=VALUE

    @contextlib.contextmanager
    def start(self, users=()):
        """`users` may log in at the TLS listener."""
        with tempfile.TemporaryDirectory(prefix="skeinmq-fleet-", dir=DATA) as top:
            folder = pathlib.Path(top)
            site = Site(self, folder, users)
            with contextlib.ExitStack() as stack:
                if self.nodes == 1:
                    nodes = [stack.enter_context(Broker.start(
                        shards=self.shards, data_dir=folder / "data", arguments=site.arguments("a"), **site.process()))]
                else:
                    nodes = list(stack.enter_context(stopping(Cluster(site))).nodes.values())
                pids = [node.pid for node in nodes]
                yield Running([node.port for node in nodes], pids, pids[-1:], nodes, site.tls_ports, site.certificates.ca)


class Site:
    """The files and arguments of a setup's nodes."""

    def __init__(self, setup, folder, users):
        self.setup, self.folder, self.tls_ports = setup, folder, []
        self.certificates = Certificates(folder / "tls")
        write_passwords(folder / "passwd", users or ["nobody"])
        (folder / "skeinmq.yaml").write_text(f"authentication: [{{name: devices, type: password_file, file: {folder}/passwd}}]\n"
                                             "authorization.allow_without_rules: true\n")

    def arguments(self, name):
        self.tls_ports.append(free_port())
        certificate, key = self.certificates.files("server")
        arguments = ["--config", str(self.folder / "skeinmq.yaml"), "--listen",
                     f"tls://127.0.0.1:{self.tls_ports[-1]}?name=tls&cert_file={certificate}&key_file={key}&authentication=devices",
                     *(f"--set={each}" for each in self.setup.settings)]
        if self.setup.tls_between_nodes:
            certificate, key = self.certificates.issue(name, f"DNS:{name}")
            arguments += [f"--set=cluster.{field}_file={file}" for field, file in
                          (("ca", self.certificates.ca), ("cert", certificate), ("key", key))]
        return arguments

    def process(self):
        return {"binary": self.setup.program, "environment": {"LD_PRELOAD": self.setup.preload} if self.setup.preload else None}


class Cluster(EtcdCluster):
    def __init__(self, site):
        self.site = site
        super().__init__(site.folder, [chr(ord("a") + number) for number in range(site.setup.nodes)], copies=site.setup.copies,
                         settings=DEFAULT_TIMERS)

    def where(self, name):
        return {**super().where(name), **self.site.process()}

    def start(self, name, node_id=None, shards=None, **settings):
        self.arguments = self.site.arguments(name)
        super().start(name, node_id, shards or self.site.setup.shards, **settings)
