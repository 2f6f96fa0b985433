"""A new installation has the newest cluster version, and older data is raised to the oldest one at which the program runs."""

import json
import shutil

import pytest
import stored
from admin_client import control
from admin_document import api
from catalog_entries import types_in
from definitions import WITH_POLICIES, apply, expect_jobs, listed, wait_for_catalog
from deployment import PREFIX, Deployment, unpack
from mqtt_client import DEADLINE
from support.broker import wait_until
from support.versions import NEWEST, OLDEST
from targets import WebServer

pytestmark = pytest.mark.release

KINDS = ["single", "fixed", "etcd"]


def wait_version(site, version):
    """In the status, in each data directory and in etcd."""
    site.wait(f"the cluster version is {version}", lambda status: status["cluster_version"] == version)
    for name in site.nodes:
        assert (site.folder / name / "FORMAT").read_text().startswith(f"version {version}\n")
    if site.etcd:
        state = site.etcd.values(PREFIX)["state"]
        assert (state["format"], state.get("cluster_version")) == (4, version)


def finalize(site):
    return control("finalize", "--server", site.nodes["a"].admin_url())


@pytest.mark.parametrize("kind", KINDS)
def test_a_new_installation_has_the_newest(kind, tmp_path):
    with Deployment(tmp_path, kind) as site:
        wait_version(site.start(), NEWEST)
        shown = control("status", "--server", site.nodes["a"].admin_url())
        assert f"formats      cluster version {NEWEST}" in shown and "NOT FINALIZED" not in shown
        assert finalize(site) == f"the cluster version is {NEWEST} already\n"


@pytest.mark.parametrize("kind", KINDS)
def test_older_data_rises_at_the_start_whatever_the_setting_says(kind, tmp_path):
    site, _ = unpack(f"8d1647b/{kind}", tmp_path, settings={"cluster.version": 1})
    with site:
        wait_version(site.start("a"), OLDEST)
        wait_version(site.start(*site.names[1:]) if kind != "single" else site, OLDEST)
        assert (tmp_path / "a/peers").exists() == (kind != "etcd")


@pytest.mark.parametrize("kind", KINDS)
def test_new_fields_of_stored_definitions_wait_for_finalize(kind, tmp_path):
    site, _ = unpack(f"5ea6ad70/{kind}", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        wait_for_catalog(node)
        for each, definitions in WITH_POLICIES.items():
            assert "run `skeinmqctl cluster finalize`" in apply(node, {each: definitions}, status=409)["error"]
        apply(node, {"queues": [{"name": "plain", "from": "plain", "when_full": "drop"}]})
        assert "`order` in stored queues" in control("status", "--server", node.admin_url())
        wait_version(site, OLDEST)
        finalize(site)
        wait_version(site, NEWEST)
        apply(node, WITH_POLICIES)
        assert api(node, "/api/v1/queues/jobs-mill")["settings"]["order"] == "topic"


def test_the_stored_definitions_of_version_6_open(tmp_path):
    site, _ = unpack("queue-policies", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        assert [each["fields"] for each in listed(node).values()] == [*WITH_POLICIES["connectors"], *WITH_POLICIES["queues"]]
        assert api(node, "/api/v1/queues/jobs-mill")["ordered"]
        expect_jobs(node, "mill", 3)


def test_the_bans_and_wills_of_version_1_become_entries(tmp_path):
    site, _ = unpack("8d1647b/single", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        node.wait_log("ban.moved_to_catalog")
        stored.check_wills(site, site.connect("publisher"))
        site.stop()
        assert "ban" in types_in(tmp_path / "a")
        stored.check_bans(site.start().wait_whole())
        assert "ban.moved_to_catalog" not in site.nodes["a"].log()


def test_older_data_is_not_raised_while_its_coordinator_is_unreachable(tmp_path):
    """Only the coordinator knows where the other nodes are, which may still run."""
    site, _ = unpack("1790aa85/etcd", tmp_path)
    with site:
        before = {name: (tmp_path / "a" / name).read_bytes() for name in ("FORMAT", "cluster")}
        site.etcd.stop()
        site.start("a").nodes["a"].wait_log("coordinator.unreachable")
        site.stop("a")
        assert {name: (tmp_path / "a" / name).read_bytes() for name in before} == before


@pytest.mark.nightly
@pytest.mark.parametrize("step", ["store.replayed", "cluster.version", "listener.ready", "ban.moved_to_catalog"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_conversion_that_is_killed_goes_on(kind, step, tmp_path):
    site, facts = unpack(f"8d1647b/{kind}", tmp_path)
    with WebServer() as web, site:
        web.answer = lambda request: 503  # so the connector's message still waits after the first start
        stored.configure_connector(site, web.url)
        site.start()
        wait_until(lambda: any(step in node.log() for node in site.nodes.values()), 2 * DEADLINE, f"a node logs {step}")
        site.kill()
        wait_version(site.start().wait_whole(), OLDEST)
        publisher = site.connect("publisher")
        stored.check_queues(site, publisher, facts["hints"])
        stored.check_groups(site, publisher)
        stored.check_handshakes(site, publisher, facts["packet_ids"])
        stored.check_retained(site)
        stored.check_bans(site)


@pytest.mark.parametrize("blocked", ["FORMAT.new", "peers.new"])
def test_a_conversion_that_cannot_write_ends_and_goes_on_later(blocked, tmp_path):
    site, facts = unpack("8d1647b/single", tmp_path)
    with site:
        (tmp_path / "a" / blocked / "x").mkdir(parents=True)
        assert "listener.ready" not in site.start().refusal("a")
        shutil.rmtree(tmp_path / "a" / blocked)
        wait_version(site.start().wait_whole(), OLDEST)
        stored.check_queues(site, site.connect("publisher"), facts["hints"])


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
