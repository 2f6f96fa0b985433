"""docs/kubernetes.md from `helm install` to five nodes, pasted block by block: Helm, kubectl and mosquitto's clients are real.

They speak to an API server of ours (fake_api.py), and what they install runs (kubelet.py). docker and `kubectl port-forward` are stand-ins
(standin/), which look at names.
"""

import json
import re

import pytest
from install_place import PAGE, Place
from mqtt_client import DEADLINE
from network import why_not
from release import BROKER, Cluster
from support.terminal import blocks, chapter

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))


@pytest.fixture
def place(tmp_path, program):
    made = Place(tmp_path, program)
    try:
        with made.world.clients.entered():
            yield made
    finally:
        made.stop()


@pytest.mark.parametrize("program", ["helm3"])  # tests/kubernetes has Helm 4
def test_from_install_to_the_first_message_the_first_graph_and_five_nodes(place, program):
    _script, install, message, graph, more = [commands for commands, _ in blocks(chapter(PAGE, "Install"))]
    place.terminal.paste(install, 4 * DEADLINE)
    cluster = Cluster(place.world)
    assert len(cluster.nodes) == 3, "--wait means that they serve"
    assert re.search(r"TEST SUITE: +mq-skeinmq-test[\s\S]*Phase: +Succeeded", place.terminal.text), place.terminal.text

    place.terminal.paste(message, 4 * DEADLINE)
    place.terminal.wait(r'^\{"temperature": 21\.5\}$', DEADLINE)

    place.terminal.paste(graph, 4 * DEADLINE)
    kinds = {kind for kind, _ in place.api.objects}
    assert {"ServiceMonitor", "PrometheusRule"} <= kinds
    titles = {json.loads(text)["title"] for (kind, _), document in place.api.objects.items() if kind == "ConfigMap"
              for name, text in document["data"].items() if name.endswith(".json")}
    named = re.search(r'The Grafana dashboard "([^"]+)"', PAGE.read_text()).group(1)
    assert named in titles

    place.terminal.paste(more, 4 * DEADLINE)
    place.world.wait_ready(BROKER, DEADLINE, replicas=5)
    cluster.wait_shared(5)
    place.terminal.paste(more.replace("replicaCount=5", "replicaCount=3"), 4 * DEADLINE)
    cluster.wait_shared(3)
