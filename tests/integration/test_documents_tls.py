"""docs/certificates.md and docs/load-balancer.md as printed, the latter in front of the cluster that docs/clustering.md configures.
Also that page's steps from one node to three.

Machines of their own (network.py) have the addresses, names and ports of the pages. The test's folder stands for /etc and /var/lib.
"""

import json
import os
import pathlib
import re

import pytest
import yaml
from network import Network, why_not
from support.broker import program, wait_until
from support.terminal import Terminal, blocks, chapter
from targets import system_program

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
PATIENCE = 60
NODES = {"mq-0": "10.0.0.1", "mq-1": "10.0.0.2", "mq-2": "10.0.0.3"}
ADDRESSES = {**NODES, "mqtt.example.com": "10.0.0.10", "etcd-0 etcd-1 etcd-2": "10.0.0.20", "device": "10.0.0.50"}
# `ip netns exec` has made a mount namespace, so only this terminal sees the file.
WITH_HOSTS = ["sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh"]

pytestmark = [pytest.mark.release, pytest.mark.skipif(why_not() is not None, reason=str(why_not()))]  # readers have the release build


class Site:
    """Machines that share one folder, with a terminal on each."""

    def __init__(self, folder):
        self.folder, self.network, self.terminals = folder, Network(), []
        (folder / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{address} {names}\n" for names, address in ADDRESSES.items()))

    def machine(self, name):
        host = self.network.add(str(len(self.terminals)))
        host.run("ip", "addr", "add", f"{ADDRESSES[name]}/24", "dev", "eth0")
        built = pathlib.Path(program()).resolve().parents[1]
        environment = {"PATH": f"{built}/skeinmqd:{built}/skeinmqctl:{os.environ['PATH']}", "HOME": str(self.folder)}
        self.terminals.append(Terminal(self.folder, environment, [*host.launcher, *WITH_HOSTS]))
        return self.terminals[-1]

    def remove(self):
        self.network.remove()
        for terminal in self.terminals:
            terminal.shell.wait()


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    yield made
    made.remove()


def first_block(page, language):
    return re.search(rf"^```{language}\n(.*?)^```$", (DOCS / page).read_text(), re.M | re.S).group(1)


def follow_certificates(terminal):
    found = blocks((DOCS / "certificates.md").read_text().partition("\n## Renew")[0])
    assert len(found) == 3 and found[-1][1], "the recipe ends with a result"
    terminal.paste("set -e\n", PATIENCE)
    for commands, output in found:
        terminal.paste(commands, PATIENCE)
        terminal.wait_shown(output, PATIENCE)


def test_certificates_link_two_nodes_and_let_a_device_in(site):
    terminal = site.machine("device")
    follow_certificates(terminal)
    publish = "mosquitto_pub -h localhost -p 8883 --cafile nodes-ca.pem -t fleet/sensor-1/telemetry -m 1 -q 1"
    for login in ("-i sensor-1", "--cert mq-0.pem --key mq-0.key -i mq-0", "--cert sensor-1.pem --key sensor-1.key -i sensor-2"):
        terminal.paste(f"! {publish} {login}\n", PATIENCE)


def start_etcd(site):
    site.machine("etcd-0 etcd-1 etcd-2").begin(
        "etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://10.0.0.20:2379 2>etcd.log\n")


def for_node(name, text):
    text = re.sub(r"(id: |advertise: |_file: )mq-0", rf"\g<1>{name}", text.replace("/etc/skeinmq/", ""))
    return text.replace("/var/lib/skeinmq", f"data-{name}")


def start_node(site, name):
    """With the keys of the three pages."""
    text = for_node(name, first_block("clustering.md", "yaml") + first_block("load-balancer.md", "yaml"))
    trial = yaml.safe_load((site.folder / "mq-0.yaml").read_text())
    (site.folder / f"node-{name}.yaml").write_text(text + yaml.safe_dump({key: trial[key] for key in ("authentication", "authorization")}))
    terminal = site.machine(name)
    terminal.paste(f"skeinmqd --config node-{name}.yaml 2>node-{name}.log &\n"
                   'skeinmqctl() { command skeinmqctl "$@" --token-file admin-token; }\n', PATIENCE)
    return terminal


def wait_shared(terminal):
    """Until the status is the one in clustering.md. Then no session moves, which would disconnect the device."""
    rows = re.findall(r"^ {4}(mq-\d +active .*)$", (DOCS / "clustering.md").read_text(), re.M)
    assert len(rows) == len(NODES)
    for row in rows:
        pattern = re.sub(" 8[56] ", " 8[56] ", row)  # the order of joining decides which node has one partition more
        terminal.paste(f"until skeinmqctl cluster status | grep '{pattern}' >/dev/null; do sleep 0.1; done\n", PATIENCE)
    terminal.paste("skeinmqctl cluster wait\n", PATIENCE)


def node_of_the_device(site, terminal, other_than=None):
    def connected():
        terminal.paste("skeinmqctl clients list --json >clients.json || echo '{}' >clients.json\n", PATIENCE)
        rows = json.loads((site.folder / "clients.json").read_text()).get("clients", [])
        return next((row for row in rows if row["connected"] and row["subscriptions"] and row["node"] != other_than), None)
    row = wait_until(connected, PATIENCE, "the device is connected and has subscribed")
    assert row["address"].startswith(ADDRESSES["device"] + ":")
    return row["node"]


def test_haproxy_passes_the_address_on_and_sends_a_device_to_another_node(site):
    device = site.machine("device")
    follow_certificates(device)
    device.paste("kill $(jobs -p); wait\n", PATIENCE)
    (site.folder / "admin-token").write_text("0123456789abcdef" * 4)
    start_etcd(site)
    nodes = {name: start_node(site, name) for name in NODES}
    wait_shared(nodes["mq-0"])
    for terminal in nodes.values():
        terminal.paste("until skeinmqctl cluster ready; do sleep 0.1; done\n", PATIENCE)
    (site.folder / "haproxy.cfg").write_text(first_block("load-balancer.md", "haproxy"))
    balancer = site.machine("mqtt.example.com")
    balancer.paste(f"ulimit -n 1024  # HAProxy sizes its tables by it\n{system_program('haproxy')} -db -f haproxy.cfg &\n"
                   'until [ -n "$(ss -Hltn sport 8883)" ]; do sleep 0.1; done\n', PATIENCE)

    (subscribe, _), (list_clients, shown) = blocks((DOCS / "load-balancer.md").read_text())
    device.begin(f"set +e; while true; do\n{subscribe}sleep 0.2; done\n")  # unlike a device, mosquitto_sub gives up at some errors
    first = node_of_the_device(site, nodes["mq-0"])
    nodes["mq-0"].paste(list_clients, PATIENCE)
    nodes["mq-0"].wait_shown(shown, PATIENCE)

    # A drained node still listens, so only /readyz can tell HAProxy.
    nodes.pop(first).paste("skeinmqctl cluster drain --wait 60\n", PATIENCE)
    balancer.wait(rf"Server mqtt/{first} is DOWN, reason: Layer7 wrong status, code: 503", PATIENCE)
    other = next(iter(nodes.values()))
    node_of_the_device(site, other, other_than=first)
    other.paste("skeinmqctl publish fleet/sensor-1/commands --message reboot --qos 1\n", PATIENCE)
    device.wait(r"^reboot$", PATIENCE)


def install(site, name):
    """A machine on which the package has started a single node. A function stands in for systemctl."""
    (site.folder / f"node-{name}.yaml").write_text(f"data_dir: data-{name}\n")
    terminal = site.machine(name)
    terminal.paste(f"""set -e
systemctl() {{
  [ "$1" = start ] || {{ kill $node; wait $node; }}
  [ "$1" = stop ] || {{ skeinmqd --config node-{name}.yaml 2>>node-{name}.log & node=$!; }}
}}
systemctl start skeinmq
until skeinmqctl cluster ready; do sleep 0.1; done
""", PATIENCE)
    return terminal


def test_one_node_grows_to_three_with_its_queues_and_users(site):
    follow_certificates(site.machine("device"))
    start_etcd(site)
    nodes = {name: install(site, name) for name in NODES}
    nodes["mq-0"].paste("for n in $(seq 30); do mosquitto_sub -c -i device-$n -q 1 -t commands -E; done\n"
                        "mosquitto_pub -q 1 -t commands -m reboot\nskeinmqctl users add pump\n", PATIENCE)
    [(commands, _)] = blocks(chapter(DOCS / "clustering.md", "Grow from one node to three"))
    for name in NODES:
        (site.folder / f"node-{name}.yaml").write_text(for_node(name, first_block("clustering.md", "yaml")))
        nodes[name].paste(for_node(name, commands), 2 * PATIENCE)
    nodes["mq-2"].paste('for n in $(seq 30); do test "$(mosquitto_sub -c -i device-$n -q 1 -t other -C 1)" = reboot; done\n'
                        "skeinmqctl users show pump\n", PATIENCE)
