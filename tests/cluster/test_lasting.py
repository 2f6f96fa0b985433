"""One machine's fault, with default settings: clients are served while it lasts, and nothing is lost.

$CLUSTER_VICTIM names the node; without it the seed does.
"""

import contextlib
import errno
import os
import random
import re

import hung_reads
import pytest
import stores
from conftest import SEED, Lives
from lasting import (
    CONNECTIONS,
    DEFAULTS,
    cut,
    cut_all_from_etcd,
    disks,
    drop_large_packets,
    failing_syncs,
    flapping,
    forget_flow,
    killed,
    lasting,
    lose_packets,
    rejects_incoming,
    rolling_over_slow_links,
    saturated,
    slow_down,
    stalled,
    start_with_clock,
    then_replaced,
    together,
)
from mqtt_client import Client
from mqtt_wire import DISCONNECT, PINGRESP, PUBACK, pingreq, publish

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


def suffer_alone(fault, settings=None):
    """On a cluster of its own: a node that was out several times in a row waits long before it returns."""
    with contextlib.closing(Lives(DEFAULTS | (settings or {}), can_hang=True)) as alone:
        alone.suffer(fault)


def reasons(world):
    """Why nodes are offline, as `cluster status` of any node has it."""
    return " ".join(member.get("reason", "") for status in world.status.values() for member in status.get("members", []))


@pytest.mark.release
def test_an_isolated_node_is_evicted(lives):
    world = lives.suffer(lasting(cut(VICTIM, PEERS), f"{VICTIM} is cut off from its peers", SECONDS, [VICTIM]))
    # It steps aside itself if the eviction is a second late, as when its two links are not cut at the same moment.
    assert re.search("a majority of 2 members does not hear it|it had no link for .*, which (is|are) alive", reasons(world))
    assert not world.status[VICTIM].get("ready")


@pytest.mark.release
def test_of_a_cut_link_one_end_steps_aside(lives):
    world = lives.suffer(lasting(cut(VICTIM, PAIR[1:]), f"the link {PAIR} is cut", SECONDS, PAIR))
    assert "it had no link for" in reasons(world)


@pytest.mark.release
def test_a_node_whose_disk_hangs_steps_aside(lives):
    world = lives.suffer(lasting(disks([VICTIM], "sync"), f"the disk of {VICTIM} hangs", SECONDS, [VICTIM]))
    assert world.status[VICTIM].get("state") == "out of service", world.broker.nodes[VICTIM].log()
    assert not world.status[VICTIM]["ready"]


@pytest.mark.parametrize("backlog", [hung_reads.Retained, hung_reads.Queues])
def test_a_node_whose_reads_hang_steps_aside(backlog):
    fault = lasting(hung_reads.harm(VICTIM, backlog), f"the reads of {VICTIM} hang", 0, [VICTIM])
    suffer_alone(fault, {"storage.block_cache_bytes": 0})


@pytest.mark.release
def test_a_subscription_holds_on_a_node_whose_firewall_makes_it_look_killed():
    def subscribe_then_publish(nodes):
        with nodes.clients.entered():
            publisher, subscriber = Client(nodes.nodes[VICTIM].address, 5), Client(nodes.nodes[PEERS[0]].address, 5)
        with contextlib.closing(publisher.handshake()), contextlib.closing(subscriber.handshake()), rejects_incoming(VICTIM, PEERS)(nodes):
            stores.wait_evicted(nodes, VICTIM)
            subscriber.subscribe("firewall", qos=1)
            with contextlib.suppress(OSError):
                publisher.send(publish(5, "firewall", qos=1, packet_id=1))
            answer = publisher.receive()
            assert answer is None or answer.kind != PUBACK or answer.reason >= 0x80, "acknowledged, and the subscriber cannot get it"
    suffer_alone(stores.steps(f"the firewall of {VICTIM} rejects what comes in", subscribe_then_publish))


def test_the_old_connection_at_an_isolated_node_ends():
    def take_over(nodes):
        with nodes.clients.entered():
            old, new = Client(nodes.nodes[VICTIM].address, 5), Client(nodes.nodes[PEERS[0]].address, 5)
        with contextlib.closing(old.handshake("twice", keep_alive=0)), contextlib.closing(new):
            with cut(VICTIM, PEERS)(nodes):
                new.handshake("twice", keep_alive=0)
                stores.wait_evicted(nodes, VICTIM)  # after a shorter cut, TCP's back-off can evict it when all seems settled
            last = old.receive()
            assert last is None or last.kind == DISCONNECT
            new.send(pingreq())
            new.expect(PINGRESP)
    suffer_alone(stores.steps(f"{VICTIM} is cut off, and its client connects to another node", take_over))


def test_a_firewall_that_rejects_what_comes_in():
    """The node is evicted like a killed one, before it notices."""
    suffer_alone(lasting(rejects_incoming(VICTIM, PEERS), f"{VICTIM}: its firewall rejects what comes in", 2 * SECONDS, [VICTIM]))


@pytest.mark.parametrize(("text", "harm", "offline"), [
    ("cut off from everything", cut(VICTIM, PEERS, from_etcd=True), [VICTIM]),
    ("its firewall rejects its peers", cut(VICTIM, PEERS, reject=True), [VICTIM]),
    ("its firewall rejects one peer", cut(VICTIM, PAIR[1:], reject=True), PAIR),
    ("one link is cut one way", cut(VICTIM, PAIR[1:], one_way=True), PAIR),
    *((f"connection {index} of a link is dead", forget_flow(*PAIR, index), []) for index in range(CONNECTIONS)),
    ("its links drop large packets", drop_large_packets(VICTIM, PEERS), [VICTIM]),
    ("large packets of its peers and etcd are dropped", drop_large_packets(VICTIM, PEERS, from_etcd=True), [VICTIM]),
    ("one link drops large packets", drop_large_packets(VICTIM, PAIR[1:]), PAIR),
    ("it has 1 Mbit a second", slow_down(VICTIM, "1mbit"), [VICTIM]),
    ("it is cut off, then replaced", then_replaced(cut(VICTIM, PEERS), VICTIM), [VICTIM]),
    ("its links flap", flapping(cut(VICTIM, PEERS), 4, 2), None),
    ("30 % of its packets are lost", lose_packets(VICTIM, 30), [VICTIM]),
    ("its firewall drops 30 % of its packets", lose_packets(VICTIM, 30, on_the_wire=False), [VICTIM]),
    ("one link loses 30 % of its packets", lose_packets(VICTIM, 30, PAIR), PAIR),
    ("it is killed again and again", flapping(killed(VICTIM), 0.3, 1.5), None),
    ("it runs 50 ms in 500", flapping(stalled(VICTIM), 0.45, 0.05), None),
    ("it stands 2.4 s and runs 0.3 s", flapping(stalled(VICTIM), 2.4, 0.3), None),
    ("its clock jumps by 2 h and back", flapping(disks([VICTIM], "clock", "7200"), 5, 5), None),
    ("its syncs fail", failing_syncs(VICTIM, errno.EIO), [VICTIM]),
    ("its disk is full to the last byte", together(disks([VICTIM], "full"), failing_syncs(VICTIM, errno.ENOSPC)), [VICTIM]),
    ("its syncs take 2.5 s, then it is replaced", then_replaced(disks([VICTIM], "delay", "2500"), VICTIM), [VICTIM]),
    ("its syncs take 2.5 s", disks([VICTIM], "delay", "2500"), [VICTIM]),
    ("its disk is full", disks([VICTIM], "full"), [VICTIM]),
    ("it starts 2 h ahead", start_with_clock(VICTIM, 7200), [VICTIM]),
    ("it starts 2 h behind", start_with_clock(VICTIM, -7200), [VICTIM]),
    ("cut off from etcd", cut(VICTIM, [], from_etcd=True), []),
    ("all are cut off from etcd", cut_all_from_etcd, []),
    ("10 % of its packets are lost", lose_packets(VICTIM, 10), []),
    ("all stand 4 s together", flapping(stalled(*NAMES), 4, 2.5), []),
    ("all syncs take 2.5 s", disks(NAMES, "delay", "2500"), []),
], ids=lambda value: value if isinstance(value, str) else "")
def test_other_faults(text, harm, offline):
    suffer_alone(lasting(harm, f"{VICTIM}: {text}", 2 * SECONDS, offline))


@pytest.mark.parametrize(("text", "harm", "offline"), [
    ("cut off, then replaced", then_replaced(cut(VICTIM, PEERS), VICTIM), [VICTIM]),
    ("one link is cut", cut(VICTIM, PAIR[1:]), PAIR),
], ids=lambda value: value if isinstance(value, str) else "")
def test_three_copies(text, harm, offline):
    suffer_alone(lasting(harm, f"{VICTIM}, three copies: {text}", SECONDS, offline), {"cluster.copies": 3, "cluster.min_copies": 2})


@pytest.mark.parametrize("fault", [
    stores.damage(VICTIM, repair=False),
    stores.damage(VICTIM, repair=True),
    stores.revert(VICTIM, evicted=True),
    stores.revert(VICTIM, evicted=False),
    stores.other_shards(VICTIM),
    # Of several machines:
    stores.restart_beside_a_full_disk(PEERS[0], VICTIM),
    stores.kill_together(PEERS),
    stores.stop_all_start_two(VICTIM, PEERS, in_turn=False),
    stores.stop_all_start_two(VICTIM, PEERS, in_turn=True),
    stores.kill_all_and_revert(VICTIM, PEERS),
], ids=lambda fault: fault.__doc__)
def test_stores_and_restarts(fault):
    suffer_alone(fault)


@pytest.mark.parametrize(("rate", "down_seconds"), [("100mbit", 0), ("10mbit", 12)])
def test_a_rolling_restart_over_slow_links(rate, down_seconds):
    suffer_alone(lasting(rolling_over_slow_links(rate, down_seconds), f"a rolling restart at {rate}", 0, None))


@pytest.mark.timeout(1200)
def test_saturation_evicts_no_node():
    suffer_alone(lasting(saturated(600), "ten minutes at saturation", 600, []))
