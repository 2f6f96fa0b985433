"""Writes fixtures/known-values.tar.xz, two nodes that crashed just after a durable subscriber had two retained values; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_known_values.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from deployment import FIXTURES, pack  # noqa: E402
from fixed_cluster import Cluster  # noqa: E402
from mqtt_client import Client  # noqa: E402
from mqtt_wire import SESSION_EXPIRY  # noqa: E402

NODES = ("a", "b")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as name:
        folder = pathlib.Path(name)
        cluster = Cluster(folder, NODES)
        publisher = cluster.join("b")
        subscriber = Client(cluster.nodes["a"].address, 5).handshake("subscriber", clean=False, props=[(SESSION_EXPIRY, 0xFFFFFFFF)])
        subscriber.subscribe("value/+", qos=2)
        for topic, qos in (("value/once", 2), ("value/repeatable", 1)):
            publisher.publish(topic, b"stored", qos=qos, retain=True)
            subscriber.take(topic=topic)
        subscriber.subscribe("end", qos=1)  # its SUBACK follows the records of the acknowledgements
        for node in NODES:
            cluster.kill(node)
        pack(FIXTURES / "known-values.tar.xz", {node: folder / node for node in NODES}, {"kind": "fixed"})


if __name__ == "__main__":
    main()
