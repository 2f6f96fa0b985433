"""A rule whose results meet a full queue loses nothing, and goes on when the queue has room."""

import itertools

import pytest
from builtin_users import ctl, start_node
from connectors import wait_for
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import QUOTA_EXCEEDED, Tenant, back_end, burst, config_of

pytestmark = pytest.mark.release

LIMITS = {"max_total_queued_bytes": "1MiB", "max_total_connector_bytes": "1MiB"}


def rule(source, topic, target):
    return {"name": "copy", "type": "republish", "from": [source], "publish_to": [target],
            "select": f"SELECT {topic} AS topic, payload FROM messages"}


def fill(publisher, topic):
    """Returns the payloads that were acknowledged before the first refusal."""
    for count in itertools.count():
        assert count < 2_000, "nothing is refused"
        if burst(publisher, [(topic, b"%4000d" % count)]) == [QUOTA_EXCEEDED]:
            return {b"%4000d" % number for number in range(count)}


def leave_reader(node, topic):
    reader = back_end(node, "reader", clean=False, props=LASTING)
    reader.subscribe(topic, qos=1)
    reader.disconnect()


def take_all(reader, missing):
    while missing:
        missing.discard(reader.take().payload)


def test_a_rule_that_reads_its_own_results_empties_its_full_queue(tmp_path):
    with start_node(tmp_path, config_of(limits=LIMITS, connectors=[rule("a/#", "'a/out'", "a/out")])) as node:
        wait_for(node, "copy", state="running")
        leave_reader(node, "a/out")
        publisher = back_end(node)
        acknowledged = fill(publisher, "a/in")
        take_all(back_end(node, "reader", clean=False, props=LASTING), acknowledged)
        wait_until(lambda: burst(publisher, [("a/in", b"again")]) == [0], DEADLINE, "its topics flow again")


def test_a_rule_for_all_tenants_refuses_the_tenant_whose_results_are_refused(tmp_path):
    copy = rule("tenants/+/in", "'tenants/' || level(2) || '/out'", "tenants/+/out")
    with start_node(tmp_path, config_of(limits=LIMITS, connectors=[copy])) as node:
        wait_for(node, "copy", state="running")
        acme, globex = Tenant(node, "acme"), Tenant(node, "globex")
        leave_reader(node, "tenants/+/out")
        missing = fill(acme.join(), "in") | {b"quiet"}
        assert burst(globex.join(), [("in", b"quiet")]) == [0]
        letters = wait_for(node, "copy", queued_messages=0)["dead_letters"]
        reader = back_end(node, "reader", clean=False, props=LASTING)
        while len(missing) > letters:
            missing.discard(reader.take().payload)
        assert b"quiet" not in missing
        wait_until(lambda: burst(acme.join(), [("in", b"again")]) == [0], DEADLINE, "the tenant is served again")
        ctl(node, "connectors", "replay", "copy")
        take_all(reader, missing)
