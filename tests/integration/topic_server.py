"""A web server that decides about logins and topics, as one for EMQX or for mosquitto-go-auth does."""

import threading

from authenticators import Server
from mqtt_client import DEADLINE

DIALECTS = ("emqx", "status", "json", "text")  # the last three are go-auth's response modes


class TopicServer:
    """It admits the password "right", and allows each topic without "secret" that is not in `revoked`. The user "root" is a superuser."""

    def __init__(self, dialect="emqx", host="127.0.0.1"):
        self.dialect, self.revoked, self.failure, self.login_fields = dialect, set(), None, {}
        self.running = threading.Event()  # while it is clear, questions about topics wait
        self.running.set()
        self.logins, self.topics = Server(self.judge_login, host=host), Server(self.judge_topic, host=host)
        self.superusers = Server(lambda body: self.say(body["username"] == "root"), host=host)
        for each in (self.logins, self.topics, self.superusers):
            each.server.socket.listen(128)

    def say(self, yes, **more):
        return {"emqx": (200, {"result": "allow" if yes else "deny", **more}), "status": (200 if yes else 403, b""),
                "json": (200, {"Ok": yes, "Error": ""}), "text": (200, b"ok" if yes else b"no")}[self.dialect]

    def judge_login(self, body):
        return self.say(body["password"] == "right", is_superuser=body["username"] == "root", **self.login_fields)

    def judge_topic(self, body):
        self.running.wait(DEADLINE)
        if self.failure:
            return self.failure
        if body["topic"].startswith("ignored/"):
            return 200, {"result": "ignore"}
        unreadable = body["topic"] == "unreadable" and body.get("acc") == 1
        return self.say("secret" not in body["topic"] and body["topic"] not in self.revoked and not unreadable)

    def asked(self, topic):
        return [body for _, body in self.topics.asked if body["topic"] == topic]

    def authenticator(self, **more):
        go_auth = {"dialect": "go_auth", "response": self.dialect, "superuser_url": self.superusers.url}
        return {"name": "fleet", "type": "http", "url": self.logins.url, "acl_url": self.topics.url, "timeout": "60s", "acl_cache": "1h",
                **({} if self.dialect == "emqx" else go_auth), **more}

    def close(self):
        self.running.set()
        for each in (self.logins, self.topics, self.superusers):
            each.close()
