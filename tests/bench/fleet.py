#!/usr/bin/python3
"""What a fleet's loads cost on one node and on three, beside an older build and beside other brokers.

    tests/bench/fleet.py [--baseline SKEINMQD] [--rabbitmq RABBITMQ-SERVER] [--nats NATS-SERVER] [--flashmq FLASHMQ]
                         [--bifromq BIN/STANDALONE.SH]

Brokers and etcd share core 0; the generator has core 1. In each round every setup is started anew. Setups that are compared run side by
side and take turns at each load, since a shared machine changes its speed within minutes. A figure is the median of the rounds, and a
ratio the median of the rounds' ratios. CPU, syncs and bytes are of all nodes, for one delivered message; the syncs include those of
connecting. PUBACK is the publishers' median wait for it, and "bystander" is that wait for publishers with other subscribers.
The gap is the longest pause of deliveries after a node has failed. Exit code 1 when a run of SkeinMQ fails, as by a lost
or repeated message; the failure of another broker is reported in its row.

BifroMQ gets faster for minutes while Java compiles it. So it repeats each load until its CPU figure is steady, and gets no figure if
that takes longer than --warm-minutes. It keeps three copies, as SkeinMQ does, but does not sync.
"""

import argparse
import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import shutil
import signal
import statistics
import sys
import tempfile
import time

import arguments
import plot
from compare import BENCH, BROKER_CORE, GENERATOR_CORE, Failure, raise_descriptor_limit, show_progress
from loads import LOADS, NEAR_SATURATION, SATURATED, STORM_USERS, WARM_UP, WATCHED, Outage
from offline import fdatasyncs
from peers import BifroMq, FlashMq, Mosquitto, Nats, RabbitMq
from setups import DATA, DEFAULT_COPIES, Skein

ONE, THREE, BASE = "1 node", "3 nodes", "baseline, "
UNWAITED = "1 node, ack_wait 0"
WARM_UP_SECONDS = 16  # and a quarter more
TWO_SHARDS = "1 node, 2 shards"
STEADY_RUNS, STEADY_SECONDS, STEADY_SPREAD = 4, 24, 1.1  # so many successive runs of that length differ by this factor at most
COLUMNS = {"cpu_us": "CPU us", "per_second": "a second", "p99_ms": "p99 ms", "memory_mib": "MiB", "syncs": "syncs", "bytes": "bytes",
           "puback_ms": "PUBACK ms", "bystander_ms": "bystander", "gap_s": "gap s"}

# name: (factor, (load, setup) divided by (load, setup), figure)
RATIOS = {
    "a bystander's wait for PUBACK against ack_wait 0": (1, (WATCHED, ONE), (WATCHED, UNWAITED), "bystander_ms"),
    **{f"sparse, durable against transient, {setup}": (1, ("sparse, durable", setup), ("sparse, transient", setup), "cpu_us")
       for setup in (ONE, THREE)},
    **{f"three nodes against one, {load}": (3, (load, ONE), (load, THREE), "cpu_us")
       for load in ("sparse, late", "dense, durable", "sparse, durable", "dense, transient", "sparse, transient")},
    **{f"{load} against the baseline, {COLUMNS[figure]}": (1, (load, THREE), (load, BASE + THREE), figure)
       for load, figure in (("telemetry, 300/s", "bytes"), ("telemetry, 3,000/s", "bytes"), (NEAR_SATURATION, "p99_ms"))},
    **{f"{peer} against SkeinMQ, {load}": (1, (load, peer), (load, ours), "cpu_us")
       for peer, ours, load in (("RabbitMQ, 3 nodes", THREE, "one back end, 300/s"), ("RabbitMQ, 3 nodes", THREE, "one in flight, durable"),
                                ("RabbitMQ, 3 nodes", THREE, "late back end, 300/s"),
                                ("RabbitMQ, 3 nodes", THREE, "late back end, saturated"),
                                ("FlashMQ", ONE, "one in flight, QoS 0"), ("FlashMQ", ONE, "one in flight, QoS 1"))},
    **{f"BifroMQ against SkeinMQ, {title}": (1, (title, f"BifroMQ, {THREE}"), (title, THREE), "cpu_us") for title in LOADS},
    **{f"two shards against one, {title}": (1, (title, TWO_SHARDS), (title, ONE), "cpu_us") for title in LOADS},
}


def print_machine():
    model = re.search(r"^model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8"), re.MULTILINE)
    with tempfile.TemporaryDirectory(dir=DATA) as folder:
        syncs = fdatasyncs(pathlib.Path(folder), 0.5)
    print(f"{model[1] if model else 'unknown CPU'}, {os.cpu_count()} cores; {DATA} syncs 4 KiB {syncs:,.0f} times a second", flush=True)


def setups_of(options):
    """{name: (setup, the groups of loads that it runs)}"""
    slow_sync = str(pathlib.Path(options.bench).resolve().parents[2] / "tests/bench/libskein_slow_sync.so")
    ours = {ONE: ({"nodes": 1}, "one"), THREE: ({"nodes": 3}, "three"), TWO_SHARDS: ({"nodes": 1, "shards": 2}, "shards"),
            "3 nodes, 2 shards": ({"nodes": 3, "shards": 2}, "variant"),
            "3 nodes, mutual TLS": ({"nodes": 3, "tls_between_nodes": True}, "variant"),
            "3 nodes, 2 shards, mutual TLS": ({"nodes": 3, "shards": 2, "tls_between_nodes": True}, "variant"),
            "3 nodes, 5 ms a sync": ({"nodes": 3, "preload": slow_sync}, "variant"),
            UNWAITED: ({"nodes": 1, "settings": ("storage.ack_wait=0ms",)}, "unwaited")}
    found = {}
    for name, (fields, group) in ours.items():
        if options.baseline and name != UNWAITED:
            found[BASE + name] = (Skein(options.baseline, copies=options.copies, **fields), group)
        found[name] = (Skein(options.skeinmqd, copies=options.copies, **fields), group)
    if options.mosquitto:
        found |= {"mosquitto": (Mosquitto(options.mosquitto), "memory"),
                  "mosquitto, nodelay": (Mosquitto(options.mosquitto, nodelay=True), "memory")}
    if options.flashmq:
        found["FlashMQ"] = (FlashMq(options.flashmq), "memory")
    for name, kind, program in (("RabbitMQ", RabbitMq, options.rabbitmq), ("nats-server", Nats, options.nats)):
        if program:
            found |= {f"{name}, {ONE}": (kind(program, 1), "storing"), f"{name}, {THREE}": (kind(program, 3), "storing peer-cluster")}
    if options.bifromq:
        found[f"BifroMQ, {THREE}"] = (BifroMq(options.bifromq, 3), "storing")
    return {name: each for name, each in found.items() if not options.setup or name in options.setup}


def parties_of(options, setups):
    """Lists of (load, setup), whose setups run side by side. Other brokers that store stay apart, since they use the CPU while idle."""
    parties = collections.defaultdict(list)
    for title, load in LOADS.items():
        for name, (_, groups) in setups.items():
            if set(groups.split()).isdisjoint(load.groups.split()) or (options.load and not any(text in title for text in options.load)):
                continue
            party = "" if groups in ("one", "three", "shards", "unwaited", "memory") else name.removeprefix(BASE)
            parties[(title, name) if isinstance(load, Outage) else party].append((title, name))
    return parties.values()


def warm_until_steady(measure, minutes):
    """Calls `measure` until its results are steady, and raises Failure if they are not after `minutes`. Until then, runs may fail."""
    costs, end = [], time.monotonic() + 60 * minutes
    while time.monotonic() < end:
        try:
            costs.append(measure())
        except Failure:
            costs.append(None)
            if costs[-STEADY_RUNS:] == [None] * STEADY_RUNS:
                raise
        last = costs[-STEADY_RUNS:]
        if len(last) == STEADY_RUNS and all(last) and max(last) <= STEADY_SPREAD * min(last):
            return
    raise Failure(f"not steady within --warm-minutes {minutes:g}; CPU us of the runs: {'; '.join(map(number, costs))}")


def run_party(options, setups, turns, runs, failures):
    def note(failure, title, name):
        if isinstance(setups[name][0], Skein) and not name.startswith(BASE):
            raise Failure(f"{name}, {title}: {failure}") from None
        failures[title, name] = str(failure).splitlines()[0]

    with contextlib.ExitStack() as stack:
        running = {}
        for name in dict.fromkeys(name for _, name in turns):
            try:
                running[name] = stack.enter_context(setups[name][0].start(STORM_USERS))
            except Failure as failure:
                for turn in (turn for turn in turns if turn[1] == name):
                    note(failure, *turn)
        cold = {name for name in running if "storing" in setups[name][1]}
        for title, name in turns:
            load = LOADS[title]
            if (title, name) in failures or (title == NEAR_SATURATION and not runs[SATURATED]):
                continue
            if title == NEAR_SATURATION:  # of the first setup that was measured, for all
                rate = round(0.7 * next(iter(runs[SATURATED].values()))[0]["per_second"])
                load = dataclasses.replace(load, arguments=load.arguments.format(rate=rate))
            show_progress(f"{name}: {title}")
            try:
                if isinstance(setups[name][0], BifroMq):
                    warm_until_steady(lambda: load.run(options.bench, running[name], STEADY_SECONDS)["cpu_us"], options.warm_minutes)
                elif name in cold and not isinstance(load, Outage):
                    cold.remove(name)
                    WARM_UP.run(options.bench, running[name], WARM_UP_SECONDS)
                figures = load.run(options.bench, running[name], options.seconds)
                runs[title].setdefault(name, []).append(figures)
            except Failure as failure:
                note(failure, title, name)
    show_progress("")


def print_ratio(title, runs, factor, cells, figure):
    above, below = (runs.get(load, {}).get(setup, []) for load, setup in cells)
    ratios = [factor * one[figure] / other[figure] for one, other in zip(above, below) if other.get(figure)]
    if ratios:
        print(f"{title:84}{statistics.median(ratios):6.2f}  ({min(ratios):.2f} to {max(ratios):.2f})")


def print_ratios(runs):
    print()
    for title, (factor, *cells, figure) in RATIOS.items():
        print_ratio(title, runs, factor, cells, figure)
    for setup in dict.fromkeys(name for by_setup in runs.values() for name in by_setup):
        for load in LOADS:
            print_ratio(f"CPU against the baseline, {setup}: {load}", runs, 1, ((load, setup), (load, BASE + setup)), "cpu_us")


def number(value):
    return "-" if value is None else f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def print_tables(medians, failures):
    for title in LOADS:
        failed = {name: why for (load, name), why in failures.items() if load == title}
        if title in medians or failed:
            print(f"\n{title:42}" + "".join(f"{heading:>11}" for heading in COLUMNS.values()))
        for name, row in medians.get(title, {}).items():
            print(f"  {name:40}" + "".join(f"{number(row.get(figure)):>11}" for figure in COLUMNS))
        for name, why in failed.items():
            print(f"  {name:40} failed: {why}")


def is_drawn(title, name):
    return "storing" in LOADS[title].groups and name.endswith(THREE)


def check_choice(parser, options):
    """Each --load and --setup has to lead to a run."""
    known = setups_of(argparse.Namespace(**{**vars(options), "setup": None}))
    for name in set(options.setup or ()) - set(known):
        parser.error(f"--setup: there is no {name!r}, only: {'; '.join(known)}")
    for text in options.load or ():
        if not any(text in title for title in LOADS):
            parser.error(f"--load: no name contains {text!r}: {'; '.join(LOADS)}")
    turns = [turn for party in parties_of(options, setups_of(options)) for turn in party]
    for text in options.load or ():
        if not any(text in title for title, _ in turns):
            parser.error(f"--load: no chosen setup runs {text!r}")
    for name in set(options.setup or ()) - {name for _, name in turns}:
        parser.error(f"--setup: {name!r} runs none of the chosen loads")
    if {title for title, _ in turns} & {SATURATED, NEAR_SATURATION} == {NEAR_SATURATION}:
        parser.error(f"--load: {NEAR_SATURATION!r} takes its rate from {SATURATED!r}; choose both")
    if options.svg and not any(is_drawn(*turn) for turn in turns):
        parser.error("--svg: none of these loads is run on three nodes: " + "; ".join(title for title in LOADS if is_drawn(title, THREE)))


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="loads:\n  " + "\n  ".join(LOADS))
    parser.add_argument("--skeinmqd", default=os.environ.get("SKEINMQD", "build/release/cmd/skeinmqd/skeinmqd"))
    parser.add_argument("--bench", default=os.environ.get("SKEINMQ_BENCH", BENCH))
    parser.add_argument("--baseline", help="another build of skeinmqd")
    parser.add_argument("--mosquitto", default=shutil.which("mosquitto", path="/usr/sbin"))
    for flag in ("--rabbitmq", "--nats", "--flashmq", "--bifromq"):
        parser.add_argument(flag, metavar="PROGRAM")
    parser.add_argument("--copies", type=arguments.count, default=DEFAULT_COPIES, help="in SkeinMQ's clusters (%(default)s)")
    parser.add_argument("--rounds", type=arguments.count, default=3, help="how often each load is run (%(default)s)")
    parser.add_argument("--seconds", type=arguments.positive, default=2, help="measured time of each run (%(default)s)")
    parser.add_argument("--warm-minutes", type=arguments.positive, default=20, help="time for BifroMQ to become steady (%(default)s)")
    parser.add_argument("--load", action="append", help="only loads whose name contains this; may be repeated")
    parser.add_argument("--setup", action="append", help="only the setup of this name, such as '3 nodes'; may be repeated")
    parser.add_argument("--json", type=arguments.output_file, help="write the medians and all runs to this file")
    parser.add_argument("--svg", type=arguments.output_file, help="draw the CPU of the durable loads on three nodes into this file")
    options = parser.parse_args()
    for name in ("skeinmqd", "bench", "baseline", "mosquitto", "rabbitmq", "nats", "flashmq", "bifromq"):
        if program := getattr(options, name):
            if not os.access(program, os.X_OK):
                parser.error(f"--{name}: {program} is not an executable file")
            setattr(options, name, os.path.abspath(program))
    check_choice(parser, options)
    for setup, _ in setups_of(options).values():
        if getattr(setup, "preload", "") and not os.path.exists(setup.preload):
            parser.error(f"{setup.preload} is missing: build the target skein_slow_sync")
    if not {BROKER_CORE, GENERATOR_CORE} <= os.sched_getaffinity(0):
        parser.error("cores 0 and 1 are needed: one for the brokers, one for the generator")
    return options


def main():
    options = parse_arguments()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # so that the brokers are stopped
    raise_descriptor_limit(8192)
    os.sched_setaffinity(0, {BROKER_CORE})  # inherited by the brokers and etcd
    print_machine()
    runs, failures = collections.defaultdict(dict), {}
    setups = setups_of(options)
    for turn in range(options.rounds):
        for turns in parties_of(options, dict(reversed(setups.items())) if turn % 2 else setups):
            run_party(options, setups, turns, runs, failures)
    medians = {title: {name: {figure: statistics.median(run[figure] for run in found) for figure in found[0]}
                       for name, found in by_setup.items()} for title, by_setup in runs.items() if by_setup}
    print_tables(medians, failures)
    print_ratios(runs)
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps({"medians": medians, "runs": runs}, indent=1) + "\n")
    if options.svg:
        groups = {title: {f"SkeinMQ, {name}" if name == THREE else name: row["cpu_us"]
                          for name, row in medians.get(title, {}).items() if is_drawn(title, name)} for title in LOADS}
        plot.bars(options.svg, {title: bars for title, bars in groups.items() if bars}, "CPU of all nodes for a delivered message, µs")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"fleet.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
