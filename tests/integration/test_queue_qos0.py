"""`queue_qos0` of sessions and connectors: docs/queues.md."""

import contextlib
import threading
import time

import mqtt_wire as wire
import pytest
from admin_document import api
from bridges import bridge, guest
from connector_traces import Steps, explained
from connectors import Cluster, Site, wait_for, write_config
from databases import Postgres, Schema
from mqtt_client import DEADLINE
from postgres_connector import INSERT, NUMBERS
from support import metrics
from support.broker import wait_until
from targets import Mosquitto

pytestmark = pytest.mark.asan

RULE = {"client_id": "app*", "queue_qos0": True}


def publish(client, numbers, width=1):
    """Returns when the node has read them."""
    client.send(*(wire.publish(5, "t/a", b"%*d" % (width, number)) for number in numbers))
    client.barrier()


def expect(client, numbers):
    for number in numbers:
        assert int(client.expect(wire.PUBLISH, qos=0).payload) == number


def leave(client, topic="t/#", qos=1):
    client.subscribe(topic, qos=qos)
    client.drop()


@contextlib.contextmanager
def readings(client):
    """Publishes 1,000 numbers a second. Yields the list of those that the node has read."""
    read, over = [], threading.Event()

    def run():
        due = time.monotonic()
        while not over.wait((due := due + 0.005) - time.monotonic()):
            publish(client, numbers := range(len(read), len(read) + 5))
            read.extend(numbers)
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield read
        assert thread.is_alive()
    finally:
        over.set()
        thread.join()


@pytest.fixture
def db():
    with Postgres() as server:
        schema = Schema(server)
        schema.ask(NUMBERS)
        yield schema


def assert_rows(db, numbers):
    wait_until(lambda: db.column("SELECT count(*) FROM numbers")[0] >= len(numbers) or time.sleep(0.2),
               DEADLINE + len(numbers) / 1000, "all are rows")
    assert db.column("SELECT value FROM numbers ORDER BY 1") == sorted(numbers)


@pytest.mark.parametrize("granted", [0, 1])
def test_an_offline_session_keeps_them_through_a_crash(tmp_path, granted):
    with Site(tmp_path, queue_rules=[RULE]) as site:
        leave(site.join("app"), qos=granted)
        assert "queue_qos0" in api(site.running, "/api/v1/explain", topic="t/a", qos=0)["receivers"][0]["why"]
        leave(site.join("other"), qos=granted)
        publish(source := site.guest(), range(1000))
        source.publish("t/a", b"x" * 20_000, qos=1)
        metrics.wait_value(site.running, "skeinmq_qos0_queued_total", 1001 - granted, DEADLINE)
        site.again("kill").guest()  # its CONNACK follows the loading of sessions
        rows = [api(site.running, f"/api/v1/clients/{name}") for name in ("app", "other")]
        assert [(row["queue_qos0"], row["queued_messages"]) for row in rows] == [(True, 1001), (False, granted)]
        expect(app := site.join("app"), range(1000))
        app.take(qos=granted, payload=b"x" * 20_000)
        publish(site.guest(), [7])
        expect(app, [7])
        assert metrics.value(site.running, "skeinmq_qos0_queued_total") == 0, "a client that keeps up costs no write"


@pytest.mark.parametrize(("topic", "config"), [
    ("t/#", {"queue_rules": [{**RULE, "upgrade_qos0": True}]}),
    ("$share/g/t/#", {"queues": [{"name": "g", "from": "t/#"}]}),
], ids=["session", "declared queue"])
def test_upgraded_ones_wait_for_their_puback(tmp_path, topic, config):
    with Site(tmp_path, **config) as site:
        leave(site.join("app"), topic)
        publish(site.guest(), range(1000))
        crashing = site.join("app")
        crashing.expect(wire.PUBLISH, qos=1)
        crashing.drop()
        client = site.join("app")
        assert sorted(int(client.take(qos=1).payload) for _ in range(1000)) == list(range(1000))


@pytest.mark.parametrize("limits", [{}, {"fanout_slice": 1}], ids=["at once", "in slices"])
def test_a_stop_during_a_burst_keeps_what_the_node_has_read(tmp_path, limits):
    """One of the sessions is on the publisher's shard, so it gets all that was read."""
    names = [f"app-{number}" for number in range(6)]
    with Site(tmp_path, queue_rules=[RULE], limits=limits) as site:
        for name in names:
            leave(site.join(name))
        source = site.guest()
        source.send(wire.publish(5, "t/a", b"1") * 20_000)
        wait_until(lambda: metrics.value(site.running, "skeinmq_qos0_queued_total") > 0, DEADLINE, "the node reads")
        site.again("stop").guest()
        counts = {api(site.running, f"/api/v1/clients/{name}")["queued_messages"] for name in names}
        assert len(counts) == 1 and 0 not in counts


def test_a_slow_client_gets_all_in_order_behind_a_missing_puback(tmp_path):
    with Site(tmp_path, queue_rules=[RULE], limits={"max_output_bytes": "16KiB", "max_inflight": 10}) as site:
        app, source = site.join("app"), site.guest()
        app.subscribe("t/#", qos=1)
        source.publish("t/a", qos=1)
        app.expect(wire.PUBLISH, qos=1)
        publish(source, range(3000), width=4000)
        expect(app, range(3000))
        assert metrics.value(site.running, "skeinmq_qos0_queued_total") > 10


@pytest.mark.parametrize("fields, first", [({}, 0), ({"when_full": "refuse"}, 0), ({"queue_drop": "oldest"}, 20)])
def test_a_full_queue_drops_and_warns(tmp_path, fields, first):
    with Site(tmp_path, queue_rules=[{**RULE, "max_queued_messages": 10, **fields}]) as site:
        leave(site.join("app"))
        publish(site.guest(), range(30))
        wait_until(lambda: api(site.running, "/api/v1/clients/app")["dropped_messages"] == 20, DEADLINE, "the drops are counted")
        wait_until(lambda: "queue.dropped client_id=app" in site.running.log(), DEADLINE, "it warns")
        expect(site.join("app"), range(first, first + 10))


def test_an_offline_member_keeps_them_for_its_group(tmp_path):
    with Site(tmp_path, queue_rules=[RULE]) as site:
        for name in ("app", "other-1", "other-2", "other-3"):
            leave(site.join(name), "$share/g/t/#")
        publish(site.guest(), range(500))
        metrics.wait_value(site.running, "skeinmq_qos0_queued_total", 500, DEADLINE)
        worker = site.guest()
        worker.subscribe("$share/g/t/#", qos=1)
        assert sorted(int(worker.take(qos=0).payload) for _ in range(500)) == list(range(500))


@pytest.mark.parametrize("qos", [0, 1])
def test_a_bridge_with_its_defaults_keeps_messages_over_a_restart(tmp_path, qos):
    with Mosquitto(tmp_path / "remote") as remote, Site(tmp_path, bridge(remote, "t/# out", name="h")) as site:
        site.wait(state="running")
        site.control("connectors", "pause", "h")
        far, device = guest(remote, "t/#"), site.guest()
        for number in range(50):
            device.publish("t/a", b"%d" % number, qos)
        site.wait(queued_messages=50)
        site.again("stop").control("connectors", "resume", "h")
        assert [int(far.take(qos=1).payload) for _ in range(50)] == list(range(50))


def test_a_bridge_gets_the_setting_by_a_reload(tmp_path):
    with Mosquitto(tmp_path / "remote") as remote, \
            Site(tmp_path, bridge(remote, "t/# out 0", name="h"), queue_rules=[{"queue_qos0": True}]) as site:
        assert not api(site.running, "/api/v1/clients/%24connector%2Fh")["queue_qos0"], "rules are for clients"
        site.reconfigure(bridge(remote, "t/# out 0", name="h", queue_qos0=True))
        site.wait(state="running", queue_qos0=True)
        far, steps = guest(remote, "t/#", qos=0), Steps(site, topic="t/#")
        explained(site, would="queue", why="it stays on disk until the target has it (queue_qos0)")
        publish(site.guest(), [7])
        expect(far, [7])
        steps.wait("t/a", "queued", "queue_qos0")
        site.control("connectors", "pause", "h")
        publish(site.guest(), range(5))
        site.again("stop").control("connectors", "resume", "h")
        expect(far, range(5))


@pytest.mark.parametrize("count", [200, pytest.param(300_000, marks=[pytest.mark.long, pytest.mark.timeout(1800)])])
def test_postgres_is_away_and_the_node_restarts(tmp_path, db, count):
    def send():
        with readings(site.guest()) as read:
            wait_until(lambda: len(read) >= count, DEADLINE + count / 500, "they are published")
        return read

    with Site(tmp_path, db.connector(INSERT)) as site:
        site.wait(state="running")
        db.server.end()
        numbers = send()
        site.again("stop")
        numbers += send()
        db.server.start()
        assert_rows(db, numbers)


@pytest.mark.slow
@pytest.mark.parametrize("with_session", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_the_queues_move_to_another_node_and_back(tmp_path, db, with_session):
    config = write_config(tmp_path, [db.connector(INSERT)], queue_rules=[RULE] if with_session else [])
    with contextlib.closing(Cluster(tmp_path, arguments=["--config", config])) as cluster:
        owner = wait_for(cluster.nodes["a"], "db", state="running")["node"]
        edge = min(set(cluster.nodes) - {owner})

        def is_at_owner(name):
            cluster.join(edge, name, lasting=True).drop()
            return api(cluster.nodes[edge], f"/api/v1/clients/{name}")["owner"] == owner

        names = filter(is_at_owner, (f"app-{number}" for number in range(100)))
        apps = {next(names): topic for topic in ("t/#", "$share/g/t/#") if with_session}
        for name, topic in apps.items():
            leave(cluster.join(edge, name, lasting=True), topic)
        with readings(cluster.join(edge)) as read:
            db.server.end()
            cluster.drain(owner)
            db.server.start()
            cluster.start(owner)
            wait_for(cluster.nodes[edge], "db", 4 * DEADLINE, node=owner)
        cluster.drain(edge)
        assert_rows(db, read)
        for name in apps:
            cluster.wait_active(owner)
            app = cluster.join(owner, name, lasting=True)
            assert sorted(int(app.take(qos=0).payload) for _ in read) == read
