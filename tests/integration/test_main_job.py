"""What SkeinMQ is for, with default settings and mosquitto's clients. The gate's core ends with it."""

import contextlib
import shutil
import subprocess

import pytest
from admin_client import ask, status_of
from client_driver import mosquitto_publish
from etcd import Etcd
from mqtt_client import DEADLINE
from support.broker import Broker, free_port, wait_until
from support.settled import wait_settled

pytestmark = [pytest.mark.release, pytest.mark.default_timers]

SERVER_UNAVAILABLE = 0x88  # the CONNACK until another node has taken the session over; mosquitto_sub exits with it


def subscribe(node, *arguments):
    """What mosquitto_sub prints. It connects again, as a device does."""
    def attempt():
        command = ["mosquitto_sub", "-p", str(node.port), "-V", "5", "-c", "-i", "device", "-q", "1", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE, check=False)
        return done.returncode != SERVER_UNAVAILABLE and done

    done = wait_until(attempt, DEADLINE, "the client is served")
    assert done.returncode == 0, done
    return done.stdout


def test_a_durable_subscriber_gets_its_message_after_its_node_was_killed(tmp_path):
    with contextlib.ExitStack() as running:
        etcd, nodes = Etcd(tmp_path), {}
        running.callback(etcd.stop)
        for name in "abc":
            arguments = ["--node-id", name, "--cluster-listen", f"127.0.0.1:{free_port()}", "--etcd", etcd.url]
            nodes[name] = Broker.start(data_dir=tmp_path / name, arguments=arguments)
            running.callback(nodes[name].discard)
        wait_settled(lambda name: status_of(nodes[name]), nodes, 4 * DEADLINE)

        subscribe(nodes["a"], "-t", "dw/demo", "-E")
        status, client = ask(nodes["a"], "/api/v1/clients/device")
        assert status == 200, client
        owner = nodes[client["owner"]]
        mosquitto_publish("5", owner.address, "dw/demo", b"hello", qos=1)
        owner.kill()
        shutil.rmtree(tmp_path / client["owner"])

        survivor = next(node for node in nodes.values() if node is not owner)
        # Another filter: the message must come by the stored subscription.
        assert subscribe(survivor, "-t", "dw/other", "-C", "1") == "hello\n"
