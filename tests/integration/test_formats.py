"""Formats (docs/payload-formats.md), with payloads from Python's protobuf, cbor2 and msgpack."""

import base64
import contextlib
import datetime
import decimal
import json
import re
import runpy
import subprocess

import cbor2
import msgpack
import pytest
import yaml
from admin_client import ctl_path
from admin_document import api
from connectors import DOCS, Cluster, Site, example, letters, says, wait_for, write_config
from databases import publish_all, table_of_the_manual
from definitions import DEFINITIONS, PAYLOAD_FORMAT_INVALID, apply, listed, wait_for_catalog
from deployment import unpack
from formatted import EACH_TYPE, READING, READING_JSON, db, definitions_of, postgres, target_of  # noqa: F401  (fixtures)
from influx_connector import SECRETS, influx  # noqa: F401  (a fixture)
from mqtt_client import DEADLINE
from support.broker import program, wait_until
from targets import WebServer

pytestmark = pytest.mark.asan

FORMAT = definitions_of("payload-formats.md")
TOPIC = "fleet/sensor-1/telemetry"
HOT = bytes.fromhex("0d0000aa42")  # 85 degrees
COPY = {"name": "copy", "type": "republish", "from": ["fleet/#"], "select": "SELECT 'json' AS topic, payload FROM messages",
        "publish_to": ["json"]}
ALL_TYPES = """syntax = "proto3";
enum Mode { OFF = 0; HEAT = 1; }
message All {
  message Place { double lat = 1; }
  float temperature = 1; double precise = 2; int32 i32 = 3; int64 i64 = 4; uint32 u32 = 5; uint64 u64 = 6; sint32 s32 = 7; sint64 s64 = 8;
  fixed32 f32 = 9; fixed64 f64 = 10; sfixed32 sf32 = 11; sfixed64 sf64 = 12; bool on = 13; string state = 14; bytes raw = 15;
  Mode mode = 16; repeated sint32 samples = 17; map<int32, string> names = 18; Place place = 19; float nan = 20; int32 zero = 21;
  optional int32 absent = 22;
}"""
PLAIN = {"temperature": 21.5, "precise": 0.1, "i32": -2**31, "i64": -2**63, "u32": 2**32 - 1, "u64": 2**64 - 1, "s32": -7, "s64": 2**63 - 1,
         "f32": 2**32 - 1, "f64": 2**64 - 1, "sf32": -1, "sf64": -2**63, "on": True, "state": 'Küche "1"', "mode": "HEAT",
         "samples": [-1, 0, 300], "place": {"lat": 59.74634}, "zero": 0}
SENT = {**PLAIN, "raw": b"\x00\xff", "names": {-1: "a"}, "nan": float("nan")}
DECODED = {**PLAIN, "raw": "AP8=", "names": {"-1": "a"}, "nan": None}
MOMENT = datetime.datetime(2027, 1, 1, tzinfo=datetime.UTC)


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as running:
        wait_for_catalog(running.running)
        yield running


def in_each_format(folder):
    """{type: (the payload, its JSON)}"""
    (folder / "all.proto").write_text(ALL_TYPES)
    subprocess.run(["protoc", "--python_out=.", "all.proto"], cwd=folder, check=True)
    return {"protobuf": (runpy.run_path(folder / "all_pb2.py")["All"](**SENT).SerializeToString(), DECODED),
            "cbor": (cbor2.dumps({**SENT, "at": MOMENT, "iccid": 89882280666012345678, "kwh": decimal.Decimal("273.15")}, canonical=True),
                     {**DECODED, "at": "2027-01-01T00:00:00Z", "iccid": 89882280666012345678, "kwh": 273.15}),
            "msgpack": (msgpack.packb({**SENT, "at": MOMENT}, datetime=True), {**DECODED, "at": "2027-01-01T00:00:00Z"})}


def test_all_types_reach_postgres_influxdb_a_webhook_and_viewers_exactly(tmp_path, db, influx):  # noqa: F811
    payloads = in_each_format(tmp_path)
    formats = [{"name": kind, "topics": [f"fleet/{kind}/#"], "type": kind} for kind in payloads]
    formats[0]["proto"] = ALL_TYPES
    db.ask("CREATE TABLE seen (device text, payload jsonb, bytes bytea)")
    influx.ask("CREATE DATABASE formats")
    everything = {"from": ["fleet/#"]}
    line = ("readings,device=${topic[2]|tag} celsius=${payload.temperature|number},low=${payload.i64|number}i,"
            "state=${payload.state|quoted} ${time_ns}")
    with WebServer() as web, WebServer() as raw, Site(
            tmp_path, db.connector("INSERT INTO seen SELECT level[2], payload, payload_bytes FROM messages", **everything),
            example("influxdb.md", url=influx.write_url("formats"), payload=line),
            {"name": "web", "type": "http", "url": web.url, **everything},
            {"name": "raw", "type": "http", "url": raw.url, "format": "raw", **everything}, secrets=SECRETS, formats=formats) as site:
        for kind, (payload, _) in payloads.items():
            site.guest().publish(f"fleet/{kind}/telemetry", payload, 1, retain=True)
        for name in ("db", "influx", "web", "raw"):
            site.wait(name, sent=3)
        assert {kind: (bytes(sent), read) for kind, sent, read in db.ask("SELECT device, bytes, payload FROM seen")} == payloads
        assert {each["topic"].split("/")[1]: (base64.b64decode(each["payload_base64"]), each["payload"])
                for each in web.taken()} == payloads
        assert {request.body for request in raw.requests} == {payload for payload, _ in payloads.values()}
        assert [(row["celsius"], row["low"], row["state"]) for row in influx.ask("SELECT * FROM readings", "formats")] == [
            (21.5, -2**63, PLAIN["state"])] * 3
        assert {each["decoded"]["format"]: (base64.b64decode(each["payload_base64"]), json.loads(each["decoded"]["json"]))
                for each in api(site.running, "/api/v1/retained", filter="fleet/#")["messages"]} == payloads


def test_the_tutorial_needs_only_the_format(tmp_path, db):  # noqa: F811
    files = dict(re.findall(r"^cat >(\w+)\.yaml <<EOF\n(.*?)^EOF$", (DOCS / "getting-started.md").read_text(), re.M | re.S))
    db.ask(table_of_the_manual(0))
    with Site(tmp_path, targets=[target_of(db)]) as site:
        wait_for_catalog(site.running)
        for document in (files["readings"], files["alarms"], FORMAT):
            assert apply(site.running, document)["warnings"] == []
        backend = site.guest()
        backend.subscribe("alarms/#", qos=1)
        publish_all(site, [(TOPIC, READING), (TOPIC, HOT), ("tenants/acme/" + TOPIC, b""), (TOPIC, b'{"temperature": 90.5}')])
        assert [json.loads(backend.take(topic="alarms/sensor-1").payload)["temperature"] for _ in range(2)] == [85, 90.5]
        site.wait("readings", sent=4)
        assert sorted(db.column("SELECT celsius FROM readings")) == [0, 21.5, 85, 90.5]


def test_what_does_not_decode_is_a_dead_letter_until_the_format_is_corrected(tmp_path, db):  # noqa: F811
    db.ask("CREATE TABLE seen (payload jsonb)")
    bad = {b"\x82\x01": "at byte 2, the data ends", b"\x81" * 50_000: "nested more than 32", bytes((1 << 20) + 1): "1048577 bytes; allowed",
           READING: "at byte 1, more data follows"}
    with WebServer() as web, Site(
            tmp_path, db.connector("INSERT INTO seen SELECT payload FROM messages", **{"from": ["fleet/#"]}), COPY,
            {"name": "web", "type": "http", "url": web.url, "from": ["fleet/#"]},
            {"name": "line", "type": "http", "url": web.url, "from": ["fleet/#"], "payload": "${payload.serial}"}) as site:
        wait_for_catalog(site.running)
        apply(site.running, {"formats": [{"name": "reading", "topics": ["fleet/#"], "type": "cbor"}]})
        publish_all(site, [(TOPIC, each) for payload in bad for each in (cbor2.dumps({"serial": 1}), payload)])
        for name in ("db", "copy", "web", "line"):
            site.wait(name, sent=4, dead_letters=4)
            dead = api(site.running, f"/api/v1/connectors/{name}/dead")["messages"]
            for letter, (payload, reason) in zip(dead, bad.items(), strict=True):
                assert reason in letter["reason"] and payload.startswith(base64.b64decode(letter["payload_base64"]))
        apply(site.running, FORMAT)
        assert letters(site)[-1]["decoded"]["json"] == READING_JSON
        site.control("connectors", "replay", "db")
        site.wait("db", sent=5, dead_letters=3)
        assert json.loads(READING_JSON) in db.column("SELECT payload FROM seen")


def test_a_stored_format_applies_to_the_backlog_of_a_files_rule_after_a_crash(tmp_path):
    with Site(tmp_path, COPY) as site:
        wait_for_catalog(site.running)
        site.join("backend").subscribe("json", qos=1)
        site.control("rules", "pause", "copy")
        publish_all(site, [(TOPIC, READING)])
        apply(site.running, FORMAT)
        site.again("kill")
        site.control("rules", "resume", "copy")
        backend = site.join("backend")
        assert backend.take(topic="json").payload.decode() == READING_JSON
        site.guest().publish(TOPIC, b"", 1, retain=True)
        assert backend.take(topic="json").payload == b""


def test_a_check_refuses_what_does_not_decode(site):
    apply(site.running, {**FORMAT, "checks": [{"name": "c", "topics": [TOPIC], "require": "payload IS NOT NULL"}]})
    site.guest().publish(TOPIC, READING, 1)
    for payload in (READING[:3], b'{"temperature": 21.5'):
        site.guest().publish(TOPIC, payload, 1, ok=(PAYLOAD_FORMAT_INVALID,))
    site.running.wait_log("check.failed", "cannot decode the payload")
    api(site.running, f"{DEFINITIONS}/formats/reading/pause", "POST")
    site.guest().publish(TOPIC, READING[:3], 1)


def test_unknown_fields_are_counted_and_are_a_problem_of_the_device(tmp_path):
    with WebServer() as web, Site(tmp_path, {"name": "web", "type": "http", "url": web.url, "from": ["fleet/#"]}, COPY, **FORMAT) as site:
        site.join("sensor-1").publish(TOPIC, READING + b"\x38\x01", 1)
        for name in ("web", "copy"):
            site.wait(name, sent=1, last_notice=says("the schema lacks field 7 of Reading"))
        names_it = says("sensor-1", "unknown_fields", "field 7 of Reading")
        wait_until(lambda: names_it(site.control("clients", "problems")), DEADLINE, "the device has the problem")


def test_the_command_line_shows_json(site, tmp_path):
    apply(site.running, {**FORMAT, "connectors": [COPY]})
    (sample := tmp_path / "sample.bin").write_bytes(READING)
    assert site.control("formats", "try", "reading", "--file", sample) == READING_JSON + "\n"
    assert "no such format" in site.control("formats", "try", "raeding", "--file", sample, code=3)
    assert says("format     reading", f"decoded: {READING_JSON}", "json ")(site.control("explain", TOPIC, "--file", sample))
    assert READING_JSON in site.control("connectors", "try", "copy", "--topic", TOPIC, "--file", sample)
    assert "passed" in site.control("rules", "try", "--require", "as_number('serial') = 7", "--topic", TOPIC, "--file", sample)
    trace = api(site.running, "/api/v1/traces", "POST", {"topic": "#"}, status=201)["id"]
    for flags, wanted in (((), f"{TOPIC} {READING_JSON}\n".encode()), (("--raw",), READING + b"\n")):
        with subprocess.Popen([ctl_path(), "subscribe", TOPIC, "--count", "1", "--seconds", str(int(DEADLINE)), *flags, "--server",
                               site.running.admin_url()], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as follower:
            assert b"following" in follower.stderr.readline()
            site.guest().publish(TOPIC, READING, 1, retain=True)
            assert follower.stdout.read() == wanted
    site.guest().publish("without/format", b"private", 1)
    events = api(site.running, f"/api/v1/traces/{trace}")["events"]
    assert [(each["step"], each["decoded"]["json"]) for each in events if "decoded" in each] == [("received", READING_JSON)] * 2
    assert site.control("retained", "show", "fleet/#") == f"{TOPIC} {READING_JSON}\n"
    sample.write_bytes(READING[:3])
    assert "at byte 1, the data ends before its value does" in site.control("formats", "try", "reading", "--file", sample, code=1)


def test_apply_reads_a_schemas_files_and_diff_warns_of_a_new_type(site, tmp_path):
    stored = EACH_TYPE[0]
    (tmp_path / "schemas").mkdir()
    (file := tmp_path / "f.yaml").write_text("formats: [{name: reading, topics: [protobuf], type: protobuf, message: Reading,\n"
                                             "           proto: schemas/reading.proto}]")
    assert "reading.proto: cannot be read" in site.control("apply", "-f", file, code=2)
    (tmp_path / "schemas/reading.proto").write_text(stored["proto"])
    assert says("f.yaml:1:11", "proto: line 3, column 42", "lacks unit.proto")(site.control("apply", "-f", file, code=3))
    (tmp_path / "schemas/unit.proto").write_text(stored["imports"]["unit.proto"])
    site.control("apply", "-f", file)
    exported = site.control("definitions", "export")
    assert yaml.safe_load(exported) == {"formats": [stored]} and apply(site.running, exported)["changes"] == []
    (tmp_path / "schemas/reading.proto").write_text(stored["proto"].replace("float", "double"))
    assert "field 1 of Reading changes from float to double" in site.control("diff", "-f", file, code=1)


def test_a_large_schema_is_stored_without_its_comments(site, tmp_path):
    comments = "// What this field means, at the length that a well documented schema has for it.\n" * 1500
    (tmp_path / "r.proto").write_text('import "unit.proto";\nmessage R { optional float temperature = 1; }\n' + comments)
    (tmp_path / "unit.proto").write_text("message Unit {}\n" + comments * 2)
    (tmp_path / "f.yaml").write_text("formats: [{name: r, topics: [r], type: protobuf, proto: r.proto}]")
    (tmp_path / "sample").write_bytes(HOT)
    site.control("apply", "-f", tmp_path / "f.yaml")
    apply(site.running, {"formats": [{"name": "inline", "topics": ["i"], "type": "protobuf", "proto": comments * 3 + "message R {}"}]})
    assert site.control("formats", "try", "r", "--file", tmp_path / "sample") == '{"temperature":85.0}\n'
    exported = site.control("definitions", "export")
    assert "documented" not in exported and apply(site.running, exported)["changes"] == []


def test_extensions_of_a_payload_get_a_warning_and_those_of_options_do_not(site):
    def warnings(extension):
        proto = f'import "google/protobuf/descriptor.proto"; message R {{ extensions 100 to 200; }} extend {extension}'
        return apply(site.running, {"formats": [{"name": "r", "topics": ["r"], "type": "protobuf", "proto": proto}]})["warnings"]

    assert warnings("google.protobuf.FieldOptions { optional int32 size = 1010; }") == []
    (warning,) = warnings("R { optional float temperature = 100; }")
    assert "format 'r': extensions are not decoded, so the JSON lacks 'temperature'" in warning


def test_each_applied_folder_has_its_own_schemas(site, tmp_path):
    common = {"x": "message Meta { optional sint32 celsius = 1; }", "y": "message Meta { optional uint32 serial = 1; }"}
    for name, place in (("x", "common.proto"), ("y", "schemas/common.proto")):
        (tmp_path / name / "schemas").mkdir(parents=True)
        (tmp_path / name / "f.yaml").write_text(f"formats: [{{name: {name}, topics: [{name}], type: protobuf, proto: schemas/r.proto}}]")
        (tmp_path / name / "schemas/r.proto").write_text('import "common.proto"; message R { optional Meta m = 1; }')
        (tmp_path / name / place).write_text(common[name])
    site.control("apply", "-f", tmp_path / "x", "-f", tmp_path / "y")
    stored = yaml.safe_load(site.control("definitions", "export"))["formats"]
    assert {each["name"]: each["imports"]["common.proto"].strip() for each in stored} == common


@pytest.mark.parametrize(("fields", "error"), [
    ({"type": "avro"}, "protobuf, cbor, msgpack or sparkplug"), ({"type": "protobuf"}, "'formats[0].proto' is missing"),
    ({"type": "cbor", "proto": "message A {}"}, "is not for the type cbor"), ({"type": "cbor", "topics": ["a/#/b"]}, "topic filters"),
    ({"type": "protobuf", "proto": "message A {"}, "proto: line 1, column 12"),
    ({"type": "protobuf", "proto": "a.proto"}, "text is needed"),
    ({"type": "protobuf", "proto": "message A {}", "imports": ["b.proto"]}, "a map from a file's name to its text")])
def test_a_file_with_a_wrong_format_is_refused(tmp_path, fields, error):
    config = write_config(tmp_path, [], formats=[{"name": "f", "topics": ["a"], **fields}])
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", config], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and error in done.stdout + done.stderr, done


def test_a_format_that_another_hides_gets_a_warning(site):
    formats = [{"name": "special", "topics": ["a/1"], "type": "cbor"}, {"name": "general", "topics": ["a/+"], "type": "msgpack"}]
    (warning,) = apply(site.running, {"formats": formats})["warnings"]
    assert "format 'special': it never applies to 'a/1', because 'general' comes first" in warning


def test_stored_formats_open(tmp_path):
    deployment, _ = unpack("formats", tmp_path)
    with deployment:
        node = deployment.start().wait_whole().nodes["a"]
        assert [each["fields"] for each in listed(node).values()] == sorted(EACH_TYPE, key=lambda each: each["name"])
        assert [each["decoded"]["json"] for each in api(node, "/api/v1/retained", filter="protobuf")["messages"]] == [
            '{"temperature":21.5,"unit":"CELSIUS"}']


def test_a_format_acts_on_every_node_once_apply_returns(tmp_path):
    with contextlib.closing(Cluster(tmp_path / "cluster")) as cluster:
        nodes = list(cluster.nodes.values())
        wait_for_catalog(*nodes)
        apply(nodes[0], {**FORMAT, "connectors": [COPY], "checks": [{"name": "c", "topics": [TOPIC], "require": "as_number('serial')"}]})
        for node in nodes:
            api(node, "/api/v1/publish", "POST", {"topic": TOPIC, "payload_base64": base64.b64encode(READING).decode()})
        wait_for(nodes[0], "copy", sent=len(nodes))
