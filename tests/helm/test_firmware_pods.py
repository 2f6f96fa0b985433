"""Pre-shared keys, auto_subscribe and an acl_url work together in the chart's pods."""

import base64
import contextlib
import subprocess

import pytest
import yaml
from builtin_users import log_in, may_publish
from chart import CHART, render
from kubelet import Kubernetes
from mqtt_client import DEADLINE
from network import why_not
from release import BROKER, Cluster
from topic_server import TopicServer

pytestmark = [pytest.mark.nightly, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]

KEY = "ab" * 16


def documents_for(folder, web):
    page = (CHART.parents[1] / "docs/certificates.md").read_text()
    values = yaml.safe_load(page.split("### With Helm")[1].split("```")[1].removeprefix("yaml"))
    values["auth"]["authenticators"].append(web.authenticator())
    values["config"] = {"auto_subscribe": [{"client_id": "sensor-*", "topics": ["fleet/%c/commands"]}]}
    (folder / "values.yaml").write_text(yaml.safe_dump(values))
    keys = {"data": {"keys.txt": base64.b64encode(f"gateway:{KEY}\n".encode())}}
    return {**render("-f", str(folder / "values.yaml")), ("Secret", "device-keys"): keys}


def test_a_client_with_a_key_commands_devices_that_a_web_server_admits(tmp_path):
    world = Kubernetes(tmp_path, render())
    try:
        with world.clients.entered(), contextlib.closing(TopicServer(host=world.clients.address)) as web:
            world.documents.update(documents_for(tmp_path, web))
            world.scale(BROKER)
            world.wait_ready(BROKER, DEADLINE)
            Cluster(world).wait_shared(3)
            pods = world.members(BROKER)
            for pod in pods:
                device = log_in(pod.address, "ann", "right", "sensor-1", lasting=True)
                subprocess.run(["mosquitto_pub", "-h", pods[0].host.address, "-p", "8884", "--psk", KEY, "--psk-identity", "gateway",
                                "-q", "1", "-t", "fleet/sensor-1/commands", "-m", pod.name], check=True, timeout=DEADLINE)
                device.take(payload=pod.name.encode())
                assert may_publish(device, "open") and not may_publish(device, "secret")
                device.disconnect()
    finally:
        world.stop()
