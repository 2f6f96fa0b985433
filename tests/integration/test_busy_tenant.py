"""One tenant does random permitted things. Two others lose nothing, and are refused nothing."""

import contextlib
import os
import random
import re
import shutil
import subprocess
import time

import builtin_users
import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import FixedUsers, answer_to, arguments_for, cluster_of, log_in, start_node, wait_for_users
from busy_logins import LoginServers, LoginStorms, log_in_every_way, pbkdf2
from busy_tenant import (
    HEAVY,
    LIGHT,
    MANY_RULES,
    MAX_SESSIONS,
    MAX_SUBSCRIPTIONS,
    MAX_USERS,
    QUEUES,
    RULE,
    BusyTenant,
    OrderWorker,
    QuietTenant,
    add_hashed_user,
    expect_all,
    webhook_to,
)
from cache_floods import CLIENT_MEMORY, CacheFloods
from connectors import DOCS
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from support.metrics import Scrape, value
from targets import WebServer
from tenants import Tenant, back_end, burst, config_of

pytestmark = [pytest.mark.release, pytest.mark.as_released]

MIB = 1 << 20
DISK = 128 * MIB
LIMITS = {"max_total_queued_bytes": "16MiB", "when_node_full": "drop", "max_client_memory": "192MiB", "max_retained_bytes": "4MiB",
          "max_connector_queued_bytes": "8MiB", "max_sessions": MAX_SESSIONS, "max_subscriptions": MAX_SUBSCRIPTIONS,
          "max_users": MAX_USERS, "max_session_memory": "4MiB", "max_handshake_bytes": "1MiB", "max_waiting_records": 1000,
          "max_last_seen_bytes": "64KiB", "max_outbox_bytes": "1MiB", "max_held_bytes": "1MiB", "max_loop_lag_ms": "1h"}
SHARED = {"storage.block_cache_bytes": "1MiB",
          "streams": [{"name": "past", "from": ["tenants/+/past"], "max_bytes": "1MiB"}],
          "queues": QUEUES, "presence.events": True, "receipts": [{"topics": ["tenants/+/command"]}],
          "topic_limits": [{"filter": "tenants/+/metered", "publish_rate": 1000}], "shared_subscriptions.strategy": "sticky",
          "formats": [{"name": "packed", "topics": ["tenants/+/packed"], "type": "cbor"}],
          "checks": [{"name": "pairs", "topics": ["tenants/+/checked", "tenants/+/packed"],
                      "require": "(SELECT count(*) FROM json_each(payload) AS a, json_each(payload) AS b) > 0"}]}
SEEDS = range(int(os.environ.get("HEAVY_USER_SEEDS", "3")))
QUOTAS = [{}, {"max_queued_bytes": 2 * MIB}, {"max_queued_bytes": 2 * MIB, "publish_bytes": 20_000_000, "max_connections": 500}]
MEET_THEIR_BOUNDS = {"storm_hashes", "storm_database", "storm_web_server", "storm_topics", "fill_handshakes", "fill_listener",
                     "fill_sessions", "fill_subscriptions", "add_users", "flood_transient_back_end"}


@pytest.fixture
def web():
    with WebServer() as server:
        yield server


@pytest.fixture
def servers(tmp_path):
    with LoginServers(tmp_path) as running:
        yield running


@pytest.fixture
def configure(monkeypatch, web, servers):
    """Gives each node that starts later all that the tenants share."""
    def apply(amounts, storage=(), limits=(), **built_in):
        security = {"worker_threads": 1, "worker_queue": amounts.login_queue, "flapping_connects": 1_000_000}
        config = config_of(limits=LIMITS | dict(limits), connectors=[RULE, webhook_to(web)],
                           authentication=servers.authenticators(**built_in), security=security, **SHARED, **dict(storage))
        monkeypatch.setattr(builtin_users, "arguments_for",
                            lambda folder, port, *_, **more: arguments_for(folder, port, config, **more) + servers.listeners(port))
    return apply


@contextlib.contextmanager
def nodes_and_doors(folder, count):
    if count == 1:
        with start_node(folder) as node:
            yield [node], [node.devices]
        return
    with cluster_of("etcd", folder, **{"cluster.replace_after": "1h"}) as cluster:
        yield list(cluster.nodes.values()), [cluster.devices[name] for name in cluster.nodes]


def listed_deeds():
    """Returns the deeds in the last column of each row of the list of shared resources, by the row's first column."""
    tables = (DOCS / "internals/shared-resources.md").read_text().split("\n## ", 1)[1]
    rows = [line.strip("| ").split(" | ") for line in tables.splitlines() if line.startswith("|")]
    return {row[0]: re.findall(r"`(.*?)`", row[-1]) for row in rows if row[0] not in ("Resource", "---")}


def test_each_listed_resource_names_a_deed():
    for resource, deeds in listed_deeds().items():
        assert deeds, f"the busy tenant does not try to exhaust {resource!r}"
        assert all(any(hasattr(actor, each) for actor in (BusyTenant, LoginStorms, CacheFloods)) for each in deeds), resource


@pytest.mark.parametrize(("count", "seed", "amounts", "steps"), [
    pytest.param(1, 0, LIGHT, 10, id="light"),
    *(pytest.param(count, seed, HEAVY, 100, marks=pytest.mark.long, id=f"{count}-{seed}") for count in (1, 3) for seed in SEEDS)])
def test_each_deed_and_then_random_ones_beside_two_quiet_tenants(tmp_path, configure, web, servers, count, seed, amounts, steps):
    configure(amounts)
    with nodes_and_doors(tmp_path, count) as (nodes, doors):
        orders = OrderWorker(nodes[0])
        archive = back_end(nodes[0], "archive", clean=False, props=LASTING)
        archive.subscribe("tenants/+/up", qos=1)
        archive.disconnect()
        quiet = [QuietTenant(Tenant(nodes[0], name, doors[index]), servers) for index, name in ((0, "ann"), (-1, "bob"))]
        quotas, met = QUOTAS[seed % len(QUOTAS)], set()
        busy = Tenant(nodes[0], "hog", doors[0], **quotas)
        with contextlib.closing(BusyTenant(busy, doors, random.Random(seed), servers, amounts)) as hog:
            listed = {name for names in listed_deeds().values() for name in names if not hasattr(CacheFloods, name)}
            assert {each.__name__ for each in hog.deeds} >= listed
            each_once = hog.random.sample(hog.deeds, len(hog.deeds))
            for deed in [hog.fail_orders, hog.be_refused_by_webhook, *each_once, *hog.random.choices(hog.deeds, k=steps)]:
                print(deed.__name__)  # a failure shows the deeds so far
                if hog.step(deed):
                    met.add(deed.__name__)
                for other in quiet:
                    other.step()
                hog.relent()
        if "max_connections" not in quotas:  # which refuses the tenant earlier
            assert sorted(MEET_THEIR_BOUNDS - met) == []
        dropped = {name: sum(value(node, "skeinmq_tenant_messages_dropped_total", tenant=name) for node in nodes)
                   for name in ("hog", "ann", "bob")}
        assert dropped["hog"] > 0 == dropped["ann"] == dropped["bob"]
        expect_all(nodes[-1], quiet, "archive", "tenants/+/up")
        expect_all(nodes[-1], quiet, "worker", "$queue/jobs")
        sent = [payload for each in quiet for payload in each.sent]
        wait_until(lambda: orders.done == set(sent), DEADLINE, "the quiet tenants' orders are done")
        wait_until(lambda: len({each["id"] for each in web.taken()}) == len(sent), 3 * DEADLINE, "the webhook has their messages")
        waiting_readers = {name for node in nodes for name in re.findall(r"stream.too_many_readers .*\$tenant/(\w+)", node.log())}
        assert waiting_readers <= {"hog"}
        assert any("queue.refusing_tenant queue=orders tenant=hog" in node.log() for node in nodes)


@pytest.mark.long
def test_a_tenant_that_overflows_each_cache_costs_another_nothing(tmp_path, configure, servers):
    configure(HEAVY, limits={"max_client_memory": CLIENT_MEMORY})
    with start_node(tmp_path) as node:
        OrderWorker(node)
        quiet, busy = QuietTenant(Tenant(node, "ann"), servers), Tenant(node, "hog")
        add_hashed_user(busy, "quick", pbkdf2(2_000))
        for deed in CacheFloods(busy, servers, between=quiet.step).deeds:
            deed()
            quiet.step()
            print(f"after {deed.__name__}: {value(node, 'skeinmq_client_memory_bytes') // MIB:.0f} MiB")
        assert value(node, "skeinmq_limit_hits_total", limit="max_client_memory") == 0
        expect_all(node, [quiet], "worker", "$queue/jobs")


@pytest.fixture
def small_disk(tmp_path):
    (folder := tmp_path / "data").mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "none", folder], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs root, to mount a small disk")
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


@pytest.mark.long
def test_a_tenant_that_writes_more_than_the_disk_holds_costs_another_nothing(tmp_path, small_disk, configure, servers):
    configure(LIGHT, storage={"storage.write_buffer_bytes": "4MiB"})
    with start_node(tmp_path) as node:
        OrderWorker(node)
        quiet, least_free = QuietTenant(Tenant(node, "ann"), servers), DISK
        with contextlib.closing(BusyTenant(Tenant(node, "hog"), [node.devices], random.Random(0), servers, LIGHT)) as hog:
            while (metrics := Scrape(node))("skeinmq_bytes_total", direction="in") < 3 * DISK:
                assert metrics("skeinmq_limit_hits_total", limit="max_client_memory") == 0, "the tenant can write no more"
                hog.step(hog.random.choice([hog.stay_away, hog.retain_much, hog.flood_shared, hog.replace_wills]))
                least_free = min(least_free, shutil.disk_usage(small_disk).free)
                quiet.step()
        print(f"at least {least_free // MIB} MiB were free")
        assert value(node, "skeinmq_limit_hits_total", limit="storage_reserve_bytes") == 0
        expect_all(node, [quiet], "worker", "$queue/jobs")


def test_a_tenant_that_fills_the_outbox_takes_no_login_from_another(tmp_path, configure, servers):
    configure(LIGHT, when_unsure="serve")  # the offline node may own the users
    cluster = FixedUsers(tmp_path, ("a", "b"), {"limits.hold_ms": "0ms"})
    try:
        for node in cluster.nodes.values():
            wait_for_users(node)
        node, door = cluster.nodes["a"], cluster.devices["a"]
        quiet = QuietTenant(Tenant(node, "ann", door), servers).tenant
        with contextlib.closing(BusyTenant(Tenant(node, "hog", door), [door], random.Random(0), servers, LIGHT)) as hog:
            assert hog.flood_all_partitions("t", outage=lambda: cluster.kill("b"))
            log_in_every_way(quiet, servers)
            device = quiet.join(will=wire.will("gone"))
            device.subscribe("own", qos=1)
            quiet.join().publish("own", qos=1)
            device.take(topic="own")
    finally:
        cluster.stop()


@pytest.mark.long
@pytest.mark.parametrize("storm", ["storm_hashes", "storm_database", "storm_web_server", "storm_topics"])
def test_logins_beside_a_storm_take_less_than_two_seconds(tmp_path, configure, servers, storm):
    configure(HEAVY)
    with start_node(tmp_path) as node:
        quiet = QuietTenant(Tenant(node, "ann"), servers).tenant
        with contextlib.closing(BusyTenant(Tenant(node, "hog"), [node.devices], random.Random(0), servers, HEAVY)) as hog:
            assert hog.step(next(each for each in hog.deeds if each.__name__ == storm))
            for _ in range(5):
                began = time.monotonic()
                log_in_every_way(quiet, servers)
                print(f"{storm}: seven logins in {time.monotonic() - began:.2f} s")
                assert time.monotonic() - began < 2


def test_long_topics_that_wait_for_acl_url_take_no_login_from_another_tenant(tmp_path, configure, servers):
    amounts = LIGHT._replace(filter_bytes=4_000)
    configure(amounts)
    with start_node(tmp_path) as node:
        quiet = QuietTenant(Tenant(node, "ann"), servers).tenant
        with contextlib.closing(BusyTenant(Tenant(node, "hog"), [node.devices], random.Random(0), servers, amounts)) as hog:
            assert hog.step(next(each for each in hog.deeds if each.__name__ == "storm_topics"))
            # The packets themselves count to the tenant, and go with its refused connections. The questions go on waiting.
            wait_until(lambda: value(node, "skeinmq_client_memory_bytes") <= 192 * MIB, DEADLINE / 2, "it is within max_client_memory")
            log_in_every_way(quiet, servers)


@pytest.mark.parametrize("rules_come", ["before the login", "after the login"])
def test_a_tenant_whose_users_have_many_rules_gives_way_at_the_memory_limit(tmp_path, rules_come):
    limits = {"max_client_memory": "96MiB", "max_user_bytes": "64MiB", "max_loop_lag_ms": "1h"}
    with start_node(tmp_path, config_of(limits=limits)) as node:
        quiet, busy = Tenant(node, "ann"), Tenant(node, "hog")
        users = [api(node, "/api/v1/users", "POST", {"name": f"d{number}", "tenant": "hog"}, status=201) for number in range(300)]
        logins = [(user["name"], user["password"]) for user in users]
        connected = [log_in(busy.address, *login) for login in logins if rules_come == "after the login"]
        rounds_at_limit = 0
        for name, password in logins:
            api(node, f"/api/v1/users/{name}", "PATCH", {"rules": MANY_RULES})
            if not connected:
                answer_to(busy.address, name, password, name, lasting=True)
            quiet.join().close()
            rounds_at_limit += value(node, "skeinmq_limit_hits_total", limit="max_client_memory") > 0
            if rounds_at_limit == 40:  # their rules would take more than the reserve
                return
        pytest.fail("the memory limit was not reached")


@pytest.mark.long
def test_an_outage_makes_no_dead_letter_while_another_tenants_messages_wait_elsewhere(tmp_path, web):
    with start_node(tmp_path, config_of(connectors=[webhook_to(web)])) as node:
        busy, other = Tenant(node, "hog"), Tenant(node, "ann")
        other.leave_queue("sleeper", "commands")
        other.join().publish("commands", qos=1)
        burst(busy.join(), [(f"hook/{number % 15}", b"x") for number in range(150)])
        began = time.monotonic()
        while time.monotonic() < began + 20:  # twice the connector's patience
            assert api(node, "/api/v1/connectors/hook")["dead_letters"] == 0
            time.sleep(0.2)
