"""Callers of an http:// listener, and devices that answer them."""

import base64
import contextlib
import http.client
import json
import socket
from types import SimpleNamespace

import mqtt_wire as wire
from mqtt_client import DEADLINE


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user.replace(':', '%3A')}:{password}".encode()).decode()


class Caller(contextlib.AbstractContextManager):
    """One connection with keep-alive. `login` is the value of Authorization."""

    def __init__(self, port, login=None, context=None):
        self.login = login
        self.connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=DEADLINE, context=context) if context
                           else http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE))

    def send(self, path, body=b"x", login=None, method="POST", **headers):
        if login or self.login:
            headers["Authorization"] = login or self.login
        self.connection.request(method, path if path.startswith("/") else "/topics/" + path, body,
                                {name.replace("_", "-"): value for name, value in headers.items()})

    def answer(self):
        response = self.connection.getresponse()
        body = response.read()
        is_json = response.getheader("Content-Type") == "application/json"
        return SimpleNamespace(status=response.status, body=body, headers=response.headers, json=json.loads(body) if is_json else None)

    def post(self, path, body=b"x", login=None, **headers):
        self.send(path, body, login, **headers)
        return self.answer()

    def get(self, path, login=None, method="GET"):
        self.send(path, None, login, method)
        return self.answer()

    def __exit__(self, *failure):
        self.connection.close()


def raw_answer(port, request):
    """All that the listener sends until it closes the connection."""
    with socket.create_connection(("127.0.0.1", port), DEADLINE) as connection, connection.makefile("rb") as stream:
        connection.sendall(request)
        return stream.read()


def reply_to(device, request, payload, props=()):
    """As an MQTT 5 device does."""
    asked = dict(request.props)
    device.publish(asked[wire.RESPONSE_TOPIC], payload, qos=1, props=[(wire.CORRELATION_DATA, asked[wire.CORRELATION_DATA]), *props])
