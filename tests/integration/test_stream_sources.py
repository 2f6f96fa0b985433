"""Several streams serve one reader (docs/streams.md)."""

import concurrent.futures
import json
import pathlib
import signal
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


def test_topics_that_move_under_traffic_keep_their_past(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path, "etcd") as site, concurrent.futures.ThreadPoolExecutor() as pool:
        wait_for_catalog(*site.restart("{}").nodes.values())
        apply(site.node(), {"streams": [READINGS, {**READINGS, "name": "other", "from": ["other/#"]}]})
        for node in site.nodes.values():
            served(node)
            served(node, "other")
        stop = threading.Event()
        written = pool.submit(write_until, stop, site.join())
        try:
            for giver, taker in (("readings", "other"), ("other", "readings")):
                had = served(site.node(), giver).messages
                served(site.node(), giver, messages=lambda count, had=had: count > had + 100)
                apply(site.node(), {"streams": [{**READINGS, "name": taker}, {**READINGS, "name": giver, "from": ["other/#"]}]})
        finally:
            stop.set()
        count = written.result()
        write(site.join(), range(count, count + 1))
        reader = site.join()
        reader.subscribe(FLEET, qos=1, props=since("earliest"))
        assert read(reader, count + 1) == list(range(count + 1))


def test_an_edit_in_the_file_hides_no_past_also_after_a_restart(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path, "single") as site:
        node = site.restart(json.dumps({"streams": [READINGS]})).node()
        served(node)
        write(site.join(), range(2))
        moved = json.dumps({"streams": [{**READINGS, "from": ["other/#"]}, {**READINGS, "name": "fleet", "from": [FLEET]}]})
        (tmp_path / "skeinmq.yaml").write_text(moved)
        node.process.send_signal(signal.SIGHUP)
        served(node, "fleet")
        write(site.join(), range(2, 4))
        wait_for_catalog(site.restart(moved).node())
        reader = site.join()
        reader.subscribe(FLEET, qos=1, props=since("earliest"))
        assert read(reader, 4) == [0, 1, 2, 3]


def test_a_stored_reader_goes_on_in_both_streams(tmp_path: pathlib.Path) -> None:
    deployment, facts = unpack("stream-sources", tmp_path)
    with deployment:
        node = deployment.start().wait_whole().nodes["a"]
        served(node)
        served(node, "events")
        reader = Client(node.address, 5).handshake("reader", clean=False, props=LASTING)
        assert sorted(read(reader, 4)) == facts["unread"]
