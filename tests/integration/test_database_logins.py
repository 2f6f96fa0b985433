"""Logins from PostgreSQL, and the recheck of those and of a web server's."""

import base64
import contextlib
import hashlib
import os
import re
import signal
import subprocess
import time

import mqtt_wire as wire
import pytest
import yaml
from authenticators import Server
from builtin_users import BAD_CLIENT_ID, BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, address_for_users, answer_to, ctl, log_in
from connectors import blocks_of
from databases import PASSWORD, PgBouncer, Postgres, Schema
from login_tables import ACL_QUERY, QUERY, Devices, LoginNode, config_of
from mqtt_client import DEADLINE, Client
from secure import HASH, Certificates, SecureBroker, trusting
from statefulset import Pods
from support.broker import program, wait_until
from support.metrics import value, wait_value

pytestmark = pytest.mark.tsan

EMQX, EMQX_PBKDF2, VERNEMQ, GO_AUTH = map(yaml.safe_load, blocks_of("database-logins.md#Tables of other brokers", "yaml"))


@pytest.fixture(scope="module")
def server():
    with Postgres() as running:
        running.ask("CREATE EXTENSION pgcrypto")
        yield running


def may_publish(client, topic, retain=False):
    return client.publish(topic, b"", qos=1, retain=retain, ok=(0, 0x10, NOT_AUTHORIZED)).reason != NOT_AUTHORIZED


def may_subscribe(client, topic):
    client.send(wire.subscribe(5, client.new_id(), [(topic, 0)]))
    return list(client.expect_suback().codes) == [0]


def expect_revoked(*clients):
    for client in clients:
        client.expect(wire.DISCONNECT, reason=NOT_AUTHORIZED)
        client.close()


def test_the_tables_of_emqx(server, tmp_path):
    db = Schema(server)
    slow = hashlib.pbkdf2_hmac("sha256", b"secret", b"salt", 4096, 64).hex()
    db.ask(f"""
        CREATE TABLE mqtt_user (id serial, username text UNIQUE, password_hash text, salt text, is_superuser boolean);
        CREATE TABLE mqtt_acl (id serial, username text, permission text, action text, topic text, qos smallint, retain smallint);
        INSERT INTO mqtt_user SELECT 0, name, upper(encode(sha256('secretsalt'), 'hex')), 'salt', name = 'root'
          FROM unnest(ARRAY['ann', 'root', 'bare', 'qos']) name;
        INSERT INTO mqtt_user VALUES (0, 'slow', '{slow}', 'salt', NULL), (0, 'old', md5('saltsecret'), 'salt', NULL),
          (0, 'clear', 'secretsalt', 'salt', NULL);
        INSERT INTO mqtt_acl VALUES (2, 'ann', 'allow', 'publish', 'a/${{username}}/#', NULL, 0),
          (1, 'ann', 'deny', 'all', 'a/ann/key', NULL, NULL), (3, 'ann', 'allow', 'subscribe', 'eq b/#', NULL, NULL),
          (4, 'qos', 'allow', 'all', '#', 0, NULL)""")
    with LoginNode(tmp_path, {**db.login, **EMQX}, authorization={"allow_without_rules": True}) as node:
        ann = node.join("ann")
        assert [may_publish(ann, topic) for topic in ("a/ann/1", "a/ann/key", "a/bob/1")] == [True, False, False]
        assert not may_publish(ann, "a/ann/1", retain=True)
        assert [may_subscribe(ann, topic) for topic in ("b/#", "b/1")] == [True, False]
        assert may_publish(node.join("root"), "x") and not may_publish(node.join("bare"), "x")
        assert not may_publish(node.join("qos"), "x")
        assert {node.knock("ann", "wrong"), node.knock("ann", None)} == {BAD_PASSWORD}
        assert node.knock("nobody") == BAD_PASSWORD, "the password of the decoy"
        for user, fields in (("slow", EMQX_PBKDF2), ("old", {"hash": "md5", "salt_position": "prefix"}), ("clear", {"hash": "plain"})):
            node.reload({**db.login, **EMQX, **fields})
            assert (node.knock(user), node.knock(user, "wrong")) == (0, BAD_PASSWORD)


@pytest.mark.parametrize("denial", ["'keys/#', 1", "'keys/a ', NULL::int"], ids=["retain", "blank"])
def test_a_denial_with_retain_or_a_blank_denies(server, tmp_path, denial):
    rules = (f"SELECT *, 'all' AS action FROM (VALUES ('deny', {denial}), ('allow', '#', NULL)) r (permission, topic, retain) "
             "ORDER BY permission DESC")
    with LoginNode(tmp_path, Devices(server, "ann").fields(acl_query=rules)) as node:
        ann = node.join("ann")
        assert [may_publish(ann, topic, retain=True) for topic in ("open/a", "keys/a")] == [True, False]
        assert [may_subscribe(ann, topic) for topic in ("open/b", "keys/a")] == [True, False]


def test_a_row_with_a_client_id_ends_another_users_session(server, tmp_path):
    query = QUERY.replace("salt", "salt, nullif(name, 'other') AS client_id")
    with LoginNode(tmp_path, Devices(server, "pump", "other").fields(query=query)) as node:
        node.join("other", client_id="pump", lasting=True).disconnect()
        assert not node.join("pump", client_id="pump", lasting=True).session_present
        assert node.knock("other", client_id="pump") == BAD_CLIENT_ID


def test_a_row_names_the_tenant_whose_topics_checks_and_rules_see(server, tmp_path):
    db = Devices(server, "ann", "bob", "nobody")
    db.ask("UPDATE devices SET extra = 'acme' WHERE name <> 'nobody'")
    check = {"name": "reading", "topics": ["tenants/acme/fleet/+/t"], "require": "number('t') > 0"}
    rule = {"name": "echo", "type": "republish", "from": ["tenants/+/fleet/+/t"], "publish_to": ["tenants/#"],
            "select": "SELECT topic || '/echo' AS topic FROM messages"}
    with LoginNode(tmp_path, db.fields(query=QUERY.replace("salt", "salt, extra AS tenant")), checks=[check], connectors=[rule]) as node:
        assert node.knock("ann") == NOT_AUTHORIZED
        assert "there is no such tenant" in ctl(node.running, "auth", "try", "fleet", "ann", code=1).stdout
        ctl(node.running, "tenants", "set", "acme")
        assert re.search("tenant +acme", ctl(node.running, "auth", "try", "fleet", "ann").stdout)
        assert "not for the listener's tenant" in node.ask("try", user_name="ann", tenant="zeta")["refusal"]
        assert node.knock("nobody") == BAD_PASSWORD
        with contextlib.closing(Client(node.address, 5)) as bob:
            bob.send(wire.connect(5, "", user="bob", password=b"secret", will=wire.will("fleet/bob/t", b"{}", 1, False)))
            bob.expect(wire.CONNACK, reason=0x99)
        ann, reader = node.join("ann"), node.join("ann")
        reader.subscribe("fleet/ann/t/echo")
        ann.publish("fleet/ann/t", b"{}", qos=1, ok=[0x99])
        wait_until(lambda: ann.publish("fleet/ann/t", b'{"t":1}', qos=1).reason == 0, DEADLINE, "the rule has subscribed")
        reader.take(topic="fleet/ann/t/echo")
        db.ask("UPDATE devices SET extra = 'other'")
        assert "give a USER" in ctl(node.running, "auth", "recheck", "--tenant", "acme", code=2).stderr
        assert re.search("to recheck: [1-9]", ctl(node.running, "auth", "recheck", "ann", "--tenant", "acme").stdout)
        expect_revoked(ann)


def test_a_query_that_only_mentions_a_tenant_logs_nobody_in_at_two_tenants_listeners(server, tmp_path):
    db = Devices(server)
    db.ask("INSERT INTO devices (name) VALUES ('ann')")
    listeners = {tenant: f"tcp://127.0.0.1:0?authentication=fleet&tenant={tenant}" for tenant in ("acme", "zeta")}
    with SecureBroker(tmp_path, listeners, config_of(db.fields(query=QUERY + " AND name <> 'tenant'"))) as broker:
        assert answer_to(("127.0.0.1", broker.port("zeta")), "ann", "secret") != 0
        broker.running.wait_log("it needs the column tenant")


def test_a_query_tells_namesakes_apart_by_the_listeners_tenant(server, tmp_path):
    db = Devices(server)
    db.ask("INSERT INTO devices (name, extra) VALUES ('ann', 'acme'), ('ann', 'zeta'), ('bob', 'acme'), ('backend', '')")
    url = "tcp://127.0.0.1:0?authentication=fleet"
    listeners = {"any": url, "acme": url + "&tenant=acme", "zeta": url + "&tenant=zeta"}
    with SecureBroker(tmp_path, listeners, config_of(db.fields(query=QUERY + " AND extra = ${tenant}"))) as broker:
        plain, acme, zeta = (("127.0.0.1", broker.port(name)) for name in listeners)
        assert [answer_to(each, "bob", "secret") for each in (plain, acme, zeta)] == [BAD_PASSWORD, 0, BAD_PASSWORD]
        assert answer_to(plain, "backend", "secret") == 0
        assert "zeta:ann" in ctl(broker.running, "auth", "try", "fleet", "ann", "--tenant", "zeta").stdout
        stays, goes = log_in(acme, "ann", "secret"), log_in(zeta, "ann", "secret")
        db.ask("DELETE FROM devices WHERE extra = 'zeta'")
        ctl(broker.running, "auth", "recheck")
        expect_revoked(goes)
        stays.barrier()


def test_the_table_of_vernemq(server, tmp_path):
    db = Schema(server)
    db.ask("""
        CREATE TABLE vmq_auth_acl (mountpoint varchar(10), client_id varchar(128), username varchar(128), publish_acl json,
          subscribe_acl json, password varchar(128) DEFAULT crypt('secret', gen_salt('bf')), PRIMARY KEY (mountpoint, client_id, username));
        INSERT INTO vmq_auth_acl VALUES ('', '*', 'ann', NULL, '[]'), ('other', 'c', 'mounted', '[{"pattern": "#"}]', '[]'),
          ('', 'c', 'ann', '[{"pattern": "a/%c", "allowed_retain": false, "max_qos": 2}]', '[{"pattern": "b/%u/#"}]'),
          ('', 'c', 'small', '[{"pattern": "#", "max_payload_size": 9}]', '[]'),
          ('', 'c', 'all', '[]', '[{"pattern": "#"}]'), ('', 'c', 'worker', '[]', '[{"pattern": "$share/g/t/#"}]'),
          ('', 'c', 'qos', '[]', '[{"pattern": "#", "max_qos": 0}]')""")
    with LoginNode(tmp_path, {**db.login, **VERNEMQ, "recheck": 0}) as node:
        ann, other = node.join("ann", client_id="c"), node.join("ann", client_id="d")
        assert may_publish(ann, "a/c") and not may_publish(ann, "a/c", retain=True) and not may_publish(other, "a/d")
        assert [may_subscribe(ann, topic) for topic in ("b/ann/1", "b/#", "a/c", "$share/g/b/ann/1")] == [True, False, False, False]
        db.ask("DELETE FROM vmq_auth_acl WHERE client_id = '*'")
        assert node.ask("recheck")["connections"] >= 2
        expect_revoked(other)
        ann.barrier()
        ann.disconnect()
        assert node.knock("mounted", client_id="c") == BAD_PASSWORD
        for user, granted in (("small", []), ("qos", []), ("worker", ["$share/g/t/1"]), ("all", ["t/1", "$share/g/t/1", "$share/h/t/1"])):
            client = node.join(user, client_id="c")
            assert [each for each in ("t/1", "$share/g/t/1", "$share/h/t/1") if may_subscribe(client, each)] == granted
            assert not may_publish(client, "t/1")
            client.disconnect()


def test_the_tables_of_mosquitto_go_auth(server, tmp_path):
    db, salt = Schema(server), bytes(range(240, 256))
    stored = "$".join(base64.b64encode(each).decode() for each in (salt, hashlib.pbkdf2_hmac("sha512", b"secret", salt, 1000)))
    db.ask(f"""
        CREATE TABLE test_user (id bigserial, username varchar(100), password_hash varchar(200), is_admin boolean);
        CREATE TABLE test_acl (test_user_id bigint, topic varchar(200), rw int, id bigserial);
        INSERT INTO test_user VALUES (1, 'ann', 'PBKDF2$sha512$1000${stored}', false), (2, 'root', crypt('secret', gen_salt('bf')), true);
        INSERT INTO test_acl VALUES (1, 'r', 1), (1, 'w/%u', 2), (1, 'rw', 3), (1, 's', 4), (1, 'rs', 1), (1, 'rs', 4), (1, 'no', 0),
          (1, '$share/g/r', 4), (1, '$share/g/s', 4)""")
    with LoginNode(tmp_path, {**db.login, **GO_AUTH}) as node:
        ann, topics = node.join("ann"), ("r", "w/ann", "rw", "s", "rs", "no")
        assert [topic for topic in topics if may_publish(ann, topic)] == ["w/ann", "rw"]
        assert [topic for topic in (*topics, "$share/g/rw", "$share/g/r", "$share/g/s") if may_subscribe(ann, topic)] == [
            "rw", "rs", "$share/g/r"]
        assert may_publish(node.join("root"), "x")


FLAWS = {
    "unknown user": "DELETE FROM devices",
    "wrong password": "UPDATE devices SET salt = 'pepper'",
    "more than one row": "INSERT INTO devices SELECT * FROM devices",
    "is NULL": "UPDATE devices SET password_hash = NULL",
    "unreadable": "UPDATE devices SET password_hash = '*0'",
    "rule is not understood": "UPDATE rules SET action = 'write', permission = 'deny'",
    "1,000 rules": "INSERT INTO rules (name, topic) SELECT name, 't' FROM devices, generate_series(1, 1000)",
    "64 KiB": "UPDATE rules SET topic = repeat('t', 65535)",
    "expire_at has passed": "UPDATE devices SET extra = '-5'",
}


def test_a_changed_row_refuses_at_once_and_disconnects_at_the_recheck(server, tmp_path):
    db = Devices(server, *FLAWS, "narrowed", "stays")
    db.ask("INSERT INTO rules (name, topic) VALUES ('stays', 'fleet/#')")
    query = QUERY.replace("salt", "salt, extract(epoch FROM now())::bigint + coalesce(extra::int, 900) AS expire_at")
    unsteady = {"query": query, "acl_query": ACL_QUERY.replace("BY id", "BY random()")}
    with LoginNode(tmp_path, db.fields(**unsteady, recheck="1s")) as node:
        stays = node.join("stays")
        stays.subscribe("fleet/#")
        clients = [node.join(name, will=wire.will(f"fleet/{name}/gone", b"")) for name in FLAWS]
        clients.append(node.join("narrowed", client_id="n", lasting=True, will=wire.will("fleet/narrowed/gone", b"")))
        db.ask("UPDATE rules SET action = 'subscribe' WHERE name = 'narrowed'")
        for flaw, change in FLAWS.items():
            db.ask(f"{change} WHERE name = '{flaw}'")
            assert node.knock(flaw) == BAD_PASSWORD
            assert flaw in node.ask("try", user_name=flaw).get("refusal", "wrong password")
        expect_revoked(*clients)
        node.wait_log("postgres: the query returns more than one row")
        assert node.knock("stays", client_id="n") == BAD_CLIENT_ID, "the session is still its user's"
        node.join("stays", will=wire.will("fleet/last", b"")).close()
        stays.expect(wire.PUBLISH, topic="fleet/last")  # and no revoked will before it
        node.wait_figure("logins", 1)
        node.wait_figure("revoked_total", len(clients))


def test_odd_names_in_both_forms_of_the_query_through_a_pooler(server, tmp_path):
    names = ["o'brien", '"q"', "{a,b}", "back\\slash\\", "NULL", "null", "${username}", "$1", "' OR ''='", " ü😀 ", "x" * 1024]
    db = Devices(server, *names, "last")
    query = "-- it's ${clientid}\n" + QUERY + " /* ; */ AND name <> ';--' ;\n"
    with PgBouncer(db) as pooler, LoginNode(tmp_path, db.fields(url=pooler.url, query=query, breaker_failures=1, recheck=0)) as node:
        assert {node.knock(name + "x") for name in names} == {BAD_PASSWORD}
        clients, last = [node.join(name) for name in names], node.join("last")
        db.ask("DELETE FROM devices WHERE name = 'last'")
        node.ask("recheck")
        expect_revoked(last)
        for client in clients:
            client.barrier()
        assert ".failed" not in node.running.log()


def test_a_name_that_fails_the_query_harms_no_other(server, tmp_path):
    names = [f"abcdef00-0000-0000-0000-00000000000{number}" for number in range(5)]
    db = Devices(server, *names)
    query = "SELECT password_hash, salt, name AS username, extra::bool AS is_superuser FROM devices WHERE name::uuid = ${username}"
    with LoginNode(tmp_path, db.fields(query=query, breaker_failures=1), bans=[{"user_name": names[4]}]) as node:
        assert {node.knock("no uuid") for _ in range(5)} == {BAD_PASSWORD}
        assert node.knock(names[4].upper()) == BAD_PASSWORD
        node.wait_log("the user name is banned")
        clients = [node.join(name) for name in names[:4]]
        db.ask(f"UPDATE devices SET extra = 'hush' WHERE name = '{names[1]}'; DELETE FROM devices WHERE name = '{names[3]}'")
        node.ask("recheck")
        expect_revoked(clients.pop())
        node.wait_log("22P02")
        for client in clients:
            client.barrier()
        assert "hush" not in node.running.log() and "login_database" not in node.running.log()


@pytest.mark.parametrize(("unknown", "code"), [("RAISE no_data_found", BAD_PASSWORD), ("RAISE 'who?'", UNAVAILABLE)])
def test_a_function_that_raises_for_unknown_names_locks_nobody_out(server, tmp_path, unknown, code):
    db = Devices(server, "ann", "bob")
    db.ask(f"""CREATE FUNCTION device(wanted text) RETURNS devices LANGUAGE plpgsql AS $$ DECLARE one devices;
               BEGIN SELECT * INTO STRICT one FROM devices WHERE name = wanted; RETURN one;
               EXCEPTION WHEN no_data_found THEN {unknown}; END $$""")
    fields = db.fields(query="SELECT password_hash, salt FROM device(${username})", concurrency=1, breaker_failures=1, breaker_pause="1m",
                       timeout="60s")
    with LoginNode(tmp_path, fields) as node:
        assert {node.knock("nobody") for _ in range(6)} == {code}
        ann, bob = node.join("ann"), node.join("bob")
        if code == BAD_PASSWORD:
            db.ask("DELETE FROM devices WHERE name = 'bob'")
            node.ask("recheck")
            expect_revoked(bob)
        ann.barrier()


def test_reloads_and_wrong_queries_disconnect_nobody(server, tmp_path):
    db = Devices(server, "ann")
    with LoginNode(tmp_path, db.fields()) as node:
        ann = node.join("ann", client_id="ann")  # a recheck may meet the query by client id
        for query, error in ((QUERY.replace("salt", "salt, '' AS mountpoint"), "'mountpoint' is unknown"),
                             (QUERY.replace("salt", "salt, NULL AS acl"), "exclude each other"),
                             (QUERY.replace("password_hash,", ""), "password_hash is missing"),
                             (QUERY.replace("username", "clientid"), "needs the column username"),
                             (QUERY + " AND 1 = 'one'", "22P02"), (QUERY + " AND nextval('rules_id_seq') > 0", "read-only")):
            node.reload(db.fields(query=query))
            assert node.knock("ann", client_id="ann") == UNAVAILABLE
            assert error in node.ask("try", 409, user_name="ann", client_id="ann")["error"]
            node.wait_log(error)
        node.ask("recheck")
        node.wait_log("recheck.failed")
        for number in range(20):
            node.reload(db.fields(concurrency=1 + number % 3, recheck=1 + number % 2))
            assert node.knock("ann") == 0
        ann.barrier()
        sessions = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{db.user}'"
        wait_until(lambda: server.ask(sessions)[0][0] <= 2, DEADLINE, "the old connections are closed")
        assert value(node.running, "skeinmq_recheck_revoked_total") == 0
        db.ask("DELETE FROM devices")
        expect_revoked(ann)


def test_a_row_that_is_deleted_during_its_login_and_a_full_queue(server, tmp_path):
    db = Devices(server, "ann", "bob")
    fields = db.fields(query=QUERY + " AND pg_advisory_xact_lock_shared(60)::text = ''", concurrency=1, recheck=0, timeout="60s")
    with LoginNode(tmp_path, fields, security={"worker_queue": 1}) as node:
        ann, *others = [node.enter_context(contextlib.closing(Client(node.address, 5))) for _ in range(3)]
        with server.connect() as holder:
            holder.cursor().execute("SELECT pg_advisory_lock(60)")
            ann.send(wire.connect(5, "", user="ann", password="secret"))
            wait_until(lambda: server.ask("SELECT 1 FROM pg_locks WHERE NOT granted"), DEADLINE, "the query waits")
            db.ask("DELETE FROM devices WHERE name = 'ann'")
            assert node.ask("recheck", user_name="ann")["connections"] == 0
            for client in others:
                client.send(wire.connect(5, "", user="bob", password="secret"))
            node.wait_log("too many logins")
        assert sorted(client.expect(wire.CONNACK).reason for client in others) == [0, 0x89]
        if ann.expect(wire.CONNACK).reason != NOT_AUTHORIZED:
            expect_revoked(ann)


@contextlib.contextmanager
def frozen(database):
    pids = [database.process.pid, *(pid for (pid,) in database.ask("SELECT pid FROM pg_stat_activity WHERE application_name = 'skeinmq'"))]

    def send(number):
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):  # the node has just closed its connection
                os.kill(pid, number)

    send(signal.SIGSTOP)
    try:
        yield
    finally:
        send(signal.SIGCONT)


@pytest.mark.long
def test_a_database_that_is_killed_frozen_and_switched_over(tmp_path):
    with Postgres() as primary, contextlib.ExitStack() as stack:
        db = Devices(primary, "ann")
        standby = stack.enter_context(Postgres(primary))
        url = db.login["url"].replace("@", f"@127.0.0.1:{standby.port},")
        node = stack.enter_context(LoginNode(tmp_path, db.fields(url=url, recheck=1, timeout="1s", breaker_failures=2, breaker_pause=1)))
        ann = node.join("ann")

        def expect_outage():
            assert {node.knock("ann") for _ in range(4)} == {UNAVAILABLE}, "a standby is not asked"
            node.wait_figure("age_seconds", lambda age: age >= 2)

        def expect_recovery():
            began = time.monotonic()
            wait_until(lambda: node.knock("ann") == 0, 1 + 2, "a login within breaker_pause and 2 s")
            print(f"logins again after {time.monotonic() - began:.2f} s")
            node.wait_figure("age_seconds", 0)
            ann.barrier()

        primary.end(signal.SIGKILL)
        expect_outage()
        primary.start()
        expect_recovery()
        with frozen(primary):
            expect_outage()
        expect_recovery()
        with frozen(primary):
            expect_outage()
            standby.ask("SELECT pg_promote()")
            expect_recovery()


def test_the_next_authenticator_is_not_asked_while_the_database_fails(server, tmp_path):
    db = Devices(server, "ann")
    (tmp_path / "users").write_text(f"bob:{HASH}\n")
    (tmp_path / "db").write_text(PASSWORD + "\n")
    server.ask(f"ALTER USER {db.user} NOLOGIN")
    with LoginNode(tmp_path, db.fields(password="${secret:db}", unknown_user="ignore", breaker_failures=1, breaker_pause=1),
                   [{"name": "file", "type": "password_file", "file": str(tmp_path / "users")}], secrets_dir=str(tmp_path)) as node:
        assert {node.knock("bob") for _ in range(3)} == {UNAVAILABLE}
        node.wait_log("not permitted to log in")
        node.ask("try", 503, user_name="ann")
        server.ask(f"ALTER USER {db.user} LOGIN")
        wait_until(lambda: node.knock("bob") == 0, DEADLINE, "the file is asked")


def test_try_shows_no_hash_and_warns(server, tmp_path):
    db = Devices(server, "ann")
    with LoginNode(tmp_path, db.fields()) as node:
        said = ctl(node.running, "auth", "try", "fleet", "ann")
        assert "sha256" in said.stdout and "fleet/%u/#" in said.stdout and not said.stderr
        assert db.column("SELECT password_hash FROM devices")[0] not in said.stdout + str(node.ask("try", user_name="ann"))
        assert "unknown user" in ctl(node.running, "auth", "try", "fleet", "bob", code=1).stdout
        assert "hush" not in ctl(node.running, "config").stdout
        db.ask("DROP INDEX rules_name_idx")
        assert "whole table rules" in ctl(node.running, "auth", "try", "fleet", "ann").stderr


def test_a_row_by_the_name_in_a_certificate(server, tmp_path):
    db, pki = Devices(server, "pump"), Certificates(tmp_path / "pki")
    query = "SELECT password_hash, salt, name AS username, name AS client_id FROM devices WHERE name = ${cert_common_name}"
    cert, key = pki.files("server")
    with SecureBroker(tmp_path, {"tls": f"tls://127.0.0.1:0?authentication=fleet&cert_file={cert}&key_file={key}&client_ca_file={pki.ca}"},
                      config_of(db.fields(query=query, acl_query=None))) as broker:
        for name, client_id, reason in (("pump", "pump", 0), ("pump", "other", BAD_CLIENT_ID), ("valve", "pump", BAD_PASSWORD)):
            with contextlib.closing(broker.client("tls", context=trusting(pki.ca, pki.issue(name)))) as client:
                client.send(wire.connect(5, client_id, user="pump", password="secret"))
                client.expect(wire.CONNACK, reason=reason)


@pytest.mark.parametrize(("fields", "said"), [
    ({"query": None}, "query is missing"), ({"query": "SELECT 1"}, "no placeholder"), ({"query": "SELECT $1"}, "numbered parameter"),
    ({"query": "SELECT '${username}'"}, "remove the quotes"), ({"query": "SELECT ${password}"}, "unknown placeholder ${password}"),
    ({"query": QUERY + "; SELECT 1"}, "several statements"), ({"acl_query": QUERY}, "no ORDER BY"),
    ({"acl_query": ""}, "one SELECT"), ({"url": None}, "url: allowed"),
    ({"cache_allowed": 5}, "for the type http"), ({"password": "${secret:db}"}, "needs secrets_dir")])
def test_a_mistake_is_named(tmp_path, fields, said):
    (file := tmp_path / "broker.yaml").write_text(config_of({"url": "postgresql://mq@127.0.0.1/db", "query": QUERY, **fields}))
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", file], capture_output=True, text=True, check=False)
    assert said in done.stderr and (done.returncode == 0) == (said == "no ORDER BY")


def test_relayed_clients_are_rechecked_after_their_sessions_have_moved(server, tmp_path):
    db, pods = Devices(server, "ann", "bob"), Pods(tmp_path, settings={"cluster.keep_connections": True}, shards=2)
    (tmp_path / "config.yaml").write_text(config_of(db.fields(recheck=0)))
    pods.arguments = ["--config", str(tmp_path / "config.yaml"), "--listen", "tcp://127.0.0.1:0?name=users&authentication=fleet"]
    with contextlib.ExitStack() as stack:
        stack.callback(pods.stop)
        pods.settle(2)
        edge = pods.nodes["mq-0"]

        def join(user, client_id, **fields):
            return stack.enter_context(contextlib.closing(log_in(address_for_users(edge), user, "secret", client_id, **fields)))

        anns, bobs = ([join(user, f"{user}{n}", lasting=True) for n in range(24)] for user in ("ann", "bob"))
        pods.settle(3)
        pods.settle(2)
        for client in anns:
            client.barrier()
        anns += [join("ann", f"late{n}", lasting=n < 12, will=wire.will("fleet/ann/gone", b"")) for n in range(18)]
        db.ask("INSERT INTO rules (name, action, topic) VALUES ('bob', 'subscribe', 'fleet/+/gone')")
        watcher, last = join("bob", ""), join("bob", "", will=wire.will("fleet/bob/gone", b""))
        watcher.subscribe("fleet/+/gone")
        assert all(may_publish(client, "fleet/ann/1") for client in anns), "the edge may route the next ones"
        db.ask("DELETE FROM devices")
        assert ctl(pods.nodes["mq-1"], "auth", "recheck", "ann").stdout == f"connections to recheck: {len(anns)}\n"
        expect_revoked(*anns)
        for client in bobs:
            assert may_publish(client, "fleet/bob/1") and not may_publish(client, "fleet/ann/1")
            client.close()
        last.close()
        watcher.expect(wire.PUBLISH, topic="fleet/bob/gone")  # and no revoked will before it
        watcher.close()
        wait_value(edge, "skeinmq_recheck_logins", 0, DEADLINE)


def test_the_recheck_of_a_web_server(tmp_path):
    answers = {}

    def answer(body):
        return answers.get(body["username"], (200, {"result": "allow", "request": time.time()}))

    with contextlib.closing(Server(answer)) as web, LoginNode(tmp_path, {"type": "http", "url": web.url}) as node:
        node.ask("recheck", 404)  # it is off by default
        node.reload({"type": "http", "url": web.url, "recheck": 1, "cache_allowed": 600})
        stays, failing, *others = (node.join(name) for name in ("stays", "failing", "denied", "denied", "narrowed"))
        answers.update(failing=(500, b""), denied=(403, b""), narrowed=(200, {"result": "allow", "acl": []}))
        expect_revoked(*others)
        node.wait_log("recheck.failed")
        assert web.asked[-1][1]["recheck"] and web.asked[-1][1]["password"] == "secret"
        assert node.knock("denied") == BAD_PASSWORD, "the cache has forgotten it"
        stays.barrier()
        failing.barrier()
