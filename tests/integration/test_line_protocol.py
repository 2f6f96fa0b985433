"""`format: lines` with incomplete payloads, a wrong URL and a server that answers late."""

import pytest
from admin_document import api
from connectors import Site, example, in_one_batch, says
from databases import publish_all
from influx_connector import SECRETS, influx, reading  # noqa: F401  (a fixture)
from mqtt_client import DEADLINE
from support.broker import wait_until
from targets import WebServer, write_partially, write_to_influxdb_3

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


def dead_letters(site):
    return api(site.running, "/api/v1/connectors/influx/dead", limit=100)["messages"]


def test_the_lines_that_influxdb_3_names_become_dead_letters_without_another_request(tmp_path):
    own_lines = ["m v=1\nm v=2", "no point", "m v=3\na bad=1\nm v=4", "m v=5", "b bad=1\nc bad=1", "m v=6"]
    with WebServer() as web, \
            Site(tmp_path, example("influxdb.md", url=web.url, concurrency=1, payload="${payload|lines}"), secrets=SECRETS) as site:
        web.answer = lambda request: write_partially(request, b"bad")
        with in_one_batch(site):
            publish_all(site, ((f"fleet/{number}/telemetry", lines) for number, lines in enumerate(own_lines)))
        site.wait(state="running", sent=3, dead_letters=3)
        assert len(web.requests) == 1
        reasons = {each["topic"]: each["reason"] for each in dead_letters(site)}
        assert "is not line protocol" in reasons.pop("fleet/1/telemetry")
        assert reasons == {"fleet/2/telemetry": "HTTP 400: invalid column type in a",
                           "fleet/4/telemetry": "HTTP 400: invalid column type in b"}


@pytest.mark.parametrize("payload, bad", [
    pytest.param("m,device=${topic[2]|tag} v=1 ${time_ns}", 130, id="the list ends at 100 lines"),
    pytest.param("n v=1 ${time_ns}\n\nm,device=${topic[2]|tag} v=1 ${time_ns}", 3, id="empty lines have no number")])
def test_a_partial_write_that_proves_nothing_loses_no_message(tmp_path, payload, bad):
    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url, concurrency=1, payload=payload), secrets=SECRETS) as site:
        web.answer = lambda request: write_partially(request, b"bad", most=100)
        with in_one_batch(site):
            publish_all(site, (reading(device, 1, None) for number in range(bad) for device in (number, "bad")))
        site.wait(state="running", sent=bad, dead_letters=bad)
        assert {each["topic"] for each in dead_letters(site)} == {"fleet/bad/telemetry"}


@pytest.mark.parametrize("path, fields", [
    ("/api/v2/write?org=fleet&bucket=raw&precision=ns", {}),
    ("/write?db=raw&u=any&p=${secret:influx}", {"headers": {"a": "b"}}),
    ("/write?db=raw", {"payload": "n v=1 ${time_ns}\n\nm,device=${topic[2]|tag} v=1 ${time_ns}"})], ids=["v2", "v1", "empty line"])
def test_the_older_endpoints_of_influxdb_3_need_one_more_request(tmp_path, path, fields):
    with WebServer() as web, \
            Site(tmp_path, example("influxdb.md", url=web.url + path, concurrency=1, **fields), secrets=SECRETS) as site:
        web.answer = lambda request: write_to_influxdb_3(request, b"bad")
        with in_one_batch(site):
            publish_all(site, (reading(device, 1, None) for number in range(20) for device in (number, f"bad{number}")))
        site.wait(state="running", sent=20, dead_letters=20)
        refused, repeated = web.requests
        assert repeated.path == "/hook/api/v3/write_lp?precision=nanosecond&db=raw"
        assert (repeated.body, repeated.headers["Authorization"]) == (refused.body, "Token hush")


@pytest.mark.parametrize("status", [200, 404])
def test_a_proxy_that_hides_the_newer_endpoint_loses_no_point(tmp_path, status):
    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url + "/write?db=raw", concurrency=1), secrets=SECRETS) as site:
        web.answer = lambda request: status if "/v3/" in request.path else write_to_influxdb_3(request, b"bad")
        with in_one_batch(site):
            publish_all(site, (reading(device, 1, None) for device in (1, "bad", 2)))
        site.wait(state="running", sent=2, dead_letters=1)
        assert sum(len(each.stored) for each in web.requests if each.status == 204) == 2


@pytest.mark.parametrize("second", [500, 404, 204])
def test_a_failure_of_influxdb_3_itself_makes_no_dead_letters(tmp_path, second):
    """`second` is the answer at /api/v3/write_lp: it fails too, a proxy hides it, or it works again."""
    def fail(request):
        if "/v3/" in request.path:
            return second
        cause = b"error from wal: wal is shutdown" if request.body else b"incoming write was empty"
        request.answer_body = b'{"code": "invalid", "message": "write buffer error: %s"}' % cause
        return 400

    with WebServer() as web, Site(tmp_path, example("influxdb.md", url=web.url + "/api/v2/write?bucket=raw"), secrets=SECRETS) as site:
        web.answer = fail
        with in_one_batch(site):
            publish_all(site, (reading(device, 1, None) for device in range(20)))
        if second != 204:
            site.wait(retried=lambda count: count > 80, last_error=says("wal is shutdown"), dead=0)
            web.answer = lambda _: 204
        site.wait(sent=20, dead=0)
