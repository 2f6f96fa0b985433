"""The cluster's status names a disk that is much slower than its peers' disks."""

import pytest
from admin_document import api
from builtin_users import ctl
from declared_queues import Site
from mqtt_client import DEADLINE
from support.broker import hang, wait_until

pytestmark = pytest.mark.release


def test_both_of_two_nodes_name_the_slow_one(tmp_path):
    with Site(tmp_path, "fixed") as site:
        site.names, site.arguments = ["a", "b"], []
        site.start("a")
        site.environment = hang(tmp_path)
        site.start("b").wait_whole()
        (tmp_path / "delay").write_text("400")
        device = site.join()

        def named_by(node):
            device.publish("status", b"on", qos=1, retain=True)
            return [member["node"] for member in api(node, "/api/v1/cluster")["members"] if member.get("slow_disk")]

        for node in site.nodes.values():
            wait_until(lambda node=node: named_by(node) == ["b"], 2 * DEADLINE, "the slow disk is named")
        wait_until(lambda: named_by(site.nodes["a"]) and "SLOW DISK: b takes " in ctl(site.nodes["a"], "cluster", "status").stdout,
                   DEADLINE, "the command names it")
