"""A group's jobs through an upgrade from a release with declared queues. mixed_versions.sh runs it."""

import json
import subprocess

import mqtt_wire as wire
import pytest
from declared_queues import Site, jobs
from job_workers import DECLARATION, GROUP, publish_jobs
from older import NEEDS_FULL_STOP, OLDER_SKEINMQD
from persistence import LASTING
from restarting_workers import RestartingWorkers

KEYS = subprocess.run([OLDER_SKEINMQD, "--print-keys"], capture_output=True, text=True, check=True).stdout
CONFIGS = {"declared": DECLARATION, "undeclared": "{}", "ordered": DECLARATION + "shared_subscriptions: {strategy: hash_topic}"}

pytestmark = pytest.mark.only_if("`queues[].from`" in KEYS)


@pytest.fixture(params=CONFIGS)
def site(tmp_path, request):
    """Older nodes with a backlog of 3,000 jobs."""
    with Site(tmp_path, "etcd") as made:
        made.binary = OLDER_SKEINMQD
        made.restart(CONFIGS[request.param]).worker(GROUP, client_id="offline", props=LASTING).disconnect()
        publish_jobs(made.node().address, range(3_000), set())
        made.binary = None
        yield made


@pytest.mark.parametrize("kind", ["fixed", "etcd"])
def test_a_node_waits_unchanged_while_its_peers_run_below_cluster_version_5(tmp_path, kind):
    def files():
        return {path: path.read_bytes() for path in (tmp_path / "c").rglob("*") if path.is_file()}
    with Site(tmp_path, kind, {} if NEEDS_FULL_STOP else {"cluster.version": 4}) as site:
        site.binary = OLDER_SKEINMQD
        site.restart(DECLARATION)
        publish_jobs(site.node().address, range(100), set())
        site.stop("c")
        before, site.binary = files(), None
        site.start("c").nodes["c"].wait_log("cannot be upgraded node by node: a, b")
        assert files() == before and all(site.status(name)["cluster_version"] < 5 for name in "ab")
        site.kill("a", "b")
        site.start("a", "b").wait_whole().wait("it has risen", lambda status: status["cluster_version"] == 5)
        assert sorted(jobs(site.worker(GROUP), 100)) == list(range(100))


def test_a_backlog_that_was_stored_during_a_move_arrives_whole(site):
    hung = site.join("hung", props=[(wire.RECEIVE_MAXIMUM, 1), *LASTING])
    hung.send(wire.subscribe(5, 1, [(GROUP, 1)]))
    assert {hung.receive().kind, hung.receive().kind} == {wire.SUBACK, wire.PUBLISH}
    site.kill()
    with RestartingWorkers(site.start().wait_whole(), 2) as workers:
        workers.finish(range(3_000))


@pytest.mark.only_if(not NEEDS_FULL_STOP)
def test_a_rolling_upgrade_and_a_rollback_lose_no_job(site):
    with RestartingWorkers(site, 4, job_seconds=0.005) as workers:
        published = 3_000
        for name, binary in (("a", None), ("b", None), ("a", OLDER_SKEINMQD), ("c", None), ("a", None)):
            site.stop(name)
            site.start(name, binary=binary).wait_whole()
            workers.publish(range(published, published := published + 1_000))
        workers.finish(range(published))


@pytest.mark.only_if("`queues[].max_deliveries`" in KEYS and NEEDS_FULL_STOP)  # from 0.2.0 on, workers have no backlogs
def test_the_backlogs_of_an_ordered_queues_workers_arrive_whole_above_its_bound(tmp_path):
    queues = [{"name": "jobs", "from": "job/+", "max_messages": 300, "queue_drop": "oldest"}]
    with Site(tmp_path, "single") as site:
        site.binary = OLDER_SKEINMQD
        site.restart(json.dumps({"queues": queues, "shared_subscriptions": {"strategy": "hash_topic"}}))
        for number in range(4):
            site.worker("$share/jobs/job/+", client_id=f"w{number}", props=[(wire.RECEIVE_MAXIMUM, 1), *LASTING])
        source = site.join()
        for number in range(600):
            source.publish(f"job/{number % 60}", b"%d" % number, qos=1, ok=[0])
        site.binary = None
        site.kill()
        site.start().wait_log("queue.above_bound queue=jobs key=max_messages value=300 needed=600")
        site.publish("job/new", [600])
        assert jobs(site.worker("$share/jobs/job/+"), 601) == list(range(601))
