"""One machine's fault, with default settings: clients are served while it lasts, and nothing is lost.

$CLUSTER_VICTIM names the node; without it the seed does.
"""

import os
import random

import pytest
from conftest import SEED, Lives
from lasting import DEFAULTS, cut, cut_all_from_etcd, disks, forget_flow, lasting, lose_packets, start_with_clock

NAMES = ["n0", "n1", "n2"]
VICTIM = os.environ.get("CLUSTER_VICTIM") or random.Random(SEED).choice(NAMES)
PEERS = [name for name in NAMES if name != VICTIM]
PAIR = [VICTIM, PEERS[0]]
SECONDS = 8


@pytest.fixture(scope="module")
def lives():
    made = Lives(DEFAULTS, can_hang=True)
    yield made
    made.close()


def reasons(world):
    """Why nodes are offline, as `cluster status` of any node has it."""
    return " ".join(member.get("reason", "") for status in world.status.values() for member in status.get("members", []))


def test_an_isolated_node_is_evicted(lives):
    world = lives.suffer(lasting(cut(VICTIM, PEERS), f"{VICTIM} is cut off from its peers", SECONDS, [VICTIM]))
    assert "a majority of 2 members does not hear it" in reasons(world)
    assert not world.status[VICTIM].get("ready")


def test_of_a_cut_link_one_end_steps_aside(lives):
    world = lives.suffer(lasting(cut(VICTIM, PAIR[1:]), f"the link {PAIR} is cut", SECONDS, PAIR))
    assert "it had no link for" in reasons(world)


def test_a_node_whose_disk_hangs_steps_aside(lives):
    world = lives.suffer(lasting(disks([VICTIM], "sync"), f"the disk of {VICTIM} hangs", SECONDS, [VICTIM]))
    assert world.status[VICTIM].get("state") == "out of service", world.broker.nodes[VICTIM].log()
    assert not world.status[VICTIM]["ready"]


@pytest.mark.parametrize(("text", "harm", "offline"), [
    ("cut off from everything", cut(VICTIM, PEERS, from_etcd=True), [VICTIM]),
    ("its firewall rejects its peers", cut(VICTIM, PEERS, reject=True), [VICTIM]),
    ("its firewall rejects one peer", cut(VICTIM, PAIR[1:], reject=True), PAIR),
    ("one link is cut one way", cut(VICTIM, PAIR[1:], one_way=True), PAIR),
    ("one connection is dead", forget_flow(*PAIR), []),
    ("its syncs take 2.5 s", disks([VICTIM], "delay", "2500"), [VICTIM]),
    ("its disk is full", disks([VICTIM], "full"), [VICTIM]),
    ("it starts 2 h ahead", start_with_clock(VICTIM, 7200), [VICTIM]),
    ("it starts 2 h behind", start_with_clock(VICTIM, -7200), [VICTIM]),
    ("cut off from etcd", cut(VICTIM, [], from_etcd=True), []),
    ("all are cut off from etcd", cut_all_from_etcd, []),
    ("10 % of its packets are lost", lose_packets(VICTIM, 10), []),
    ("all syncs take 2.5 s", disks(NAMES, "delay", "2500"), []),
], ids=lambda value: value if isinstance(value, str) else "")
def test_other_faults(text, harm, offline):
    alone = Lives(DEFAULTS, can_hang=True)  # a node that was out several times in a row waits long before it returns
    try:
        alone.suffer(lasting(harm, f"{VICTIM}: {text}", 2 * SECONDS, offline))
    finally:
        alone.close()
