"""The upgrade commands of docs/kubernetes.md and upgrading.md, pasted into a shell under load, from an older commit's chart and programs.

Not collected with the other tests: mixed_versions.sh runs it, and sets OLDER_SOURCE and OLDER_SKEINMQD. `-s` shows the figures.
"""

import contextlib
import hashlib
import os
import re
import signal
import time
import types

import mqtt_wire as wire
import pytest
from chart import ROOT, skeinmqctl_of
from checked_load.load import Load
from etcd import LASTING
from install_place import PAGE, Place
from kubelet import image_of
from mqtt_client import DEADLINE, Client
from older import IS_FIRST_RELEASE, NEEDS_FULL_STOP, OLDER_SKEINMQD, OLDER_SOURCE, OLDER_VERSION
from release import BROKER, ETCD, Cluster
from rollout import RollingControllers
from support.broker import wait_until
from support.terminal import blocks, chapter

REGISTRY = "registry.example/iot"
OLDER_IMAGE = f"{REGISTRY}/skeinmq:{OLDER_VERSION}"
LAST_POD = f"{BROKER}-2"
SESSIONS, MESSAGES = 100, 5


class Service(Cluster):
    """Refuses connections while no pod is ready."""

    @property
    def nodes(self):
        return super().nodes or {"none": types.SimpleNamespace(address=("127.0.0.1", 1883))}

    def visit(self, client_id, action, lasting=False):
        """Connects and calls action(client, session_present); again if the connection ends, as it does when the session moves."""
        def attempt():
            try:
                with contextlib.closing(Client(next(iter(self.nodes.values())).address, 5)) as client:
                    client.send(wire.connect(5, client_id, clean=not lasting, props=LASTING if lasting else [], **self.credentials))
                    action(client, client.expect(wire.CONNACK, reason=0).session_present)
            except (OSError, AssertionError) as error:
                print(f"{client_id} connects again: {error}")
                return False
            return True
        wait_until(attempt, DEADLINE, f"{client_id} is served")


class Backlog:
    """Offline sessions with queued messages, and a retained one."""

    PAYLOADS = tuple(b"%d" % number for number in range(MESSAGES))

    def __init__(self, service):
        self.service = service
        for number in range(SESSIONS):
            self.fill(number)
        service.visit("backlog", lambda client, _: client.publish("retained", b"kept", qos=1, retain=True))

    def fill(self, number):
        def subscribe(client, _):
            client.subscribe(f"backlog/{number}", qos=1)
            client.disconnect()

        def publish(client, _):
            for payload in self.PAYLOADS:
                client.publish(f"backlog/{number}", payload, qos=1)
        self.service.visit(f"offline-{number}", subscribe, lasting=True)
        self.service.visit("backlog", publish)

    def queue_of(self, number):
        """Without the duplicates that QoS 1 allows; empty if the session is gone."""
        got = {}

        def take(client, present):
            while present and self.PAYLOADS[-1] not in got:
                got[client.take().payload] = True
        self.service.visit(f"offline-{number}", take, lasting=True)
        return tuple(got)

    def check(self):
        def read_retained(client, _):
            client.subscribe("retained", qos=1)
            client.take(payload=b"kept")
        for number in range(SESSIONS):
            assert self.queue_of(number) == self.PAYLOADS, f"offline-{number}"
        self.service.visit("backlog", read_retained)


class Release:
    """The older chart and programs, installed with their defaults, with a backlog and under load."""

    def __init__(self, place, folder, options):
        self.world, self.terminal, self.folder, self.controllers = place.world, place.terminal, folder, place.api.controllers
        self.world.images[OLDER_IMAGE] = image_of(folder / "older", OLDER_SKEINMQD)
        place.images.write_text(OLDER_IMAGE + "\n")
        (folder / "bin" / "skeinmqctl").symlink_to(skeinmqctl_of(OLDER_SKEINMQD))
        for name in ("helm", "deploy"):
            (folder / name).symlink_to(ROOT / name)
        self.paste(f"cd {folder}\nhelm install mq {OLDER_SOURCE}/helm/skeinmq --set image.registry={REGISTRY} {options} --wait\n")
        self.service = Service(self.world)
        self.service.wait_shared(3)
        self.secrets, self.etcd = self.secret_data(), self.world.members(ETCD)
        self.backlog = Backlog(self.service)
        self.load = Load(self.service)
        self.load.progress()

    def paste(self, commands):
        """Each of them has to succeed."""
        self.terminal.paste(f"failed=0; trap failed=1 ERR\n{commands}trap - ERR; test $failed = 0\n", 4 * DEADLINE)
        assert self.controllers.failure is None

    def secret_data(self):
        """Without the monitors' token, which follows from the admin token. Charts up to 1790aa85 lack it."""
        return {name: {key: value for key, value in document["data"].items() if key != "monitor-token"}
                for (kind, name), document in list(self.world.documents.items()) if kind == "Secret" and name.startswith(BROKER)}

    def statuses(self):
        return [self.service.status(pod.name) for pod in self.world.members(BROKER)]

    def roll(self, commands, older):
        """Commands after which all pods are new ones, of the older program or of this one."""
        before = self.world.members(BROKER)
        self.paste(commands)
        pods = self.world.members(BROKER)
        assert len(pods) == 3 and all(pod.ready and (pod.container["image"] == OLDER_IMAGE) == older for pod in pods)
        assert not any(pod.restarts or pod.failures for pod in pods)
        assert all(pod.gone.is_set() and pod.exit_code == 0 and not pod.killed for pod in before)
        self.wait_whole()

    def wait_whole(self):
        self.service.wait_shared(3)
        self.load.progress()

    def cluster_versions(self):
        return {status["cluster_version"] for status in self.statuses()}

    def volume_digest(self, name):
        files = sorted(path for path in (self.world.folder / "claims" / f"data-{name}").rglob("*") if path.is_file())
        return {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in files}

    def finish(self, what):
        count = self.load.finish()
        self.backlog.check()
        assert self.secret_data() == self.secrets, "an upgrade makes no new secrets"
        assert self.world.members(ETCD) == self.etcd, "etcd is neither restarted nor removed"
        longest = max(each.longest for each in self.load.publishers)
        print(f"\n{what}: {count} messages acknowledged, all delivered in order; {SESSIONS * MESSAGES} queued for {SESSIONS} offline "
              f"sessions, all kept; the latest PUBACK took {longest:.1f} s")


@contextlib.contextmanager
def installed(folder, options=""):
    place = Place(folder, "helm4")
    place.api.controllers = RollingControllers(place.world, place.pulled)
    try:
        with place.world.clients.entered():
            yield Release(place, folder, options)
    except AssertionError:
        print(place.world.report())
        raise
    finally:
        place.api.controllers.stop()
        os.killpg(place.terminal.shell.pid, signal.SIGKILL)  # a command that has failed the test may still run
        place.terminal.shell.wait()
        place.stop()


def commands_of(heading, page=PAGE):
    return [commands for commands, _ in blocks(chapter(page, heading))]


def go_back_in_vain(release):
    """The older program ends at once and leaves the volume as it is, and the other pods serve."""
    digests = []
    release.controllers.before_start = lambda name: digests.append(release.volume_digest(name))
    release.paste("helm rollback mq 1\n")

    def refused():
        pod = release.world.pods.get(LAST_POD)
        return pod if pod and pod.container["image"] == OLDER_IMAGE and pod.restarts >= 2 else None
    pod = wait_until(refused, 2 * DEADLINE, "the older program ends again and again")
    newer_format = r"has format \d+, this version (knows|of skeinmqd reads up to) \d+"
    newer_cluster = r"cluster version \d+; this skeinmqd supports up to format \d+ and cluster version \d+"
    assert pod.exit_code == 1 and re.search(f"{newer_format}|{newer_cluster}", pod.log_path.read_text())
    release.load.progress()
    release.paste("helm rollback mq --wait\n")
    assert len(digests) == 2 and digests[0] and digests[0] == digests[1], "only the last pod was replaced, and its volume is unchanged"
    release.wait_whole()


@pytest.mark.only_if(not NEEDS_FULL_STOP)
@pytest.mark.parametrize("coordinator, finalize", [("kubernetes", "value"), ("etcd", "command")])
def test_node_by_node_forth_and_back_then_finalized(tmp_path, coordinator, finalize):
    backup, upgrade, rollback = commands_of("Upgrade, and change the configuration")
    by_command, by_value = commands_of("Finalize with Helm", ROOT / "docs/upgrading.md")
    with installed(tmp_path, "" if coordinator == "kubernetes" else f"--set coordinator={coordinator}") as release:
        release.paste(backup)
        release.paste("".join(f"skeinmqctl store verify --data-dir backups/*/{BROKER}-{number}\n" for number in range(3)))
        release.roll(upgrade, older=False)
        (before,) = release.cluster_versions()
        release.roll(rollback, older=True)
        release.roll(upgrade, older=False)
        assert release.cluster_versions() == {before}, "it does not rise by itself"
        add_user = ["skeinmqctl", "users", "add", "pump", "--token-file=/etc/skeinmq/admin/token"]

        if finalize == "value":
            release.roll(by_value, older=False)
        else:
            release.paste(by_command)
        newest = release.service.status()["newest_cluster_version"]
        wait_until(lambda: release.cluster_versions() == {newest}, DEADLINE, "all nodes are at the newest cluster version")
        wait_until(lambda: release.service.world.pods[LAST_POD].execute(add_user).returncode == 0, DEADLINE, "a user is added")
        if newest > before:
            go_back_in_vain(release)
        release.finish(f"{coordinator}: forth, back, forth, cluster version {before} to {newest} by the {finalize}")


@pytest.mark.only_if(NEEDS_FULL_STOP)
def test_all_nodes_stop_and_start_with_all_that_they_had(tmp_path):
    stop, start = commands_of("Older data with Helm", ROOT / "docs/upgrading.md")
    if IS_FIRST_RELEASE:
        start = start.replace("--set-string ", "--set-string coordinator=etcd,")
    with installed(tmp_path) as release:
        running = release.world.members(BROKER)
        release.paste("! helm upgrade mq ./helm/skeinmq --reset-then-reuse-values\n")
        assert "cannot be upgraded pod by pod" in release.terminal.text
        assert release.world.members(BROKER) == running and all(pod.ready for pod in running)

        if IS_FIRST_RELEASE:
            # Kubelets do not stop pods at the same moment: the first one's preStop hook succeeds, and its volume is then out of date.
            release.paste(f"kubectl scale statefulset {BROKER} --replicas=2\n")
            assert running[-1].gone.wait(DEADLINE) and "cluster.left" in running[-1].log_path.read_text()
            release.load.progress()

        began = time.monotonic()
        release.paste(stop)
        stopped = time.monotonic()
        assert not release.world.members(BROKER) and not any(pod.killed for pod in running)
        release.paste(start)
        started = time.monotonic()
        assert all(pod.ready and not pod.restarts for pod in release.world.members(BROKER))
        release.wait_whole()
        assert {status["copies"] for status in release.statuses()} == {2}
        release.finish(f"all stopped in {stopped - began:.0f} s, upgraded and ready in {started - stopped:.0f} s")
