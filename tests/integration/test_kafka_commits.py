"""A Kafka consumer whose commits are slow, against the mock cluster of librdkafka."""

import ctypes

import confluent_kafka
import pytest
from connectors import Site
from mqtt_client import DEADLINE

pytestmark = pytest.mark.release

OFFSET_COMMIT, HOUR_MS = 8, 3_600_000


@pytest.fixture
def brokers():
    """It answers no commit."""
    library = ctypes.CDLL("librdkafka.so.1")
    library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
    library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
    handle = ctypes.c_void_p(library.rd_kafka_new(0, None, None, ctypes.c_size_t(0)))
    cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(handle, 1))
    library.rd_kafka_mock_topic_create(cluster, b"commands", 1, 1)
    for _ in range(10):
        library.rd_kafka_mock_broker_push_request_error_rtts(cluster, 1, OFFSET_COMMIT, ctypes.c_size_t(1), 0, HOUR_MS)
    yield library.rd_kafka_mock_cluster_bootstraps(cluster).decode()
    library.rd_kafka_mock_cluster_destroy(cluster)
    library.rd_kafka_destroy(handle)


def test_it_reads_on_during_a_commit_up_to_its_window(tmp_path, brokers):
    producer = confluent_kafka.Producer({"bootstrap.servers": brokers})

    def put(count):
        for _ in range(count):
            producer.produce("commands", b"x")
        assert producer.flush(DEADLINE) == 0

    with Site(tmp_path, {"name": "k", "type": "kafka_consumer", "brokers": [brokers], "from": ["commands"], "group": "g", "topic": "t",
                         "window": 3, "properties": {"session.timeout.ms": 10_000}}) as site:
        put(1)
        site.wait(received=1, seconds=4 * DEADLINE)  # the mock lets a member join again after its session timeout
        put(5)
        site.wait(received=3, last_error="Kafka does not answer a commit")
