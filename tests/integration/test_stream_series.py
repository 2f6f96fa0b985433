"""GET /api/v1/streams/{name}/series: the numbers of a stream's messages, condensed for a plot."""

import datetime
import json
import pathlib
from collections.abc import Iterator

import pytest
import sparkplug_payloads
from admin_document import api
from declared_queues import Site
from definitions import apply, wait_for_catalog
from streams import MESSAGES, READINGS, SERIES, served, topic_of, write

pytestmark = pytest.mark.asan

FORMATS = [{"name": "packed", "topics": ["fleet/packed/telemetry"], "type": "cbor"},
           {"name": "sparkplug", "topics": ["spBv1.0/#"], "type": "sparkplug"}]


@pytest.fixture
def site(tmp_path: pathlib.Path) -> Iterator[Site]:
    with Site(tmp_path, "single") as running:
        wait_for_catalog(running.restart("{}").node())
        apply(running.node(), {"streams": [READINGS | {"from": [*READINGS["from"], "spBv1.0/#"]}], "formats": FORMATS})
        served(running.node())
        yield running


def pages(site: Site, **query: object) -> list[dict]:
    found = [api(site.node(), SERIES, **query)]
    while cursor := found[-1]["next"]:
        fixed = {name: found[-1][name] for name in ("since", "until", "topic", "field") if found[-1][name]}
        found.append(api(site.node(), SERIES, **query | fixed, cursor=cursor))
    return found


def points(site: Site, **query: object) -> list[dict]:
    return [point for page in pages(site, **query) for point in page["points"]]


def numbers(site: Site, topic: str, payload: bytes) -> dict[str, float]:
    """Publishes the topic's only message."""
    site.join().publish(topic, payload, qos=1)
    return {field: points(site, filter=topic, field=field)[0]["mean"] for field in pages(site, filter=topic)[-1]["fields"]}


def milliseconds(time: str) -> int:
    return round(datetime.datetime.fromisoformat(time).timestamp() * 1000)


def test_each_reading_of_the_topic_is_in_one_step(site: Site) -> None:
    write(site.join(), range(20_000), devices=2)
    found = pages(site, points=10)
    assert (found[0]["topic"], found[0]["field"]) == (topic_of(1), "value")
    assert {topic for page in found for topic in page["topics"]} == {topic_of(0), topic_of(1)}
    assert sum(page["messages"] for page in found) == 20_000
    steps = [point for page in found for point in page["points"]]
    assert sum(each["count"] for each in steps) == 10_000
    assert (min(each["min"] for each in steps), max(each["max"] for each in steps)) == (1, 19_999)
    assert sum(each["mean"] * each["count"] for each in steps) == pytest.approx(sum(range(1, 20_000, 2)))
    since, step = milliseconds(found[0]["since"]), found[0]["step_ms"]
    for each in steps:
        assert 0 <= (milliseconds(each["first_at"]) - since) // step == (milliseconds(each["last_at"]) - since) // step < 10


def test_pages_that_end_inside_a_batch_lose_and_repeat_nothing(site: Site) -> None:
    writer = site.join()
    for number in range(300):
        writer.publish(topic_of(0), json.dumps([number] + [0] * 20_000).encode(), qos=1)
    steps = points(site, field="0")
    assert sum(each["count"] for each in steps) == 300
    assert sum(each["mean"] * each["count"] for each in steps) == pytest.approx(sum(range(300)))


def test_the_period_and_the_topic_select_readings(site: Site) -> None:
    write(site.join(), range(4), devices=2)
    first, *_, last = (row["received_at"] for row in api(site.node(), MESSAGES)["messages"])
    assert [(each["min"], each["max"]) for each in points(site, since=first, until=last, topic=topic_of(0), points=1)] == [(0, 2)]
    assert points(site, since=(milliseconds(last) + 1) * 1000) == points(site, until=(milliseconds(first) - 1) * 1000) == []
    assert points(site, field="other") == points(site, filter="fleet/7/#") == []


def test_numbers_are_found_in_json_texts_and_formats(site: Site) -> None:
    cases = [
        (b"-2.5", {"value": -2.5}), ("21 °C".encode(), {"value": 21}), (b" +40% ", {"value": 40}), (b"1e3 rpm", {"value": 1000}),
        (b'{"a":{"b":[7]},"c":"8","d":null,"e":true,"iccid":8949000000012345678}', {"a.b.0": 7, "c": 8}),
        *((text, {}) for text in (b"on", b"1.2.3", b"12 34", b"0x10", b"nan", b"-inf", b"1e999", b"\xff", b"[" * 10_000, b"")),
    ]
    for device, (payload, wanted) in enumerate(cases):
        assert numbers(site, topic_of(device), payload) == wanted, payload
    assert numbers(site, "fleet/packed/telemetry", b"\xa1\x61t\x17") == {"t": 23}
    payloads = sparkplug_payloads.load()
    assert numbers(site, "spBv1.0/g/NBIRTH/n", payloads["all types"])["Double"] == sparkplug_payloads.VALUES["Double"]
    assert "alias 0" in numbers(site, "spBv1.0/g/NDATA/n", payloads["all types as data"])


def test_an_empty_stream_has_no_points_and_mistakes_are_refused(site: Site) -> None:
    assert [(page["messages"], page["topic"], page["points"]) for page in pages(site)] == [(0, None, [])]
    for wrong in ({"points": 0}, {"points": 1001}, {"since": "soon"}, {"since": "1h", "until": "2h"}, {"filter": "a/#/b"}, {"cursor": "x"}):
        assert api(site.node(), SERIES, status=400, **wrong)["error"].startswith(next(iter(wrong)))
    api(site.node(), "/api/v1/streams/none/series", status=404)
