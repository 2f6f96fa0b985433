"""Logins with the tokens of Kubernetes' service accounts, against a stand-in of the API server. tests/kubernetes has the real one."""

import contextlib
import subprocess

import mqtt_wire as wire
import pytest
import yaml
from authenticators import SECRET, EcKey, hs_token
from builtin_users import BAD_PASSWORD, NOT_AUTHORIZED, UNAVAILABLE, answer_to, ctl
from mqtt_client import DEADLINE
from secure import SecureBroker
from statefulset import KEYS, Api
from support.broker import program, wait_until
from tenants import gets_nothing

pytestmark = pytest.mark.asan

PODS = {"name": "pods", "type": "kubernetes", "audience": "skeinmq", "accounts": ["shop/orders", "tools/*"]}


def token_of(key, account, **claims):
    return key.token(**{"sub": "system:serviceaccount:" + account.replace("/", ":"), "aud": ["skeinmq"], **claims})


@pytest.fixture
def api(tmp_path):
    made = Api(tmp_path, 1)
    made.key = EcKey(tmp_path, "cluster")
    made.keys = {"keys": [made.key.jwk()]}
    yield made
    made.stop()


@contextlib.contextmanager
def in_a_pod(folder, api, **fields):
    """The listener asks `PODS`, and then an authenticator for the tokens of devices."""
    (folder / "secret").write_bytes(SECRET)
    config = {"authentication": [PODS | fields, {"name": "devices", "type": "jwt", "secret_file": str(folder / "secret")}],
              "authorization.allow_without_rules": True, "cluster.kubernetes_account": str(api.account), "data_dir": str(folder / "data")}
    environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(api.server.server_port)}
    with SecureBroker(folder, {"main": "tcp://127.0.0.1:0?authentication=pods,devices"}, yaml.safe_dump(config),
                      environment=environment) as broker:
        broker.answer = lambda password: answer_to(("127.0.0.1", broker.port("main")), "anybody", password)
        yield broker


def test_only_listed_accounts_with_the_audience_get_in(tmp_path, api):
    with in_a_pod(tmp_path, api) as broker:
        wait_until(lambda: broker.answer(token_of(api.key, "shop/orders")) == 0, 10 + DEADLINE, "the keys are in use")
        assert broker.answer(token_of(api.key, "tools/any")) == 0
        for stranger in ("shop/other", "shop/orders2", "tools2/any", "default/orders"):
            assert broker.answer(token_of(api.key, stranger)) == NOT_AUTHORIZED, stranger
        # The refusals before the keys came may have used up that second's lines of the log.
        wait_until(lambda: broker.answer(token_of(api.key, "shop/other")) and "is not in `accounts`" in broker.running.log(), DEADLINE,
                   "the log says why")
        forger = EcKey(tmp_path, "forger")
        forger.kid = api.key.kid
        for bad in (token_of(api.key, "shop/orders", aud=["https://kubernetes.default.svc"]), token_of(api.key, "shop/orders", exp=1),
                    token_of(api.key, "shop/orders", exp=None), token_of(forger, "shop/orders")):
            assert broker.answer(bad) == BAD_PASSWORD
        assert broker.answer(hs_token()) == 0, "the next authenticator gets the tokens of devices"


def join(broker, api, account, **fields):
    wait_until(lambda: broker.answer(token_of(api.key, account)) == 0, 10 + DEADLINE, "the keys are in use")
    return broker.client("main").handshake(account, user="anybody", password=token_of(api.key, account), **fields)


def test_a_removed_account_is_disconnected_without_its_will(tmp_path, api):
    with in_a_pod(tmp_path, api) as broker:
        stays, goes = join(broker, api, "tools/any"), join(broker, api, "shop/orders", will=wire.will("gone"))
        stays.subscribe("#")
        broker.config.write_text(broker.config.read_text().replace("shop/orders", "shop/stock").replace("tools/*", "tools/any"))
        ctl(broker.running, "reload")
        goes.expect_closed(NOT_AUTHORIZED)
        gets_nothing(stays)


def test_a_tenant_named_system_locks_no_pod_out(tmp_path, api):
    with in_a_pod(tmp_path, api) as broker:
        pod = join(broker, api, "shop/orders")
        for verb in ("add", "disable", "delete"):
            ctl(broker.running, "tenants", verb, "system")
            assert broker.answer(token_of(api.key, "tools/any")) == 0, verb
            pod.barrier()


def test_the_keys_are_fetched_with_the_token_that_the_kubelet_has_renewed(tmp_path, api):
    api.token = "renewed"
    with in_a_pod(tmp_path, api) as broker:
        broker.wait_log("HTTP status 403")
        assert broker.answer(token_of(api.key, "shop/orders")) == UNAVAILABLE
        (api.account / "token").write_text("renewed")
        wait_until(lambda: broker.answer(token_of(api.key, "shop/orders")) == 0, 10 + DEADLINE, "the keys are in use")
        api.refusals[KEYS] = 503
        assert broker.answer(token_of(api.key, "tools/any")) == 0, "a login needs no API server"


def test_the_keys_can_come_from_the_issuer_which_gets_no_token(tmp_path, api):
    (tmp_path / "issuer").mkdir()
    issuer, key, credentials = Api(tmp_path / "issuer", 1), EcKey(tmp_path, "newer"), []
    issuer.answer = lambda path, authorization, body: credentials.append(authorization) or (200, {"keys": [key.jwk()]})
    url = f"https://127.0.0.1:{issuer.server.server_port}/id/1/keys"
    with contextlib.ExitStack() as stack:
        stack.callback(issuer.stop)
        broker = stack.enter_context(in_a_pod(tmp_path, api, jwks_url=url, ca_file=str(issuer.account / "ca.crt")))
        wait_until(lambda: broker.answer(token_of(key, "shop/orders")) == 0, 10 + DEADLINE, "the keys are in use")
        assert broker.answer(token_of(key, "shop/other")) == NOT_AUTHORIZED
        assert broker.answer(token_of(api.key, "shop/orders")) != 0
    assert set(credentials) == {None}


def test_a_pod_without_a_token_says_which_file_is_missing(tmp_path, api):
    (api.account / "token").unlink()
    with in_a_pod(tmp_path, api) as broker:
        broker.wait_log(str(api.account / "token"))
        assert broker.answer(token_of(api.key, "shop/orders")) == UNAVAILABLE


@pytest.mark.parametrize("change, code, complaint", [
    ({"audience": None}, 2, "audience and accounts are both needed"), ({"accounts": None}, 2, "audience and accounts are both needed"),
    ({"accounts": ["orders"]}, 2, "NAMESPACE/NAME"), ({"accounts": ["*/*"]}, 2, "NAMESPACE/NAME"),
    ({"jwks_file": "keys.json"}, 2, "the keys come from the API server or from jwks_url"),
    ({"type": "jwt", "jwks_url": "https://login.example/keys"}, 2, "accounts is for the type kubernetes"), ({}, 0, "outside a pod")])
def test_the_check_names_a_mistake(tmp_path, change, code, complaint):
    entry = {name: value for name, value in {**PODS, **change}.items() if value is not None}
    (tmp_path / "c.yaml").write_text(yaml.safe_dump({"authentication": [entry], "listeners": ["tcp://127.0.0.1:0?authentication=pods"]}))
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "--config", tmp_path / "c.yaml"], env={}, capture_output=True,
                          text=True, timeout=DEADLINE, check=False)
    assert done.returncode == code and complaint in done.stdout + done.stderr, done
