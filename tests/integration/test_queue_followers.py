"""Durable workers and their jobs follow a queue that is declared later, or whose `from` changes."""

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import log_in, start_node
from declared_queues import Site, jobs
from deployment import unpack
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, config_of

pytestmark = pytest.mark.release

OLD, NEW, WIDE = (f"queues: [{{name: jobs, from: {topics}}}]\n" for topics in ("old/+", "new/+", "old/#"))
DURABLE = {"clean": False, "props": LASTING}


@pytest.fixture
def single(tmp_path):
    with Site(tmp_path, "single") as site:
        yield site


def roll(site, config, meanwhile=lambda: None):
    (site.folder / "skeinmq.yaml").write_text(config)
    for name in site.names:
        site.stop(name)
        meanwhile()
        site.start(name).wait_whole()


def filters_of(node, client_id):
    return sorted(each["filter"] for each in api(node, "/api/v1/subscriptions", client_id=client_id)["subscriptions"])


def take_all(worker, numbers):
    missing = set(numbers)
    while missing:
        missing.discard(int(worker.take().payload))


def test_a_worker_that_came_before_its_queue_gets_the_jobs(single):
    single.restart("{}").worker("$queue/jobs", client_id="early", **DURABLE).disconnect()
    single.restart(OLD).publish("old/a", range(20))
    early = single.join("early", **DURABLE)
    assert jobs(early, 20) == list(range(20))
    early.unsubscribe("$queue/jobs")
    assert not filters_of(single.restart(OLD).node(), "early")


def test_workers_follow_and_keep_using_their_own_filters(single):
    workers = {"alias": "$queue/jobs", "long-alias": "$queue/jobs/old/+", "share": "$share/jobs/old/+"}
    others = ["$share/$queue/jobs", "$share/jobs/other"]
    single.restart("{}")
    for name in workers:
        single.worker(others[1], client_id=name, **DURABLE)
    single.restart(OLD)
    for name, typed in workers.items():
        single.worker(typed, client_id=name, **DURABLE).subscribe(others[0], qos=1)
    single.restart(WIDE).restart(NEW)
    for name, typed in workers.items():
        worker = single.worker(typed, client_id=name, **DURABLE)
        assert filters_of(single.node(), name) == sorted([*others, "$share/jobs/new/+"])
        worker.unsubscribe(typed)
    single.restart(NEW)
    assert [filters_of(single.node(), name) for name in workers] == [others] * 3


def test_held_jobs_reach_the_new_group_and_those_of_another_group_do_not(single):
    single.restart("{}").worker("$share/jobs/other", client_id="other", **DURABLE).disconnect()
    single.worker("$share/jobs/other")
    single.publish("other", [99])
    single.restart(OLD)
    window = [(wire.RECEIVE_MAXIMUM, 1)]
    for number, (name, props) in enumerate({"durable": LASTING, "transient": [], "left": LASTING}.items()):
        worker = single.worker("$queue/jobs", client_id=name, props=[*window, *props])
        single.publish("old/a", [number])
        worker.expect(wire.PUBLISH)
    worker.unsubscribe("$queue/jobs")
    successor, taken = single.restart(NEW).worker("$queue/jobs"), set()
    while len(taken) < 3:  # the kill can repeat a job that was just moving
        taken.add(int(successor.take().payload))
    assert taken == {0, 1, 2}
    single.join("other", **DURABLE).take(payload=b"99")


def test_the_access_rules_judge_the_new_filter(single, tmp_path):
    (tmp_path / "acl.yaml").write_text("rules: [{deny: all, clients: [narrow], topics: [new/#]}, {allow: all}]")
    rules = f"authorization.file: {tmp_path}/acl.yaml"
    single.restart(OLD + rules).worker("$queue/jobs", client_id="narrow", **DURABLE).disconnect()
    single.restart(NEW + rules).publish("new/a", range(3))
    narrow = single.join("narrow", **DURABLE)
    single.wait_log("access.subscription_lost")
    single.publish("new/a", range(3, 6))
    assert jobs(single.worker("$queue/jobs"), 6) == list(range(6))
    narrow.barrier()


@pytest.mark.parametrize("kind", ["fixed", "etcd"])
def test_workers_and_their_jobs_follow_in_a_rolling_restart(tmp_path, kind):
    with Site(tmp_path, kind) as site:
        site.restart("{}").worker("$queue/jobs", client_id="early", **DURABLE).disconnect()
        roll(site, OLD)
        site.publish("old/a", range(12))
        for number in range(9):
            props = [(wire.RECEIVE_MAXIMUM, 1), *(LASTING if number % 2 else [])]
            site.worker("$share/jobs/old/+", client_id=f"hung{number}", props=props).expect(wire.PUBLISH)
        roll(site, NEW)
        site.publish("new/a", [12])
        take_all(site.join("early", **DURABLE), range(13))


def test_jobs_in_an_outbox_follow(tmp_path):
    with Site(tmp_path, "fixed", {"limits.hold_ms": "100ms"}) as site:
        numbers = iter(range(3))
        roll(site.restart(OLD), WIDE, lambda: site.publish("old/a", [next(numbers)]))
        take_all(site.worker("$queue/jobs"), range(3))


def test_a_tenants_worker_follows_only_within_its_tenant(tmp_path):
    def start_with(topics):
        return start_node(tmp_path, config_of(queues=[{"name": "tenant.print", "from": topics}]))

    with start_node(tmp_path, config_of()) as node:
        acme = Tenant(node, "acme")
        for tenant in (acme, Tenant(node, "globex")):
            tenant.leave_queue("worker", "$queue/print")
    for topic in ("old", "new"):
        with start_with(f"tenants/acme/{topic}") as node:
            worker = log_in(node.devices, "acme:dev", acme.password, "worker", lasting=True)
            log_in(node.devices, "acme:dev", acme.password, "source").publish(topic, qos=1)
            worker.take(topic=topic)
            worker.disconnect()
            assert filters_of(node, "$tenant/globex:worker") == ["$share/tenant.$queue/tenants/globex/print"]
    with start_with("tenants/globex/new") as node:
        assert filters_of(node, "$tenant/acme:worker") == ["$share/tenant.$queue/tenants/acme/print"]


def test_the_stored_form_opens(single, tmp_path):
    """See tests/compat/README.md."""
    unpack("failed-jobs", tmp_path)
    assert single.restart(NEW).queue("jobs/dead")["queued_messages"] == 1
    assert filters_of(single.node(), "worker") == ["$share/jobs/new/+"]
    worker = single.join("worker", **DURABLE)
    job = worker.expect(wire.PUBLISH, topic="old/failed")
    assert wire.values_of(job, wire.USER_PROPERTY) == [("skeinmq-delivery", "2")]
    worker.send(wire.ack(5, wire.PUBREC, job.packet_id, 0x80))
    wait_until(lambda: single.queue("jobs/dead")["queued_messages"] == 2, DEADLINE, "the job is a dead letter of its queue")
