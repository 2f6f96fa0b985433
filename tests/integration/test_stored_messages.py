"""Every list of stored messages is whole: its 5,000th entry is found, a large payload is read, and one dead letter is replayed."""

import base64
import json
import os
import subprocess

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import ctl
from connectors import wait_for
from declared_queues import Site
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import program, wait_until
from tenants import burst

pytestmark = pytest.mark.release

MANY = 5_000
LARGE = bytes(range(256)) * 400
CONFIG = json.dumps({
    "queues": [{"name": name, "from": f"{name}/#"} for name in ("waits", "runs", "fails", "ordered")],
    "shared_subscriptions": {"groups": ["ordered=hash_topic"]},
    "connectors": [{"name": "alarms", "type": "republish", "from": ["fleet/+"], "publish_to": ["alarms"],
                    "select": "SELECT 'alarms' AS topic FROM messages WHERE as_number('temperature') > 80"}]})


@pytest.fixture(scope="module", params=["single", "etcd"])
def site(request, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("stored"), request.param) as started:
        yield started.restart(CONFIG)


def fill(site, root, count=MANY, retain=False):
    """A noisy device publishes all messages but the last, which is large."""
    noisy = site.join(f"noisy-{root}")
    for first in range(0, count - 1, 50):
        numbers = range(first, min(first + 50, count - 1))
        assert max(burst(noisy, [(f"{root}/{number if retain else 'noisy'}", b"{%d" % number) for number in numbers], retain)) < 0x80
    assert burst(site.join(f"quiet-{root}"), [(f"{root}/quiet", LARGE)], retain)[0] < 0x80


def rows_of(site, path, **query):
    """Asks the nodes in turn for the pages."""
    rows = []
    while True:
        page = api(site.node(), path, **query)
        rows += page["messages"]
        if page["next"] is None:
            return rows
        query["cursor"] = page["next"]


def payloads_of(rows):
    return [base64.b64decode(row["payload_base64"]) for row in rows]


def output_of(site, *words):
    """The command's output as bytes."""
    path = os.environ.get("SKEINMQCTL") or program().replace("skeinmqd", "skeinmqctl")
    return subprocess.run([path, *words, "--server", site.node().admin_url()], stdout=subprocess.PIPE, check=True, timeout=DEADLINE).stdout


def check_list(site, path, command, root, count=MANY):
    """Returns the large message's row."""
    rows = rows_of(site, path, limit=100)
    assert sorted(payloads_of(rows)) == sorted([b"{%d" % number for number in range(count - 1)] + [LARGE[:1024]])
    (row,) = rows_of(site, path, filter=f"{root}/quiet", whole=True)
    assert payloads_of([row]) == [LARGE]
    assert len(ctl(site.node(), *command, "--all").stdout.splitlines()) == count + 2
    assert output_of(site, *command, "--filter", "+/quiet", "--payload") == f"{root}/quiet ".encode() + LARGE + b"\n"
    first = ctl(site.node(), *command, "--limit", "1")
    second = ctl(site.node(), *command, "--limit", "1", first.stderr.split()[-1], "--json")
    # A longer page of jobs is sorted by time, which may differ from the order of the pages.
    head = api(site.node(), path, limit=1)
    behind = api(site.node(), path, limit=1, cursor=head["next"])["messages"]
    assert len(behind) == 1 and payloads_of(behind) != payloads_of(head["messages"])
    assert payloads_of(json.loads(second.stdout)["messages"]) == payloads_of(behind)
    return row


def test_the_queue_of_a_client(site):
    site.worker("own/#", client_id="away", clean=False, props=LASTING).disconnect()
    fill(site, "own")
    row = check_list(site, "/api/v1/clients/away/queue", ["queue", "away"], "own")
    assert output_of(site, "queue", "away", "--id", row["id"], "--payload") == LARGE
    assert [each["id"] for each in rows_of(site, "/api/v1/clients/away/queue", publisher="quiet-own")] == [row["id"]]
    assert not ctl(site.node(), "queue", "away", "--client", "quiet-own").stderr


def test_a_will_is_found_by_its_client(site):
    site.worker("gone/#", client_id="mourner", clean=False, props=LASTING).disconnect()
    names = [f"mortal-{number}" for number in range(4)]
    for name in names:
        site.join(name, will=wire.will(f"gone/{name}", b"offline", qos=1)).drop()
    path = "/api/v1/clients/mourner/queue"
    wait_until(lambda: len(rows_of(site, path)) == len(names), DEADLINE, "all wills are queued")
    assert [each["topic"] for name in names for each in rows_of(site, path, publisher=name)] == [f"gone/{name}" for name in names]


def test_every_node_gives_the_largest_payload_whole(site):
    payload = os.urandom((16 << 20) - 100)
    site.worker("largest", client_id="camera", clean=False, props=LASTING).disconnect()
    site.join().publish("largest", payload, qos=1)
    for node in site.nodes.values():
        assert payloads_of(api(node, "/api/v1/clients/camera/queue", whole=True)["messages"]) == [payload]


def test_a_queue_in_memory(site):
    site.worker("memory/#", client_id="transient", props=[(wire.RECEIVE_MAXIMUM, 5)])
    fill(site, "memory", 250)
    check_list(site, "/api/v1/clients/transient/queue", ["queue", "transient"], "memory", 250)


def test_waiting_jobs(site):
    fill(site, "waits")
    row = check_list(site, "/api/v1/queues/waits/waiting", ["queues", "waiting", "waits"], "waits")
    assert [each["id"] for each in rows_of(site, "/api/v1/queues/waits/waiting", publisher="quiet-waits")] == [row["id"]]


def test_running_jobs_of_workers_on_all_nodes(site):
    for _ in range(3):
        site.worker("$share/runs/runs/#", props=[(wire.RECEIVE_MAXIMUM, 100)])
    fill(site, "runs", 290)
    wait_until(lambda: api(site.node(), "/api/v1/queues/runs")["running"] == 290, DEADLINE, "all jobs run")
    check_list(site, "/api/v1/queues/runs/running", ["queues", "running", "runs"], "runs", 290)


def test_an_ordered_job_that_waits_for_room_in_its_workers_window(site):
    worker = site.worker("beside/#", client_id="narrow", props=[(wire.RECEIVE_MAXIMUM, 1)])
    site.publish("beside/1", [1])
    worker.expect(wire.PUBLISH)
    worker.subscribe("$share/ordered/ordered/#", qos=1)
    site.publish("ordered/1", range(3))
    wait_until(lambda: api(site.node(), "/api/v1/queues/ordered")["waiting"] == 2, DEADLINE, "the queue has lent a job")
    wait_until(lambda: api(site.node(), "/api/v1/queues/ordered")["assigned"] == 1, DEADLINE, "the job counts as assigned")
    rows = rows_of(site, "/api/v1/queues/ordered/waiting")
    assert sorted(zip(payloads_of(rows), [row["worker"] for row in rows], strict=True)) == [(b"0", "narrow"), (b"1", None), (b"2", None)]


def test_one_dead_letter_of_a_queue_is_replayed_or_dropped(site):
    fill(site, "fails")
    worker = site.worker("$share/fails/fails/#")
    for _ in range(MANY):
        worker.send(wire.ack(5, wire.PUBACK, worker.expect(wire.PUBLISH).packet_id, 0x80))
    path = "/api/v1/queues/fails/dead"
    wait_until(lambda: api(site.node(), path)["total"] == MANY, DEADLINE, "all jobs are dead letters")
    row = check_list(site, path, ["queues", "dead", "fails"], "fails")
    assert [each["id"] for each in rows_of(site, path, publisher="quiet-fails")] == [row["id"]]
    assert ctl(site.node(), "queues", "replay", "fails", row["id"]).stdout == "replaying 1 dead letter\n"
    worker.acknowledge(worker.expect(wire.PUBLISH, payload=LARGE))
    second = api(site.node(), path)["messages"][1]["id"]
    assert api(site.node(), path, "DELETE", id=second) == {"dead_letters": 1}
    for gone, status in ((row["id"], 409), (second, 409), ("", 400)):
        api(site.node(), path + "/replay", "POST", id=gone, status=status)
        api(site.node(), path, "DELETE", id=gone, status=status)
    assert api(site.node(), path)["total"] == MANY - 2


def test_one_dead_letter_of_a_rule_is_replayed_or_dropped(site):
    wait_for(site.node(), "alarms", state="running")
    fill(site, "fleet")
    wait_for(site.node(), "alarms", dead_letters=MANY)
    path = "/api/v1/connectors/alarms/dead"
    last = check_list(site, path, ["rules", "dead", "alarms"], "fleet")
    assert rows_of(site, path, publisher="quiet-fleet", whole=True) == [last]
    # The connector holds the first letters, and the later ones wait in the broker.
    held, also_held = api(site.node(), path, limit=2)["messages"]
    ctl(site.node(), "rules", "pause", "alarms")
    assert ctl(site.node(), "rules", "replay", "alarms", last["letter_id"]).stdout == "replaying 1\n"
    assert api(site.node(), path + "/replay", "POST", id=held["id"]) == {"dead_letters": 1}
    assert api(site.node(), path, "DELETE", id=also_held["letter_id"]) == {"dead_letters": 1}
    for gone, status in ((last["letter_id"], 409), (held["id"], 409), (also_held["letter_id"], 409), ("", 400)):
        api(site.node(), path + "/replay", "POST", id=gone, status=status)
        api(site.node(), path, "DELETE", id=gone, status=status)
    assert api(site.node(), path)["total"] == MANY - 3
    assert payloads_of(rows_of(site, "/api/v1/connectors/alarms/queue", whole=True)) == [LARGE, b"{0"]
    ctl(site.node(), "rules", "resume", "alarms")
    wait_for(site.node(), "alarms", dead_letters=MANY - 1, queued_messages=0)


def test_retained_messages(site):
    fill(site, "state", retain=True)
    for node in site.nodes.values():
        wait_until(lambda node=node: ctl(node, "retained", "list", "state/#", "--all").stdout.count("\n") == MANY + 1, DEADLINE,
                   "the node has them all")
    assert payloads_of(rows_of(site, "/api/v1/retained", filter="state/quiet", whole=True)) == [LARGE]
    assert [each["topic"] for each in rows_of(site, "/api/v1/retained", filter="state/#", publisher="quiet-state")] == ["state/quiet"]
    assert output_of(site, "retained", "show", "state/quiet") == LARGE
    shown = output_of(site, "retained", "show", "state/+")
    assert shown.count(b"state/") == MANY and b"state/4998 {4998\n" in shown and LARGE in shown
    assert ctl(site.node(), "retained", "delete", "state/#").stdout == f"{MANY} removed\n"
