"""Has the skeinmqd of a release write the fixtures of that release; see README.md.

    python3 tests/compat/make_fixtures.py RELEASE PATH/TO/ITS/skeinmqd
"""

import json
import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / folder) for folder in ("", "integration", "conformance")]

import stored  # noqa: E402  (the paths above are needed first)
import stored_version3  # noqa: E402
import stored_version4  # noqa: E402
import stored_version5  # noqa: E402
from admin_client import ask  # noqa: E402
from deployment import FIXTURES, PREFIX, Deployment, pack  # noqa: E402
from support.versions import RELEASES  # noqa: E402
from targets import WebServer  # noqa: E402

# The fixtures' nodes look for each other here before they know better: no test listens on these.
PORTS = {"a": 17881, "b": 17882, "c": 17883}
LIBFAKETIME = "/usr/lib/*/faketime/libfaketimeMT.so.1"


def keys_of(site):
    return {key: value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))
            for key, value in site.etcd.values(PREFIX).items()}


def id_served_by_a(site):
    """A client id that can connect while the other nodes are down."""
    for number in range(100):
        client = stored.durable(site, f"probe-{number}")
        node = ask(site.nodes["a"], f"/api/v1/clients/probe-{number}")[1]["owner"]
        stored.leave(client)
        if node == "a":
            return f"probe-{number}"
    raise AssertionError("node a owns none of 100 client ids")


def fill(site, release, web):
    """Returns the facts, and the clients that have to stay connected."""
    facts = {"kind": site.kind, "connector": release != "43dda70", "hints": False}
    if facts["connector"]:
        stored.configure_connector(site, web.url)
    if RELEASES[release] >= 3:
        facts["version3"] = True
        stored_version3.configure(site)
    site.start().wait_whole()
    site.served_by_a = id_served_by_a(site)
    if "version3" in facts:
        stored_version3.write_all(site)
    if RELEASES[release] >= 4:
        facts["version4"] = stored_version4.write_all(site)
    if RELEASES[release] >= 5:
        facts["version5"] = True
        stored_version5.write_all(site)
    stored.write_queues(site)
    stored.write_groups(site)
    facts["packet_ids"] = stored.write_handshakes(site)
    stored.write_retained(site)
    stored.write_bans(site, forge=release == "43dda70")
    connected = []
    if facts["connector"]:
        stored.write_dead_letters(site, web)
        pump, facts["presence"] = stored.write_presence(site)
        connected.append(pump)
    return facts, connected + stored.write_wills(site)


def make(release, binary, kind, folder, drained=False):
    """The backups of a running deployment, and its directories after a crash; in a cluster node a has an outbox.
    drained: a is stopped instead, so that it has the outbox and no partition."""
    settings = {"backup.directory": folder / "backups", **({} if release == "43dda70" else {"limits.hold_ms": 100})}
    with WebServer() as web, Deployment(folder, kind, settings, binary, PORTS) as site:
        facts, _connected = fill(site, release, web)
        if not drained:
            code, answer = ask(site.nodes["a"], "/api/v1/backup", "POST", '{"name": "one"}')
            assert code == 200, answer
            pack(FIXTURES / release / f"{kind}-backup.tar.xz", {name: folder / "backups/one" / name for name in site.names}, facts)
        if kind != "single":
            site.kill(*(["b", "c"] if kind == "etcd" and release != "43dda70" else ["c"]))
            site.wait("c is down", lambda status: not status["members"][2]["linked"], "a")
            stored.write_hints(site)
            facts["hints"] = True
        if drained:
            site.stop("a")
        site.kill()
        if site.etcd:
            # Those of nodes that run end with their leases.
            facts["etcd"] = {key: value for key, value in keys_of(site).items() if not key.startswith("live/")}
        pack(FIXTURES / release / f"{kind}{'-drained' * drained}.tar.xz", {name: folder / name for name in site.names}, facts)


def make_clock_ahead(release, binary, folder):
    """Presence numbers rest on the clock too: only those of the future show that the stored ones count."""
    with Deployment(folder, "single", {"presence.events": True}, binary) as site:
        site.environment = {"LD_PRELOAD": str(next(pathlib.Path("/").glob(LIBFAKETIME[1:]))), "FAKETIME": "+30y",
                            "DONT_FAKE_MONOTONIC": "1"}
        _pump, numbers = stored.write_presence(site.start().wait_whole())
        site.kill()
        pack(FIXTURES / release / "clock-ahead.tar.xz", {"a": folder / "a"}, {"kind": "single", "only_presence": True, "presence": numbers})


def main(release, binary):
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as temporary:
        def folder(name):
            (path := pathlib.Path(temporary, name)).mkdir()
            return path

        for kind in ("single", "fixed", "etcd"):
            make(release, binary, kind, folder(kind))
        if release == "43dda70":
            make(release, binary, "etcd", folder("drained"), drained=True)
        else:
            make_clock_ahead(release, binary, folder("ahead"))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
