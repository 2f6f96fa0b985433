"""Every scenario of skeinmq-bench, short, against the broker: nothing lost, nothing repeated, no protocol error.

$SKEINMQD and $SKEINMQ_BENCH name the two programs.
"""

import collections
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import churn  # noqa: E402
import outage  # noqa: E402
from nodes import Client, Fixed, stopping, wait_until  # noqa: E402
from setups import PASSWORD, Skein  # noqa: E402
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


class DevicesTest(unittest.TestCase):
    """The scenario `devices`. A test of its books causes one kind of loss in the live phase."""

    UNTIL_TOLD = ("--seconds", "100", "--stall-seconds", "5")

    def broker(self, **arguments):
        broker = Broker.start(shards=1, **arguments)
        self.addCleanup(broker.discard)
        return broker

    def start(self, port, *arguments, environment=None):
        command = [os.environ["SKEINMQ_BENCH"], "devices", "--port", str(port), "--devices", "20", "--json", "--progress-seconds", "0.1",
                   "--telemetry-interval", "0.2", "--command-interval", "0.2", *arguments]
        generator = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                                       env=os.environ | (environment or {})))
        self.addCleanup(generator.kill)
        return generator

    def wait_for(self, generator, pattern):
        self.assertTrue(any(re.search(pattern, line) for line in generator.stderr), pattern)

    def result(self, generator, code=0):
        out, errors = generator.communicate(timeout=120)
        self.assertEqual(generator.returncode, code, out + errors[-2000:])
        return json.loads(out)

    def failure(self, generator):
        generator.terminate()
        return self.result(generator, code=1)

    def test_generators_side_by_side_keep_their_own_books_and_clean_up(self):
        broker = self.broker()
        kinds = (["--storm-at", "0.5"], ["--storm-at", "0.5", "--transient", "--naming", "serial"],
                 ["--storm-at", "0.5", "--version", "3.1.1", "--naming", "id-last"], ["--offline", "--window", "2"])
        generators = [self.start(broker.port, "--generators", "4", "--generator-index", str(index), "--seconds", "1", "--clean-up", *kind)
                      for index, kind in enumerate(kinds)]
        results = [self.result(generator) for generator in generators]
        self.assertEqual([(each["enrolled"], each["reconnects"]) for each in results], [(5, 5), (5, 5), (5, 5), (5, 0)])
        self.assertEqual([results[index]["commands"]["arrived"] for index in (0, 2, 3)], [25] * 3)
        self.assertEqual(results[3]["telemetry"]["arrived"], 5)
        wait_until(lambda: value(broker, "skeinmq_sessions") + value(broker, "skeinmq_retained_messages") == 0, 60, "nothing is left")

    def test_a_run_that_is_stopped_while_devices_enrol_cleans_up(self):
        broker = self.broker()
        generator = self.start(broker.port, *self.UNTIL_TOLD, "--connect-rate", "0.5", "--clean-up")
        wait_until(lambda: value(broker, "skeinmq_retained_messages") > 0, 60, "a device has enrolled")
        self.assertEqual(self.failure(generator)["failures"], ["the run was stopped while the devices enrolled"])
        wait_until(lambda: value(broker, "skeinmq_sessions") + value(broker, "skeinmq_retained_messages") == 0, 60, "nothing is left")

    def test_tls_and_credentials(self):
        with Skein(os.environ["SKEINMQD"], nodes=1).start(["bench"]) as running:
            login = (running.tls_ports[0], "--tls", running.ca_file, "--username", "bench", "--seconds", "1")
            result = self.result(self.start(*login, environment={"SKEINMQ_BENCH_PASSWORD": PASSWORD}))
            self.assertEqual((result["telemetry"]["arrived"], result["problems"]), (100, {}))
            result = self.result(self.start(*login, "--password", "wrong", "--stall-seconds", "2"), code=1)
            self.assertIn("CONNACK 0x86", result["problems"])

    def test_the_books_catch_commands_that_a_full_queue_drops(self):
        broker = self.broker(settings={"limits.max_queued_messages": 2})
        result = self.result(self.start(broker.port, "--offline", "--seconds", "1", "--stall-seconds", "5"), code=1)
        self.assertEqual((result["commands"]["acknowledged"], result["commands"]["lost"]), (100, 60))

    def test_the_books_catch_telemetry_that_a_stranger_takes(self):
        broker = self.broker()
        generator = self.start(broker.port, *self.UNTIL_TOLD)
        self.wait_for(generator, "phase=live")
        stranger = Client(broker.address, 5).handshake("stranger")
        stranger.subscribe("$share/workers/fleet/telemetry/device-0/#", qos=1)
        stranger.take()
        stranger.drop()
        self.assertEqual(self.failure(generator)["telemetry"]["lost"], 1)

    def test_the_books_catch_a_lost_session(self):
        for kind in ([], ["--offline"]):
            with self.subTest(kind):
                broker = self.broker()
                generator = self.start(broker.port, *self.UNTIL_TOLD, *kind)
                self.wait_for(generator, "phase=live")
                Client(broker.address, 5).handshake("device-7").close()
                self.wait_for(generator, "phase=live" if kind else "reconnects=1")
                self.assertEqual(self.failure(generator)["sessions_lost"], 1)

    def test_the_books_catch_an_outdated_and_a_deleted_status(self):
        broker = self.broker()
        generator = self.start(broker.port, *self.UNTIL_TOLD)
        self.wait_for(generator, "phase=live")
        stranger = Client(broker.address, 5).handshake("stranger")
        (old,) = stranger.retained("fleet/device-3/status").values()
        stranger.unsubscribe(old.topic)
        generator.send_signal(signal.SIGUSR1)
        self.wait_for(generator, "online=20 reconnects=20")
        stranger.publish(old.topic, old.payload, qos=1, retain=True)
        stranger.publish("fleet/device-4/status", b"", qos=1, retain=True)
        stranger.close()
        self.assertIn("2 retained statuses are wrong or missing, for example of device-3, device-4", self.failure(generator)["failures"])

    def test_wrong_usage(self):
        port = self.broker().port
        for arguments, error in ((["--generator-index", "1"], "must be below --generators"), (["--generators", "21"], "at least one for"),
                                 (["--storm-at", "10"], "must be below --seconds"), (["--offline", "--transient"], "excludes"),
                                 (["--clients", "5"], "--clients is not for devices"), (["--seconds", "nan"], "not a number")):
            with self.subTest(arguments):
                generator = self.start(port, *arguments)
                self.assertIn(error, generator.communicate(timeout=60)[1])
                self.assertEqual(generator.returncode, 2)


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
                (("sizing.py", "devices", "--devices", "10", "--idle", "0"), "--idle: expected a number above 0")):
            with self.subTest(arguments):
                done = self.script(*arguments)
                self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
                self.assertIn(error, done.stderr)

    def test_tiny_fleets_lose_nothing_through_a_join_a_kill_and_a_rolling_restart(self):
        for fleet in ("connected", "offline"):
            with self.subTest(fleet):
                done = self.script("large_fleet.py", fleet, "--nodes", "2", "--devices", "100", "--generators", "2",
                                   "--hold-seconds", "0.5", "--telemetry-rate", "50", "--command-rate", "50")
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertRegex(done.stdout, r"commands: [1-9].* 0 lost")

    def test_churn_tells_a_leak_from_a_buffer_that_fills(self):
        self.assertTrue(churn.keeps_growing([20 + minute / 10 + minute % 5 for minute in range(90)], 2))
        self.assertFalse(churn.keeps_growing([20 + min(minute, 30) + minute % 5 for minute in range(90)], 2))

    def test_a_peer_that_does_not_start_is_reported_in_its_row(self):
        if not {0, 1} <= os.sched_getaffinity(0):
            return self.assertIn("cores 0 and 1 are needed", self.script(*self.FLEET).stderr)
        done = self.script(*self.FLEET, "--setup", "FlashMQ", "--flashmq", "/bin/false")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"1 node +[0-9]")
        self.assertRegex(done.stdout, r"FlashMQ +failed: /bin/false has ended at its start")

    def test_a_storm_is_counted_on_one_node_and_in_a_cluster(self):
        if not {0, 1} <= os.sched_getaffinity(0):
            self.skipTest("it needs the cores 0 and 1")
        done = self.script("storm.py", "--skeinmqd", os.environ["SKEINMQD"], "--mosquitto", "", "--loads", "visit", "--sessions", "clean",
                           "--nodes", "1", "2", "--rounds", "1")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"2 nodes +[1-9].* us of CPU.* gain")

    def test_the_roles_need_a_node_without_a_copy(self):
        done = self.script("roles.py", "--skeinmqd", os.environ["SKEINMQD"], "--nodes", "3")
        self.assertEqual(done.returncode, 2)
        self.assertIn("has to exceed --copies", done.stderr)

    def test_the_wide_benchmark_prints_a_ratio_for_each_case(self):
        cases = ["a job; streams", "access rules for users", "online/+; deleted", "replayed", "waiting callers", "offline clients"]
        done = self.script("wide.py", "--scale", "0.01", "--rounds", "1", *(f"--only={case}" for case in cases))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(len(re.findall(r"\| \d+\.\d \|$", done.stdout, re.MULTILINE)), 8, done.stdout)

    def test_a_broker_that_still_gets_faster_has_no_figure(self):
        import fleet
        costs = mock.Mock(side_effect=[fleet.Failure("cold"), 400, 200, 105, 100, 108, 101, 50])
        fleet.warm_until_steady(costs, 10)
        self.assertEqual(costs.call_count, 7)
        with mock.patch("time.monotonic", side_effect=range(0, 600, 10)), self.assertRaisesRegex(fleet.Failure, "not steady.* 220; 200$"):
            fleet.warm_until_steady(mock.Mock(side_effect=[280, 260, 240, 220, 200]), 1)
        with self.assertRaisesRegex(fleet.Failure, "broken"):
            fleet.warm_until_steady(mock.Mock(side_effect=fleet.Failure("broken")), 10)


if __name__ == "__main__":
    unittest.main()
