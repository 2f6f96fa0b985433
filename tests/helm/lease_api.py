"""Leases as the brokers see them, with the rights of the chart's Role: a small API server, and Kubernetes' own.

Both have `port`, `ca`, token(), lease(), delete(), stop(), start(), freeze() and thaw(). They listen in the caller's network.
"""

import http.server
import json
import os
import secrets
import signal
import ssl
import subprocess
import threading
import time
import urllib.request
from base64 import urlsafe_b64decode, urlsafe_b64encode

import yaml
from chart import TOOLS
from etcd import Etcd
from fake_api import failure
from mqtt_client import DEADLINE
from secure import Certificates, openssl
from support.broker import free_port, server_program, wait_until

NAME = "mq-skeinmq"


class SmallApi:
    """`refusal`: a status with which everything is answered."""

    def __init__(self, folder, documents, host="127.0.0.1", namespace="iot"):
        certificates = Certificates(folder)
        self.ca, self.host, self.port, self.documents = certificates.ca, host, free_port(host), documents
        self.path = f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
        self.readable = {f"/apis/apps/v1/namespaces/{namespace}/statefulsets": "StatefulSet",
                         f"/api/v1/namespaces/{namespace}/secrets": "Secret"}
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(*certificates.issue("api", f"IP:{host}"))
        self.leases, self.tokens, self.refusal, self.server = {}, set(), None, None
        self.lock, self.running = threading.Lock(), threading.Event()
        self.freeze, self.thaw, self.delete, self.close = self.running.clear, self.running.set, self.leases.clear, self.stop
        self.start()

    def start(self):
        api = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

            def handle(self):
                api.running.wait()
                try:
                    super().handle()
                except OSError:
                    return  # it has given up waiting

            def do_GET(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                api.running.wait()
                if api.server is not self.server:
                    raise ConnectionResetError
                with api.lock:
                    code, answer = api.answer(self.command, self.path, self.headers["Authorization"], body)
                text, later = json.dumps(answer).encode(), b"Retry-After: 1\r\n" if code == 429 else b""
                self.wfile.write(b"HTTP/1.1 %d -\r\n%sContent-Length: %d\r\n\r\n%s" % (code, later, len(text), text))

            do_PUT = do_GET

        self.server = http.server.ThreadingHTTPServer((self.host, self.port), Handler)
        self.server.socket = self.tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.thaw()
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        server, self.server = self.server, None
        if server:
            server.shutdown()
            server.server_close()

    def token(self, expired=False):
        made = secrets.token_hex()
        if not expired:
            self.tokens.add(f"Bearer {made}")
        return made

    def lease(self):
        return self.leases.get(NAME)

    def allows(self, resource, name, verbs):
        rules = self.documents.get(("Role", NAME), {}).get("rules") or []
        return any(resource in rule["resources"] and name in rule["resourceNames"] and verbs <= set(rule["verbs"]) for rule in rules)

    def read(self, kind, resource, name):
        if not self.allows(resource, name, {"get"}):
            return failure(403, "Forbidden")
        if (kind, name) not in self.documents:
            return 404, {**failure(404, "NotFound")[1], "details": {"name": name}}
        return 200, {**self.documents[kind, name], "metadata": {"name": name}}

    def answer(self, method, path, authorization, body):
        if self.refusal or authorization not in self.tokens:
            return failure(self.refusal or 401, "Unauthorized")
        folder, name = path.rsplit("/", 1)
        if method == "GET" and folder in self.readable:
            return self.read(self.readable[folder], folder.rsplit("/", 1)[1], name)
        if method == "GET" and folder == "/api/v1/nodes":
            return 200, self.documents["Node", name]
        there = self.leases.get(name)
        verbs = {"get"} if method == "GET" else {"update"} if there else {"update", "create"}
        if folder != self.path or not self.allows("leases", name, verbs):
            return failure(403, "Forbidden")
        if method == "GET":
            return (200, there) if there else (404, {**failure(404, "NotFound")[1], "details": {"name": name}})
        lease = json.loads(body)
        given, known = lease["metadata"], there["metadata"] if there else {}
        if there and "resourceVersion" not in given:
            return failure(422, "Invalid")
        if any(given.get(field) != known.get(field) for field in ("uid", "resourceVersion")):
            return failure(409, "Conflict")
        given.update(uid=known.get("uid", secrets.token_hex()), resourceVersion=str(time.monotonic_ns()))
        self.leases[name] = lease
        return 200 if there else 201, lease


class RealApi:
    """kube-apiserver over an etcd whose history it compacts every second, with those of the documents that give rights."""

    def __init__(self, folder, documents):
        self.program, self.folder, self.port, self.process = server_program("kube-apiserver"), folder, free_port(), None
        self.ca, self.url = Certificates(folder).ca, f"https://127.0.0.1:{self.port}"
        self.tls = ssl.create_default_context(cafile=self.ca)
        openssl(folder, "genrsa", "-out", "accounts.key", "2048")
        (folder / "tokens.csv").write_text("of-the-admin,admin,1,system:masters\n")
        (folder / "kubeconfig").write_text(json.dumps({
            "current-context": "a", "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a", "namespace": "iot"}}],
            "clusters": [{"name": "a", "cluster": {"server": self.url, "certificate-authority": self.ca}}],
            "users": [{"name": "a", "user": {"token": "of-the-admin"}}]}))
        self.etcd = Etcd(folder)
        self.start()
        self.run("kubectl", "create", "namespace", "iot")
        if documents:
            rights = [documents[kind, NAME] for kind in ("ServiceAccount", "Role", "RoleBinding")]
            self.run("kubectl", "apply", "-f", "-", given=yaml.safe_dump_all(rights))

    def start(self):
        with open(self.folder / "api.log", "ab") as log:
            self.process = subprocess.Popen([
                self.program, f"--etcd-servers={self.etcd.url}", "--etcd-compaction-interval=1s", "--bind-address=127.0.0.1",
                f"--secure-port={self.port}", "--advertise-address=192.0.2.1", "--tls-cert-file=server.pem",
                "--tls-private-key-file=server.key", "--authorization-mode=RBAC", "--token-auth-file=tokens.csv",
                "--service-account-issuer=https://kubernetes.default", "--service-account-key-file=accounts.key",
                "--service-account-signing-key-file=accounts.key"], cwd=self.folder, stdout=log, stderr=log)
        wait_until(lambda: time.sleep(0.1) or self.call("/readyz")[0] == 200, 2 * DEADLINE, "kube-apiserver is ready")

    def stop(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        self.stop()
        self.etcd.stop()

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def run(self, tool, *arguments, given=None, code=0):
        done = subprocess.run([TOOLS / tool, *arguments], input=given, capture_output=True, text=True, check=False,
                              env={"PATH": os.environ["PATH"], "HOME": self.folder, "KUBECONFIG": self.folder / "kubeconfig"})
        assert done.returncode == code, done.stderr
        return done.stderr if code else done.stdout

    def call(self, path, method="GET", token="of-the-admin"):
        request = urllib.request.Request(self.url + path, method=method, headers={"Authorization": f"Bearer {token}"})
        try:
            with urllib.request.urlopen(request, timeout=DEADLINE, context=self.tls) as answer:
                return answer.status, answer.read()
        except OSError as error:
            return getattr(error, "code", None), None

    def token(self, expired=False):
        """The server gives none for less than ten minutes: an expired one is signed here, with its key."""
        made = self.run("kubectl", "create", "token", NAME).strip()
        if not expired:
            return made
        head, body, _ = made.encode().split(b".")
        claims = json.loads(urlsafe_b64decode(body + b"=="))
        claims.update({name: claims[name] - 86400 for name in ("exp", "iat", "nbf")})
        text = head + b"." + urlsafe_b64encode(json.dumps(claims).encode()).rstrip(b"=")
        signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", self.folder / "accounts.key"], input=text)
        return (text + b"." + urlsafe_b64encode(signature).rstrip(b"=")).decode()

    def lease(self, method="GET"):
        return json.loads(self.call(f"/apis/coordination.k8s.io/v1/namespaces/iot/leases/{NAME}", method)[1] or "null")

    def delete(self):
        self.lease("DELETE")


def state_of(api):
    return json.loads(api.lease()["metadata"]["annotations"]["skeinmq/state"])
