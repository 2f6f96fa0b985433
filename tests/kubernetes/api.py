"""The cluster that tests/kubernetes.sh has named: Helm, kubectl, and requests that start no process."""

import http.client
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import time

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER = pathlib.Path(os.environ.get("SCENARIO_FOLDER", "/nonexistent"))
KUBECONFIG = FOLDER / "kubeconfig"
PATIENCE = 400  # seconds for anything that has to happen
needs_machine = pytest.mark.skipif("SCENARIO_MACHINE" not in os.environ, reason="needs the processes of a cluster that the test starts")
IPV6 = "SCENARIO_IPV6" in os.environ


def admin_address(pod):
    address = pod["status"]["podIP"]
    return f"[{address}]:9883" if ":" in address else f"{address}:9883"


def until(condition, what, seconds=PATIENCE, pause=0.5):
    """Returns the condition's first true value."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(pause)
    return value


def run(program, *arguments, fails=False):
    """Helm or kubectl; returns what it printed, with the errors if it has to fail."""
    done = subprocess.run([ROOT / "build/helm" / program, f"--kubeconfig={KUBECONFIG}", *map(str, arguments)], capture_output=True,
                          text=True, stdin=subprocess.DEVNULL, env={**os.environ, "KUBECACHEDIR": str(FOLDER / "cache")})
    assert (done.returncode != 0) == fails, f"{program} {arguments}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout + done.stderr if fails else done.stdout


class Api:
    """Through `kubectl proxy` on a socket that only this user can open."""

    def __init__(self):
        self.folder = tempfile.TemporaryDirectory()
        self.path = pathlib.Path(self.folder.name) / "api"
        self.proxy = subprocess.Popen([ROOT / "build/helm/kubectl", f"--kubeconfig={KUBECONFIG}", "proxy", f"--unix-socket={self.path}"],
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        until(self.path.exists, "kubectl proxy listens")

    def open(self, method, path, body=None):
        connection = http.client.HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(str(self.path))
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", "Connection": "close"})
        return connection.getresponse()

    def call(self, method, path, body=None, unless=(404,)):
        """The answer; None for a status of `unless`."""
        with self.open(method, path, body) as answer:
            text = answer.read()
        if answer.status in unless:
            return None
        assert answer.status < 300, (method, path, text)
        return json.loads(text)

    def close(self):
        self.proxy.kill()
        self.proxy.wait()
        self.folder.cleanup()
