"""How long deliveries pause when one node of a cluster fails for good, seen by clients that work with any broker."""

import contextlib
import itertools
import os
import signal
import threading
import time
from collections.abc import Callable, Iterator

from compare import GENERATOR_CORE, Failure
from nodes import Client, wire
from setups import Running

PAIRS = 18
PAUSE = 0.25  # seconds between a publisher's messages
PATIENCE = 3  # seconds for which a client waits for an answer before it tries the next node
STEADY = 8  # messages that each pair exchanges before the fault, and after it
LIMIT = 90  # seconds for each of the two


class Pair:
    """A publisher, and a subscriber with a durable session. Each has a thread, and moves to the next node when its own fails."""

    def __init__(self, number: int, ports: list[int], over: threading.Event) -> None:
        self.topic, self.over = f"outage/{number}", over
        self.acknowledged = 0  # the messages are numbered from 0
        self.arrivals: dict[int, float] = {}
        self.subscribed = threading.Event()
        self.threads = [
            threading.Thread(target=self.roam, args=(self.publish, f"outagep{number}", True, cycle_from(ports, number))),
            threading.Thread(target=self.roam, args=(self.receive, f"outages{number}", False, cycle_from(ports, number // len(ports))))]

    def roam(self, serve: Callable[[Client], None], client_id: str, clean: bool, ports: Iterator[int]) -> None:
        with contextlib.suppress(OSError):  # the machine has no such core
            os.sched_setaffinity(0, {GENERATOR_CORE})
        while not self.over.is_set():
            # Client reports silence, a refusal and the end of the connection as failed assertions.
            with contextlib.suppress(OSError, AssertionError), contextlib.closing(Client(("127.0.0.1", next(ports)), 4)) as client:
                client.send(wire.connect(4, client_id, clean=clean))
                client.expect(wire.CONNACK, PATIENCE, reason=0)
                serve(client)
            self.over.wait(0.05)

    def publish(self, client: Client) -> None:
        while not self.over.is_set():
            if self.subscribed.is_set():
                client.send(wire.publish(4, self.topic, b"%d" % self.acknowledged, 1, client.new_id()))
                client.expect(wire.PUBACK, PATIENCE)
                self.acknowledged += 1
            self.over.wait(PAUSE)

    def receive(self, client: Client) -> None:
        if not (self.subscribed.is_set() and client.connack.session_present):
            client.send(wire.subscribe(4, client.new_id(), [(self.topic, 1)]))
        while not self.over.is_set():
            try:
                got = client.receive(2 * PAUSE)
            except AssertionError:
                client.send(wire.pingreq())
                got = client.receive(PATIENCE)
            if got is None or (got.kind == wire.SUBACK and got.codes != [1]):
                return
            if got.kind == wire.SUBACK:
                self.subscribed.set()
            elif got.kind == wire.PUBLISH:
                self.arrivals.setdefault(int(got.payload), time.monotonic())
                client.in_flight.pop(got.packet_id, None)
                client.send(wire.ack(4, wire.PUBACK, got.packet_id))

    def missing(self, count: int) -> list[int]:
        return [number for number in range(count) if number not in self.arrivals]

    def longest_gap(self) -> float:
        return max(later - earlier for earlier, later in itertools.pairwise(sorted(self.arrivals.values())))


def cycle_from(ports: list[int], first: int) -> Iterator[int]:
    return itertools.islice(itertools.cycle(ports), first, None)


def exchange(pairs: list[Pair], when: str) -> None:
    """Returns when each subscriber has all that was acknowledged so far, and STEADY messages more."""
    counts = {pair: pair.acknowledged + STEADY for pair in pairs}
    deadline = time.monotonic() + LIMIT
    while behind := [pair for pair, count in counts.items() if pair.missing(count)]:
        if time.monotonic() > deadline:
            lost = sum(len(pair.missing(pair.acknowledged)) for pair in behind)
            raise Failure(f"{when}: after {LIMIT} s {len(behind)} of {PAIRS} pairs are behind, by {lost} acknowledged messages")
        time.sleep(PAUSE)


def signal_all(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def longest_gap(running: Running, fault: signal.Signals) -> float:
    """Seconds between two deliveries to a subscriber. The last node gets the signal, and is dead afterwards."""
    over = threading.Event()
    pairs = [Pair(number, running.ports, over) for number in range(PAIRS)]
    threads = [thread for pair in pairs for thread in pair.threads]
    for thread in threads:
        thread.start()
    try:
        exchange(pairs, "before the fault")
        signal_all(running.last_node, fault)
        exchange(pairs, "while the node is away")
    finally:
        over.set()
        signal_all(running.last_node, signal.SIGKILL)
        for thread in threads:
            thread.join()
    return max(pair.longest_gap() for pair in pairs)
