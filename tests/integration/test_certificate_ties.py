"""A certificate with a plain serial number finds the user that an operator has tied to it (docs/tenants.md)."""

import contextlib

import mqtt_wire as wire
import pytest
from admin_document import api
from builtin_users import NOT_AUTHORIZED, ctl, start_node, wait_for_users
from deployment import unpack
from secure import Certificates, SecureBroker, trusting
from tenants import config_of

pytestmark = pytest.mark.asan

USERS = "/api/v1/users"


@contextlib.contextmanager
def factory(folder):
    """`user_of(serial)` is the user that this certificate logs in as, or None."""
    certificates = Certificates(folder)
    cert, key = certificates.files("server")
    url = f"tls://127.0.0.1:0?cert_file={cert}&key_file={key}&client_ca_file={certificates.ca}&authentication=it"
    config = config_of(authentication=[{"name": "it", "type": "certificate", "registered": True}])
    with SecureBroker(folder, {"main": url, "globex": url + "&tenant=globex"}, config) as broker:
        def connect(serial, listener="main"):
            client = broker.client(listener, context=trusting(certificates.ca, certificates.issue(serial)))
            client.send(wire.connect(5, "device"))
            return client, client.receive().reason

        def user_of(serial, listener="main"):
            client, reason = connect(serial, listener)
            if reason != 0:
                client.close()
                return None
            (row,) = api(broker.running, "/api/v1/clients", connected=True)["clients"]
            client.disconnect()
            return row["username"]

        wait_for_users(broker.running)
        api(broker.running, "/api/v1/tenants/acme", "PUT", {})
        yield broker.running, connect, user_of


def test_only_an_operator_gives_a_certificate_its_tenant(tmp_path):
    with factory(tmp_path) as (node, connect, user_of):
        token = api(node, "/api/v1/tenants/globex/tokens", "POST", status=201)["token"]
        for name in ("SN1", "SN2", "backend"):
            api(node, USERS, "POST", {"name": name}, token, 201)
        api(node, USERS, "POST", {"name": "backend"}, status=201)
        (tmp_path / "serials.csv").write_text("name\nSN1\n")
        ctl(node, "users", "import", tmp_path / "serials.csv", "--tenant", "acme", "--tie-certificate", "--merge")
        assert [user_of(name) for name in ("SN1", "SN2", "backend")] == ["acme:SN1", None, "backend"]
        assert user_of("SN2", "globex") == "globex:SN2"

        api(node, USERS, "POST", {"name": "x", "certificate": "SN3"}, token, 403)
        api(node, USERS + "/SN2", "PATCH", {"certificate": "SN2"}, token, 403)
        api(node, "/api/v1/user-changes", "POST", {"users": [{"name": "x", "certificate": "SN3"}]}, token, 403)
        api(node, "/api/v1/user-import", "POST", {"content": "name\nSN3\n", "tie_certificate": True}, token, 403)
        api(node, "/api/v1/user-import", "POST", {"content": '{"name": "x", "password": "p", "certificate": "SN3"}'}, token, 403)
        for taken in ("SN1", "backend"):
            api(node, USERS + "/globex:SN2", "PATCH", {"certificate": taken}, status=409)
        twins = [{"name": name, "certificate": "SN3"} for name in "ab"]
        api(node, "/api/v1/user-changes", "POST", {"users": twins}, status=400)

        own = api(node, "/api/v1/tenants/acme/tokens", "POST", status=201)["token"]
        api(node, "/api/v1/user-changes", "POST", {"users": [{"name": "SN1", "note": "new"}], "existing": "replace"}, own)
        assert '"certificate":"SN1"' in ctl(node, "users", "export").stdout

        replaced, _ = connect("SN1")
        ctl(node, "users", "set", "SN1", "--tenant", "acme", "--certificate", "SN9")
        replaced.expect_closed(NOT_AUTHORIZED)
        assert [user_of(name) for name in ("SN1", "acme:SN1", "SN9")] == [None, None, "acme:SN1"]


def test_a_first_tie_locks_out_the_certificate_with_the_users_name(tmp_path):
    with factory(tmp_path) as (node, connect, _):
        for name in ("SN1", "SN2"):
            api(node, USERS, "POST", {"name": name, "superuser": True}, status=201)
        kept, _ = connect("SN1")
        ctl(node, "users", "set", "SN1", "--certificate", "SN1")
        kept.publish("t", qos=1)
        kept.disconnect()
        replaced, _ = connect("SN2")
        ctl(node, "users", "set", "SN2", "--certificate", "SN9")
        replaced.expect_closed(NOT_AUTHORIZED)


def test_a_tie_waits_for_cluster_version_6(tmp_path):
    with start_node(tmp_path, config_of(**{"cluster.version": 5})) as node:
        assert "version 6" in api(node, USERS, "POST", {"name": "x", "certificate": "SN1"}, status=409)["error"]


def test_the_stored_form_opens(tmp_path):
    site, _ = unpack("certificate-ties", tmp_path)
    with site:
        node = site.start().wait_whole().nodes["a"]
        wait_for_users(node)
        assert api(node, USERS + "/acme:charger")["certificate"] == "SN1"
        api(node, USERS, "POST", {"name": "x", "certificate": "SN1"}, status=409)
