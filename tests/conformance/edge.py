"""Two nodes, of which the one that clients connect to owns no partition.

It stays `joining`: the write with which it would become `active`, and get its share, never reaches etcd.
"""

import atexit
import functools
import itertools
import pathlib
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
from etcd import Etcd  # noqa: E402
from slow_etcd import SlowEtcd  # noqa: E402
from support.broker import START_SECONDS, free_port, wait_until  # noqa: E402
from support.metrics import value, wait_value  # noqa: E402

_clusters = itertools.count()


@functools.cache
def coordinator():
    folder = tempfile.TemporaryDirectory(prefix="skeinmq-edge-")
    etcd = SlowEtcd(Etcd(pathlib.Path(folder.name)))
    etcd.sticks = lambda request: request.rpartition(b'"format"')[2].count(b'"active"') == 2
    atexit.register(lambda: (etcd.stop(), folder.cleanup()))
    return etcd


def start_with(start):
    """The edge, with the other node as its `owner`."""
    common = ["--etcd", coordinator().url, "--set", f"cluster.name=edge-{next(_clusters)}", "--set", "cluster.copies=1"]

    def node(name, state, **more):
        started = start(arguments=["--node-id", name, "--cluster-listen", f"127.0.0.1:{free_port()}", *common], **more)
        atexit.register(started.kill)
        wait_until(lambda: "listener.ready" in started.log(), START_SECONDS, f"{name} runs")
        wait_value(started, "skeinmq_cluster_members", 1, START_SECONDS, state=state)
        return started
    owner = node("owner", "active")
    # With one shard the owner hears of a connection's end before what another client publishes next, as the suite expects.
    edge = node("edge", "joining", shards=1)
    assert value(edge, "skeinmq_partitions_led") == 0
    edge.owner = owner
    return edge
