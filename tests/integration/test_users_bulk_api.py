"""The admin API imports a file of users, and rotates the passwords of a role."""

import base64
import stat

import pytest
from admin_document import api
from builtin_users import BAD_PASSWORD, answer_to, cluster_of, ctl, log_in, names_of, secrets_of, start_node
from mqtt_client import DEADLINE
from support.broker import wait_until

pytestmark = pytest.mark.release

IMPORT, ROTATIONS = "/api/v1/user-import", "/api/v1/user-rotations"
OLD = "0123456789abcdef"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with start_node(tmp_path_factory.mktemp("bulk")) as running:
        yield running


def table(names):
    return "name,password\n" + "".join(f"{each},{OLD}\n" for each in names)


def test_a_dry_run_reports_what_the_import_then_does(node, name):
    content = f"Name;Password;Locked;Room\r\n{name}-1;pw;0;3\r\n{name}-2;pw;1;3\r\n".encode("utf-16")
    body = {"content_base64": base64.b64encode(content).decode(), "file_name": "u.csv", "try_user": f"{name}-1", "try_password": "pw"}
    report = api(node, IMPORT, "POST", {**body, "dry_run": True})
    assert (report["users"], report["errors"], [row["disabled"] for row in report["sample"]]) == (2, [], [False, True])
    assert "matches" in report["login"] and "u.csv:1: the column 'Room'" in report["notes"][0] and "no role" in report["warnings"][0]
    assert "does not match" in api(node, IMPORT, "POST", {**body, "try_password": "x"}, status=400)["error"]
    assert names_of(node, name) == []
    assert api(node, IMPORT, "POST", body)["added"] == 2 and answer_to(node.devices, f"{name}-1", "pw") == 0
    assert "2 of its users exist" in api(node, IMPORT, "POST", body, status=400)["error"]
    assert api(node, IMPORT, "POST", {**body, "existing": "keep"})["kept"] == 2
    assert api(node, IMPORT, "POST", {**body, "existing": "replace"})["replaced"] == 2


def test_a_dry_run_names_each_conflict_with_the_cluster(node, name):
    ctl(node, "users", "add", name, "--client-id", f"{name}-id")
    content = f"name,password,client_id,roles\na,#N/A\nb,pw,,nothing\nc,pw,{name}-id\n"
    errors = api(node, IMPORT, "POST", {"content": content, "dry_run": True})["errors"]
    for error, start in zip(errors, ("file:2: '#N/A'", "file:3: there is no role", "file:4: client_id: the user"), strict=True):
        assert error.startswith(start)


@pytest.mark.parametrize(("path", "body", "words"), [
    (IMPORT, {}, "content:"), (IMPORT, {"content_base64": "?"}, "not base64"), (IMPORT, {"content": "", "dryrun": True}, "unknown field"),
    (IMPORT, {"content": "", "dry_run": "true"}, "true or false"), (IMPORT, {"content": "", "hash": "crc"}, "hash: allowed"),
    (IMPORT, {"content": table(range(301))}, "at most 300"), (ROTATIONS, {"action": "start"}, "role: is missing"),
    (ROTATIONS, {"role": "r", "action": "end"}, "action: allowed")])
def test_a_wrong_request_is_refused_with_the_cause(node, path, body, words):
    assert words in api(node, path, "POST", body, status=400)["error"]


def test_a_role_of_several_pages_is_imported_rotated_and_rolled_back(node, name, tmp_path):
    names, file = [f"{name}-{number:04}" for number in range(2100)], tmp_path / "new.csv"
    rotate = ("users", "rotate", "--role", name)
    assert "there is no role" in ctl(node, *rotate, "--keep-old", "--output", file, code=3).stderr
    ctl(node, "roles", "set", name, "--no-rules")
    assert api(node, IMPORT, "POST", {"content": table(names), "roles": [name], "device_secrets": True})["added"] == 2100
    ctl(node, *rotate, "--keep-old", "--output", file)
    secrets = secrets_of(file.read_text())
    assert list(secrets) == names and stat.S_IMODE(file.stat().st_mode) == 0o600
    assert "it exists" in ctl(node, *rotate, "--keep-old", "--output", file, code=1).stderr
    assert answer_to(node.devices, names[-1], secrets[names[-1]]) == answer_to(node.devices, names[0], OLD) == 0
    assert "1 new, 1 old, 2098 unknown" in ctl(node, "users", "rotations", "--role", name).stdout
    assert "2099 users keep both" in ctl(node, *rotate, "--cancel", code=1).stderr
    ctl(node, *rotate, "--cancel", "--force")
    assert [answer_to(node.devices, names[-1], each) for each in (OLD, secrets[names[-1]])] == [0, BAD_PASSWORD]


def test_names_that_look_like_formulas_stay_unchanged_and_get_a_note(node, name):
    names = [f"=1+{name}", f"@{name}", f"{name};=1", f"{name}-1=1"]
    ctl(node, "roles", "set", name, "--no-rules")
    made = ctl(node, "users", "generate", "--names", "-", "--role", name, given="name\n" + "".join(f'"{each}"\n' for each in names))
    rotated = ctl(node, "users", "rotate", "--role", name, "--keep-old")
    for done in made, rotated:
        assert set(secrets_of(done.stdout)) == set(names)
        assert "4 users (4 of them exist)" in ctl(node, "users", "import", "-", "--dry-run", "--merge", given=done.stdout).stdout
        assert "may run 3 of these names as a formula" in done.stderr
    assert "formula" not in ctl(node, "users", "generate", "--count", 1, "--prefix", f"{name}-plain-").stderr


def test_every_node_knows_who_still_uses_the_old_password(tmp_path):
    def uses(node):
        return {row["name"]: row["uses"] for row in api(node, ROTATIONS, role="r")["users"]}
    wanted = {"connected": "old", "brief": "old", "shared": "old", "moved": "new", "asleep": "unknown"}
    with cluster_of("fixed", tmp_path) as cluster:
        first, (_, b, c) = cluster.nodes["a"], cluster.devices.values()
        ctl(first, "roles", "set", "r", "--no-rules")
        ctl(first, "users", "import", "-", "--role", "r", "--device-secrets", given=table(wanted))
        clients = [log_in(b, "connected", OLD, "c"), *(log_in(b, "shared", OLD, f"s{number}", lasting=True) for number in range(6))]
        new = secrets_of(ctl(first, "users", "rotate", "--role", "r", "--keep-old").stdout)
        for login in ((c, "moved", OLD), (c, "brief", OLD), (c, "shared", new["shared"])):
            assert answer_to(*login) == 0
        wait_until(lambda: answer_to(b, "moved", new["moved"]) == 0 and all(uses(each) == wanted for each in cluster.nodes.values()),
                   DEADLINE, "all nodes agree")
        assert api(first, ROTATIONS, prefix="shared")["users"][0]["old_sessions"] == 6
        assert "4 users keep both" in ctl(first, "users", "rotate", "--role", "r", "--finish", code=1).stderr
        assert [answer_to(c, each, OLD) for each in ("moved", "brief")] == [BAD_PASSWORD, 0]
        assert answer_to(b, "asleep", new["asleep"]) == 0
        for client in clients:
            client.close()
        cluster.nodes.pop("c").stop()
        assert uses(first)["asleep"] == "unknown"
        assert "use: c;" in api(first, ROTATIONS, "POST", {"role": "r", "action": "finish"}, status=503)["error"]
