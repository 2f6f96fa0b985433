"""Built-in users while machines are cut off, paused, killed and lose power: no acknowledged change is lost or undone."""

import contextlib
import itertools
import json
import os
import random
import threading

import pytest
from admin_client import ask, status_of
from builtin_users import BAD_PASSWORD, UNAVAILABLE, answer_to, arguments_for, log_in, wait_for_users
from mqtt_client import DEADLINE
from nodes import Nodes
from support.broker import wait_until

DEVICES = 1884
TOKEN = "0123456789abcdef"
ROUNDS = int(os.environ.get("USERS_KILLS", "12"))  # USERS_KILLS=200 for the whole figure


class UserNodes(Nodes):
    def start(self, name, node_id=None, **settings):
        host = self.where(name)["host"]
        (self.folder / "token").write_text(TOKEN)
        self.arguments = arguments_for(self.folder, DEVICES, host=host)
        super().start(name, node_id, **{"admin.listen": f"{host}:9883", "admin.token_file": self.folder / "token", "log.level": "info",
                                        **settings})

    def ask(self, name, path, method="GET", body=None):
        return ask(self.nodes[name], f"/api/v1/{path}", method, body and json.dumps(body), TOKEN)

    def status(self, name):
        with self.clients.entered():
            return status_of(self.nodes[name], TOKEN)

    def answer(self, name, user, password):
        """None: the node takes no connection."""
        with contextlib.suppress(OSError):
            return answer_to((self.hosts[name].address, DEVICES), user, password)

    def revoke(self, name, user):
        """Returns at the first answer that makes the promise."""
        status = wait_until(lambda: (got := self.ask(name, f"users/{user}", "DELETE")[0]) != 503 and got, 2 * DEADLINE, "an owner")
        if status != 200:
            wait_for_users(self.nodes[name], TOKEN)


@pytest.fixture
def nodes(tmp_path):
    with UserNodes.on_own_network(tmp_path, "abc", members=1, settings={"cluster.replace_after": "1h"}) as made:
        wait_for_users(made.nodes["a"], TOKEN)
        yield made


@pytest.mark.parametrize("fault", [pytest.param("REJECT --reject-with tcp-reset", marks=pytest.mark.release), "DROP", "pause"],
                         ids=lambda each: each.split()[0])
def test_a_node_that_is_cut_off_accepts_no_revoked_user(nodes, fault):
    """A firewall that rejects looks like a process that has ended, to both sides. Each node in turn, so once it is the owner."""
    for name, other in ("ab", "bc", "ca"):
        password = nodes.ask(other, "users", "POST", {"name": name})[1]["password"]
        wait_for_users(nodes.nodes[other], TOKEN)
        connected = log_in((nodes.hosts[name].address, DEVICES), name, password, f"of-{name}")
        here, outside = nodes.hosts[name], [*(nodes.hosts[each] for each in nodes.nodes if each != name), *nodes.etcd_hosts]
        rules = [(at, ["INPUT", "-p", "tcp", "-s", sender.address, "-j", *fault.split()])
                 for there in outside for at, sender in ((here, there), (there, here)) if fault != "pause"]
        for at, rule in rules:
            at.run("iptables", "-w", "-A", *rule)
        if not rules:
            nodes.suspend(name)
        nodes.revoke(other, name)
        if not rules:
            nodes.resume(name)
        assert {nodes.answer(name, name, password) for _ in range(2)} <= {UNAVAILABLE, BAD_PASSWORD, None}
        with contextlib.suppress(ConnectionResetError):
            connected.expect_closed()  # while the fault lasts
        for at, rule in rules:
            at.run("iptables", "-w", "-D", *rule)
        assert wait_until(lambda name=name, password=password: [got] if (got := nodes.answer(name, name, password)) in (0, BAD_PASSWORD)
                          else None, 2 * DEADLINE, f"{name} decides again") == [BAD_PASSWORD]
        nodes.wait_balanced()


@pytest.mark.release
def test_kills_and_power_cuts_during_changes_lose_none(nodes, seed):
    dice, stop, present, absent = random.Random(seed), threading.Event(), set(), set()

    def write():
        with nodes.clients.entered():
            for number in itertools.takewhile(lambda _: not stop.wait(0.01), itertools.count()):
                with contextlib.suppress(OSError, KeyError, ValueError, AssertionError):  # that node is just being killed
                    name = "abc"[number % 3]
                    if number % 4 == 3 and present:
                        user = present.pop()
                        if nodes.ask(name, f"users/{user}", "DELETE")[0] in (200, 202):
                            absent.add(user)
                    elif nodes.ask(name, "users", "POST", {"name": f"u{number}"})[0] in (201, 202):
                        present.add(f"u{number}")
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for _ in range(ROUNDS):
            goal = len(present) + len(absent) + dice.randint(3, 20)
            wait_until(lambda goal=goal: len(present) + len(absent) >= goal, 3 * DEADLINE, "changes go on")
            victims = dice.choice(["a", "b", "c", "a", "b", "c", "abc"])
            for name in victims:
                nodes.kill(name, power_cut=dice.random() < 0.5)
            for name in victims:
                nodes.start(name)
    finally:
        stop.set()
        writer.join()
    nodes.wait_balanced()
    wait_for_users(nodes.nodes["a"], TOKEN)
    exports = [wait_until(lambda name=name: (got := nodes.ask(name, "user-export"))[0] == 200 and got[1], DEADLINE, "an export")
               for name in "abc"]
    names = {user["name"] for user in exports[0]["users"]}
    print(f"seed {seed}: {ROUNDS} rounds, {len(present)} users added and {len(absent)} deleted with an acknowledgement")
    assert exports[0]["next"] is None and exports[0] == exports[1] == exports[2]
    assert present <= names and not absent & names
