"""The cluster version rises when an operator asks for it and all members can; a new installation has the newest."""

import json

import pytest
from admin_client import ask, control
from admin_document import api
from deployment import PREFIX, Deployment, unpack
from mqtt_client import DEADLINE
from support.broker import wait_until
from support.versions import NEWEST

pytestmark = pytest.mark.release

KINDS = ["single", "fixed", "etcd"]


def wait_version(site, version):
    """In the status, in each data directory and in etcd."""
    site.wait(f"the cluster version is {version}", lambda status: status["cluster_version"] == version)
    for name in site.nodes:
        assert (site.folder / name / "FORMAT").read_text().startswith(f"version {version}\n")
    if site.etcd:
        state = site.etcd.values(PREFIX)["state"]
        assert (state["format"], state.get("cluster_version")) == ((2, None) if version == 1 else (min(max(3, version), 4), version))


def finalize(site, code=0):
    return control("finalize", "--server", site.nodes["a"].admin_url(), code=code)


@pytest.mark.parametrize("kind", KINDS)
def test_a_new_installation_has_the_newest(kind, tmp_path):
    with Deployment(tmp_path, kind) as site:
        wait_version(site.start(), NEWEST)
        shown = control("status", "--server", site.nodes["a"].admin_url())
        assert f"formats      cluster version {NEWEST}" in shown and "NOT FINALIZED" not in shown
        assert finalize(site) == f"the cluster version is {NEWEST} already\n"


@pytest.mark.parametrize("kind", KINDS)
def test_an_existing_one_rises_by_the_command_and_stays_there(kind, tmp_path):
    site, _ = unpack(f"8d1647b/{kind}", tmp_path)
    with site:
        wait_version(site.start().wait_whole(), 1)
        shown = control("status", "--server", site.nodes["a"].admin_url())
        assert f"wait for cluster version {NEWEST}: data directory format 2" in shown and "`skeinmqctl cluster finalize` raises it" in shown
        wait_until(lambda: "cluster finalize" in site.nodes["a"].log(), DEADLINE, "the log says what waits")
        assert "finalize" in api(site.nodes["a"], "/api/v1/users", "POST", {"name": "pump"}, status=409)["error"]
        assert api(site.nodes["a"], "/api/v1/cluster/finalize", "POST") == {"cluster_version": NEWEST, "raised": True}
        wait_version(site, NEWEST)
        wait_until(lambda: ask(site.nodes["a"], "/api/v1/users", "POST", '{"name": "pump"}')[0] < 300, DEADLINE, "a user is added")
        site.kill()
        wait_version(site.start(settings={"cluster.version": 1}).wait_whole(), NEWEST)


@pytest.mark.parametrize("kind", KINDS[1:])
def test_an_offline_member_holds_it_back_and_an_empty_one_follows_the_others(kind, tmp_path):
    with Deployment(tmp_path, kind) as site:
        wait_version(site.start(settings={"cluster.version": 1}).wait_whole(), 1)
        site.kill("c")
        site.wait("c is missed", lambda status: status["finalize_blocked"], "a")
        assert "stays at 1: node 'c' is not linked" in finalize(site, code=3)
        (tmp_path / "c").rename(tmp_path / "c-lost")
        wait_version(site.start("c").wait_whole(), 1)
        assert finalize(site) == f"the cluster version is {NEWEST} now\n"
        site.kill("c")
        (tmp_path / "c").rename(tmp_path / "c-lost-again")
        wait_version(site.start("c"), NEWEST)


@pytest.mark.nightly
@pytest.mark.parametrize("kind", KINDS)
def test_the_setting_raises_it_once_all_members_are_there(kind, tmp_path):
    with Deployment(tmp_path, kind, {"cluster.version": 2}) as site:
        site.start(settings={"cluster.version": 1}).wait_whole().kill()
        if kind != "single":
            site.start("a", "b")
            wait_until(lambda: "why=\"node 'c' is not linked" in site.nodes["a"].log(), DEADLINE, "the log names the missing node")
            wait_version(site, 1)
        wait_version(site.start(site.names[-1]), 2)


def test_the_setting_does_not_hold_up_the_start_of_a_cluster_of_one(tmp_path):
    with Deployment(tmp_path, "etcd") as site:
        site.start("a", settings={"cluster.version": 1}).wait("it is ready", lambda status: status["ready"]).kill()
        wait_version(site.start("a", settings={"cluster.version": 2}), 2)
        assert "does not answer" not in site.nodes["a"].log()


def test_fields_of_a_newer_program_stay_in_the_state(tmp_path):
    with Deployment(tmp_path, "etcd") as site:
        site.start("a").wait("it is ready", lambda status: status["ready"]).stop()
        state = site.etcd.values(PREFIX)["state"]
        state.update(version=state["version"] + 1, later={"x": [1]})
        state["nodes"]["a"]["rack"] = "r7"
        site.etcd.put(PREFIX + "state", json.dumps(state))
        site.start().wait_whole()
        state = site.etcd.values(PREFIX)["state"]
        assert state["later"] == {"x": [1]} and state["nodes"]["a"]["rack"] == "r7"
