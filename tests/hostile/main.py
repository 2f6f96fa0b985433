"""The command line of tests/hostile.sh: a quiet time, a hostile one, and what is found afterwards."""

import argparse
import signal
import sys
import tempfile
import time
from xml.etree import ElementTree

from attacker import ATTACKS, Attackers
from innocents import Innocents
from victim import Victim, Watch

QUIET_SECONDS = 10
SILENCE_SECONDS = 50   # without a good answer to its probes, and Kubernetes may restart a pod (helm/skeinmq/values.yaml)
PATIENCE_SECONDS = 60  # after the attack, without any progress of the innocent


def say(text):
    print(text, flush=True)


def besiege(victim, watch, attackers, seconds):
    """The innocent, and when the quiet and the hostile time began and ended."""
    innocents = Innocents(victim.address)
    times = [time.monotonic()]
    time.sleep(QUIET_SECONDS)
    times.append(time.monotonic())
    attackers.start()
    begun = None
    while victim.alive() and time.monotonic() < (begun or times[1] + PATIENCE_SECONDS) + seconds:
        if begun is None and all(attackers.made().values()):
            begun = time.monotonic()
        time.sleep(0.1)
    times.append(time.monotonic())
    attackers.end()
    innocents.settle(PATIENCE_SECONDS, victim.alive)
    watch.end()
    return innocents, times


def restart(victim, watch, innocents):
    """What is wrong with it, or None. What attackers have stored may hurt only now, and what was acknowledged still has to come."""
    why = victim.restart()
    try:
        innocents.wait(innocents.served, "clients are served", PATIENCE_SECONDS)
    except AssertionError:
        return why or "clients are not served"
    innocents.settle(PATIENCE_SECONDS, victim.alive)
    watch.measure()
    return why


def judge(watch, attackers, innocents, memory_mib):
    """[(what has to hold, why it does not, or None)]"""
    lost = {session: sorted(messages)[:10] for session, messages in innocents.undelivered(0).items()}
    violations = innocents.violations()
    disordered = [each.text for each in violations if each.kind == "order"][:10]
    others = [each.text for each in violations if each.kind != "order"][:10]
    unanswered = innocents.unanswered()
    idle = [name for name, count in attackers.made().items() if not count]
    return [
        ("nothing acknowledged is lost", f"lost: {lost}" if lost else None),
        ("messages come in order", f"out of order: {disordered}" if disordered else None),
        ("sessions are kept, and no packet is unexplained", "; ".join(others) or None),
        ("each message has its answer in the end", f"{unanswered} have none" if unanswered else None),
        ("memory stays below what is allowed",
         None if watch.memory_mib < memory_mib else f"{watch.memory_mib:.0f} MiB, allowed are {memory_mib}"),
        ("probes are answered",
         None if watch.longest_silence < SILENCE_SECONDS else f"no good answer for {watch.longest_silence:.0f} s"),
        ("each attack was made", f"not: {idle}" if idle else None),
    ]


def p99_ms(innocents, begin, end):
    found = sorted(innocents.call(innocents.latencies, begin, end))
    return 1000 * found[len(found) * 99 // 100] if found else float("nan")


def report(victim, watch, attackers, innocents, times):
    """What is told and not judged."""
    say("\nattacks made: " + ", ".join(f"{name} {count}" for name, count in attackers.made().items()))
    if victim.alive():
        say("refused, closed or dropped by the broker:")
        for (metric, label), count in sorted(victim.refused().items()):
            say(f"  {metric} {label}: {count}")
    quiet, hostile = p99_ms(innocents, *times[:2]), p99_ms(innocents, *times[1:])
    say(f"innocent messages: {innocents.acknowledged()} acknowledged, "
        f"{sum(each.refused for each in innocents.publishers)} refused, "
        f"{sum(client.connects - 1 for client in innocents.clients)} reconnects")
    say(f"latency, p99: {quiet:.1f} ms in quiet, {hostile:.1f} ms under attack ({hostile / quiet:.1f} times)")
    say(f"probes: {watch.asked} asked, {watch.unanswered} without a good answer, the slowest took {watch.slowest:.1f} s")
    say(f"memory: {watch.memory_mib:.0f} MiB at most")


def write_junit(path, checks):
    suite = ElementTree.Element("testsuite", name="hostile")
    for name, why in checks:
        case = ElementTree.SubElement(suite, "testcase", classname="hostile", name=name)
        if why:
            ElementTree.SubElement(case, "failure", message=why)
    ElementTree.ElementTree(suite).write(path)


def play(victim, watch, attackers, options):
    """All of it; the checks."""
    innocents, times = besiege(victim, watch, attackers, options.minutes * 60)
    report(victim, watch, attackers, innocents, times)
    code, log = victim.running.process.poll(), victim.running.log()
    checks = [
        ("the process lives", None if code is None else f"exit code {code}"),
        ("it stops when it is told to, and serves clients again after its start", restart(victim, watch, innocents)),
        *judge(watch, attackers, innocents, options.memory),
    ]
    innocents.close()
    if any(why for _, why in checks):
        for text in (log, victim.running.log()):
            last = {" ".join(line.split()[2:3]): line[:300] for line in text.splitlines()}
            say("\nthe broker's log, the last line of each event:\n" + "\n".join(last.values()))
    return checks


def run(options):
    with tempfile.TemporaryDirectory(prefix="skeinmq-hostile-") as folder:
        victim = Victim(folder, options.memory)
        attackers = Attackers(victim, options.attacks)
        try:
            watch = Watch(victim)
            watch.start()
            say(f"pid {victim.running.pid}: {QUIET_SECONDS} s in quiet, then {options.minutes:g} min with {len(options.attacks)} attacks")
            return play(victim, watch, attackers, options)
        finally:
            attackers.end()
            victim.running.discard()


def main():
    parser = argparse.ArgumentParser(prog="hostile.sh", description="One real node, innocent clients, and attackers of every kind.")
    parser.add_argument("--minutes", type=float, default=60.0, help="default 60")
    parser.add_argument("--memory", type=int, default=1024, help="MiB that the node is allowed; default 1024")
    parser.add_argument("--attacks", type=lambda text: text.split(","), default=list(ATTACKS), help="default: " + ",".join(ATTACKS))
    parser.add_argument("--junitxml", help="file for the results")
    options = parser.parse_args()
    if unknown := set(options.attacks) - set(ATTACKS):
        parser.error(f"no such attack: {', '.join(unknown)}")
    # However it is ended, nothing stays behind.
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    checks = run(options)
    say("")
    for name, why in checks:
        say(f"{'FAILED' if why else 'ok    '} {name}{': ' + why if why else ''}")
    if options.junitxml:
        write_junit(options.junitxml, checks)
    failed = sum(why is not None for _, why in checks)
    say(f"{len(checks) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
