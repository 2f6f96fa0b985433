"""`subscribe`, `publish --wait` and `--tenant`, on three nodes."""

import base64
import contextlib
import json
import subprocess

import mqtt_wire as wire
import pytest
from admin_client import ctl_path
from admin_document import api
from builtin_users import add_user, answer_to, cluster_of, ctl, log_in, may_publish, secrets_of
from mqtt_client import DEADLINE
from support.broker import wait_until
from tenants import Tenant, burst

pytestmark = pytest.mark.tsan

DEFINITIONS = """
receipts: [{name: commands, topics: [cmd/#, tenants/+/cmd]}]
queues: [{name: jobs, from: cmd/job}, {name: tenant.print, from: tenants/acme/job}, {name: tenant.scan, from: tenants/acme2/job}]
connectors:
  - {name: who, type: republish, from: [tenants/+/sample], publish_to: [tenants/+/sample/by],
     select: "SELECT topic || '/by' AS topic, client_id || ' ' || username AS payload FROM messages"}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with cluster_of("fixed", tmp_path_factory.mktemp("live")) as started:
        node = started.nodes["a"]
        started.acme, started.other = (Tenant(node, name, started.devices["b"]) for name in ("acme", "acme2"))
        ctl(node, "apply", "-f", "-", given=DEFINITIONS)
        yield started


@pytest.fixture
def node(cluster):
    return cluster.nodes["a"]


@pytest.fixture
def acme(node):
    return lambda typed, **options: ctl(node, *typed.split(), "--tenant", "acme", **options)


@contextlib.contextmanager
def running(node, typed):
    limit = "--seconds" if typed.startswith(("trace", "rules")) else "--timeout"
    command = [ctl_path(), "--server", node.admin_url(), *typed.split(), limit, str(int(2 * DEADLINE))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            if typed.startswith(("subscribe", "trace")):
                assert process.stderr.readline().startswith(b"following")
            yield process
        finally:
            process.kill()


def output_of(process, code=0):
    out, err = process.communicate()
    assert process.returncode == code, (out[:1000], err)
    return out


def column(done, index=0):
    return [line.split()[index] for line in done.stdout.splitlines()[1:]]


def test_subscribe_prints_bursts_of_all_nodes_once_and_in_order(cluster, node):
    cluster.leave_session("c", "reader", "burst/#")
    api(node, "/api/v1/messages", filter="burst/#")
    ctl(node, "publish", "burst/earlier", "--retain", "--message", "x")
    with running(node, "subscribe burst/# --count 150") as process:
        for name in cluster.nodes:
            burst(cluster.join(name, f"burst-{name}", lasting=True), [(f"burst/{name}", b"%d" % i) for i in range(50)])
        lines = output_of(process).decode().splitlines()
    assert sorted(lines, key=lambda line: line.split()[0]) == [f"burst/{name} {i}" for name in cluster.nodes for i in range(50)]


def test_the_forms_of_a_payload(cluster, node):
    payload = b"\x1b[2J\n\xff" + b"x" * 100_000
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(running(node, f"subscribe form/+ --count 1 {form}")) for form in ("", "--raw", "--json")]
        cluster.join("b", "camera").publish("form/1", payload, qos=1)
        text, raw, line = map(output_of, processes)
    assert text == rb"form/1 \x1b[2J\x0a\xff" + payload[6:] + b"\n" and raw == payload + b"\n"
    assert (json.loads(line)["client_id"], base64.b64decode(json.loads(line)["payload_base64"])) == ("camera", payload)


def test_a_slow_reader_is_told_what_it_has_missed(cluster, node):
    with running(node, "subscribe flood --raw") as process:
        client = cluster.join("b")
        client.publish("flood", bytes(500_000), qos=1)
        process.stdout.read(1)  # the command now waits for its pipe
        burst(client, [("flood", bytes(500_000))] * 10)
        process.stdout.read(500_000)
        assert b"2 messages are missing" in process.stderr.readline()


def test_wait_prints_the_receipt_of_each_device(cluster, node):
    devices = [cluster.join(name, f"pump-{name}", lasting=True) for name in cluster.nodes]
    for device in devices:
        device.subscribe("cmd/all", qos=1)
        device.subscribe("cmd/all/#", qos=1)
    with running(node, "publish cmd/all --wait") as process:
        for device in devices:
            device.take()
            assert process.stdout.readline().startswith(b"acknowledged  pump-")
        assert output_of(process) == b""


def test_wait_takes_no_receipt_of_another_message(cluster, node):
    device = cluster.join("b", "valve", lasting=True)
    device.subscribe("cmd/valve", qos=1)
    with running(node, "publish cmd/valve --wait --json") as process:
        device.expect(wire.PUBLISH)
        with running(node, "publish cmd/valve --wait") as second:
            device.take()
            output_of(second)
        ctl(node, "clients", "delete", "valve")
        assert json.loads(output_of(process, code=1))["outcome"] == "session_ended"


def test_wait_for_a_job(cluster, node):
    worker = cluster.join("c", "worker")
    worker.subscribe("$queue/jobs", qos=1)
    with running(node, "publish cmd/job --wait") as process:
        worker.take()
        assert output_of(process).startswith(b"acknowledged  worker")


def test_wait_says_why_no_receipt_comes(cluster, node):
    assert ctl(node, "publish", "cmd/nobody", "--wait", code=1).stdout == "no_subscriber\n"
    cluster.leave_session("b", "asleep", "+/asleep")
    assert "from client asleep within 1 s" in ctl(node, "publish", "cmd/asleep", "--wait", "--timeout", 1, code=1).stderr
    assert "the topic 'plain/asleep' has no receipts" in ctl(node, "publish", "plain/asleep", "--wait", code=3).stderr
    assert api(node, "/api/v1/clients/asleep/queue")["total"] == 1
    cluster.join("c", "clean").subscribe("cmd/clean", qos=1)
    assert "durable session" in ctl(node, "publish", "cmd/clean", "--wait", code=3).stderr


def test_a_tenants_messages(cluster, node, acme):
    device = cluster.acme.join("door", lasting=True)
    device.subscribe("cmd", qos=1)
    with running(node, "subscribe # --tenant acme --count 1") as reader:
        for topic in ("cmd", "tenants/acme", "tenants/acme2/cmd"):
            ctl(node, "publish", topic, "--retain", "--message", "outside")
        with running(node, "publish cmd --tenant acme --message open --retain --wait") as process:
            device.take(topic="cmd")
            assert output_of(process).startswith(b"acknowledged  door  ")
        assert output_of(reader) == b"cmd open\n"
    assert column(acme("retained list"), -1) == ["cmd"] and acme("retained show cmd").stdout == "open"
    assert acme("retained delete #").stdout == "1 removed\n"
    acme("clients delete door")


def test_a_tenants_clients_among_namesakes(cluster, node, acme):
    for tenant in (cluster.acme, cluster.other):
        for client_id in ("p1", "p2", "p3"):
            tenant.leave_queue(client_id, f"down/{client_id}")
    cluster.leave_session("c", "p1", "down/p1")
    assert column(acme("clients list --prefix p")) == column(acme("subscriptions")) == ["p1", "p2", "p3"]
    assert api(node, "/api/v1/subscriptions", tenant="acme", limit=3)["next"] is None
    assert column(acme("subscriptions --filter down/p2"), -1) == ["down/p2"]
    assert acme("clients show p1").stdout == acme("clients show $tenant/acme:p1").stdout
    assert {row["username"] for row in json.loads(acme("events --json").stdout)["events"]} >= {"acme:dev"}
    assert "acme2" not in acme("events").stdout + acme("clients list").stdout
    acme("publish down/p1")
    acme("withdraw p1 " + column(acme("queue p1"), -1)[0])
    assert acme("clients delete-all --user dev").stdout == "3 deleted\n"
    ctl(node, "clients", "show", "p1")
    ctl(node, "clients", "show", "p1", "--tenant", "acme2")


def test_a_tenants_users_and_their_problems(cluster, node, acme):
    ctl(node, "roles", "set", "meter", "--publish", "up")
    passwords = {name: add_user(node, "m", "--role", "meter", "--tenant", name) for name in ("acme", "acme2")}
    for name, password in passwords.items():
        assert not may_publish(log_in(cluster.devices["c"], f"{name}:m", password, f"m-{name}"), "forbidden")
    assert set(column(acme("clients problems --search m-"))) == {"m-acme"} and "m-acme2" not in acme("clients problems").stdout
    assert json.loads(acme("explain up --user m --json").stdout)["publisher"]["allowed"]
    assert "add --tenant acme" in ctl(node, "explain", "up", "--user", "acme:m").stderr
    assert list(secrets_of(acme("users rotate --role meter --keep-old").stdout)) == ["acme:m"]
    assert "acme:m" not in ctl(node, "users", "rotations", "--tenant", "acme2").stdout
    assert [json.loads(line)["name"] for line in acme("users export").stdout.splitlines()] == ["acme:dev", "acme:m"]
    acme("bans add --user m")
    assert [answer_to(cluster.devices["a"], f"{name}:m", password) == 0 for name, password in passwords.items()] == [False, True]
    assert column(acme("bans list"), 1) == ["acme:m"] and column(ctl(node, "bans", "list", "--tenant", "acme2")) == []
    acme("users delete m")
    ctl(node, "users", "show", "m", "--tenant", "acme2")


@pytest.mark.parametrize("subject", ["--client traced", "--topic #"])
def test_a_tenants_trace(cluster, node, subject):
    devices = [tenant.join("traced") for tenant in (cluster.other, cluster.acme)]
    with running(node, f"trace {subject} --tenant acme") as process:
        for device in devices:
            device.publish("up", qos=1)
        line = next(line for line in process.stdout if b"received" in line)
        assert b"$tenant/acme:traced" in line and b"tenants/acme/up" in line
    for device in devices:
        device.disconnect()


def test_a_tenants_samples(cluster, node, acme):
    sample = "--topic sample --client p --user dev"
    assert acme(f"connectors try who {sample}").stdout == "tenants/acme/sample/by $tenant/acme:p acme:dev\n"
    assert acme(f"rules try {sample} --require topic||client_id||username='tenants/acme/sample$tenant/acme:pacme:dev'").stdout == "passed\n"
    devices = [tenant.join("live") for tenant in (cluster.other, cluster.acme)]
    with running(node, "rules try --live # --tenant acme --require client_id='$tenant/acme:live'") as process:
        wait_until(lambda: all(each.publish("up", qos=1) for each in devices) and process.poll() is not None, DEADLINE, "it has a sample")
        assert output_of(process) == b"passed\n"
    for typed in ("trace --topic", "connectors try who --topic", "rules try --require 1 --topic", "rules try --require 1 --live"):
        assert "$" in acme(typed + " $SYS/x", code=2).stderr


def test_a_dry_run_names_the_rights_that_a_role_would_lose(node):
    def preview(*topics):
        return api(node, "/api/v1/roles/lamp", "PUT", {"rules": [{"allow": ["publish"], "topics": topics}]}, dry_run="true")["lost"]

    assert preview("up") == []
    ctl(node, "roles", "add", "lamp", "--publish", "up", "--subscribe", "down")
    stored = api(node, "/api/v1/roles/lamp")
    assert "subscribe, share on 'down'" in preview("up") and preview(*(f"{number:0100}" for number in range(50))) is None
    assert api(node, "/api/v1/roles/lamp") == stored


def test_the_key_rules_points_to_connectors(node):
    assert "'connectors' with 'type: republish'" in ctl(node, "apply", "-f", "-", given="rules: [{name: a}]", code=3).stderr


def test_a_tenants_queues(acme):
    assert column(acme("queues list")) == ["print"] and column(acme("queues")) == ["$queue/tenant.print"]
    acme("publish job")
    acme("withdraw $queue/print " + column(acme("queues waiting print"), -1)[0])
    for typed in ("queues purge scan", "queues delete tenant.scan", "queue $queue/scan/dead"):
        assert "has no queue" in acme(typed, code=3).stderr


@pytest.mark.parametrize(("typed", "code", "said"), [
    ("subscribe a/#/b", 3, "last level"), ("subscribe $queue/jobs", 2, "takes no jobs"), ("subscribe $skeinmq/#", 3, "broker's own"),
    ("subscribe quiet --count 1 --seconds 1", 1, "0 of 1 messages"), ("publish cmd --wait --qos 0", 2, "--qos 1 or 2"),
    ("publish t --tenant acne", 3, "no tenant 'acne'"), ("retained delete # --tenant ", 2, "is empty"),
    ("subscribe $SYS/# --tenant acme", 2, "no topics that begin"), ("roles delete meter --tenant acme", 2, "cannot be limited"),
    ("bans add --address 192.0.2.1 --tenant acme", 2, "all tenants"), ("users list --tenant acne", 0, "no tenant 'acne'"),
    ("tenants set acmee --note x", 0, "did not exist, and is added"), ("publish cmd/kept --message x --wait --retain", 1, "is retained")])
def test_wrong_input(node, typed, code, said):
    assert said in ctl(node, *typed.split(" "), code=code).stderr


def test_subscribe_names_a_node_that_fails_and_goes_on(cluster, node):
    with running(node, "subscribe again --count 1") as process:
        cluster.kill("c")
        assert any(b"node c does not answer" in line for line in process.stderr)
        cluster.start("c")
        assert any(b"may be missing" in line for line in process.stderr)
        cluster.wait_whole()
        cluster.join("c").publish("again", b"back", qos=1)
        assert output_of(process, code=1) == b"again back\n"
