"""Members of a shared group that would get no jobs, and what operators are told about them."""

import re

import mqtt_wire as wire
import paho.mqtt.client as paho
import pytest
from admin_document import api
from builtin_users import ctl, start_node
from connectors import DOCS
from declared_queues import Site, jobs
from definitions import wait_for_catalog
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, back_end, config_of

pytestmark = pytest.mark.release


def starving(node):
    return {each["client_id"]: each["problems"][-1]["text"] for each in api(node, "/api/v1/problems", kind="starving")["clients"]}


def fates(node, topic):
    return {row["client_id"]: row["would"] for row in api(node, "/api/v1/explain", topic=topic, qos=1)["receivers"]}


def test_a_forgotten_durable_member_starves_no_group(tmp_path):
    session = {"client_id": "gone", "clean": False, "props": LASTING}
    with Site(tmp_path, "etcd") as site:
        site.restart("{}").worker("$share/g/g/#", **session).disconnect()
        site.worker("$share/g/g/#", qos=0, client_id="live")
        site.publish("g/1", [0])
        assert "qos0_after" in starving(site.node())["live"]
        assert "starving" in ctl(site.node(), "clients", "problems").stdout
        assert fates(site.node(), "g/1")["live"] == "drop"

        live = site.restart("shared_subscriptions.qos0_after: 0s").worker("$share/g/g/#", qos=0, client_id="live")
        wait_until(lambda: fates(site.node(), "g/1") == {"gone": "drop", "live": "deliver"}, DEADLINE, "the group is deserted")
        site.publish("g/1", range(1, 11))
        assert jobs(live, 10) == list(range(1, 11))
        assert not starving(site.node())
        site.wait_log("group.deserted")
        assert site.log().count("group.deserted") == 1
        assert jobs(site.join(**session), 1) == [0]


def test_a_tenants_group_is_deserted_while_its_namesake_has_a_worker(tmp_path):
    with start_node(tmp_path, config_of(shared_subscriptions={"qos0_after": "1s"})) as node:
        acme, worker = Tenant(node, "acme"), Tenant(node, "globex").join(lasting=True, client_id="worker")
        worker.subscribe("$share/g/job", qos=1)
        acme.leave_queue("gone", "$share/g/job")
        (live := acme.join("live")).subscribe("$share/g/job", qos=0)
        wait_until(lambda: not starving(node), DEADLINE, "the group is deserted")
        acme.join().publish("job", b"1", qos=1)
        live.take(topic="job")


def test_the_manuals_worker_gets_its_jobs_through_a_library_that_routes_by_filter(tmp_path):
    page, handled, discarded = (DOCS / "work-queues.md").read_text(), [], []
    taught = re.search(r"backend sub .* -t '(.+?)'", page)[1]
    with Site(tmp_path, "single") as site:
        site.restart(re.search(r"^queues:\n.*", page, re.M)[0]).publish("fleet/7/job", range(635))
        worker = paho.Client(paho.CallbackAPIVersion.VERSION2) if hasattr(paho, "CallbackAPIVersion") else paho.Client()
        # Node-RED and HiveMQ's client derive the callback's filter in the same way.
        worker.message_callback_add(re.sub(r"^\$share/[^/]+/", "", taught), lambda *call: handled.append(int(call[-1].payload)))
        worker.on_message = lambda *call: discarded.append(call[-1])
        worker.on_connect = lambda *_: worker.subscribe(taught, qos=1)
        worker.connect(*site.node().address)
        worker.loop_start()
        try:
            wait_until(lambda: len(handled) + len(discarded) >= 635, DEADLINE, "all jobs have arrived")
        finally:
            worker.disconnect()
            worker.loop_stop()
        assert sorted(handled) == list(range(635))
        assert taught in ctl(site.node(), "queues").stdout.split()
        assert f"workers subscribe to {taught}" in ctl(site.node(), "explain", "fleet/7/job").stdout
        assert not re.search(r"queue\.(alias|wrong_filter)", site.log())


def logged(node, event):
    return wait_until(lambda: [line for line in node.log().splitlines() if event in line], DEADLINE, f"the log has {event}")


def refusal_of(client, topic_filter):
    """The Reason String of SUBACK 0x8F."""
    client.send(wire.subscribe(5, client.new_id(), [(topic_filter, wire.options(1))], ()))
    suback = client.expect(wire.SUBACK)
    assert list(suback.codes) == [0x8F]
    return wire.values_of(suback, wire.REASON_STRING)[0]


def test_the_alias_and_a_wrong_filter_are_answered_with_the_right_one(tmp_path):
    right, wrong = "$share/jobs/fleet/+/job", "$share/jobs/fleet/+/jobs"
    with start_node(tmp_path, config_of(queues=[{"name": "jobs", "from": "fleet/+/job"}])) as node:
        alias, typo = (back_end(node, name) for name in ("alias", "typo"))
        for _ in range(20):
            alias.subscribe("$queue/jobs", qos=1)
        assert f"subscribe to {right}" in refusal_of(typo, wrong)
        for event in ("queue.wrong_filter", "queue.alias"):
            (line,) = logged(node, event)
            assert f"subscribe to {right}" in line
        assert f"subscribe to {right}" in ctl(node, "clients", "problems").stdout
        for each in ("$queue/jobs", wrong):
            assert f"subscribe to {right}" in ctl(node, "explain", each, "--subscribe", "--client", "typo").stdout
        assert not api(node, "/api/v1/explain", topic=wrong, client_id="typo")["subscriber"]["allowed"]


def test_a_group_from_before_its_name_was_a_queues_stays_and_is_listed(tmp_path):
    right, wrong = "$share/jobs/fleet/+/job", "$share/jobs/fleet/#"
    with start_node(tmp_path, config_of()) as node:
        (early := back_end(node, "early")).subscribe(wrong, qos=1)
        ctl(node, "apply", "-f", "-", given="queues: [{name: jobs, from: fleet/+/job}]")
        assert f"subscribe to {right}" in starving(node)["early"]
        early.unsubscribe(wrong)
        assert not starving(node)


def test_a_tenants_workers_are_told_the_filter_as_they_write_it(tmp_path):
    right = "$share/print/job"
    with start_node(tmp_path, config_of(queues=[{"name": "tenant.print", "from": "tenants/acme/job"}])) as node:
        acme, stranger = Tenant(node, "acme"), Tenant(node, "globex").join()
        stranger.subscribe(right, qos=1)
        whole, own = ctl(node, "queues").stdout.split()[-2:]
        assert (whole, own) == ("$share/tenant.print/tenants/acme/job", right)
        acme.join().publish("job", b"1", qos=1)
        workers = {name: acme.join(name) for name in ("right", "typo", "whole", "alias")}
        workers["right"].subscribe(right, qos=1)
        workers["right"].take(topic="job")
        workers["alias"].subscribe("$queue/print", qos=1)
        refusals = [refusal_of(workers["typo"], "$share/print/jobs"), refusal_of(workers["whole"], whole)]
        assert all(f"subscribe to {right}" in text for text in [*refusals, *logged(node, "queue.alias")])
        assert "no declared queue has this name" in refusal_of(workers["typo"], "$queue/pirnt")
        stranger.subscribe("$queue/pirnt", qos=1)
        for command in (["queues"], ["queues", "list"], ["queues", "show", "print"]):
            assert "tenants/acme" not in ctl(node, "--tenant", "acme", *command).stdout
        assert ctl(node, "--tenant", "acme", "queues", "list").stdout.splitlines()[1].startswith("print ")


def test_a_paused_queue_is_named_wherever_its_workers_are_shown(tmp_path):
    with start_node(tmp_path, config_of()) as node:
        ctl(node, "apply", "-f", "-", given="queues: [{name: jobs, from: fleet/+/job}]")
        (worker := back_end(node, "worker")).subscribe("$share/jobs/fleet/+/job", qos=1)
        for verb, paused, fate in (("pause", True, "queue"), ("resume", False, "deliver")):
            ctl(node, "queues", verb, "jobs")
            wait_until(lambda paused=paused: api(node, "/api/v1/queues/jobs")["paused"] == paused, DEADLINE, f"paused is {paused}")
            assert ctl(node, "queues", "list").stdout.split()[-1] == ("yes" if paused else "no")
            assert ("the queue is paused" in starving(node).get("worker", "")) == paused
            assert ("the queue is paused" in ctl(node, "explain", "fleet/7/job").stdout) == paused
            assert fates(node, "fleet/7/job")["worker"] == fate
        worker.close()


def test_every_node_says_that_a_queue_is_paused_and_its_jobs_wait_through_a_restart(tmp_path):
    with Site(tmp_path, "etcd") as site:
        wait_for_catalog(site.restart("{}").node())
        ctl(site.node(), "apply", "-f", "-", given="queues: [{name: jobs, from: fleet/+/job}]")
        ctl(site.node(), "queues", "pause", "jobs")
        site.publish("fleet/7/job", range(6))
        worker = site.restart("{}").worker("$share/jobs/fleet/+/job", client_id="worker")
        for node in site.nodes.values():
            wait_until(lambda node=node: "the queue is paused" in starving(node).get("worker", ""), DEADLINE, "the worker is told why")
            assert "the queue is paused" in ctl(node, "explain", "fleet/7/job").stdout
            queue = api(node, "/api/v1/queues/jobs")
            assert (queue["paused"], queue["waiting"]) == (True, 6)
        worker.barrier()
        ctl(site.node(), "queues", "resume", "jobs")
        assert jobs(worker, 6) == list(range(6))
