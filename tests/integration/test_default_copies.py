"""How many copies a cluster has when cluster.copies is not set."""

import json
import shutil

import pytest
from declared_queues import Site
from persistence import LASTING

pytestmark = pytest.mark.release

STATE = "/skeinmq/skeinmq/state"


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path, "etcd") as made:
        (tmp_path / "skeinmq.yaml").write_text("{}")
        yield made


def wait_copies(site, copies):
    site.wait_whole().wait(f"{copies} copies, and no warning", lambda status: (
        status["copies"] == copies and not (status["at_risk"] or status["at_risk_since"] or status.get("differing_settings"))))
    assert {row.count(",") + 1 for row in site.etcd.values(STATE)[""]["rows"].split()} == {copies}


def test_a_new_cluster_grows_to_three_copies(site):
    for copies, name in enumerate("abc", 1):
        wait_copies(site.start(name), copies)


def test_a_disk_that_is_lost_while_another_node_restarts_loses_nothing(site):
    devices = [f"device-{number}" for number in range(30)]
    site.start().wait_whole()
    for name in devices:
        site.worker(name, client_id=name, props=LASTING).disconnect()
    site.stop("c")
    for name in devices:
        site.publish(name, range(5))
    site.kill("b")
    shutil.rmtree(site.folder / "b")
    site.start("b", "c").wait_whole()
    for name in devices:
        device = site.join(name, clean=False, props=LASTING)
        assert [int(device.take().payload) for _ in range(5)] == list(range(5))


def test_a_cluster_keeps_its_number_also_if_an_earlier_release_has_not_recorded_it(site):
    wait_copies(site.start(settings={"cluster.copies": 2}), 2)
    site.kill()
    state = site.etcd.values(STATE)[""]
    assert state.pop("copies") == 2
    site.etcd.put(STATE, json.dumps({**state, "version": state["version"] + 1}))
    wait_copies(site.start(), 2)


def test_a_rolling_restart_raises_the_number(site):
    wait_copies(site.start(settings={"cluster.copies": 2}), 2)
    for name in site.names:
        site.stop(name)
        site.start(name, settings={"cluster.copies": 3}).wait_whole()
    wait_copies(site, 3)
