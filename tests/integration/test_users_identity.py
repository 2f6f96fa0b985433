"""Identity holds: a tied client id is its user's, a revoked login leaves no will, and each change has a line in the log."""

import concurrent.futures
import contextlib
import itertools
import json
import re
import shutil

import mqtt_wire as wire
import pytest
from admin_client import ask
from admin_document import api
from builtin_users import (BAD_CLIENT_ID, CONFIG, NOT_AUTHORIZED, OWN_TOPICS, EtcdUsers, answer_to, ctl, log_in, may_publish,
                           skeinmqctl, start_node, wait_for_users)
from deployment import FIXTURES
from mqtt_client import DEADLINE, Client
from support.broker import wait_until
from tenants import config_of

pytestmark = pytest.mark.release

BY_ID = [{"allow": ["all"], "topics": ["dev/%c/#"]}]
EVERYTHING = [{"allow": ["all"], "topics": ["#"]}]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with start_node(tmp_path_factory.mktemp("identity")) as running:
        yield running


def user_of(node, name, **fields):
    """Name and password."""
    return name, api(node, "/api/v1/users", "POST", {"name": name, **fields}, status=201)["password"]


def with_file(folder, *users):
    """A configuration whose authenticator `file` has these users. Returns it, and their passwords."""
    passwords = {user: skeinmqctl("passwd", folder / "users.txt", user, "--generate").stdout.strip() for user in users}
    return CONFIG.replace("[{", f"[{{name: file, type: password_file, file: {folder}/users.txt}}, {{"), passwords


def test_a_tied_id_is_refused_to_all_others_also_after_a_restart(tmp_path):
    config, passwords = with_file(tmp_path, "ann", "pump")
    with start_node(tmp_path, config) as first:
        other = user_of(first, "other")
        user_of(first, "pump", client_id="pump")
        user_of(first, "valve", client_id="v-1")
    with start_node(tmp_path, config, chain="file,fleet") as second:
        for tied in ("pump", "v-1"):
            assert answer_to(second.devices, *other, tied) == BAD_CLIENT_ID
            assert answer_to(second.devices, "ann", passwords["ann"], tied) == BAD_CLIENT_ID
            assert answer_to(second.address, None, None, tied) == BAD_CLIENT_ID
        assert answer_to(second.devices, "pump", passwords["pump"], "pump") == 0, "the same name is the same user"
        ctl(second, "users", "set", "valve", "--client-id", "v-2")
        ctl(second, "users", "delete", "pump")
        assert [answer_to(second.devices, *other, each) for each in ("pump", "v-1", "v-2")] == [0, 0, BAD_CLIENT_ID]


def test_a_second_tie_is_refused_on_each_way(node, name):
    user_of(node, f"{name}-1", client_id=name)
    user_of(node, f"{name}-2")
    words = f"the user '{name}-1' is tied to '{name}' already"
    assert words in api(node, "/api/v1/users", "POST", {"name": name, "client_id": name}, status=409)["error"]
    assert words in api(node, f"/api/v1/users/{name}-2", "PATCH", {"client_id": name}, status=409)["error"]
    assert words in api(node, "/api/v1/user-changes", "POST", {"users": [{"name": "x", "client_id": name}]}, status=409)["error"]
    twice = [{"name": each, "client_id": "new"} for each in "xy"]
    assert "'x' is tied to 'new'" in api(node, "/api/v1/user-changes", "POST", {"users": twice}, status=400)["error"]
    assert words in ctl(node, "users", "generate", "--names", "-", "--tie-client-id", given=name, code=1).stderr
    rows = "name,password,client_id\nx,p,new\ny,p,new\n"
    assert "stdin:3: client_id: the user 'x'" in ctl(node, "users", "import", "-", "--dry-run", given=rows, code=1).stderr
    api(node, "/api/v1/user-changes", "POST", {"delete": [f"{name}-1"], "users": [{"name": f"{name}-3", "client_id": name}]})


def test_of_writers_that_race_for_one_id_one_wins(node, name):
    for number in range(20):
        bodies = [json.dumps({"name": f"{name}-{number}-{each}", "client_id": f"{name}-{number}"}) for each in range(3)]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            assert sorted(pool.map(lambda body: ask(node, "/api/v1/users", "POST", body)[0], bodies)) == [201, 409, 409]


def test_what_25255be_stored_opens_with_warnings_and_can_be_revoked(tmp_path):
    shutil.unpack_archive(FIXTURES / "odd-users.tar.xz", tmp_path)
    passwords = json.loads((tmp_path / "facts.json").read_text())["passwords"]
    with start_node(tmp_path) as opened:
        for user, password in passwords.items():
            with contextlib.closing(log_in(opened.devices, user, password, "same")) as client:
                assert may_publish(client, "odd/t") and not may_publish(client, "t")
        for words in ("role 'odd': rule 1 denies less", "user 'two': rule 1 denies less", "user 'one': the user 'two' is tied"):
            wait_until(lambda words=words: re.search(f"WARN users.warning .*{words}", opened.log()), DEADLINE, words)
        for command in ("rotate", "disable", "enable", "delete"):
            ctl(opened, "users", command, "two")


def test_the_api_and_skeinmqctl_warn_of_rights_that_nobody_gave(node, name, tmp_path):
    words = "lets a user without a role or a rule use any topic"
    assert words in api(node, "/api/v1/users", "POST", {"name": name}, status=201)["warnings"][0]
    assert words in api(node, "/api/v1/user-changes", "POST", {"users": [{"name": f"{name}-1"}]})["warnings"][0]
    assert words in ctl(node, "users", "add", f"{name}-2").stderr
    assert words in ctl(node, "users", "import", "-", "--dry-run", given="name,password\nx,y\n").stderr
    api(node, f"/api/v1/roles/{name}", "PUT", {"rules": BY_ID})
    assert "%c allows by the client id" in ctl(node, "users", "set", name, "--role", name).stderr
    assert "warning" not in ctl(node, "users", "set", name, "--client-id", name).stderr
    with start_node(tmp_path, config_of()) as closed:
        assert "warnings" not in api(closed, "/api/v1/users", "POST", {"name": name}, status=201)
        assert not api(closed, "/api/v1/users")["open_without_role"]


def will_of(client_id, delay=3600):
    return wire.will(f"wills/{client_id}", b"x", qos=1, retain=True, props=[(wire.WILL_DELAY, delay)])


def wills_at(address):
    with contextlib.closing(Client(address, 5).handshake()) as reader:
        return {topic.removeprefix("wills/") for topic in reader.retained("wills/#", skip_live=True)}


def end_session(node, client_id):
    """That publishes its will."""
    wait_until(lambda: ask(node, f"/api/v1/clients/{client_id}/session", "DELETE")[0] == 200, 2 * DEADLINE, f"{client_id} has ended")


def users_with_own_roles(node, names, rules=EVERYTHING):
    for each in names:
        api(node, f"/api/v1/roles/{each}", "PUT", {"rules": rules})
    return {each: user_of(node, each, roles=[each]) for each in names}


def test_a_revoked_login_leaves_no_will_over_a_restart(tmp_path):
    names = ("rotated", "away", "enabled-again", "narrowed", "rotated-later", "kept")
    with start_node(tmp_path) as first:
        users = users_with_own_roles(first, names, [{**EVERYTHING[0], "from": ["127.0.0.0/8"]}])
        clients = {each: log_in(first.devices, *users[each], each, lasting=True, will=will_of(each)) for each in names}
        clients["away"].close()
        api(first, "/api/v1/roles/narrowed", "PUT", {"rules": OWN_TOPICS})
        for command, user in ("rotate", "away"), ("rotate", "rotated"), ("disable", "enabled-again"):
            ctl(first, "users", command, user)
        for user in ("rotated", "enabled-again"):
            clients[user].expect_closed(NOT_AUTHORIZED)
        ctl(first, "users", "enable", "enabled-again")
    with start_node(tmp_path) as second:
        ctl(second, "users", "rotate", "rotated-later")
        for each in names:
            end_session(second, each)
        assert wait_until(lambda: wills_at(second.address), DEADLINE, "the last will") == {"kept"}


def test_a_transient_clients_will_is_judged_again_after_a_crash(tmp_path):
    first = start_node(tmp_path)
    try:
        users = users_with_own_roles(first, ("narrowed", "kept"))
        clients = [log_in(first.devices, *user, each, will=will_of(each, 0)) for each, user in users.items()]
        for client in clients:
            client.publish("synced", b"x", qos=1, retain=True)
        api(first, "/api/v1/roles/narrowed", "PUT", {"rules": OWN_TOPICS})
    finally:
        first.discard()
    with start_node(tmp_path) as second:
        wait_until(lambda: "kept" in wills_at(second.address) and not api(second, "/api/v1/clients", prefix="narrowed")["clients"],
                   DEADLINE, "the sessions have ended")
        assert wills_at(second.address) == {"kept"}


def test_a_user_that_leaves_its_password_file_leaves_no_will(tmp_path):
    config, passwords = with_file(tmp_path, "gone", "kept")
    with start_node(tmp_path, config, chain="file") as running:
        clients = {user: log_in(running.devices, user, passwords[user], user, will=will_of(user, 0)) for user in passwords}
        skeinmqctl("passwd", "--delete", tmp_path / "users.txt", "gone")
        ctl(running, "reload")
        clients["gone"].expect_closed(NOT_AUTHORIZED)
        clients["kept"].close()
        wait_until(lambda: "kept" in wills_at(running.address), DEADLINE, "the other will")
        assert wills_at(running.address) == {"kept"}


def test_a_changed_password_in_a_file_ends_a_delayed_will_from_before_a_restart(tmp_path):
    config, passwords = with_file(tmp_path, "changed", "kept")
    with start_node(tmp_path, config, chain="file") as first:
        for user, password in passwords.items():
            log_in(first.devices, user, password, user, lasting=True, will=will_of(user)).close()
    with start_node(tmp_path, config, chain="file") as second:
        skeinmqctl("passwd", tmp_path / "users.txt", "changed", "--generate")
        ctl(second, "reload")
        for user in passwords:
            end_session(second, user)
        assert wait_until(lambda: wills_at(second.address), DEADLINE, "the last will") == {"kept"}


def connect_where(cluster, user, owned_by_a, **fields):
    """At node a, with a client id that this node owns, or not. Returns the id and the client."""
    for number in itertools.count():
        client_id = f"{user[0]}.{number}"
        client = log_in(cluster.devices["a"], *user, client_id, will=will_of(client_id, 3600 if fields else 0), **fields)
        if (api(cluster.nodes["b"], f"/api/v1/clients/{client_id}")["owner"] == "a") == owned_by_a:
            return client_id, client
        client.disconnect()
    raise AssertionError("the numbers have ended")


def copies_of_will(cluster, client_id):
    """Nobody waits for that record, so only the disks tell."""
    exports = (skeinmqctl("store", "export", "--data-dir", cluster.folder / name).stdout for name in cluster.nodes)
    return sum(f'"wills/{client_id}"' in export for export in exports)


def test_a_revoked_login_leaves_no_will_over_a_failover(tmp_path):
    cluster = EtcdUsers(tmp_path)
    try:
        cluster.wait_balanced()
        survivor = cluster.nodes["b"]
        wait_for_users(survivor)
        users = users_with_own_roles(survivor, ("rotated", "narrowed", "rotated-later", "kept"))
        durable = {each: connect_where(cluster, user, True, lasting=True) for each, user in users.items()}
        transient = {each: connect_where(cluster, user, False) for each, user in users_with_own_roles(survivor, ("cut", "left")).items()}
        for each, user in users_with_own_roles(survivor, ("cut-at-owner", "left-at-owner")).items():
            transient[each] = connect_where(cluster, user, True)
        for role in ("narrowed", "cut", "cut-at-owner"):
            api(survivor, f"/api/v1/roles/{role}", "PUT", {"rules": OWN_TOPICS})
        for client_id, _ in transient.values():
            wait_until(lambda client_id=client_id: copies_of_will(cluster, client_id) >= 2, DEADLINE, "the will is on two disks")
        ctl(survivor, "users", "rotate", "rotated")
        durable["rotated"][1].expect_closed(NOT_AUTHORIZED)
        cluster.kill("a")
        wait_until(lambda: ask(survivor, "/api/v1/user-changes", "POST", "{}")[0] == 200, 2 * DEADLINE, "a is evicted")
        ctl(survivor, "users", "rotate", "rotated-later")
        for client_id, _ in durable.values():
            end_session(survivor, client_id)
        wanted = {durable["kept"][0], transient["left"][0], transient["left-at-owner"][0]}
        wait_until(lambda: wanted <= wills_at(survivor.address), DEADLINE, "the wills of those that were not revoked")
        for each in ("cut", "cut-at-owner"):
            line = f"access.refused client_id={transient[each][0]} "
            wait_until(lambda line=line: any(line in other.log() for other in cluster.nodes.values()), DEADLINE, line)
        assert wills_at(survivor.address) == wanted
    finally:
        cluster.stop()


def test_each_change_is_audited_by_name_at_any_log_level(tmp_path):
    with start_node(tmp_path) as running:
        api(running, "/api/v1/log-level", "PUT", {"level": "error"})
        names = [f"device-{number:03}" for number in range(100)]
        users = [{"name": each, "superuser": each == "device-050"} for each in names]
        api(running, "/api/v1/user-changes", "POST", {"users": users, "roles": [{"name": "r", "rules": []}]})
        api(running, "/api/v1/users/device-001", "PATCH", {"superuser": True})
        api(running, "/api/v1/user-export")
        api(running, "/api/v1/bans", "POST", {"user_name": "mallory"}, status=201)
        api(running, "/api/v1/bans", "DELETE", user_name="mallory")
        ctl(running, "reload")
        for line in ("log.level_changed .*from=info to=error", 'users.changed .*name=device-050 detail="count=1 superuser',
                     'users.changed .*action=user.change name=device-001 detail="superuser', "users.changed .*action=role.set name=r",
                     "users.exported", "ban.changed .*action=ban.add kind=user_name banned=mallory",
                     "ban.changed .*action=ban.remove kind=user_name banned=mallory", "config.reloaded"):
            wait_until(lambda line=line: re.search(f"INFO {line}", running.log()), DEADLINE, line)
        assert set(re.findall(r"device-\d+", running.log())) == set(names)
        assert running.log().count("user.add_many") < 10


def test_a_lesser_role_gets_no_secret_and_removes_no_backup_of_admin(tmp_path):
    tokens = {role: f"{role}-0123456789abcdef" for role in ("operate", "admin")}
    for role, token in tokens.items():
        (tmp_path / role).write_text(token)
    config = f"{CONFIG}admin.tokens: [{', '.join(f'{{name: {role}, role: {role}, file: {tmp_path / role}}}' for role in tokens)}]\n"
    with start_node(tmp_path, config, token=tokens["admin"]) as running:
        api(running, "/api/v1/backup", "POST", {"name": "b", "temporary": True}, tokens["admin"])
        api(running, "/api/v1/backup/b", "DELETE", token=tokens["operate"], status=403)
        api(running, "/api/v1/backup", "POST", {"name": "c", "temporary": True}, tokens["operate"], status=403)
        assert (tmp_path / "data" / "temporary-backup" / "b").is_dir()
        (file,) = tmp_path.glob("users-*.yaml")
        for mistake in ("{name: b, password:hunter2}", "{name: b, password hunter2}", "{name: b, password: a,hunter2}", "pasword:hunter2",
                        "{name: b, window: 5 password:hunter2}"):
            file.write_text(f"{config}connectors: [{mistake}]\n")
            said = json.dumps(api(running, "/api/v1/config/reload", "POST", token=tokens["operate"], status=409))
            assert f"{file.name}:4:" in said and "hunter2" not in said + running.log(), mistake
