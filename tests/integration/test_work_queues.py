"""A group's jobs with real processes, while workers stop, hang or die and nodes are killed. tests/sim has many more faults."""

import contextlib
import random
import time

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import may_subscribe
from declared_queues import Site, path_of
from deployment import unpack
from job_workers import CONNECTION_LOST, DECLARATION, GROUP, TOPIC, WINDOW, Worker, publish_jobs
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from support.metrics import value

pytestmark = pytest.mark.release


def longest_pause_until_none(owed):
    """Returns the longest time in which none of the owed jobs was done."""
    longest = 0
    while before := len(owed()):
        began = time.monotonic()
        wait_until(lambda before=before: len(owed()) < before, DEADLINE, f"one of {before} jobs is done")
        longest = max(longest, time.monotonic() - began)
    return longest


@pytest.mark.parametrize("kind", ["single", "etcd"])
@pytest.mark.parametrize(("jobs", "kills"), [(1_500, 1), pytest.param(100_000, 20, marks=pytest.mark.long)])
def test_every_job_is_done_and_none_waits_beside_an_idle_worker(tmp_path, kind, jobs, kills):
    chance, share = random.Random(kills), jobs // kills
    confirmed, done, workers, pauses = set(), set(), [], []

    def hire(stack, **terms):
        workers.append(stack.enter_context(Worker(site.node().address, done, durable=chance.random() < 0.5, **terms)))

    def is_published(numbers):
        with contextlib.suppress(*CONNECTION_LOST):
            publish_jobs(site.node().address, sorted(numbers - confirmed), confirmed)
        return numbers <= confirmed

    def churn(stack, numbers):
        for _ in range(chance.randrange(5) if kills > 1 else 4):
            hire(stack, jobs=chance.randrange(share // 8), fate=chance.choice(("stop", "hang", "die")), job_seconds=0.001)
        wait_until(lambda: is_published(set(numbers)), 2 * DEADLINE, "the jobs are acknowledged")

    with Site(tmp_path, kind) as site:
        site.restart(DECLARATION)
        for first in range(0, jobs, share):
            with contextlib.ExitStack() as stack:
                churn(stack, range(first, first + share // 2))
                site.kill(victim := chance.choice(site.names))
                site.wait("the failover", lambda status, victim=victim: not any(
                    each["partitions"] for each in status["members"] if each["node"] == victim))
                site.start(victim).wait_whole()
                churn(stack, range(first + share // 2, first + share))
                with contextlib.ExitStack() as idle:
                    site.wait_whole()
                    hire(idle)
                    pauses.append(longest_pause_until_none(lambda: confirmed.difference(done, *(each.window for each in workers))))
        with contextlib.ExitStack() as stack:
            hire(stack)
            pauses.append(longest_pause_until_none(lambda: confirmed - done))
    assert done == set(range(jobs))
    print(f"longest pause beside an idle worker: {max(pauses):.2f} s")


@pytest.mark.asan
def test_operators_see_why_a_member_gets_no_job(tmp_path):
    done = set()
    with Site(tmp_path, "single") as site:
        node = site.restart("{}").node()

        def reasons():
            return " ".join(row["why"] for row in api(node, "/api/v1/explain", topic=TOPIC, qos=1)["receivers"])

        with Worker(node.address, done, durable=True, jobs=0) as hung:
            assert hung.subscribed.wait(DEADLINE)
            look = site.worker(GROUP, qos=0)
            site.wait_log("group.member_skipped")
            publish_jobs(node.address, range(100), set())
            wait_until(lambda: "the member lags" in reasons(), DEADLINE, "explain names the lagging member")
            assert "subscribe with QoS 1" in reasons()
            with Worker(node.address, done, durable=False):
                wait_until(lambda: len(done) == 100 - WINDOW, DEADLINE, "the idle worker has all but the hung one's window")
                wait_until(lambda: "keeps the job on disk" in reasons(), DEADLINE, "explain names the copy")
            assert value(node, "skeinmq_group_jobs_reclaimed_total") >= 100 - WINDOW
            look.barrier()


def test_a_worker_that_joins_during_a_move_gets_the_job_that_was_too_large_for_the_others(tmp_path):
    done = set()
    with Site(tmp_path, "single") as site:
        site.restart(DECLARATION).join().publish(TOPIC, b"%500d" % 0, qos=1)
        site.publish(TOPIC, range(1, 30))
        small = site.worker(GROUP, props=[(wire.RECEIVE_MAXIMUM, 1), (wire.MAXIMUM_PACKET_SIZE, 200)])
        small.expect(wire.PUBLISH, payload=b"1")
        wait_until(lambda: api(site.node(), path_of("jobs") + "/queue")["messages"], DEADLINE, "the large job is back in the queue")
        with Worker(site.node().address, done, durable=False):
            wait_until(lambda: done == set(range(30)) - {1}, DEADLINE, "all other jobs are done")


def test_a_workers_own_bound_costs_a_declared_queue_no_job(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart(DECLARATION + "queue_rules: [{client_id: worker, max_queued_messages: 2}]")
        worker = site.worker(GROUP, client_id="worker", props=[(wire.RECEIVE_MAXIMUM, 1)])
        publish_jobs(site.node().address, range(30), set())
        assert sorted(int(worker.take().payload) for _ in range(30)) == list(range(30))


@pytest.mark.parametrize("kind", ["single", "etcd"])
def test_a_declared_queue_keeps_qos0_beside_a_hung_worker_and_a_watcher(tmp_path, kind):
    with Site(tmp_path, kind) as site:
        site.restart("queues: [{name: jobs, from: plant/+/job, upgrade_qos0: false}]")
        site.publish(TOPIC, range(10), qos=0)
        wait_until(lambda: site.queue("jobs")["queued_messages"] == 10, DEADLINE, "the messages are queued")
        look, hung = site.worker(GROUP, qos=0), site.worker(GROUP, props=[(wire.RECEIVE_MAXIMUM, 1)])
        assert [int(hung.take().payload) for _ in range(10)] == list(range(10))
        site.publish(TOPIC, [10])
        hung.expect(wire.PUBLISH)
        site.publish(TOPIC, range(11, 20), qos=0)
        idle = site.worker(GROUP)
        assert sorted(int(idle.take().payload) for _ in range(9)) == list(range(11, 20))
        look.barrier()


def test_jobs_follow_a_changed_filter_and_a_purge_drops_them(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart(DECLARATION).publish(TOPIC, [1])
        api(site.node(), path_of("jobs") + "/session", "DELETE")
        site.publish(TOPIC, [2])
        site.restart(DECLARATION.replace("+/job", "#"))
        assert site.worker("$queue/jobs").take().payload == b"2"


def hung_worker(site, client_id="hung", window=1):
    return site.worker(GROUP, client_id=client_id, props=[(wire.RECEIVE_MAXIMUM, window), *LASTING])


def finish(site, numbers):
    done = set()
    with Worker(site.node().address, done, durable=False):
        wait_until(lambda: done == set(numbers), DEADLINE, "all jobs are done")


def test_an_offline_worker_with_a_full_queue_holds_up_no_ordered_move(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart(DECLARATION + "shared_subscriptions: {strategy: hash_topic}\nqueue_rules: [{client_id: hung, max_queued_messages: 5}]")
        site.publish(TOPIC, range(40))
        hung = hung_worker(site)
        hung.expect(wire.PUBLISH)
        hung.drop()
        finish(site, range(40))


def test_a_refusing_queue_loses_no_job_with_its_worker_at_the_nodes_quota(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart("queues: [{name: jobs, from: plant/+/job, max_bytes: 256KiB, when_full: refuse}]\n"
                     "shared_subscriptions: {strategy: hash_topic}\nlimits: {max_total_queued_bytes: 1MiB, when_node_full: drop}")
        hung, source = hung_worker(site), site.join()
        accepted = [number for number in range(300) if source.publish(TOPIC, b"%10000d" % number, qos=1, ok=[0, 0x97]).reason == 0]
        hung.close()
        finish(site, accepted)


def test_jobs_that_no_worker_has_taken_are_counted_and_purged(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart(DECLARATION).publish(TOPIC, range(30))
        hung = hung_worker(site)
        wait_until(lambda: site.queue("jobs")["queued_messages"] == 29, DEADLINE, "all but the window are counted")
        api(site.node(), path_of("jobs") + "/session", "DELETE")
        hung.close()
        wait_until(lambda: site.queue("jobs")["queued_messages"] == 1, DEADLINE, "the offline worker's job is back")
        finish(site, range(1))


def test_a_misspelt_queue_and_a_lost_qos2_job_are_reported(tmp_path):
    with Site(tmp_path, "single") as site:
        worker = site.restart(DECLARATION).worker(GROUP, qos=2)
        site.publish(TOPIC, [1], qos=2)
        worker.expect(wire.PUBLISH)
        worker.drop()
        wait_until(lambda: value(site.node(), "skeinmq_group_dead_letters_total") == 1, DEADLINE, "it is counted")
        assert not may_subscribe(site.join("typo"), "$queue/job")
        site.wait_log("queue.unknown")


def test_the_stored_form_opens(tmp_path):
    """See tests/compat/README.md."""
    site, facts = unpack("work-queues", tmp_path)
    (config := tmp_path / "skeinmq.yaml").write_text(DECLARATION)
    site.arguments, done = ["--config", str(config)], set()
    with site, Worker(site.start().wait_whole().nodes["a"].address, done, durable=False):
        wait_until(lambda: done == set(range(facts["jobs"])), DEADLINE, "all jobs are done")
