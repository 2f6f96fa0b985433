"""Connectors, queues and streams whose definitions vanish from the files."""

import json
import subprocess

import pytest
from admin_client import ask
from declared_queues import Site, jobs
from mqtt_client import DEADLINE
from streams import read, since
from support.broker import free_port, program, wait_until
from support.metrics import fetch

pytestmark = pytest.mark.release

RULE = {"type": "republish", "publish_to": ["out"], "select": "SELECT 'out' AS topic FROM messages"}
KINDS = ("connectors", "queues", "streams")


def declared(**connector):
    return json.dumps({"connectors": [{"name": "old", "from": ["in"], **connector}], "queues": [{"name": "old", "from": "in"}],
                       "streams": [{"name": "old", "from": ["in"], "max_bytes": "64MiB"}]})


def control(site, *arguments, code=0):
    done = subprocess.run([program().replace("skeinmqd", "skeinmqctl"), *arguments, "--server", site.node().admin_url()],
                          capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def kept(site):
    return {each["kind"]: each["messages"] for each in ask(site.node(), "/api/v1/definitions")[1].get("undeclared", [])}


@pytest.fixture(params=["single", "etcd"])
def site(tmp_path, request):
    """Three messages wait in each, and the files no longer have them."""
    with Site(tmp_path, request.param) as made:
        made.restart(declared(type="http", url=f"http://127.0.0.1:{free_port()}/"))
        wait_until(lambda: "$connector/old" in control(made, "subscriptions", "list"), DEADLINE, "the connector has subscribed")
        made.publish("in", range(3))
        made.restart("{}")
        wait_until(lambda: kept(made) == dict.fromkeys(KINDS, 3), DEADLINE, "all three are listed")
        wait_until(lambda: "/old/in" not in control(made, "subscriptions", "list"), DEADLINE, "the queue has left its group")
        wait_until(lambda: "$connector/old " not in control(made, "subscriptions", "list"), DEADLINE, "the connector has unsubscribed")
        yield made


def test_they_stop_collecting_and_deliver_their_backlog_when_they_are_declared_again(site):
    site.join().publish("in", b"9", qos=1, ok=[0, 0x10])
    assert kept(site) == dict.fromkeys(KINDS, 3)
    site.worker("out", client_id="results", version=4, clean=False).disconnect()
    site.restart(declared(**RULE))
    assert jobs(site.worker("$queue/old"), 3) == jobs(site.join("results", version=4, clean=False), 3) == [0, 1, 2]
    (reader := site.join()).subscribe("in", qos=1, props=since("earliest"))
    assert read(reader, 3) == [0, 1, 2] and kept(site) == {}


def test_they_are_listed_until_one_command_deletes_each(site):
    metrics = "".join(map(fetch, site.nodes.values()))
    for kind in KINDS:
        assert f'skeinmq_undeclared_messages{{kind="{kind}",name="old"}} 3' in metrics
        for listed in (kind, "definitions"):
            assert f"{kind}/old is not declared, and keeps 3 messages" in control(site, listed, "list")
        assert "use --force" in control(site, kind, "delete", "old", code=3)
        assert control(site, kind, "delete", "old", "--force") == f"delete {kind}/old\n"
        assert "there is no definition" in control(site, kind, "delete", "old", "--force", code=3)
    assert "old" not in control(site, "clients", "list") and kept(site) == {}
