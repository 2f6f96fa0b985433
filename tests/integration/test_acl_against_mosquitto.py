"""Random acl_files, and the same questions to Debian's mosquitto and to SkeinMQ: may this client publish there, is it given that?

No answer is wider here, and each narrower one is in the table of docs/migration.md. ACL_QUESTIONS and ACL_SEED change the run.
"""

import collections
import os
import pathlib
import random
import re
import signal

import mqtt_wire as wire
import pytest
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import Broker, wait_until
from targets import Mosquitto, system_program

pytestmark = [pytest.mark.asan, pytest.mark.skipif(not system_program("mosquitto"), reason="mosquitto is not installed")]

QUESTIONS = int(os.environ.get("ACL_QUESTIONS", "10000"))
SEED = int(os.environ.get("ACL_SEED", "1"))
DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "migration.md"

USERS = ["ann", "bob", "ann b", "an*", "a/b", "x+y"]
IDS = ["c1", "c2", "ann", "hall/1", "c#", "$x"]
WORDS = ["a", "a", "a", "b", "b", "", "$x", "$SYSTEM", "ann", "c1", "d-c1"]
CLIENTS_OF_A_FILE, TOPICS_OF_A_FILE = 5, 20
# The judge may do everything, and each client may read its last message.
FRAME = "user judge\ntopic #\n" + "".join(f"topic {root}/#\n" for root in ("$x", "$SYSTEM"))
END = "end/of/round"

# Each with the words that docs/migration.md has for it.
NARROWER = {
    "a name with `/`": lambda acl, user, client_id, topic: any(
        "/" in name and re.search(f"^pattern .*{mark}", acl, re.M) for mark, name in (("%u", user or ""), ("%c", client_id))),
    "a topic that begins with `$`": lambda acl, user, client_id, topic: topic.startswith("$") and bool(
        re.search(r"^\w+ +deny +[#+]|^pattern +(\w+ +)?%c", acl, re.M)),
}


def random_filter(dice, pattern):
    names = ["%u", "%c", "d-%c", "%u%c"] * (2 if pattern else 0) + ["%u"]
    levels = dice.choices(WORDS + ["+"] * 5 + names, k=dice.randint(0, 3))
    levels += ["#"] if not any(levels) or dice.random() < 0.5 else []
    return "/".join(levels)


def random_acl(dice):
    lines = [f"topic read {END}"]
    for _ in range(dice.randint(4, 24)):
        kind = dice.choices(["topic", "pattern", "user", "other"], [6, 4, 2, 1])[0]
        if kind == "user":
            lines.append(f"user {dice.choice(USERS)}")
        elif kind == "other":
            lines.append(dice.choice(["", "# topic #", "topic read $share/g/a"]))
        else:
            access = dice.choice(["", "read ", "write ", "readwrite ", "readwrite  ", "deny "])
            lines.append(f"{kind} {access}{random_filter(dice, kind == 'pattern')}")
    lines += [f"user {user}\ntopic read {END}" for user in USERS]
    return "\n".join(lines) + "\n" + FRAME


def random_topic(dice, acl, clients):
    """Mostly one that a line of the file speaks of."""
    user, client_id = dice.choice(clients)
    line = dice.choice(re.findall(r"^(?:topic|pattern) +(?:(?:read|write|readwrite|deny) +)?(?!end|\$share)(.+)", acl, re.M))
    if dice.random() < 0.9:
        line = line.replace("%u", user or "").replace("%c", client_id)
    levels = []
    for level in line.split("/"):
        levels += dice.choices(WORDS, k=1 if level == "+" else dice.randint(0, 2)) if level in ("+", "#") else [level]
    return re.sub("[+#]", "", "/".join(levels)) or "a"


def published(client, topics):
    client.send(*(wire.publish(5, topic, b"x", 1, number + 1) for number, topic in enumerate(topics)))
    answers = [client.expect(wire.PUBACK) for _ in topics]
    assert {answer.reason for answer in answers} <= {0x00, 0x10, 0x87}
    return {topics[answer.packet_id - 1] for answer in answers if answer.reason != 0x87}


def answers_of(address, clients, topics, filters):
    """{(user, client id, action, topic)} of what is allowed."""
    allowed = set()
    judge = Client(address, 5).handshake("judge", user="judge", password="secret")
    for user, client_id in clients:
        client = Client(address, 5).handshake(client_id, **({"user": user, "password": "secret"} if user else {}))
        allowed |= {(user, client_id, "write", topic) for topic in published(client, topics)}
        client.send(wire.subscribe(5, 99, [(each, 0) for each in (END, *filters)]))
        client.expect_suback()
        published(judge, [*topics, END])
        for topic in iter(lambda client=client: client.expect(wire.PUBLISH).topic, END):
            allowed.add((user, client_id, "read", topic))
        client.send(wire.pingreq())
        while (more := client.receive()).kind != wire.PINGRESP:
            assert more.topic == END, "once more, for another subscription"
        client.disconnect()
    judge.disconnect()
    return allowed


def denies_the_end(acl):
    return re.search(r"^topic deny (\+/){0,3}#$|^topic deny \+/\+/\+$", acl, re.M)


@pytest.mark.slow
def test_the_same_questions(tmp_path):
    dice, acl_file = random.Random(SEED), tmp_path / "acl"
    acl_file.write_text("")
    (tmp_path / "users").write_text("".join(f"{user}:{HASH}\n" for user in [*USERS, "judge"]))
    (tmp_path / "b.yaml").write_text(f"authentication: [{{name: u, type: password_file, file: {tmp_path}/users}}]\n"
                                     f"authorization.file: {acl_file}\nreload.watch: false\nsecurity.session_keeps_user: false\n")
    # With max_queued_messages 0 it ends the connection at each denial.
    theirs = Mosquitto(tmp_path / "m",
                       f"max_queued_messages 1000\nallow_anonymous true\npassword_file {tmp_path}/users\nacl_file {acl_file}\n")
    arguments = ["--config", str(tmp_path / "b.yaml"), "--listen", "tcp://127.0.0.1:0?authentication=u&allow_anonymous=true"]
    tally = collections.Counter()
    with theirs, Broker.start(shards=1, arguments=arguments) as ours:
        ports = wait_until(lambda: re.findall(r"listener\.ready url=\S+:(\d+)", ours.log())[1:], DEADLINE, "both listeners")
        wait_until(lambda: " running" in (theirs.folder / "log").read_text(), DEADLINE, "mosquitto handles signals")
        while tally["questions"] < QUESTIONS:
            acl = random_acl(dice)
            if denies_the_end(acl):
                continue
            acl_file.write_text(acl)
            tally["files"] += 1
            for process in (theirs.process, ours.process):
                process.send_signal(signal.SIGHUP)
            wait_until(lambda: "config.refused" in ours.log() or (
                ours.log().count("config.reloaded") == (theirs.folder / "log").read_text().count("Reloading config") == tally["files"]),
                DEADLINE, "both have read the file")
            assert "config.refused" not in ours.log(), acl
            clients = dice.sample([(user, client_id) for user in [None, None, *USERS] for client_id in IDS], CLIENTS_OF_A_FILE)
            topics = sorted({random_topic(dice, acl, clients) for _ in range(TOPICS_OF_A_FILE)})[:19]
            filters = dice.choice([["#", "$x/#"], topics, ["+/#", "$x/+/#"], ["$share/g/#"], [random_filter(dice, False), "a/#"]])
            there, here = (answers_of(address, clients, topics, filters) for address in (theirs.address, ("127.0.0.1", int(ports[0]))))
            assert not here - there, f"wider than mosquitto, with the filters {filters} and\n{acl}"
            for user, client_id, action, topic in there - here:
                reason = next((words for words, fits in NARROWER.items() if fits(acl, user, client_id, topic)), None)
                assert reason, f"{user} as {client_id} may not {action} {topic}, with the filters {filters} and\n{acl}"
                tally[reason] += 1
            tally.update(questions=2 * len(set(clients)) * len(topics), allowed=len(here))
    print(dict(tally))
    assert 0.1 < tally["allowed"] / tally["questions"] < 0.9
    assert all(words in DOCUMENT.read_text() for words in NARROWER)
