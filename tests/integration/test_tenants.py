"""A tenant's client reaches nothing of another tenant, whatever its rules say; and a tenant keeps to its quotas."""

import itertools
import json
import time

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api, quoted
from builtin_users import (BAD_CLIENT_ID, BAD_PASSWORD, NOT_AUTHORIZED, add_user, answer_to, ctl, log_in, may_publish, may_subscribe,
                           start_node)
from etcd import LASTING
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from support.metrics import Scrape, value
from tenants import QUOTA_EXCEEDED, Tenant, back_end, burst, config_of, gets_nothing

pytestmark = pytest.mark.asan

_numbers = itertools.count()


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    config = config_of(queues=[{"name": "all", "from": "tenants/+/job"}, {"name": "tenant.own", "from": "tenants/queued/task"},
                               {"name": "billing", "from": "tenants/billed/use"}],
                       receipts=[{"topics": ["tenants/+/cmd"]}], stamps=[{"topics": ["tenants/+/stamped"]}], presence={"events": True},
                       queue_rules=[{"user_name": "kept:*", "queue_qos0": True}, {"user_name": "lossy:*", "when_full": "drop"}])
    with start_node(tmp_path_factory.mktemp("tenants"), config) as started:
        yield started


@pytest.fixture
def acme(node):
    return Tenant(node, f"t{next(_numbers)}")


@pytest.fixture
def other(node, acme):
    return Tenant(node, acme.name + "x")


@pytest.fixture
def spy(other):
    """A client of the other tenant that subscribes to all it can, and has got nothing in the end."""
    client = other.join("pump")
    client.subscribe("#", "$share/g/up/#", "$queue/up/#", "$queue/all", "$queue/own", "$queue/all/tenants/+/job", qos=1)
    yield client
    gets_nothing(client)


# --- separate topics and client ids ---

@pytest.mark.parametrize("payload", [b"small", b"x" * 100_000], ids=len)
def test_the_back_end_sees_the_prefix_and_the_tenant_does_not(node, acme, spy, payload):
    pump, backend = acme.join("pump"), back_end(node, "pump")
    backend.subscribe("tenants/+/up/#", qos=1)
    pump.subscribe("down/+", qos=1)
    for topic in ("up/t", ""):
        pump.publish(topic, payload, qos=1, props=[(wire.TOPIC_ALIAS, 1)])
        backend.take(topic=acme.prefix + "up/t", payload=payload)
    backend.publish(acme.prefix + "down/1", payload, qos=1)
    pump.take(topic="down/1", payload=payload)
    assert pump.unsubscribe(acme.prefix + "down/+", "down/+").codes == [0x11, 0]
    backend.publish(acme.prefix + "down/1", qos=1, ok=[0x10])
    assert [acme.figure(name) for name in ("messages_received", "sent_bytes", "connections")] == [2, len(payload), 1]
    assert value(node, "skeinmq_tenant_received_bytes_total", tenant=acme.name) == 2 * len(payload)


def test_wills_retained_messages_and_response_topics_stay_inside(node, acme, other, spy):
    backend, reply = back_end(node), [(wire.CONTENT_TYPE, "a"), (wire.RESPONSE_TOPIC, other.prefix + "cmd"), (wire.CORRELATION_DATA, b"1")]
    backend.subscribe(acme.prefix + "tenants/#", qos=1)
    pump = acme.join("pump", will=wire.will(other.prefix + "will", b"gone", 1, True, reply))
    pump.publish(other.prefix + "kept", b"x", qos=1, retain=True, props=reply)
    pump.drop()
    for topic in ("kept", "will"):
        got = backend.take(topic=acme.prefix + other.prefix + topic)
        assert wire.value_of(got, wire.RESPONSE_TOPIC) == acme.prefix + other.prefix + "cmd"
    late = acme.join()
    late.subscribe("#")
    for topic in ("kept", "will"):
        got = late.take(topic=other.prefix + topic, retain=True)
        assert [(key, wire.value_of(got, key)) for key, _ in reply] == reply
    spy.subscribe("#", qos=1)


def test_the_parent_and_dollar_topics_are_outside(node, acme):
    pump, backend = acme.join(), back_end(node)
    pump.subscribe("#", qos=1)
    for topic in (acme.prefix[:-1], acme.prefix, acme.prefix + "$x"):
        backend.publish(topic, b"x", qos=1, retain=True)
    pump.subscribe("#", qos=1)
    for topic in ("$x", "$SYS/x", "$events/x", "$dead/x", "$share/g/$SYS/x", "$queue/$events/x"):
        assert not may_publish(pump, topic) and not may_subscribe(pump, topic), topic
    backend.subscribe(acme.prefix + "+/will")
    acme.join("willing", will=wire.will("$x/will"))
    acme.join("willing").publish("x/will", qos=1)
    backend.take(topic=acme.prefix + "x/will")
    pump.take(topic="x/will")


def test_groups_and_declared_queues_are_the_tenants_own(node, spy):
    tenant = Tenant(node, "queued")
    pump, worker = tenant.join("pump"), tenant.join("worker")
    burst(pump, [("job", b"1"), ("task", b"2")])
    assert not may_subscribe(worker, "$queue/all")
    worker.subscribe("$queue/own/task", "$share/g/up/#", "$queue/up/#", qos=1)
    worker.take(topic="task")
    burst(pump, [("up/t", b"3")] * 4)
    assert [worker.take().topic for _ in range(8)] == ["up/t"] * 8
    backend = back_end(node)
    backend.subscribe("$queue/all", qos=1)
    backend.take(topic="tenants/queued/job")
    worker.disconnect()
    pump.publish("task", b"of the old tenant", qos=1)
    ctl(node, "tenants", "delete", "queued")
    heir = Tenant(node, "queued").join()
    heir.subscribe("$queue/own", qos=1)
    backend.publish("tenants/queued/task", b"new", qos=1)
    heir.take(payload=b"new")


def test_a_back_ends_group_and_queue_on_one_tenants_topics_lose_nothing_to_that_tenant(node):
    tenant, backend = Tenant(node, "billed"), back_end(node)
    member, payloads = tenant.join(), [b"1", b"2", b"3", b"4"]
    backend.subscribe("$share/g/tenants/billed/use", qos=1)
    member.subscribe("$share/g/use", "$share/billing/use", "$queue/billing", "$queue/billing/use", qos=1)
    burst(tenant.join(), [("use", payload) for payload in payloads])
    assert sorted(backend.take().payload for _ in payloads) == payloads
    assert sorted(member.take().payload for _ in payloads * 2) == sorted(payloads * 2)
    assert member.unsubscribe("$share/g/use").codes == [0]
    ctl(node, "tenants", "delete", "billed")
    backend.subscribe("$queue/billing", qos=1)
    assert sorted(backend.take().payload for _ in payloads) == payloads


def test_receipts_presence_and_stamps_name_the_tenant(node, acme, spy):
    backend, level = back_end(node), f"$tenant%2F{acme.name}:pump"
    backend.subscribe(f"$events/+/{level}/#", acme.prefix + "stamped", qos=1)
    pump = acme.join("pump")
    assert json.loads(backend.take().payload)["client_id"] == f"$tenant/{acme.name}:pump"
    pump.publish("stamped", qos=1)
    stamps = [text for _, text in wire.values_of(backend.take(), wire.USER_PROPERTY)]
    assert stamps[:2] == [f"$tenant/{acme.name}:pump", f"{acme.name}:dev"]
    acme.leave_queue("pump", "cmd")
    back_end(node).publish(acme.prefix + "cmd", qos=1)
    (pump := acme.join("pump", lasting=True)).take(topic="cmd")
    receipt = next(got for got in iter(backend.take, None) if got.topic.startswith("$events/receipts/"))
    assert json.loads(receipt.payload)["topic"] == acme.prefix + "cmd"


def test_a_queue_rule_names_a_tenant_by_its_users(node, acme):
    kept = Tenant(node, "kept")
    for tenant in (kept, acme):
        tenant.leave_queue("pump", "#")
        (publisher := tenant.join()).publish("zero", tenant.name.encode())
        publisher.publish("one", qos=1)
    kept.join("pump", lasting=True).take(topic="zero", payload=b"kept")
    acme.join("pump", lasting=True).take(topic="one")


def test_client_ids(node, acme, other, spy):
    assigned = wire.value_of((first := acme.join()).connack, wire.ASSIGNED_CLIENT_ID)
    assert assigned.startswith("auto-")
    acme.join(assigned)
    first.expect_closed(0x8E)
    acme.join(f"$tenant/{other.name}:pump")
    assert answer_to(node.address, None, None, f"$tenant/{other.name}:pump") == BAD_CLIENT_ID
    assert answer_to(*acme.login, "$connector/x") == BAD_CLIENT_ID
    for tenant in (acme, other):
        password = add_user(node, "tied", "--tenant", tenant.name, "--client-id", "fixed")
        assert [answer_to(node.devices, f"{tenant.name}:tied", password, each) for each in ("fixed", "", "x")] == [0, 0, BAD_CLIENT_ID]
        assert answer_to(*tenant.login, "fixed") == BAD_CLIENT_ID
    for banned in ("noisy", f"$tenant/{other.name}:noisy"):
        assert ask(node, "/api/v1/bans", "POST", json.dumps({"client_id": banned}))[0] < 300
    assert [answer_to(*each, "noisy") for each in (acme.login, other.login)] == [0, BAD_PASSWORD]
    assert answer_to(node.address, None, None, "noisy") == NOT_AUTHORIZED


def test_one_role_serves_all_tenants(node, acme, other):
    rules = [{"allow": ["all"], "topics": ["own/%u/%c"]}, {"allow": ["subscribe", "share"], "topics": ["jobs"], "groups": ["crew"]}]
    api(node, "/api/v1/roles/sensor", "PUT", {"rules": rules})
    for tenant in (acme, other):
        client = log_in(node.devices, f"{tenant.name}:ann", add_user(node, "ann", "--tenant", tenant.name, "--role", "sensor"), "c1")
        assert may_publish(client, "own/ann/c1") and not may_publish(client, f"own/{tenant.name}:ann/c1")
        assert may_subscribe(client, "$share/crew/jobs") and not may_subscribe(client, "$share/rest/jobs")
        tenant.join().publish("jobs", tenant.name.encode(), qos=1)
        client.take(topic="jobs", payload=tenant.name.encode())
        explained = api(node, "/api/v1/explain", topic=acme.prefix + "own/ann/ann", username=f"{tenant.name}:ann")
        assert explained["publisher"]["allowed"] == (tenant is acme)


def test_limits_count_the_clients_own_topic(tmp_path):
    with start_node(tmp_path, config_of(limits={"max_topic_levels": 2, "max_topic_bytes": 65535, "max_connect_bytes": "128KiB"})) as node:
        acme, longest = Tenant(node, "acme"), "x" * (65535 - len("tenants/acme/"))
        small = Client(node.devices, 5).handshake(user="acme:dev", password=acme.password, props=[(wire.MAXIMUM_PACKET_SIZE, 100)])
        small.subscribe("a/b")
        pump = acme.join(will=wire.will("a/b", b"gone"))
        burst(pump, [("a/b", b"x" * 93), ("a/b", b"x" * 92), (longest, b"")])
        small.take(size=100)
        assert not may_subscribe(pump, "a/b/c") and not may_subscribe(pump, longest + "x")
        pump.publish(longest + "x")
        pump.expect_closed(0x90)
        small.take(payload=b"gone")
        assert answer_to(*acme.login, will=wire.will("w", props=[(wire.RESPONSE_TOPIC, longest + "x")])) == 0x90


def test_a_back_end_reaches_the_deepest_topic_of_a_tenant(node, acme):
    deepest, device, backend = "/".join("a" * 32), acme.join(), back_end(node)
    device.subscribe(deepest)
    backend.subscribe(acme.prefix + deepest)
    backend.publish(acme.prefix + deepest, b"command")
    for client in (device, backend):
        client.take(payload=b"command")
    backend.publish(acme.prefix + deepest + "/a")
    backend.expect_closed(0x90)


def test_a_session_from_before_the_tenant_brings_nothing_from_outside(tmp_path):
    with start_node(tmp_path) as node:
        early = back_end(node, "$tenant/acme:pump", clean=False, props=LASTING)
        early.subscribe("#", qos=1)
        acme = Tenant(node, "acme")
        early.expect_closed(NOT_AUTHORIZED)
        back_end(node).publish("tenants/zeta/queued", qos=1)
        pump = acme.join("pump", lasting=True)
        back_end(node).publish("tenants/zeta/live", qos=1)
        gets_nothing(pump)


def test_sessions_and_wills_keep_their_tenant_through_a_crash(tmp_path):
    node = start_node(tmp_path)
    try:
        acme, zeta = Tenant(node, "acme"), Tenant(node, "zeta")
        for tenant in (acme, zeta):
            tenant.leave_queue("watcher", "#")
        _held = [acme.join(f"c{lasting}", lasting=lasting, will=wire.will(f"gone/{lasting}", b"x", 1, True)) for lasting in (False, True)]
        zeta.join().publish("kept", b"x", qos=1, retain=True)
        retained = zeta.figure("retained_bytes")
    finally:
        node.discard()
    with start_node(tmp_path) as node:
        watcher, spy = (log_in(node.devices, *tenant.login[1:], "watcher", lasting=True) for tenant in (acme, zeta))
        assert {watcher.take().topic, watcher.take().topic} == {"gone/False", "gone/True"}
        spy.take(topic="kept")
        gets_nothing(spy)
        assert api(node, "/api/v1/tenants/zeta")["retained_bytes"] == retained > 0


# --- at run time ---

def test_a_disabled_tenant_keeps_its_data(node, acme, spy):
    pump = acme.join("pump", lasting=True)
    ctl(node, "tenants", "disable", acme.name)
    pump.expect_closed(NOT_AUTHORIZED)
    assert answer_to(*acme.login) == NOT_AUTHORIZED
    assert "disabled" in ctl(node, "tenants", "show", acme.name).stdout
    ctl(node, "tenants", "enable", acme.name)
    assert acme.join("pump", lasting=True).session_present


def test_mistakes_are_named(node, acme):
    add_user(node, "taken:ann")
    for arguments, code, cause in [
            (("tenants", "set", "taken"), 3, "'taken:ann' would pass for"), (("tenants", "set", "A/b"), 3, "a-z 0-9"),
            (("tenants", "set", "x", "--max-queued-bytes", "much"), 2, "--max-queued-bytes: allowed"),
            (("tenants", "disable", "nobody"), 3, "no tenant 'nobody'"), (("tenants", "delete", "nobody"), 3, "no tenant 'nobody'"),
            (("users", "add", "ann", "--tenant", "nobody"), 3, "no tenant 'nobody'"),
            (("users", "add", "ann", "--tenant", ""), 3, "tenant: is empty"), (("tenants", "set", ".."), 3, "a URL cannot"),
            (("users", "add", f"{acme.name}:ann"), 3, "needs the tenant")]:
        assert cause in ctl(node, *arguments, code=code).stderr
    for body in ({"max_sessions": -1}, {"publish_rate": 10 ** 10}, {"max_session": 1}, {"disabled": "yes"}):
        assert next(iter(body)) in api(node, f"/api/v1/tenants/{acme.name}", "PATCH", body, status=400)["error"]


def test_emqx_namespaces_become_tenants(node, tmp_path):
    secret = "0123456789abcdef"
    (tmp_path / "users.csv").write_text(f"user_id,password,namespace\nann,{secret},north\nann,{secret},south\n")
    rules = [{"username": "ann", "namespace": "north", "rules": [{"topic": "a/${username}", "permission": "allow", "action": "all"}]}]
    (tmp_path / "rules.json").write_text(json.dumps({"data": rules}))
    done = ctl(node, "users", "import", tmp_path / "users.csv", "--device-secrets", "--merge", "--rules", tmp_path / "rules.json")
    assert "log in as north:NAME" in done.stderr
    assert [may_publish(log_in(node.devices, f"{name}:ann", secret), "a/ann") for name in ("north", "south")] == [True, False]
    ctl(node, "users", "export", "--output", tmp_path / "all.jsonl")
    ctl(node, "tenants", "delete", "north")
    ctl(node, "users", "import", tmp_path / "all.jsonl", "--merge")
    assert [user["name"] for user in api(node, "/api/v1/users", tenant="north")["users"]] == ["north:ann"]


# --- quotas ---

def test_connections_and_sessions(node, acme, other):
    ctl(node, "tenants", "set", acme.name, "--max-connections", 2, "--max-sessions", 3)
    acme.leave_queue("offline", "x")
    held = [acme.join(name, lasting=True) for name in "ab"]
    assert [answer_to(*acme.login, "c"), answer_to(*other.login, "c")] == [QUOTA_EXCEEDED, 0]
    acme.join("a", lasting=True).disconnect()
    held[0].expect_closed(0x8E)
    assert [answer_to(*acme.login, name) for name in ("c", "offline")] == [QUOTA_EXCEEDED, 0]
    for quota in ("max_connections", "max_sessions"):
        acme.wait_warning(quota)
    assert "the tenant's max_connections" in str(api(node, "/api/v1/events", client_id=f"$tenant/{acme.name}:c"))


@pytest.mark.parametrize(("quota", "most"), [("publish_rate", 100), ("publish_bytes", 100_000)])
def test_its_publishers_share_a_rate(acme, quota, most):
    acme.set(**{quota: most})
    publishers, began = [acme.join(f"p{number}") for number in range(4)], time.monotonic()

    def throttled():
        for publisher in publishers:
            assert set(burst(publisher, [("t", b"x" * 1000)] * 35)) == {0x10}
        return acme.figure("quota_hits") > 0
    wait_until(throttled, DEADLINE, "the rate is exceeded")  # on a busy machine, one round may stay below it
    assert time.monotonic() - began > (acme.figure("messages_received") - 105) / 100
    acme.wait_warning(quota)


def test_the_largest_queue_gives_way_and_has_the_whole_quota(node):
    acme = Tenant(node, "lossy", max_queued_bytes=200_000)
    for name in "abcdef":
        acme.leave_queue(name, "large" if name == "a" else "small")
    publisher = acme.join()
    burst(publisher, [("large", b"x" * 10_000)] * 60)
    burst(publisher, [("small", b"x" * 1000)] * 5)
    wait_until(lambda: 170_000 < acme.figure("queued_bytes") <= 200_000 and acme.figure("messages_dropped") > 40, DEADLINE, "it is cut")
    assert [api(node, "/api/v1/clients/" + quoted(f"$tenant/{acme.name}:{name}"))["queued_messages"] for name in "bcdef"] == [5] * 5
    acme.wait_warning("max_queued_bytes")
    assert "the tenant's max_queued_bytes" in str(api(node, "/api/v1/events", client_id=f"$tenant/{acme.name}:a"))
    acme.set(max_queued_bytes=0)
    wait_until(lambda: burst(publisher, [("large", b"x" * 10_000)] * 9) and acme.figure("queued_bytes") > 300_000, DEADLINE, "no cap")


def test_a_queue_that_refuses_loses_nothing_at_the_quota(node):
    strict = Tenant(node, "strict", max_queued_bytes=50_000)
    strict.leave_queue("a", "t")
    publisher = strict.join()
    wait_until(lambda: QUOTA_EXCEEDED in burst(publisher, [("t", b"x" * 10_000)] * 3), DEADLINE, "a refusal")
    assert strict.figure("messages_dropped") == 0


def test_retained_bytes(acme, other):
    acme.set(max_retained_bytes=2500)
    publisher, full = acme.join(), b"x" * 1000
    for topic, payload, reason in [("a", full, 0x10), ("b", full, 0x10), ("c", full, QUOTA_EXCEEDED), ("a", full, 0x10),
                                   ("a", 2 * full, QUOTA_EXCEEDED), ("a", b"", 0x10), ("c", full, 0x10)]:
        publisher.publish(topic, payload, qos=1, retain=True, ok=[reason])
    other.join().publish("a", 9 * full, qos=1, retain=True)
    acme.wait_warning("max_retained_bytes")


@pytest.mark.parametrize("quotas", [{}, {"max_queued_bytes": 1 << 20, "max_retained_bytes": 1 << 20}], ids=["node", "own"])
@pytest.mark.parametrize("count", [10, pytest.param(1000, marks=pytest.mark.long)])
def test_one_tenant_floods_and_the_others_lose_nothing(tmp_path, count, quotas):
    """Each of the flooder's users holds less than the first quiet tenant does."""
    limits = {"max_total_queued_bytes": "4MiB", "when_node_full": "drop", "max_retained_bytes": "2MiB"}
    with start_node(tmp_path, config_of(limits=limits)) as node:
        quiet, flooder = [Tenant(node, f"t{number}") for number in range(count)], Tenant(node, "flooder", **quotas)
        for tenant in quiet:
            tenant.leave_queue("pump", "t")
        burst(quiet[0].join(), [("t", b"x" * 10_000)] * 50)
        for number in range(20):
            user = api(node, "/api/v1/users", "POST", {"name": f"u{number}", "tenant": "flooder", "superuser": True}, status=201)
            login = node.devices, user["name"], user["password"]
            (client := log_in(*login, f"c{number}", lasting=True)).subscribe(f"{number}/#", qos=1)
            client.disconnect()
            answers = burst(log_in(*login), [(f"{number}/{each}", b"x" * 10_000) for each in range(12)], retain=True)
            burst(log_in(*login), [(f"{number}", b"x" * 10_000)] * 25)
        assert QUOTA_EXCEEDED in answers
        wait_until(lambda: flooder.figure("messages_dropped") > 0, DEADLINE, "the flooder gives way")
        for tenant in quiet:
            tenant.join("p").publish("t", tenant.name.encode(), qos=1, retain=True, ok=[0])
        for tenant in quiet:
            pump, wanted = tenant.join("pump", lasting=True), [b"x" * 10_000] * (50 if tenant is quiet[0] else 0) + [tenant.name.encode()]
            assert [pump.take().payload for _ in wanted] == wanted
        scrape = Scrape(node)
        assert scrape("skeinmq_tenants") == count + 1
        assert scrape("skeinmq_tenant_messages_dropped_total") == scrape("skeinmq_tenant_messages_dropped_total", tenant="flooder")
