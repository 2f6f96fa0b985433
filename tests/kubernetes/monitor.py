"""A Prometheus for one release, with the rules that the chart renders. Its targets are labelled as by the chart's ServiceMonitor."""

import json
import subprocess
import threading
import time
import urllib.parse
import urllib.request

from api import admin_address, until
from support.broker import free_port

OF_THE_CHART = 'alertname!~"SkeinMQ(FsyncSlow|DiskFull24h|CopiesOnOneMachine)"'  # those are about the machine that the test runs on


class Monitor:
    """`pods`: a function that lists them. A thread calls it: Debian's Prometheus cannot ask Kubernetes itself."""

    def __init__(self, folder, pods, rules):
        (folder / "rules.yaml").write_text(json.dumps(rules))
        (folder / "prometheus.yaml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "5s"}, "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "mq-skeinmq-peers", "file_sd_configs": [{"files": ["targets/*.json"]}]}]}))
        (folder / "targets").mkdir()
        self.address, self.began, self.closed = f"127.0.0.1:{free_port()}", time.time(), threading.Event()
        with open(folder / "prometheus.log", "wb") as log:
            self.process = subprocess.Popen(["prometheus", f"--config.file={folder}/prometheus.yaml", f"--storage.tsdb.path={folder}/data",
                                             f"--web.listen-address={self.address}"], stdout=log, stderr=log)
        threading.Thread(target=self.discover, args=(folder / "targets", pods), daemon=True).start()

    def discover(self, folder, pods):
        while not self.closed.wait(2):
            try:
                found = pods().values()
            except (AssertionError, OSError):
                continue  # the API server is away: the targets stay, as in Prometheus' own discovery
            (folder / "next").write_text(json.dumps([
                {"targets": [admin_address(pod)],
                 "labels": {"namespace": pod["metadata"]["namespace"], "instance": pod["metadata"]["name"]}}
                for pod in found if "podIP" in pod["status"]]))
            (folder / "next").rename(folder / "pods.json")

    def query(self, expression):
        with urllib.request.urlopen(f"http://{self.address}/api/v1/query?{urllib.parse.urlencode({'query': expression})}") as answer:
            return json.load(answer)["data"]["result"]

    def value(self, expression):
        found = self.query(expression)
        return float(found[0]["value"][1]) if found else None

    def begin(self, pods):
        """Waits until it sees all pods well; the figures count from then."""
        def sees():
            assert self.process.poll() is None, "Prometheus has ended: see prometheus.log"
            try:
                return self.value("count(skeinmq_partitions_at_risk == 0)") == pods
            except OSError:
                return False
        until(sees, f"Prometheus sees {pods} pods with all their copies")
        self.began = time.time()

    def alerts(self, state="firing|pending"):
        return {each["metric"]["alertname"] for each in self.query(f'ALERTS{{{OF_THE_CHART},alertstate=~"{state}"}}')}

    def figures(self):
        ended = time.time()
        until(lambda: (self.value("max(timestamp(up))") or 0) > ended + 2, "Prometheus has scraped the final state twice")
        since = f"{int(time.time() - self.began)}s"
        fired = self.query(f'max_over_time(ALERTS{{{OF_THE_CHART},alertstate="firing"}}[{since}])')
        return {"seconds_at_risk": int(self.value(f"count_over_time((max(skeinmq_partitions_at_risk) > 0)[{since}:1s])") or 0),
                "alerts": sorted({each["metric"]["alertname"] for each in fired})}

    def close(self):
        self.closed.set()
        self.process.kill()
        self.process.wait()
