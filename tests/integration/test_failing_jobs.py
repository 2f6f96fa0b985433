"""Jobs that fail, with real processes. tests/unit/shard/groups has the single rules."""

import base64
import random
import re

import mqtt_wire as wire
import pytest
from admin_client import ask
from declared_queues import Site, path_of
from job_workers import DECLARATION, GROUP, TOPIC
from mqtt_client import DEADLINE, Client
from persistence import LASTING
from restarting_workers import RestartingWorkers
from support.broker import wait_until

pytestmark = pytest.mark.release


def take_dead_jobs(site, dead):
    """Moves the oldest dead letters into the set `dead`. Returns how many the queue had. After a kill, a job can be there twice."""
    status, answer = ask(site.node(), "/api/v1/queues/jobs/dead?limit=100")
    for letter in answer["messages"] if status == 200 else []:
        dead.add(int(base64.b64decode(letter["payload_base64"])))
        ask(site.node(), f"{path_of('jobs/dead')}/queue?id={letter['id']}", "DELETE")
    return answer.get("total")


@pytest.mark.parametrize("kind", ["single", "etcd"])
@pytest.mark.parametrize(("jobs", "kills"), [(2_000, 1), pytest.param(100_000, 20, marks=pytest.mark.long)])
def test_each_job_is_done_or_dead_and_no_sound_job_is_dead(tmp_path, kind, jobs, kills):
    chance, share, poison = random.Random(kills), jobs // kills, set(range(500, jobs, 1_000))
    with Site(tmp_path, kind) as site, RestartingWorkers(site.restart(DECLARATION), 4, poison) as workers:
        for first in range(0, jobs, share):
            workers.publish(range(first, first + share))
            workers.finish(set(range(first + share // 4)) - poison)
            workers.kill()
            site.kill(victim := chance.choice(site.names))
            site.start(victim).wait_whole()
        workers.finish(set(range(jobs)) - poison)
        dead = set()
        wait_until(lambda: take_dead_jobs(site, dead) == 0 and dead >= poison, 2 * DEADLINE, "the poison jobs are dead letters")
        assert dead == poison


def test_a_rolling_restart_fails_no_delivery(tmp_path):
    """The durable workers are connected to one node and owned by any, so some are relayed."""
    with Site(tmp_path, "etcd", {"cluster.move_wait_ms": 200}) as site:
        site.restart("queues: [{name: jobs, from: plant/+/job, max_deliveries: 1, window: 1}]").publish(TOPIC, range(8))
        for number in range(8):
            worker = Client(site.nodes["a"].address, 5).handshake(f"worker-{number}", props=LASTING if number else [])
            site.clients.callback(worker.close)
            worker.send(wire.subscribe(5, 1, [(GROUP, 1)]))
            assert {worker.receive().kind, worker.receive().kind} == {wire.SUBACK, wire.PUBLISH}
        site.stop("a")
        site.start("a").wait_whole()
        wait_until(lambda: site.queue("jobs")["queued_messages"] == 8, DEADLINE, "all jobs are back, so none is a dead letter")


@pytest.mark.parametrize(("setting", "window"), [("", 32), (", window: 2", 2)])
def test_the_window_binds_a_worker_of_mqtt_3(tmp_path, setting, window):
    with Site(tmp_path, "single") as site:
        site.restart("queues: [{name: jobs, from: plant/+/job" + setting + "}]")
        worker = site.worker(GROUP, version=4)
        site.publish(TOPIC, range(50))
        for _ in range(window):
            worker.expect(wire.PUBLISH)
        wait_until(lambda: site.queue("jobs")["queued_messages"] == 50 - window, DEADLINE, "the other jobs wait in the queue")
        worker.barrier()


def test_the_deadline_closes_a_hung_worker_and_the_dead_letter_says_so(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart("queues: [{name: jobs, from: plant/+/job, ack_deadline: 1s, max_deliveries: 1}]").publish(TOPIC, [7])
        worker = site.worker(GROUP)
        worker.expect(wire.PUBLISH)
        worker.expect(wire.DISCONNECT, reason=0x97)
        letters = wait_until(lambda: ask(site.node(), "/api/v1/queues/jobs/dead")[1].get("messages"), DEADLINE, "it is a dead letter")
        assert "ack_deadline" in letters[0]["reason"]


def test_full_dead_letters_refuse_publishers_and_the_log_names_them(tmp_path):
    with Site(tmp_path, "single") as site:
        site.restart("queues: [{name: jobs, from: job, max_messages: 2, when_full: refuse}]")
        worker, source = site.worker("$share/jobs/job"), site.join()
        for _ in range(2):
            source.publish("job", qos=1, ok=[0])
            worker.finish(wire.PUBACK, worker.receive().packet_id, 0x80)
        wait_until(lambda: re.search(r"queue.refusing .*\$queue/jobs/dead", site.log()), DEADLINE, "the log names the dead letters")
        source.publish("job", qos=1, ok=[0x97])
        assert site.log().count("queue.refusing") == 1
