"""Members of a shared group that would get no jobs, and what operators are told about them."""

import pytest
from admin_document import api
from builtin_users import ctl, start_node
from mqtt_client import DEADLINE
from persistence import LASTING
from support.broker import wait_until
from tenants import Tenant, config_of
from test_declared_queues import Site, jobs

pytestmark = pytest.mark.release


def starving(node):
    return {each["client_id"]: each["problems"][-1]["text"] for each in api(node, "/api/v1/problems", kind="starving")["clients"]}


def fates(node, topic):
    return {row["client_id"]: row["would"] for row in api(node, "/api/v1/explain", topic=topic, qos=1)["receivers"]}


@pytest.mark.parametrize("kind", ["single", "etcd"])
def test_a_forgotten_durable_member_starves_no_group(tmp_path, kind):
    session = {"client_id": "gone", "clean": False, "props": LASTING}
    with Site(tmp_path, kind) as site:
        site.restart("{}").worker("$share/g/g/#", **session).disconnect()
        site.worker("$share/g/g/#", qos=0, client_id="live")
        site.publish("g/1", [0])
        assert "qos0_after" in starving(site.node())["live"]
        assert "starving" in ctl(site.node(), "clients", "problems").stdout
        assert fates(site.node(), "g/1")["live"] == "drop"

        live = site.restart("shared_subscriptions.qos0_after: 0s").worker("$share/g/g/#", qos=0, client_id="live")
        wait_until(lambda: fates(site.node(), "g/1") == {"gone": "drop", "live": "deliver"}, DEADLINE, "the group is deserted")
        site.publish("g/1", range(1, 11))
        assert jobs(live, 10) == list(range(1, 11))
        assert not starving(site.node())
        site.wait_log("group.deserted")
        assert site.log().count("group.deserted") == 1
        assert jobs(site.join(**session), 1) == [0]


def test_a_tenants_group_is_deserted_while_its_namesake_has_a_worker(tmp_path):
    with start_node(tmp_path, config_of(shared_subscriptions={"qos0_after": "1s"})) as node:
        acme, worker = Tenant(node, "acme"), Tenant(node, "globex").join(lasting=True, client_id="worker")
        worker.subscribe("$share/g/job", qos=1)
        acme.leave_queue("gone", "$share/g/job")
        (live := acme.join("live")).subscribe("$share/g/job", qos=0)
        wait_until(lambda: not starving(node), DEADLINE, "the group is deserted")
        acme.join().publish("job", b"1", qos=1)
        live.take(topic="job")
