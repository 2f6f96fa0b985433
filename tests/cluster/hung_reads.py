"""A node whose reads hang, and clients that ask for what is only on its disk. The load of a round alone is served from memory."""

import contextlib
import time

from lasting import disks, ready
from mqtt_client import DEADLINE, Client
from support.broker import wait_until

PAYLOADS = [b"%d " % number + b"x" * 10_000 for number in range(10)]


def connect(nodes, name, client_id=""):
    with nodes.clients.entered():
        client = Client(nodes.nodes[name].address, 4)
    return contextlib.closing(client.handshake(client_id, clean=not client_id))


class Retained:
    """No write waits for these reads."""

    @staticmethod
    def store(nodes, name):
        with connect(nodes, name) as publisher:
            for number, payload in enumerate(PAYLOADS):
                publisher.publish(f"cold/{number}", payload, qos=1, retain=True)

    def fetch(self, nodes, name):
        with connect(nodes, name) as client:
            client.subscribe("cold/#", qos=1)
            assert [client.take().payload for _ in PAYLOADS] == PAYLOADS


class Queues:
    SESSIONS = 30  # enough for each node to have some

    def __init__(self):
        self.got = {session: {} for session in range(self.SESSIONS)}

    def store(self, nodes, name):
        with connect(nodes, name) as publisher:
            for session in self.got:
                with connect(nodes, name, f"cold{session}") as reader:
                    reader.subscribe(f"cold/{session}", qos=1)
                    reader.disconnect()
                for payload in PAYLOADS:
                    publisher.publish(f"cold/{session}", payload, qos=1)

    def fetch(self, nodes, name):
        for session, got in self.got.items():
            if PAYLOADS[-1] not in got:
                with connect(nodes, name, f"cold{session}") as reader:
                    while PAYLOADS[-1] not in got:
                        got[reader.take().payload] = True
            assert list(got) == PAYLOADS


def harm(name, kind):
    """The clients begin at that node, and go to a ready one when their connection ends."""
    backlog = kind()

    def served(nodes):
        names = ready(nodes)
        try:
            backlog.fetch(nodes, name if name in names else names[0])
        except (AssertionError, OSError):
            return False
        return True

    @contextlib.contextmanager
    def hang(nodes):
        backlog.store(nodes, name)
        nodes.drain(name)  # so that nothing of it is in its memory
        nodes.start(name)
        nodes.wait_balanced()
        wait_until(lambda: name in ready(nodes), DEADLINE, f"{name} is ready")
        with disks([name], "read")(nodes):
            began = time.monotonic()
            wait_until(lambda: served(nodes), DEADLINE, "the clients get what was stored")
            print(f"\n{kind.__name__}: served {time.monotonic() - began:.1f} s after the reads began to hang")
            assert "its disk has been slow or hung" in nodes.state()["nodes"][name].get("why", ""), nodes.state()["nodes"]
            yield
    return hang
