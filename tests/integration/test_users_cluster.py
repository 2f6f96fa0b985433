"""A revocation holds on all nodes: at once, and after any absence and with any clock."""

import contextlib
import itertools
import json
import shutil
import threading

import mqtt_wire as wire
import pytest
from admin_client import ask
from builtin_users import (BAD_CLIENT_ID, BAD_PASSWORD, NOT_AUTHORIZED, OWN_TOPICS, UNAVAILABLE, add_user, answer_to, cluster_of, ctl,
                           log_in, may_publish, wait_for_users)
from mqtt_client import DEADLINE
from support.broker import hang, wait_until

pytestmark = pytest.mark.release

DAY = 24 * 3600


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with cluster_of("etcd", tmp_path_factory.mktemp("users")) as made:
        yield made


def change(node, path, method, body=None):
    """Repeats a change until all nodes go by it. False: it was refused, since it had been made or names nothing."""
    status = wait_until(lambda: (got := ask(node, path, method, body and json.dumps(body))[0]) != 503 and got, 2 * DEADLINE, "an owner")
    wait_for_users(node)
    return status < 300


@contextlib.contextmanager
def probing(address, user, password):
    """Logs in again and again, from before the port opens; yields the list of the answers."""
    answers, stop = [], threading.Event()

    def probe():
        while not stop.wait(0.005):
            with contextlib.suppress(OSError):
                answers.append(answer_to(address, user, password))
    thread = threading.Thread(target=probe)
    thread.start()
    try:
        yield answers
    finally:
        stop.set()
        thread.join()


def everywhere(cluster, user, password, **fields):
    """At each node transient clients, and durable ones of which some are relayed."""
    return [log_in(address, user, password, f"{user}-{name}-{number}", lasting=number > 0, **fields)
            for name, address in cluster.devices.items() for number in range(6)]


@pytest.mark.tsan
def test_a_new_user_logs_in_anywhere_and_a_deleted_one_nowhere(cluster, name):
    ctl(cluster.nodes["a"], "roles", "set", name, "--file", "-", given=json.dumps(OWN_TOPICS))
    password = add_user(cluster.nodes["b"], name, "--role", name)
    with contextlib.closing(cluster.join("a")) as watcher:
        watcher.subscribe(f"devices/{name}/will")
        clients = everywhere(cluster, name, password, will=wire.will(f"devices/{name}/will", b"x"))
        rows = ask(cluster.nodes["a"], f"/api/v1/clients?prefix={name}")[1]["clients"]
        assert any(row["durable"] and row["node"] != row["owner"] for row in rows), "some are relayed"
        for client in clients:
            assert may_publish(client, f"devices/{name}/t") and not may_publish(client, "devices/other")
        ctl(cluster.nodes["c"], "users", "delete", name)
        assert [answer_to(address, name, password) for address in cluster.devices.values()] == [BAD_PASSWORD] * 3
        for client in clients:
            assert client.expect_closed(NOT_AUTHORIZED) == NOT_AUTHORIZED
        for node in cluster.nodes:
            with contextlib.closing(cluster.join(node)) as publisher:
                watcher.fence(publisher)


def test_a_narrower_role_reaches_relayed_clients_and_disconnects_none(cluster, name):
    ctl(cluster.nodes["a"], "roles", "set", name, "--publish", f"{name}/#")
    clients = everywhere(cluster, name, add_user(cluster.nodes["a"], name, "--role", name))
    assert all(may_publish(client, f"{name}/old") for client in clients)
    ctl(cluster.nodes["b"], "roles", "set", name, "--publish", f"{name}/new")
    for client in clients:
        wait_until(lambda client=client: not may_publish(client, f"{name}/old"), DEADLINE, "the client has the new rules")
        assert may_publish(client, f"{name}/new")
        client.close()


def test_a_tied_user_takes_its_client_id_from_another_on_any_node(cluster, name):
    squatting = add_user(cluster.nodes["a"], f"{name}-other")
    password = add_user(cluster.nodes["a"], name)
    for (theirs, ours), address in zip(itertools.product((False, True), repeat=2), itertools.cycle(cluster.devices.values())):
        squatter = log_in(cluster.devices["a"], f"{name}-other", squatting, name, lasting=theirs)
        ctl(cluster.nodes["b"], "users", "set", name, "--client-id", name)
        squatter.expect_closed(NOT_AUTHORIZED)
        assert answer_to(address, f"{name}-other", squatting, name) == BAD_CLIENT_ID
        client = log_in(address, name, password, name, lasting=ours)
        assert not client.session_present
        client.disconnect(props=[(wire.SESSION_EXPIRY, 0)])
        wait_until(lambda: ask(cluster.nodes["a"], f"/api/v1/clients/{name}")[0] == 404, DEADLINE, "the session has ended")
        ctl(cluster.nodes["b"], "users", "set", name, "--client-id", "")


def set_clock(cluster, name, seconds):
    folder = cluster.folder / f"{name}.clock"
    folder.mkdir(exist_ok=True)
    (folder / "clock").write_text(str(seconds))
    cluster.environments[name] = hang(folder)


def return_without_the_user(cluster, name, user, password):
    with probing(cluster.devices[name], user, password) as answers:
        cluster.start(name)
        wait_until(lambda: BAD_PASSWORD in answers, 2 * DEADLINE, f"{name} has caught up")
    assert set(answers) <= {BAD_PASSWORD, UNAVAILABLE, None}


@pytest.mark.default_timers
def test_a_node_that_missed_the_revocation_and_starts_alone_lets_nobody_in(tmp_path):
    with cluster_of("etcd", tmp_path) as cluster:
        revoked, kept = (add_user(cluster.nodes["a"], user) for user in ("revoked", "kept"))
        cluster.kill("c")
        change(cluster.nodes["a"], "/api/v1/users/revoked", "DELETE")
        for name in "ab":
            cluster.kill(name)
        for name in "abc":
            set_clock(cluster, name, 30 * DAY)
        with probing(cluster.devices["c"], "revoked", revoked) as answers:
            cluster.start("c")
            wait_until(lambda: UNAVAILABLE in answers or 0 in answers, 2 * DEADLINE, "c answers")
            for name in "ab":
                cluster.start(name)
            wait_until(lambda: BAD_PASSWORD in answers, 2 * DEADLINE, "c has caught up")
        assert 0 not in answers
        cluster.wait_balanced()  # a node that was evicted while it started begins anew, and closes its port
        for address in cluster.devices.values():
            wait_until(lambda address=address: answer_to(address, "kept", kept) == 0, DEADLINE, "the other user logs in")
            assert answer_to(address, "revoked", revoked) == BAD_PASSWORD


@pytest.mark.long
@pytest.mark.parametrize("disk", ["kept", "empty", "older"])
@pytest.mark.parametrize("clock", [0, DAY, -DAY])
def test_each_node_returns_without_the_user(tmp_path, disk, clock):
    with cluster_of("etcd", tmp_path) as cluster:
        for name, other in ("ab", "bc", "ca"):
            password = add_user(cluster.nodes[other], name)
            cluster.kill(name)
            if disk == "older":
                shutil.copytree(tmp_path / name, tmp_path / f"{name}.older")
                cluster.start(name)
                cluster.wait_balanced()
                change(cluster.nodes[other], f"/api/v1/users/{name}", "DELETE")
                cluster.kill(name)
            else:
                change(cluster.nodes[other], f"/api/v1/users/{name}", "DELETE")
            if disk != "kept":
                shutil.rmtree(tmp_path / name)
            if disk == "older":
                (tmp_path / f"{name}.older").rename(tmp_path / name)
            set_clock(cluster, name, clock)
            with probing(cluster.devices[name], name, password) as answers:
                cluster.start(name)
                wait_until(lambda: len(answers) > 3, 2 * DEADLINE, f"{name} answers")
                cluster.kill(name)
                set_clock(cluster, name, 0)
                return_without_the_user(cluster, name, name, password)
            assert 0 not in answers
            cluster.wait_balanced()


@pytest.mark.long
def test_a_fixed_cluster_keeps_the_promise_too(tmp_path):
    """While the catalog's one owner is down nothing can be revoked; each other node learns of it before it lets anybody in."""
    with cluster_of("fixed", tmp_path) as cluster:
        missed = 0
        for name, other in ("ab", "bc", "ca"):
            password = add_user(cluster.nodes[other], name)
            cluster.kill(name)
            set_clock(cluster, name, 0)
            if ask(cluster.nodes[other], f"/api/v1/users/{name}", "DELETE")[0] == 503:
                cluster.start(name)
            else:
                missed += 1
                return_without_the_user(cluster, name, name, password)
            for node in cluster.nodes.values():
                wait_for_users(node)
        assert missed == 2
