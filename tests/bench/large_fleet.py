#!/usr/bin/python3
"""The largest fleets that fit one machine, each through a join, a kill and a rolling restart. Needs etcd.

    export SKEINMQD=build/release/cmd/skeinmqd/skeinmqd SKEINMQ_BENCH=build/release/cmd/skeinmq-bench/skeinmq-bench
    tests/bench/large_fleet.py connected     # 12 nodes, 150,000 connections
    tests/bench/large_fleet.py offline       # 6 nodes, 2,000,000 offline sessions

The join adds a node to these. Exit code: 0 if the books of all generators balance.
"""

import argparse
import collections
import contextlib
import http.client
import json
import math
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

from arguments import count, positive
from node_usage import MIB, anonymous_bytes, disk_bytes, keep_logs
from nodes import Certificates, EtcdCluster, free_port, stopping
from setups import DATA, DEFAULT_TIMERS
from support.broker import PATIENT_TIMERS
from support.metrics import Scrape
from support.settled import why_unsettled

SIZES = {"connected": (12, 150_000), "offline": (6, 2_000_000)}  # nodes, devices
DEVICES_OF_A_GENERATOR = {"connected": 15_000, "offline": 1_000_000}
STEPS = ("storm", "join", "kill", "restart")
SPARE_DESCRIPTORS = 500
DAY = 24 * 3600
POLL_SECONDS = 0.5
GAUGES = {"client MiB": ("skeinmq_client_memory_bytes", MIB), "sockets": ("skeinmq_sockets", 1), "sessions": ("skeinmq_sessions", 1),
          "routes": ("skeinmq_routes", 1), "retained": ("skeinmq_retained_messages", 1), "queued": ("skeinmq_queued_messages", 1)}


class RunError(Exception):
    pass


def process_cpu_seconds(pid: int) -> float:
    """Includes the threads that have ended."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Nodes(EtcdCluster):
    """A node keeps its ports through a restart, so that its devices can return to it."""

    def __init__(self, folder: pathlib.Path, options: argparse.Namespace):
        self.options = options
        self.settled: set[str] = set()
        self.tcp_ports, self.tls_ports = collections.defaultdict(free_port), collections.defaultdict(free_port)
        self.certificates = Certificates(folder / "tls") if options.tls else None
        super().__init__(folder, names=(), settings=DEFAULT_TIMERS | dict(options.set))

    def where(self, name: str) -> dict[str, object]:
        environment = PATIENT_TIMERS if self.options.patient else None
        return {**super().where(name), "port": self.tcp_ports[name], "wait": False, "environment": environment}

    def launch(self, name: str) -> None:
        if self.certificates:
            certificate, key = self.certificates.files("server")
            self.arguments = ["--listen", f"tls://127.0.0.1:{self.tls_ports[name]}?cert_file={certificate}&key_file={key}"]
        self.start(name, shards=self.options.shards)
        self.settled.clear()

    def kill(self, name: str) -> None:
        with open(self.folder / f"{name}-earlier.log", "a") as log:
            log.write(self.nodes[name].log())
        super().kill(name)

    def targets(self) -> list[str]:
        ports = self.tls_ports if self.certificates else self.tcp_ports
        return ["--port", ",".join(map(str, ports.values())), *(["--tls", self.certificates.ca] if self.certificates else [])]

    def unsettled(self) -> str:
        """Each node has to report a settled cluster once after the last start. Starved nodes rarely all do so at the same time."""
        for name in sorted(self.nodes.keys() - self.settled):
            status = self.status(name)
            if why := why_unsettled(status, set(self.nodes)) if status else ["no status"]:
                return f"{name}: {'; '.join(why)}"
            self.settled.add(name)
        return ""

    def figures(self, name: str) -> dict[str, float]:
        node = self.nodes[name]
        figures = {"pid": node.pid, "CPU s": process_cpu_seconds(node.pid), "disk MiB": disk_bytes(self.folder / name) / MIB,
                   "RssAnon MiB": anonymous_bytes(node.pid) / MIB} | dict.fromkeys(GAUGES, math.nan)
        with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):  # a busy node does not end the run
            scrape = Scrape(node)
            figures |= {title: scrape(metric) / unit for title, (metric, unit) in GAUGES.items()}
        return figures


class Generator:
    """One `skeinmq-bench devices`, which stays in its live phase until it is told to check its books."""

    def __init__(self, cluster: Nodes, index: int, options: argparse.Namespace):
        self.log, self.result = cluster.folder / f"generator-{index}.log", cluster.folder / f"generator-{index}-result.log"
        values = {"devices": options.devices, "generators": options.generators, "generator-index": index, "naming": options.naming,
                  "source": f"127.1.{index // 250}.{index % 250 + 1}", "window": max(1, options.window // options.generators),
                  "telemetry-interval": min(DAY, options.devices / options.telemetry_rate) if options.fleet == "connected" else 0,
                  "command-interval": min(DAY, options.devices / options.command_rate), "seconds": DAY,
                  "stall-seconds": options.stall_seconds, "progress-seconds": 1}
        flags = {"--offline": options.fleet == "offline", "--same-node": options.fleet == "connected", "--no-status": not options.status,
                 "--transient": options.transient, "--json": True}
        command = [options.bench, "devices", *cluster.targets(), *(f"--{name}={value}" for name, value in values.items()),
                   *(flag for flag, wanted in flags.items() if wanted)]
        with open(self.result, "wb") as result, open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=result, stderr=log)

    def last_line(self) -> str:
        with open(self.log, "rb") as log:
            log.seek(max(0, self.log.stat().st_size - 4096))
            return log.read().decode().rpartition("\n")[0].rpartition("\n")[2]

    def progress(self) -> dict[str, int]:
        return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", self.last_line())}

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


class Run:
    def __init__(self, cluster: Nodes, options: argparse.Namespace):
        self.cluster, self.options = cluster, options
        self.generators: list[Generator] = []
        self.ending: list[subprocess.Popen] = []  # processes that were told to end
        self.began = self.reported = time.monotonic()
        self.empty_bytes = self.peak_bytes = 0  # RssAnon of the fullest node: without devices, and in this phase

    def say(self, text: str) -> None:
        self.reported = time.monotonic()
        print(f"[{self.reported - self.began:5.0f} s] {text}", flush=True)

    def total(self, figure: str) -> int:
        return sum(generator.progress().get(figure, 0) for generator in self.generators)

    def totals(self) -> str:
        figures = ("enrolled", "online", "reconnects", "telemetry", "commands", "unanswered", "undelivered", "sessions_lost", "left")
        return ", ".join(f"{figure} {self.total(figure):,}" for figure in figures)

    def memory(self) -> list[int]:
        return [anonymous_bytes(node.pid) for node in self.cluster.nodes.values()]

    def check_processes(self) -> None:
        for name, node in self.cluster.nodes.items():
            if node.process not in self.ending and not node.running():
                raise RunError(f"{name} has ended with {node.process.returncode}:\n{node.log()[-2000:]}")
        for generator in self.generators:
            if generator.process not in self.ending and generator.process.poll() is not None:
                raise RunError(f"a generator has ended early: {generator.last_line()}\n{generator.result.read_text()}")

    def wait(self, obstacle: Callable[[], object], seconds: float | None = None) -> None:
        """Until `obstacle` returns nothing; else it says what the run waits for."""
        deadline = time.monotonic() + (seconds or self.options.step_seconds)
        while True:
            self.check_processes()
            self.peak_bytes = max([self.peak_bytes, *self.memory()])
            if not (why := obstacle()):
                return
            if time.monotonic() > deadline:
                raise RunError(f"--step-seconds are over: {why}; {self.totals()}")
            if time.monotonic() > self.reported + self.options.report_seconds:
                self.say(f"  {why}; {self.totals()}; RssAnon MiB {'/'.join(str(each // MIB) for each in self.memory())}")
            time.sleep(POLL_SECONDS)

    def hold(self) -> None:
        end = time.monotonic() + self.options.hold_seconds
        self.wait(lambda: time.monotonic() < end and "traffic runs", math.inf)

    def recover(self) -> None:
        self.wait(self.cluster.unsettled)
        if self.options.fleet == "connected":
            stale = {generator: generator.last_line() for generator in self.generators}
            self.wait(lambda: any(generator.last_line() == line for generator, line in stale.items()) and "a generator is silent")
            self.wait(lambda: self.total("online") < self.options.devices and "devices reconnect")

    @contextlib.contextmanager
    def phase(self, title: str) -> Iterator[None]:
        self.say(f"{title} begins")
        began, self.peak_bytes = time.monotonic(), 0
        yield
        self.say(f"{title} took {time.monotonic() - began:.1f} s; {self.totals()}")
        rows = {name: self.cluster.figures(name) for name in self.cluster.nodes}
        print(" " * 8 + "".join(f"{column:>12}" for column in next(iter(rows.values()))))
        for name, row in rows.items():
            print(f"{name:>8}" + "".join(f"{figure:12.0f}" for figure in row.values()))
        pids = [generator.process.pid for generator in self.generators if generator.process.returncode is None]
        print(f"  fullest node: {(max(self.memory()) - self.empty_bytes) / self.options.devices:,.0f} bytes more than an empty one for "
              f"each device of the fleet, peak {self.peak_bytes // MIB} MiB; generators: {sum(map(anonymous_bytes, pids)) // MIB} MiB, "
              f"{sum(map(process_cpu_seconds, pids)):.0f} CPU s", flush=True)

    def start(self) -> None:
        for number in range(self.options.nodes):
            self.cluster.launch(f"mq-{number}")
        self.wait(self.cluster.unsettled)
        self.empty_bytes = max(self.memory())

    def enrol(self) -> None:
        for index in range(self.options.generators):
            self.generators.append(Generator(self.cluster, index, self.options))
        # No deadline, since a generator that stalls ends by itself.
        self.wait(lambda: any("phase=live" not in each.last_line() for each in self.generators) and "devices enrol", math.inf)

    def storm(self) -> None:
        wanted = self.total("reconnects") + self.options.devices
        for generator in self.generators:
            generator.process.send_signal(signal.SIGUSR1)
        self.wait(lambda: self.total("reconnects") < wanted and "devices reconnect")
        self.recover()

    def join(self) -> None:
        self.cluster.launch(f"mq-{self.options.nodes}")
        self.recover()

    def kill(self) -> None:
        name = "mq-1"
        self.cluster.kill(name)
        self.wait(lambda: name in self.cluster.owners() and f"{name} still owns partitions")
        self.say(f"  the partitions of {name} have new owners")
        self.hold()
        self.cluster.launch(name)
        self.recover()

    def restart(self) -> None:
        for name in list(self.cluster.nodes):
            self.restart_node(name)

    def restart_node(self, name: str) -> None:
        process, began = self.cluster.nodes[name].process, time.monotonic()
        self.end([process], f"{name} drains")
        if process.returncode != 0:
            raise RunError(f"{name} has ended its drain with {process.returncode}")
        drained = time.monotonic()
        self.cluster.kill(name)
        self.cluster.launch(name)
        self.recover()
        self.say(f"  {name} drained in {drained - began:.1f} s, and all was back {time.monotonic() - drained:.1f} s later")

    def check(self) -> None:
        self.end([generator.process for generator in self.generators], "the generators check their books", math.inf)

    def end(self, processes: list[subprocess.Popen], why: str, seconds: float | None = None) -> None:
        self.ending += processes
        for process in processes:
            process.terminate()
        self.wait(lambda: any(process.poll() is None for process in processes) and why, seconds)

    def play(self) -> None:
        for step in ("start", "enrol", "hold", *self.options.steps, "hold", "check"):
            with self.phase(step):
                getattr(self, step)()
        print_books(self.generators)

    def stop(self) -> None:
        for generator in self.generators:
            generator.stop()


def print_books(generators: list[Generator]) -> None:
    for generator in generators:
        if not generator.result.read_text():
            raise RunError(f"a generator has ended with {generator.process.returncode} and no result: {generator.last_line()}")
    results = [json.loads(generator.result.read_text()) for generator in generators]
    for flow in ("telemetry", "commands"):
        figures = ("sent", "acknowledged", "arrived", "lost", "repeated", "skipped")
        print(f"{flow}: " + ", ".join(f"{sum(each[flow][figure] for each in results):,} {figure}" for figure in figures))
    figures = ("enrolled", "reconnects", "sessions_lost", "misdelivered", "statuses_wrong", "wills_missing", "generator_cpu_seconds")
    print(", ".join(f"{figure} {sum(each[figure] for each in results):,.0f}" for figure in figures))
    for problem, times in sum((collections.Counter(each["problems"]) for each in results), collections.Counter()).most_common():
        print(f"{times:,} times: {problem}")
    if failures := [f"generator {each['generator_index']}: {failure}" for each in results for failure in each["failures"]]:
        raise RunError("\n".join(failures))
    print("Nothing acknowledged was lost.")


def setting(text: str) -> tuple[str, str]:
    key, value = text.split("=", 1)
    return key, value


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("fleet", choices=SIZES)
    add("--bench", default=os.environ.get("SKEINMQ_BENCH", "build/release/cmd/skeinmq-bench/skeinmq-bench"))
    add("--nodes", type=count, help="before the join")
    add("--devices", type=count)
    add("--generators", type=count, help="(one for 15,000 connected or a million offline devices)")
    add("--steps", nargs="*", choices=STEPS, default=STEPS[1:], help="(join kill restart)")
    add("--shards", type=count, default=1, help="of each node (%(default)s)")
    add("--set", type=setting, action="append", default=[], metavar="KEY=VALUE", help="a setting of all nodes")
    add("--patient", action="store_true", help="for few cores: a starved node sheds no clients, and is evicted only after 30 s")
    add("--tls", action="store_true")
    add("--transient", action="store_true")
    add("--status", action=argparse.BooleanOptionalAction, help="a retained status and a will (only for connected devices)")
    add("--naming", choices=("id", "id-last", "serial"), default="id")
    add("--telemetry-rate", type=positive, default=300, help="messages a second of all connected devices (%(default)s)")
    add("--command-rate", type=positive, default=100, help="commands a second to all devices (%(default)s)")
    add("--window", type=count, default=1000, help="devices that enrol or are visited at once (%(default)s)")
    add("--hold-seconds", type=positive, default=20, help="of traffic before and after the steps, and with a node down (%(default)s)")
    add("--step-seconds", type=positive, default=1200, help="the longest wait for the cluster (%(default)s)")
    add("--stall-seconds", type=positive, default=180, help="a generator fails after so long without progress (%(default)s)")
    add("--report-seconds", type=positive, default=20, help="between lines of progress (%(default)s)")
    return parser


def parse_options() -> argparse.Namespace:
    parser = make_parser()
    options = parser.parse_args()
    connected = options.fleet == "connected"
    options.nodes, options.devices = options.nodes or SIZES[options.fleet][0], options.devices or SIZES[options.fleet][1]
    options.generators = options.generators or math.ceil(options.devices / DEVICES_OF_A_GENERATOR[options.fleet])
    options.status = connected if options.status is None else options.status
    if not os.access(options.bench, os.X_OK):
        parser.error(f"{options.bench} is not an executable file")
    if options.nodes < 2 and {"kill", "restart"} & set(options.steps):
        parser.error("--nodes: a kill or a restart needs at least 2")
    if not connected and (options.transient or "storm" in options.steps):
        parser.error("--transient and the step storm are for connected devices")
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if connected and options.devices / min(options.nodes, options.generators) + SPARE_DESCRIPTORS > limit:
        parser.error(f"a process may open {limit} descriptors: use more --nodes and --generators, or fewer --devices")
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that all processes are stopped
    with tempfile.TemporaryDirectory(prefix="skeinmq-large-", dir=DATA) as folder, \
            stopping(Nodes(pathlib.Path(folder), options)) as cluster, keep_logs(cluster), stopping(Run(cluster, options)) as run:
        run.say(f"{options.devices:,} {options.fleet} devices, {options.nodes} nodes, {options.generators} generators, in {folder}")
        run.play()


if __name__ == "__main__":
    try:
        main()
    except RunError as error:
        sys.exit(f"FAILED: {error}")
