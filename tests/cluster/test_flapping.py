"""A flapping fault runs on a thread of its own, beside the test that watches the nodes."""

import threading
import types

import lasting
import pytest


def test_a_node_can_be_killed_while_all_are_asked(monkeypatch):
    nodes = types.SimpleNamespace(nodes={"a": None, "b": None})

    def ask_and_kill_b(nodes, name, _path):
        nodes.nodes.pop("b", None)
        return (200, {}) if name in nodes.nodes else (0, {})
    monkeypatch.setattr(lasting, "ask", ask_and_kill_b)
    assert lasting.ask_all(nodes, "/readyz") == {"a": (200, {}), "b": (0, {})}


def test_a_failure_on_the_thread_fails_the_test():
    reached = threading.Event()

    def fail(_nodes):
        reached.set()
        raise AssertionError("the node has crashed")
    with pytest.raises(AssertionError, match="the node has crashed"), lasting.flapping(fail, 0, 0)(None):
        reached.wait()
