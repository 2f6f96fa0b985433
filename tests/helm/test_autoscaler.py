"""The HorizontalPodAutoscaler of the example, with Kubernetes' own controller and a mock of the metrics API. No pod runs."""

import datetime as dt
import http.server
import json
import ssl
import subprocess
import threading
import urllib.parse

import pytest
from chart import ADDONS, render
from lease_api import RealApi
from mqtt_client import DEADLINE
from support.broker import server_program, wait_until

pytestmark = pytest.mark.servers
GROUP = "metrics.k8s.io/v1beta1"
LONG_AGO = "2020-01-01T00:00:00Z"


class Metrics(http.server.BaseHTTPRequestHandler):
    """`server.usage` has the CPU of each pod, by its name."""

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        if url.path == f"/apis/{GROUP}":
            self.answer({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": GROUP, "resources": []})
        elif url.path == f"/apis/{GROUP}/namespaces/iot/pods":
            now = dt.datetime.now(dt.UTC).isoformat()
            self.answer({"kind": "PodMetricsList", "apiVersion": GROUP, "items": [
                {"metadata": {"name": name}, "timestamp": now, "window": "15s", "containers": [{"name": "skeinmq", "usage": {"cpu": cpu}}]}
                for name, cpu in self.server.usage.items()]})
        else:
            self.send_error(404)

    def answer(self, document):
        body = json.dumps(document).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


def as_list(documents):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": documents})


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    made = RealApi(tmp_path_factory.mktemp("api"), {})
    yield made
    made.close()


@pytest.fixture(scope="module")
def metrics(api, request):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Metrics)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(api.folder / "server.pem", api.folder / "server.key")
    server.socket, server.usage = tls.wrap_socket(server.socket, server_side=True), {}
    threading.Thread(target=server.serve_forever, daemon=True).start()
    request.addfinalizer(server.shutdown)
    api.run("kubectl", "create", "--validate=false", "-f-", given=as_list([
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "metrics"},
         "spec": {"type": "ExternalName", "externalName": "localhost"}},
        {"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": "v1beta1.metrics.k8s.io"},
         "spec": {"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
                  "insecureSkipTLSVerify": True, "service": {"namespace": "iot", "name": "metrics", "port": server.server_port}}}]))
    with subprocess.Popen([server_program("kube-controller-manager"), f"--kubeconfig={api.folder}/kubeconfig", "--leader-elect=false",
                           "--secure-port=0", "--controllers=horizontalpodautoscaling",
                           "--horizontal-pod-autoscaler-sync-period=1s"]) as controller:
        yield server
        controller.kill()


def create_brokers(api, documents, name, count):
    """The StatefulSet, and pods that have long been ready."""
    stateful = documents["StatefulSet", name]
    stateful["spec"]["replicas"] = count
    template = stateful["spec"]["template"]
    template["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
    pods = [{"apiVersion": "v1", "kind": "Pod", "metadata": {**template["metadata"], "name": f"{name}-{number}"}, "spec": template["spec"]}
            for number in range(count)]
    api.run("kubectl", "create", "--validate=false", "-f-", given=as_list([documents["ServiceAccount", name], stateful, *pods]))
    status = {"phase": "Running", "startTime": LONG_AGO,
              "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": LONG_AGO}]}
    api.run("kubectl", "patch", "-f-", "--subresource=status", "-p", json.dumps({"status": status}), given=as_list(pods))


@pytest.mark.parametrize("case, before, cpu, after", [
    ("busy", 3, "450m", 4), ("overloaded", 3, "2", 5), ("right", 4, "350m", 4), ("idle", 6, "10m", 5), ("burst", 3, "2", 3)])
def test_the_pods_follow_the_cpu_in_small_steps(api, metrics, case, before, cpu, after):
    name = f"{case}-skeinmq"
    documents = render("-f", str(ADDONS / "hpa.yaml"), release=case)
    create_brokers(api, documents, name, before)
    metrics.usage = {f"{name}-{number}": cpu for number in range(before)}
    autoscaler = documents["HorizontalPodAutoscaler", name]
    if case != "burst":  # as if the load had lasted for the whole window
        for direction in autoscaler["spec"]["behavior"].values():
            direction["stabilizationWindowSeconds"] = 0
    api.run("kubectl", "create", "--validate=false", "-f-", given=json.dumps(autoscaler))

    def read(group, kind):
        return json.loads(api.call(f"/apis/{group}/namespaces/iot/{kind}/{name}")[1])
    wait_until(lambda: "ValidMetricFound" in str(read("autoscaling/v2", "horizontalpodautoscalers")), DEADLINE, "it has decided")
    assert read("apps/v1", "statefulsets")["spec"]["replicas"] == after
