"""What happens to a target while 1,000 numbered messages a second flow. A fault is a context.

A fault that only a time-out reveals lasts until the connector has run into it (`outlasting`), and each for $FAULT_SECONDS (1) thousand
messages more. The tests run in a network of their own, where packets can be dropped.
"""

import contextlib
import math
import os
import signal

import pytest
from connectors import judge
from mqtt_client import DEADLINE
from network import Network, run, why_not

MESSAGES = int(float(os.environ.get("FAULT_SECONDS", 1)) * 1000)
WINDOW = 200


@pytest.fixture(scope="module")
def own_network():
    if why_not():
        pytest.skip(why_not())
    network = Network()
    try:
        with network.add("all").entered():
            yield
    finally:
        network.remove()


@pytest.fixture(params=["short", pytest.param("default", marks=pytest.mark.long)])
def timeouts(request):
    """timeouts(fields) gives the fields, which shorten a connector's time-outs, or none of them."""
    return lambda fields: fields if request.param == "short" else {}


@contextlib.contextmanager
def outlasting(fault, site, **errors):
    """By connector: a part of the error that its time-out makes."""
    with fault:
        for name, error in errors.items():
            site.wait(name, seconds=2 * DEADLINE, state="retrying", last_error=lambda why, error=error: error in why)
        yield


@contextlib.contextmanager
def between(begin, end):
    begin()
    try:
        yield
    finally:
        end()


def killed(server, how=signal.SIGKILL):
    return between(lambda: server.end(how), server.start)


def stopped(servers):
    def send(number):
        for server in servers:
            server.process.send_signal(number)
    return between(lambda: send(signal.SIGSTOP), lambda: send(signal.SIGCONT))


def cut_off(*ports):
    def rules(action):
        for port in ports:
            for side in ("--dport", "--sport"):
                run("iptables", "-w", action, "INPUT", "-p", "tcp", side, port, "-j", "DROP")
    return between(lambda: rules("-A"), lambda: rules("-D"))


def suffer(faults, *streams):
    """`faults` by name, one after the other. A stream is (source with `count`, what reads the target, duplicates that a fault may make)."""
    seen = [0] * len(streams)
    for name, fault in faults.items():
        streams[0][0].progress(300)
        with fault:
            streams[0][0].progress(MESSAGES)
        for source, *_ in streams:  # or a slow connector's backlog would multiply while the test waits for it
            source.limit = source.count + 2_000
        for index, (source, read, duplicates) in enumerate(streams):
            count = source.count
            now = judge(lambda: [number for number in read() if number <= count], count, seen[index] + duplicates)
            print(f"{name}, stream {index}: {count} so far, {now - seen[index]} duplicates")
            seen[index] = now
        for source, *_ in streams:
            source.limit = math.inf
    for (source, read, duplicates), before in zip(streams, seen):
        judge(read, source.finish(), before + duplicates)
