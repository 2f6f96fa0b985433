"""Each operation on definitions, declared queues and streams, asked of a cluster with the nodes a, b and c."""

import mqtt_wire as wire
from admin_client import ask
from admin_document import api
from definitions import DEFINITIONS, apply, listed, wait_for_catalog
from mqtt_client import DEADLINE
from mqtt_wire import PUBLISH
from streams import ALL, MESSAGES, READINGS, REPLAYS, SERIES, served, write
from support.broker import wait_until

UNSPECIFIED_ERROR = 0x80


def define_pause_and_delete(cluster, node):
    wait_for_catalog(*cluster.nodes.values())
    stamp = f"{DEFINITIONS}/stamps/who"
    apply(node, {"stamps": [{"name": "who", "topics": ["a"]}]})
    api(cluster.nodes["a"], stamp, "PUT", {"topics": ["b"]})
    for action, state in (("pause", "paused"), ("resume", "active")):
        api(node, f"{stamp}/{action}", "POST")
        for each in cluster.nodes.values():
            stored = listed(each)["stamps/who"]
            assert (stored["state"], stored["fields"]["topics"]) == (state, ["b"])
    api(cluster.nodes["c"], stamp, "DELETE")
    assert "stamps/who" not in listed(node)


def fill_list_and_empty(cluster, node):
    path = "/api/v1/queues/jobs"

    def wait_figures(**wanted):
        wait_until(lambda: wanted.items() <= ask(node, path)[1].items(), DEADLINE, f"the queue has {wanted}")

    wait_for_catalog(node)
    api(node, f"{DEFINITIONS}/queues/jobs", "PUT", {"from": "jobs", "window": 1})
    wait_figures(waiting=0)
    publisher, worker = cluster.join("a"), cluster.join("c")
    worker.subscribe("$share/jobs/jobs", qos=1)
    for number in range(4):
        publisher.publish("jobs", b"%d" % number, qos=1)
    for _ in range(2):
        worker.finish(wire.PUBACK, worker.expect(PUBLISH).packet_id, UNSPECIFIED_ERROR)
    wait_figures(waiting=1, running=1, dead_letters=2)
    for each in cluster.nodes.values():
        assert [row["name"] for row in api(each, "/api/v1/queues")["queues"]] == ["jobs"] and api(each, path)["workers"] == 1
        assert [api(each, f"{path}/{place}")["total"] for place in ("waiting", "running", "dead")] == [1, 1, 2]
    assert api(node, f"{path}/dead/replay", "POST", limit=1)["dead_letters"] == 1
    wait_figures(waiting=2, dead_letters=1)
    assert api(node, f"{path}/dead", "DELETE")["dead_letters"] == 1
    assert api(node, f"{path}/waiting", "DELETE")["purged"] == 2
    publisher.close()
    worker.close()


def read_and_replay(cluster, node):
    wait_for_catalog(node)
    apply(node, {"streams": [READINGS]})
    served(node)
    write(cluster.join("a"), range(3))
    apply(node, {"queues": [{"name": "refill", "from": ALL, "max_messages": 2}]})  # too short for a replay to end
    wait_until(lambda: ask(node, "/api/v1/queues/refill")[1].get("waiting") == 0, DEADLINE, "the queue is served")
    for each in cluster.nodes.values():
        assert [row["messages"] for row in api(each, "/api/v1/streams")["streams"]] == [3]
        first = api(each, MESSAGES, limit=2)
        assert [row["id"] for row in first["messages"] + api(each, MESSAGES, cursor=first["next"])["messages"]] == ["1", "2", "3"]
        assert [(row["count"], row["min"], row["max"]) for row in api(each, SERIES, points=1)["points"]] == [(3, 0, 2)]
        for method, repeated in (("POST", 409), ("DELETE", 404)):
            query = {"into": "queue/refill", **({"since": "earliest"} if method == "POST" else {})}
            api(each, REPLAYS, method, **query)
            api(each, REPLAYS, method, status=repeated, **query)
        assert api(each, "/api/v1/streams/readings/readers")["readers"] == []
    assert api(node, MESSAGES, "DELETE", filter="#")["messages"] == 3
    api(node, "/api/v1/scrub", "POST")
