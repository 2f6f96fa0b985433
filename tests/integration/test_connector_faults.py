"""Brokers and web servers fail under a connector, and the node that runs it does: nothing is lost. Kafka's turn is in test_kafka.py."""

import contextlib
import pathlib
import signal

import pytest
from admin_document import api
from connectors import ROOMY, Cluster, Collector, Numbers, Site, wait_for, write_config
from faults_of_targets import WINDOW, between, cut_off, killed, outlasting, own_network, stopped, suffer, timeouts  # noqa: F401
from secure import Certificates
from targets import HaProxy, Mosquitto, WebServer

pytestmark = [pytest.mark.release, pytest.mark.usefixtures("own_network"), pytest.mark.slow]
KEEP_ALIVE = "no answer within the keep alive"


def bridge(url, qos, **fields):
    return {"name": "b", "type": "mqtt", "url": url, "client_id": "bridge", "window": WINDOW,
            "topics": [f"out/# out {qos}", f"in/# in {qos}"], **fields}


@contextlib.contextmanager
def both_ways(here, there, duplicates, remote_window=200):
    with Collector(there, "out") as far, Collector(here, "in") as near, \
            Numbers(here, "out") as going, Numbers(there, "in", remote_window) as coming:
        yield (going, lambda: far.got, duplicates), (coming, lambda: near.got, duplicates)


@pytest.mark.nightly
@pytest.mark.parametrize("version, qos", [("5", 2), ("3.1.1", 1)])
def test_mosquitto(tmp_path, version, qos, timeouts):  # noqa: F811
    # With its default of 20, mosquitto itself repeats QoS 2 messages after a restart: see docs/bridge.md.
    settings = "max_inflight_messages 60000\nallow_anonymous {}\n".format

    def restart(anonymous):
        remote.end(signal.SIGTERM)
        remote.configure(settings(anonymous))
        remote.start()

    with Mosquitto(tmp_path / "remote", settings("true")) as remote, \
            Site(tmp_path, bridge(remote.url, qos, version=version, **timeouts({"keep_alive": 2})), **ROOMY) as site:
        site.wait(state="running")
        with both_ways(lambda: [site.address], lambda: [remote.address], 0 if qos == 2 else WINDOW, remote_window=10) as streams:
            suffer({"ended": killed(remote, signal.SIGTERM), "stopped": outlasting(stopped([remote]), site, b=KEEP_ALIVE),
                    "cut off": outlasting(cut_off(remote.port), site, b=KEEP_ALIVE),
                    "refusing": between(lambda: restart("false"), lambda: restart("true"))}, *streams)


@pytest.mark.long
def test_a_second_cluster(tmp_path, timeouts):  # noqa: F811
    with contextlib.closing(Cluster(tmp_path / "remote")) as remote, \
            Site(tmp_path, bridge([f"mqtt://127.0.0.1:{port}" for port in remote.doors.values()], 2, **timeouts({"keep_alive": 2})),
                 **ROOMY) as site:
        site.wait(state="running")
        owner = api(remote.nodes["a"], "/api/v1/clients/bridge")["owner"]
        with both_ways(lambda: [site.address], remote.addresses, 0) as streams:
            suffer({"refusing": between(lambda: api(remote.nodes["a"], "/api/v1/bans", "POST", {"client_id": "bridge"}, status=201),
                                        lambda: api(remote.nodes["a"], "/api/v1/bans", "DELETE", client_id="bridge")),
                    "cut off": outlasting(cut_off(*remote.doors.values()), site, b=KEEP_ALIVE),
                    "stopped": outlasting(stopped(remote.nodes.values()), site, b=KEEP_ALIVE),
                    "killed": between(lambda: remote.kill(owner), lambda: remote.start(owner))}, *streams)


@pytest.mark.nightly
def test_a_web_server_behind_haproxy(tmp_path, timeouts):  # noqa: F811
    certificates = Certificates(tmp_path / "tls")
    (pem := tmp_path / "both.pem").write_text("".join(pathlib.Path(file).read_text() for file in certificates.files("server")))

    def answering(status):
        return between(lambda: setattr(web, "answer", lambda _: status), lambda: setattr(web, "answer", lambda _: 200))

    with WebServer() as web, HaProxy(tmp_path / "proxy", web.server_port, pem) as proxy, \
            Site(tmp_path, {"name": "h", "type": "http", "url": proxy.url, "from": ["out/#"], "ca_file": certificates.ca,
                            "window": WINDOW, **timeouts({"timeout": "2s"})}) as site, \
            Numbers(lambda: [site.address], "out") as numbers:
        suffer({"killed": killed(proxy), "stopped": outlasting(stopped([proxy]), site, h="Timeout"),
                "cut off": outlasting(cut_off(proxy.port), site, h="Timeout"), "503": answering(503), "500": answering(500),
                "401": answering(401)}, (numbers, lambda: [each["payload"] for each in web.taken()], WINDOW))


@pytest.mark.parametrize("kind", ["mqtt", "http"])
def test_the_node_that_runs_it_dies(tmp_path, kind):
    @contextlib.contextmanager
    def its_node(end):
        cluster.wait_balanced()
        name = wait_for(cluster.nodes["a"], "b", state="running")["node"]
        end(name)
        wait_for(next(iter(cluster.nodes.values())), "b", state="running", node=lambda node: node != name)
        yield
        cluster.start(name)

    with Site(tmp_path / "remote", **ROOMY) as remote, WebServer() as web:
        hook = {"name": "b", "type": "http", "url": web.url, "from": ["out/#"], "window": WINDOW}
        config = write_config(tmp_path, [hook if kind == "http" else bridge(remote.url, 2)])
        with contextlib.closing(Cluster(tmp_path, arguments=["--config", config])) as cluster:
            wait_for(cluster.nodes["a"], "b", state="running")
            faults = {"killed": its_node(cluster.kill), "drained": its_node(cluster.drain)}
            if kind == "mqtt":
                with both_ways(cluster.addresses, lambda: [remote.address], 0) as streams:
                    suffer(faults, *streams)
                return
            with Numbers(cluster.addresses, "out") as numbers:
                suffer(faults, (numbers, lambda: [each["payload"] for each in web.taken()], 2 * WINDOW))  # it moves there and back
            assert len({each["id"] for each in web.taken()}) == numbers.count, "a repetition has the id of its message"
