"""An InfluxDB as a fixture, and the readings that a connector writes to it."""

import json

import pytest
from databases import Influx
from support.broker import free_port

SECRETS = {"influx": "hush"}


@pytest.fixture(scope="module")
def influx(tmp_path_factory):
    with Influx(tmp_path_factory.mktemp("influx"), free_port()) as running:
        yield running


def reading(device, celsius, state):
    return f"fleet/{device}/telemetry", json.dumps({"temperature": celsius, "state": state})
