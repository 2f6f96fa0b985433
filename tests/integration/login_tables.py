"""Devices as rows of PostgreSQL, and a node that lets them in."""

import contextlib
import json

from admin_document import api
from builtin_users import answer_to, arguments_for, log_in
from databases import Schema
from mqtt_client import DEADLINE
from support.broker import Broker, free_port
from support.metrics import wait_value

QUERY = "SELECT password_hash, salt FROM devices WHERE name = ${username}"
ACL_QUERY = "SELECT permission, action, topic FROM rules WHERE name = ${username} ORDER BY id"
HASHED = "encode(sha256('secretsalt'), 'hex')"


class Devices(Schema):
    """Each has the password "secret", and all rights below fleet/NAME."""

    def __init__(self, server, *names):
        super().__init__(server)
        self.ask(f"CREATE TABLE devices (name text, password_hash text DEFAULT {HASHED}, salt text DEFAULT 'salt', extra text);"
                 "CREATE TABLE rules (id serial PRIMARY KEY, name text, permission text DEFAULT 'allow', action text DEFAULT 'all',"
                 "topic text DEFAULT 'fleet/%u/#'); CREATE INDEX ON devices (name); CREATE INDEX ON rules (name)")
        self.add(f"SELECT json_array_elements_text($json${json.dumps(names)}$json$)")

    def add(self, select):
        self.ask(f"INSERT INTO devices (name) {select}; INSERT INTO rules (name) {select}")

    def fields(self, **more):
        return {**self.login, "query": QUERY, "acl_query": ACL_QUERY, "hash": "sha256", **more}


def config_of(fields, others=(), **more):
    given = {name: value for name, value in fields.items() if value is not None}
    return json.dumps({"authentication": [{"name": "fleet", "type": "postgres", **given}, *others], "reload.watch": False, **more})


class LoginNode(contextlib.ExitStack):
    def __init__(self, folder, fields, others=(), **more):
        super().__init__()
        self.folder, self.address = folder, ("127.0.0.1", free_port())
        arguments = arguments_for(folder, self.address[1], config_of(fields, others, **more),
                                  chain=",".join(["fleet", *(each["name"] for each in others)]))
        self.running = self.enter_context(Broker.start(shards=2, arguments=arguments))

    def knock(self, user, password="secret", client_id=""):
        return answer_to(self.address, user, password, client_id)

    def join(self, user, password="secret", client_id="", **fields):
        return self.enter_context(contextlib.closing(log_in(self.address, user, password, client_id, **fields)))

    def reload(self, fields):
        arguments_for(self.folder, self.address[1], config_of(fields))
        api(self.running, "/api/v1/config/reload", "POST")

    def ask(self, action, status=200, **body):
        return api(self.running, f"/api/v1/authentication/fleet/{action}", "POST", body, status=status)

    def wait_log(self, text):
        self.running.wait_log(text)

    def wait_figure(self, name, wanted):
        wait_value(self.running, f"skeinmq_recheck_{name}", wanted, DEADLINE)
