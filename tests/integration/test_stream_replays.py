"""A stream's replay repeats what its target got live, and says what it skips (docs/streams.md)."""

import json
import pathlib

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import ctl
from connectors import Site, wait_for
from declared_queues import Site as QueueSite
from definitions import apply, user_properties, wait_for_catalog
from deployment import unpack
from mqtt_client import DEADLINE, Client
from streams import ALL, MESSAGES, READINGS, REPLAYS, served, topic_of
from support.broker import Broker, wait_until
from support.versions import NEWEST
from targets import WebServer

pytestmark = pytest.mark.asan

TOPIC = topic_of(1)


def hook_at(web: WebServer) -> dict:
    return {"name": "hook", "type": "http", "url": web.url, "from": [ALL]}


def taken(web: WebServer, count: int) -> list[dict]:
    wait_until(lambda: len(web.taken()) >= count, DEADLINE, f"the webhook has {count} messages")
    return web.taken()


def replay(node: Broker, into: str) -> None:
    api(node, REPLAYS, "POST", into=into, since="earliest")


def publish_history(node: Broker, device: Client) -> None:
    """A retained reading, its deletion, and a reading that has expired when this returns."""
    device.publish(TOPIC, b"1", 1, retain=True)
    device.publish(TOPIC, b"", 1, retain=True)
    device.publish(TOPIC, b"2", 1, props=[(wire.MESSAGE_EXPIRY, 3)])
    served(node, messages=3)
    wait_until(lambda: len(api(node, MESSAGES)["messages"]) == 2, DEADLINE, "the last reading has expired")


def test_a_webhook_gets_the_same_ids_times_deletions_and_expired_readings_again(tmp_path: pathlib.Path) -> None:
    with WebServer() as web, Site(tmp_path, hook_at(web), streams=[READINGS]) as site:
        publish_history(site.running, site.guest())
        site.guest().publish(TOPIC, b"x" * 20_000, 1)
        site.guest().publish(TOPIC, b"3", 0)
        live = taken(web, 5)
        site.wait(queued_messages=0)
        site.again("stop")
        replay(site.running, "connector/hook")
        assert taken(web, 10) == live + live
        ids = [each["id"] for each in live]
        assert ids == sorted(set(ids))
        served(site.running, replays=[])


def test_a_job_has_its_time_and_a_skipped_deletion_is_shown(tmp_path: pathlib.Path) -> None:
    with QueueSite(tmp_path, "single") as site:
        node = site.restart(json.dumps({"streams": [READINGS]})).node()
        wait_for_catalog(node)
        publish_history(node, site.join())
        apply(node, {"queues": [{"name": "jobs", "from": ALL}]})
        worker = site.worker(f"$share/jobs/{ALL}")
        for _ in range(2):
            replay(node, "queue/jobs")
            first, second = worker.take(payload=b"1"), worker.take(payload=b"2")
            assert user_properties(first)["stream-time"] == api(node, MESSAGES)["messages"][0]["received_at"]
            assert user_properties(second)["stream-sequence"] == "3"
            served(node, replays=[{"into": "queue/jobs", "left": 0, "skipped": 1}], readers=0)
        assert "skipped=1" in node.log()
        node = site.restart(json.dumps({"streams": [READINGS]})).node()
        wait_until(lambda: "queue/jobs: 0 messages left, 1 skipped" in ctl(node, "streams", "list").stdout, DEADLINE, "it is still shown")
        api(node, REPLAYS, "DELETE", into="queue/jobs")
        served(node, replays=[])


def test_a_bridge_gets_no_old_state_and_nothing_expired(tmp_path: pathlib.Path) -> None:
    with Site(tmp_path / "far") as far, Site(tmp_path / "near", streams=[READINGS]) as near:
        publish_history(near.running, near.guest())
        far.guest().publish(TOPIC, b"newer", 1, retain=True)
        watcher = far.guest()
        watcher.subscribe(ALL, qos=1)
        watcher.take(payload=b"newer")
        near.reconfigure({"name": "up", "type": "mqtt", "url": far.url, "client_id": "near", "topics": [f"{ALL} out 1"]})
        near.wait(state="running")
        replay(near.running, "connector/up")
        watcher.take(payload=b"1")
        served(near.running, replays=[{"into": "connector/up", "left": 0, "skipped": 2}])
        assert [each["payload_base64"] for each in api(far.running, "/api/v1/retained", filter=ALL)["messages"]] == ["bmV3ZXI="]


def test_identities_wait_for_finalize(tmp_path: pathlib.Path) -> None:
    deployment, _ = unpack("streams", tmp_path)
    with WebServer() as web, deployment:
        (tmp_path / "hook.yaml").write_text(json.dumps({"connectors": [hook_at(web)]}))
        deployment.arguments = ["--config", str(tmp_path / "hook.yaml")]
        node = deployment.start().wait_whole().nodes["a"]
        wait_for(node, "hook", state="running")
        api(node, REPLAYS, "DELETE", into="queue/jobs")
        device = Client(node.address, 5).handshake()
        device.publish(topic_of(99), b"1", 1)
        ctl(node, "cluster", "finalize")
        deployment.wait("it is finalized", lambda status: status["cluster_version"] == NEWEST)
        device.publish(topic_of(99), b"2", 1)
        for count in (4, 6):
            api(node, REPLAYS, "POST", into="connector/hook", since="earliest", filter=topic_of(99))
            ids = [each["id"] for each in taken(web, count)]
            served(node, replays=[])
        assert ids[0] != ids[2] == ids[4]
        assert ids[1] == ids[3] == ids[5]


def test_stored_messages_keep_their_ids(tmp_path: pathlib.Path) -> None:
    deployment, facts = unpack("identities", tmp_path)
    with WebServer() as web, deployment:
        (tmp_path / "hook.yaml").write_text(json.dumps({"streams": [READINGS], "connectors": [hook_at(web)]}))
        deployment.arguments = ["--config", str(tmp_path / "hook.yaml")]
        node = deployment.start().wait_whole().nodes["a"]
        wait_for(node, "hook", state="running")
        replay(node, "connector/hook")
        assert taken(web, len(facts["live"])) == facts["live"]
