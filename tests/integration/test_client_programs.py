"""The configuration, commands and programs of docs/clients.md and docs/publishing.md, as printed.

A network of its own has the ports that the pages name.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import urllib.parse

import pytest
import yaml
from client_driver import clients_folder
from connectors import DOCS, blocks_of
from mqtt_client import DEADLINE
from network import Network, why_not
from support.broker import program, wait_until
from support.terminal import Terminal, blocks

# The programs are under test, not the broker.
pytestmark = [pytest.mark.release, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

PAGE = (DOCS / "clients.md").read_text()
(SAVE_PASSWORDS, _), (SEND_COMMAND, COMMAND_SHOWN), (SERVE_PAGE, _) = blocks(PAGE)
TUTORIAL = (DOCS / "getting-started.md").read_text()
CREATE_USERS = next(commands for commands, _ in blocks(TUTORIAL) if "users add backend" in commands) + SAVE_PASSWORDS
PUBLISHING = (DOCS / "publishing.md").read_text()
[(SEND_FIVE, _)] = blocks(PUBLISHING)
READING = r'fleet/sensor-1/telemetry \{"temperature": ?21\.5\}'
DEVICES = ["python3 device.py", "node device.mjs"]
PUBLISH_20 = """for n in $(seq 20); do
  mosquitto_pub -u sensor-1 -P "$(cat sensor-1.password)" -i sensor-1 -q 1 -t fleet/sensor-1/telemetry -m {}-$n
done"""
# Uses the page as a visitor does. What the page then shows goes to the log of the web server.
VISITOR = """<iframe src="/"></iframe><script>
onload = () => {
  const page = frames[0].document, log = page.querySelector("pre");
  new MutationObserver(() => fetch("/?shown=" + encodeURIComponent(log.firstChild.data))).observe(log, { childList: true });
  page.querySelector("input").value = %s;
  page.querySelector("button").click();
};
</script>"""


def printed(language):
    return re.findall(rf"^```{language}\n(.*?)^```", PAGE + PUBLISHING, re.M | re.S)


def inline(end):
    """The command in the page's prose that ends so."""
    return re.search(rf"`([^`\n]*{re.escape(end)})`", PAGE).group(1)


class Developer:
    """Has saved the page's files in one folder, and runs each program in a terminal of its own."""

    def __init__(self, folder, launcher):
        self.folder, self.launcher, self.terminals = folder, launcher, []
        config = yaml.safe_load(re.search(r"^authentication:.*?tcp://.*?$", TUTORIAL, re.M | re.S)[0])
        config["listeners"] += yaml.safe_load(printed("yaml")[0])["listeners"]
        (folder / "broker.yaml").write_text(yaml.safe_dump({**config, "data_dir": "data"}))
        for source in printed("python") + printed("js"):
            (folder / source.split()[1]).write_text(source)
        (folder / "www").mkdir()
        (folder / "www" / "index.html").write_text(printed("html")[0])
        clients, built = clients_folder().resolve(), pathlib.Path(program()).resolve().parents[1]
        (folder / "node_modules").symlink_to(clients / "js" / "node_modules")
        self.environment = {**{name: value for name, value in os.environ.items() if not name.startswith(("SKEINMQ", "XDG"))},
                            "PATH": f"{clients}/venv2/bin:{built}/skeinmqd:{built}/skeinmqctl:{os.environ['PATH']}",
                            "HOME": str(folder), "PYTHONUNBUFFERED": "1"}

    def start(self, command):
        self.terminals.append(Terminal(self.folder, self.environment, self.launcher))
        self.terminals[-1].begin(command + "\n")
        return self.terminals[-1]

    def stop(self, terminal):
        self.terminals.remove(terminal)
        os.killpg(terminal.shell.pid, signal.SIGTERM)
        terminal.shell.wait(DEADLINE)
        terminal.close()

    def run(self, commands):
        done = subprocess.run([*self.launcher, "bash", "-ec", commands], cwd=self.folder, env=self.environment, capture_output=True,
                              text=True, timeout=DEADLINE)
        assert done.returncode == 0, done
        return done.stdout

    def start_broker(self):
        self.broker = self.start(inline("--config broker.yaml"))
        for url in ("tcp://127.0.0.1:1883", "ws://127.0.0.1:8083"):
            self.broker.wait(f"listener.ready url={url}", DEADLINE)

    def start_device(self, device):
        return self.start(inline(") python3 device.py").replace("python3 device.py", device))

    def wait_subscribed(self, *client_ids):
        def subscribed():
            return {row["client_id"] for row in json.loads(self.run("skeinmqctl --json subscriptions"))["subscriptions"]}
        wait_until(lambda: subscribed() >= set(client_ids), DEADLINE, f"{client_ids} have subscribed")

    def wait_offline(self):
        wait_until(lambda: not any(row["connected"] for row in json.loads(self.run("skeinmqctl --json clients list"))["clients"]),
                   DEADLINE, "no client is connected")


@pytest.fixture
def developer(tmp_path):
    with contextlib.ExitStack() as stack:
        network = Network()
        stack.callback(network.remove)
        made = Developer(tmp_path, network.add("developer").launcher)
        stack.callback(lambda: [made.stop(terminal) for terminal in made.terminals[::-1]])
        made.start_broker()
        made.run(CREATE_USERS)
        yield made


@pytest.mark.parametrize("device", DEVICES)
def test_a_device_gets_the_command_that_it_missed_and_returns_after_a_refusal(developer, device):
    first = developer.start_device(device)
    developer.wait_subscribed("sensor-1")
    developer.stop(first)
    developer.wait_offline()
    developer.run(SEND_COMMAND)
    developer.run("skeinmqctl users disable sensor-1")
    second = developer.start_device(device)
    second.wait("Not authorized", DEADLINE)
    developer.run("skeinmqctl users enable sensor-1")
    second.wait_shown(COMMAND_SHOWN[:1], DEADLINE)


def test_workers_share_the_readings_and_get_those_that_waited(developer):
    commands = [inline("backend.py worker-1"), inline("backend.mjs worker-2")]
    workers = [developer.start(command) for command in commands]
    developer.wait_subscribed("worker-1", "worker-2")
    for device in DEVICES:
        running = developer.start_device(device)
        # Python writes a blank after the colon, JavaScript does not.
        reading = READING.replace(": ?", ": " if "python" in device else ":")
        wait_until(lambda: any(re.search(reading, worker.text) for worker in workers), DEADLINE, f"a reading of {device} arrives")
        developer.stop(running)
    developer.run(PUBLISH_20.format("live"))
    wait_until(lambda: sum(worker.text.count("live-") for worker in workers) == 20, DEADLINE, "each message has reached one worker")
    assert all("live-" in worker.text for worker in workers)
    for number, command in enumerate(commands):
        for worker in workers:
            developer.stop(worker)
        developer.wait_offline()
        developer.run(PUBLISH_20.format(f"waited{number}"))
        workers = [developer.start(command)]
        wait_until(lambda: len(set(re.findall(rf"waited{number}-\d+", workers[0].text))) == 20, DEADLINE, "it has the whole backlog")


def test_the_careful_publisher_loses_nothing_to_a_full_queue_and_a_restart(developer):
    developer.run("echo 'queues: [{name: backend, from: fleet/+/telemetry, max_messages: 2, when_full: refuse}]' >queue.yaml\n"
                  "skeinmqctl apply -f queue.yaml")
    sender = developer.start(SEND_FIVE + 'echo "exit code $?"')
    sender.wait("retrying: Quota exceeded", DEADLINE)
    developer.stop(developer.broker)
    developer.start_broker()
    worker = developer.start(inline("backend.py worker-1"))
    sender.wait("exit code 0", DEADLINE)
    worker.wait("telemetry 5$", DEADLINE)
    assert list(dict.fromkeys(re.findall(r"telemetry (\d)$", worker.text, re.M))) == list("12345")


def test_the_careful_publisher_reports_a_denied_topic(developer):
    sender = developer.start(SEND_FIVE.replace("fleet/sensor-1", "fleet/sensor-2") + 'echo "exit code $?"')
    sender.wait("refused: Not authorized\nexit code 1", DEADLINE)


def test_the_page_in_a_browser(developer):
    chromium = os.environ.get("CHROMIUM") or shutil.which("chromium")
    assert chromium, "chromium is missing (deploy/deps.sh install test)"
    (developer.folder / "www" / "visitor.html").write_text(VISITOR % json.dumps(developer.run("cat viewer.password").strip()))
    developer.start_device(DEVICES[0])
    server = developer.start(SERVE_PAGE)
    server.wait("Serving HTTP", DEADLINE)
    developer.start(f"{chromium} --headless=new --no-sandbox --disable-gpu --no-first-run --user-data-dir=profile "
                    "http://127.0.0.1:8000/visitor.html")
    server.wait(r"shown=\S+ ", DEADLINE)
    assert re.match(READING, urllib.parse.unquote(re.search(r"shown=(\S+) ", server.text).group(1)))


def test_the_strategies_are_a_valid_configuration(tmp_path):
    (tmp_path / "broker.yaml").write_text(blocks_of("work-queues.md#Shared groups", "yaml")[0])
    shown = subprocess.run([program(), "--print-config", "--config", tmp_path / "broker.yaml"], capture_output=True, text=True, check=True)
    assert "backend=hash_topic" in yaml.safe_load(shown.stdout)["shared_subscriptions"]["groups"]
