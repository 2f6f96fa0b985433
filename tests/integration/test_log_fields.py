"""The fields of log lines that only running nodes can show."""

import contextlib
import json
import re
import signal

import mqtt_wire as wire
import pytest
from admin_client import ask
from etcd import LASTING, EtcdCluster
from mqtt_client import DEADLINE, Client
from support.broker import free_port, wait_until
from support.metrics import wait_value

pytestmark = [pytest.mark.asan, pytest.mark.default_timers]

MAX_BANS = 100_000


def lines(node, event):
    """The fields of each line of that event."""
    found = re.findall(rf"^\S+ +\w+ +{re.escape(event)} (.*)\n", node.log(), re.M)
    return [dict(re.findall(r'(\w+)=("[^"]*"|\S*)', line)) for line in found]


def wait_lines(node, event):
    return wait_until(lambda: lines(node, event), DEADLINE, f"the node logs {event}")


def wait_ready(node):
    wait_until(lambda: ask(node, "/readyz")[0] == 200, DEADLINE, "the node is ready")


def start_pair(start_broker, arguments_of_b, arguments_of_a=(), seconds=DEADLINE):
    ports = {"a": free_port(), "b": free_port()}
    peers = ",".join(f"{node}=127.0.0.1:{port}" for node, port in ports.items())
    pair = [start_broker(shards=1, wait=False, arguments=["--node-id", node, "--cluster-listen", f"127.0.0.1:{ports[node]}",
                                                          "--peers", peers, *more])
            for node, more in (("a", arguments_of_a), ("b", arguments_of_b))]
    for node in pair:
        wait_ready(node)
        wait_value(node, "skeinmq_peer_up", 1, seconds)
    return pair


def test_an_admin_request_says_who(start_broker, tmp_path):
    token = "0123456789abcdef" * 2
    (tmp_path / "token").write_text(token)
    (tmp_path / "config").write_text(json.dumps({"admin.tokens": [{"name": "deployer", "role": "admin", "file": str(tmp_path / "token")}]}))
    node = start_broker(arguments=["--config", str(tmp_path / "config")])
    wait_ready(node)
    assert ask(node, "/api/v1/bans", "POST", '{"client_id": "thief"}', token)[0] == 201
    (line,) = wait_lines(node, "admin.request")
    assert line["operator"] == "deployer"


@pytest.mark.slow
def test_a_ban_that_is_not_kept_says_who(start_broker, tmp_path):
    (tmp_path / "config").write_text("bans:\n" + "".join(f"- client_id: c{number}\n" for number in range(MAX_BANS)))
    roomy, full = start_pair(start_broker, ["--config", str(tmp_path / "config")], seconds=5 * DEADLINE)
    assert ask(roomy, "/api/v1/bans", "POST", '{"client_id": "thief"}')[0] == 201
    line = wait_lines(full, "ban.not_kept")[0]
    assert line["banned"] == "thief"


def test_refusals_beyond_the_rate_of_the_log_are_counted_as_suppressed(start_broker, tmp_path):
    (tmp_path / "rules").write_text("topic read allowed\n")
    node = start_broker(shards=1, settings={"authorization.file": tmp_path / "rules"})
    with contextlib.closing(Client(node.address, 5).handshake("curious")) as client:
        def refused_again():
            client.send(wire.subscribe(5, 1, [(f"secret/{number}", 0) for number in range(80)]))
            client.expect_suback(codes=[0x87] * 80)
            return lines(node, "log.suppressed")

        line = wait_until(refused_again, DEADLINE, "the node logs log.suppressed")[0]
    assert 0 < int(line["refusals"]) <= int(line["lines"])


def test_a_relayed_client_that_its_owner_has_no_room_for_is_logged(start_broker):
    ports = free_port(), free_port()
    wide, narrow = (["--listen", f"tcp://127.0.0.1:{port}?name=door&max_handshakes={most}"]
                    for port, most in zip(ports, (100, 1), strict=True))
    _, owner = start_pair(start_broker, narrow, wide)
    with contextlib.closing(Client(("127.0.0.1", ports[1]), 5)):  # its one handshake
        wait_value(owner, "skeinmq_connections_accepted_total", 1, DEADLINE, listener="door")
        for number in range(16):  # some of these ids are the other node's
            with contextlib.closing(Client(("127.0.0.1", ports[0]), 5)) as client:
                client.send(wire.connect(5, f"device-{number}", clean=False, props=LASTING))
                client.receive()
        line = wait_lines(owner, "relay.refused")[0]
    assert line["listener"] == "door" and "max_handshakes" in line["why"]


@pytest.fixture(scope="module")
def grown(tmp_path_factory):
    """Node a had twenty sessions when b and c joined."""
    cluster = EtcdCluster(tmp_path_factory.mktemp("grown"), names=("a",), settings={"log.level": "debug"})
    try:
        for number in range(20):
            cluster.join("a", f"device-{number}", lasting=True).disconnect()
        cluster.start("b")
        cluster.start("c")
        cluster.wait_balanced()
        yield cluster
    finally:
        cluster.stop()


def test_a_hand_over(grown):
    giver = grown.nodes["a"]
    moved = next(line for line in wait_lines(giver, "partition.moved") if line["sessions"] != "0")
    assert {"partition": moved["partition"]} in lines(giver, "partition.moving")
    taken = wait_until(lambda: [line for node in "bc" for line in lines(grown.nodes[node], "partition.taken")
                                if line["partition"] == moved["partition"]], DEADLINE, "another node has taken it")
    assert taken[0]["sessions"] == moved["sessions"] and int(taken[0]["epoch"]) > 0


def test_a_node_that_hung_has_lost_its_lease_and_its_partitions(grown):
    node = grown.nodes["c"]

    def hang():
        """The node may begin anew before it has noticed both."""
        grown.wait_balanced()
        before = len(lines(node, "broker.starting"))
        node.process.send_signal(signal.SIGSTOP)
        try:
            wait_until(lambda: "c" not in grown.owners(), 2 * DEADLINE, "others have its partitions")
        finally:
            node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: len(lines(node, "broker.starting")) > before, DEADLINE, "it begins anew")
        return lines(node, "cluster.deposed") and lines(node, "coordinator.counted_out")

    wait_until(hang, 4 * DEADLINE, "it notices that it was counted out and deposed")
    assert 0 <= int(lines(node, "cluster.deposed")[0]["sessions"]) <= 20
