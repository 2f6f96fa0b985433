"""A rule's delayed messages are listed and withdrawn by its name, and a declared queue reports the QoS 0 jobs that it drops."""

import datetime

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import ctl
from connectors import wait_for
from declared_queues import Site, jobs
from mqtt_client import DEADLINE
from support import metrics
from support.broker import wait_until

pytestmark = pytest.mark.release

PLAIN = """{name: plain, type: republish, from: [plain], select: "SELECT 'out' AS topic FROM messages", publish_to: [out]}"""


def config_with(delay):
    return f"""
queues: [{{name: jobs, from: job, queue_qos0: false}}]
connectors:
  - {{name: later, type: republish, from: [later], delay: {delay}, select: "SELECT 'out' AS topic FROM messages", publish_to: [out]}}
  - {PLAIN}
"""


@pytest.fixture(scope="module", params=["single", "etcd"])
def site(request, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("waiting"), request.param) as started:
        yield restart(started, "8h")


def restart(site, delay):
    site.restart(config_with(delay))
    for name in ("later", "plain"):
        wait_for(site.node(), name, state=lambda state: state in ("running", "paused"))
    return site


def waiting(site, name, **query):
    return api(site.node(), f"/api/v1/connectors/{name}/queue", **query)["messages"]


def withdraw(site, name, message, **terms):
    return api(site.node(), f"/api/v1/connectors/{name}/queue", "DELETE", id=message["id"], **terms)


def time_of(text):
    return datetime.datetime.fromisoformat(text)


def test_a_delayed_message_is_listed_and_withdrawn_also_after_a_restart(site):
    site.publish("later", range(150))
    first = waiting(site, "later", limit=100)
    listed = first + waiting(site, "later", limit=100, after=first[-1]["id"])
    assert len({each["id"] for each in listed}) == 150
    assert {time_of(each["due_at"]) - time_of(each["received_at"]) for each in listed} == {datetime.timedelta(hours=8)}
    assert {each["packet_id"] for each in listed} == {None}
    wait_for(site.node(), "later", delay_seconds=8 * 3600, next_due_at=listed[0]["due_at"], oldest_seconds=0)
    assert listed[0]["due_at"] in ctl(site.node(), "rules", "show", "later").stdout
    header, row, _ = ctl(site.node(), "rules", "waiting", "later", "--after", listed[148]["id"]).stdout.splitlines()
    assert (header.split()[1], row.split()[1], row.split()[-1]) == ("DUE", listed[149]["due_at"], listed[149]["id"])
    assert ctl(site.node(), "rules", "withdraw", "later", listed[149]["id"]).stdout == "withdrawn\n"
    withdraw(site, "later", listed[0])
    withdraw(site, "later", listed[0], status=409)

    restart(site, "8h")
    withdraw(site, "later", listed[1])
    wait_for(site.node(), "later", queued_messages=147, next_due_at=listed[2]["due_at"])
    ctl(site.node(), "rules", "pause", "later")
    restart(site, "1ms")
    withdraw(site, "later", listed[2])
    device = site.worker("out")
    ctl(site.node(), "rules", "resume", "later")
    assert jobs(device, 146) == list(range(3, 149))
    wait_for(site.node(), "later", queued_messages=0, next_due_at=None, sent=146)


def test_a_paused_rule_without_a_delay_holds_its_messages_and_counts_the_expired(site):
    device = site.worker("out")
    ctl(site.node(), "rules", "pause", "plain")
    site.publish("plain", range(2))
    site.join().publish("plain", b"2", qos=1, props=[(wire.MESSAGE_EXPIRY, 1)])
    first = waiting(site, "plain")[0]
    assert first["due_at"] is None
    withdraw(site, "plain", first)
    wait_for(site.node(), "plain", oldest_seconds=lambda age: age >= 3, next_due_at=None)
    ctl(site.node(), "rules", "resume", "plain")
    assert jobs(device, 1) == [1]
    wait_for(site.node(), "plain", queued_messages=0, sent=1, expired=1)


def test_wrong_names_and_ids_are_explained(site):
    assert "no connector 'nobody'" in api(site.node(), "/api/v1/connectors/nobody/queue", status=404)["error"]
    assert "after" in api(site.node(), "/api/v1/connectors/later/queue", status=400, after="soon")["error"]
    assert "connectors waiting later" in ctl(site.node(), "queue", "later", code=3).stderr


def test_a_queue_reports_the_qos0_jobs_that_it_drops(site):
    site.queue("jobs")
    for _ in range(4):
        site.publish("job", range(5), qos=0)
    wait_until(lambda: api(site.node(), "/api/v1/queues/jobs")["dropped"] == 20, DEADLINE, "the queue counts them")
    nodes = site.nodes.values()
    assert {api(node, "/api/v1/queues")["queues"][0]["qos0_dropped_total"] for node in nodes} == {20}
    assert sum(metrics.value(node, "skeinmq_messages_dropped_total", reason="qos0_job") for node in nodes) == 20
    assert sum(metrics.value(node, "skeinmq_work_queue_deliveries_total", queue="jobs", outcome="qos0_dropped") for node in nodes) == 20
    (problem,) = [each for client in api(site.node(), "/api/v1/problems", kind="dropped")["clients"] for each in client["problems"]]
    assert problem["count"] == 20 and "queue_qos0: false" in problem["text"]
    site.wait_log("queue.qos0_dropped")
    warnings = [line for line in site.log().splitlines() if "queue.qos0_dropped" in line]
    assert len(warnings) < 20 and "queue_qos0: false" in warnings[0]
