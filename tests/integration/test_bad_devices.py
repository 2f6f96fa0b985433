"""One device sends what a web server refuses or fails on, and the messages of the others go on."""

import json
import time

import pytest
from connectors import Site
from mqtt_client import DEADLINE
from retained_load import publish_many
from support.broker import wait_until
from targets import WebServer

pytestmark = pytest.mark.asan

GOOD = [f"t/{number}/value" for number in range(16)]


@pytest.fixture
def web():
    with WebServer() as server:
        yield server


def hook(web, **fields):
    return {"name": "h", "type": "http", "url": web.url, "from": ["t/#"], "window": 100, **fields}


def failing_on(word, status):
    return lambda request: status if word in request.body else 200


def publish(site, topics, payload=b"1"):
    publish_many(site.guest(), topics, payload, retain=False)


def test_a_run_of_refusals_waits_for_another_device_and_holds_up_none(tmp_path, web):
    web.answer = failing_on(b"t/bad", 422)
    with Site(tmp_path, hook(web)) as site:
        publish(site, ["t/bad"] * 60)
        site.wait(state="failing", dead_letters=20, queued_messages=40)
        publish(site, GOOD)
        site.wait(state="running", sent=len(GOOD), dead_letters=60, queued_messages=0)


@pytest.mark.parametrize("fields", [{}, {"max_refusals": "unlimited"}])
def test_a_device_that_fills_the_window_holds_up_no_other(tmp_path, web, fields):
    web.answer = failing_on(b"t/bad/", 422)
    with Site(tmp_path, hook(web, concurrency=1, **fields)) as site:
        publish(site, GOOD)
        site.wait(sent=len(GOOD))
        publish(site, ["t/bad/a", "t/bad/b"] * 125 + GOOD)
        site.wait(sent=2 * len(GOOD))


@pytest.mark.nightly
@pytest.mark.parametrize(("status", "dead"), [(400, 0), (422, 20)])
def test_a_server_that_refuses_every_device_makes_no_more_dead_letters(tmp_path, web, status, dead):
    with Site(tmp_path, hook(web, concurrency=1)) as site:
        publish(site, GOOD)
        site.wait(sent=len(GOOD))
        web.answer = lambda request: status
        publish(site, GOOD * 10)
        wait_until(lambda: sum(len(json.loads(each.body)) == 1 for each in web.requests if each.status == status) > 20 + len(GOOD),
                   DEADLINE, "each topic was tried alone")
        site.wait(state="failing", dead_letters=dead)
        web.answer = lambda request: 200
        site.wait(state="running", dead_letters=dead, sent=11 * len(GOOD) - dead)


def test_a_message_that_the_server_fails_on_holds_up_its_own_topic_only(tmp_path, web):
    web.answer = failing_on(b"poison", 500)
    with Site(tmp_path, hook(web, concurrency=1)) as site:
        site.control("connectors", "pause", "h")
        publish(site, ["t/bad"], b"poison")
        publish(site, ["t/bad", *GOOD])
        site.control("connectors", "resume", "h")
        site.wait(state="retrying", last_error="HTTP 500", sent=len(GOOD), dead_letters=0, queued_messages=2)
        publish(site, ["t/bad"] * 150 + GOOD)
        site.wait(state="running", sent=2 * len(GOOD) + 151, dead_letters=1, queued_messages=0)
        assert "HTTP 500" in site.control("connectors", "dead", "h")


def test_a_status_that_one_device_causes_makes_its_message_a_dead_letter(tmp_path, web):
    web.answer = failing_on(b"t/unknown", 404)
    with Site(tmp_path, hook(web, concurrency=1)) as site:
        publish(site, ["t/unknown", *GOOD])
        site.wait(state="running", sent=len(GOOD), dead_letters=1)


def test_retry_after_pauses_all_lanes(tmp_path, web):
    times = []

    def answer(request):
        times.append(time.monotonic())
        request.answer_headers = {"Retry-After": "2"}
        return 429 if len(times) == 1 else 200

    web.answer = answer
    with Site(tmp_path, hook(web)) as site:
        publish(site, GOOD[:1])
        site.wait(retried=1)
        publish(site, GOOD[1:])
        site.wait(sent=len(GOOD))
        assert times[1] - times[0] > 1.9
        assert sorted(each["topic"] for request in web.requests[1:] for each in json.loads(request.body)) == sorted(GOOD)
