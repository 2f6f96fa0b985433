"""Every command block of README.md's first screen and of docs/getting-started.md, pasted as a whole, and the output that they promise."""

import json
import re

import pytest
import tutorial
from fresh_clone import PATIENCE, ROOT, FreshClone
from network import why_not
from support.broker import wait_until
from support.terminal import blocks, chapter

pytestmark = [pytest.mark.release, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]  # readers have the release build


def test_first_screen_of_the_readme():
    (start, _), (message, _) = blocks(chapter(ROOT / "README.md", "Start"))
    with FreshClone() as clone:
        clone.start(start, r"INFO listener\.ready url=tcp://127\.0\.0\.1:1883").wait("Built skeinmqctl", PATIENCE)
        tutorial.check(clone.terminal(), message, ["hello"])


@pytest.mark.as_released  # a sanitizer's build has no skeinmq-bench
@pytest.mark.parametrize("owned", [True, False], ids=["the session's owner", "another node"])
def test_the_readme_kills_a_node_and_gets_the_message(owned):
    section = chapter(ROOT / "README.md", "Kill a node")
    [(commands, shown)] = blocks(section)
    with FreshClone() as clone:
        demo, second = clone.start(re.search(r"`(deploy/.*?)`", section)[1], "Ctrl-C stops the demo"), clone.terminal()
        # The owner depends on the order in which the nodes have joined.
        tutorial.paste(second, commands.splitlines(keepends=True)[0])
        owner = json.loads(tutorial.paste(second, "build/quickstart/cmd/skeinmqctl/skeinmqctl --json clients show pump\n"))["owner"]
        victim = (int(owner.removeprefix("node-")) + (not owned)) % 3
        ports = {"1883": str(1883 + victim), "1885": str(1883 + (victim + 2) % 3)}
        tutorial.check(second, re.sub("1883|1885", lambda port: ports[port[0]], commands), shown)
        wait_until(lambda: not clone.machine.run("ss", "-Hltn", f"sport = :{ports['1883']}"), PATIENCE, "the node is dead")
        demo.interrupt()
        assert not list(clone.folder.glob("build/quickstart/*.pid"))


def test_the_commands_that_the_quickstart_prints_for_three_nodes():
    with FreshClone() as clone:
        first, second = clone.start("deploy/quickstart.sh --nodes 3", "Ctrl-C stops them"), clone.terminal()
        first.wait("Built skeinmqctl", PATIENCE)
        for port in (9883, 9884, 9885):
            second.paste(f"build/quickstart/cmd/skeinmqctl/skeinmqctl cluster wait --server http://127.0.0.1:{port}\n", PATIENCE)
        publish, subscribe, status, *_ = re.findall(r"^    (.*\n)", first.text, re.M)
        tutorial.check(second, publish + subscribe, ["hello"])
        assert len(re.findall(r"^node-\d +active +\w+ +8[56] ", tutorial.paste(second, status), re.M)) == 3
        first.interrupt()
        wait_until(lambda: clone.processes() == [str(second.shell.pid)], PATIENCE, "the nodes and the filters of their logs have ended")


def test_getting_started():
    with FreshClone() as clone:
        tutorial.follow(clone).close()
        wait_until(lambda: not clone.processes(), PATIENCE, "the tutorial has left no process")
        (log,) = clone.home.glob("*/mq-0.log")
        assert log.read_text().count("listener.ready url=tcp://") == 3, "only the new listener and the cluster need a restart"
        before_the_cluster = "".join(log.read_text().split("broker.starting")[:3])
        assert re.findall(r".* (?:WARN|ERROR) .*", before_the_cluster) == []
