"""A start with other peers, another coordinator or another node id strands no session in silence (docs/clustering.md)."""

import contextlib
import json
import re
import shutil

import pytest
import stored
from admin_client import ask, control
from builtin_users import ctl
from deployment import PREFIX, Deployment, unpack
from mqtt_client import DEADLINE
from statefulset import Pods
from support.broker import Broker, wait_until
from support.versions import NEWEST, RELEASES

pytestmark = pytest.mark.release

DEVICES = [f"device-{number}" for number in range(30)]
LOSE = {"cluster.lose_sessions": True}


@pytest.fixture
def site(tmp_path):
    with Deployment(tmp_path, "etcd") as made:
        yield made


def arrange(site, kind, names="a"):
    site.kind, site.names = kind, list(names)
    return site


def fill(site, node="a"):
    for device in DEVICES:
        client = stored.durable(site, device, node)
        client.subscribe("commands", qos=1)
        stored.leave(client)
    site.connect("publisher", node).publish("commands", b"reboot", qos=1)
    return site


def count_served(site, node="a"):
    """How many devices find their session, and their command in it. The commands stay queued."""
    served = 0
    for device in DEVICES:
        with contextlib.closing(stored.durable(site, device, node)) as client:
            served += client.connack.session_present and client.receive().payload == b"reboot"
    return served


def refusal(site, name="a", directory=None, **options):
    """The error of a start that has to be refused, and to change no file."""
    folder = site.folder / (directory or name)

    def files():
        return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}

    before = files()
    error = site.start(name, data_dir=folder, **options).refusal(name).splitlines()[-1]
    assert "cluster.failed" in error and "--lose-sessions" in error, error
    assert files() == before
    return error


def stranded(error):
    return int(re.search(r"would strand (\d+) session", error).group(1))


def count_set_aside(site):
    [folder] = (site.folder / "a").glob("set-aside-*")
    return count_served(arrange(site, "single").start(data_dir=folder).wait_whole())


@pytest.mark.asan
def test_one_node_to_a_list_is_refused_until_the_loss_is_accepted(site):
    fill(arrange(site, "single").start().wait_whole()).kill()
    error = refusal(arrange(site, "fixed", "abc"))
    lost = stranded(error)
    assert 0 < lost < len(DEVICES) and f"with {lost} queued messages" in error and "cluster.etcd" in error
    site.arguments = ["--lose-sessions"]
    site.start().wait_whole()
    site.nodes["a"].wait_log(f'cluster.sessions_lost lost="{lost} sessions')
    site.nodes["b"].wait_log("this start does not need it")
    site.kill()
    site.arguments = []
    site.start().wait_whole()
    assert len(ask(site.nodes["a"], "/api/v1/clients")[1]["clients"]) == len(DEVICES) - lost
    assert count_served(site) == len(DEVICES) - lost
    site.kill()
    assert count_set_aside(site) == len(DEVICES)


def test_each_change_of_a_list_is_refused_but_new_addresses_and_names_are_not(site):
    fill(arrange(site, "fixed", "abc").start().wait_whole()).kill()
    assert stranded(refusal(arrange(site, "fixed", "abcdef"))) > 0
    assert "partitions that c served" in refusal(arrange(site, "fixed", "ab"))
    assert "partitions that c served" in refusal(arrange(site, "fixed", "abx"))
    assert "last ran as node 'a' of the list a,b,c" in refusal(arrange(site, "fixed", "abc"), "b", directory="a")
    for kind in ("single", "fixed", "etcd"):
        assert "partitions that b, c served" in refusal(arrange(site, kind))
    assert not site.etcd.values(PREFIX)
    site.ports.clear()
    assert count_served(arrange(site, "fixed", "cba").start(settings={"cluster.name": "other"}).wait_whole()) == len(DEVICES)


def test_a_list_takes_the_sessions_of_its_first_node_to_a_coordinator_if_the_loss_is_accepted(site):
    fill(arrange(site, "fixed", "ab").start().wait_whole()).kill()
    arrange(site, "etcd", "ab").start("a", settings=LOSE).wait_whole()
    site.start("b", settings=LOSE).wait_whole()
    lost = int(re.search(r'sessions_lost lost="(\d+) sessions', site.nodes["b"].log()).group(1))
    assert count_served(site) == len(DEVICES) - lost > 0


def test_without_sessions_a_list_changes_and_keeps_the_catalog_and_retained_messages(site):
    arrange(site, "single").start().wait_whole()
    stored.write_retained(site)
    stored.write_bans(site, forge=False)
    for names in ("abc", "bc"):
        site.stop()
        arrange(site, "fixed", names).start().wait_whole()
        for node in site.nodes.values():
            wait_until(lambda node=node: len(stored.bans_of(node)) == len(stored.BANS) and
                       len(ask(node, "/api/v1/retained?filter=%23")[1]["messages"]) == len(stored.RETAINED), DEADLINE, "it has them")
    site.nodes["b"].wait_log("WARN cluster.peers_changed")


@pytest.mark.parametrize("jobs", [0, 1])
def test_declared_queues_count_only_with_jobs(site, jobs):
    queues = [{"name": f"q{number}", "from": "jobs"} for number in range(8)]
    (site.folder / "queues.yaml").write_text(json.dumps({"queues": queues}))
    site.arguments = ["--config", str(site.folder / "queues.yaml")]
    arrange(site, "single").start().wait_whole()
    wait_until(lambda: len(ask(site.nodes["a"], "/api/v1/routes")[1]["routes"]) == len(queues), DEADLINE, "they are declared")
    for _ in range(jobs):
        site.connect("publisher").publish("jobs", b"job", qos=1)
    site.stop()
    arrange(site, "fixed", "abc")
    if jobs:
        assert re.search(r"(\d) messages in \1 declared or connector queues", refusal(site))
    else:
        site.start().wait_whole()


def test_a_single_node_that_starts_after_the_new_ones(site):
    fill(arrange(site, "single").start().wait_whole()).kill()
    arrange(site, "etcd", "ab").start("b").wait_whole()
    error = refusal(site)
    assert stranded(error) == len(DEVICES) and "Start this node first" in error
    site.environment = {"SKEINMQ_CLUSTER_LOSE_SESSIONS": "true"}
    assert count_served(site.start("a").wait_whole()) == 0
    assert (site.folder / "a/FORMAT").read_text().startswith(f"version {NEWEST}\n")
    site.kill()
    site.environment = {}
    assert count_set_aside(site) == len(DEVICES)


def test_a_single_node_that_forms_the_cluster_but_serves_last(site):
    fill(arrange(site, "single").start().wait_whole()).kill()
    arrange(site, "etcd", "ab")
    site.ports["a"] = site.etcd.port  # so the node ends after it has registered
    site.start("a").refusal("a")
    del site.ports["a"]
    site.start("b").wait("it is a member", lambda status: status["members"][1]["state"] != "offline")
    assert count_served(site.start("a").wait_whole()) == len(DEVICES)


def test_a_single_pod_grows_with_a_lease(site):
    fill(arrange(site, "single").start(data_dir=site.folder / "mq-0").wait_whole()).stop()
    with contextlib.ExitStack() as stack:
        pods = Pods(site.folder)
        stack.callback(pods.stop)
        pods.settle(3)
        assert all(pods.join("mq-2", device, lasting=True).receive().payload == b"reboot" for device in DEVICES)


def test_a_node_of_a_coordinator_keeps_its_cluster_and_its_id(site):
    fill(site.start().wait_whole()).kill()
    for kind, names in (("single", "a"), ("fixed", "abc")):
        assert "belongs to a cluster with a coordinator" in refusal(arrange(site, kind, names))
    assert "Set node.id to 'a'" in refusal(arrange(site, "etcd", "abc"), "x", directory="a")
    site.start("z", settings={"cluster.name": "other"}).wait_whole()
    error = refusal(site, settings={"cluster.name": "other"})
    assert stranded(error) > 0 and "belongs to another cluster" in error
    site.kill()
    site.start(settings={"cluster.name": "unused"})
    site.wait("it misses the state", lambda status: status["coordinator_error"] and all(each["linked"] for each in status["members"]))
    newest = max(site.nodes, key=lambda name: json.loads(json.loads((site.folder / name / "cluster").read_text())["state"])["version"])
    control("recover", "--server", site.nodes[newest].admin_url())
    assert count_served(site.wait_whole()) == len(DEVICES)


def test_a_node_that_gives_up_its_cluster_keeps_its_copies_and_can_form_another(site):
    fill(arrange(site, "etcd", "ab").start().wait_whole()).kill()
    assert count_served(arrange(site, "single").start(settings=LOSE).wait_whole()) == len(DEVICES)
    site.kill()
    assert "was not part of this cluster" in refusal(arrange(site, "etcd"))
    site.settings["cluster.name"] = "other"
    assert count_served(site.start("a").wait_whole().start("c").wait_whole()) == len(DEVICES)


def test_a_node_that_ran_alone_and_stores_nothing_joins_a_cluster(site):
    """The Debian package starts each new node alone."""
    arrange(site, "single", "b").start().wait_whole().stop()
    fill(arrange(site, "etcd", "ab").start("a").wait_whole())
    site.start("b").wait_whole()
    assert "cluster.store_unused" in site.nodes["b"].log() and "cluster.sessions_lost" not in site.nodes["b"].log()
    assert count_served(site, "b") == len(DEVICES)


@pytest.mark.parametrize("command", ["publish state --message on --retain", "roles add device --no-rules"])
def test_a_node_that_ran_alone_and_stores_something_does_not_join_a_cluster(site, command):
    arrange(site, "single", "b").start().wait_whole()
    ctl(site.nodes["b"], *command.split())
    site.stop()
    arrange(site, "etcd", "ab").start("a").wait_whole()
    assert "was not part of this cluster" in refusal(site, "b")


def test_a_node_that_is_stopped_while_it_leaves_still_leaves(site):
    fill(arrange(site, "etcd", "ab").start().wait_whole())
    ctl(site.nodes["b"], "cluster", "leave")
    site.stop("b")
    site.wait("only a is a member", lambda status: len(status["members"]) == 1)
    assert count_served(site) == len(DEVICES)


def test_the_owner_of_all_partitions_may_run_alone_and_return(site):
    fill(arrange(site, "etcd").start().wait_whole())
    for kind in ("single", "etcd"):
        site.stop()
        assert count_served(arrange(site, kind).start().wait_whole()) == len(DEVICES)


def test_sessions_from_a_time_alone_are_not_overwritten_by_the_cluster(site):
    arrange(site, "etcd", "ab").start().wait_whole().kill()
    fill(arrange(site, "single").start().wait_whole()).kill()
    error = refusal(arrange(site, "etcd", "ab"))
    assert stranded(error) == len(DEVICES) and "has run without its coordinator" in error


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("before, kind, names, told", [("single", "fixed", "abc", r"strand [1-9]\d+ sessions"),
                                                       ("fixed", "fixed", "abcdef", r"strand [1-9]\d* sessions"),
                                                       ("fixed", "fixed", "ab", "messages in the outbox"),
                                                       ("fixed", "single", "a", "messages in the outbox"),
                                                       ("etcd", "single", "a", "belongs to a cluster with a coordinator")])
def test_directories_of_earlier_releases(tmp_path, release, before, kind, names, told):
    with unpack(f"{release}/{before}", tmp_path)[0] as site:
        assert re.search(told, refusal(arrange(site, kind, names)))


@pytest.mark.parametrize("kind", ["fixed", "etcd"])
def test_the_backup_of_one_node_can_be_tried_alone(tmp_path, kind):
    with unpack(f"25255be/{kind}-backup", tmp_path)[0]:
        for _ in range(2):
            Broker.start(data_dir=tmp_path / "a").stop()


def test_a_damaged_record_of_the_peers_is_named(tmp_path):
    with Deployment(tmp_path, "single") as site:
        site.start().wait_whole().stop()
        shutil.copy(tmp_path / "a/FORMAT", tmp_path / "a/peers")
        assert "a/peers is damaged" in site.start().refusal("a")
