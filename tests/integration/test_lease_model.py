"""A model of when a node may acknowledge (Coordinator::TellLease and TellMembers, ADR 16), with every order of events.

The promise: no node acknowledges once a peer has stopped waiting for it with its SUBACKs. The store answers as late as it likes, or never.
Time is in fifths of cluster.lease_seconds; one of them is the margin for a heartbeat under way. Not modelled: a node that is counted in
again, and a port that a firewall makes look closed.
"""

import typing

import pytest

LEASE, RIGHT, DELAY = 5, 4, 1


class State(typing.NamedTuple):
    out: bool = False  # in the store the node is counted out
    node_knows: bool = False
    right: int = 0  # so long the node may acknowledge, unless it knows
    read: typing.Optional[tuple] = None  # under way: (age, what the store has said or None)
    heartbeat: typing.Optional[tuple] = None  # from the peer: (age, it has the state in which the node is out)
    peer_knows: bool = False
    waits: int = LEASE  # so long the peer waits for the node, once it knows


def steps(now, bug):
    to = now._replace
    yield to(out=True)
    yield to(peer_knows=now.out)
    yield to(right=RIGHT if bug == "a start from the disk gives the right" else 0, read=None, heartbeat=None)
    yield to(heartbeat=(0, now.peer_knows and bug != "heartbeats lack the state"))
    yield to(read=(0, None))
    if bug == "a write without an answer is taken for done":
        yield to(peer_knows=True, heartbeat=None)
    if now.heartbeat:
        yield to(heartbeat=None, right=RIGHT, node_knows=now.node_knows or now.heartbeat[1])
    if now.read:
        age, said = now.read
        if said is None:
            yield to(read=(age, now.out and bug != "reads come from a cache"))
        if said is not None or bug == "an error counts as an answer":
            right = RIGHT if bug == "the right counts from the answer" else RIGHT - age
            yield to(read=None, right=max(now.right, right), node_knows=now.node_knows or bool(said))
    yield to(right=max(0, now.right - 1), waits=max(0, now.waits - now.peer_knows),
             read=now.read and (min(RIGHT, now.read[0] + 1), now.read[1]),
             heartbeat=(now.heartbeat[0] + 1, now.heartbeat[1]) if now.heartbeat and now.heartbeat[0] < DELAY else None)


def broken(bug):
    seen, fresh = set(), {State()}
    while fresh:
        seen |= fresh
        fresh = {after for state in fresh for after in steps(state, bug)} - seen
    return [state for state in seen if state.right > 0 and not state.node_knows and state.waits == 0]


def test_no_node_acknowledges_that_a_peer_has_given_up():
    assert not broken(None)


@pytest.mark.parametrize("bug", [
    "a start from the disk gives the right", "heartbeats lack the state", "a write without an answer is taken for done",
    "reads come from a cache", "an error counts as an answer", "the right counts from the answer"])
def test_a_planted_bug_is_found(bug):
    assert broken(bug)
