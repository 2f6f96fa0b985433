"""The loads of a fleet, and how one run of each is measured."""

import dataclasses
import json
import signal
import statistics
import time

import outage
from nodes import cpu_seconds
from setups import output_of, start_generator

SYNCS = "skeinmq_fsync_seconds_count"
STORM_CLIENTS = 1500
STORM_USERS = [f"stormc{number}" for number in range(STORM_CLIENTS)]


@dataclasses.dataclass(frozen=True)
class Load:
    """`groups` say where it runs: see setups_of() in fleet.py."""

    arguments: str
    groups: str
    warmup: float = dataclasses.field(default=0, kw_only=True)  # seconds in which each device sends its first message

    def run(self, bench, running, seconds):
        syncs = running.total(SYNCS)
        report = self.report(bench, running, seconds)
        # The syncs are counted from outside, so they include the warm-up, and those of connecting and subscribing.
        share = 1 if "--count" in self.arguments else seconds / (seconds + self.warmup_for(seconds))
        figures = figures_of(report, report["delivered"], running, share * (running.total(SYNCS) - syncs))
        if "--ack-delay-ms" in self.arguments and running.nodes:
            figures["bystander_ms"] = self.bystanders_wait(bench, running, seconds, report["connect_seconds"])
        return figures

    def warmup_for(self, seconds):
        return self.warmup or seconds / 4

    def report(self, bench, running, seconds):
        timing = ["--seconds", seconds, "--warmup", self.warmup_for(seconds)]
        return json.loads(output_of(start_generator(bench, running, [*self.arguments.split(), *timing])))

    def bystanders_wait(self, bench, running, seconds, connect_seconds):
        """A few pairs on other topics, whose subscribers answer at once. They get a run of their own, since they cost CPU too."""
        timing = ["--seconds", seconds * 3 / 4, "--warmup", connect_seconds + self.warmup_for(seconds) + seconds / 4]
        bystander = start_generator(bench, running, [*BYSTANDER.split(), *timing])
        try:
            self.report(bench, running, seconds)
            return json.loads(output_of(bystander))["ack_latency_us"]["p50"] / 1e3
        finally:
            bystander.kill()


class Repeated(Load):
    """The mean of runs that end after a count. One is too short: it pays for a whole flush of the store or none, and for fresh memory."""

    def run(self, bench, running, seconds):
        runs, end = [], time.monotonic() + 3 * seconds
        while not runs or time.monotonic() < end:
            runs.append(super().run(bench, running, seconds))
        return {figure: statistics.mean(run[figure] for run in runs) for figure in runs[0]}


class Storm(Load):
    """The figures are of a connection, and p99 is until its CONNACK. The first time the sessions are made, the second time they return."""

    def run(self, bench, running, seconds):
        for _ in range(2):
            syncs = running.total(SYNCS)
            report = json.loads(output_of(start_generator(bench, running, self.arguments.split(), tls=True)))
        report["seconds"] = report["connect_seconds"]
        return figures_of(report, report["connections"], running, running.total(SYNCS) - syncs)


@dataclasses.dataclass(frozen=True)
class Beside(Load):
    """A backlog beside other traffic. The rate is that of fetching the backlog, p99 and PUBACK are the other traffic's, CPU is of both."""

    live: str = ""

    def run(self, bench, running, seconds):
        syncs, cpu = running.total(SYNCS), sum(map(cpu_seconds, running.pids))
        live, backlog = self.report(bench, running, seconds)
        messages = live["delivered"] + backlog["delivered"]
        figures = {**figures_of(backlog, messages, running, running.total(SYNCS) - syncs),
                   "cpu_us": (sum(map(cpu_seconds, running.pids)) - cpu) / messages * 1e6,
                   "per_second": backlog["delivered"] / backlog["fetch_seconds"], "p99_ms": live["latency_us"]["p99"] / 1e3,
                   "puback_ms": live["ack_latency_us"]["p50"] / 1e3}
        if "--ack-delay-ms" in self.live:
            figures["bystander_ms"] = self.bystanders_wait(bench, running, seconds, live["connect_seconds"])
        return figures

    def warmup_for(self, seconds):
        return 0

    def report(self, bench, running, seconds):
        """The reports of the other traffic and of the backlog."""
        generators = [start_generator(bench, running, arguments) for arguments in
                      ([*self.live.split(), "--seconds", seconds, "--warmup", 0], self.arguments.split())]
        try:
            return [json.loads(output_of(each)) for each in generators]
        finally:
            generators[1].kill()


@dataclasses.dataclass(frozen=True)
class Outage:
    """It needs a cluster of its own, since it ends a node."""

    fault: signal.Signals
    groups: str = "three peer-cluster"

    def run(self, bench, running, seconds):
        del bench, seconds
        return {"gap_s": outage.longest_gap(running, self.fault)}


def figures_of(report, count, running, syncs):
    broker, count = report["broker"], max(count, 1)
    figures = {"cpu_us": broker["cpu_seconds"] / count * 1e6, "per_second": count / report["seconds"],
               "p99_ms": report["latency_us"]["p99"] / 1e3, "memory_mib": broker["rss_bytes"] / 2**20,
               "bytes": broker["written_bytes"] / count}
    if report["ack_latency_us"]["count"]:
        figures["puback_ms"] = report["ack_latency_us"]["p50"] / 1e3
    return figures | ({"syncs": syncs / count} if running.nodes else {})


# Pairs come in multiples of nine, so that each combination of a publisher's and its subscriber's node is as frequent as any other.
DENSE = "pairs --qos 1 --clients 54 --window 64 --same-pace"
SPARSE = "pairs --qos 1 --clients 999 --window 1 --size 256 --same-pace"
TELEMETRY = "fanin --qos 1 --clients 5000 --group 6 --size 256 --durable"
BACK_END = "fanin --qos 1 --clients 1000 --size 256 --durable"
BROADCAST = "fanout --qos 1 --clients 5000 --window 1 --size 256 --durable"
BACKLOG = "backlog --qos 1 --clients 90 --count 180000 --size 256"
TRAFFIC = "fanin --qos 1 --clients 300 --group 6 --size 256 --durable --rate 3000"
LARGE = "pairs --qos 1 --clients 9 --window 4 --size 65536 --same-pace --durable"
LATE = "--ack-delay-ms 20"  # a back end that stores a message before it answers
DISTANT = "--ack-delay-ms 150"  # a device on a mobile network
DEVICES = "--durable-publishers"  # a cluster relays two of three
BYSTANDER = "pairs --qos 1 --clients 5 --size 256 --durable --rate 100"
WATCHED = "late back end beside a bystander"
SATURATED, NEAR_SATURATION = "telemetry, saturated", "telemetry at 70 %"

# For brokers that go on loading code and settling after their start.
WARM_UP = Load("pairs --qos 1 --clients 9 --size 256 --durable --rate 300", "")

# Subscribers answer at once unless the name says "late" or "distant".
# In the order of a run: a low rate first, since what a heavy load leaves to do in the background would be charged to it.
LOADS = {
    "late back end, 300/s": Load(f"{BACK_END} {DEVICES} {LATE} --rate 300", "one three variant storing", warmup=3.4),
    "one back end, 300/s": Load(f"{BACK_END} --rate 300", "one three storing"),
    "telemetry, 300/s": Load(f"{TELEMETRY} --rate 300", "one three"),
    "late group, 3,000/s": Load(f"{TELEMETRY} {DEVICES} {LATE} --rate 3000", "one three variant", warmup=1.7),
    "distant devices, 3,000/s": Load(f"pairs --qos 1 --clients 1998 --size 256 --durable {DEVICES} {DISTANT} --rate 3000", "one three",
                                     warmup=0.7),
    WATCHED: Load("fanin --qos 1 --clients 100 --size 256 --durable --ack-delay-ms 10 --rate 5000", "one three unwaited"),
    "durable devices, QoS 0": Load(f"fanin --qos 0 --clients 1000 --size 256 --durable {DEVICES} --rate 3000", "one three", warmup=1),
    "telemetry, 3,000/s": Load(f"{TELEMETRY} --rate 3000", "one three"),
    "one in flight, QoS 0": Load("pairs --qos 0 --clients 50 --window 1 --same-pace", "one memory"),
    "one in flight, QoS 1": Load("pairs --qos 1 --clients 50 --window 1 --same-pace", "one memory"),
    "dense, QoS 0": Load("pairs --qos 0 --clients 54 --window 64 --same-pace", "one memory"),
    "1 to 500, QoS 0": Load("fanout --qos 0 --clients 500 --window 16", "one memory"),
    "100 to 1": Load("fanin --qos 1 --clients 100 --window 64 --same-pace", "one memory"),
    "dense, transient": Load(DENSE, "one three shards memory"),
    "sparse, transient": Load(SPARSE, "one three shards"),
    "one in flight, durable": Load("pairs --qos 1 --clients 198 --window 1 --size 256 --same-pace --durable", "one three storing"),
    "late back end, saturated": Load(f"{BACK_END} {LATE} --window 1 --same-pace", "one three storing"),
    "sparse, late": Load(f"{SPARSE} --durable {DEVICES} {LATE}", "one three variant"),
    "sparse, durable": Load(f"{SPARSE} --durable", "one three shards"),
    "dense, late": Load(f"{DENSE} --durable {DEVICES} {LATE}", "one three"),
    "dense, durable": Load(f"{DENSE} --durable", "one three variant storing"),
    "late group, saturated": Load(f"{TELEMETRY} {DEVICES} {LATE} --window 1 --same-pace", "three"),
    SATURATED: Load(f"{TELEMETRY} --window 1 --same-pace", "three"),
    NEAR_SATURATION: Load(TELEMETRY + " --rate {rate}", "three"),
    "1 to 5,000, distant": Load(f"{BROADCAST} {DISTANT}", "one three"),
    "1 to 5,000, durable": Load(BROADCAST, "one three"),
    "reconnect storm": Storm(f"connect --qos 1 --clients {STORM_CLIENTS} --id storm --topic storm --durable --subscribe --seconds 0",
                             "one three"),
    "stored and fetched": Repeated("backlog --qos 1 --clients 100 --count 50000 --stall-seconds 30", "one three variant storing"),
    "backlog under late traffic": Beside(BACKLOG, "one three", f"{TRAFFIC} {DEVICES} {LATE}"),
    "backlog under traffic": Beside(BACKLOG, "one three", TRAFFIC),
    "64 KiB, late": Load(f"{LARGE} {DEVICES} {LATE}", "one three"),
    "64 KiB, durable": Load(LARGE, "one three"),
    "a node is killed": Outage(signal.SIGKILL),
    "a node is frozen": Outage(signal.SIGSTOP),
}
