"""The integration tests' PostgreSQL, Kafka, InfluxDB and mosquitto, for servers.mjs. They end with the standard input.

The first line of the output has their addresses. Each line of the input is a call, [server, method, arguments...], and gets one line
with its value or its error. All lines are JSON.
"""

import contextlib
import json
import pathlib
import sys
import tempfile
import traceback

from databases import PASSWORD, Influx, Postgres
from mqtt_client import DEADLINE
from secure import HASH
from support.broker import free_port
from targets import Kafka, Mosquitto


class TextKafka(Kafka):
    def texts(self, topic):
        return sorted(f"{record.key().decode()} {record.value().decode()}" for record in self.records(topic))

    def produce(self, topic, key, value):
        producer = self.producer()
        producer.produce(topic, value, key=key)
        assert producer.flush(DEADLINE) == 0


def answer(servers, line):
    name, method, *arguments = json.loads(line)
    try:
        value = getattr(servers[name], method)(*arguments)
    except Exception:  # noqa: BLE001  (the calling test fails with it)
        return {"error": traceback.format_exc()}
    return {"value": None if value is servers[name] else value}


def main():
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="skeinmq-servers-")))
        (folder / "users").write_text(f"mq:{HASH}\n")
        postgres = stack.enter_context(Postgres())
        kafka = stack.enter_context(TextKafka(folder / "kafka"))
        influx = stack.enter_context(Influx(folder / "influx", free_port()))
        mosquitto = stack.enter_context(Mosquitto(folder / "mosquitto", f"password_file {folder}/users\n"))
        print(json.dumps({
            "postgres": {"url": f"postgresql://mq@127.0.0.1:{postgres.port}/postgres", "password": PASSWORD},
            "kafka": {"broker": kafka.sasl, "password": "secret"},
            "influx": {"url": influx.write_url("fleet")},
            "mosquitto": {"url": mosquitto.url, "password": "secret"},
        }), flush=True)
        servers = {"postgres": postgres, "kafka": kafka, "influx": influx, "mosquitto": mosquitto}
        for line in sys.stdin:
            print(json.dumps(answer(servers, line)), flush=True)


if __name__ == "__main__":
    main()
