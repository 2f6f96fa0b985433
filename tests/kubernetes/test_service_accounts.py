"""A back end logs in with its projected token, as docs/kubernetes.md says."""

import json
import re

import pytest
import yaml
from api import ROOT, until
from release import NAME, Release

SECTION = (ROOT / "docs/kubernetes.md").read_text().split("## Service accounts")[1].split("\n## ")[0]
VALUES = yaml.safe_load(re.search(r"```yaml\n(.*?)```", SECTION, re.S)[1])
VOLUME = yaml.safe_load(re.search(r"this volume:\n\n(.*?)\n\n", SECTION, re.S)[1])


def publish_as(release: Release, account: str, image: str, topic: str) -> str:
    """Returns what mosquitto_pub prints in a new pod of that account."""
    name = f"{account}-{topic.replace('/', '-')}"
    command = f'mosquitto_pub -h {NAME}-mqtt -V 5 -q 1 -u any -P "$(cat /mqtt/token)" -t {topic} -m x -d 2>&1'
    release.api.call("POST", f"{release.core}/pods", {"metadata": {"name": name}, "spec": {
        "serviceAccountName": account, "restartPolicy": "Never", "volumes": [VOLUME], "containers": [
            {"name": "publish", "image": image, "imagePullPolicy": "IfNotPresent", "command": ["/bin/sh", "-c", command],
             "volumeMounts": [{"name": "mqtt", "mountPath": "/mqtt"}]}]}})
    until(lambda: release.api.call("GET", f"{release.core}/pods/{name}")["status"]["phase"] in ("Succeeded", "Failed"), "the pod has ended")
    return str(release.kubectl("logs", name))


@pytest.mark.parametrize("values", ["replicaCount=2", "replicaCount=1,cluster.enabled=false,auth.enabled=false"], ids=["cluster", "alone"])
def test_a_pod_logs_in_as_its_service_account(release: Release, values: str) -> None:
    release.values.update(json.loads(json.dumps(VALUES).replace("shop", release.namespace)))
    (release.folder / "values.yaml").write_text(json.dumps(release.values))
    for account in ("orders", "stranger"):
        release.kubectl("create", "serviceaccount", account)
    release.helm("install", "mq", ROOT / "helm/skeinmq", *release.with_values(values), "--wait")
    tests_image = yaml.safe_load((ROOT / "helm/skeinmq/values.yaml").read_text())["tests"]["image"]
    image = "{registry}/{repository}:{tag}".format(**tests_image)
    assert re.search(r"received PUBACK \(Mid: 1, RC:(0|16)\)", publish_as(release, "orders", image, "orders/1"))
    assert "RC:135" in publish_as(release, "orders", image, "other")
    assert "received CONNACK (135)" in publish_as(release, "stranger", image, "orders/1")
