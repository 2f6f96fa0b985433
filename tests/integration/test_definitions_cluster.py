"""Definitions on three nodes: what status 200 promises, changes under faults, and nodes that disagree."""

import contextlib
import itertools
import json
import random
import subprocess

import pytest
import yaml
from admin_client import ask, ctl, ctl_path
from admin_document import api
from builtin_users import cluster_of, log_in
from connectors import Cluster, Collector, Numbers, judge
from declared_queues import Site
from definitions import DEFINITIONS, alarm, apply, each_kind, expect_each_kind, expect_jobs, listed, wait_for_catalog
from mqtt_client import DEADLINE
from support.broker import wait_until
from support.metrics import fetch
from tenants import Tenant, gets_nothing

pytestmark = [pytest.mark.asan, pytest.mark.tsan]


class Plant(Cluster):
    """Each node has a file of its own."""

    def start(self, name, **fields):
        if not (file := self.folder / f"{name}.yaml").exists():
            file.write_text("{}")
        self.arguments = ["--config", str(file)]
        super().start(name, **fields)


@pytest.fixture
def cluster(tmp_path):
    with contextlib.closing(Plant(tmp_path)) as made:
        wait_for_catalog(*made.nodes.values())
        yield made


def test_after_status_200_each_kind_acts_on_every_node(cluster):
    devices, backend = [cluster.join(name) for name in "abc"], cluster.join("b", "backend", lasting=True)
    for number, name in enumerate("abcabc"):
        apply(cluster.nodes[name], each_kind(f"hall{number}"))
        expect_each_kind(devices[::1 if number % 2 else -1], backend, f"hall{number}")
        expect_jobs(cluster.nodes["c"], f"hall{number}", 3)
    backend.subscribe("alarms/#", qos=1)
    for threshold in range(81, 91):
        apply(cluster.nodes["a"], {"connectors": [alarm(threshold, "hall0")]})
        for payload in (b'{"t":%d}' % threshold, b'{"t":%d}' % (threshold + 1)):
            devices[threshold % 3].publish("hall0/telemetry", payload, 1)
        backend.take(payload=payload)


def test_a_node_that_was_away_ends_nothing_and_revives_nothing(cluster):
    apply(cluster.nodes["a"], each_kind("old"))
    cluster.drain("c")
    apply(cluster.nodes["a"], each_kind("new"))
    for key in [key for key in listed(cluster.nodes["a"]) if key.endswith("old")]:
        api(cluster.nodes["a"], f"{DEFINITIONS}/{key}", "DELETE")
    cluster.join("a").publish("new/jobs", b"weld", 1)
    cluster.start("c")
    cluster.wait_balanced()
    for name in "ab":  # so that c has had all partitions that it can get
        cluster.drain(name)
        cluster.start(name)
        cluster.wait_balanced()
    assert all(key.endswith("new") for key in listed(cluster.nodes["c"]))
    assert [each["name"] for each in api(cluster.nodes["c"], "/api/v1/queues")["queues"]] == ["jobs-new"]
    expect_each_kind([cluster.join("c")], cluster.join("a", "backend", lasting=True), "new")
    expect_jobs(cluster.nodes["a"], "new", 2)


def insist(cluster, path, method, body=None):
    """As a tool repeats a change whose outcome it does not know."""
    nodes = itertools.cycle(list(cluster.nodes.values()))
    wanted = (200, 202, 404) if method == "DELETE" else (200, 202)
    wait_until(lambda: ask(next(nodes), path, method, body and json.dumps(body))[0] in wanted, 4 * DEADLINE, f"{method} {path}")


@pytest.mark.parametrize(("changes", "kills"), [(20, 2), pytest.param(200, 20, marks=pytest.mark.long)])
def test_changes_and_kills_lose_no_message_and_nothing_deleted_returns(cluster, changes, kills):
    def copy(number):
        return {"type": "republish", "from": ["in/#"], "publish_to": ["out/#"], "select": f"SELECT 'out/' || level(2) AS topic -- {number}"}
    chance, extras, away = random.Random(changes), set(), None
    insist(cluster, f"{DEFINITIONS}/connectors/copy", "PUT", copy(0))
    with Collector(cluster.addresses, "out") as collector, Numbers(cluster.addresses, "in") as numbers:
        for number in range(changes):
            if number % (changes // kills) == 0:
                cluster.kill(away := chance.choice("abc"))
            elif number % (changes // kills) == 5:
                cluster.start(away)
                cluster.wait_balanced()
            if number % 2:
                insist(cluster, f"{DEFINITIONS}/connectors/copy", "PUT", copy(number))
            elif extras and chance.random() < 0.5:
                insist(cluster, f"{DEFINITIONS}/queues/{extras.pop()}?force=true", "DELETE")
            else:
                extras.add(f"q{number}")
                insist(cluster, f"{DEFINITIONS}/queues/q{number}", "PUT", {"from": f"jobs/{number}"})
        judge(lambda: collector.got, numbers.finish(), duplicates=2000 * kills)
    for node in cluster.nodes.values():
        wait_until(lambda node=node: {each["name"] for each in api(node, "/api/v1/queues")["queues"]} == extras, DEADLINE, "the queues")
        assert {each["name"] for each in listed(node).values() if each["state"] != "deleting"} == {"copy", *extras}


def test_a_change_names_the_nodes_that_lack_its_target(cluster):
    (cluster.folder / "a.yaml").write_text(yaml.safe_dump({"targets": [{"name": "crm", "type": "http", "url": "http://127.0.0.1:1/"}]}))
    api(cluster.nodes["a"], "/api/v1/config/reload", "POST")
    answer = apply(cluster.nodes["a"], {"connectors": [{"name": "hook", "target": "crm", "from": ["orders/#"]}]}, 202)
    assert answer["pending"] == ["connectors/hook"]
    assert sorted(text.split(":")[0] for text in answer["warnings"]) == ["connectors/hook on b", "connectors/hook on c"]


def test_nodes_that_disagree_say_so(cluster):
    def write(thresholds):
        for name, threshold in zip("abc", thresholds, strict=True):
            (cluster.folder / f"{name}.yaml").write_text(yaml.safe_dump({"connectors": [alarm(threshold)]}))

    def said(*words):
        done = ctl(*words, "--server", cluster.nodes["a"].admin_url(), "--json")
        return json.loads(done).get("differing_settings", [])

    def digests():
        return {line for node in cluster.nodes.values() for line in fetch(node).splitlines() if 'key="connectors"' in line}
    write((90, 80, 90))
    assert said("reload") == said("cluster", "status") == [{"key": "connectors[hot-plant]", "nodes": [["a", "c"], ["b"]]}]
    for command in (["cluster", "status"], ["reload"]):
        done = subprocess.run([ctl_path(), *command, "--server", cluster.nodes["b"].admin_url()],
                              capture_output=True, text=True, check=True)
        assert "connectors[hot-plant] differs between (a, c) and (b)" in done.stdout + done.stderr
    assert len(digests()) == 2
    write((90, 90, 90))
    assert said("reload") == said("cluster", "status") == [] and len(digests()) == 1


def test_the_order_of_entries_counts_only_where_the_first_match_decides(cluster):
    lists = {"queue_rules": [{"client_id": "a*", "when_full": "refuse"}, {"when_full": "drop"}],
             "queues": [{"name": "one", "from": "1"}, {"name": "two", "from": "2"}]}
    for name, step in zip("abc", (1, -1, 1), strict=True):
        (cluster.folder / f"{name}.yaml").write_text(yaml.safe_dump({key: entries[::step] for key, entries in lists.items()}))
    answer = json.loads(ctl("reload", "--server", cluster.nodes["a"].admin_url(), "--json"))
    assert answer.get("differing_settings") == [{"key": "queue_rules", "nodes": [["a", "c"], ["b"]]}]


def test_definitions_change_under_a_tenants_connected_clients(tmp_path):
    def document(threshold, jobs):
        select = f"SELECT 'tenants/' || level(2) || '/alarm' AS topic FROM messages WHERE as_number('t') > {threshold}"
        rule = {"name": "hot", "type": "republish", "from": ["tenants/+/up"], "select": select, "publish_to": ["tenants/+/alarm"]}
        return {"connectors": [rule], "queues": [{"name": "tenant.jobs", "from": f"tenants/acme/{jobs}"}]}

    with cluster_of("etcd", tmp_path) as users:
        node = users.nodes["a"]
        wait_for_catalog(*users.nodes.values())
        acme, globex = Tenant(node, "acme", users.devices["b"]), Tenant(node, "globex", users.devices["c"])
        device, worker = (log_in(*acme.login, name, lasting=True) for name in ("device", "worker"))
        stranger = log_in(*globex.login, "worker", lasting=True)
        apply(node, document(80, "old"))
        device.publish("old", b"before", 1)
        stranger.subscribe("#", "$share/jobs/old", qos=1)
        worker.subscribe("$share/jobs/old", "alarm", qos=1)
        worker.take(topic="old", payload=b"before")
        apply(node, document(90, "new"), force=True)
        device.publish("new", b"after", 1)
        worker.take(topic="new", payload=b"after")
        for payload in (b'{"t":85}', b'{"t":95}'):
            device.publish("up", payload, 1)
        worker.take(topic="alarm", payload=payload)
        gets_nothing(stranger)
        token = api(node, "/api/v1/tenants/acme/tokens", "POST", {}, status=201)["token"]
        assert [ask(node, f"{DEFINITIONS}/queues/tenant.jobs", method, token=token)[0] for method in ("GET", "DELETE")] == [403, 403]


def test_a_backlog_on_an_offline_node_is_not_taken_for_empty(tmp_path):
    names = [f"jobs{number}" for number in range(12)]
    with Site(tmp_path, "fixed") as site:
        wait_for_catalog(*site.restart("{}").nodes.values())
        apply(site.node(), {"queues": [{"name": name, "from": "jobs"} for name in names]})
        site.publish("jobs", [1])
        site.kill("b")
        site.wait("b is offline", lambda status: status["offline"] > 0)
        statuses = {ask(site.node(), f"{DEFINITIONS}/queues/{name}", "DELETE")[0] for name in names}
        assert statuses == {409, 503}
