"""Fixtures of the conformance tests: a broker for the whole run, others with settings, clients that are closed in the end."""

import itertools
import json
import os
import pathlib
import sys

import pytest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent)]
pytest.register_assert_rewrite("mqtt_client")

from broker import Broker  # noqa: E402  (the path above is needed first)
from mqtt_client import Client  # noqa: E402
from neighbour import Neighbour  # noqa: E402
from statements import SPECS  # noqa: E402

_numbers = itertools.count(1)
# These tests use topics that begin with $, or that leave no room for a prefix. tests/integration/test_tenants.py has what a tenant gets.
NOT_FOR_TENANTS = ("dollar_topics", "one_character_is_enough[$", "topics_of_65535_bytes", "a_refused_publish_has_an_error_code")


def pytest_configure(config):
    config.addinivalue_line("markers", "statement(spec, *numbers): the normative statements a test proves")
    config.addinivalue_line("markers", "settings: starts a broker with settings of its own")


def pytest_collection_modifyitems(items):
    """Writes what a test proves into the result file, where report.py reads it."""
    for item in items:
        level = item.callspec.params.get("version") if hasattr(item, "callspec") else None
        if any(part in item.name for part in NOT_FOR_TENANTS):
            item.add_marker(pytest.mark.only_if(not os.environ.get("CONFORMANCE_TENANT")))
        if {"broker_with", "broker_from_file"} & set(getattr(item, "fixturenames", ())):
            item.add_marker("settings")
        for mark in item.iter_markers("statement"):
            spec, *numbers = mark.args
            if level is None or SPECS[spec] == level:
                item.user_properties += [("statement", f"{spec} {number}") for number in numbers]
        item.user_properties.append(("version", str(level)))


@pytest.fixture(scope="session")
def broker():
    """The broker of the whole run, with default settings."""
    running = Broker.start()
    yield running
    running.stop()


@pytest.fixture
def broker_with():
    """Starts a broker with settings: broker_with(limits__receive_maximum=2). It is stopped, and checked, at the end."""
    started = []

    def start(**settings):
        started.append(Broker.start(**settings))
        return started[-1]

    yield start
    for running in started:
        running.stop()


@pytest.fixture
def broker_from_file(tmp_path):
    """Starts a single node for what only a file can set: broker_from_file({"connectors": [...]}, listener="authentication=users")."""
    started = []

    def start(config, listener=""):
        file = tmp_path / "broker.yaml"
        file.write_text(json.dumps(config))
        started.append(Broker.start_from_file(file, listener))
        return started[-1]

    yield start
    for running in started:
        running.stop()


@pytest.fixture
def name():
    """A word used nowhere else in this run: topics and client ids begin with it. It has letters and digits only."""
    return f"t{os.getpid() % 100000}x{next(_numbers)}"


@pytest.fixture
def neighbour(broker):
    """None unless the suite runs as a tenant."""
    made = broker.neighbour and Neighbour(broker.neighbour)
    yield made
    if made:
        made.check()


@pytest.fixture
def dial(broker, neighbour):
    """Opens a connection without sending CONNECT: dial(5). It is closed with the test."""
    made = []

    def make(version, to=None):
        made.append(Client((to or broker).address, version))
        return made[-1]

    yield make
    for client in made:
        client.close()


@pytest.fixture
def join(dial, neighbour):
    """Opens a connection that is accepted: join(5, "id", keep_alive=1). Further fields as for mqtt_wire.connect()."""

    def make(version, client_id="", to=None, **fields):
        client_id = client_id or f"c{os.getpid()}x{next(_numbers)}"
        client = dial(version, to).handshake(client_id, **fields)
        if neighbour and not to:
            neighbour.mirror(client, client_id)
        return client

    return make
