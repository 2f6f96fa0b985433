"""Random set-ups with mount_point give the same deliveries in Debian's mosquitto and, once imported, in SkeinMQ.

They avoid what `import` names as different: a client id on two mount points, `$` topics and UNSUBSCRIBE.
"""

import random

import mqtt_wire as wire
import pytest
import yaml
from admin_document import api
from builtin_users import skeinmqctl, wait_for_users
from mqtt_client import DEADLINE, Client
from secure import HASH
from support.broker import Broker, accepts, free_port, wait_until
from targets import Mosquitto, system_program

pytestmark = [pytest.mark.release, pytest.mark.skipif(not system_program("mosquitto"), reason="mosquitto is not installed")]

MOUNTS = ["a/", "a/", "ab/", "Plant-1/", "site/a/", "site/b/"]
WORDS = ["a", "b", "ab", "ann", "c1"]


def random_filter(dice):
    return "/".join([*dice.choices([*WORDS, "+", "+", "+"], k=dice.randint(0, 1)), dice.choice("##+")])


def random_acl(dice, mounts):
    lines = [f"pattern {mount}{rest}" for mount in mounts for rest in ("end", dice.choice(["%u/#", "%c/#"]))]
    for user in ("ann", "bob"):
        lines.append(f"user {user}")
        lines += [f"topic {dice.choice(['read ', 'write ', ''])}{dice.choice(mounts)}{random_filter(dice)}" for _ in range(9)]
    return "\n".join(lines) + "\n"


def deliveries(ports, mounts, seed):
    """What each subscriber gets, of retained messages and then of live ones and wills."""
    dice = random.Random(seed)

    def join(number, client_id, **fields):
        client = Client(("127.0.0.1", ports[number % len(ports)]), 5)
        return client.handshake(client_id, user=dice.choice(["ann", "bob"]), password="secret", **fields)

    def publish_everywhere(retain):
        for number, mount in enumerate(mounts):
            topics = [("" if mount else dice.choice(mounts[1:])) + "/".join(dice.choices(WORDS, k=dice.randint(1, 2))) for _ in range(12)]
            client = join(number, f"p{number}", will=wire.will(topics.pop(), b"will", 1, retain))
            for topic in topics:
                client.publish(topic, b"%d" % number, 1, retain, [(wire.RESPONSE_TOPIC, "a/reply")], ok=(0, 0x10, 0x87))
            client.disconnect(0x04)

    publish_everywhere(retain=True)
    subscribers, got = [join(number, f"c{number}") for number in range(3 * len(ports))], []
    for client in subscribers:
        client.send(wire.subscribe(5, 1, [(random_filter(dice), 0), ("end", 0)]))
        client.expect_suback()
    publish_everywhere(retain=False)
    for number, client in enumerate(subscribers):
        client.publish("end", b"end %d" % number)
        while (message := client.take()).payload != b"end %d" % number:
            if not message.topic.endswith("end"):
                got.append((number, message.topic, message.payload, message.retain, wire.value_of(message, wire.RESPONSE_TOPIC, "")))
    return sorted(got)


def listeners_of(config):
    """As flags, since the test broker's own --listen replaces those of a file."""
    for fields in yaml.load(config, yaml.BaseLoader)["listeners"]:
        url = fields.pop("url")
        yield f"--listen={url}?" + "&".join(f"{key}={text if isinstance(text, str) else ','.join(text)}" for key, text in fields.items())


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(3, 31))])
def test_the_same_deliveries(tmp_path, seed):
    dice = random.Random(seed)
    mounts = ["", *dice.sample(MOUNTS, 3)]
    ports = [free_port() for _ in mounts]
    (tmp_path / "users").write_text(f"ann:{HASH}\nbob:{HASH}\n")
    (tmp_path / "acl").write_text(random_acl(dice, mounts))
    conf = f"max_queued_messages 1000\npassword_file {tmp_path}/users\n" + (f"acl_file {tmp_path}/acl\n" if seed % 2 else "")
    conf += "".join(f"listener {port} 127.0.0.1\n" + (mount and f"mount_point {mount}\n") for port, mount in zip(ports, mounts))
    with Mosquitto(tmp_path / "m", conf) as mosquitto:
        wait_until(lambda: accepts(("127.0.0.1", ports[-1])), DEADLINE, "mosquitto listens")
        theirs = deliveries(ports, mounts, seed)
    if "version 2.0.11 " in (mosquitto.folder / "log").read_text():  # this release leaves the mount point on what it delivers
        theirs = sorted((number, topic.removeprefix(mounts[number % len(mounts)]), *rest) for number, topic, *rest in theirs)
    (tmp_path / "mosquitto.conf").write_text(conf)
    imported = skeinmqctl("import", tmp_path / "mosquitto.conf")
    assert "it becomes a tenant" in imported.stdout + imported.stderr
    (tmp_path / "b.yaml").write_text(imported.stdout)
    with Broker.start(shards=1, arguments=["--config", str(tmp_path / "b.yaml"), *listeners_of(imported.stdout)]) as ours:
        wait_for_users(ours)
        assert deliveries(ports, mounts, seed) == theirs != []
        assert "only listeners" in api(ours, "/api/v1/tenants/devices", "PUT", {}, status=409)["error"]
