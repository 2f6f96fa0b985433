"""Formats for tests, as the manual has them, and a database."""

import pytest
import yaml
from connectors import blocks_of
from databases import Postgres, Schema

READING = bytes.fromhex("0d0000ac411007")  # 21.5 degrees, serial 7
READING_JSON = '{"temperature":21.5,"serial":7}'
# One of each type, for the fixture of stored formats.
EACH_TYPE = [{"name": "reading", "topics": ["protobuf"], "type": "protobuf", "message": "Reading",
              "proto": 'syntax = "proto3";\nimport "unit.proto";\nmessage Reading { float temperature = 1; Unit unit = 2; }\n',
              "imports": {"unit.proto": 'syntax = "proto3";\nenum Unit { CELSIUS = 0; }\n'}},
             *({"name": kind, "topics": [kind], "type": kind} for kind in ("cbor", "msgpack", "sparkplug"))]


def definitions_of(page, number=0):
    return yaml.safe_load(blocks_of(page, "yaml")[number])


def target_of(db):
    return {"name": "db", "type": "postgres", **db.login}


@pytest.fixture(scope="module")
def postgres():
    with Postgres() as server:
        yield server


@pytest.fixture
def db(postgres):
    return Schema(postgres)
