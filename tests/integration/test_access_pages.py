"""The commands of the pages on users, authentication, configuration, the admin API, bans and the dashboard, pasted as printed.

A network of its own has the ports that the pages name.
"""

import os
import pathlib
import re

import pytest
from network import Network, why_not
from support.broker import program
from support.terminal import Terminal, blocks, chapter

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PATIENCE = 60
# A reader takes some seconds to get to the second terminal; the test waits until the node is ready.
READY = "until curl -fs {}/readyz; do sleep 0.1; done\n"

pytestmark = [pytest.mark.release, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]  # readers have the release build


def yaml_blocks(text):
    return re.findall(r"^```yaml\n(.*?)^```$", text, re.M | re.S)


class Reader:
    """Somebody with an empty folder, the broker in one terminal, and a second terminal for the other commands."""

    def __init__(self, folder):
        self.folder = folder
        programs = pathlib.Path(program()).resolve().parents[1]
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("SKEINMQ", "XDG"))}
        self.environment = {**environment, "PATH": f"{programs}/skeinmqd:{programs}/skeinmqctl:{os.environ['PATH']}", "HOME": str(folder)}
        self.network = Network()
        self.machine = self.network.add("reader")
        self.first, self.second = None, self.open()

    def open(self):
        return Terminal(self.folder, self.environment, self.machine.launcher)

    def save(self, name, text):
        (self.folder / name).write_text(text)

    def start(self, commands, output, admin="http://127.0.0.1:9883"):
        if self.first:
            self.first.interrupt()
        self.first = self.open()
        self.first.begin(commands)
        self.first.wait_shown(output, PATIENCE)
        self.second.paste(READY.format(admin), PATIENCE)

    def follow(self, text):
        """Pastes each shell block of the text, and waits for the output that it shows."""
        found = blocks(text)
        assert found
        for commands, output in found:
            if re.search(r"^skeinmqd --config", commands, re.M):
                self.start(commands, output)
            else:
                self.second.paste(commands, PATIENCE)
                self.second.wait_shown(output, PATIENCE)

    def leave(self):
        try:
            self.second.close()
            if self.first:
                self.first.interrupt()
        finally:
            self.network.remove()


@pytest.fixture
def reader(tmp_path):
    made = Reader(tmp_path)
    yield made
    made.leave()


@pytest.fixture
def fleet(reader):
    """A reader who has set up the example fleet."""
    text = chapter(DOCS / "users.md", "Set up the example fleet")
    reader.save("broker.yaml", yaml_blocks(text)[0])
    reader.follow(text)
    return reader


def test_the_example_fleet_is_listed_extended_exported_and_banned(fleet):
    fleet.second.paste("until skeinmqctl clients list --offline | grep -c backend-1; do sleep 0.1; done\n", PATIENCE)
    fleet.follow((DOCS / "admin-api.md").read_text().split("\n## ")[0])
    fleet.follow(chapter(DOCS / "users.md", "Rotate passwords"))
    fleet.follow(chapter(DOCS / "users.md", "API"))
    fleet.second.wait(r'"password": ?"\w+"', PATIENCE)
    fleet.follow(chapter(DOCS / "users.md", "Import"))
    fleet.follow(chapter(DOCS / "rate-limiting.md", "Ban a client"))


def test_the_recipe_for_a_work_queue(reader):
    text = (DOCS / "work-queues.md").read_text()
    reader.save("broker.yaml", yaml_blocks(text)[0])
    reader.follow(text)


def test_two_tenants_and_a_back_end(reader):
    text = (DOCS / "tenants.md").read_text()
    reader.save("broker.yaml", yaml_blocks(text)[0])
    reader.follow(text)


def test_a_device_of_the_example_fleet_cannot_take_the_client_id_of_another(fleet):
    fleet.second.paste('! mosquitto_pub -u sensor-1 -P "$SENSOR_PASSWORD" -i sensor-2 -t fleet/sensor-1/telemetry -m x\n', PATIENCE)
    fleet.second.wait("identifier rejected", PATIENCE)


@pytest.mark.as_released  # the builds with sanitizers have no dashboard
def test_the_dashboard_has_the_command_that_waits_for_a_device(fleet):
    page = (DOCS / "dashboard.md").read_text()
    fleet.follow(page)
    address, client = re.search(r"<(http://[\d.:]+)/dashboard/#/clients/([\w-]+)>", page).groups()
    fleet.second.paste(f"curl -fs {address}/api/v1/clients/{client}/queue | grep fleet/{client}/commands\n", PATIENCE)
    fleet.second.paste(f"curl -fsS {address}/dashboard/\n", PATIENCE)
    fleet.second.wait("<title>SkeinMQ", PATIENCE)


def test_the_dashboard_has_the_screens_that_its_page_names():
    rows = re.findall(r"^\| (.+?) \|", chapter(DOCS / "dashboard.md", "Screens"), re.M)[2:]
    source = (ROOT / "broker/admin/dashboard/src/ui/navigation.tsx").read_text()
    menu = re.findall(r'^ +\["\w+", "(.+?)", "GET \w+"\],$', source, re.M)
    assert "Overview" in menu
    assert [name for row in rows for name in row.split(", ")] == menu


def test_a_listener_with_tls_and_rules_and_then_an_admin_api_with_tokens(reader):
    listener = chapter(DOCS / "authentication.md", "Open a listener")
    configuration, rules = yaml_blocks(listener)
    reader.save("broker.yaml", configuration)
    reader.save("acl.yaml", rules)
    reader.follow(listener)
    reader.first.wait(r"access\.refused .*fleet/sensor-2/telemetry", PATIENCE)

    admin = chapter(DOCS / "admin-api.md", "Open it to other machines")
    (tokens, _), (request, answer) = blocks(admin)
    reader.save("broker.yaml", configuration + yaml_blocks(admin)[0])
    reader.second.paste(tokens, PATIENCE)
    reader.start("skeinmqd --config broker.yaml\n", ["listener.ready"], admin="--cacert tls.crt https://localhost:9883")
    reader.second.paste(request, PATIENCE)
    reader.second.wait_shown(answer, PATIENCE)


def test_the_examples_of_configuration_and_rules_are_valid(reader):
    text = chapter(DOCS / "configuration.md", "The file")
    reader.save("broker.yaml", yaml_blocks(text)[0])
    reader.follow(text)
    reader.save("limits.yaml", yaml_blocks((DOCS / "rate-limiting.md").read_text())[0])
    reader.second.paste("skeinmqd --check-config --config limits.yaml\n", PATIENCE)
    reader.save("acl.yaml", yaml_blocks(chapter(DOCS / "authentication.md", "Access rules"))[0])
    reader.second.paste("skeinmqd --check-config --set authorization.file=acl.yaml\n", PATIENCE)
