"""What a deleted tenant leaves: no dead letter, and no address of a device."""

import base64
import json

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api, quoted
from builtin_users import BAD_PASSWORD, answer_to, ctl, start_node
from connectors import wait_for
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

# Its rows are outside `publish_to`, so each message becomes a dead letter.
FAILING = {"name": "fails", "type": "republish", "from": ["tenants/+/in"], "publish_to": ["tenants/+/out"],
           "select": "SELECT 'elsewhere/' || level(2) AS topic FROM messages"}
QUEUES = [{"name": "all", "from": "tenants/+/job"}, {"name": "tenant.own", "from": "tenants/acme/own"}]


def dead(node, path):
    letters = api(node, f"/api/v1/{path}/dead", limit=100)["messages"]
    return [(letter["topic"], base64.b64decode(letter["payload_base64"]).decode()) for letter in letters]


def reject(worker, count):
    for _ in range(count):
        worker.finish(wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, 0x80)


@pytest.mark.parametrize("running", [True, False])
def test_a_deletion_removes_the_dead_letters_of_a_rule(tmp_path, running):
    """The connector holds its first 64 letters, and the shard reads the others in pages of 1,024."""
    with start_node(tmp_path, config_of(connectors=[FAILING])) as node:
        wait_for(node, "fails", state="running")
        acme, other = (Tenant(node, name).join() for name in ("acme", "acme2"))
        for number in range(100):
            burst(acme, [("in", b"secret")] * 12)
            burst(other, [("in", b"%d" % number)])
        wait_for(node, "fails", dead_letters=1300)
        if running:
            ctl(node, "tenants", "delete", "acme")
            wait_for(node, "fails", dead_letters=100)
    if not running:
        with start_node(tmp_path, config_of()) as node:
            ctl(node, "tenants", "delete", "acme")
            assert api(node, f"/api/v1/clients/{quoted('$connector/fails/dead')}/queue")["total"] == 100
    with start_node(tmp_path, config_of(connectors=[FAILING])) as node:
        wait_for(node, "fails", state="running", dead_letters=100)
        assert dead(node, "connectors/fails") == [("tenants/acme2/in", str(number)) for number in range(100)]


def test_what_fails_after_a_deletion_becomes_no_dead_letter(tmp_path):
    rule = {**FAILING, "from": ["tenants/+/in", "$events/clients/+/connected"]}
    with start_node(tmp_path, config_of(connectors=[rule], presence={"events": True})) as node:
        wait_for(node, "fails", state="running")
        client = Tenant(node, "acme").join("early")
        wait_until(lambda: "acme:early" in str(dead(node, "connectors/fails")), DEADLINE, "its address is a dead letter")
        ctl(node, "connectors", "pause", "fails")
        burst(client, [("in", b"old")] * 3)
        ctl(node, "tenants", "delete", "acme")
        burst(Tenant(node, "acme").join("new"), [("in", b"new")])
        ctl(node, "connectors", "resume", "fails")
        wait_for(node, "fails", queued_messages=0, dropped=3)
        letters = dead(node, "connectors/fails")
        assert [payload for topic, payload in letters if topic == "tenants/acme/in"] == ["new"] and "early" not in str(letters)


def test_a_deletion_removes_the_dead_letters_of_declared_queues(tmp_path):
    with start_node(tmp_path, config_of(queues=QUEUES)) as node:
        acme, zeta, worker = Tenant(node, "acme"), Tenant(node, "zeta"), back_end(node)
        worker.subscribe("$share/all/tenants/+/job", "$share/tenant.own/tenants/acme/own", qos=1)
        for number in range(3):
            burst(acme.join(), [("job", b"secret"), ("own", b"secret")])
            burst(zeta.join(), [("job", b"%d" % number)])
            reject(worker, 3)
        wait_until(lambda: [len(dead(node, f"queues/{queue['name']}")) for queue in QUEUES] == [6, 3], DEADLINE, "all are dead letters")
        burst(acme.join(), [("job", b"running")])
        ctl(node, "tenants", "delete", "acme")
        burst(zeta.join(), [("job", b"3")])
        reject(worker, 2)
        wait_until(lambda: ("tenants/zeta/job", "3") in dead(node, "queues/all"), DEADLINE, "the last job is a dead letter")
        assert dead(node, "queues/all") == [("tenants/zeta/job", str(number)) for number in range(4)]
        assert dead(node, "queues/tenant.own") == []
        ctl(node, "queues", "replay", "all")
        assert [worker.take().payload for _ in range(4)] == [b"0", b"1", b"2", b"3"]


def test_a_deletion_forgets_the_tenants_devices(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        traces = {}
        for name in ("acme", "acme2"):
            tenant = Tenant(node, name)
            traces[name] = api(node, "/api/v1/traces", "POST", {"client_id": f"$tenant/{name}:left"}, status=201)["id"]
            tenant.join("left").disconnect()
            tenant.leave_queue("offline", "t")
            online = tenant.join("online")
            online.publish("$SYS/x", qos=1, ok=[0x87, 0x90])
            assert answer_to(node.devices, f"{name}:dev", "wrong", f"refused-{name}") == BAD_PASSWORD

        def known(name):
            pages = [ask(node, f"/api/v1/clients/{quoted(f'$tenant/{name}:{own}')}")[1] for own in ("left", "offline", "online")]
            lists = [ask(node, path)[1] for path in ("/api/v1/events?limit=1000", "/api/v1/problems")]
            return (["127.0.0.1" in json.dumps(page) for page in [*pages, ask(node, f"/api/v1/traces/{traces[name]}")[1]]]
                    + [f"{name}:" in json.dumps(answer) for answer in lists])

        wait_until(lambda: all(known("acme")), DEADLINE, "the node knows the devices")
        assert api(node, "/api/v1/tenants/acme", "DELETE")["deleted"]
        assert (known("acme"), known("acme2")) == ([False] * 6, [True] * 6)


def test_a_namesake_does_not_pay_for_what_a_back_end_has_yet_to_read(tmp_path):
    def publishes_with_an_empty_quota(node, tenant):
        wait_until(lambda: tenant.figure("queued_bytes") < 10_000, DEADLINE, "the old messages are not counted")
        assert burst(tenant.join(), [("fleet/t", b"new")]) == [0]

    with start_node(tmp_path, config_of()) as node:
        reader = back_end(node, "billing", clean=False, props=LASTING)
        reader.subscribe("tenants/+/fleet/#", qos=1)
        reader.disconnect()
        burst(Tenant(node, "acme").join(), [("fleet/t", b"x" * 10_000)] * 100)
        ctl(node, "tenants", "delete", "acme")
        heir = Tenant(node, "acme", max_queued_bytes=100_000)
        publishes_with_an_empty_quota(node, heir)
    with start_node(tmp_path, config_of()) as node:
        heir.node, heir.login = node, (node.devices, *heir.login[1:])
        wait_until(lambda: heir.figure("queued_bytes") > 0, DEADLINE, "the queue is counted")
        publishes_with_an_empty_quota(node, heir)
        reader = back_end(node, "billing", clean=False, props=LASTING)
        assert [len(reader.take().payload) for _ in range(102)] == [10_000] * 100 + [3, 3]


def test_a_stranger_cannot_file_a_refused_login_under_a_tenant(tmp_path):
    """The reason would tell the tenant which of the operator's users exist."""
    with start_node(tmp_path, config_of()) as node:
        Tenant(node, "acme")
        assert answer_to(node.devices, "backend", "wrong", "$tenant/acme:forged") == BAD_PASSWORD
        assert answer_to(node.devices, "acme:dev", "wrong", "own") == BAD_PASSWORD
        wait_until(lambda: len(api(node, "/api/v1/events", kind="client.refused")["events"]) == 2, DEADLINE, "both are events")
        assert [row["client_id"] for row in api(node, "/api/v1/problems", tenant="acme")["clients"]] == ["$tenant/acme:own"]
