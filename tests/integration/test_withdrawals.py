"""An operator removes one job, one dead letter, or a command that was sent into a connection that has ended."""

import json

import mqtt_wire as wire
import pytest
from admin_document import api, quoted
from builtin_users import ctl, start_node
from declared_queues import Site, jobs
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, config_of

pytestmark = pytest.mark.release

CONFIG = "queues: [{name: jobs, from: job}, {name: bad, from: bad}]\nreceipts: [{topics: [job, cmd/+]}]"
DURABLE = {"clean": False, "props": LASTING}


@pytest.fixture(scope="module", params=["single", "etcd"])
def site(request, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("withdrawals"), request.param) as started:
        yield started.restart(CONFIG)


def ids_of(node, client_id):
    return [each["id"] for each in api(node, f"/api/v1/clients/{quoted(client_id)}/queue")["messages"]]


def withdraw(node, client_id, message_id, **terms):
    return api(node, f"/api/v1/clients/{quoted(client_id)}/queue", "DELETE", id=message_id, **terms)


def drop(node, client, client_id):
    client.drop()
    wait_until(lambda: not api(node, f"/api/v1/clients/{quoted(client_id)}")["connected"], DEADLINE, "the client is offline")


def test_a_job_that_was_read_ahead_is_not_delivered(site):
    receipts = site.worker("$events/receipts/+/withdrawn")
    site.publish("job", range(8))
    ids = ids_of(site.node(), "$queue/jobs")
    worker = site.worker("$share/jobs/job", props=[(wire.RECEIVE_MAXIMUM, 1)])
    running = worker.expect(wire.PUBLISH, payload=b"0")
    withdraw(site.node(), "$queue/jobs", ids[0], force=True, status=409)
    for number in (4, 1, 7):
        withdraw(site.node(), "$queue/jobs", ids[number])
        assert json.loads(receipts.take().payload)["id"] == ids[number]
    assert site.queue("jobs")["queued_messages"] == 4
    worker.acknowledge(running)
    site.publish("job", [8])
    assert jobs(worker, 5) == [2, 3, 5, 6, 8]


def test_one_dead_letter_is_removed(site):
    worker = site.worker("$share/bad/bad")
    site.publish("bad", range(3))
    for _ in range(3):
        worker.send(wire.ack(5, wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, 0x80))
    wait_until(lambda: site.queue("bad/dead")["queued_messages"] == 3, DEADLINE, "the jobs are dead letters")
    first, second, third = ids_of(site.node(), "$queue/bad/dead")
    withdraw(site.node(), "$queue/bad/dead", second)
    assert ids_of(site.node(), "$queue/bad/dead") == [first, third]


@pytest.mark.parametrize("name", ["durable", "transient"])
def test_a_job_behind_a_members_window_is_removed(site, name):
    group = f"$share/plain/{name}"
    site.worker(group, client_id=f"beside-{name}", **DURABLE).disconnect()
    worker = site.worker(group, client_id=name, props=[(wire.RECEIVE_MAXIMUM, 1), *(LASTING if name == "durable" else [])])
    site.publish(name, range(3))
    sent, waiting, _ = ids_of(site.node(), name)
    withdraw(site.node(), name, sent, force=True, status=409)
    withdraw(site.node(), name, waiting)
    assert jobs(worker, 2) == [0, 2]


@pytest.mark.parametrize("qos", [1, 2])
def test_force_ends_a_command_that_went_into_a_dead_connection(site, qos):
    name = f"door{qos}"
    receipts, door = site.worker(f"$events/receipts/{name}/+"), site.worker(f"cmd/{name}", qos=qos, client_id=name, **DURABLE)
    site.publish(f"cmd/{name}", range(4), qos=qos)
    packets = [door.expect(wire.PUBLISH) for _ in range(4)]
    *ids, last = ids_of(site.node(), name)
    withdraw(site.node(), name, last, force=True, status=409)
    drop(site.node(), door, name)
    assert "--force" in withdraw(site.node(), name, last, status=409)["error"]
    for each in ids:
        assert ctl(site.node(), "withdraw", "--force", name, each).stdout == "withdrawn\n"
        receipt = json.loads(receipts.take().payload)
        assert (receipt["id"], receipt["outcome"], receipt["sent"]) == (each, "withdrawn", True)
    withdraw(site.node(), name, ids[1], force=True, status=409)
    door = site.join(name, **DURABLE)
    for packet in packets[:3] if qos == 2 else ():
        door.expect(wire.PUBREL, packet_id=packet.packet_id)
        door.finish(wire.PUBCOMP, packet.packet_id)
    door.take(payload=b"3")
    assert json.loads(receipts.take().payload)["id"] == last


def test_a_full_queue_drops_its_oldest_jobs_around_a_withdrawn_one(tmp_path):
    with Site(tmp_path, "single") as single:
        single.restart("queues: [{name: jobs, from: job, max_messages: 4, queue_drop: oldest, when_full: drop}]").publish("job", range(4))
        withdraw(single.node(), "$queue/jobs", ids_of(single.node(), "$queue/jobs")[1])
        single.publish("job", range(4, 9))
        wait_until(lambda: single.queue("jobs")["queued_messages"] == 4, DEADLINE, "the queue is at its bound")
        assert jobs(single.worker("$share/jobs/job"), 4) == [5, 6, 7, 8]


def test_a_tenants_job_and_command_are_removed(tmp_path):
    with start_node(tmp_path, config_of(queues=[{"name": "tenant.print", "from": "tenants/acme/job"}])) as node:
        acme = Tenant(node, "acme")
        door, source = acme.join("door", lasting=True), acme.join()
        door.subscribe("job", qos=1)
        for payload in (b"1", b"2"):
            source.publish("job", payload, qos=1)
        drop(node, door, "$tenant/acme:door")
        for name in ("$tenant/acme:door", "$queue/tenant.print"):
            withdraw(node, name, ids_of(node, name)[0], force=True)
        acme.join("door", lasting=True).take(payload=b"2")
        source.subscribe("$share/print/job", qos=1)
        source.take(payload=b"2")
