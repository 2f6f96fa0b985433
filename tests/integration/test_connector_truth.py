"""A connector that does not deliver, and its dead letters, show in explain, in traces and in the overview."""

import pytest
from admin_document import api
from connector_traces import Steps, explained
from connectors import Site
from mqtt_client import DEADLINE
from support import metrics
from support.broker import wait_until
from targets import WebServer

pytestmark = pytest.mark.tsan


def messages_out(site):
    return api(site.running, "/api/v1/overview")["nodes"][0]["messages_out_total"]


def test_a_failing_connector_has_not_delivered(tmp_path):
    with WebServer() as web, Site(tmp_path, {"name": "h", "type": "http", "url": web.url, "from": ["t/#"]}) as site:
        accept, web.answer = web.answer, lambda request: 401
        steps = Steps(site, topic="t/#")
        site.guest().publish("t/first", b"1", qos=1)
        row = explained(site, would="queue", connector={"state": "failing", "dead_letters": 0})
        assert "connector h is failing" in row["why"] and "401" in row["why"]
        assert "failing" in site.control("explain", "t/a")
        steps.wait("t/first", "queued", "connector h is failing")
        site.guest().publish("t/second", b"2", qos=1)
        steps.wait("t/second", "queued", "401")
        assert "sent" not in dict(steps.all("t/second"))
        assert messages_out(site) == metrics.value(site.running, "skeinmq_messages_total", direction="out", qos="1") == 0
        assert not [row for row in api(site.running, "/api/v1/clients")["clients"] if row["client_id"].startswith("$")]
        assert len(api(site.running, "/api/v1/clients", prefix="$connector/")["clients"]) == 2
        web.answer = accept
        steps.wait("t/second", "acknowledged", "the connector has finished")
        explained(site, would="deliver", connector={"state": "running", "dead_letters": 0})
        wait_until(lambda: messages_out(site) == 2, DEADLINE, "both count as messages out")
        site.control("connectors", "pause", "h")
        assert "connector h is paused" in explained(site, would="queue")["why"]


def test_a_dead_letter_is_not_acknowledged(tmp_path):
    with WebServer() as web, Site(tmp_path, {"name": "h", "type": "http", "url": web.url, "from": ["t/#"]}) as site:
        web.answer = lambda request: 422
        by_topic, by_client = Steps(site, topic="t/#"), Steps(site, client_id="pump")
        pump = site.join("pump")
        pump.publish("t/one", b"1", qos=1)
        pump.publish("t/zero", b"0", qos=0)
        by_topic.wait("t/zero", "dead_letter", "422")
        site.wait(dead_letters=2, queued_messages=0)
        for steps in (by_topic, by_client):
            step, why = steps.all("t/one")[-1]
            assert step == "dead_letter" and "422" in why
        assert "dead letters: 2" in explained(site, connector={"state": "running", "dead_letters": 2})["why"]
        assert messages_out(site) == 0
