"""`format: lines` with incomplete payloads, a wrong URL and a server that answers late."""

import pytest
from admin_document import api
from connectors import Site, example
from databases import publish_all
from mqtt_client import DEADLINE
from support.broker import wait_until
from targets import WebServer
from test_influxdb import SECRETS, influx, reading  # noqa: F401  (a fixture)
from test_postgres import in_one_batch, says

pytestmark = pytest.mark.release


def test_a_wrong_url_is_failing_and_keeps_the_messages(tmp_path, influx):  # noqa: F811  (a fixture)
    with Site(tmp_path, example("influxdb.md", url=influx.write_url("")), secrets=SECRETS) as site:
        publish_all(site, (reading(number % 50, number, None) for number in range(200)))
        site.wait(state="failing", last_error=says("database is required"), dead=0)
        influx.ask("CREATE DATABASE mended")
        site.reconfigure(example("influxdb.md", url=influx.write_url("mended")))
        site.wait(state="running", sent=200, dead_letters=0)
        assert {tuple(row) for row in influx.ask("SELECT * FROM readings", "mended")} == {("time", "celsius", "device")}


def test_devices_write_their_own_lines(tmp_path, influx):  # noqa: F811  (a fixture)
    influx.ask("CREATE DATABASE own")
    with Site(tmp_path, example("influxdb.md", url=influx.write_url("own"), payload="${payload|lines}"), secrets=SECRETS) as site:
        with in_one_batch(site):
            publish_all(site, [("fleet/7/telemetry", lines) for lines in ("m v=1 5\r\nm v=2\r\n", 'm s="open', "m v=3\0", "m v=x")])
        site.wait(state="running", sent=2, dead_letters=2)
        assert [row["v"] for row in influx.ask("SELECT v FROM m", "own")] == [1, 2, 3]


def test_a_server_that_refuses_empty_requests_is_not_failing(tmp_path):
    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url, concurrency=1), secrets=SECRETS) as site:
        web.answer = lambda request: 400 if b"bad" in request.body or not request.body else 200
        publish_all(site, [reading("bad", 1, None), reading("good", 1, None)])
        site.wait(state="running", sent=1, dead_letters=1)


def test_one_request_on_each_connection_carries_20000_points_of_1000_topics(tmp_path):
    """InfluxDB 3 answers once a second. tests/bench/slow_target.py measures the rate."""
    def in_flight():
        return api(site.running, "/api/v1/clients/%24connector%2Finflux")["inflight"]

    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url), secrets=SECRETS) as site:
        with in_one_batch(site):
            publish_all(site, (reading(number % 1000, 1, "x" * 300) for number in range(25_000)))
            wait_until(lambda: in_flight() == 25_000, DEADLINE, "the window holds them all")
        site.wait(sent=25_000)
        assert sum(sorted(each.body.count(b"\n") for each in web.requests)[-8:]) >= 20_000


def test_batches_are_large_again_once_a_refused_point_is_found(tmp_path):
    """Against a server that answers once a second, each small request delays all other points."""
    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url, concurrency=1), secrets=SECRETS) as site:
        web.answer = lambda request: 400 if b"bad" in request.body else 204
        good = [reading(number % 50, 1, None) for number in range(1000)]
        with in_one_batch(site):
            publish_all(site, [*good, reading("bad", 1, None), *good])
        site.wait(sent=2000, dead_letters=1)
        bodies = [each.body for each in web.requests if each.body]
        found = next(place for place, body in enumerate(bodies) if b"bad" in body and body.count(b"\n") == 1)
        assert len(bodies[found + 1:]) <= 3
