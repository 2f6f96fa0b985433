"""A queue is announced before it is full, and one command removes the sessions that were forgotten."""

import json
import shlex
import subprocess

import pytest
from admin_client import ask, ctl_path
from hostile import MIB
from mqtt_client import DEADLINE
from queue_load import Publisher
from queue_sites import Site, small, small_site  # noqa: F401  (fixtures)
from support import metrics
from support.broker import free_port, wait_until

pytestmark = pytest.mark.release


def run(site, line, code=0):
    done = subprocess.run([ctl_path(), "--server", site.nodes[0].admin_url(), *shlex.split(line)], capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def filling(site):
    return {each["client_id"]: each for node in site.api("overview")["nodes"] for each in node["filling_queues"]}


def times_left(site):
    samples = [sample for node in site.nodes for sample in metrics.Scrape(node).samples]
    return {(labels["kind"], labels["name"]): value for metric, labels, value in samples if metric == "skeinmq_queue_time_left_seconds"}


def feed(publisher, count, until, what):
    def step():
        publisher.send(count)
        publisher.settle()
        return until()
    wait_until(step, 4 * DEADLINE, what)


def test_a_forgotten_session_is_announced_then_refuses_and_its_remedy_works(small, name):  # noqa: F811
    old = f"-{name}'s back end"
    small.reload(f"queue_rules: [{{client_id: {json.dumps(old)}, when_full: refuse}}]\n")
    small.away(5, old, f"{name}/#")
    publisher = Publisher(small.join(5), f"{name}/t")
    feed(publisher, 20, lambda: filling(small).get(old, {}).get("seconds_left"), "the queue has a time left")
    queue = filling(small)[old]
    assert (queue["kind"], queue["limit"], queue["refusing"]) == ("session", "limits.max_total_queued_bytes", False)
    assert queue["offline_since"] and queue["room"] > queue["queued_bytes"] and not publisher.refused
    assert 0 < times_left(small)["session", old] < float("inf")
    assert "will be full in" in run(small, "clients problems --kind queue_filling")

    feed(publisher, 500, lambda: publisher.refused and filling(small)[old]["refusing"], "the queue refuses")
    assert times_left(small) == {("session", old): 0}
    assert old in {event["client_id"] for event in small.api("events?kind=queue.refusing")["events"]}
    (client,) = small.api("problems?kind=queue_full")["clients"]
    assert run(small, client["problems"][-1]["text"].split("run: skeinmqctl ")[1]) == "session deleted\n"
    sensor = small.join(5)
    wait_until(lambda: sensor.publish(f"{name}/t", b"", qos=1, ok=(0x00, 0x10, 0x97)).reason != 0x97, DEADLINE, "its topic flows again")
    assert not filling(small)


def test_one_command_deletes_the_offline_sessions_of_all_nodes(small, name):  # noqa: F811
    for index in range(20):
        small.away(4 + index % 2, f"{name}-{index}", name)
    small.away(5, f"other-{name}", name)
    small.join(5).publish(name, b"m", qos=1)
    delete = f"clients delete --prefix {name} --offline-for"
    wait_until(lambda: run(small, f"{delete} 1s --dry-run") == "20 sessions with 20 queued messages would be deleted\n", DEADLINE,
               "all have been offline for a second")
    assert len(json.loads(run(small, f"clients list --prefix {name} --offline-for 1s --json"))["clients"]) == 20
    assert run(small, f"{delete} 30d") == "0 sessions with 0 queued messages deleted\n" and "sessions.deleted" not in small.log()
    small.join(5, f"{name}-7", durable=True)
    assert run(small, f"{delete} 1s") == "19 sessions with 19 queued messages deleted\n"
    assert {each["client_id"] for each in small.api(f"clients?search={name}")["clients"]} == {f"{name}-7", f"other-{name}"}
    audited = [line for line in small.log().splitlines() if "sessions.deleted" in line and f"offline_for_seconds=1 prefix={name} " in line]
    assert sum(int(line.split(" sessions=")[1].split()[0]) for line in audited) == 19


@pytest.fixture
def defined(start_broker, tmp_path):
    """A node with a definition of each kind. Nothing listens where the connector writes to."""
    settings = {"limits.max_connector_queued_bytes": MIB, "tenants.list": [{"name": "acme", "max_queued_bytes": MIB}],
                "queues": [{"name": "jobs", "from": "in", "max_messages": 3_000}, {"name": "tenant.print", "from": "tenants/acme/job"}],
                "streams": [{"name": "history", "from": ["in"], "max_bytes": "1MiB"}],
                "connectors": [{"name": "crm", "type": "http", "url": f"http://127.0.0.1:{free_port()}/", "from": ["in"]}]}
    config = tmp_path / "skeinmq.yaml"
    config.write_text(json.dumps(settings))
    site = Site([start_broker(arguments=["--config", str(config)])], config)
    wait_until(lambda: ask(site.nodes[0], "/api/v1/clients/$connector%2Fcrm")[1].get("subscriptions"), DEADLINE, "the connector runs")
    yield site
    site.clear()


def test_a_connector_and_a_declared_queue_are_announced_and_never_deleted(defined):
    defined.away(5, "old", "elsewhere")
    publisher = Publisher(defined.join(5), "in")
    feed(publisher, 5, lambda: sum(0 < left < float("inf") for left in times_left(defined).values()) == 2, "both have a time left")
    assert times_left(defined).keys() == {("work_queue", "jobs"), ("connector", "crm")}
    for queue in filling(defined).values():
        assert queue["name"] in run(defined, queue["text"].split("run: skeinmqctl ")[1])
    run(defined, "connectors pause crm")
    assert run(defined, "clients delete --offline-for 1s --tenant acme") == "0 sessions with 0 queued messages deleted\n"
    assert run(defined, "clients delete --offline-for 1s --prefix $") == "0 sessions with 0 queued messages deleted\n"
    assert run(defined, "clients delete --offline-for 1s") == "1 session with 0 queued messages deleted\n"


def test_a_shared_queue_is_announced_at_a_tenants_quota(defined):
    defined.away(5, "backend", "tenants/+/up")
    printer = defined.join(5)
    for _ in range(200):  # twice the quota, which does not bound the tenant's own declared queue
        printer.publish("tenants/acme/job", bytes(10_000), qos=1)
    publisher = Publisher(defined.join(5), "tenants/acme/up")
    feed(publisher, 5, lambda: filling(defined).get("backend", {}).get("seconds_left"), "the queue has a time left")
    (queue,) = filling(defined).values()
    assert queue["limit"] == "the tenant's max_queued_bytes" and queue["room"] > queue["queued_bytes"]
    feed(publisher, 200, lambda: filling(defined)["backend"]["refusing"], "the queue refuses the tenant")
    (event, *_) = defined.api("events?kind=queue.refusing")["events"]
    assert event["reason"] == "the tenant's max_queued_bytes: the publishers of tenant acme are refused"


def test_a_mistake_deletes_nothing(start_broker):
    site = Site([start_broker()], None)
    site.away(5, "old", "t")
    wait_until(lambda: site.api("clients?offline_for_seconds=1")["clients"], DEADLINE, "it has been offline for a second")
    for line in ("", "--prefix o", "--offline-for 0", "--offline-for ''", "old --offline-for 1s", "old --dry-run", "old --user x"):
        run(site, f"clients delete {line}", code=2)
    for query in ("", "prefix=o", "offline_for_seconds=0", *(f"offline_for_seconds=1&{more}" for more in (
            "prefix=", "username=", "search=", "address=", "listener=x", "dry_run=maybe"))):
        assert ask(site.nodes[0], f"/api/v1/sessions?{query}", method="DELETE")[0] == 400, query
    assert site.api("clients/old")["subscriptions"] == 1
