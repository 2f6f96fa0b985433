"""The manual's recipes, pasted one after the other into the shell of a reader who has followed the tutorial."""

import json
import pathlib
import re
from collections.abc import Iterator

import pytest
import tutorial
import yaml
from fresh_clone import PATIENCE, ROOT, FreshClone
from network import why_not
from support.broker import wait_until
from support.terminal import Terminal, blocks, chapter, shape

DOCS = ROOT / "docs"
RESTART = "kill $BROKER; wait $BROKER\nskeinmqd --config broker.yaml 2>>mq-0.log & BROKER=$!"
READING = """-t fleet/sensor-1/telemetry -m '{"temperature": %s, "samples": [1.5]}'"""

pytestmark = [pytest.mark.release, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]  # readers have the release build


def page(name: str, heading: str | None = None) -> str:
    return chapter(DOCS / name, heading) if heading else (DOCS / name).read_text()


def printed(language: str, text: str) -> list[str]:
    found = re.findall(rf"^```{language}\n(.*?)^```$", text, re.M | re.S)
    assert found
    return found


class Reader:
    def __init__(self, terminal: Terminal) -> None:
        self.terminal = terminal
        self.folder = pathlib.Path(self.run("pwd").strip())
        self.config = yaml.safe_load((self.folder / "broker.yaml").read_text())

    def run(self, commands: str) -> str:
        output = tutorial.paste(self.terminal, commands + "\n")
        assert tutorial.FAILED not in output, output
        return output

    def until(self, command: str, wanted: str) -> None:
        wait_until(lambda: wanted in self.run(command), PATIENCE, f"{command} prints {wanted}")

    def follow(self, text: str) -> str:
        """Pastes each shell block, and checks the output that follows it. Returns the last output."""
        found = blocks(re.sub(r"^```yaml\n.*?^```$", "", text, flags=re.M | re.S))
        assert found
        for commands, shown in found:
            output = self.run(commands)
            assert all(shape(line) in shape(output) for line in shown), output
        return output

    def save(self, name: str, text: str) -> None:
        (self.folder / "new").write_text(text)
        (self.folder / "new").replace(self.folder / name)

    def apply(self, *definitions: str) -> None:
        for definition in definitions:
            self.save("recipe.yaml", definition)
            self.run("skeinmqctl apply -f recipe.yaml")

    def merge(self, settings: str) -> None:
        for key, value in yaml.safe_load(settings).items():
            self.config[key] = self.config.get(key, []) + value if isinstance(value, list) else value
        self.save("broker.yaml", yaml.safe_dump(self.config))


@pytest.fixture
def reader() -> Iterator[Reader]:
    with FreshClone() as clone:
        yield Reader(tutorial.follow(clone, before="Grow to three nodes"))


def test_the_recipes_for_messages_work_together(reader: Reader) -> None:
    reader.apply(printed("yaml", page("work-queues.md"))[0])
    reader.follow(page("work-queues.md"))
    reader.follow(page("tenants.md", "Serve all tenants from one back end"))
    receipt = json.loads(reader.follow(page("receipts.md")).splitlines()[-1])
    shown = json.loads(printed("json", page("receipts.md"))[0])
    assert receipt == {**shown, **{field: receipt[field] for field in ("id", "received_at", "time")}}

    *tables, hypertable = printed("sql", page("postgres.md"))
    assert "timescaledb" in hypertable
    reader.save("tables.sql", "".join(tables))
    reader.merge("presence: {events: true}")
    reader.run("psql fleet -v ON_ERROR_STOP=1 -f tables.sql; skeinmqctl reload")
    for name in ("rules.md", "stamps.md", "postgres.md"):
        reader.apply(*printed("yaml", page(name)))
    reader.follow(page("postgres.md"))

    assert "failed" in reader.run(f"sensor pub -V 5 {READING % 200}")
    reader.run(f"sensor pub {READING % 86} --retain; acme pub {READING % 18}")
    assert '{"temperature":86,"by":"sensor-1"}' in reader.run("backend sub -t 'alarms/#' -C 1")
    for row in ("sensor-1|86", "acme:sensor-1|18"):
        reader.until("psql fleet -Atc 'SELECT device, celsius FROM readings'", row)
    reader.run("skeinmqctl publish fleet/sensor-1/commands --message reboot --wait & sensor sub -t fleet/sensor-1/commands -C 1; wait $!")
    for table in re.findall(r"CREATE TABLE (\w+)", "".join(tables)):
        reader.until(f"psql fleet -Atc 'TABLE {table}'", "sensor-1")
    assert not any(each["dead"] for each in json.loads(reader.run("skeinmqctl --json connectors list"))["connectors"])
    assert "tenant 'acme' deleted" in reader.run(re.search(r"`(skeinmqctl tenants delete .*?)`", page("tenants.md"))[1])


def test_the_recipes_for_state_and_presence(reader: Reader) -> None:
    state = page("presence.md", "Keep each device's last state")
    reader.follow(state)
    reader.merge("presence: {events: true}")
    reader.run("skeinmqctl reload")
    reader.apply(*printed("yaml", state), *printed("yaml", page("presence.md", "Show on a web page who is online")))
    reader.run(f"sensor pub {READING % 23}")
    reader.until(re.search(r"`(skeinmqctl retained show .*?)`", state)[1] + " || true", '"temperature": 23')

    online = "echo online: $(skeinmqctl retained list online/sensor-1 | grep -c online/sensor-1)"
    reader.run("sensor sub -t fleet/sensor-1/commands -C 1 >/dev/null &")
    reader.until(online, "online: 1")
    reader.run("backend pub -t fleet/sensor-1/commands -m sleep; wait $!")
    reader.until(online, "online: 0")


def test_the_recipes_for_commands(reader: Reader) -> None:
    reader.follow(page("commands.md", "Ask a device"))
    reader.apply(*printed("yaml", page("scheduling.md")))
    reader.follow(page("scheduling.md"))
    reader.run(f"sensor pub {READING % 20}")
    reader.until("skeinmqctl pending list silence", "alarms/sensor-1/silent")
    reader.follow(page("commands.md", "Desired and reported state"))
    reader.follow(page("commands.md", "Roll out firmware in stages"))
    fleet = page("commands.md", "Configure a fleet")
    reader.follow(fleet.partition("```yaml")[0])
    reader.until("skeinmqctl pending count config-42", "waiting for 0 clients")
    new_device = 'client sub -u sensor-2 -P "$(skeinmqctl users add sensor-2 --role device)" -t all/config -C 1'
    assert '{"interval": 60}' in reader.run(new_device)


def test_the_recipes_for_streams(reader: Reader) -> None:
    reader.apply(*printed("yaml", page("streams.md")))
    reader.follow(page("streams.md").partition("## Replay yesterday")[0])
    rows = "psql fleet -Atc 'SELECT device, celsius FROM readings'"
    reader.until(rows, "sensor-1|23.5")
    reader.run("psql -q fleet -c 'DELETE FROM readings'")
    reader.follow(page("streams.md", "Replay yesterday"))
    reader.until(rows, "sensor-1|23.5")


def test_the_recipes_for_access_work_together(reader: Reader) -> None:
    reader.follow(page("users.md", "Add a fleet"))
    login = """-u sensor-2 -P "$(sed -n 's/^sensor-2,//p' devices.csv)" -t fleet/sensor-2/telemetry -m 1"""
    reader.run(f"client pub {login} -i sensor-2")
    assert "identifier rejected" in reader.run(f"! client pub {login} -i sensor-3")
    reader.follow(page("users.md", "Rotate passwords"))
    assert json.loads(reader.follow(page("users.md", "API")))["password"]
    reader.follow(page("users.md", "Import"))
    reader.follow(page("rate-limiting.md", "Ban a client"))
    reader.follow(page("topics.md"))
    assert not reader.run('client pub -V 5 -u meter-1 -P "$METER_PASSWORD" -i meter-1 -t fleet/meter-1/telemetry -m 1')

    in_a_file = page("authentication.md", "Users in a file")
    reader.save("acl.yaml", printed("yaml", page("authentication.md", "Access rules"))[0])
    for listener in reader.config["listeners"]:
        listener["authentication"].insert(0, "users")
    reader.merge(printed("yaml", in_a_file)[0])
    reader.follow(in_a_file)
    reader.until("grep access.refused mq-0.log || true", "fleet/sensor-1/telemetry")
    assert not reader.run('client pub -V 5 -u sensor-0 -P "$PASSWORD" -i sensor-0 -t fleet/sensor-0/telemetry -m 1')
    assert not reader.run(f"sensor pub -V 5 {READING % 20}")

    admin = page("admin-api.md", "Open it to other machines")
    (tokens, _), (request, answer) = blocks(admin)
    reader.run(tokens)
    reader.merge(printed("yaml", admin)[0])
    reader.run(RESTART)
    reader.until("curl -s --cacert tls.pem https://localhost:9883/readyz || true", '"ok":true')
    tutorial.check(reader.terminal, request, answer)


@pytest.mark.as_released  # the builds with sanitizers have no dashboard
def test_the_dashboard_answers_and_the_other_settings_are_valid(reader: Reader) -> None:
    assert "<title>SkeinMQ" in reader.run("curl -fsS " + re.search(r"<(http://.*?)>", page("monitoring.md"))[1])
    reader.run(RESTART.splitlines()[0])  # a running broker would call the examples' hosts

    for name in ("bridge.md", "webhooks.md", "influxdb.md", "kafka.md", "presence.md#Who is online", "queues.md", "clients.md"):
        for block in printed("yaml", page(*name.split("#"))):
            for secret in re.findall(r"\$\{secret:(.*?)\}", block):
                reader.save(f"secrets/{secret}", "whsec_" + "A" * 32)
            if not block.startswith(" "):
                reader.merge(block)
    reader.run("skeinmqd --check-config --config broker.yaml")
    del reader.config["listeners"]
    reader.merge(printed("yaml", page("rate-limiting.md"))[0])
    reader.run("skeinmqd --check-config --config broker.yaml")
    reader.save("broker.yaml", printed("yaml", page("configuration.md"))[0])
    reader.follow(page("configuration.md", "The file"))


def test_the_dashboard_has_the_screens_that_its_page_names() -> None:
    rows = re.findall(r"^\| (.+?) \|", page("monitoring.md", "Dashboard"), re.M)[2:]
    source = (ROOT / "broker/admin/dashboard/src/ui/navigation.tsx").read_text()
    menu = re.findall(r'^ +\["\w+", "(.+?)", "GET \w+"\],$', source, re.M)
    assert "Overview" in menu
    assert [name for row in rows for name in row.split(", ")] == menu
