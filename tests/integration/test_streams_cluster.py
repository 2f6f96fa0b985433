"""A stream on three nodes: its readers and a replay go on after a failover."""

import json
import pathlib

import mqtt_wire as wire
import pytest
from admin_document import api
from connectors import wait_for
from databases import Postgres, Schema
from declared_queues import Site
from definitions import apply, user_properties, wait_for_catalog
from mqtt_client import DEADLINE
from postgres_standby import INSERT, TABLE
from streams import ALL, CONFIG, READINGS, REPLAYS, read, served, since, write
from support.broker import wait_until

pytestmark = pytest.mark.tsan


def test_a_reader_gets_each_message_in_order_through_a_failover_and_a_return(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path, "etcd") as site:
        owner = served(site.restart(CONFIG).node()).owner
        other = next(name for name in site.nodes if name != owner)
        writer = site.connect("writer", other)
        write(writer, range(1_000))
        reader = site.connect("reader", other, props=[(wire.RECEIVE_MAXIMUM, 10)])
        reader.subscribe(ALL, qos=1, props=since("earliest"))
        assert read(reader, 100) == list(range(100))
        site.kill(owner)
        served(site.nodes[other], messages=1_000)
        write(writer, range(1_000, 1_100))
        site.start(owner).wait_whole()
        write(writer, range(1_100, 1_200))
        got = [reader.take() for _ in range(1_100)]
        assert [(int(each.payload), int(user_properties(each)["stream-sequence"])) for each in got] == [
            (number, number + 1) for number in range(100, 1_200)]


@pytest.mark.parametrize("victim", ["stream", "connector"])
def test_a_replay_into_postgresql_misses_no_row_through_a_failover(tmp_path: pathlib.Path, victim: str) -> None:
    count = 12_000  # more than a replay puts into a queue at once
    with Postgres() as server, Site(tmp_path, "etcd") as site:
        db = Schema(server)
        db.ask(TABLE)
        target = {"name": "db", "type": "postgres", **db.login}
        site.restart(json.dumps({"streams": [READINGS], "targets": [target]}))
        wait_for_catalog(*site.nodes.values())
        write(site.join("writer"), range(count), devices=50)
        apply(site.node(), {"connectors": [{"name": "db", "target": "db", "from": [ALL], "sql": INSERT, "timeout": "60s"}]})
        owners = {"stream": served(site.node()).owner, "connector": wait_for(site.node(), "db", state="running")["node"]}
        with server.connect() as holder:
            holder.cursor().execute(f"LOCK {db.user}.numbers")
            api(site.node(), REPLAYS, "POST", into="connector/db", since="1h")
            served(site.node(), replays=lambda replays: replays and 0 < replays[0]["left"] < count)
            site.kill(owners[victim])
        wait_until(lambda: db.column("SELECT count(DISTINCT value) FROM numbers") == [count], 3 * DEADLINE, "all are rows")
        served(site.node(), replays=[])
        assert db.column("SELECT DISTINCT publisher FROM numbers") == ["writer"]


@pytest.mark.parametrize("victim", ["stream", "connector"])
def test_a_replay_that_runs_twice_through_a_failover_leaves_exactly_the_live_rows(tmp_path: pathlib.Path, victim: str) -> None:
    count = 12_000  # more than a replay puts into a queue at once
    rows = "SELECT id, time, value FROM numbers ORDER BY value"
    with Postgres() as server, Site(tmp_path, "etcd") as site:
        db = Schema(server)
        db.ask("CREATE TABLE numbers (id uuid, time timestamptz, value int, PRIMARY KEY (id, time))")
        site.restart(json.dumps({"streams": [READINGS], "targets": [{"name": "db", "type": "postgres", **db.login}]}))
        wait_for_catalog(*site.nodes.values())
        insert = "INSERT INTO numbers SELECT id, time, payload::int FROM messages ON CONFLICT DO NOTHING"
        apply(site.node(), {"connectors": [{"name": "db", "target": "db", "from": [ALL], "sql": insert, "timeout": "60s"}]})
        owners = {"stream": served(site.node()).owner, "connector": wait_for(site.node(), "db", state="running")["node"]}
        for first in range(0, count, count // len(site.nodes)):
            write(site.join(), range(first, first + count // len(site.nodes)), devices=50)
        wait_until(lambda: db.column("SELECT count(*) FROM numbers") == [count], 3 * DEADLINE, "all are rows")
        live = db.ask(rows)
        db.ask("DELETE FROM numbers WHERE value % 3 = 0")

        def wait_replayed() -> None:
            wait_until(lambda: db.column("SELECT count(DISTINCT value) FROM numbers") == [count], 3 * DEADLINE, "all are rows again")
            served(site.node(), replays=[])
            wait_for(site.node(), "db", 3 * DEADLINE, state="running", queued_messages=0)

        with server.connect() as holder:
            holder.cursor().execute(f"LOCK {db.user}.numbers")
            api(site.node(), REPLAYS, "POST", into="connector/db", since="1h")
            served(site.node(), replays=lambda replays: replays and 0 < replays[0]["left"] < count)
            site.kill(owners[victim])
        wait_replayed()
        db.ask("DELETE FROM numbers WHERE value % 5 = 0")
        api(site.node(), REPLAYS, "POST", into="connector/db", since="1h")
        wait_replayed()
        assert db.ask(rows) == live
