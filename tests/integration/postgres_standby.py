"""A PostgreSQL primary with a synchronous standby, and a table of numbers on both."""

import contextlib

from databases import Postgres, Schema
from mqtt_client import DEADLINE
from support.broker import wait_until

TABLE = "CREATE TABLE numbers (id uuid PRIMARY KEY, value int, publisher text)"
INSERT = "INSERT INTO numbers SELECT id, payload::int, client_id FROM messages ON CONFLICT DO NOTHING"


@contextlib.contextmanager
def primary_and_standby():
    with Postgres() as primary:
        db = Schema(primary)
        db.ask(TABLE)
        with Postgres(primary) as standby:
            primary.ask("ALTER SYSTEM SET synchronous_standby_names = standby")
            primary.ask("SELECT pg_reload_conf()")
            wait_until(lambda: primary.ask("SELECT sync_state FROM pg_stat_replication") == [("sync",)], DEADLINE, "it is synchronous")
            # The standby comes first, and refuses writes.
            db.login["url"] = db.login["url"].replace("@", f"@127.0.0.1:{standby.port},")
            yield db, standby
