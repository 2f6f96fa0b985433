"""Users come from other brokers and from spreadsheets with their old passwords; `passwd` does the same for a file."""

import contextlib
import hashlib
import json
import stat
import subprocess

import pytest
from admin_document import api
from builtin_users import BAD_PASSWORD, answer_to, ctl, log_in, may_publish, may_subscribe, names_of, secrets_of, skeinmqctl, start_node
from secure import HASH

pytestmark = pytest.mark.asan

SALT = "de1024f462fb83910fd13151bd4bd235"
# Of "U*U", by libxcrypt.
BCRYPT = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with start_node(tmp_path_factory.mktemp("import")) as running:
        yield running


def test_mosquittos_password_file_once_and_not_again_by_mistake(tmp_path):
    file = tmp_path / "passwd"
    file.write_text("ann:first\nbob:second\n")
    subprocess.run(["mosquitto_passwd", "-U", file], check=True)
    with start_node(tmp_path) as node:
        assert "dry run: 2 users (0 of them exist)" in ctl(node, "users", "import", file, "--dry-run").stdout
        assert names_of(node, "") == []
        assert "2 users added" in ctl(node, "users", "import", file).stdout
        assert [answer_to(node.devices, *each) for each in (("ann", "first"), ("bob", "second"), ("bob", "first"))] == [0, 0, BAD_PASSWORD]
        ctl(node, "users", "delete", "ann")
        rotated = ctl(node, "users", "rotate", "bob").stdout.strip()
        assert "--merge" in ctl(node, "users", "import", file, code=3).stderr and names_of(node, "") == ["bob"]
        assert "1 users added, 0 replaced, 1 kept" in ctl(node, "users", "import", file, "--merge").stdout
        assert answer_to(node.devices, "bob", rotated) == 0
        ctl(node, "users", "import", file, "--overwrite")
        assert answer_to(node.devices, "bob", "second") == 0


@pytest.mark.parametrize(("stored", "options"), [
    (hashlib.sha256(b"U*U" + SALT.encode()).hexdigest(), "--hash sha256 --salt-position suffix"),
    (hashlib.sha512(SALT.encode() + b"U*U").hexdigest().upper(), "--hash sha512 --salt-position prefix"),
    (hashlib.sha1(SALT.encode() + b"U*U").hexdigest(), "--hash sha --salt-position prefix"),
    (hashlib.md5(b"U*U").hexdigest(), "--hash md5 --salt-position disable"),
    (hashlib.pbkdf2_hmac("sha256", b"U*U", SALT.encode(), 4096, 20).hex(), "--hash pbkdf2 --mac sha256 --pbkdf2-iterations 4096"),
    (BCRYPT, "--hash bcrypt"), ("U*U", "--hash plain --salt-position disable")], ids=lambda each: each.split()[1] if " " in each else "")
def test_emqx_users_keep_their_passwords(node, name, tmp_path, stored, options):
    (tmp_path / "emqx.csv").write_text(f"user_id,password_hash,salt,is_superuser\n{name},{stored},{SALT},true\n")
    command = ("users", "import", tmp_path / "emqx.csv", "--format", "emqx", "--merge", *options.split(), "--try", name)
    assert "does not match" in ctl(node, *command, given="wrong\n", code=1).stderr and names_of(node, name) == []
    ctl(node, *command, given="U*U\n")
    assert [answer_to(node.devices, name, each) for each in ("U*U", "U*U*")] == [0, BAD_PASSWORD]
    assert api(node, f"/api/v1/users/{name}")["superuser"]


def test_emqx_rules_are_asked_in_its_order(node, name, tmp_path):
    def rule(permission, action, topic, **more):
        return {"permission": permission, "action": action, "topic": topic, "qos": [0, 1, 2], "retain": "all", **more}
    files = {"users.json": [{"user_id": name, "password": "0123456789abcdef", "is_superuser": False}],
             "by-user.json": {"data": [{"username": name, "rules": [rule("allow", "publish", "a/#", retain=False),
                                                                    rule("allow", "publish", "qos/#", qos=[0])]}]},
             "by-client.json": {"data": [{"clientid": name, "rules": [rule("deny", "all", "a/secret")]}]},
             "all.json": {"rules": [rule("allow", "subscribe", "down/${clientid}/#"), rule("allow", "subscribe", "eq b/#")]}}
    for file, content in files.items():
        (tmp_path / file).write_text(json.dumps(content, indent=1))
    command = ["users", "import", tmp_path / "users.json", "--merge", "--device-secrets",
               *(f"--rules={tmp_path / file}" for file in list(files)[1:])]
    assert "by-client.json:3: no user is tied to the client id" in ctl(node, *command, code=1).stderr
    assert "'qos/#' is not granted" in ctl(node, *command, "--tie-client-id").stderr
    with contextlib.closing(log_in(node.devices, name, "0123456789abcdef", name)) as client:
        assert [may_publish(client, topic) for topic in ("a/b", "a/secret", "qos/a")] == [True, False, False]
        assert not may_publish(client, "a/b", retain=True)
        assert [may_subscribe(client, each) for each in (f"down/{name}/x", "down/x", "b/#", "b/c")] == [True, False, True, False]


def test_each_bad_row_is_named_and_nothing_is_written(node, name, tmp_path):
    file = tmp_path / "devices.csv"
    file.write_text(f'name,password_hash,roles,note\n{name}-1,{HASH},,"two\nlines"\n{name}-2,nonsense\n'
                    f'{name}-1,{HASH}\n8.60123E+14,{HASH}\n')
    errors = ctl(node, "users", "import", file, "--merge", code=1).stderr
    for line, words in ((4, "give --hash"), (5, "is on line 2 already"), (6, "rounded a long number")):
        assert any(f"devices.csv:{line}: " in each and words in each for each in errors.splitlines()), errors
    file.write_text(f"name,password_hash,roles\n{name}-1,{HASH}\n{name}-2,{HASH},nothing\n")
    assert "devices.csv:3: there is no role 'nothing'" in ctl(node, "users", "import", file, "--merge", code=1).stderr
    assert names_of(node, name) == []


@pytest.mark.parametrize("text", ["N1;\nN2;\n;\n", "sep=;\nname\nN1\nN2\n", "Devices\n\nname\nN1\nN2\n", "# new;;\nN1;;\nN2;;\n"])
def test_a_spreadsheets_list_of_names_gives_those_users_alone(node, name, text):
    made = ctl(node, "users", "generate", "--names", "-", given=text.replace("N1", f"{name}-1").replace("N2", f"{name}-2"))
    assert list(secrets_of(made.stdout)) == [f"{name}-1", f"{name}-2"]


def test_a_header_that_is_not_known_is_refused_or_named(node):
    assert "add a header" in ctl(node, "users", "generate", "--names", "-", given="Serial;Place\nSN3;Hall 1\n", code=1).stderr
    assert "'serial' is taken as a user" in ctl(node, "users", "generate", "--names", "-", given="serial\nSN4\n").stderr


def test_no_command_overwrites_generated_passwords(node, tmp_path):
    same, secrets = tmp_path / "same", tmp_path / "secrets.csv"
    assert "names the password file" in skeinmqctl("passwd", same, "--generate", "--count", 2, "--output", same, code=2).stderr
    skeinmqctl("passwd", same, "--generate", "--count", 2, "--output", secrets)
    assert "generated passwords" in ctl(node, "users", "export", "--output", secrets, code=1).stderr
    assert len(secrets_of(secrets.read_text())) == 2


def test_overwriting_a_role_says_whose_rights_change(node, name):
    ctl(node, "roles", "set", name, "--no-rules")
    ctl(node, "users", "add", name, "--role", name)
    role = json.dumps({"type": "role", "name": name, "rules": [{"allow": ["all"], "topics": ["#"]}]})
    assert "1 users with that role; they get" in ctl(node, "users", "import", "-", "--overwrite", "--dry-run", given=role).stderr


@pytest.mark.slow
def test_generated_users_and_an_export_that_another_cluster_takes(tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    with start_node(tmp_path / "old") as old, start_node(tmp_path / "new") as new:
        ctl(old, "roles", "set", "sensor", "--publish", "devices/%u/#")
        secrets = secrets_of(ctl(old, "users", "generate", "--count", 2500, "--role", "sensor", "--tie-client-id").stdout)
        assert len(secrets) == len(set(secrets.values())) == 2500
        again = ctl(old, "users", "generate", "--names", "-", given="pump\ndevice-0007\n", code=3)
        assert "such as 'device-0007'" in again.stderr and again.stdout == ""
        ctl(old, "users", "export", "--output", tmp_path / "users.jsonl")
        assert stat.S_IMODE((tmp_path / "users.jsonl").stat().st_mode) == 0o600
        ctl(new, "users", "import", tmp_path / "users.jsonl")
        assert ctl(new, "users", "export").stdout == (tmp_path / "users.jsonl").read_text()
        with contextlib.closing(log_in(new.devices, "device-2500", secrets["device-2500"])) as client:
            assert may_publish(client, "devices/device-2500/t") and not may_publish(client, "devices/device-0001/t")


def test_passwd_makes_and_imports_device_secrets(tmp_path):
    file, secrets_file = tmp_path / "users.txt", tmp_path / "secrets.csv"
    file.write_text(f"# people\nann:{HASH}\n")
    skeinmqctl("passwd", file, "--generate", "--count", 1000, "--prefix", "pump-", "--output", secrets_file)
    secrets = secrets_of(secrets_file.read_text())
    secrets["valve"] = skeinmqctl("passwd", file, "valve", "--generate").stdout.strip()
    before = file.read_text()
    assert "are in the file" in skeinmqctl("passwd", file, "--generate", "--names", "-", given="ann\n", code=1).stderr
    assert "it exists" in skeinmqctl("passwd", file, "--generate", "--count", 1, "--output", secrets_file, code=1).stderr
    assert "stdin:2: a password file has" in skeinmqctl("passwd", file, "--import", "-", given="name,password,disabled\na,b,true\n",
                                                        code=1).stderr
    rows = "Name;Password\r\nfan;0123456789abcdef\r\nann;short\r\n"
    assert "dry run: 1 users added, 1 changed" in skeinmqctl("passwd", file, "--import", "-", "--dry-run", given=rows).stdout
    assert file.read_text() == before
    skeinmqctl("passwd", file, "--import", "-", "--device-secrets", given=rows)
    assert file.read_text().startswith("# people\nann:$argon2id$") and file.read_text().count(":$6$") == 1002
    with start_node(tmp_path, f"authentication: [{{name: fleet, type: password_file, file: {file}}}]\n") as node:
        secrets.update(fan="0123456789abcdef", ann="short")
        assert [answer_to(node.devices, user, secrets[user]) for user in ("pump-1000", "valve", "fan", "ann")] == [0] * 4


@pytest.mark.parametrize("value", [
    f"{SALT}:salt", f"salt${SALT}", f"sha1:1000:{SALT}:salt",
    "MMlS+rEiw/l1nwKm2Vw3WLJGtP7iOZV7LU/uRuJhcMQ", "MMlS-rEiw_l1nwKm2Vw3WLJGtP7iOZV7LU_uRuJhcMQ=",
    "AQAAAAEAACcQAAAAEMMlS+rEiw/l1nwKm2Vw3WLJGtP7iOZV7LU/uRuJhcMQABA=",
], ids=["salt behind", "salt in front", "with scheme", "no padding", "URL-safe", "ASP.NET Identity"])
def test_a_hash_with_its_salt_or_in_another_encoding_is_no_password(node, value):
    table = f"name,password\nhashed,{value}\nclear,a:b$c\n"
    said = ctl(node, "users", "import", "-", "--dry-run", given=table, code=1).stderr
    assert ":2: the password looks like a hash" in said and ":3:" not in said
    ctl(node, "users", "import", "-", "--dry-run", "--hash", "plain", given=table)
