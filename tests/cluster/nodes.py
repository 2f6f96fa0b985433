"""A cluster of real processes, each on a host of its own: etcd's members, nodes, and one host for all clients."""

import contextlib
import os
import shutil
import signal
import subprocess
import time

from crash.brokers import SETTINGS, power_cut_program
from etcd import Etcd, EtcdCluster
from mqtt_client import DEADLINE
from network import Network
from outbox_record import read_outbox_record
from support.broker import BrokerError, hang, wait_until

PORT = 1883


class Member(Etcd):
    """One of several; see Members."""

    def __init__(self, folder, host):
        self.name = host.name
        folder.mkdir()
        super().__init__(folder, host=host.address, launcher=host.launcher)

    def start(self):
        """Members.start() does it: a member alone does not answer."""


class Members:
    """An etcd of several members, with what EtcdCluster asks of an etcd."""

    def __init__(self, folder, hosts):
        self.members = [Member(folder / host.name, host) for host in hosts]
        self.start()

    @property
    def url(self):
        return ",".join(member.url for member in self.members)

    def start(self):
        everybody = ",".join(f"{member.name}={member.peer_url}" for member in self.members)
        for member in self.members:
            if member.process is None:
                member.launch(member.name, everybody)
        wait_until(lambda: all(member.answers() for member in self.members), DEADLINE, "etcd answers")

    def stop(self):
        for member in self.members:
            member.stop()

    def values(self, prefix):
        """From whichever member answers."""
        for member in self.members:
            try:
                return member.values(prefix)
            except OSError as error:
                last = error
        raise last


class Nodes(EtcdCluster):
    """Nodes that can be hurt. `nodes` are those that should run."""

    def __init__(self, folder, network, names, members=3, settings=None, can_hang=False):
        self.network, self.settings, self.can_hang = network, settings or {}, can_hang
        self.balanced_to = []  # the nodes that clients are sent to, as by a load balancer; none: all
        self.outbox_record = folder / "outbox.txt"
        self.hosts = {name: network.add(name) for name in names}
        self.clients = network.add("clients")
        etcds = [network.add(f"etcd{number}") for number in range(members)]
        self.etcd_hosts = etcds
        with self.clients.entered():
            super().__init__(folder, names, etcd=Members(folder, etcds), copies=self.settings.get("cluster.copies", 2))

    @classmethod
    @contextlib.contextmanager
    def on_own_network(cls, folder, names, **options):
        """A cluster without load. Inside the block, the calling thread is on the clients' host."""
        with contextlib.ExitStack() as stack:
            network = Network()
            stack.callback(network.remove)
            nodes = cls(folder, network, names, **options)
            stack.callback(nodes.stop)
            stack.enter_context(nodes.clients.entered())
            yield nodes

    def where(self, name):
        if name not in self.hosts:
            self.hosts[name] = self.network.add(name)
        host = self.hosts[name]
        return {"host": host.address, "port": PORT, "launcher": host.launcher,
                "binary": power_cut_program("SKEINMQD_POWER_CUT", "skeinmqd_power_cut"),
                "environment": {"POWER_CUT_JOURNAL": str(self.folder / f"{name}.journal"), "OUTBOX_RECORD": str(self.outbox_record),
                                **(hang(self.hang_folder(name)) if self.can_hang else {})}}

    def hang_folder(self, name):
        folder = self.folder / f"{name}.hang"
        folder.mkdir(exist_ok=True)
        return folder

    def start(self, name, node_id=None, **settings):
        super().start(name, node_id, **{**SETTINGS, "log.level": "debug", "cluster.insecure": True, **self.settings, **settings})

    # --- what is done to nodes -------------------------------------------------------------------------------------------

    def kill(self, name, power_cut=False, lose_disk=False):
        """With `power_cut` its database loses what was not synced."""
        node = self.nodes.pop(name)
        node.kill()
        self.keep_log(name, node)
        node.discard()
        journal = self.folder / f"{name}.journal"
        if power_cut:
            subprocess.run([power_cut_program("POWER_CUT_APPLY", "power_cut_apply"), journal], check=True)
        if lose_disk:
            shutil.rmtree(self.folder / name)
            shutil.rmtree(journal)

    def drain(self, name):
        """SIGTERM, as Kubernetes ends a pod; the node hands everything over and ends well. Returns its log."""
        node = self.nodes.pop(name)
        node.process.terminate()
        try:
            code = node.process.wait(DEADLINE)
        finally:
            log = self.keep_log(name, node)
            node.discard()
        if code != 0:
            raise BrokerError(f"{name} ended with {code} after SIGTERM\n{log[-4000:]}")
        return log

    def suspend(self, name):
        os.kill(self.nodes[name].pid, signal.SIGSTOP)

    def resume(self, name):
        os.kill(self.nodes[name].pid, signal.SIGCONT)

    # --- what is seen of them --------------------------------------------------------------------------------------------

    def addresses(self):
        if ready := self.balanced_to:
            return [(self.hosts[name].address, PORT) for name in ready]
        return [node.address for node in list(self.nodes.values())] or [(host.address, PORT) for host in self.hosts.values()]

    def alive(self):
        return all(node.running() for node in list(self.nodes.values()))

    def in_outbox(self):
        return read_outbox_record(self.outbox_record)

    def status(self, name):
        with self.hosts[name].entered():
            return super().status(name)

    def keep_log(self, name, node):
        log = node.log()
        with open(self.folder / f"{name}.log", "a", encoding="utf-8") as out:
            out.write(f"--- ended at {time.time():.3f}: {' '.join(map(str, node.command))}\n{log}")
        return log
