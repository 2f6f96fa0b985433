"""Tenants beside rules and declared queues, which belong to the whole broker."""

import mqtt_wire as wire
import pytest
from admin_document import api, quoted
from builtin_users import ctl, start_node
from connectors import wait_for
from etcd import LASTING
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from tenants import Tenant, back_end, burst, config_of

pytestmark = pytest.mark.asan

COPY = config_of(connectors=[{
    "name": "copy", "type": "republish", "from": ["tenants/+/in/+"], "publish_to": ["tenants/+/out/+"],
    "select": "SELECT 'tenants/' || level(2) || '/out/' || level(4) AS topic, 1 AS retain FROM messages"}])
QUEUE = {"name": "tenant.q", "from": "tenants/acme/job"}
JOBS = [b"%4000d" % number for number in range(60)]


def pause(node):
    wait_for(node, "copy", state="running")
    ctl(node, "connectors", "pause", "copy")


def test_a_rule_retains_within_the_tenants_quota(tmp_path):
    with start_node(tmp_path, COPY) as node:
        wait_for(node, "copy", state="running")
        acme = Tenant(node, "acme", max_retained_bytes=2500)
        for tenant in (acme, Tenant(node, "acme2")):
            burst(tenant.join(), [(f"in/{number}", b"x" * 1000) for number in range(5)])
        wait_for(node, "copy", sent=10)
        assert [len(back_end(node).retained(f"tenants/{name}/#")) for name in ("acme", "acme2")] == [2, 5]
        assert 2000 < acme.figure("retained_bytes") <= 2500
        acme.wait_warning("max_retained_bytes")


def test_a_rule_gives_a_new_tenant_nothing_of_its_namesake(tmp_path):
    with start_node(tmp_path, COPY) as node:
        pause(node)
        Tenant(node, "acme").join().publish("in/device", b"x", qos=1)
        for name in ("acme", "no-tenant"):
            back_end(node).publish(f"tenants/{name}/in/backend", b"x", qos=1)
        ctl(node, "tenants", "delete", "acme")
        Tenant(node, "acme").join().publish("in/new", b"x", qos=1)
        ctl(node, "connectors", "resume", "copy")
        wait_for(node, "copy", sent=2, filtered=2)
        assert sorted(back_end(node).retained("tenants/#")) == ["tenants/acme/out/new", "tenants/no-tenant/out/backend"]


@pytest.mark.parametrize("namesake", [False, True])
def test_a_restart_brings_no_deleted_tenant_back_through_a_rule(tmp_path, namesake):
    with start_node(tmp_path, COPY) as node:
        pause(node)
        for name in ("acme", "zeta"):
            Tenant(node, name).join().publish("in/a", b"x", qos=1)
        back_end(node).publish("tenants/acme/in/backend", b"x", qos=1)
        ctl(node, "tenants", "delete", "acme")
        if namesake:
            Tenant(node, "acme")
    with start_node(tmp_path, COPY) as node:
        wait_for(node, "copy", state="paused")
        ctl(node, "connectors", "resume", "copy")
        wait_for(node, "copy", sent=1, filtered=2)
        assert list(back_end(node).retained("tenants/#")) == ["tenants/zeta/out/a"]


def test_a_rule_leaves_nothing_under_a_deleted_name(tmp_path):
    with start_node(tmp_path, COPY) as node:
        wait_for(node, "copy", state="running")
        Tenant(node, "acme")
        ctl(node, "tenants", "delete", "acme")
        back_end(node).publish("tenants/acme/in/late", b"x", qos=1)
        wait_for(node, "copy", sent=0, filtered=1)


def slow_worker(tenant):
    worker = Client(tenant.address, 5).handshake("w", user="acme:dev", password=tenant.password,
                                                 props=[*LASTING, (wire.RECEIVE_MAXIMUM, 2)])
    worker.subscribe("$queue/q", qos=1)
    return worker


def waiting_jobs(node, name="w"):
    return api(node, "/api/v1/clients/" + quoted(f"$tenant/acme:{name}"))["queued_messages"]


@pytest.mark.parametrize("backlog", [True, False], ids=["backlog", "live"])
def test_a_worker_is_given_no_more_jobs_than_its_tenant_has_room_for(tmp_path, backlog):
    with start_node(tmp_path, config_of(queues=[QUEUE])) as node:
        acme = Tenant(node, "acme", max_queued_bytes=30_000)
        worker = None if backlog else slow_worker(acme)
        burst(acme.join(), [("job", job) for job in JOBS])
        worker, done = worker or slow_worker(acme), set()
        while len(done) < len(JOBS):
            done.add(worker.take().payload)
            assert waiting_jobs(node) <= 7 and acme.figure("messages_dropped") == 0


@pytest.mark.parametrize("when_full", ["refuse", "drop"])
def test_the_quota_cuts_no_job_of_a_declared_queue(tmp_path, when_full):
    with start_node(tmp_path, config_of(queues=[{**QUEUE, "when_full": when_full}])) as node:
        acme = Tenant(node, "acme")
        burst(acme.join(), [("job", job) for job in JOBS])
        worker, done = slow_worker(acme), set()
        while waiting_jobs(node) < 3 and len(done) < len(JOBS):
            done.add(worker.take().payload)
        acme.set(max_queued_bytes=1)
        # On a busy machine the jobs may have returned to the queue already.
        wait_until(lambda: acme.figure("quota_hits") > 0 or waiting_jobs(node) == 0, DEADLINE, "the quota acts")
        while len(done) < len(JOBS):
            assert acme.figure("messages_dropped") == 0
            done.add(worker.take().payload)


def test_the_jobs_of_a_replaced_worker_outlast_the_quota(tmp_path):
    with start_node(tmp_path, config_of(queues=[QUEUE])) as node:
        acme = Tenant(node, "acme", max_queued_bytes=20_000)
        (hung := acme.join("w", lasting=True)).subscribe("$queue/q", qos=1)
        burst(acme.join(), [("job", job) for job in JOBS])
        assert [hung.expect(wire.PUBLISH).payload for _ in JOBS] == JOBS
        worker, done = slow_worker(acme), set()  # its clean start ends the session
        while len(done) < len(JOBS):
            done.add(worker.take().payload)
            assert acme.figure("messages_dropped") == 0


@pytest.mark.parametrize("kind", ["in flight", "refusing"])
def test_small_queues_do_not_pay_for_a_large_one_that_cannot_be_cut(tmp_path, kind):
    rules = [{"client_id": "$tenant/acme:large", "when_full": "refuse"}] if kind == "refusing" else []
    with start_node(tmp_path, config_of(queue_rules=rules, limits={"when_node_full": "drop"})) as node:
        acme, devices = Tenant(node, "acme"), "abcdefgh"  # on both shards
        for name in devices:
            acme.leave_queue(name, "command")
        acme.leave_queue("medium", "medium")
        (large := acme.join("large", lasting=True)).subscribe("large", qos=1)
        if rules:
            large.disconnect()
        burst(acme.join(), [("command", b"stop"), *(("large", job) for job in JOBS)])
        acme.set(max_queued_bytes=100_000)
        acme.wait_warning("max_queued_bytes")
        for _ in range(20):  # each question wakes both shards
            assert [waiting_jobs(node, name) for name in devices] == [1] * len(devices)
        burst(acme.join(), [("medium", job) for job in JOBS[:30]])
        wait_until(lambda: waiting_jobs(node, "medium") < 15, DEADLINE, "the two large queues share the quota")
        assert [waiting_jobs(node, name) for name in devices] == [1] * len(devices) and waiting_jobs(node, "medium") > 5


def test_a_deletion_waits_for_the_jobs_that_a_back_end_holds(tmp_path):
    with start_node(tmp_path, config_of(queues=[QUEUE])) as node:
        (backend := back_end(node)).subscribe("$queue/tenant.q", qos=1)
        Tenant(node, "acme").join().publish("job", b"old", qos=1)
        backend.expect(wire.PUBLISH)
        assert "jobs" in api(node, "/api/v1/tenants/acme", "DELETE", status=202)["waits_for"]
        backend.close()
        ctl(node, "tenants", "delete", "acme")
        acme = Tenant(node, "acme")
        acme.join().publish("job", b"new", qos=1)
        slow_worker(acme).take(payload=b"new")
