"""A release of the chart that runs (kubelet.py), as clients and operators see it."""

import json

from mqtt_client import DEADLINE
from support.settled import wait_settled

BROKER, ETCD = "mq-skeinmq", "mq-skeinmq-etcd"


class Cluster:
    """The release as clients see it: what the Service leads to."""

    def __init__(self, world):
        self.world = world
        secret = world.data("Secret", "mq-skeinmq-auth")
        self.credentials = {"user": secret["username"].decode(), "password": secret["password"]}

    @property
    def nodes(self):
        return {pod.name: pod for pod in self.world.members(BROKER) if pod.ready}

    def status(self, name=f"{BROKER}-0"):
        """As that pod sees it."""
        pod = self.world.pods[name]
        done = pod.execute(["skeinmqctl", "cluster", "status", "--output=json", "--token-file=/etc/skeinmq/admin/token"])
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def wait_shared(self, count):
        def status_of(name):
            return name in self.nodes and self.status(name)
        wait_settled(status_of, [f"{BROKER}-{number}" for number in range(count)], 2 * DEADLINE)
