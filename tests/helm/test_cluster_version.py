"""The chart's value cluster.version."""

import copy
import json

import pytest
import yaml
from chart import CHART, config_of, helm, render
from fake_api import FakeApi
from release import BROKER
from rendered_config import check

SCHEMA = json.loads((CHART / "values.schema.json").read_text())
NEWEST = SCHEMA["properties"]["cluster"]["properties"]["version"]["maximum"]
SINGLE = ("-f", str(CHART / "ci" / "single-values.yaml"))
ADVERTISE = {"SKEINMQ_NODE_ID": f"{BROKER}-0", "SKEINMQ_CLUSTER_ADVERTISE": f"{BROKER}-0.{BROKER}-peers:7883"}


def cluster_of(documents):
    return yaml.safe_load(config_of(documents)).get("cluster", {})


@pytest.mark.parametrize("arguments", [(), ("--set", "cluster.version=null"), SINGLE], ids=["default", "reused values", "single"])
def test_unset_it_is_left_out(arguments):
    assert "version" not in cluster_of(render(*arguments))


@pytest.mark.parametrize("arguments, environment", [((), ADVERTISE), (SINGLE, {})], ids=["cluster", "single"])
def test_set_it_is_the_only_change_and_the_broker_takes_it(tmp_path, arguments, environment):
    documents = render(*arguments, "--set", f"cluster.version={NEWEST}")
    assert cluster_of(documents) == {**cluster_of(render(*arguments)), "version": NEWEST}
    done = check(tmp_path, documents, BROKER, environment)
    assert done.returncode == 0, done.stderr


def test_the_schema_ends_where_the_broker_does(tmp_path):
    assert "version" in helm("helm4", "template", "mq", CHART, "--set", f"cluster.version={NEWEST + 1}", code=1)
    done = check(tmp_path, render("--set", f"config.cluster.version={NEWEST + 1}"), BROKER, ADVERTISE)
    assert done.returncode == 2 and "cluster.version" in done.stderr


def test_a_single_node_that_has_it_is_not_taken_for_a_cluster_with_another_coordinator():
    values = (*SINGLE, "--set", f"cluster.version={NEWEST}")
    api = FakeApi(copy.deepcopy(list(render(*values).values())))
    try:
        assert f"version: {NEWEST}" in helm("helm4", "template", "mq", CHART, "--namespace", "iot", "--dry-run=server", "--is-upgrade",
                                            "--disable-openapi-validation", "--kube-apiserver", api.url, *values)
    finally:
        api.stop()


@pytest.mark.parametrize("arguments, environment", [((), ADVERTISE), (SINGLE, {})], ids=["cluster", "single"])
def test_a_loss_of_sessions_is_accepted_through_config(tmp_path, arguments, environment):
    documents = render(*arguments, "--set", "config.cluster.lose_sessions=true")
    assert cluster_of(documents) == {**cluster_of(render(*arguments)), "lose_sessions": True}
    done = check(tmp_path, documents, BROKER, environment)
    assert done.returncode == 0, done.stderr
