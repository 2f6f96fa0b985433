"""Sends the requests of the script, and gives each a name that is the same in every run."""

import collections
import http.client
import json
import re
import urllib.parse

from answer_forms import masked
from answer_scene import TOKENS
from mqtt_client import DEADLINE
from support.broker import wait_until

HEADERS = ("Content-Type", "ETag", "Allow", "Location", "WWW-Authenticate", "Retry-After", "Cache-Control", "Content-Disposition")
ODD_PARAMETERS = ("", "x", "0", "1", "-1", "1.5", "%2B1", "true", "TRUE", "1001", "4294967296", "99999999999999999999", "%FF")
ODD_FIELDS = (None, "", "x", "1", "true", 0, 1, -1, 1.0, 1.5, 2**32, 2**64, True, [], ["x"], [1], {})
ODD_BODIES = (b"", b"{", b"{}", b"[]", b"null", b"7")


class Caller:
    """`judge(name, send, repeatable)` gets each request. It calls send(), which returns the masked answer, at least once."""

    def __init__(self, scene, judge):
        self.scene, self.judge = scene, judge
        self.connections, self.names, self.serial = {}, collections.Counter(), 0
        self.steady_numbers = True  # otherwise only the kind of each number is kept
        self.last = None

    def __call__(self, line, body=None, token="admin", node="a", headers=None, once=False, until=None, **values):
        """Returns the answer's body. `line` is as "GET clients?limit=1"; a path that begins with a slash is outside /api/v1.

        `<NAME>` in the line, body or headers stands for values[NAME], which may differ between runs; `<n>` for a new number.
        A body of bytes is sent as it is. A GET may be repeated, unless it is asked `once`. Any request is repeated `until` it
        has that status.
        """
        method, path = line.split(" ", 1)
        path = path if path.startswith("/") else f"/api/v1/{path}"
        text = body.decode() if isinstance(body, bytes) else None if body is None else json.dumps(body)
        name = " ".join(filter(None, [method, path, text, headers and json.dumps(headers), f"({self.scene.kind}, {node}, {token})"]))
        self.names[name] += 1
        self.serial += "<n>" in name
        values["n"] = self.serial

        def filled(template, escape=str):
            return re.sub(r"<(\w+)>", lambda found: escape(str(values[found[1]])), template)

        sent = {key: filled(value) for key, value in (headers or {}).items()}
        if token:
            sent["Authorization"] = f"Bearer {TOKENS[token]}"
        target = filled(path, lambda value: urllib.parse.quote(value, safe=""))

        def attempt():
            answer = self.send(node, method, target, text and filled(text).encode(), sent)
            return until in (None, answer["status"]) and answer

        self.judge(f"{name} #{self.names[name]}", lambda: wait_until(attempt, DEADLINE, name), method == "GET" and not once)
        return self.last

    def send(self, node, method, target, body, headers):
        if node not in self.connections:
            self.connections[node] = http.client.HTTPConnection(self.scene.nodes[node].admin_url().removeprefix("http://"), timeout=120)
        connection = self.connections[node]
        try:
            connection.request(method, target, body, headers)
            response = connection.getresponse()
        except (BrokenPipeError, ConnectionResetError):  # the node has closed an idle connection
            connection.close()
            connection.request(method, target, body, headers)
            response = connection.getresponse()
        content = response.read()
        is_json = content and "json" in response.headers.get("Content-Type", "")
        self.last = json.loads(content) if is_json else content.decode(errors="replace")
        answer = {"status": response.status, "headers": {key: response.headers[key] for key in HEADERS if key in response.headers}}
        return masked(target.partition("?")[0], {**answer, "body": self.last}, self.scene.folder, self.steady_numbers)

    def each(self, *lines, **options):
        for line in lines:
            self(line, **options)

    def vary(self, line, body=None, parameters="", fields=None, **values):
        """Asks with each weaker token, and with each parameter and field in turn missing or odd.

        `parameters` ("a=1&b=2") and `fields` are optional ones with a good value, which are added one at a time.
        """
        self(line, body, **values)
        for token in (None, "unknown", "read", "operate", "users", "tenant"):
            self(line, body, token=token, **values)
        for other in varied_lines(line, parameters):
            self(other, body, **values)
        if not line.startswith("GET"):
            for other in (*ODD_BODIES, *varied_objects(body or {}, fields)):
                self(line, other, **values)

    def close(self):
        for connection in self.connections.values():
            connection.close()


def varied_lines(line, optional):
    start, _, query = line.partition("?")
    given, more = (dict(pair.split("=") for pair in text.split("&") if pair) for text in (query, optional))

    def with_query(pairs, tail=""):
        return f"{start}?{'&'.join(map('='.join, pairs.items()))}{tail}"

    yield with_query({**given, "unheard_of": "1"})
    for name, good in {**given, **more}.items():
        others = {key: value for key, value in given.items() if key != name}
        yield with_query(others if name in given else {**given, name: good})
        yield with_query({**others, name: good}, f"&{name}=x")
        yield from (with_query({**others, name: odd}) for odd in ODD_PARAMETERS)


def varied_objects(given, optional=None):
    yield {**given, "unheard_of": 1}
    for name, good in {**given, **(optional or {})}.items():
        yield {key: value for key, value in given.items() if key != name} if name in given else {**given, name: good}
        yield from ({**given, name: odd} for odd in ODD_FIELDS)
