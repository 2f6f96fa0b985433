"""A synchronous standby is offline: the connector acknowledges nothing, and leaves no backend behind."""

import contextlib
import os
import signal
import time

import pytest
from connectors import Site, in_one_batch, says
from databases import PgBouncer, freeze, publish_all
from mqtt_client import DEADLINE
from postgres_standby import INSERT, primary_and_standby
from support.broker import wait_until

pytestmark = pytest.mark.release


def readings(count, first=0):
    return [(f"t/{number}", str(number)) for number in range(first, first + count)]


def waiting_backends(db):
    return {pid for (pid,) in db.server.ask("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'")}


def the_waiting_backend(db, instead_of=None):
    def look():
        pids = waiting_backends(db)
        return len(pids) == 1 and instead_of not in pids and pids.pop()
    return wait_until(look, 2 * DEADLINE, "exactly one new backend waits for the standby")


def promote(db, standby):
    standby.start()
    assert standby.ask("SELECT pg_promote()") == [(True,)]
    db.server = standby


@pytest.mark.parametrize("pooled", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_repeated_batch_waits_for_the_standby(tmp_path, pooled):
    with primary_and_standby() as (db, standby), PgBouncer(db) if pooled else contextlib.nullcontext() as pooler:
        connector = db.connector(INSERT, concurrency=1, timeout="500ms")
        first = {**connector, "url": pooler.url} if pooled else connector
        with Site(tmp_path, first) as site:
            standby.end()
            with in_one_batch(site):
                publish_all(site, readings(100))
            backend = the_waiting_backend(db)
            site.wait(state="retrying", sent=0, last_error=says("synchronous standbys"))
            for interrupt in (lambda pid: db.server.ask(f"SELECT pg_cancel_backend({pid})"),
                              lambda _: site.reconfigure({**first, "batch": 400}),
                              lambda _: (db.server.end(signal.SIGINT), db.server.start())):
                interrupt(backend)
                backend = the_waiting_backend(db, instead_of=None if pooled else backend)
                site.wait(state="retrying", sent=0, queued_messages=100)
            db.server.end()
            promote(db, standby)
            if pooled:
                site.reconfigure(connector)
            site.wait(seconds=2 * DEADLINE, state="running", sent=100, dead_letters=0)
            assert db.column("SELECT count(*) FROM numbers") == [100]


@pytest.mark.nightly
def test_a_minute_without_the_standby_then_a_restart_and_a_failover(tmp_path):
    with primary_and_standby() as (db, standby), Site(tmp_path, db.connector(INSERT)) as site:
        publish_all(site, readings(100))
        site.wait(sent=100)
        standby.end()
        backends = set()
        for second in range(1, 61):
            publish_all(site, readings(100, 100 * second))
            time.sleep(1)  # the length of the outage is the subject
            backends |= waiting_backends(db)
        assert len(backends) == 2, "one for each of `concurrency`"
        db.server.end(signal.SIGINT)
        db.server.start()
        wait_until(lambda: len(waiting_backends(db)) == 2, DEADLINE, "the repeated batches wait")
        site.wait(state="retrying", sent=100)
        db.server.end()
        promote(db, standby)
        site.wait(seconds=2 * DEADLINE, state="running", sent=6100, dead_letters=0)
        assert db.column("SELECT count(*) FROM numbers") == [6100]


@pytest.mark.nightly
def test_a_primary_that_hangs_during_a_commit_is_given_up(tmp_path):
    with primary_and_standby() as (db, standby), Site(tmp_path, db.connector(INSERT, timeout="1s")) as site:
        standby.end()
        publish_all(site, readings(1))
        the_waiting_backend(db)
        freeze(primary := db.server.process)
        try:
            promote(db, standby)
            site.wait(seconds=3 * DEADLINE, state="running", rows=1)
        finally:
            os.kill(primary.pid, signal.SIGCONT)
