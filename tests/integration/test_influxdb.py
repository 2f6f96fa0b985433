"""Webhooks with `format: lines` against Debian's InfluxDB: docs/webhooks.md."""

import signal
import subprocess

import pytest
from admin_document import api
from connectors import Numbers, Site, example, write_config
from databases import publish_all
from influx_connector import SECRETS, influx, reading  # noqa: F401  (a fixture)
from support.broker import program

pytestmark = pytest.mark.asan


def test_1000_messages_of_one_topic_at_once_are_1000_points(tmp_path, influx):  # noqa: F811
    with Site(tmp_path, example("influxdb.md", url=influx.write_url("many")), secrets=SECRETS) as site:
        shown = site.control("connectors", "try", "influx", "--topic", "fleet/hall 7/telemetry", "--message", '{"temperature": 21.5}')
        assert shown.startswith("readings,device=hall\\ 7 celsius=21.5 1") and shown.count("\n") == 1
        publish_all(site, (reading(7, number, "ok") for number in range(1000)))
        site.wait(state="failing", last_error="HTTP 404", dead=0)
        influx.ask("CREATE DATABASE many")
        site.wait(sent=1000)
        assert [row["celsius"] for row in influx.ask("SELECT celsius FROM readings", "many")] == list(range(1000))


def test_no_device_writes_another_point_tag_or_field(tmp_path, influx):  # noqa: F811
    influx.ask("CREATE DATABASE hostile")
    texts = ["a b", "a,b=c", 'a" x=1,y="', 'a\\"', "ä\\b", '"', "=", " 4 celsius=99 1"]
    good = [reading(text, 1, text) for text in texts] + [reading("slash", "2.5", "ends with \\"), reading("empty", 1e-7, "")]
    forged = "\nreadings,device=4 celsius=99"
    bad = [reading(3, 1, forged), reading(forged, 1, ""), reading("a\\", 1, ""), reading("a\\,b=c", 1, ""), reading("", 1, ""),
           reading(3, "1,x=2", ""), reading(3, "NaN", ""), reading(3, None, ""), reading(3, "1e999", ""), ("fleet/3/telemetry", b"\xff")]
    with Site(tmp_path, example("influxdb.md", url=influx.write_url("hostile")), secrets=SECRETS) as site:
        site.control("connectors", "pause", "influx")
        publish_all(site, [*bad, *good, *[reading(3, "1e999", "")] * 25, reading("last", 1, "")])  # InfluxDB itself refuses these
        site.control("connectors", "resume", "influx")
        site.wait(state="running", sent=len(good) + 1, dead_letters=len(bad) + 25)
        rows = influx.ask("SELECT * FROM /.*/", "hostile")
        assert {tuple(row) for row in rows} == {("time", "celsius", "device", "state")}
        assert [(row["device"], row["celsius"], row["state"]) for row in rows] == [
            *((text, 1, text) for text in texts), ("slash", 2.5, "ends with \\"), ("empty", 1e-7, ""), ("last", 1, "")]
        reasons = {each["reason"] for each in api(site.running, "/api/v1/connectors/influx/dead", limit=100)["messages"]}
        assert {"${payload.temperature} is not a number", "${payload.state} has a line break or is not UTF-8"} <= reasons


@pytest.mark.slow
@pytest.mark.parametrize("kills, between", [(2, 200), pytest.param(20, 3300, marks=pytest.mark.long)])
def test_kills_neither_lose_nor_double_a_point(tmp_path, influx, kills, between):  # noqa: F811
    influx.ask(f"CREATE DATABASE kills{kills}")
    connector = {"name": "i", "type": "http", "format": "lines", "url": influx.write_url(f"kills{kills}"), "from": ["t/#"],
                 "payload": "${topic[1]|tag},by=${client_id|tag} value=${payload|number}i ${time_ns}"}
    with Site(tmp_path, connector) as site, Numbers(lambda: [site.address], "t") as numbers:
        for kill in range(kills):
            numbers.progress(between)
            site.again("kill")
            if kill % 2 == 0:
                numbers.progress(between)
                influx.end(signal.SIGKILL)
                influx.start()
        count = numbers.finish()
        site.again("stop").wait(state="running", queued_messages=0, dead_letters=0)
        (row,) = influx.ask("SELECT count(value), sum(value) FROM t WHERE \"by\" = 'numbers-t'", f"kills{kills}")
        assert (row["count"], row["sum"]) == (count, count * (count + 1) // 2)
        answer = api(site.running, "/api/v1/connectors/i/try", "POST", {"topic": "t/1", "payload": "1"})
        assert (answer["result"], answer["error"]) == ("dead", "the message has no ${client_id}")


@pytest.mark.parametrize("changes, error", [
    ({"payload": "${payload}"}, "${payload} comes from a client and needs an encoding"),
    ({"payload": 'm s="${payload.s|quoted}"'}, "without quotes of its own"),
    ({"url": "http://127.0.0.1/write?db=${topic[1]}"}, "unknown placeholder"),
])
def test_a_value_of_a_device_needs_its_encoding(tmp_path, changes, error):
    config = write_config(tmp_path, [example("influxdb.md", headers={"a": "b"}, **changes)])
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", config], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and error in done.stderr, done
