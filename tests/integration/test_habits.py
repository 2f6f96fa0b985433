"""What users expect out of habit from the command line, and figures and problems that mean what they say."""

import concurrent.futures
import json
import os
import pty
import subprocess

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import add_user, ctl, log_in, may_subscribe, start_node
from mqtt_client import DEADLINE, Client
from support.broker import program, wait_until
from tenants import Tenant, config_of

pytestmark = pytest.mark.release

ALARMS = {"name": "alarms", "type": "republish", "from": ["in/+"], "publish_to": ["out"],
          "select": "SELECT 'out' AS topic FROM messages WHERE as_number('t') > 80"}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    queues = [{"name": "jobs", "from": "work/+"}, {"name": "tenant.print", "from": "tenants/acme/print"}]
    with start_node(tmp_path_factory.mktemp("week"), config_of(connectors=[ALARMS], queues=queues)) as node:
        yield node


def join(site, client_id=""):
    return Client(site.address, 5).handshake(client_id)


def problems_of(site, client_id):
    rows = api(site, "/api/v1/problems")["clients"]
    return {each["kind"]: each["text"] for row in rows if row["client_id"] == client_id for each in row["problems"]}


def while_publishing(publish, *arguments):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(ctl, *arguments)
        wait_until(lambda: (publish(), command.done())[1], 2 * DEADLINE, "the command ends")
        return command.result().stdout


def on_terminal(site, typed, *arguments):
    """The exit code and the output of a command in the foreground of a terminal."""
    path = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
    ours, its = pty.openpty()
    os.write(ours, typed)
    code = subprocess.run(["setsid", "--wait", "--ctty", path, "--server", site.admin_url(), *arguments], stdin=its, stdout=its, stderr=its,
                          timeout=DEADLINE, check=False).returncode
    os.write(its, b"END")
    output = b""
    while not output.endswith(b"END"):
        output += os.read(ours, 4096)
    os.close(ours), os.close(its)
    return code, output.decode()


def test_subscribe_takes_several_filters_and_prints_a_message_once(site):
    path = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
    command = [path, "--server", site.admin_url(), "subscribe", "-t", "a/#", "-t", "+/b", "c", "--count", "3", "--seconds", "1d"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as follower:
        assert "following" in follower.stderr.readline()
        source = join(site)
        for topic in ("a/b", "other", "x/b", "c"):
            source.publish(topic, b"1", qos=1)
        assert sorted(follower.communicate(timeout=DEADLINE)[0].splitlines()) == ["a/b 1", "c 1", "x/b 1"]


def test_apply_takes_files_and_folders_as_one_change(site, tmp_path):
    (tmp_path / "rules").mkdir()
    assert "has no .yaml" in ctl(site, "apply", "-f", tmp_path / "rules", code=2).stderr
    for file, name in (("rules/a.yaml", "a"), ("rules/b.YML", "b"), ("rules/.#a.yaml", "a"), ("rules/a.yaml~", "a"), ("c.yaml", "c")):
        (tmp_path / file).write_text(f"stamps:\n  - {{name: {name}, topics: [{name}]}}\n")
    both = ("-f", tmp_path / "rules", "-f", tmp_path / "c.yaml", "--owner", "git", "--prune")
    (tmp_path / "rules/z.json").write_text('{\n"stamps": [{"name": "z", "topcs": []}]}')
    assert "z.json:2" in ctl(site, "apply", *both, code=3).stderr
    (tmp_path / "rules/z.json").write_text('{"stamps": [{"name": "a", "topics": ["z"]}]}')
    assert "a.yaml, too" in ctl(site, "apply", *both, code=3).stderr
    (tmp_path / "rules/z.json").unlink()
    assert ctl(site, "apply", *both).stdout == "create stamps/a\ncreate stamps/b\ncreate stamps/c\n"
    assert ctl(site, "diff", "-f", tmp_path / "rules", tmp_path / "c.yaml", "--owner", "git", "--prune").stdout == ""


def test_a_wildcard_deletes_after_a_question_on_a_terminal_only(site):
    def retain():
        for topic in ("kept/1", "kept/2"):
            ctl(site, "publish", topic, "1", "--retain", "--expiry", "1d12h")
    retain()
    code, output = on_terminal(site, b"\n", "retained", "delete", "kept/#")
    assert code == 1 and "Delete 2 retained messages under 'kept/#'" in output
    assert "1 removed" in on_terminal(site, b"", "retained", "delete", "kept/1")[1]
    assert "1 removed" in on_terminal(site, b"y\n", "retained", "delete", "kept/#")[1]
    retain()
    assert "2 removed" in on_terminal(site, b"", "retained", "delete", "kept/#", "--yes")[1]
    retain()
    assert ctl(site, "retained", "delete", "kept/#", given="").stdout == "2 removed\n"


def test_a_live_trial_sees_the_user_name(site):
    sensor = log_in(site.devices, "sensor-1", add_user(site, "sensor-1", "--superuser"))
    trial = (site, "rules", "try", "--require", "username = level(2)", "--live", "fleet/sensor-1")
    assert while_publishing(lambda: sensor.publish("fleet/sensor-1", b"{}", qos=1), *trial) == "passed\n"


def test_top_once_has_rates_and_no_dead_letters_as_queued(site):
    source = join(site)
    for _ in range(5):
        source.publish("in/1", b'{"t": ', qos=1)
    wait_until(lambda: [api(site, "/api/v1/connectors/alarms")[key] for key in ("dead_letters", "queued_messages")] == [5, 0], DEADLINE,
               "all are dead letters")
    row = while_publishing(lambda: source.publish("unheard", qos=1), site, "top", "--once").splitlines()[1].split()
    assert row[6].isdigit() and row[9] == "0", row


@pytest.mark.parametrize("qos, answer", [(1, wire.PUBACK), (2, wire.PUBREC)])
def test_a_device_that_rejects_commands_has_a_problem(site, name, qos, answer):
    device = join(site, name)
    device.subscribe(name, qos=qos)
    join(site).publish(name, b"reboot", qos=qos)
    device.send(wire.ack(5, answer, device.expect(wire.PUBLISH).packet_id, 0x83, [(wire.REASON_STRING, "busy")]))
    device.barrier()
    text = problems_of(site, name)["rejecting"]
    assert "It rejected 1 message" in text and name in text and "busy" in text


def test_a_worker_with_a_misspelt_queue_has_a_problem(site):
    filters = {"$queue/jbos": True, "$queue/jbos/work/+": True, "$queue/jobs": False, "$queue/other/#": False}
    workers = [join(site, f"worker-{number}") for number in range(len(filters))]
    for number, (topic_filter, misspelt) in enumerate(filters.items()):
        assert may_subscribe(workers[number], topic_filter) != misspelt
        assert ("has this name" in json.dumps(problems_of(site, f"worker-{number}"))) == misspelt, topic_filter
    worker = Tenant(site, "acme").join("printer")
    assert not may_subscribe(worker, "$queue/pirnt/print")
    assert "subscribe to $share/print/print" in problems_of(site, "$tenant/acme:printer")["subscribe_denied"]
