"""deploy/quickstart.sh --demo with the real programs."""

import json
import os
import re
import signal
from collections.abc import Iterator
from typing import Any

import pytest
import tutorial
import yaml
from fresh_clone import PATIENCE, ROOT, FreshClone
from network import why_not
from support.broker import wait_until

# A sanitizer's build has no skeinmq-bench.
pytestmark = [pytest.mark.release, pytest.mark.as_released, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

DEMO = "deploy/quickstart.sh --demo"
RUNNING = "Ctrl-C stops the demo"


@pytest.fixture
def clone() -> Iterator[FreshClone]:
    with FreshClone() as made:
        yield made


def ask(clone: FreshClone, path: str) -> Any:
    return json.loads(clone.machine.run("curl", "-sSf", "--noproxy", "*", f"http://127.0.0.1:9883/api/v1/{path}"))


@pytest.mark.parametrize("nodes", [1, 3])
def test_it_shows_what_it_promises_and_leaves_no_process(clone: FreshClone, nodes: int) -> None:
    demo, second = clone.start(f"{DEMO} --nodes {nodes}", RUNNING), clone.terminal()
    wait_until(lambda: {each["client_id"] for each in ask(clone, "problems")["clients"]} == {"sensor-7", "sensor-13"}, PATIENCE,
               "exactly two sensors are faulty")
    wait_until(lambda: ask(clone, "queues")["queues"][0]["done_total"] > 0, PATIENCE, "a worker has done a job")
    wait_until(lambda: ask(clone, "streams/history/messages?filter=fleet/sensor-1/telemetry")["messages"], PATIENCE, "a sensor has a past")
    receipt = tutorial.paste(second, "build/quickstart/cmd/skeinmqctl/skeinmqctl subscribe '$events/receipts/#' --count 1\n")
    assert '"outcome":"acknowledged"' in receipt

    alarm, command, problems = (tutorial.paste(second, line) for line in re.findall(r"^    (.*\n)", demo.text, re.M))
    assert re.fullmatch(r'alarms/sensor-3 (\{"temperature": 8\d\.\d\}|\(null\))\n', alarm)
    wait_until(lambda: ask(clone, "retained?filter=alarms/sensor-3")["messages"], PATIENCE, "the hot sensor has an alarm")
    assert command.split()[:2] == ["acknowledged", "sensor-1"]
    assert "sensor-7" in problems and "sensor-13" in problems

    demo.interrupt()
    assert demo.shell.returncode == 0
    wait_until(lambda: clone.processes() == [str(second.shell.pid)], PATIENCE, "the nodes and the filters of their logs have ended")
    assert os.listdir(clone.home / ".local/state") == ["skeinmq-demo"]


def test_it_starts_again_but_not_twice_at_once(clone: FreshClone) -> None:
    for ending in (signal.SIGTERM, signal.SIGHUP):
        demo = clone.start(DEMO, RUNNING)
        assert clone.start(f"{DEMO} --port 1900", "another demo is running").shell.wait(PATIENCE) == 2
        demo.shell.send_signal(ending)
        demo.shell.wait(PATIENCE)
        assert not clone.processes()


def test_it_leaves_the_users_own_broker_alone(clone: FreshClone) -> None:
    clone.start("deploy/quickstart.sh", "Built skeinmqctl")
    clone.terminal().paste("PATH+=:build/quickstart/cmd/skeinmqctl; skeinmqctl cluster wait && "
                           "skeinmqctl contexts add own --server http://127.0.0.1:9883 && skeinmqctl contexts use own\n", PATIENCE)
    assert clone.start(DEMO, r"127\.0\.0\.1:1883 is in use").shell.wait(PATIENCE) == 2
    clone.start(f"{DEMO} --port 1900", RUNNING, SKEINMQCTL_TENANT="acme", SKEINMQCTL_CONTEXT="own")
    assert ask(clone, "users")["users"] == []


@pytest.mark.parametrize("nodes", [1, 3])
def test_it_ends_if_the_broker_does_not_start(clone: FreshClone, nodes: int) -> None:
    (clone.folder / "deploy/demo/broker.yaml").write_text("mistake: 1\n")
    demo = clone.start(f"{DEMO} --nodes {nodes}", "the broker did not start")
    assert demo.shell.wait(PATIENCE) == 2 and "mistake" in demo.text
    wait_until(lambda: not clone.processes(), PATIENCE, "no process is left")


def test_its_definitions_are_those_of_the_tutorial() -> None:
    page = tutorial.PAGE.read_text()
    taught = re.findall(r"^cat >alarms.yaml <<EOF\n(.*?)^EOF", page, re.M | re.S) + re.findall(r"^echo '(.*)' >\w+\.yaml", page, re.M)
    taught += re.findall(r"^```yaml\n(.*?)^```", (ROOT / "docs/streams.md").read_text(), re.M | re.S)
    assert yaml.safe_load("\n".join(taught)) == yaml.safe_load((ROOT / "deploy/demo/definitions.yaml").read_text())
