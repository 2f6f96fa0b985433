"""One tenant's stream readers and HTTP callers cost another tenant no login and no publish, under a memory limit."""

import contextlib
import json
import pathlib
import re
import select

import mqtt_wire as wire
import pytest
from builtin_users import start_node
from http_callers import Caller, basic
from mqtt_client import DEADLINE, Client
from secure import Certificates, trusting
from streams import served
from support.broker import free_port, wait_until
from support.metrics import value
from tenants import Tenant, burst, config_of

pytestmark = pytest.mark.release

MIB = 1 << 20
CONFIG = config_of(limits={"max_client_memory": "64MiB"}, streams=[{"name": "past", "from": ["tenants/+/past/#"], "max_bytes": "512MiB"}])


class Neighbours(contextlib.ExitStack):
    def __init__(self, folder):
        super().__init__()
        self.ports, self.authority = {"http": free_port(), "https": free_port()}, Certificates(folder)
        files = "cert_file={}&key_file={}".format(*self.authority.files("server"))
        listeners = ["--listen", f"http://127.0.0.1:{self.ports['http']}?authentication=fleet&name=http",
                     "--listen", f"https://127.0.0.1:{self.ports['https']}?authentication=fleet&name=https&{files}"]
        self.node = self.enter_context(start_node(folder, CONFIG, more=listeners))
        self.busy, self.quiet = Tenant(self.node, "acme"), Tenant(self.node, "globex")
        served(self.node, "past")

    def join(self, window=100):
        client = self.enter_context(contextlib.closing(Client(self.node.devices, 5)))
        return client.handshake(user="acme:dev", password=self.busy.password, props=[(wire.RECEIVE_MAXIMUM, window)])

    def caller(self, scheme="http"):
        context = trusting(self.authority.ca) if scheme == "https" else None
        return self.enter_context(Caller(self.ports[scheme], basic("acme:dev", self.busy.password), context))

    def waiting_callers(self, count, match, scheme="http"):
        """Returns the device that has their requests, and the callers."""
        device, callers = self.join(), [self.caller(scheme) for _ in range(count)]
        device.subscribe("in")
        for number, caller in enumerate(callers):
            caller.send(f"in?reply=out&match={match}&timeout=5m", json.dumps({"id": number}))
            device.take()
        return device, callers

    def peak_bytes(self):
        return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{self.node.pid}/status").read_text())[1]) << 10

    def use_quiet_tenant(self):
        with contextlib.closing(self.quiet.join()) as device, contextlib.closing(self.quiet.join()) as reader:
            reader.subscribe("$share/$since:latest/past/own", qos=1)
            device.publish("past/own", b"x", qos=1)
            reader.take(payload=b"x")

    def expect_quiet_tenant_served(self):
        for _ in range(8):
            self.use_quiet_tenant()
        assert value(self.node, "skeinmq_limit_hits_total", limit="max_client_memory") == 0


@pytest.fixture
def site(tmp_path):
    with Neighbours(tmp_path) as made:
        yield made


def test_a_stalled_client_with_a_reader_for_each_of_many_large_messages(site):
    device, reader = site.join(), site.join(window=1)
    for number in range(100):
        device.publish(f"past/{number}", bytes([number]) * 2 * MIB, qos=1)
    reader.send(wire.subscribe(5, 1, [(f"$share/$since:earliest/past/{number}", 1) for number in range(100)]))
    assert set(reader.expect_suback().codes) == {1}
    device.subscribe("$share/$since:earliest/past/#")  # by its end the stalled readers have had their turns
    assert [device.take().payload[0] for _ in range(100)] == list(range(100))
    site.expect_quiet_tenant_served()
    assert sorted(reader.take().payload[0] for _ in range(100)) == list(range(100))


def test_many_stalled_readers_of_small_messages(site):
    device = site.join()
    for _ in range(10):
        assert max(burst(device, [("past/t", bytes(1000))] * 100)) < 0x80
    for _ in range(9):
        reader = site.join(window=1)
        reader.send(wire.subscribe(5, 1, [(f"$share/$since:{number + 1}h/past/t", 1) for number in range(100)]))
        assert set(reader.expect_suback().codes) == {1}
    device.subscribe("$share/$since:earliest/past/t")
    for _ in range(1000):
        device.take()
    site.expect_quiet_tenant_served()


def test_many_clients_that_never_acknowledge_a_large_message_give_way(site):
    device, readers = site.join(), [site.join(window=1) for _ in range(50)]
    for number in range(len(readers)):
        device.publish(f"past/{number}", bytes([number]) * 2 * MIB, qos=1)
    for number, reader in enumerate(readers):
        reader.send(wire.subscribe(5, 1, [(f"$share/$since:earliest/past/{number}", 1)]))

    def some_are_ended():
        site.use_quiet_tenant()
        return value(site.node, "skeinmq_limit_hits_total", limit="max_client_memory") > 0
    wait_until(some_are_ended, 3 * DEADLINE, "the memory limit ends readers")
    site.use_quiet_tenant()


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_large_reply_exists_once_for_all_callers(site, scheme):
    device, callers = site.waiting_callers(100, "any", scheme)
    before, reply = site.peak_bytes(), bytes(range(256)) * (8 * MIB // 256)
    device.publish("out", reply, qos=1)
    site.expect_quiet_tenant_served()
    assert all(caller.answer().body == reply for caller in callers[::10])
    assert site.peak_bytes() < before + 64 * MIB


def test_each_of_many_callers_on_one_topic_gets_its_own_reply(site):
    device, callers = site.waiting_callers(500, "id")
    for number in (-1, -1, -1, 7, 499):
        device.publish("out", json.dumps({"id": number, "values": [{}] * 15_000}).encode(), qos=1)
    site.expect_quiet_tenant_served()
    assert [json.loads(callers[number].answer().body)["id"] for number in (7, 499)] == [7, 499]
    assert select.select([caller.connection.sock for caller in callers], [], [], 0)[0] == []


@pytest.mark.parametrize(("begin", "filler"), [(b"[", b"\n"), (b'["', b"x"), (b"[", b"1"), (b"[", b"null,\n")])
def test_a_large_wrong_body_takes_little_memory(site, begin, filler):
    before, caller = site.peak_bytes(), site.caller()
    caller.send("/api/v5/publish/bulk", begin + filler * (16_000_000 // len(filler)) + b"x")
    site.expect_quiet_tenant_served()
    caller.connection.sock.settimeout(6 * DEADLINE)
    assert caller.answer().status == 400
    assert site.peak_bytes() < before + 80 * MIB
