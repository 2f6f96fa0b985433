"""Nodes as pods of a StatefulSet: real processes, and a small API server with the StatefulSet and the Lease."""

import contextlib
import http.server
import json
import ssl
import threading
import time

from admin_client import ask
from etcd import EtcdCluster
from mqtt_client import DEADLINE
from secure import Certificates
from support.broker import Broker, free_port, wait_until

STATEFULSET = "/apis/apps/v1/namespaces/iot/statefulsets/mq"
KEYS = "/openid/v1/jwks"
LEASE = "/apis/coordination.k8s.io/v1/namespaces/iot/leases/mq"


class Api:
    """`replicas`: None if the StatefulSet is deleted. `refusals`: a status by path. `states`: every state that was written."""

    def __init__(self, folder, replicas):
        self.replicas, self.refusals, self.lease, self.states = replicas, {}, None, []
        self.token, self.keys = "secret", None
        self.account, self.lock = folder / "account", threading.Lock()
        self.account.mkdir()
        certificates = Certificates(self.account)
        (self.account / "ca.crt").symlink_to(certificates.ca)
        (self.account / "token").write_text("secret")
        (self.account / "namespace").write_text("iot")
        api = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

            def handle(self):
                with contextlib.suppress(OSError):  # a node was killed
                    super().handle()

            def do_GET(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                with api.lock:
                    code, answer = api.answer(self.path, self.headers["Authorization"], body)
                text = json.dumps(answer).encode()
                self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (code, len(text), text))

            do_PUT = do_GET

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*certificates.issue("api", "IP:127.0.0.1"))
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def answer(self, path, authorization, body):
        missing = 404, {"details": {"name": "mq"}}
        if path in self.refusals or path not in (STATEFULSET, LEASE, KEYS) or authorization != f"Bearer {self.token}":
            return self.refusals.get(path, 403), {"message": "refused by the test"}
        if path == KEYS:
            return 200, self.keys
        if path == STATEFULSET:
            return missing if self.replicas is None else (200, {"spec": {"replicas": self.replicas}})
        if not body:
            return (200, self.lease) if self.lease else missing
        lease = json.loads(body)
        if lease["metadata"].get("resourceVersion") != (self.lease and self.lease["metadata"]["resourceVersion"]):
            return 409, {}
        lease["metadata"]["resourceVersion"] = str(time.monotonic_ns())
        self.lease = lease
        self.states.append(json.loads(lease["metadata"]["annotations"]["skeinmq/state"]))
        return 200, lease

    def stop(self):
        self.server.shutdown()
        self.server.server_close()


def fewest_copies(state):
    """On how many members the partition with the fewest is."""
    members = {str(node["number"]) for node in state["nodes"].values() if node["state"] != "away"}
    return min(len(members.intersection(row.partition(":")[2].split(","))) for row in state["rows"].split())


class Pods(EtcdCluster):
    """The pods mq-0, mq-1, ... with the Lease as their coordinator, or with `etcd`. None runs yet."""

    def __init__(self, folder, etcd=None, settings=None, shards=1):
        self.folder, self.etcd, self.common, self.copies = folder, etcd, settings or {}, 2
        self.api, self.nodes, self.shards, self.arguments = Api(folder, 0), {}, shards, []
        self.ports = {f"mq-{ordinal}": free_port() for ordinal in range(5)}

    def start(self, name, **settings):
        coordinator = {"cluster.etcd": self.etcd.url} if self.etcd else {"cluster.kubernetes": "mq"}
        # As the chart does it: an older program only warns of variables that it does not know.
        environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.api.server.server_port),
                       "SKEINMQ_CLUSTER_KUBERNETES_STATEFULSET": "mq", "SKEINMQ_CLUSTER_GRACE_PERIOD": "120s",
                       "SKEINMQ_CLUSTER_SEEDS": ",".join(f"127.0.0.1:{port}" for port in self.ports.values())}
        self.nodes[name] = Broker.start(
            shards=self.shards, data_dir=self.folder / name, environment=environment, wait=False,
            settings={**coordinator, "cluster.kubernetes_account": self.api.account, "cluster.copies": self.copies,
                      **self.common, **settings},
            arguments=["--node-id", name, "--cluster-listen", f"127.0.0.1:{self.ports[name]}", *self.arguments])

    def state(self):
        if self.etcd:
            return self.etcd.values("/skeinmq/skeinmq/").get("state", {"nodes": {}})
        return self.api.states[-1] if self.api.states else {"nodes": {}}

    def ready(self, name):
        try:
            return ask(self.nodes[name], "/readyz")[0] == 200
        except OSError:
            return False  # it restarts itself

    def wait_ready(self):
        wait_until(lambda: time.sleep(0.05) or all(self.ready(name) for name in self.nodes), 4 * DEADLINE, "all pods are ready")

    def wait_log(self, name, text):
        wait_until(lambda: time.sleep(0.05) or text in self.nodes[name].log(), 2 * DEADLINE, f"{name} logs {text}")

    def end(self, *names):
        """Sends SIGTERM to all of them at once; returns their logs when they have ended."""
        pods = {name: self.nodes.pop(name) for name in names}
        with contextlib.ExitStack() as each:
            for pod in pods.values():
                each.callback(pod.discard)
                pod.process.terminate()
            assert [pod.process.wait(4 * DEADLINE) for pod in pods.values()] == [0] * len(pods)
            return {name: pod.log() for name, pod in pods.items()}

    def scale(self, replicas):
        """As the controller does it, in parallel; returns the logs of the pods that have ended."""
        self.api.replicas = replicas
        wanted = [f"mq-{ordinal}" for ordinal in range(replicas)]
        for name in reversed(wanted):
            if name not in self.nodes:
                self.start(name)
        return self.end(*(name for name in self.nodes if name not in wanted))

    def settle(self, replicas):
        """Scales, and waits until every partition is where it stays."""
        self.scale(replicas)
        self.wait_balanced()

    def stop(self):
        with contextlib.ExitStack() as each:
            each.callback(self.api.stop)
            if self.etcd:
                each.callback(self.etcd.stop)
            for name in self.nodes:
                each.callback(self.kill, name)
