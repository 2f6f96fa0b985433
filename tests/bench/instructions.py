#!/usr/bin/env python3
"""Instructions that one message costs a shard, as valgrind counts them: about the same on any machine, however busy it is.

    tests/bench/instructions.py build/release/cmd/skeinmqd/skeinmqd [OTHER/skeinmqd ...]

One client publishes to a topic that it has subscribed to, in batches of which it awaits all before the next. Counted is the thread
of the shard alone, between a first batch and the last. With several programs each is compared with the first: the cost of a
change. Needs valgrind (deploy/deps.sh install bench). To see what the compiler's hardening costs, build the other program with
-DSKEIN_HAS_fstack_protector_strong=0 -DSKEIN_HAS_fstack_clash_protection=0.

With --routes the broker has two shards, which share a route table, and offline devices with three filters each. The client is such a
device, and publishes to one of its own command topics.

valgrind sees nothing of the kernel. With --cpu the same is measured without it, as CPU time of the whole process, kernel included:
medians of ROUNDS rounds in which the programs take turns. That depends on the machine, and on what else it does.
"""

import argparse
import pathlib
import re
import signal
import socket
import statistics
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent / "conformance")]

import mqtt_wire as wire  # noqa: E402
from mqtt_client import Client  # noqa: E402
from support.broker import accepts, free_port, wait_until  # noqa: E402

PAYLOAD = b"x" * 64
MESSAGES = 5_000
DEVICES_A_GATEWAY = 300
ROUNDS = 7
SCENARIOS = [(qos, batch) for qos in (0, 1) for batch in (1, 50)]
PATIENCE = 900


class Running:
    """A broker that writes nothing to disk."""

    def __init__(self, program, routes, launcher=(), group=None):
        self.filter, self.topic = ("fleet/bench/cmd/#", "fleet/bench/cmd/go") if routes else ("bench/topic", "bench/topic")
        self.filter = "$share/jobs/" + self.filter if group else self.filter
        self.address = ("127.0.0.1", free_port())
        keys = subprocess.run([program, "--print-keys"], capture_output=True, text=True, check=True).stdout
        silent = ["--set", "sys.interval=0"] if "sys.interval" in keys else []
        window = ", window: 256" if "queues[].window" in keys else ""  # a batch is acknowledged as a whole
        self.config = tempfile.NamedTemporaryFile(buffering=0)
        self.config.write(f"queues: [{{name: jobs, from: {self.topic}{window}}}]".encode())
        queues = ["--config", self.config.name] if group == "declared" else []
        self.process = subprocess.Popen(
            [*launcher, program, "--shards", "2" if routes else "1", "--listen", f"tcp://127.0.0.1:{self.address[1]}",
             "--admin-listen", "", *silent, *queues], stderr=subprocess.DEVNULL)
        wait_until(lambda: accepts(self.address), PATIENCE, "it listens")
        for first in range(0, routes // 3, DEVICES_A_GATEWAY):
            self.add_devices(first)

    def add_devices(self, first):
        gateway = Client(self.address, 4).handshake(f"gateway-{first}", clean=False)
        gateway.send(wire.subscribe(4, 1, [(f"fleet/device-{number:08}/{leaf}", 1) for number in range(first, first + DEVICES_A_GATEWAY)
                                           for leaf in ("config", "firmware", "cmd/#")]))
        assert gateway.receive().kind == wire.SUBACK
        gateway.disconnect()

    def client(self, qos, batch):
        """Connected and subscribed; a first batch is over."""
        client = Client(self.address, 4).handshake("bench")
        client.subscribe(self.filter, qos=qos)
        talk(client, self.topic, qos, batch, batch)
        return client

    def cpu_micros(self):
        """CPU time of all threads so far, in the kernel too."""
        tasks = pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks) / 1_000

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(PATIENCE)


class Counted(Running):
    """The same under callgrind."""

    def __init__(self, program, routes, folder, group):
        self.folder = pathlib.Path(folder)
        super().__init__(program, routes, ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--instr-atstart=no",
                                           f"--callgrind-out-file={folder}/out", f"--log-file={folder}/log"], group)
        subprocess.run(["callgrind_control", "--instr=on", str(self.process.pid)], check=True, capture_output=True, timeout=PATIENCE)

    def dump(self):
        """What each thread has done since the last time; the busiest one's."""
        before = set(self.folder.glob("out*"))
        subprocess.run(["callgrind_control", "--dump", str(self.process.pid)], check=True, capture_output=True, timeout=PATIENCE)

        def totals():
            found = [re.search(r"^(?:summary|totals): (\d+)", file.read_text(), re.M) for file in set(self.folder.glob("out*")) - before]
            return [int(each.group(1)) for each in found if each]
        return max(wait_until(totals, PATIENCE, "a dump"))


def talk(client, topic, qos, batch, count):
    """Publishes, awaits the deliveries and all acknowledgements."""
    for _ in range(max(1, count // batch)):
        client.send(*[wire.publish(4, topic, PAYLOAD, qos, number + 1 if qos else 0) for number in range(batch)])
        deliveries, acknowledgements, answers = 0, 0, []
        while deliveries < batch or acknowledgements < (batch if qos else 0):
            got = client.receive()
            if got.kind == wire.PUBLISH:
                deliveries += 1
                if qos:
                    answers.append(wire.ack(4, wire.PUBACK, got.packet_id))
            else:
                acknowledgements += 1
        # In one piece, else it depends on the machine how many the broker reads at once.
        client.send(*answers, wire.pingreq())
        client.receive()


def measure(program, routes, group):
    """Instructions a message, by scenario."""
    costs = {}
    with tempfile.TemporaryDirectory() as folder:
        broker = Counted(program, routes, folder, group)
        try:
            for qos, batch in SCENARIOS:
                client = broker.client(qos, batch)
                broker.dump()
                talk(client, broker.topic, qos, batch, MESSAGES)
                costs[qos, batch] = broker.dump() / MESSAGES
                client.disconnect()
        finally:
            broker.stop()
    return costs


def measure_cpu(programs, routes, group):
    """For each program microseconds of CPU a message, by scenario."""
    brokers = [Running(program, routes, group=group) for program in programs]
    costs = [{} for _ in programs]
    try:
        for qos, batch in SCENARIOS:
            clients = [broker.client(qos, batch) for broker in brokers]
            found = [[] for _ in programs]
            for _ in range(ROUNDS):
                for broker, client, mine in zip(brokers, clients, found):
                    before = broker.cpu_micros()
                    talk(client, broker.topic, qos, batch, MESSAGES)
                    mine.append((broker.cpu_micros() - before) / MESSAGES)
            for cost, mine, client in zip(costs, found, clients):
                cost[qos, batch] = statistics.median(mine)
                client.disconnect()
    finally:
        for broker in brokers:
            broker.stop()
    return costs


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("program", nargs="+")
    parser.add_argument("--cpu", action="store_true", help="CPU time, kernel included, instead of instructions")
    parser.add_argument("--routes", type=int, default=0, help="of offline devices (%(default)s)")
    parser.add_argument("--group", choices=["shared", "declared"], help="the client is the member of such a group")
    arguments = parser.parse_args()
    socket.setdefaulttimeout(PATIENCE)
    terms = arguments.routes, arguments.group
    all_costs = measure_cpu(arguments.program, *terms) if arguments.cpu else [measure(program, *terms) for program in arguments.program]
    print("| | " + " | ".join(arguments.program) + " |\n|" + " --- |" * (len(arguments.program) + 1))
    for qos, batch in SCENARIOS:
        first = all_costs[0][qos, batch]
        unit = "{:,.2f} us" if arguments.cpu else "{:,.0f}"
        shown = [f"{unit.format(costs[qos, batch])} ({100 * (costs[qos, batch] / first - 1):+.2f} %)" for costs in all_costs]
        print(f"| QoS {qos}, {batch} at a time | " + " | ".join(shown) + " |")


if __name__ == "__main__":
    main()
