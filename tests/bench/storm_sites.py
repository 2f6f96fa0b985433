"""The brokers of storm.py, and what they have spent. All nodes share one core, and each has one thread."""

import contextlib
import dataclasses
import os
import pathlib
import re
import struct
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from nodes import Broker, Certificates, EtcdCluster, cpu_seconds, free_port, stopping
from peers import Mosquitto
from setups import DATA, DEFAULT_TIMERS

NODE_CORE, GENERATOR_CORE = 0, 1
# The nodes share a core, so a long turn is no overload.
SETTINGS = {"limits.max_loop_lag_ms": "60s"}


@dataclasses.dataclass
class Site:
    ports: list[int]
    pids: list[int]
    counts: pathlib.Path | None = None  # see call_counts.cc
    cluster: EtcdCluster | None = None
    tls_ports: list[int] = dataclasses.field(default_factory=list)
    ca_file: str = ""

    def spent(self) -> dict[str, float]:
        """Totals since the start."""
        totals = {"us of CPU": sum(map(cpu_seconds, self.pids)) * 1e6, "wake-ups": self.wake_ups(), "exchanges": self.exchanges()}
        if self.counts is not None:
            totals["allocations"], totals["syncs"] = struct.unpack("QQ", self.counts.read_bytes())
        return totals

    def wake_ups(self) -> float:
        total = 0
        for task in (task for pid in self.pids for task in pathlib.Path(f"/proc/{pid}/task").iterdir()):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
                total += sum(map(int, re.findall(r"^voluntary_ctxt_switches:\s*(\d+)", (task / "status").read_text(), re.M)))
        return total

    def exchanges(self) -> float:
        """The TCP segments with data between the nodes, in either direction."""
        if self.cluster is None:
            return 0
        ports = " or ".join(f"sport = :{port}" for port in self.cluster.ports.values())
        sockets = subprocess.run(["ss", "-tinH", "state", "established", f"( {ports} )"], capture_output=True, text=True, check=True)
        return sum(map(int, re.findall(r"data_segs_(?:in|out):(\d+)", sockets.stdout)))


class Launcher:
    """Makes the arguments of Broker.start() for each node of a site."""

    def __init__(self, folder: pathlib.Path, program: str, counter: str | None):
        self.program, self.tls, self.site = program, Certificates(folder / "tls"), Site([], [])
        self.site.ca_file = self.tls.ca
        self.environment = {}
        if counter is not None:
            self.site.counts = folder / "counts"
            self.site.counts.write_bytes(bytes(16))
            self.environment = {"LD_PRELOAD": counter, "SKEIN_CALL_COUNTS": str(self.site.counts)}

    def where(self) -> dict[str, Any]:
        return {"host": "127.0.0.1", "binary": self.program, "launcher": ["taskset", "-c", str(NODE_CORE)], "environment": self.environment}

    def tls_listener(self) -> list[str]:
        self.site.tls_ports.append(free_port())
        certificate, key = self.tls.files("server")
        return ["--listen", f"tls://127.0.0.1:{self.site.tls_ports[-1]}?cert_file={certificate}&key_file={key}&allow_anonymous=true"]


class PinnedCluster(EtcdCluster):
    def __init__(self, folder: pathlib.Path, nodes: int, copies: int, launcher: Launcher):
        self.launcher = launcher
        super().__init__(folder, [f"n{number}" for number in range(nodes)], copies=copies, settings={**SETTINGS, **DEFAULT_TIMERS})

    def start(self, name: str, node_id: str | None = None, shards: int = 1, **settings: object) -> None:
        self.arguments = self.launcher.tls_listener()
        super().start(name, node_id, shards, **settings)

    def where(self, name: str) -> dict[str, Any]:
        del name
        return self.launcher.where()


@contextlib.contextmanager
def skeinmq(program: str, nodes: int, copies: int, counter: str | None = None) -> Iterator[Site]:
    """A cluster has etcd. `counter` is the library of call_counts.cc."""
    with tempfile.TemporaryDirectory(prefix="skeinmq-storm-", dir=DATA) as name, contextlib.ExitStack() as stack:
        launcher = Launcher(folder := pathlib.Path(name), program, counter)
        site = launcher.site
        if nodes == 1:
            running = [Broker.start(1, SETTINGS, launcher.tls_listener(), data_dir=folder / "n0", **launcher.where())]
            stack.callback(running[0].discard)
        else:
            site.cluster = stack.enter_context(stopping(PinnedCluster(folder, nodes, copies, launcher)))
            running = list(site.cluster.nodes.values())
        site.ports, site.pids = [node.port for node in running], [node.pid for node in running]
        yield site


@contextlib.contextmanager
def mosquitto(program: str) -> Iterator[Site]:
    with Mosquitto(program, nodelay=True).start() as running:
        for pid in running.pids:
            os.sched_setaffinity(pid, {NODE_CORE})
        yield Site(running.ports, running.pids)
