"""The broker and PostgreSQL are killed under numbered QoS 2 messages: each is one row in the end."""

import contextlib
import signal
import time

import pytest
from connectors import Cluster, Numbers, Site, wait_for, write_config
from databases import PgBouncer, Postgres, Schema, freeze, publish_all
from mqtt_client import DEADLINE
from postgres_standby import INSERT, TABLE, primary_and_standby
from support.broker import wait_until

pytestmark = [pytest.mark.release, pytest.mark.slow]


class SoManyNumbers(Numbers):
    """It goes `lead` beyond the count that was asked for last, so that each fault meets messages, however long the others took."""

    def __init__(self, addresses, total, lead):
        super().__init__(addresses, "t")
        self.total, self.lead, self.limit = total, lead, 0

    def reach(self, count):
        self.limit = min(count + self.lead, self.total)
        wait_until(lambda: self.count >= count, 3 * DEADLINE + (count - self.count) / 100, f"{count} are published")


def assert_each_is_one_row(db, broker, total):
    wait_until(lambda: db.column("SELECT count(DISTINCT value) FROM numbers") == [total] or time.sleep(0.2), 3 * DEADLINE, "all are rows")
    wait_for(broker, "db", state="running", queued_messages=0, dead_letters=0)
    assert db.ask("SELECT count(*), min(value), max(value), array_agg(DISTINCT publisher) FROM numbers") == [
        (total, 1, total, ["numbers-t"])]


def kill_and_start(server):
    server.end(signal.SIGKILL)
    server.start()


def suffer_kills(numbers, kill_broker, kills, db, standby):
    """Of the broker so many, of the database half as many, and at last the standby takes over."""
    steps = [kill_broker, lambda: kill_and_start(db.server), kill_broker] * (kills // 2)
    for number, step in enumerate(steps, 1):
        numbers.reach(number * numbers.total // (len(steps) + 2))
        step()
    wait_until(lambda: db.server.ask("SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication") == [(True,)], 3 * DEADLINE,
               "the standby has caught up after the last kill")
    numbers.reach((len(steps) + 1) * numbers.total // (len(steps) + 2))
    db.server.end(signal.SIGKILL)
    assert standby.ask("SELECT pg_promote()") == [(True,)]
    db.server = standby
    numbers.reach(numbers.total)
    assert numbers.finish() == numbers.total


def test_a_statement_that_writes_through_a_function_finds_the_primary(tmp_path):
    """Without messages it writes nothing, so a standby takes it."""
    with primary_and_standby() as (db, _):
        db.ask("CREATE FUNCTION keep(uuid) RETURNS void LANGUAGE sql AS 'INSERT INTO numbers VALUES ($1)'")
        with Site(tmp_path, db.connector("SELECT keep(id) FROM messages")) as site:
            publish_all(site, [("t", b"1")])
            wait_until(lambda: db.column("SELECT count(*) FROM numbers") == [1] or time.sleep(0.1), DEADLINE, "it is a row")


def test_a_message_that_makes_the_statement_time_out_holds_up_no_other_device(tmp_path):
    with Postgres() as server:
        db = Schema(server)
        db.ask(TABLE)
        sql = "INSERT INTO numbers SELECT id, payload::int FROM messages WHERE pg_sleep(payload::int)::text = '' ON CONFLICT DO NOTHING"
        with Site(tmp_path, db.connector(sql, timeout="1s", concurrency=1)) as site:
            publish_all(site, [("t/slow", b"1000"), *((f"t/{device}", b"0") for device in range(20))])
            wait_until(lambda: db.column("SELECT count(*) FROM numbers") == [20] or time.sleep(0.1), DEADLINE, "the others are rows")


def test_kills_of_a_node_and_of_the_database_and_a_switch_to_the_standby(tmp_path):
    with primary_and_standby() as (db, standby), Site(tmp_path, db.connector(INSERT)) as site, \
            SoManyNumbers(lambda: [site.address], 2000, 300) as numbers:
        suffer_kills(numbers, lambda: site.again("kill"), 2, db, standby)
        assert_each_is_one_row(db, site.running, numbers.total)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_100000_rows_after_20_kills_of_the_owner_and_10_of_the_database(tmp_path):
    def kill_owner():
        cluster.wait_balanced()
        name = wait_for(cluster.nodes["a"], "db", node=bool)["node"]
        cluster.kill(name)
        wait_for(next(iter(cluster.nodes.values())), "db", node=lambda node: node not in (name, None))
        cluster.start(name)

    with primary_and_standby() as (db, standby), \
            contextlib.closing(Cluster(tmp_path, arguments=["--config", write_config(tmp_path, [db.connector(INSERT)])])) as cluster:
        wait_for(cluster.nodes["a"], "db", state="running")
        with SoManyNumbers(cluster.addresses, 100_000, 2500) as numbers:
            suffer_kills(numbers, kill_owner, 20, db, standby)
        assert_each_is_one_row(db, cluster.nodes["a"], numbers.total)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_the_same_counts_through_pgbouncer(tmp_path):
    with Postgres() as server:
        db = Schema(server)
        db.ask(TABLE)
        with PgBouncer(db) as pooler, Site(tmp_path, db.connector(INSERT, url=pooler.url)) as site, \
                SoManyNumbers(lambda: [site.address], 100_000, 2000) as numbers:
            steps = [lambda: site.again("kill"), lambda: kill_and_start(server), lambda: site.again("kill"), lambda: kill_and_start(pooler)]
            for number, step in enumerate(steps * 10, 1):
                numbers.reach(number * 2400)
                step()
            numbers.reach(numbers.total)
            assert_each_is_one_row(db, site.running, numbers.finish())


def test_what_a_crash_repeats_is_a_dead_letter_without_on_conflict_and_an_outage_only_delays(tmp_path):
    with Postgres() as server:
        db = Schema(server)
        db.ask(TABLE)
        with Site(tmp_path, db.connector(INSERT.removesuffix(" ON CONFLICT DO NOTHING"), timeout="60s")) as site:
            publish_all(site, [("t/a", "1")])
            site.wait(rows=1, queued_messages=0)
            site.settle()
            with server.connect() as holder:  # the commit comes after the broker's end
                holder.cursor().execute(f"LOCK {db.user}.numbers")
                publish_all(site, [("t/a", "2")])
                wait_until(lambda: server.ask("SELECT 1 FROM pg_locks WHERE NOT granted"), DEADLINE, "the statement waits")
                freeze(site.running.process)
            wait_until(lambda: db.column("SELECT count(*) FROM numbers") == [2], DEADLINE, "it is committed")
            site.again("kill").wait(dead_letters=1, queued_messages=0)
            server.end()
            publish_all(site, [(f"t/{number}", "3") for number in range(1500)])
            site.wait(state="retrying", queued_messages=1500)
            server.start()
            site.wait(state="running", rows=1500, dead_letters=1)
            assert db.column("SELECT count(*) FROM numbers") == [1502]


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_ten_minutes_without_the_database_at_1000_a_second(tmp_path):
    """tests/bench/database.py measures the publishers' latency meanwhile."""
    with Postgres() as server:
        db = Schema(server)
        db.ask(TABLE)
        with Site(tmp_path, db.connector(INSERT)) as site, SoManyNumbers(lambda: [site.address], 601_000, 0) as numbers:
            numbers.reach(1000)
            server.end(signal.SIGKILL)
            numbers.reach(numbers.total)
            numbers.finish()
            site.wait(state="retrying", queued_messages=lambda count: count >= 599_000)
            server.start()
            site.wait(seconds=10 * DEADLINE, queued_messages=0)
            assert_each_is_one_row(db, site.running, numbers.total)
