"""A cluster's backup has the messages that were moving between its nodes, although one node is asked late."""

import contextlib
import itertools
import threading
import time

import mqtt_wire as wire
import pytest
from admin_document import api
from etcd import EtcdCluster
from job_workers import DECLARATION, GROUP, TOPIC, Worker, publish_jobs
from link_proxy import LinkProxy
from mqtt_client import DEADLINE
from support.broker import free_port, wait_until

pytestmark = pytest.mark.release

NODES = ("a", "b", "c")
READERS = [f"reader-{number}" for number in range(6)]
CONFIG = DECLARATION + f"""connectors:
  - {{name: later, type: republish, from: [{TOPIC}], delay: 1s, select: "SELECT 'out' AS topic FROM messages", publish_to: [out]}}
"""


class ProxiedCluster(EtcdCluster, contextlib.AbstractContextManager):
    def __init__(self, folder):
        self.proxies = {}
        (folder / "broker.yaml").write_text(CONFIG)
        super().__init__(folder, NODES, arguments=["--config", str(folder / "broker.yaml")],
                         settings={"backup.directory": folder / "backups", "cluster.evict_after": 60, "cluster.lease_seconds": 60})

    def start(self, name):
        self.proxies[name] = LinkProxy(self.ports.setdefault(name, free_port()))
        super().start(name, **{"cluster.advertise": f"127.0.0.1:{self.proxies[name].port}"})

    def __exit__(self, *_):
        self.stop()
        for proxy in self.proxies.values():
            proxy.stop()

    def owner(self, client_id):
        return api(self.nodes["a"], "/api/v1/clients/" + client_id.replace("/", "%2F"))["owner"]

    def back_up(self, name, late, words, seconds, status=200):
        """The requests with these words reach the node `late` so many seconds later."""
        self.proxies[late].late = {words: seconds}
        leader = next(node for other, node in self.nodes.items() if other != late)
        answer = api(leader, "/api/v1/backup", "POST", {"name": name}, status=status)
        self.proxies[late].late = {}
        return answer


@contextlib.contextmanager
def repeating(step):
    over = threading.Event()

    def run():
        for turn in itertools.takewhile(lambda _: not over.wait(0.02), range(30_000)):
            step(turn)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
        assert thread.is_alive()
    finally:
        over.set()
        thread.join()


def back_up_under_load(cluster, count):
    """Returns, for each backup, the jobs that were acknowledged before it began and those that were done when it ended."""
    acknowledged, done, books = set(), set(), []

    def publish(turn):
        publish_jobs(cluster.nodes[NODES[turn % 3]].address, range(2 * turn, 2 * turn + 2), acknowledged)

    def work_and_die(turn):
        with Worker(cluster.nodes[NODES[turn % 3]].address, done, durable=turn % 2 == 0, jobs=1):
            time.sleep(0.1)

    sources = [cluster.owner("$connector/later"), cluster.owner("$queue/jobs"), *NODES]
    with repeating(publish), repeating(work_and_die):
        wait_until(lambda: done and api(cluster.nodes["a"], f"/api/v1/clients/{READERS[0]}")["queued_messages"], DEADLINE, "results arrive")
        for number in range(count):
            before = set(acknowledged)
            cluster.back_up(str(number), sources[number % len(sources)], b"/api/v1/backup", 0.5)
            books.append((before, set(done)))
    return books


def expect_numbers(client, numbers, who):
    missing = set(numbers)
    with contextlib.suppress(AssertionError):
        while missing:
            missing.discard(int(client.take().payload))
    assert not missing, f"{who} lacks {len(missing)} of {len(numbers)}"


@pytest.mark.parametrize("count", [2, pytest.param(20, marks=pytest.mark.long)])
def test_results_of_rules_and_moving_jobs_are_restored(tmp_path, count):
    with ProxiedCluster(tmp_path) as cluster:
        for reader in READERS:
            client = cluster.join("a", reader, lasting=True)
            client.subscribe("out", qos=1)
            client.disconnect()
        assert len({cluster.owner(reader) for reader in READERS}) > 1
        wait_until(lambda: api(cluster.nodes["a"], "/api/v1/connectors")["connectors"][0]["state"] == "running", DEADLINE, "the rule runs")
        books = back_up_under_load(cluster, count)
    for number, (acknowledged, done) in enumerate(books):
        with ProxiedCluster(tmp_path / "backups" / str(number)) as restored:
            worker = restored.join("b")
            worker.subscribe(GROUP, qos=1)
            expect_numbers(worker, acknowledged - done, f"backup {number}: the queue")
            for reader in READERS:
                expect_numbers(restored.join("a", reader, lasting=True), acknowledged, f"backup {number}: {reader}")


def test_a_node_that_misses_the_pause_fails_the_backup_and_nothing_stays_paused(tmp_path):
    with ProxiedCluster(tmp_path) as cluster:
        answer = cluster.back_up("first", "c", b'"pause"', 3, status=409)
        assert "did not answer in time: c" in answer["error"]
        assert not any(node["done"] for node in answer["nodes"])
        for name in NODES:
            assert cluster.join(name).publish("state", b"on every disk", qos=1, retain=True).kind == wire.PUBACK
        wait_until(lambda: not list(tmp_path.glob("backups/first/*")), DEADLINE, "no node keeps its copy")
