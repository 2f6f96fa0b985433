"""An MQTT 3.1.1 bridge that restarts during an outage brings no old retained value back."""

import contextlib
import signal

import pytest
from bridges import bridge, guest, wait_retained
from connectors import Site
from retained_load import messages, publish_many
from support.broker import hang
from targets import Mosquitto

pytestmark = pytest.mark.release


@contextlib.contextmanager
def outage(folder, *topics, **fields):
    """Both brokers retain state/1, and the remote broker is down. Only a fetch can bring its state/2."""
    with Mosquitto(folder / "remote") as remote, Site(folder, bridge(remote, *topics, version="3.1.1", **fields)) as site:
        site.wait(state="running")
        guest(site).publish("state/1", b"old", qos=1, retain=True)
        site.wait(sent=1, queued_messages=0)
        site.end("stop")
        guest(remote).keep("state/2", b"far")
        remote.end(signal.SIGTERM)
        site.start().wait(state="retrying")
        yield site, remote


def expect_on_both_sides(site, remote, value):
    for broker in (remote, site):
        wait_retained(broker, {"state/2": b"far", **({"state/1": value} if value else {})})


@pytest.mark.parametrize(("topics", "value", "qos", "clean_session"), [
    (["state/# both 1"], b"new", 1, False),
    (["state/# both 1"], b"new", 0, False),
    (["state/# both 1"], b"new", 1, True),
    (["state/# out 2", "state/+ in 2"], b"", 2, False),
])
def test_a_local_change_stays(tmp_path, topics, value, qos, clean_session):
    with outage(tmp_path, *topics, clean_session=clean_session) as (site, remote):
        guest(site).keep("state/1", value, qos)
        watcher = guest(site.again("stop"))
        watcher.subscribe("state/1", qos=1, retain_handling=2)
        remote.start()
        expect_on_both_sides(site, remote, value)
        guest(remote).publish("state/1", b"end", qos=1)
        assert b"old" not in iter(lambda: next(messages(watcher)).payload, b"end")


@pytest.mark.nightly
@pytest.mark.parametrize("clean_session", [False, True])
@pytest.mark.parametrize("value", [b"new", b""])
def test_a_local_change_behind_a_backlog_stays(tmp_path, value, clean_session):
    with outage(tmp_path, "state/# both 1", clean_session=clean_session, window=10) as (site, remote):
        publish_many(guest(site), ["state/data"] * 300, retain=False)
        guest(site).publish("state/1", value, qos=1, retain=True)
        site.again("kill")
        remote.start()
        expect_on_both_sides(site, remote, value)


@pytest.mark.nightly
def test_a_wait_for_the_disk_is_not_the_end_of_the_backlog(tmp_path, monkeypatch):
    with outage(tmp_path, "state/# both 1", clean_session=True, window=10) as (site, remote):
        publish_many(guest(site), ["state/data"] * 300, retain=False)
        guest(site).publish("state/1", b"new", qos=1, retain=True)
        with monkeypatch.context() as patch:
            for name, value in hang(tmp_path).items():
                patch.setenv(name, value)
            site.again("kill")
        (tmp_path / "delay").write_text("300")
        remote.start()
        expect_on_both_sides(site, remote, b"new")
