"""The connector to PostgreSQL: the recipes of docs/postgres.md, what each error leads to, logins, and `connectors try`."""

import base64
import json
import os
import socket

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from connectors import Site, in_one_batch, letters, run_program, says
from databases import PASSWORD, PgBouncer, Postgres, Schema, connector_of_the_manual, publish_all, table_of_the_manual
from login_tables import Devices, LoginNode
from mqtt_client import DEADLINE
from postgres_connector import INSERT, NUMBERS, PLAIN, recipe
from secure import Certificates
from support import metrics
from support.broker import wait_until

pytestmark = pytest.mark.asan


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def server(certificates):
    with Postgres(tls=certificates.files("server")) as running:
        yield running


@pytest.fixture
def db(server):
    return Schema(server)


def trial(site, payload, name="db", **fields):
    return api(site.running, f"/api/v1/connectors/{name}/try", "POST", {"topic": "t/a", "payload": payload, **fields})


def answered_trial(site, name):
    """A trial gives up after 2 s, which a TLS login can exceed on a busy machine."""
    def answer():
        result = trial(site, "1", name)
        return result if "no answer within" not in (result.get("error") or "") else None
    return wait_until(answer, DEADLINE, f"the server answers the trial of {name}")


def test_the_first_example_with_a_filter_and_what_a_device_sends_stays_data(tmp_path, db):
    good, attack = '{"temperature": 21.5}', "7'); DROP TABLE readings; --\\\"$1"
    connector = {**recipe(db, 0), "password": "${secret:db}"}
    connector["sql"] = connector["sql"].replace("ON CONFLICT", "WHERE jsonb_typeof(payload->'temperature') = 'number' ON CONFLICT")
    with Site(tmp_path, connector, secrets={"db": PASSWORD}) as site:
        attempt = ["connectors", "try", "readings", "--topic", "fleet/7/telemetry", "--message"]
        assert site.control(*attempt, good) == "rows: 1 (rolled back)\n"
        assert "writes no row" in site.control(*attempt, '{"temp": 21.5}')
        assert not db.ask("TABLE readings")
        publish_all(site, [("fleet/8/telemetry", '{"temperature": "warm"}')])
        site.wait(sent=1, rows=0, warning=says("writes no rows"))
        assert "writes no rows" in site.control("connectors", "list")
        site.running.wait_log("connector.no_rows")
        publish_all(site, [("fleet/7/telemetry", good), (f"fleet/{attack}/telemetry", good),
                           ("fleet/9/telemetry", '1},{"topic": "fleet/7/telemetry", "payload": ' + good)])
        site.wait(state="running", sent=4, rows=2, dead=0, warning=None)
        assert db.ask("SELECT device, celsius, abs(extract(epoch FROM now() - time)) < 600 FROM readings ORDER BY device") == [
            ("7", 21.5, True), (attack, 21.5, True)]
        assert site.control("connectors", "list").split()[4:6] == ["SENT", "ROWS"]
        assert metrics.value(site.running, "skeinmq_connector_rows_total", connector="readings") == 2


def test_the_archive_has_every_payload_exactly(tmp_path, db):
    payloads = {b'{"b": 1,  "a": 2}': {"a": 2, "b": 1}, b'{"a": "\\u0000"}': {"a": "\ufffd"},
                b'"\\\\u0000"': "\\u0000", b"\xff\x00": None, b"": "",
                b"a\x00": "a", 'ä"'.encode(): 'ä"', b'"\\ud800"': '"\\ud800"', b"1e999999": "1e999999", b"[" * 9000: "[" * 9000,
                b"x" * 900_000: "x" * 900_000}
    with Site(tmp_path, recipe(db, 1)) as site:
        device = site.join("pump")
        for payload in payloads:
            device.publish("fleet/a", payload, qos=1, props=[(wire.USER_PROPERTY, ("k", "v")), (wire.CONTENT_TYPE, "x/y")])
        site.wait(sent=len(payloads), dead=0)
        assert [(bytes(exact), value) for exact, value in db.ask("SELECT payload_bytes, payload FROM archive ORDER BY id")] == [
            *payloads.items()]
        assert db.ask("SELECT DISTINCT topic, retain, client_id, username, content_type, user_properties FROM archive") == [
            ("fleet/a", False, "pump", None, "x/y", [["k", "v"]])]


def test_the_last_value_is_neither_refused_in_a_batch_nor_overwritten_by_a_replay(tmp_path, db):
    with Site(tmp_path, recipe(db, 2)) as site:
        db.ask("ALTER TABLE last_values ADD CONSTRAINT not_yet CHECK (value->>'v' <> 'old')")
        publish_all(site, [("fleet/0/telemetry", '{"v": "old"}')])
        site.wait(dead_letters=1)
        db.ask("ALTER TABLE last_values DROP CONSTRAINT not_yet")
        with in_one_batch(site):
            publish_all(site, [(f"fleet/{number % 3}/telemetry", json.dumps({"v": number})) for number in range(300)])
        retried = site.wait(sent=300)["retried"]
        site.control("connectors", "replay", "last-values")
        site.wait(sent=301, dead_letters=0)
        assert db.ask("SELECT device, value->'v' FROM last_values ORDER BY 1") == [("0", 297), ("1", 298), ("2", 299)] and retried == 0
        # An index entry has at most 2,704 bytes.
        publish_all(site, [(f"fleet/{os.urandom(1600).hex()}/telemetry", "{}"), ("fleet/3/telemetry", "{}")])
        site.wait(state="running", sent=302, dead_letters=1)
        assert letters(site)[0]["reason"].startswith("54000: ")


def test_an_array_as_rows_and_who_is_online(tmp_path, db):
    with Site(tmp_path, recipe(db, 3), recipe(db, 4), presence={"events": True}) as site:
        device = site.join("pump")
        for payload in ('{"samples": [1.5, "x", 1.7]}', '{"samples": 3}'):
            device.publish("fleet/7/telemetry", payload, qos=1)
        for _ in range(3):
            site.join("flapping").disconnect()
        site.wait("samples", sent=2, rows=2, dead=0)
        assert db.ask("SELECT place, publisher, value FROM samples ORDER BY 1") == [(1, "pump", 1.5), (3, "pump", 1.7)]
        site.wait("presence", sent=7, dead=0)
        assert db.ask("SELECT client, online FROM presence ORDER BY 1") == [("flapping", False), ("pump", True)]
        assert trial(site, '{"client_id": "a", "number": 1}', "presence", topic="$events/clients/a/connected")["rows"] == 1


def test_a_missing_partition_makes_dead_letters_that_can_be_replayed(tmp_path, db):
    db.ask(table_of_the_manual(0).replace(";", " PARTITION BY RANGE (time)"))
    with Site(tmp_path, connector_of_the_manual(0, **db.login)) as site:
        publish_all(site, [("fleet/7/telemetry", '{"temperature": 1}')] * 30)
        site.wait(state="running", dead_letters=30)
        assert letters(site)[0]["reason"].startswith("23514: ")
        db.ask("CREATE TABLE always PARTITION OF readings FOR VALUES FROM (MINVALUE) TO (MAXVALUE)")
        site.control("connectors", "replay", "readings")
        site.wait(rows=30, dead_letters=0)


@pytest.mark.parametrize("count, run", [(2000, 200), pytest.param(100_000, 1000, marks=pytest.mark.long)])
def test_dead_letters_are_exactly_the_bad_messages(tmp_path, db, count, run):
    db.ask(NUMBERS)
    bad = {*range(0, count, 100), *range(500, 500 + run)}
    with Site(tmp_path, db.connector(INSERT)) as site:
        publish_all(site, ((f"t/{number % 7}", f"bad {number}" if number in bad else str(number)) for number in range(count)))
        site.wait(seconds=DEADLINE + count / 1000, state="running", sent=count - len(bad), dead_letters=len(bad), last_error=None)
        assert db.column("SELECT value FROM numbers ORDER BY 1") == [number for number in range(count) if number not in bad]
        assert {int(base64.b64decode(each["payload_base64"])[4:]) for each in letters(site)} <= bad


@pytest.mark.parametrize(("value", "bad"), [("round((payload #>> '{}')::numeric)", "NaN"),
                                            ("length((payload #>> '{}')::jsonpath::text)", "$ $")])
def test_a_value_that_a_cast_refuses_with_an_unusual_state_is_a_dead_letter(tmp_path, db, value, bad):
    db.ask(NUMBERS)
    with Site(tmp_path, db.connector(f"INSERT INTO numbers (id, value) SELECT id, {value} FROM messages")) as site:
        publish_all(site, [("t/bad", bad), *((f"t/{device}", "1") for device in range(10))])
        site.wait(state="running", sent=10, dead_letters=1)


def test_an_error_that_quotes_a_payload_is_cut_and_escaped(tmp_path, db):
    db.ask(NUMBERS)
    with Site(tmp_path, db.connector(INSERT)) as site:
        publish_all(site, [("t/a", "\x1b[2J\n\u009b" + "x" * 5000)])
        site.wait(dead_letters=1)
        reason = letters(site)[0]["reason"]
        assert reason.startswith("22P02: ") and "\\x1b[2J\\x0a\\xc2\\x9b" in reason and len(reason) < 400


def test_what_fails_at_the_commit_in_a_trigger_or_by_a_policy_is_a_dead_letter(tmp_path, db):
    db.ask("""CREATE TABLE numbers (id uuid, value int UNIQUE DEFERRABLE INITIALLY DEFERRED);
              ALTER TABLE numbers ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
              CREATE POLICY positive ON numbers USING (value > 0);
              CREATE FUNCTION put(id uuid, value int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
                RAISE NOTICE 'noise'; IF value = 13 THEN RAISE 'unlucky'; END IF; INSERT INTO numbers VALUES (id, value); END $$""")
    with Site(tmp_path, db.connector("SELECT put(id, payload::int) FROM messages;")) as site:
        with in_one_batch(site):
            publish_all(site, [("t/a", text) for text in ("1", "1", "2", "-1", "13", "3")])
        site.wait(state="running", sent=3, rows=3, dead_letters=3)
        assert [each["reason"][:5] for each in letters(site)] == ["23505", "42501", "P0001"]
        assert db.column("SELECT value FROM numbers ORDER BY 1") == [1, 2, 3] and "noise" not in site.running.log()
        assert trial(site, "1")["result"] == "dead"


def test_try_tells_a_wrong_statement_from_a_wrong_message(tmp_path, db):
    db.ask(NUMBERS)
    statements = {
        "good": INSERT, "select": "SELECT * FROM messages", "constant": "INSERT INTO numbers SELECT id, 'x' FROM messages",
        "column": "-- größe\nWITH m AS (TABLE messages)\nINSERT INTO numbers SELECT id, /* ä */ paylaod FROM m",
        "two": f"{INSERT}; {INSERT}", "parameter": "INSERT INTO numbers SELECT id, $2 FROM messages",
        "recursive": "with recursive c(v) AS (SELECT 1 UNION SELECT v + 1 FROM c WHERE v < 3) "
                     "INSERT INTO numbers SELECT gen_random_uuid(), v FROM c, messages WHERE client_id = 'pump' AND username = 'ann'"}
    kafka = {"name": "k", "type": "kafka", "brokers": ["127.0.0.1:1"], "from": ["k"], "topic": "t"}
    with Site(tmp_path, *(db.connector(sql, name=name) for name, sql in statements.items()), kafka) as site:
        assert trial(site, "1", "good") == {"result": "sent", "error": None, "rows": 1, "body": None, "warnings": []}
        assert "`from`" in trial(site, "1", "good", topic="elsewhere")["warnings"][0]
        assert "dead letter: 22P02" in site.control("connectors", "try", "good", "--topic", "t/a", "--message", "x", code=1)
        assert "stores nothing" in trial(site, "1", "select")["warnings"][0]
        assert trial(site, "1", "column")["error"] == '42703: column "paylaod" does not exist (sql, line 3, column 40)'
        assert [trial(site, "1", name)["result"] for name in ("constant", "two", "parameter")] == ["failing"] * 3
        assert "rows: 3" in site.control("connectors", "try", "recursive", "--topic", "t/a", "--client", "pump", "--user", "ann")
        for name, body, status in (("k", {"topic": "k"}, 409), ("none", {"topic": "k"}, 404), ("good", {"topic": "t/#"}, 400),
                                   ("good", {"topic": "t", "client_id": 1}, 400)):
            api(site.running, f"/api/v1/connectors/{name}/try", "POST", body, status=status)
        assert not db.ask("TABLE numbers")
        publish_all(site, [("t/a", "1")])
        site.wait("constant", state="failing", dead=0, last_error=says("without any message", "22P02"))
        site.wait("select", sent=1, rows=0, warning=says("no rows"))


def test_it_is_running_only_when_the_database_would_take_a_message(tmp_path, db):
    db.ask(f"ALTER USER {db.user} PASSWORD 'other'")
    with Site(tmp_path, db.connector(INSERT)) as site:
        site.wait(state="failing", last_error=says("28P01"))
        db.ask(f"ALTER USER {db.user} PASSWORD '{PASSWORD}'")
        site.wait(state="failing", last_error=says("42P01"))
        assert "connector.running" not in site.running.log()
        db.ask(NUMBERS)
        site.wait(state="running", untried=False, sent=0)


def test_messages_wait_while_table_rights_or_password_are_wrong(tmp_path, db):
    db.ask(NUMBERS)
    hang_up = f"RESET ROLE; SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '{db.user}'"
    faults = [("42P01", "ALTER TABLE numbers RENAME TO gone", "ALTER TABLE gone RENAME TO numbers"),
              ("42501", f"REVOKE INSERT ON numbers FROM {db.user}", f"GRANT INSERT ON numbers TO {db.user}"),
              ("28P01", f"ALTER USER {db.user} PASSWORD 'other'; COMMIT; {hang_up}", f"ALTER USER {db.user} PASSWORD '{PASSWORD}'")]
    with Site(tmp_path, db.connector(INSERT)) as site:
        for number, (state, begin, end) in enumerate(faults):
            publish_all(site, [("t/a", "0")])
            site.wait(state="running", sent=31 * number + 1)
            db.ask(begin)
            publish_all(site, [("t/a", "1")] * 30)
            site.wait(state="failing", last_error=says(state), queued_messages=30)
            db.ask(end)
            site.wait(state="running", sent=31 * (number + 1), dead=0)
        db.ask(hang_up)
        before = site.wait()["last_error"]
        publish_all(site, [("t/a", "2")])
        site.wait(sent=94, last_error=before)  # a connection that was closed while idle is no trouble


def test_a_statement_that_waits_for_a_lock_does_not_outlive_the_timeout(tmp_path, db):
    db.ask(NUMBERS)
    with Site(tmp_path, db.connector(INSERT, timeout="300ms")) as site, db.server.connect() as holder:
        holder.cursor().execute(f"LOCK {db.user}.numbers")
        publish_all(site, [("t/a", "1")])
        site.wait(state="retrying", retried=lambda count: count >= 3)
        site.control("connectors", "pause", "db")
        wait_until(lambda: not db.server.ask("SELECT 1 FROM pg_locks WHERE NOT granted"), DEADLINE, "no statement waits any more")
        holder.rollback()
        site.reconfigure(db.connector(INSERT))  # on a busy machine a login takes longer than 300 ms
        site.control("connectors", "resume", "db")
        # A request that began before the pause may have written the row, and the reload has reset the counters.
        site.wait(state="running", queued_messages=0, dead_letters=0)
        assert db.column("SELECT value FROM numbers") == [1]


def test_a_server_that_never_answers_holds_up_neither_reload_nor_stop(tmp_path, db):
    db.ask(NUMBERS)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(DEADLINE)
        host = f"127.0.0.1:{silent.getsockname()[1]}"
        stuck = db.connector(INSERT, url=f"postgresql://mq@{host}/x", timeout="1h")
        with Site(tmp_path, stuck) as site:
            publish_all(site, [("t/a", "1")])
            for end in (lambda: site.reconfigure({**stuck, "batch": 7}), site.running.process.terminate):
                with silent.accept()[0] as connection:
                    end()
                    connection.settimeout(DEADLINE)
                    while connection.recv(4096):
                        pass
            site.end("stop")
        with Site(tmp_path, db.connector(INSERT, url=db.login["url"].replace("@", f"@{host},"), timeout="1s")) as site:
            site.wait(rows=1)  # the second host of the URL


def test_tls_and_where_a_login_comes_from(tmp_path, db, certificates):
    db.ask(NUMBERS)
    port, other = db.server.port, Certificates(tmp_path / "other")
    (passwords := tmp_path / ".pgpass").write_text(f"*:*:*:*:{PASSWORD}\n")
    passwords.chmod(0o600)
    secure = "INSERT INTO numbers SELECT id, 1 FROM messages, pg_stat_ssl WHERE pid = pg_backend_pid() AND ssl"
    connectors = {
        "verified": db.connector(secure, ca_file=certificates.ca),
        "named": db.connector(secure, ca_file=certificates.ca, url=f"postgres://localhost:{port}/postgres", username=db.user),
        "socket": db.connector(INSERT, url=f"postgresql://{db.user}@:{port}/postgres?host={db.server.folder}"),
        "in-url": db.connector(INSERT, url=f"postgresql://{db.user}:hush%20p%40ss%2Fword@127.0.0.1:{port}/postgres", password=""),
        "stranger": db.connector(INSERT, ca_file=other.ca),
        # An address of the loopback in a form that is not recognized as one.
        "remote": db.connector(INSERT, url=f"postgresql://{db.user}@127.1:{port}/postgres"),
        "no-password": db.connector(INSERT, password=""),
        "no-database": db.connector(INSERT, url=db.login["url"] + "x")}
    site = Site(tmp_path, *({**connector, "name": name} for name, connector in connectors.items()))
    site.arguments["environment"] = {"HOME": str(tmp_path), "PGPASSWORD": PASSWORD, "PGPASSFILE": str(passwords), "PGSERVICE": "none",
                                     "PGSSLMODE": "disable", "PGOPTIONS": "-c default_transaction_read_only=on"}
    with site:
        answers = {name: answered_trial(site, name) for name in connectors}
        assert [answers[name]["rows"] for name in ("verified", "named", "socket", "in-url")] == [1] * 4, answers
        errors = {"stranger": "set ca_file", "remote": "certificate", "no-password": "no password", "no-database": "3D000"}
        for name, word in errors.items():
            assert answers[name]["result"] == "failing" and word in answers[name]["error"], answers[name]
        assert "hush" not in site.control("config") + site.control("connectors", "show", "in-url") + site.running.log()


def test_through_pgbouncer_in_transaction_mode(tmp_path, db):
    db.ask(NUMBERS)
    with PgBouncer(db) as pooler, \
            Site(tmp_path, db.connector(INSERT, url=pooler.url, password="${secret:db}"), secrets={"db": "no"}) as site:
        publish_all(site, ((f"t/{number % 7}", "bad" if number % 100 == 0 else str(number)) for number in range(1000)))
        site.wait(state="failing", last_error=says("authentication failed"))
        site.set_secret("db", PASSWORD)
        site.wait(rows=990, dead_letters=10)
        assert trial(site, "1")["rows"] == 1 and trial(site, "x")["result"] == "dead"
        pooler.end()
        publish_all(site, [("t/a", "1")])
        site.wait(state="retrying")
        pooler.start()
        site.wait(rows=991, dead_letters=10)
        assert db.column("SELECT count(*) FROM numbers") == [991]


def test_its_own_defaults_survive_printing(tmp_path):
    given = {**PLAIN, "sql": "SELECT 1\nFROM messages", "batch": 100, "concurrency": 8, "max_refusals": 20}
    printed = yaml.safe_load(run_program(tmp_path, "--print-config", given, {**PLAIN, "name": "usual"}).stdout)["connectors"]
    assert printed[0].keys() == given.keys() and printed[0]["sql"] == given["sql"] and printed[1].keys() == PLAIN.keys()


@pytest.mark.parametrize("changes, error", [
    ({"url": "mysql://u:hush@a/b"}, "url: allowed: one of postgresql://"),
    ({"url": "postgresql://u:a@hush@a/b"}, "%40"),
    ({"url": "postgresql://u:a/hush@a/b"}, "%2F"),
    ({"url": "postgresql://u:hush%zz@a/b"}, "invalid percent-encoded token"),
    ({"url": "postgresql://u:hush@a/b?colour=red"}, "invalid URI query parameter"),
    ({"url": "postgresql://u:hush@a:x/b"}, "port: allowed"),
    ({"url": "postgresql://u:hush@a/b?sslmode=on"}, "sslmode: allowed"),
    ({"url": "postgresql://u@a/b?service=hush"}, "service cannot be set"),
    ({"url": "postgresql://a/b"}, "it needs USER@"),
    ({"url": "postgresql://u:hush@a/b", "password": "hush"}, "password: url has it, too"),
    ({"table": "t"}, "exactly one of them"),
    ({"sql": None, "table": "t; DROP TABLE u"}, "table: allowed"),
    ({"sql": "INSERT INTO t VALUES ('${payload}')"}, "select from `messages`"),
    ({"sql": "INSERT INTO t VALUES (1)"}, "has to read `messages`"),
    ({"sql": INSERT + " " * 65_536}, "up to 64 KiB"),
    ({"payload": "x"}, "is not for the type postgres"),
])
def test_a_mistake_names_its_place(tmp_path, changes, error):
    done = run_program(tmp_path, "--check-config", {key: value for key, value in {**PLAIN, **changes}.items() if value is not None})
    assert done.returncode == 2 and error in done.stderr and "skeinmq.yaml:" in done.stderr and "hush" not in done.stderr, done


def test_logins_verify_the_certificate_of_the_database(server, certificates, tmp_path):
    db = Devices(server, "ann")
    url = db.login["url"] + "?sslmode=verify-full"
    with LoginNode(tmp_path, db.fields(url=url)) as node:
        assert node.knock("ann") == 0x88
        node.wait_log("certificate verify failed")
        node.reload(db.fields(url=url, ca_file=certificates.ca))
        assert node.knock("ann") == 0
