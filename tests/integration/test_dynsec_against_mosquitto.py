"""Random files of mosquitto's dynamic security, and the same questions to Debian's mosquitto with its plugin and to the import.

May this user log in, publish there, subscribe to that, and is it given this message? No answer is wider here, and the import has
reported the cause of each narrower one. DYNSEC_SEED changes the run.
"""

import collections
import json
import os
import random
import re
import subprocess

import mqtt_wire as wire
import pytest
from builtin_users import attempt, ctl, log_in, may_publish, may_subscribe, start_node
from imported_setups import DIGEST, ITERATIONS, PLUGIN, SALT
from targets import Mosquitto

SEED = int(os.environ.get("DYNSEC_SEED", "1"))
pytestmark = [pytest.mark.asan, pytest.mark.skipif(not PLUGIN, reason="mosquitto is not installed")]

WORDS = ["a", "a", "b", "b", "c", "%u"]
TYPES = ["publishClientSend", "publishClientReceive", "subscribePattern", "subscribePattern", "subscribeLiteral", "unsubscribePattern"]
END = "end/of/the/round/of/questions"


def random_filter(dice):
    levels = dice.choices([*WORDS, "+", "+"], k=dice.randint(0, 3))
    levels += ["#"] if not levels or dice.random() < 0.5 else []
    return dice.choices(["", "$x/", "$share/g/", "$share/+/"], [20, 1, 1, 1])[0] + "/".join(levels)


def random_topic(dice):
    return dice.choices(["", "$x/"], [12, 1])[0] + "/".join(dice.choices(WORDS, k=dice.randint(1, 3)))


def ranked(dice, key, names):
    return [{key: name, **({"priority": dice.randint(0, 2)} if dice.random() < 0.7 else {})}
            for name in dice.sample(names, dice.randint(0, 3))]


def random_file(dice):
    roles, users = [f"r{number}" for number in range(6)], [f"u{number}" for number in range(5)]
    password = {"iterations": int(ITERATIONS), "salt": SALT, "password": DIGEST}

    def acls():
        unique = {(dice.choice(TYPES), random_filter(dice)) for _ in range(dice.randint(1, 8))}
        return [{"acltype": kind, "topic": topic, "priority": dice.randint(0, 2), "allow": dice.random() < 0.7}
                for kind, topic in sorted(unique)]

    def grant(role, *pairs):
        return {"rolename": role, "acls": [{"acltype": kind, "topic": topic, "priority": 0, "allow": True} for kind, topic in pairs]}
    return {
        "defaultACLAccess": {"publishClientSend": dice.random() < 0.3, "publishClientReceive": dice.random() < 0.6,
                             "subscribe": dice.random() < 0.3, "unsubscribe": True},
        "clients": [{"username": "judge", "roles": [{"rolename": "judge"}], **password},
                    {"username": "off", "disabled": True, **password}, {"username": "tied", "clientid": "other", **password},
                    {"username": "none"},
                    *({"username": user, "roles": [{"rolename": "end", "priority": 9}, *ranked(dice, "rolename", roles)], **password}
                      for user in users)],
        "groups": [{"groupname": f"g{number}", "roles": ranked(dice, "rolename", roles), "clients": ranked(dice, "username", users)}
                   for number in range(3)],
        "roles": [grant("judge", ("publishClientSend", "#"), ("publishClientSend", "$x/#")),
                  grant("end", ("subscribeLiteral", END), ("publishClientReceive", END)),
                  *({"rolename": role, "acls": acls()} for role in roles)]}


def answers_of(address, users, topics, filters):
    """What is allowed, as (user, what, filter, topic)."""
    allowed, judge = set(), log_in(address, "judge", "secret", "judge")
    for user in users:
        client, connack = attempt(address, user, "secret", user)
        if connack.reason != 0:
            client.close()
            continue
        allowed.add((user, "login", "", ""))
        allowed |= {(user, "publish", "", topic) for topic in topics if may_publish(client, topic)}
        client.close()
        for topic_filter in filters:
            client = log_in(address, user, "secret", user)
            if may_subscribe(client, topic_filter):
                allowed.add((user, "subscribe", topic_filter, ""))
                client.subscribe(END)
                judge.send(*(wire.publish(5, topic, b"x") for topic in topics))
                judge.publish(END, b"x", qos=1)
                while (topic := client.expect(wire.PUBLISH).topic) != END:
                    allowed.add((user, "receive", topic_filter, topic))
            client.close()  # mosquitto sends the last message once for each subscription
    judge.disconnect()
    return allowed


def was_reported(report, roles, what, topic_filter, topic):
    """Some line of the report explains it: about a role of the user and that kind of access, or about `$`."""
    notes = [text for role, text in re.findall(r"role '(\w+)': (.*)", report) if role in roles]
    if "$" in topic_filter + topic and "topics that begin with $" in report and not topic_filter.startswith("$share"):
        return True
    if topic_filter.startswith("$share") and (topic.startswith("$") or any("$share" in text for text in notes)):
        return True
    return any("no counterpart" in text or (what != "publish" and "denial to subscribe" in text) for text in notes)


@pytest.mark.parametrize("questions", [600, pytest.param(30_000, marks=pytest.mark.long)])
def test_the_same_questions(tmp_path, questions):
    dice, file, tally = random.Random(SEED), tmp_path / "dynamic-security.json", collections.Counter()
    with start_node(tmp_path) as node:
        while tally["questions"] < questions:
            content = random_file(dice)
            file.write_text(json.dumps(content, indent="\t"))
            report = ctl(node, "users", "import", file, "--overwrite").stderr
            users = [client["username"] for client in content["clients"][1:] if client["username"] != "judge"]
            topics = sorted({random_topic(dice) for _ in range(12)})
            named = [acl["topic"] for role in content["roles"][2:] for acl in role["acls"] if acl["acltype"].startswith("subscribe")]
            filters = {each.replace("$share/+", "$share/g") for each in dice.sample(named, min(4, len(named)))}
            filters = sorted({"#", random_filter(dice).replace("$share/+", "$share/g"), *filters})
            with Mosquitto(tmp_path / "m", f"max_queued_messages 1000\nplugin {PLUGIN[0]}\nplugin_opt_config_file {file}\n") as theirs:
                there = answers_of(theirs.address, users, topics, filters)
            here = answers_of(node.devices, users, topics, filters)
            assert not here - there, f"wider than mosquitto with\n{file.read_text()}"
            roles = {row["name"]: row["roles"] for row in json.loads(ctl(node, "users", "list", "--json").stdout)["users"]}
            for user, *question in there - here:
                assert was_reported(report, roles[user], *question), f"{user} {question} with\n{file.read_text()}\n{report}"
            granted = sum(what == "subscribe" for _, what, _, _ in there)
            tally.update(questions=len(users) + 5 * (len(topics) + len(filters)) + granted * len(topics), allowed=len(there),
                         narrower=len(there - here))
    print(dict(tally))
    assert tally["narrower"] < tally["allowed"] / 4 and tally["allowed"] > questions / 20


def test_a_file_that_mosquitto_has_made(tmp_path):
    file = tmp_path / "dynamic-security.json"
    subprocess.run(["mosquitto_ctrl", "dynsec", "init", file, "admin", "old password"], check=True, capture_output=True)
    with start_node(tmp_path) as node:
        assert "there is no $CONTROL topic here" in ctl(node, "users", "import", file).stderr
        client = log_in(node.devices, "admin", "old password")
        assert not may_publish(client, "a") and may_subscribe(client, "#") and may_subscribe(client, "$SYS/#")
        client.close()
