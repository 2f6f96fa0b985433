"""Other brokers for the benchmark of a fleet, on loopback, each with the settings that cost it the least CPU without dropping messages."""

import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time

from compare import MOSQUITTO_CONFIG, Failure
from nodes import Client, free_port, wait_until
from setups import DATA, Running

START_SECONDS = 300

FLASHMQ_CONFIG = """\
thread_count 1
allow_anonymous true
quiet true
max_qos_msg_pending_per_client 65535
max_qos_bytes_pending_per_client 67108864
client_max_write_buffer_size 67108864
listen {{
  protocol mqtt
  inet_protocol ip4
  inet4_bind_address 127.0.0.1
  port {port}
  tcp_nodelay true
}}
"""

# JetStream does not sync before PUBACK; `sync_interval: always` would make it, from 2.10 on.
NATS_CONFIG = """\
server_name: {name}
listen: 127.0.0.1:{own}
jetstream {{ store_dir: "{folder}" }}
mqtt {{ listen: 127.0.0.1:{port}, max_ack_pending: 1024 }}
"""
NATS_CLUSTER = "cluster {{ name: bench, listen: 127.0.0.1:{route}, routes: [{routes}] }}\n"

RABBITMQ_CONFIG = """\
listeners.tcp = none
distribution.listener.interface = 127.0.0.1
mqtt.listeners.tcp.1 = 127.0.0.1:{port}
mqtt.allow_anonymous = true
mqtt.durable_queue_type = quorum
mqtt.prefetch = 256
mqtt.tcp_listen_options.nodelay = true
mqtt.tcp_listen_options.backlog = 4096
collect_statistics_interval = 60000
log.console = true
log.console.level = error
log.file = false
cluster_formation.peer_discovery_backend = classic_config
"""
# One scheduler for the one core, and none that spins.
ERLANG_FLAGS = "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"

# Three nodes keep three copies. They do not sync before PUBACK; `fsyncWAL` in the inbox store's `walEngineConfig` would make them.
BIFROMQ_CONFIG = """\
clusterConfig: {{env: bench, host: 127.0.0.1, port: {own}, seedEndpoints: "127.0.0.1:{seed}"}}
rpcConfig: {{host: 127.0.0.1}}
apiServerConfig: {{enable: false}}
mqttServiceConfig:
  server:
    maxConnBandwidth: 1073741824
    tcpListener: {{host: 127.0.0.1, port: {port}}}
    wsListener: {{enable: false}}
"""
# The defaults throttle a connection and drop from its queue. MinSendPerSec is the least number of messages in flight to a subscriber.
# MsgPubPerSec cannot be higher. A cold node can be so slow that it would send messages twice.
BIFROMQ_LIMITS = {"MsgPubPerSec": 1000, "InBoundBandWidth": 2**30, "OutBoundBandWidth": 2**30, "SessionInboxSize": 65535,
                  "MinSendPerSec": 256, "ReceivingMaximum": 256, "ResendTimeoutSeconds": 600}
# By default each node takes most of the machine's memory, and a concurrent collector, which has no spare core here.
BIFROMQ_ENVIRONMENT = {"JVM_HEAP_OPTS": "-Xms1g -Xmx1g", "JVM_GC_OPTS": "-XX:+UseSerialGC",
                       "EXTRA_JVM_OPTS": " ".join(f"-D{name}={limit}" for name, limit in BIFROMQ_LIMITS.items())}


def serves(port):
    try:
        with contextlib.closing(Client(("127.0.0.1", port), 4)) as client:
            return client.handshake("probe") is not None
    except (OSError, AssertionError):
        return False


def descendants(pid):
    children = [int(child) for file in pathlib.Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]
    return [pid, *(each for child in children for each in descendants(child))]


class Processes(contextlib.ExitStack):
    """Those of one broker, with a folder. Each is killed at the end, with its children."""

    def __init__(self):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="skeinmq-peer-", dir=DATA)))
        self.started = []

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def launch(self, *command, **environment):
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder,
                                       env={**os.environ, **environment}, start_new_session=True)
        self.callback(self.kill, process)
        self.started.append(process)

    @staticmethod
    def kill(process):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def wait_serving(self, ports, is_formed):
        def ready():
            for process in self.started:
                if process.poll() is not None:
                    log = (self.folder / "log").read_text(errors="replace")[-500:]
                    raise Failure(f"{process.args[0]} has ended at its start with code {process.returncode}: {' '.join(log.split())}")
            return is_formed(self.folder) and all(map(serves, ports))
        try:
            wait_until(ready, START_SECONDS, "the broker serves")
        except AssertionError as error:
            raise Failure(str(error)) from None
        return Running(ports, [pid for process in self.started for pid in descendants(process.pid)], descendants(self.started[-1].pid))


@dataclasses.dataclass(frozen=True)
class Peer:
    program: str
    nodes: int = 1

    @contextlib.contextmanager
    def start(self, users=()):
        del users
        with Processes() as processes:
            ports = [free_port() for _ in range(self.nodes)]
            self.launch(processes, ports)
            yield processes.wait_serving(ports, self.is_formed)

    def launch(self, processes, ports):
        raise NotImplementedError

    def is_formed(self, folder):
        del folder
        return True


@dataclasses.dataclass(frozen=True)
class Mosquitto(Peer):
    nodelay: bool = False

    def launch(self, processes, ports):
        config = MOSQUITTO_CONFIG.format(port=ports[0], nodelay=str(self.nodelay).lower())
        processes.launch(self.program, "-c", processes.write("mosquitto.conf", config))


class FlashMq(Peer):
    def launch(self, processes, ports):
        processes.launch(self.program, "--config-file", processes.write("flashmq.conf", FLASHMQ_CONFIG.format(port=ports[0])))


class Nats(Peer):
    def launch(self, processes, ports):
        routes = [free_port() for _ in ports]
        for number, port in enumerate(ports):
            config = NATS_CONFIG.format(name=f"n{number}", own=free_port(), folder=processes.folder / f"n{number}", port=port)
            if len(ports) > 1:
                config += NATS_CLUSTER.format(route=routes[number], routes=", ".join(f"nats://127.0.0.1:{each}" for each in routes))
            processes.launch(self.program, "-c", processes.write(f"n{number}.conf", config))


class RabbitMq(Peer):
    """`program` is rabbitmq-server; Erlang's programs are beside it or on the PATH."""

    def launch(self, processes, ports):
        names = [f"n{number}@localhost" for number in range(len(ports))]
        members = "".join(f"cluster_formation.classic_config.nodes.{number + 1} = {name}\n" for number, name in enumerate(names))
        common = {"PATH": f"{pathlib.Path(self.program).parent}:{os.environ['PATH']}", "HOME": str(processes.folder),
                  "ERL_EPMD_ADDRESS": "127.0.0.1", "ERL_EPMD_PORT": str(free_port()),
                  "RABBITMQ_ENABLED_PLUGINS_FILE": processes.write("plugins", "[rabbitmq_mqtt].\n"),
                  "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": ERLANG_FLAGS}
        # Else the nodes make it at the same time, and one may read it while it is empty.
        pathlib.Path(processes.write(".erlang.cookie", os.urandom(16).hex())).chmod(0o400)
        processes.launch("epmd", **common)  # else the first node starts one that stays
        for name, port in zip(names, ports):
            processes.launch(self.program, **common, RABBITMQ_NODENAME=name, RABBITMQ_DIST_PORT=str(free_port()),
                             RABBITMQ_CONFIG_FILE=processes.write(f"{name}.conf", RABBITMQ_CONFIG.format(port=port) + members),
                             RABBITMQ_MNESIA_BASE=str(processes.folder / name), RABBITMQ_LOG_BASE=str(processes.folder / name))


class BifroMq(Peer):
    """`program` is bin/standalone.sh of Apache BifroMQ 4. It reads the configuration beside it, so each node gets a copy."""

    def launch(self, processes, ports):
        script = pathlib.Path(self.program).resolve()
        release = script.parent.parent
        if not (release / "conf/standalone.yml").exists():
            raise Failure(f"{self.program} is not bin/standalone.sh of an unpacked release")
        members = [free_port() for _ in ports]
        for number, port in enumerate(ports):
            home = processes.folder / f"n{number}"
            for folder in ("bin", "conf"):
                shutil.copytree(release / folder, home / folder, ignore=shutil.ignore_patterns("pid"))
            (home / "lib").symlink_to(release / "lib")
            (home / "plugins").mkdir()  # without the release's demonstration plugin, which opens a port and handles every event
            (home / "conf/standalone.yml").write_text(BIFROMQ_CONFIG.format(own=members[number], seed=members[0], port=port))
            processes.launch(str(home / "bin" / script.name), "start", "-fg", **BIFROMQ_ENVIRONMENT, DATA_DIR=str(home / "data"),
                             LOG_DIR=str(home / "logs"), JDK_JAVA_OPTIONS=f"-Djava.io.tmpdir={home}")

    def is_formed(self, folder):
        """The listeners open a minute before the stores of sessions and routes have a voter on each node."""
        def voters(store):
            log = "".join(file.read_text() for file in folder.glob(f"*/logs/basekv/{store}-*-balancer.log"))
            return [len(names.split(",")) for names in re.findall(r"result\[true\].* voters=\[(.*?)\]", log)]
        time.sleep(1)  # this process shares the nodes' core
        return all(self.nodes in voters(store) for store in ("inbox.store", "dist.worker"))
