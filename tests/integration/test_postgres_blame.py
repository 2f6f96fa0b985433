"""Real errors of PostgreSQL and real payloads: each message ends as a row or as a dead letter. sink_test.cc has the rules."""

import json
import pathlib

import pytest
from connectors import Site, in_one_batch, letters, run_program, says
from databases import Postgres, Schema, publish_all
from mqtt_client import DEADLINE
from postgres_connector import INSERT, NUMBERS, PLAIN, recipe
from support.broker import wait_until

pytestmark = pytest.mark.release

FLEET = [(f"t/{number % 50}", "1") for number in range(300)]
FILTER = "INSERT INTO numbers SELECT id, (payload->>'t')::int FROM messages WHERE jsonb_typeof(payload->'t') = 'number'"


@pytest.fixture(scope="module")
def server():
    with Postgres() as running:
        yield running


@pytest.fixture
def db(server):
    schema = Schema(server)
    schema.ask(NUMBERS)
    return schema


def test_any_error_of_one_message_makes_one_dead_letter(tmp_path, db):
    db.ask("""CREATE FUNCTION store(id uuid, kind int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
                CASE kind WHEN 1 THEN INSERT INTO numbers VALUES (id); WHEN 2 THEN INSERT INTO missing VALUES (id); END CASE; END $$""")
    with Site(tmp_path, db.connector("SELECT store(id, payload::int) FROM messages")) as site:
        publish_all(site, [("t/0", "2"), ("t/1", "3"), *FLEET])
        site.wait(state="running", rows=len(FLEET), dead_letters=2)
        assert sorted(each["reason"][:5] for each in letters(site)) == ["20000", "42P01"]


def test_a_limit_on_a_transaction_divides_the_batch(tmp_path, db):
    """The trigger stands in for TimescaleDB's limit on decompressed rows."""
    db.ask("""CREATE FUNCTION cap() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF (SELECT count(*) FROM added) > 50 THEN RAISE 'limit' USING ERRCODE = '53400'; END IF; RETURN NULL; END $$;
              CREATE TRIGGER cap AFTER INSERT ON numbers REFERENCING NEW TABLE AS added EXECUTE FUNCTION cap()""")
    with Site(tmp_path, db.connector(INSERT)) as site:
        with in_one_batch(site):
            publish_all(site, FLEET)
        site.wait(state="running", rows=len(FLEET), dead=0)


def test_a_table_that_takes_no_row_is_failing(tmp_path, db):
    db.ask("ALTER TABLE numbers ADD n serial; SELECT setval('numbers_n_seq', 2147483647)")
    with Site(tmp_path, db.connector(INSERT)) as site:
        publish_all(site, FLEET[:50])
        site.wait(state="failing", last_error=says("2200H"), dead_letters=50)
        db.ask("ALTER TABLE numbers DROP n")
        site.control("connectors", "replay", "db")
        site.wait(state="running", rows=50)


def test_messages_wait_for_a_right_that_only_a_row_needs(tmp_path, db):
    db.ask(f"ALTER TABLE numbers ADD n serial; REVOKE ALL ON numbers_n_seq FROM {db.user}")
    with Site(tmp_path, db.connector(FILTER)) as site:
        publish_all(site, [*((f"t/{number}", '{"t": 1}') for number in range(30)), ("t/status", "online")])
        site.wait(state="failing", last_error=says("42501"), sent=1)
        db.ask(f"GRANT ALL ON numbers_n_seq TO {db.user}")
        site.wait(state="running", rows=30, dead=0)


def test_a_filter_drops_no_reading_because_of_its_firmware(tmp_path, db):
    payloads = [b'{"t": 1}\0', b'{"t": 2, "s": "a\\u0000"}', b'{"t": 0, "h": nan}', b'\xef\xbb\xbf{"t": 3}', b'{"t": 4, "u": "\xb0C"}',
                b'{"t": 0, "t": 5}', b"offline"]
    with Site(tmp_path, db.connector(FILTER)) as site:
        with in_one_batch(site):
            publish_all(site, [("t/a", payload) for payload in payloads])
        site.wait(state="running", sent=6, rows=5, dead_letters=1)
        assert db.column("SELECT value FROM numbers ORDER BY id") == [1, 2, 3, 4, 5]
        assert {each["reason"] for each in letters(site)} == {"the statement writes no row: the payload is not JSON"}


@pytest.mark.parametrize("source", [
    "payload['t']::int FROM messages WHERE payload['t'] IS NOT NULL",
    "1 FROM messages WHERE payload ? 't'",
    """1 FROM messages WHERE payload @> '{"t": 1}'""",
    "JSONB_PATH_QUERY(payload, '$.t')::int FROM messages",
], ids=["subscript", "exists", "contains", "function"])
def test_broken_json_is_a_dead_letter_however_the_statement_reads_keys(tmp_path, db, source):
    with Site(tmp_path, db.connector(f"INSERT INTO numbers SELECT id, {source}")) as site:
        publish_all(site, [("t/a", '{"t": 1, "h": nan}'), ("t/a", '{"t": 1}')])
        site.wait(rows=1)
        site.wait(sent=1, dead_letters=1)


def test_a_broken_list_of_readings_is_a_dead_letter(tmp_path, db):
    with Site(tmp_path, db.connector("INSERT INTO numbers SELECT id, 1 FROM messages WHERE payload->0 ? 't'")) as site:
        publish_all(site, [("t/a", payload) for payload in ('[ {"t": 1, "h": nan}]', "[INFO] started", '[{"t": 1}]')])
        site.wait(rows=1, sent=2, dead_letters=1)


def test_the_first_example_drops_no_message(tmp_path, db):
    with Site(tmp_path, recipe(db, 0)) as site:
        publish_all(site, [("fleet/7/telemetry", payload) for payload in ("offline", '{"temp": 1}', '{"temperature": "21.5"}')])
        site.wait(state="running", sent=1, rows=1, dead_letters=2)
        assert all('"celsius"' in each["reason"] for each in letters(site))


def test_a_database_without_an_encoding_takes_escaped_characters(tmp_path, db):
    db.server.ask("CREATE DATABASE plain ENCODING SQL_ASCII TEMPLATE template0")
    db.server.ask("CREATE TABLE units (unit text); GRANT INSERT ON units TO PUBLIC", "plain")
    url = db.login["url"].removesuffix("postgres") + "plain"
    with Site(tmp_path, db.connector("INSERT INTO units SELECT payload->>'unit' FROM messages", url=url)) as site:
        publish_all(site, [("t/a", json.dumps({"unit": "°C"}))])
        site.wait(rows=1)
        assert db.server.ask("SELECT encode(unit::bytea, 'hex') FROM units", "plain") == [("°C".encode().hex(),)]


def test_an_idle_connection_sends_a_keepalive_within_a_minute(tmp_path, db):
    def keepalive_ticks():
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
        return [int(row[5][3:], 16) for row in rows if row[2].endswith(f":{db.server.port:04X}") and row[5].startswith("02:")]

    with Site(tmp_path, db.connector(INSERT)) as site:
        publish_all(site, FLEET[:1])
        site.wait(rows=1)
        assert max(wait_until(keepalive_ticks, DEADLINE, "the connection is idle")) <= 60 * 100


def test_verify_ca_without_a_ca_starts_with_a_warning(tmp_path):
    done = run_program(tmp_path, "--check-config", {**PLAIN, "url": PLAIN["url"] + "?sslmode=verify-ca"})
    assert done.returncode == 0 and "accepts any public certificate" in done.stdout + done.stderr, done
