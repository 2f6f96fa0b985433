"""A tenant pays for its own traffic: with short connections, in a burst, and behind a rule that serves all tenants."""

import time

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import ctl, start_node
from connectors import wait_for
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from support.metrics import value
from tenants import QUOTA_EXCEEDED, Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

MIB = 1 << 20
SMALL_NODE = {"max_total_queued_bytes": "32MiB", "when_node_full": "drop"}
FULL_QUEUE = {"name": "tenant.work", "from": "tenants/acme/out", "max_messages": 10, "when_full": "refuse"}


def rule(publish_to):
    return {"name": "copy", "type": "republish", "from": [publish_to.replace("/out", "/in")], "publish_to": [publish_to],
            "select": "SELECT 'tenants/' || level(2) || '/out' AS topic FROM messages"}


def leave_back_end(node, topic_filter):
    (client := back_end(node, "backend", clean=False, props=LASTING)).subscribe(topic_filter, qos=1)
    client.disconnect()


def test_devices_that_publish_and_leave_keep_the_rate_and_lose_nothing(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        acme, spy = Tenant(node, "acme", publish_bytes=100_000), back_end(node)
        spy.subscribe("tenants/#")
        began = time.monotonic()
        for _ in range(30):
            device = acme.join()
            device.send(wire.publish(5, "up", bytes(10_000)), wire.disconnect(5))
            device.close()
        for _ in range(30):
            spy.take(topic="tenants/acme/up")
        assert time.monotonic() - began > 1.8, "a second's worth and one message are free"


def test_a_debt_holds_up_only_publishes_and_ends_with_its_quota(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        acme = Tenant(node, "acme", publish_bytes=1000)
        burst(acme.join(), [("up", bytes(1_000_000))])
        device = acme.join()
        device.subscribe("down")
        device.send(wire.publish(5, "up", b"x", 1, 1))
        acme.wait_warning("publish_bytes")
        assert acme.figure("messages_received") == 1
        acme.set(publish_bytes=100_000_000)
        device.expect(wire.PUBACK)


@pytest.mark.parametrize(("quota", "most"), [(MIB, 16 * MIB), (0, 80 * MIB)], ids=["own quota", "no quota"])
def test_a_broadcast_to_offline_devices_costs_the_neighbour_nothing(tmp_path, quota, most):
    with start_node(tmp_path, config_of(limits=SMALL_NODE)) as node:
        acme, globex = Tenant(node, "acme", max_queued_bytes=quota), Tenant(node, "globex")
        globex.leave_queue("app", "up")
        for number in range(300):
            acme.leave_queue(f"d{number}", "cmd")
        sender, quiet = acme.join(), globex.join()
        sender.send(*(wire.publish(5, "cmd", bytes(15_000), 1, number + 1) for number in range(60)))
        for _ in range(60):
            assert burst(quiet, [("up", b"x")]) == [0]
            assert value(node, "skeinmq_queue_quota_used_bytes") < most
            assert sender.expect(wire.PUBACK).reason == 0
        assert acme.figure("messages_dropped") > 0 == globex.figure("messages_dropped")


@pytest.mark.parametrize("quota", [MIB, 0], ids=["own quota", "no quota"])
@pytest.mark.parametrize("offline", [True, False], ids=["offline", "mute"])
def test_by_default_such_a_broadcast_is_refused_and_the_neighbour_goes_on(tmp_path, quota, offline):
    with start_node(tmp_path, config_of(limits={"max_total_queued_bytes": "32MiB"})) as node:
        acme, globex = Tenant(node, "acme", max_queued_bytes=quota), Tenant(node, "globex")
        globex.leave_queue("app", "up")
        devices = [acme.join(f"d{number}", lasting=True) for number in range(300)]
        for device in devices:
            device.subscribe("cmd", qos=1)
            if offline:
                device.disconnect()
        assert burst(acme.join(), [("cmd", bytes(15_000))] * 60)[-1] == QUOTA_EXCEEDED
        for _ in range(20):
            assert burst(globex.join(), [("up", b"x")]) == [0]
        assert acme.figure("messages_dropped") == 0


def test_a_rule_sets_aside_what_one_tenants_queue_refuses(tmp_path):
    with start_node(tmp_path, config_of(queues=[FULL_QUEUE], connectors=[rule("tenants/+/out")])) as node:
        wait_for(node, "copy", state="running")
        acme, globex = Tenant(node, "acme"), Tenant(node, "globex")
        (quiet := globex.join()).subscribe("out", qos=1)
        taken = []
        for number in range(20):
            taken += [number] if burst(acme.join(), [("in", b"%d" % number)]) == [0] else []
            globex.join().publish("in", b"quiet", qos=1)
            quiet.take(payload=b"quiet")
        aside = wait_for(node, "copy", dead_letters=lambda count: count > 0, queued_messages=0)["dead_letters"]
        wait_until(lambda: acme.figure("queued_bytes") > 0, DEADLINE, "its jobs and dead letters count to the tenant")
        (worker := acme.join("w")).subscribe("$queue/work", qos=1)
        jobs = [worker.take().payload for _ in range(len(taken) - aside)]
        wait_until(lambda: api(node, "/api/v1/queues/tenant.work")["waiting"] == 0, DEADLINE, "the queue has room")
        ctl(node, "connectors", "replay", "copy")
        jobs += [worker.take().payload for _ in range(aside)]
        assert sorted(map(int, jobs)) == taken


def test_a_rule_sets_aside_what_one_tenants_portion_refuses(tmp_path):
    bound = {"client_id": "backend", "max_queued_messages": 40, "when_full": "refuse"}
    with start_node(tmp_path, config_of(queue_rules=[bound], connectors=[rule("tenants/+/out")])) as node:
        wait_for(node, "copy", state="running")
        leave_back_end(node, "tenants/+/out")
        burst(Tenant(node, "acme").join(), [("in", b"x")] * 100)
        wait_for(node, "copy", dead_letters=lambda count: count > 60, queued_messages=0)
        (quiet := Tenant(node, "globex").join()).subscribe("out", qos=1)
        back_end(node).publish("tenants/globex/in", b"quiet", qos=1)
        quiet.take(payload=b"quiet")


def test_a_rule_of_one_tenant_waits_for_room(tmp_path):
    with start_node(tmp_path, config_of(queues=[FULL_QUEUE], connectors=[rule("tenants/acme/out")])) as node:
        wait_for(node, "copy", state="running")
        sender = Tenant(node, "acme").join()
        for number in range(20):
            sender.publish("in", b"%d" % number, qos=1)
        wait_for(node, "copy", sent=lambda count: count >= 10)
        (worker := back_end(node)).subscribe("$queue/tenant.work", qos=1)
        done = set()
        while len(done) < 20:
            done.add(worker.take().payload)
        wait_for(node, "copy", dead_letters=0)


def test_presence_events_count_to_their_tenant(tmp_path):
    bound = {"client_id": "backend", "max_queued_messages": 40}
    with start_node(tmp_path, config_of(queue_rules=[bound], presence={"events": True})) as node:
        acme, globex = Tenant(node, "acme"), Tenant(node, "globex")
        leave_back_end(node, "$events/clients/#")
        for _ in range(30):
            acme.join("flapping").disconnect()
        wait_until(lambda: acme.figure("messages_dropped") > 0, DEADLINE, "the queue is full")
        globex.join("quiet").disconnect()
        wait_until(lambda: globex.figure("queued_bytes") > 0, DEADLINE, "the quiet tenant's event is queued")
        assert globex.figure("messages_dropped") == 0
