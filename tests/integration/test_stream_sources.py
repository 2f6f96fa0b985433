"""Several streams serve one reader (docs/streams.md)."""

import concurrent.futures
import pathlib
import threading

import pytest
from declared_queues import Site
from definitions import apply, wait_for_catalog
from deployment import unpack
from mqtt_client import Client
from persistence import LASTING
from streams import READINGS, read, served, since, write

pytestmark = pytest.mark.tsan

FLEET = "fleet/#"


def write_until(stop: threading.Event, writer: Client) -> int:
    """Returns the number of messages."""
    count = 0
    while not stop.is_set():
        write(writer, range(count, count + 10))
        count += 10
    return count


def test_streams_that_are_declared_under_traffic_cause_no_gap_and_no_repeat(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path, "etcd") as site, concurrent.futures.ThreadPoolExecutor() as pool:
        wait_for_catalog(*site.restart("{}").nodes.values())
        apply(site.node(), {"streams": [READINGS]})
        for node in site.nodes.values():
            served(node)
        early, writer = site.join(), site.join()
        early.subscribe(FLEET, qos=1, props=since("earliest"))
        stop = threading.Event()
        written = pool.submit(write_until, stop, writer)
        try:
            served(site.node(), messages=lambda count: count > 100)
            for name, wider in (("device", "fleet/0/#"), ("fleet", FLEET)):
                apply(site.node(), {"streams": [{**READINGS, "name": name, "from": [wider]}]})
                for node in site.nodes.values():
                    served(node, name, messages=lambda count: count > 100)
        finally:
            stop.set()
        count = written.result()
        writer.publish("fleet/1/events", b"%d" % count, 1)
        late = site.join()
        late.subscribe(FLEET, qos=1, props=since("earliest"))
        for reader in (early, late):
            numbers = read(reader, count + 1)
            numbers.remove(count)
            assert numbers == list(range(count))


def test_a_stored_reader_goes_on_in_both_streams(tmp_path: pathlib.Path) -> None:
    deployment, facts = unpack("stream-sources", tmp_path)
    with deployment:
        node = deployment.start().wait_whole().nodes["a"]
        served(node)
        served(node, "events")
        reader = Client(node.address, 5).handshake("reader", clean=False, props=LASTING)
        assert sorted(read(reader, 4)) == facts["unread"]
