"""Fixtures of the integration tests: a broker, client makers, names nobody else uses."""

import itertools
import os
import pathlib
import resource
import sys

import pytest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent)]
sys.path.append(str(HERE.parent / "conformance"))  # the raw client: mqtt_client, mqtt_wire
sys.path.append(str(HERE.parent / "cluster"))  # network namespaces: network
sys.path.append(str(HERE.parent / "compat"))  # what earlier releases stored: deployment, stored
os.environ.setdefault("CONFORMANCE_DEADLINE", os.environ.get("INTEGRATION_PATIENCE", "60"))
pytest.register_assert_rewrite("admin_client", "busy_logins", "catalog_entries", "fixed_cluster", "mqtt_client", "offline_commands",
                               "persistence", "queue_sites", "resumed_sessions", "stored", "stored_version3")

import client_driver  # noqa: E402  (the paths above are needed first)
from persistence import Node  # noqa: E402
from support.broker import Broker, BrokerError, external_address, sanitized  # noqa: E402

# Thousands of connections are made from here. The broker raises its own soft limit by itself, so it gets the original one.
SOFT, HARD = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (HARD, HARD))

BUILDS = {"release": "the release build", "asan": "AddressSanitizer and UBSan", "tsan": "ThreadSanitizer"}
UNMARKED = pytest.StashKey()

_numbers = itertools.count(1)


def pytest_configure(config):
    for mark, build in BUILDS.items():
        config.addinivalue_line("markers", f"{mark}: the full run takes this file with {build} before the others")
    config.addinivalue_line("markers", "servers: needs what tests/helm/setup.sh --servers fetches")
    config.addinivalue_line("markers", "slow: takes a sanitizer's build long; no sample has it")
    config.addinivalue_line("markers", "nightly: left out before a merge; tests/run.sh --all runs it")
    config.addinivalue_line("markers", "long: slow and rarely decisive; tests/run.sh runs it with --all only, and on the release build")
    config.addinivalue_line("markers", "tls_between_nodes: left out with ThreadSanitizer, which cannot see gRPC's locks around OpenSSL")
    config.addinivalue_line("markers", "as_released: asks for something that a sanitizer's build does not have; left out there")


@pytest.hookimpl(tryfirst=True)  # before `-m` drops the tests without a mark
def pytest_collection_modifyitems(config, items):
    for item in items:
        if HERE in item.path.parents and not any(map(item.get_closest_marker, BUILDS)):
            item.stash[UNMARKED] = True
            for mark in BUILDS:
                item.add_marker(mark)
    try:
        if external_address() or not sanitized():
            return
    except BrokerError as problem:
        raise pytest.UsageError(str(problem)) from None
    unfit = ("as_released", "tls_between_nodes") if sanitized(b"tsan") else ("as_released",)
    left_out = [item for item in items if any(map(item.get_closest_marker, unfit))]
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if item not in left_out]


def pytest_runtest_setup(item):
    if UNMARKED in item.stash:
        pytest.fail(f"{item.path.name} names no build: set `pytestmark` to one or more of the marks "
                    f"{', '.join(BUILDS)} (tests/integration/README.md)", pytrace=False)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    """A failure shows the end of each broker's log, which is removed with the broker."""
    report = (yield).get_result()
    if report.failed:
        logs = [(each.port, each.log()) for each in Broker.instances]
        report.sections += [(f"log of the broker on port {port} (end)", log[-8000:]) for port, log in logs if log]


@pytest.fixture(scope="module")
def broker():
    """A broker with two shards for the whole file."""
    with Broker.start(shards=2) as running:
        yield running


@pytest.fixture
def start_broker():
    """Starts further brokers: start_broker(shards=4, settings={...}). They are stopped, and checked, at the end of the test."""
    started = []

    def start(**arguments):
        started.append(Broker.start(**arguments))
        return started[-1]

    yield start
    problems = []
    for running in reversed(started):
        try:
            running.stop()
        except AssertionError as problem:
            problems.append(str(problem))
    assert not problems, "\n".join(problems)


@pytest.fixture
def node(tmp_path):
    """A broker whose data directory stays while it is ended and started again."""
    made = Node(tmp_path / "data").start()
    yield made
    made.close_clients()
    if made.running:
        made.running.stop()


@pytest.fixture
def name():
    """A short name used nowhere else: topics and client ids of this test begin with it. 3.1 allows 23 bytes an id."""
    return f"t{os.getpid() % 100000}-{next(_numbers)}"


@pytest.fixture
def new_client(broker, tmp_path):
    """Makes real clients of the file's broker: new_client("paho1", "5"). They are ended with the test."""
    made = []

    def make(kind, version):
        made.append(client_driver.make_client(kind, version, broker.address, tmp_path))
        return made[-1]

    yield make
    for client in made:
        client.close()


@pytest.fixture
def mosquitto_sub(broker):
    """Runs mosquitto_sub: mosquitto_sub("5", ["a/#"], qos=1, arguments=["-c"]). It is ended with the test."""
    made = []

    def make(version, filters, qos=0, arguments=()):
        made.append(client_driver.MosquittoSubscriber(version, broker.address, filters, qos, arguments))
        return made[-1]

    yield make
    for subscriber in made:
        subscriber.close()
