"""Debian's PostgreSQL, PgBouncer and InfluxDB on the loopback, each a context that ends with it; and publishers in bulk."""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.parse
import urllib.request

import mqtt_wire as wire
import psycopg2
from connectors import DOCS, example
from mqtt_client import DEADLINE
from support.broker import wait_until
from targets import Server, system_program

PASSWORD = "hush p@ss/word"
# Both refuse to run as root.
AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] if os.geteuid() == 0 else []
_numbers = itertools.count(1)


def postgres_program(name):
    folders = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), key=lambda folder: int(folder.parent.name))
    assert folders, "run deploy/deps.sh install test"
    return [*AS_POSTGRES, str(folders[-1] / name)]


def give_to_postgres(path):
    if AS_POSTGRES:
        shutil.chown(path, "postgres", "postgres")


def status_of(folder):
    """State, parent and so on, of a process or thread in /proc."""
    return (folder / "stat").read_text().rpartition(")")[2].split()


def freeze(process):
    """Returns when none of its threads runs any more."""
    def stopped():
        with contextlib.suppress(OSError):
            return all(status_of(thread)[0] == "T" for thread in pathlib.Path(f"/proc/{process.pid}/task").iterdir())
    process.send_signal(signal.SIGSTOP)
    wait_until(stopped, DEADLINE, "it has stopped")


def table_of_the_manual(number):
    """The tutorial's table has the number 0, and those of the recipes follow."""
    text = (DOCS / "getting-started.md").read_text() + (DOCS / "postgres.md").read_text()
    return re.findall(r"^CREATE TABLE .*?;", text, re.M | re.S)[number]


def connector_of_the_manual(number, **fields):
    """The connector for that table. `fields` replace its target."""
    connector = example("postgres.md", number)
    del connector["target"]
    return {**connector, "type": "postgres", **fields}


class OwnFolderServer(Server):
    """In a folder that the user postgres can reach, which pytest's are not."""

    def __init__(self):
        super().__init__(tempfile.mkdtemp(prefix="skeinmq-db-"))
        give_to_postgres(self.folder)

    def __exit__(self, *_):
        if self.process is not None and self.process.poll() is None:
            self.end()
        shutil.rmtree(self.folder)


class Postgres(OwnFolderServer):
    """The user mq logs in with PASSWORD. `primary`: it is a standby of that one. `tls`: certificate and key."""

    def __init__(self, primary=None, tls=None, **settings):
        super().__init__()
        self.data, self.fresh = self.folder / "data", primary is None
        if primary is None:
            make = [*postgres_program("initdb"), "--no-sync", "--no-locale", "-E", "UTF8", "-U", "postgres"]
        else:
            make = [*postgres_program("pg_basebackup"), "--no-sync", "-R", "-c", "fast", "-d", f"{primary.admin} application_name=standby"]
        subprocess.run([*make, "-D", self.data], check=True, capture_output=True, cwd=self.folder)
        (self.data / "pg_hba.conf").write_text(
            "local all postgres trust\nlocal replication postgres trust\nlocal all all scram-sha-256\nhost all all all scram-sha-256\n")
        settings = {"port": self.port, "listen_addresses": "127.0.0.1", "unix_socket_directories": self.folder, "fsync": "off",
                    "shared_buffers": "32MB", "dynamic_shared_memory_type": "mmap", "autovacuum": "off", "log_min_messages": "fatal",
                    "wal_retrieve_retry_interval": "100ms", "wal_keep_size": "1GB", **settings}
        for name, file in zip(("ssl_cert_file", "ssl_key_file"), tls or ()):
            settings.update({"ssl": "on", name: shutil.copy(file, self.folder)})
            give_to_postgres(settings[name])
        self.command = [*postgres_program("postgres"), "-D", self.data, *(f"--{name}={value}" for name, value in settings.items())]
        self.admin = f"host={self.folder} port={self.port} user=postgres"

    def start(self):
        def answers():
            with contextlib.suppress(psycopg2.OperationalError):
                return self.ask("SELECT 1")
        super().start()
        wait_until(answers, 3 * DEADLINE, "PostgreSQL answers")
        if self.fresh:
            self.ask(f"CREATE USER mq PASSWORD '{PASSWORD}'")
        self.fresh = False
        return self

    def end(self, how=signal.SIGQUIT):
        """SIGKILL is for all of its processes, as when the machine fails."""
        if how != signal.SIGKILL:
            return super().end(how)
        freeze(self.process)  # it starts no more of them
        children = []
        for folder in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                children += [int(folder.name)] * (status_of(folder)[1] == str(self.process.pid))
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        wait_until(lambda: all(status_of(pathlib.Path(f"/proc/{pid}"))[0] == "Z" for pid in children), DEADLINE, "they have ended")
        return super().end(how)

    def connect(self, database="postgres"):
        return contextlib.closing(psycopg2.connect(f"{self.admin} dbname={database}"))

    def ask(self, sql, database="postgres"):
        with self.connect(database) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(sql)
            return cursor.fetchall() if cursor.description else None


class Schema:
    """A user of its own with an empty schema. Statements run in that, and the user owns what they create."""

    def __init__(self, server):
        self.server, self.user = server, f"mq{next(_numbers)}"
        server.ask(f"CREATE USER {self.user} PASSWORD '{PASSWORD}'; CREATE SCHEMA AUTHORIZATION {self.user}")
        self.login = {"url": f"postgresql://{self.user}@127.0.0.1:{server.port}/postgres", "password": PASSWORD}

    def ask(self, sql):
        return self.server.ask(f"SET ROLE {self.user}; {sql}")

    def column(self, sql):
        return [row[0] for row in self.ask(sql)]

    def connector(self, sql, **fields):
        return {"name": "db", "type": "postgres", "from": ["t/#"], "sql": sql, **self.login, **fields}


class PgBouncer(OwnFolderServer):
    """In transaction mode, with one connection to the server for all of its clients."""

    def __init__(self, schema):
        super().__init__()
        (self.folder / "users").write_text(f'"{schema.user}" "{PASSWORD}"\n')
        (self.folder / "pgbouncer.ini").write_text(
            f"[databases]\npostgres = host=127.0.0.1 port={schema.server.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {self.port}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\npool_mode = transaction\n"
            "default_pool_size = 1\nserver_login_retry = 1\n")
        self.command = [*AS_POSTGRES, system_program("pgbouncer"), "pgbouncer.ini"]
        self.url = f"postgresql://{schema.user}@127.0.0.1:{self.port}/postgres"


class Influx(Server):
    def __init__(self, folder, backup_port):
        super().__init__(folder)
        (self.folder / "influxdb.conf").write_text(
            f'reporting-enabled = false\nbind-address = "127.0.0.1:{backup_port}"\n[meta]\ndir = "meta"\n[data]\ndir = "data"\n'
            f'wal-dir = "wal"\n[monitor]\nstore-enabled = false\n[http]\nbind-address = "127.0.0.1:{self.port}"\nlog-enabled = false\n')
        self.command = [system_program("influxd"), "-config", "influxdb.conf"]

    def write_url(self, database):
        return f"http://127.0.0.1:{self.port}/write?db={database}&precision=ns"

    def ask(self, query, database=""):
        """The rows of all series, as maps."""
        form = urllib.parse.urlencode({"q": query, "db": database, "epoch": "ns"}).encode()
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{self.port}/query", form, DEADLINE) as got:
            (result,) = json.load(got)["results"]
        assert "error" not in result, result
        return [dict(zip(series["columns"], row)) for series in result.get("series", []) for row in series["values"]]


def publish_all(site, messages):
    """(topic, payload) with QoS 1, a hundred at a time, in order; all are acknowledged."""
    client, messages = site.guest(), iter(messages)
    while part := list(itertools.islice(messages, 100)):
        client.send(*(wire.publish(5, topic, payload, 1, number) for number, (topic, payload) in enumerate(part, 1)))
        for _ in part:
            client.expect(wire.PUBACK, reason=0)
