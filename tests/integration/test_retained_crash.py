"""After a crash of all nodes, a durable subscriber gets the retained values that it may lack, and no QoS 2 message twice."""

import pathlib
import tarfile

import pytest
from fixed_cluster import Cluster

pytestmark = pytest.mark.release

FIXTURE = pathlib.Path(__file__).resolve().parents[1] / "compat/fixtures/known-values.tar.xz"


def test_the_last_values_before_the_crash_are_sent_again(tmp_path):
    with tarfile.open(FIXTURE) as fixture:
        fixture.extractall(tmp_path)
    cluster = Cluster(tmp_path, ("a", "b"))
    try:
        subscriber = cluster.join("a", "subscriber", lasting=True)
        # Corrections go in the order of their topics, so a repetition of value/once would come first.
        subscriber.take(topic="value/repeatable", payload=b"stored", retain=True)
        cluster.join("b").publish("end", qos=1)
        subscriber.take(topic="end")
    finally:
        cluster.stop()
