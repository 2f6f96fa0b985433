"""`cluster wait` and `cluster status` say when the cluster has settled, and what it waits for."""

import json
import signal
import socket
import time

import pytest
from admin_client import ask, control
from deployment import Deployment

pytestmark = pytest.mark.tsan


def at(site, name):
    return "--server", site.nodes[name].admin_url()


@pytest.mark.parametrize("kind", ["single", "fixed", "etcd"])
def test_a_node_that_starts_or_is_offline_is_waited_for(tmp_path, kind):
    with Deployment(tmp_path, kind) as site:
        assert control("wait", *at(site.start(), "a")) == "settled\n"
        if kind == "single":
            assert "settled      yes" in control("status", *at(site, "a"))
            return
        site.wait_whole().stop("c")
        site.wait("c is offline", lambda status: "c is offline" in status["unsettled"])
        assert "settled      no: " in control("status", *at(site, "a"))
        said = control("wait", "--timeout", "0", *at(site, "a"), code=1)
        assert "has not settled within 0 s" in said and "c is offline" in said
        status = json.loads(control("wait", "--json", *at(site.start("c"), "c")))
        assert status["settled"] and not status["at_risk"] and all(each["partitions"] > 64 for each in status["members"])
        tables = [ask(node, "/api/v1/partitions")[1] for node in site.nodes.values()]
        assert tables == [tables[0]] * 3


def test_a_frozen_member_is_waited_for_and_a_drained_one_is_not(tmp_path):
    with Deployment(tmp_path, "etcd") as site:
        site.start().wait_whole().nodes["c"].process.send_signal(signal.SIGSTOP)
        site.wait("it misses c", lambda status: "c does not answer" in status["unsettled"], "a")
        site.nodes["c"].process.send_signal(signal.SIGCONT)
        control("drain", "--wait", "100", *at(site.wait_whole(), "c"))
        for name in "ca":
            control("wait", *at(site, name))
        assert all(sorted(row["copies"]) == ["a", "b"] for row in ask(site.nodes["a"], "/api/v1/partitions")[1]["partitions"])


def test_it_says_why_it_cannot_ask(tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        server = "--server", f"http://127.0.0.1:{closed.getsockname()[1]}"
        assert "has not settled within 1 s: cannot ask" in control("wait", "--timeout", "1", *server, code=1)
        assert "cannot be read" in control("wait", "--token-file", str(tmp_path / "none"), *server, code=1)


def test_a_frozen_node_does_not_outlast_the_timeout():
    began = time.monotonic()
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        said = control("wait", "--timeout", "1", "--server", f"http://127.0.0.1:{frozen.getsockname()[1]}", code=1)
    assert "has not settled within 1 s" in said and time.monotonic() - began < 20, "other requests wait 20 s"
