"""What each release has stored opens whole: tests/compat/README.md."""

import pytest
import stored
import stored_version3
import stored_version4
import stored_version5
from admin_client import control
from deployment import FIXTURES, unpack
from support.versions import OLDEST, RELEASES
from targets import WebServer

pytestmark = pytest.mark.asan

ALL = sorted(str(file.relative_to(FIXTURES)).removesuffix(".tar.xz") for file in FIXTURES.glob("*/*.tar.xz"))


def test_each_release_has_each_kind_of_fixture():
    kinds = [kind + backup for kind in ("single", "fixed", "etcd") for backup in ("", "-backup")]
    assert {f"{release}/{kind}" for release in RELEASES for kind in kinds} <= set(ALL)


@pytest.mark.slow
@pytest.mark.parametrize("fixture", ALL)
def test_everything_is_there(fixture, tmp_path):
    site, facts = unpack(fixture, tmp_path)
    with WebServer() as web, site:
        if "presence" in facts:
            stored.configure_connector(site, web.url)
        if "version3" in facts:
            stored_version3.configure(site)
        site.start()
        if fixture == "43dda70/etcd-backup":  # as docs/upgrading.md says
            site.wait("all have started", lambda status: sum(each["state"] == "active" for each in status["members"]) == 3)
            control("recover", "--lose-newer", "--server", site.nodes["a"].admin_url())
        stored.check_all(site.wait_whole(), facts, web)
        if "version3" in facts:
            stored_version3.check_all(site)
        if "version4" in facts:
            stored_version4.check_all(site, facts["version4"])
        if "version5" in facts:
            stored_version5.check_all(site)
        for name, node in site.nodes.items():
            assert site.status(name)["cluster_version"] == OLDEST
            assert (tmp_path / name / "FORMAT").read_text().startswith(f"version {OLDEST}\n")
            assert "store.replaced" not in node.log()
