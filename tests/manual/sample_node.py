"""Scrapes nodes that have one of everything, because a metric shows its labels only in a series."""

import contextlib
import json
import pathlib
import re
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator

PATIENCE = 60
# The labels of the metrics that get a series only by an event which these nodes do not have.
WITHOUT_SERIES = {"skeinmq_client_dropped_messages": ("client_id", "limit"), "skeinmq_refusals_total": ("code",),
                  "skeinmq_feed_lag_changes": ("peer",), "skeinmq_connector_rows_total": ("connector",),
                  "skeinmq_undeclared_messages": ("kind", "name"), "skeinmq_queue_time_left_seconds": ("client_id", "kind", "name")}
COMMON = {"node.id": "a", "data_dir": "data", "shards": 1, "admin.listen": "127.0.0.1:0", "storage.reserve_bytes": "1MiB"}


def single_node(nowhere: str) -> dict[str, object]:
    return {
        "listeners": [{"url": "tls://127.0.0.1:0", "cert_file": "tls.pem", "key_file": "tls.key", "authentication": ["web"]}],
        "authentication": [{"name": "web", "type": "http", "url": f"http://{nowhere}/", "recheck": "1m"}],
        "authorization.allow_without_rules": True,
        "tenants.list": [{"name": "acme"}],
        "topic_metrics": [{"filter": "in"}],
        "checks": [{"name": action, "action": action, "topics": ["in"], "require": "1"} for action in ("refuse", "count")],
        "queues": [{"name": "queue", "from": "in"}],
        "streams": [{"name": "stream", "from": ["in"], "max_bytes": "1MiB"}],
        "connectors": [{"name": "rule", "type": "republish", "from": ["in"], "select": "SELECT 'out' AS topic FROM messages",
                        "publish_to": ["out"]}],
    }


def node_with_a_peer(nowhere: str) -> dict[str, object]:
    return {"listeners": ["tcp://127.0.0.1:0"], "cluster": {"listen": "127.0.0.1:0", "peers": [f"a={nowhere}", f"b={nowhere}"]}}


@contextlib.contextmanager
def running(skeinmqd: pathlib.Path, configure: Callable[[str], dict[str, object]]) -> Iterator[Callable[[], str]]:
    """Yields a function that scrapes the node, and returns nothing while the node starts."""
    def scrape_once() -> str:
        log = (folder / "log").read_text()
        if node.poll() is not None:
            raise RuntimeError(f"the sample node has ended:\n{log}")
        address = re.search(r"admin\.ready address=(\S+)", log)
        if not address or "listener.ready" not in log:
            return ""
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address[1]}/metrics", timeout=PATIENCE) as answer:
            return str(answer.read(), "utf-8")

    with tempfile.TemporaryDirectory() as name, socket.socket() as closed_port:
        folder = pathlib.Path(name)
        closed_port.bind(("127.0.0.1", 0))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", "/CN=a",
                        "-keyout", "tls.key", "-out", "tls.pem"], cwd=folder, check=True, capture_output=True)
        (folder / "node.yaml").write_text(json.dumps(COMMON | configure(f"127.0.0.1:{closed_port.getsockname()[1]}")))
        command = [skeinmqd, "--config", "node.yaml"]
        with (folder / "log").open("wb") as output, subprocess.Popen(command, cwd=folder, env={}, stderr=output) as node:
            try:
                yield scrape_once
            finally:
                node.kill()


def lacking_series(text: str) -> set[str]:
    return {name for name in re.findall(r"^# TYPE (\w+)", text, re.M)
            if name not in WITHOUT_SERIES and not re.search(rf"^{name}(_count)?[{{ ]", text, re.M)}


def scrape(skeinmqd: pathlib.Path) -> str:
    """The scrapes of both nodes, one after the other."""
    with running(skeinmqd, single_node) as single, running(skeinmqd, node_with_a_peer) as clustered:
        end = time.monotonic() + PATIENCE
        while not all(texts := [single(), clustered()]) or lacking_series("".join(texts)):
            if time.monotonic() > end:
                raise RuntimeError(f"no series of {sorted(lacking_series(''.join(texts)))}: extend tests/manual/sample_node.py")
            time.sleep(0.1)
        return "".join(texts)
