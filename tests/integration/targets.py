"""What connectors send to: Debian's mosquitto, a Kafka broker, a web server, HAProxy. Each is a context that ends with it."""

import ctypes
import http.server
import json
import os
import pathlib
import shutil
import signal
import subprocess
import threading
import types

import confluent_kafka
import confluent_kafka.admin
from mqtt_client import DEADLINE
from support.broker import accepts, free_port, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]


class Server:
    """A program with a port and a folder, which both stay when it is started again."""

    def __init__(self, folder):
        self.folder, self.port, self.command, self.process = pathlib.Path(folder), free_port(), None, None
        self.folder.mkdir(parents=True, exist_ok=True)
        self.address = ("127.0.0.1", self.port)

    def start(self):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, cwd=self.folder)
        wait_until(lambda: self.process.poll() is not None or accepts(self.address), 3 * DEADLINE, f"{self.command[0]} listens")
        assert self.process.poll() is None, (self.folder / "log").read_text()[-3000:]
        return self

    def end(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait(DEADLINE)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.end()


def system_program(name):
    return shutil.which(name, path=f"/usr/sbin:{os.environ['PATH']}")


class Mosquitto(Server):
    """It writes its sessions to disk at SIGTERM; what it has at SIGKILL is lost."""

    def __init__(self, folder, more="allow_anonymous true\n"):
        super().__init__(folder)
        self.command = [system_program("mosquitto"), "-c", "mosquitto.conf"]
        self.url = f"mqtt://127.0.0.1:{self.port}"
        self.configure(more)

    def configure(self, more):
        (self.folder / "mosquitto.conf").write_text(
            f"user root\npersistence true\nmax_queued_messages 0\nset_tcp_nodelay true\nlistener {self.port} 127.0.0.1\n{more}")


class HaProxy(Server):
    """Before the web server at that port, or with none: it answers 200 itself. `pem`: certificate and key, for TLS."""

    def __init__(self, folder, backend=None, pem=None):
        super().__init__(folder)
        answer = f"server one 127.0.0.1:{backend}" if backend else "option http-buffer-request\n http-request return status 200"
        (self.folder / "haproxy.cfg").write_text(
            "global\n maxconn 200\n nbthread 1\n tune.bufsize 131072\n"
            "defaults\n mode http\n timeout connect 5s\n timeout client 60s\n timeout server 60s\n"
            f"listen hooks\n bind 127.0.0.1:{self.port} {f'ssl crt {pem}' if pem else ''}\n {answer}\n")
        self.command = [system_program("haproxy"), "-db", "-f", "haproxy.cfg"]
        self.url = f"{'https' if pem else 'http'}://127.0.0.1:{self.port}/hook"


class WebServer(http.server.ThreadingHTTPServer):
    """Keeps all requests. `answer(request)` gives the status, and may set `request.answer_headers` and `answer_body`."""
    request_queue_size = 128

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

        def do_POST(self):
            body = self.rfile.read(size := int(self.headers["Content-Length"]))
            if len(body) < size:
                return
            request = types.SimpleNamespace(headers=self.headers, path=self.path, body=body, answer_headers={}, answer_body=b"")
            request.status = self.server.answer(request)
            self.server.requests.append(request)
            self.send_response(request.status)
            for header in {"Content-Length": str(len(request.answer_body)), **request.answer_headers}.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(request.answer_body)

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.requests, self.answer, self.url = [], lambda request: 200, f"http://127.0.0.1:{self.server_port}/hook"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_):
        pass  # clients go away in these tests

    def taken(self):
        return [message for request in list(self.requests) if request.status == 200 for message in json.loads(request.body)]

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def write_partially(request, refused, most=None):
    """Answers as InfluxDB 3's /api/v3/write_lp. It names the first `most` lines that contain `refused`; the rest is `request.stored`."""
    lines = [line for line in request.body.splitlines() if line]
    request.stored = [line for line in lines if refused not in line]
    errors = [{"error_message": f"invalid column type in {line.split()[0].decode()}", "line_number": number,
               "original_line": line[:20].decode()} for number, line in enumerate(lines, 1) if refused in line]
    if errors:
        request.answer_body = json.dumps({"error": "partial write of line protocol occurred", "data": errors[:most]}).encode()
    return 400 if errors or not lines else 204


def write_to_influxdb_3(request, refused):
    """At /write and /api/v2/write, InfluxDB 3 Core stores all lines or none."""
    status = write_partially(request, refused)
    if "/api/v3/write_lp" in request.path or not request.answer_body:
        return status
    first = json.loads(request.answer_body)["data"][0]
    answer = {"error": "line protocol parsing error", "data": first}
    if "/api/v2/write" in request.path:
        answer = {"code": "invalid", "message": f"write buffer error: line protocol parse failed: {first['error_message']}"}
    request.stored, request.answer_body = [], json.dumps(answer).encode()
    return status


def has_scram_for_kafka_4():
    """Whether the system's librdkafka, which the broker is linked to, is 2.6.1 or newer."""
    return ctypes.CDLL("librdkafka.so.1").rd_kafka_version() >= 0x02060100


class Kafka(Server):
    """One broker that is its own controller. At `sasl` the user mq logs in with the password secret.
    `pem`: a file with a certificate and its key; with it `sasl_tls` is the same with TLS."""

    def __init__(self, folder, pem=None):
        super().__init__(folder)
        jars = ROOT / "build" / "kafka"
        assert (jars / "pom.xml").exists(), "run tests/integration/kafka/setup.sh first"
        self.brokers, self.sasl, controller = (f"127.0.0.1:{port}" for port in (self.port, free_port(), free_port()))
        self.sasl_tls = f"localhost:{free_port()}"
        settings = {
            "process.roles": "broker,controller", "node.id": 1, "log.dirs": self.folder / "data",
            "controller.quorum.voters": f"1@{controller}", "controller.listener.names": "CONTROLLER",
            "listeners": f"PLAINTEXT://{self.brokers},SASL://{self.sasl},CONTROLLER://{controller}" + f",TLS://{self.sasl_tls}" * bool(pem),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,TLS:SASL_SSL,CONTROLLER:PLAINTEXT",
            **({"ssl.keystore.type": "PEM", "ssl.keystore.location": pem} if pem else {}),
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
            **{f"listener.name.{listener}.{mechanism}.sasl.jaas.config": f"org.apache.kafka.common.security.{module};"
               for listener in ("sasl", "tls") for mechanism, module in (
                   ("plain", 'plain.PlainLoginModule required user_mq="secret"'), ("scram-sha-512", "scram.ScramLoginModule required"))},
            "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1, "group.initial.rebalance.delay.ms": 0,
            "auto.create.topics.enable": "false", "log.cleaner.dedupe.buffer.size": 4_000_000}
        (self.folder / "server.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        java = ["java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp", f"{jars}/*"]
        subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "c2tlaW5tcS1rYWZrYS0wMQ", "-c", "server.properties",
                        "--add-scram", "SCRAM-SHA-512=[name=mq,password=secret]"],
                       cwd=self.folder, check=True, capture_output=True)
        self.command = [*java, "kafka.Kafka", "server.properties"]
        self.client = {"bootstrap.servers": self.brokers, "log_level": 0}

    def create(self, topic, **config):
        admin = confluent_kafka.admin.AdminClient(self.client)
        admin.create_topics([confluent_kafka.admin.NewTopic(topic, 3, 1, config=config)], operation_timeout=DEADLINE)[topic].result()

    def grow(self, topic, partitions):
        admin = confluent_kafka.admin.AdminClient(self.client)
        admin.create_partitions([confluent_kafka.admin.NewPartitions(topic, partitions)], operation_timeout=DEADLINE)[topic].result()
        wait_until(lambda: len(admin.list_topics(topic).topics[topic].partitions) == partitions, DEADLINE, "they are known")

    def alter(self, topic, **config):
        admin = confluent_kafka.admin.AdminClient(self.client)
        for done in admin.alter_configs([confluent_kafka.admin.ConfigResource("topic", topic, set_config=config)]).values():
            done.result()

    def producer(self):
        return confluent_kafka.Producer({**self.client, "enable.idempotence": True, "message.timeout.ms": 0,
                                         "reconnect.backoff.max.ms": 500, "queue.buffering.max.messages": 5_000_000})

    def records(self, topic):
        """All that it has now."""
        consumer = confluent_kafka.Consumer({**self.client, "group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True,
                                             "fetch.wait.max.ms": 10})
        consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in range(3)])
        records, ended = [], set()
        while len(ended) < 3:
            record = consumer.poll(DEADLINE)
            assert record is not None, f"{topic} cannot be read"
            if not record.error():
                records.append(record)
            elif record.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                ended.add(record.partition())
        consumer.close()
        return records
