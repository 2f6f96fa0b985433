"""Declared work queues and the prefix $queue/, on one node and on three."""

import contextlib
import json

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import CONFIG, add_user, ctl, log_in, may_publish, may_subscribe, start_node
from declared_queues import Site, jobs, path_of
from hostile import collect
from mqtt_client import DEADLINE
from offline_commands import check_config
from persistence import LASTING
from support import metrics
from support.broker import wait_until

import mqtt_wire as wire

pytestmark = pytest.mark.release

VERSIONS = pytest.mark.parametrize("version", [4, 5], ids=["3.1.1", "5"])
JOBS = "queues: [{name: jobs, from: plant/+/job}]\n"
QUEUES = """
queues:
  - {name: v4, from: v4/+}
  - {name: v5, from: v5/+}
  - {name: purged, from: purged}
  - {name: shown, from: shown}
  - {name: newest, from: newest, max_messages: 3, queue_drop: oldest}
  - {name: strict, from: strict, max_bytes: 4KiB, when_full: refuse}
queue_rules: [{client_id: '$*', max_queued_messages: 1}]
"""


def suback(client, topic_filter, **options):
    client.send(wire.subscribe(client.version, client.new_id(), [(topic_filter, wire.options(1, **options))]))
    return client.expect_suback().codes[0]


@pytest.fixture(scope="module", params=["single", "etcd"])
def site(request, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("declared"), request.param) as made:
        yield made.restart(QUEUES)


@pytest.fixture
def single(tmp_path):
    with Site(tmp_path, "single") as made:
        yield made


@pytest.mark.asan
@VERSIONS
def test_jobs_wait_for_the_first_worker_and_after_the_last(site, version):
    queue = f"v{version}"
    site.publish(f"{queue}/a", range(20), qos=2)
    worker = site.worker(f"$queue/{queue}", version, qos=2)
    assert [(job.topic, job.qos, int(job.payload)) for job in collect(worker, 20)] == [(f"{queue}/a", 2, number) for number in range(20)]
    worker.unsubscribe(f"$queue/{queue}")
    site.publish(f"{queue}/b", [20])
    worker.barrier()
    assert jobs(site.worker(f"$queue/{queue}/{queue}/+", version), 1) == [20]


@pytest.mark.asan
def test_a_deleted_queue_begins_again_at_once(site):
    api(site.node(), path_of("purged") + "/session", "DELETE")
    assert site.queue("purged")["subscriptions"] == 1
    site.publish("purged", [1])
    assert jobs(site.worker("$queue/purged"), 1) == [1]


def test_a_full_queue_drops_and_names_its_key(site):
    site.publish("newest", range(10))
    (problem,) = site.queue("newest")["problems"]
    assert "queues[].max_messages" in problem["text"]
    assert jobs(site.worker("$queue/newest"), 3) == [7, 8, 9]


def test_a_full_queue_refuses_until_a_worker_comes(site):
    source, accepted = site.join(), 0
    while source.publish("strict", b"%500d" % accepted, qos=1, ok=[0, 0x97]).reason == 0:
        accepted += 1
        assert accepted < 1000
    assert accepted > 1
    assert jobs(site.worker("$queue/strict"), accepted) == list(range(accepted))
    wait_until(lambda: source.publish("strict", b"0", qos=1, ok=[0, 0x97]).reason == 0, DEADLINE, "jobs are accepted again")


def test_a_queue_is_no_client(site):
    for client_id in ("$queue/shown", "$queue/unknown"):
        client = site.client()
        client.send(wire.connect(5, client_id))
        client.expect_refused(0x85)
    assert site.queue("v5")["last_seen"] is None and site.queue("v5")["problems"] == []
    assert not [each for each in api(site.node(), "/api/v1/clients")["clients"] if each["client_id"].startswith("$")]


@VERSIONS
def test_without_a_declaration_the_prefix_names_a_group(site, name, version):
    worker = site.worker(f"$queue/{name}/#", version, client_id=name)
    site.publish(f"{name}/a", [1])
    assert jobs(worker, 1) == [1]
    assert [each["filter"] for each in api(site.node(), f"/api/v1/clients/{name}")["subscription_list"]] == [f"$share/$queue/{name}/#"]
    worker.unsubscribe(f"$queue/{name}/#")
    assert api(site.node(), f"/api/v1/clients/{name}")["subscriptions"] == 0
    assert suback(worker, "$queue/") >= 0x80


def test_no_local_is_refused_with_its_cause(site, name):
    assert suback(site.join(name), "$queue/v5", no_local=True) == 0x8F
    assert "No Local" in api(site.node(), f"/api/v1/clients/{name}")["problems"][0]["text"]


@pytest.mark.parametrize("kind", ["single", "fixed", "etcd"])
def test_the_first_jobs_of_a_new_installation_outlive_a_crash(kind, tmp_path):
    with Site(tmp_path, kind) as site:
        (tmp_path / "skeinmq.yaml").write_text(JOBS)
        site.start().wait("it is ready", lambda status: status["ready"], "a").publish("plant/1/job", range(10))
        site.wait_whole()
        if kind == "etcd":
            site.kill(site.queue("jobs")["owner"])
            site.queue("jobs")
            site.wait("it has failed over", lambda status: status["ready"] and not status["offline"] and not status["moving"])
        else:
            site.restart(JOBS)
        assert jobs(site.worker("$queue/jobs"), 10) == list(range(10))


def test_a_queue_follows_its_declaration(single):
    single.restart(JOBS).publish("plant/1/job", [1])
    single.restart("queues: [{name: jobs, from: other}]").publish("other", [2])
    single.join().publish("plant/1/job", b"3", qos=1, ok=[0x10])
    single.restart("").wait_log("queue.undeclared queue=jobs messages=2")
    wait_until(lambda: not single.queue("jobs")["subscription_list"], DEADLINE, "it stops collecting")
    api(single.node(), path_of("jobs") + "/session", "DELETE")
    assert ask(single.node(), path_of("jobs"))[0] == 404


def test_a_stored_plain_filter_stays_plain_and_can_be_left(single):
    session = {"client_id": "old", "clean": False, "props": LASTING}
    single.restart("shared_subscriptions.queue_prefix: false").worker("$queue/a", **session).disconnect()
    single.restart("").publish("$queue/a", [1])
    client = single.worker("$queue/a", **session)
    single.publish("a", [2])
    assert jobs(client, 2) == [1, 2]
    assert client.unsubscribe("$queue/a", "$queue/a").codes == [0, 0x11]
    assert api(single.node(), "/api/v1/clients/old")["subscriptions"] == 0


@pytest.mark.parametrize("queues, cause", [
    ("{name: a}", "'queues[0].from' is missing"),
    ("{name: a/b, from: a}", "queues[0].name"),
    ("{name: a, from: 'a/#/b'}", "one topic filter"),
    ("{name: a, from: 'a, b'}", "one topic filter"),
    ("{name: a, from: $queue/a}", "not below"),
    ("{name: a, from: '$dead/#'}", "not below"),
    ("{name: a, from: a}, {name: a, from: b}", "'a' is given twice"),
])
def test_a_wrong_declaration_is_refused_with_its_cause(tmp_path, queues, cause):
    assert cause in check_config(tmp_path, f"queues: [{queues}]", code=2)


def test_prefixes_of_other_brokers_stay_plain_and_are_warned_of(single):
    reader, source = single.restart("").worker("$exclusive/a", client_id="reader"), single.join("source")
    single.worker("$queue/a", client_id="worker").publish("$aws/a", qos=1)
    single.join("testator", will=wire.will("$delayed/5/a", b""))
    for topic in ["$exclusive/a", *["$queue/a"] * 20]:
        source.publish(topic, b"1", qos=1)
    assert jobs(reader, 1) == [1]
    problems = {each["client_id"]: each["problems"][0] for each in api(single.node(), "/api/v1/problems")["clients"]}
    assert {client: (each["kind"], each["count"]) for client, each in problems.items()} == {
        "reader": ("foreign_prefix", 1), "source": ("foreign_prefix", 21), "testator": ("foreign_prefix", 1)}
    assert "sticky" in problems["reader"]["text"]
    single.wait_log("topic.foreign_prefix client_id=source topic=$queue/a")
    assert single.log().count("topic=$queue/a") == 1


def test_a_rule_reserves_a_queue_also_against_a_member(single, tmp_path):
    rules, config = tmp_path / "acl.yaml", JOBS + f"authorization.file: {tmp_path}/acl.yaml"
    session = {"client_id": "reader", "clean": False, "props": LASTING}
    rules.write_text("rules: [{allow: all}]")
    single.restart(config).worker("$queue/jobs", **session).disconnect()
    rules.write_text("""rules:
      - {allow: [subscribe, share], clients: [worker], groups: [jobs], topics: [plant/+/job]}
      - {deny: all, groups: [job*]}
      - {allow: all, clients: [reader], topics: [plant/#]}
      - {allow: publish}""")
    reader, worker = single.restart(config).join(**session), single.join("worker")
    single.publish("plant/1/job", range(10))
    filters = ["plant/+/job", "$share/own/plant/+/job", "$share/jobs/#", "$share/jobs/plant/+/job", "$queue/jobs"]
    assert [suback(reader, each) for each in filters] == [1, 1, 0x8F, 0x87, 0x87]
    assert [suback(worker, each) for each in filters] == [0x87, 0x87, 0x8F, 1, 1]
    assert jobs(worker, 10) == list(range(10))
    reader.barrier()
    for client, line in (("worker", 2), ("reader", 3)):
        assert f"acl.yaml:{line}" in ctl(single.node(), "explain", "$queue/jobs", "--subscribe", "--client", client).stdout


@pytest.mark.parametrize("rule, code, cause", [
    ("{deny: share, groups: [$queue/jobs]}", 2, "the NAME of"),
    ("{deny: [publish, share], groups: [jobs]}", 2, "'groups' is for"),
    ("{allow: all, groups: [jobs]}", 0, "read every topic"),
    ("{deny: all, topics: [$queue/jobs]}", 0, "does not cover the workers"),
])
def test_a_rule_that_misses_its_group_is_reported(tmp_path, rule, code, cause):
    (tmp_path / "acl.yaml").write_text(f"rules: [{rule}]")
    assert cause in check_config(tmp_path, "authorization.file: acl.yaml", code)


def test_a_role_can_name_a_group(tmp_path):
    rules = [{"allow": ["all"], "topics": ["plant/#"], "groups": ["jobs"]}]
    with start_node(tmp_path, CONFIG + JOBS) as node:
        api(node, "/api/v1/roles/worker", "PUT", {"rules": rules})
        password = add_user(node, "ann", "--role", "worker")
    with start_node(tmp_path, CONFIG + JOBS) as node, contextlib.closing(log_in(node.devices, "ann", password)) as ann:
        assert api(node, "/api/v1/roles/worker")["rules"] == rules
        assert [may_subscribe(ann, each) for each in ("$queue/jobs", "$share/other/plant/#", "plant/#")] == [True, False, False]
        assert not may_publish(ann, "plant/1/job")


def test_a_rule_of_vernemq_keeps_its_group(single, tmp_path):
    (tmp_path / "vmq.acl").write_text("topic read $share/g/a/#\n")
    client = single.restart(f"authorization: {{file: {tmp_path}/vmq.acl, acl_format: vernemq}}").join()
    assert [may_subscribe(client, each) for each in ("$share/g/a/1", "$share/g/b", "$share/h/a/1", "a/1")] == [True, False, False, False]


def test_a_role_of_mosquitto_keeps_its_groups(tmp_path):
    acls = [{"acltype": "subscribePattern", "topic": topic, "allow": allow, "priority": priority}
            for topic, allow, priority in (("$share/h/#", False, 1), ("$share/g/a/#", True, 0))]
    (tmp_path / "dynsec.json").write_text(json.dumps({"clients": [], "roles": [{"rolename": "worker", "acls": acls}]}))
    with start_node(tmp_path) as node:
        ctl(node, "users", "import", tmp_path / "dynsec.json")
        assert api(node, "/api/v1/roles/worker")["rules"] == [{"deny": ["subscribe", "share"], "topics": ["#"], "groups": ["h"]},
                                                              {"allow": ["subscribe", "share"], "topics": ["a/#"], "groups": ["g"]}]


def test_operators_see_the_jobs_that_wait(site):
    def gauge(name):
        return metrics.value(site.nodes[site.queue("shown")["owner"]], f"skeinmq_work_queue_{name}", queue="shown")
    site.publish("shown", range(5))
    queue = site.queue("shown")
    wait_until(lambda: gauge("messages") == 5 and gauge("oldest_age_seconds") > 0, DEADLINE, "the metrics have the jobs")
    assert gauge("bytes") == queue["queued_bytes"] > 0 and queue["queued_since"]
    assert ["$queue/shown", queue["owner"], "5"] in [line.split()[:3] for line in ctl(site.node(), "queues").stdout.splitlines()]
    jobs(site.worker("$queue/shown"), 5)
    wait_until(lambda: gauge("messages") == gauge("bytes") == gauge("oldest_age_seconds") == 0, DEADLINE, "the queue is empty")
