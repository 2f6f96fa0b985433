"""Customers' tokens: their life, what they see, and what they leave to others."""

import concurrent.futures
import contextlib
import itertools
import json
import signal
import threading

import pytest
from admin_client import ask
from admin_document import api
from builtin_users import cluster_of, ctl, start_node, wait_for_users
from deployment import unpack
from mqtt_client import DEADLINE
from support.broker import free_port, wait_until
from support.metrics import fetch
from tenants import config_of

pytestmark = pytest.mark.asan

BOSS, ACME, GLOBEX = (name.ljust(32, "7") for name in ("boss", "acme", "globex"))
USERS = "/api/v1/users"


def config_with_files(folder, *tenants, **keys):
    """With the operator's token, and a token file for each of the tenants."""
    for token in (BOSS, ACME, GLOBEX):
        (folder / token.rstrip("7")).write_text(token)
    tokens = [{"name": name, "tenant": name, "file": str(folder / name)} for name in tenants]
    return config_of(admin={"token_file": str(folder / "boss"), "tokens": tokens}, **keys)


def set_tenant(node, name, **fields):
    api(node, f"/api/v1/tenants/{name}", "PUT", fields, BOSS)


def make_token(node, tenant):
    return api(node, f"/api/v1/tenants/{tenant}/tokens", "POST", None, BOSS, 201)["token"]


def add(node, token, name, **fields):
    return ask(node, USERS, "POST", json.dumps({"name": name, **fields}), token)[0]


@contextlib.contextmanager
def busy_portal(node, token):
    """Adds users with eight parallel requests. Gives the statuses so far."""
    stop, statuses, numbers = threading.Event(), [], itertools.count()

    def provision():
        while not stop.is_set():
            statuses.append(add(node, token, f"d{next(numbers)}"))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        workers = [pool.submit(provision) for _ in range(8)]
        try:
            wait_until(lambda: len(statuses) > 8, DEADLINE, "the portal is at work")
            yield statuses
        finally:
            stop.set()
        for worker in workers:
            worker.result()


def test_a_token_is_shown_once_and_ends_with_its_tenant(tmp_path):
    with start_node(tmp_path, config_with_files(tmp_path), token=BOSS) as node:
        def tenants(*words, **options):
            return ctl(node, "--token-file", tmp_path / "boss", "tenants", *words, **options)

        assert "no tenant 'acme'" in tenants("add-token", "acme", code=3).stderr
        set_tenant(node, "acme")
        first = tenants("add-token", "acme", "--note", "portal")
        assert "/metrics" in first.stderr
        old, new = first.stdout.strip(), make_token(node, "acme")
        set_tenant(node, "acme", max_users=5)
        assert [add(node, old, "a"), add(node, new, "b")] == [201, 201]
        for wrong in (old[:-1] + "01"[old[-1] == "0"], old.replace("acme", "zeta"), old[:-1], old[:9]):
            assert add(node, wrong, "c") == 401
        api(node, "/api/v1/tenants/acme/tokens", "POST", None, old, 403)
        listed = tenants("tokens", "acme").stdout
        tenants("revoke-token", "acme", next(line.split()[0] for line in listed.splitlines() if "portal" in line))
        assert [add(node, old, "c"), add(node, new, "c")] == [401, 201]

        tenants("disable", "acme")
        assert [add(node, new, "d"), ask(node, USERS + "/a", "DELETE", None, new)[0]] == [403, 403]
        assert api(node, USERS, token=new)["total"] == 3
        stored = b"".join(file.read_bytes() for file in (tmp_path / "data").rglob("*.log"))
        assert new[-64:] not in listed + node.log() and new[-64:].encode() not in stored and b"portal" in stored

        tenants("delete", "acme")
        set_tenant(node, "acme")
        api(node, USERS, token=new, status=401)
        for _ in range(16):
            make_token(node, "acme")
        assert "16 tokens" in tenants("add-token", "acme", code=3).stderr


def test_a_configured_tenant_has_tokens_and_its_namesake_has_none(tmp_path):
    config = config_with_files(tmp_path, tenants={"list": [{"name": "acme"}, {"name": "Site/a"}]})
    with start_node(tmp_path, config, token=BOSS) as node:
        token = make_token(node, "acme")
        assert add(node, make_token(node, "Site%2Fa"), "pump") == 201
        api(node, USERS, token=token)
        (file,) = tmp_path.glob("users-*.yaml")
        file.write_text(config_with_files(tmp_path, tenants={"list": [{"name": "Site/a"}]}))
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: ask(node, USERS, token=token)[0] == 401, DEADLINE, "the tenant has left the configuration")
        set_tenant(node, "acme")
        api(node, USERS, token=token, status=401)


def test_the_stored_form_opens(tmp_path):
    site, facts = unpack("tenant-tokens", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        wait_for_users(node)
        (token,) = api(node, "/api/v1/tenants/acme/tokens")["tokens"]
        assert (token["id"], token["note"]) == (facts["id"], "portal") and token["created_at"] > "2026"
        assert [add(node, facts["token"], name) for name in ("second", "third")] == [201, 409]


def test_only_operators_see_tenants_in_the_metrics(tmp_path):
    config = config_with_files(
        tmp_path, "acme",
        queues=[{"name": "tenant.globex-jobs", "from": "tenants/globex/job"}, {"name": "for-all", "from": "tenants/+/job"}],
        checks=[{"name": "globex-readings", "topics": ["tenants/globex/t"], "require": "true"}],
        connectors=[{"name": "globex-copy", "type": "republish", "from": ["tenants/globex/in"], "publish_to": ["out"],
                     "select": "SELECT 'out' AS topic FROM messages"},
                    {"name": "globex-bridge", "type": "mqtt", "url": f"mqtt://127.0.0.1:{free_port()}", "client_id": "mq",
                     "topics": ["up/# out 1 tenants/globex/ site/"]}])
    door = ("--listen", "tcp://127.0.0.1:0?name=globex-door&tenant=globex")
    with start_node(tmp_path, config, token=BOSS, more=door) as node:
        set_tenant(node, "acme")
        assert 'tenant="globex"' in fetch(node) and "globex" not in fetch(node, ACME)
        assert "can read all tenants' names" in node.log()
        token = make_token(node, "acme")
        for caller in (None, token, "w" * 32):
            scrape = fetch(node, caller)
            assert "globex" not in scrape and "acme" not in scrape and 'queue="for-all"' in scrape
        for label in ('tenant="globex"', "globex-jobs", "globex-readings", "globex-copy", "globex-bridge", "globex-door"):
            assert label in fetch(node, BOSS)
        api(node, "/api/v1/tenants/acme", "DELETE", None, BOSS)
        assert "globex" not in fetch(node), "the former customer still reaches the port"


def test_a_busy_portal_delays_only_itself(tmp_path):
    with start_node(tmp_path, config_with_files(tmp_path, "acme", "globex"), token=BOSS) as node:
        set_tenant(node, "acme")
        set_tenant(node, "globex", max_users=100)
        add(node, BOSS, "stolen")
        with busy_portal(node, ACME) as statuses:
            for number in range(50):
                api(node, USERS + "/stolen", "PATCH", {"disabled": True}, BOSS)
                assert add(node, GLOBEX, f"u{number}") == 201
                api(node, "/api/v1/roles/r", "PUT", {"rules": []}, BOSS)
                api(node, "/api/v1/roles/r", "DELETE", None, BOSS)
        assert set(statuses) == {201}


@pytest.mark.release
def test_max_users_is_exact_on_all_nodes_beside_a_busy_portal(tmp_path):
    with cluster_of("fixed", tmp_path) as cluster, concurrent.futures.ThreadPoolExecutor(3) as pool:
        nodes = list(cluster.nodes.values())
        set_tenant(nodes[0], "acme")
        set_tenant(nodes[0], "globex", max_users=20)
        token = make_token(nodes[0], "globex")
        with busy_portal(nodes[0], make_token(nodes[0], "acme")):
            assert [add(node, token, f"u{number}") for number, node in enumerate(nodes * 6)] == [201] * 18
            statuses = list(pool.map(lambda number: add(nodes[number % 3], token, f"v{number}"), range(9)))
        assert sorted(statuses) == [201] * 2 + [409] * 7


@pytest.mark.parametrize(("limits", "quotas", "rules"), [({"max_user_bytes": "1MiB"}, {"max_users": 100}, (900, 60, 4)),
                                                         ({"max_users": 30}, {}, (0,))], ids=["bytes", "users"])
def test_a_token_leaves_room_for_other_tenants(tmp_path, limits, quotas, rules):
    def rules_of(count):
        return [{"allow": "publish", "topics": [f"site/building/floor/room/sensor/{number}/telemetry"]} for number in range(count)]

    with start_node(tmp_path, config_with_files(tmp_path, "acme", "globex", limits=limits), token=BOSS) as node:
        set_tenant(node, "acme", **quotas)
        set_tenant(node, "globex")
        statuses = {add(node, ACME, "small")}
        for count in rules:
            statuses |= {add(node, ACME, f"u{count}-{number}", rules=rules_of(count)) for number in range(40)}
        assert statuses == {201, 409}
        if quotas:
            assert "share of limits.max_user_bytes" in api(node, USERS + "/small", "PATCH", {"rules": rules_of(900)}, ACME, 409)["error"]
        api(node, USERS + "/small", "PATCH", {"disabled": True}, ACME)
        assert add(node, GLOBEX, "first", rules=rules_of(900)) == 201
        api(node, USERS, "POST", {"name": "more", "tenant": "acme", "rules": rules_of(900)}, BOSS, 201)


def test_a_removed_token_file_concerns_only_its_customer(tmp_path):
    with start_node(tmp_path, config_with_files(tmp_path, "acme", "globex"), token=BOSS) as node:
        (tmp_path / "acme").unlink()
        for _ in range(3):
            assert [ask(node, "/api/v1/whoami", token=token)[0] for token in (None, ACME, GLOBEX, BOSS)] == [401, 401, 200, 200]
        set_tenant(node, "acme")
        node.wait_log("tenant.set")
        assert node.log().count("admin.no_token") == 1
