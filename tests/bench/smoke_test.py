"""Every scenario of skeinmq-bench, short, against the broker: nothing lost, nothing repeated, no protocol error.

$SKEINMQD and $SKEINMQ_BENCH name the two programs.
"""

import collections
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import outage  # noqa: E402
from nodes import Client, Fixed, stopping, wait_until  # noqa: E402
from setups import Skein  # noqa: E402
from support.broker import Broker  # noqa: E402
from support.metrics import value  # noqa: E402

SCENARIOS = {
    "pairs": ["--clients", "10", "--count", "2000"],
    "fanin": ["--clients", "10", "--count", "2000"],
    "fanin, to a group": ["--clients", "10", "--group", "3", "--count", "2000"],
    "fanout": ["--clients", "20", "--count", "200"],
    "fanout, many times": ["--publishers", "4", "--clients", "5", "--count", "200"],
    "pub": ["--clients", "5", "--count", "1000"],
}


class SmokeTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.broker = Broker.start(shards=1)
        cls.addClassCleanup(cls.broker.stop)

    def bench(self, *arguments, targets=None):
        command = [os.environ["SKEINMQ_BENCH"], *arguments, "--json", "--warmup", "0",
                   *(targets or ["--host", self.broker.host, "--port", str(self.broker.port)])]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, f"{' '.join(command)}\n{done.stdout}{done.stderr}\n{self.broker.log()}")
        return json.loads(done.stdout)

    def test_traffic(self):
        for name, arguments in SCENARIOS.items():
            for version in ("3.1.1", "5"):
                for qos in range(3):
                    with self.subTest(name=name, version=version, qos=qos):
                        result = self.bench(name.split(",")[0], *arguments, "--version", version, "--qos", str(qos))
                        self.assertGreaterEqual(result["acknowledged"], int(arguments[-1]))

    def test_fixed_rate(self):
        result = self.bench("pairs", "--clients", "4", "--rate", "1000", "--count", "500")
        self.assertEqual(result["delivered"], 500)

    def test_a_message_is_sent_when_it_is_due_not_an_interval_later(self):
        result = self.bench("pairs", "--clients", "1", "--rate", "0.001", "--count", "1")
        self.assertEqual(result["delivered"], 1)

    def test_a_late_subscriber_gets_one_window_for_each_delay(self):
        for qos in "12":
            with self.subTest(qos=qos), Broker.start(shards=1, settings={"limits.max_inflight": 2}) as broker:
                result = self.bench("pairs", "--clients", "1", "--count", "10", "--qos", qos, "--durable", "--ack-delay-ms", "100",
                                    targets=["--port", str(broker.port)])
                self.assertEqual(result["delivered"], 10)
                self.assertGreaterEqual(result["seconds"], 0.5)

    def test_large_payload(self):
        result = self.bench("pairs", "--clients", "2", "--size", "262144", "--count", "40", "--qos", "1")
        self.assertEqual(result["delivered"], 40)

    def test_all_nodes_of_a_cluster_get_clients(self):
        with stopping(Fixed(["a", "b"])) as cluster:
            def accepted():
                return [value(node, "skeinmq_packets_total", direction="in", packet="CONNECT") for node in cluster.nodes.values()]

            before = accepted()
            result = self.bench("pairs", "--clients", "8", "--count", "2000", "--qos", "1", targets=cluster.targets())
            self.assertEqual(result["delivered"], 2000)
            self.assertGreater(result["broker"]["cpu_seconds"], 0)
            self.assertEqual([now - then for now, then in zip(accepted(), before)], [8, 8])

    def test_durable_subscribers_leave_their_sessions(self):
        for version in ("3.1.1", "5"):
            with self.subTest(version=version), Broker.start(shards=1) as broker:
                targets = ["--port", str(broker.port)]
                self.bench("pairs", "--clients", "3", "--count", "30", "--qos", "1", "--version", version, "--topic", "t", "--durable",
                           targets=targets)
                wait_until(lambda: value(broker, "skeinmq_connections") == 0, 60, "the clients have left")
                self.bench("pub", "--clients", "3", "--count", "30", "--qos", "1", "--topic", "t", targets=targets)
                wait_until(lambda: value(broker, "skeinmq_queued_messages") >= 30, 60, "their sessions keep the messages")

    def test_at_the_same_pace_all_publishers_send_as_many(self):
        with stopping(Fixed(["a", "b"])) as cluster:
            watcher = Client(cluster.nodes["a"].address, 4).handshake("watcher")
            watcher.subscribe("t/+")
            self.bench("pairs", "--clients", "4", "--window", "2", "--count", "800", "--topic", "t", "--same-pace",
                       targets=cluster.targets())
            sent = collections.Counter(watcher.take().topic for _ in range(800))
            watcher.close()
            self.assertEqual(list(sent.values()), [200] * 4)

    def test_a_backlog_is_stored_and_then_fetched(self):
        before = value(self.broker, "skeinmq_records_written_total")
        result = self.bench("backlog", "--clients", "4", "--count", "1001", "--qos", "1")
        self.assertEqual((result["acknowledged"], result["delivered"]), (1001, 1001))
        self.assertGreater(value(self.broker, "skeinmq_records_written_total") - before, 1001)

    def test_devices_with_tls_and_passwords_leave_their_sessions(self):
        with Skein(os.environ["SKEINMQD"], nodes=1).start([f"dc{number}" for number in range(20)]) as running:
            devices = ["connect", "--clients", "20", "--durable", "--subscribe", "--leave"]
            self.assertEqual(self.bench(*devices, "--id", "d", targets=running.targets(tls=True))["connections"], 20)
            self.assertEqual(running.total("skeinmq_subscriptions"), 20)
            with self.assertRaisesRegex(AssertionError, "CONNACK with code"):
                self.bench(*devices, "--id", "stranger", targets=running.targets(tls=True))
            with self.assertRaisesRegex(AssertionError, "--tls-groups P-999: expected names"):
                self.bench(*devices, "--id", "d", "--tls-groups", "P-999", targets=running.targets(tls=True))

    def test_an_outage_shows_as_a_gap_and_loses_nothing(self):
        with Skein(os.environ["SKEINMQD"], nodes=3).start() as running:
            self.assertGreater(outage.longest_gap(running, signal.SIGSTOP), outage.PATIENCE)

    def test_idle_connections(self):
        result = self.bench("connect", "--clients", "200", "--keep-alive", "1", "--seconds", "2")
        self.assertEqual(result["connections"], 200)
        self.assertGreaterEqual(result["pings_answered"], 200)


class ScriptsTest(unittest.TestCase):
    """A run takes up to hours, so wrong arguments end it before it begins, and another broker's failure does not end it."""

    FLEET = ("fleet.py", "--rounds", "1", "--seconds", "0.2", "--load", "dense, QoS 0", "--setup", "1 node")

    def script(self, name, *arguments):
        return subprocess.run([sys.executable, pathlib.Path(__file__).with_name(name), *arguments],
                              capture_output=True, text=True, timeout=120)

    def test_wrong_arguments_are_refused_at_once(self):
        for arguments, error in (
                ((*self.FLEET, "--rounds", "0"), "--rounds: expected a whole number above 0, not '0'"),
                ((*self.FLEET, "--seconds", "nan"), "--seconds: expected a number above 0, not 'nan'"),
                ((*self.FLEET, "--json", "/no/such/a.json"), "--json: cannot write /no/such/a.json"),
                ((*self.FLEET, "--json", tempfile.gettempdir()), "--json: cannot write"),
                ((*self.FLEET, "--svg", os.devnull), "--svg: none of these loads is run on three nodes"),
                ((*self.FLEET, "--load", "killed"), "--load: no chosen setup runs 'killed'"),
                ((*self.FLEET, "--setup", "3 nodes"), "--setup: '3 nodes' runs none of the chosen loads"),
                ((*self.FLEET, "--setup", "3 nodes", "--load", "70 %"), "takes its rate from 'telemetry, saturated'"),
                ((*self.FLEET, "--setup", "4 nodes"), "--setup: there is no '4 nodes'"),
                ((*self.FLEET, "--load", "thin"), "--load: no name contains 'thin'"),
                (("sizing.py", "devices", "--devices", "5"), "--devices: at least 10"),
                (("sizing.py", "devices", "--devices", "10", "--idle", "0"), "--idle: expected a number above 0"),
                (("sizing.py", "devices", "--devices", "10", "--svg", os.devnull), "--svg: only churn draws"),
                (("sizing.py", "churn", "--minutes", "-1"), "--minutes: expected a number above 0"),
                (("sizing.py", "churn", "--minutes", "0.01", "--svg", "/no/such/a.svg"), "--svg: cannot write /no/such/a.svg")):
            with self.subTest(arguments):
                done = self.script(*arguments)
                self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
                self.assertIn(error, done.stderr)

    def test_a_peer_that_does_not_start_is_reported_in_its_row(self):
        if not {0, 1} <= os.sched_getaffinity(0):
            return self.assertIn("cores 0 and 1 are needed", self.script(*self.FLEET).stderr)
        done = self.script(*self.FLEET, "--setup", "FlashMQ", "--flashmq", "/bin/false")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"1 node +[0-9]")
        self.assertRegex(done.stdout, r"FlashMQ +failed: /bin/false has ended at its start")


if __name__ == "__main__":
    unittest.main()
