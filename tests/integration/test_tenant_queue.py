"""A tenant's declared queue in a cluster, with relayed workers and through a hand-over."""

import builtin_users
import mqtt_wire as wire
import pytest
from admin_client import ask
from builtin_users import arguments_for, cluster_of, ctl
from declared_queues import jobs
from mqtt_client import DEADLINE
from support.broker import wait_until
from tenants import Tenant, burst, config_of, gets_nothing

pytestmark = pytest.mark.release

CONFIG = config_of(queues=[{"name": "tenant.print", "from": "tenants/acme/job"}])
GROUP, JOBS, UNSPECIFIED_ERROR = "$share/print/job", 20, 0x80


def test_a_tenants_dead_letters_outlive_a_drain_and_return_only_to_its_workers(tmp_path, monkeypatch):
    monkeypatch.setattr(builtin_users, "arguments_for", lambda folder, port: arguments_for(folder, port, CONFIG))
    with cluster_of("etcd", tmp_path, **{"cluster.keep_connections": True}) as cluster:
        edge = cluster.nodes["a"]
        acme, zeta = (Tenant(edge, name, cluster.devices["a"]) for name in ("acme", "zeta"))
        stranger, worker = zeta.join("worker", lasting=True), acme.join("worker", lasting=True)
        stranger.subscribe(GROUP, "#", qos=1)

        def wait_until_queue_has(figure):
            wait_until(lambda: ask(edge, "/api/v1/queues/tenant.print")[1].get(figure) == JOBS, DEADLINE, f"the queue counts {figure}")

        assert burst(acme.join(), [("job", b"%d" % number) for number in range(JOBS)]) == [0] * JOBS
        wait_until_queue_has("waiting")
        worker.send(wire.subscribe(5, 1, [(GROUP, 1)]))
        for packet in [worker.receive() for _ in range(1 + JOBS)]:
            if packet.kind == wire.PUBLISH:
                assert packet.topic == "job"
                worker.finish(wire.PUBACK, packet.packet_id, UNSPECIFIED_ERROR)
        for leaving in ("b", "c"):
            wait_until_queue_has("dead_letters")
            cluster.drain(leaving)
        wait_until_queue_has("dead_letters")
        ctl(edge, "queues", "replay", "tenant.print")
        assert jobs(worker, JOBS) == list(range(JOBS))
        gets_nothing(stranger)
