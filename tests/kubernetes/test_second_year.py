"""The manual's procedures for a release that has run for a while: another authority, another StorageClass, another namespace."""

import pathlib
import re
import shlex

import pytest
from api import ROOT, Api, needs_machine, until
from release import NAME, Release


def follow(release: Release, text: str) -> None:
    """Runs the kubectl commands of a message or a page."""
    commands = re.findall(r"^ *kubectl (.*?)(?: &&)?$", text, re.M)
    assert commands, text
    for command in commands:
        release.kubectl(*shlex.split(command))


def add_volume(api: Api, name: str, storage_class: str, folder: pathlib.Path) -> None:
    folder.mkdir(exist_ok=True)
    anywhere = {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}
    api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
        "storageClassName": storage_class, "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(folder)},
        "nodeAffinity": anywhere}})


def test_the_authority_is_replaced_and_etcd_restarts_by_the_printed_command(release: Release) -> None:
    release.start("coordinator=etcd")
    before = release.secret("node-tls", "ca.crt")
    release.kubectl("delete", "secret", f"{NAME}-ca")
    notes = release.upgrade()
    assert release.secret("node-tls", "ca.crt") != before and "do not use `helm rollback`" in notes
    follow(release, re.search(r"WARNING: etcd.*?component=etcd", notes, re.S)[0])
    release.kubectl("rollout", "status", f"statefulset/{NAME}-etcd")
    release.delete(1, force=True)  # its successor has only the new authority, and needs etcd and both other nodes
    release.finish()


@needs_machine
def test_the_volumes_move_to_another_class_by_the_manual(release: Release) -> None:
    storage_class = release.namespace
    for number in range(3):
        add_volume(release.api, f"{storage_class}-{number}", storage_class, release.folder / f"volume-{number}")
    release.start()
    assert "would start empty" in release.upgrade("fullnameOverride=broker", fails=True)
    follow(release, release.upgrade(f"persistence.storageClass={storage_class}", fails=True))
    assert "do not use `helm rollback`" in release.upgrade(f"persistence.storageClass={storage_class}")
    steps = re.search(r"### Another StorageClass.*?```sh\n(.*?)```", (ROOT / "docs/kubernetes.md").read_text(), re.S)[1]
    for number in range(3):
        follow(release, steps.replace(f"{NAME}-0", f"{NAME}-{number}"))
    assert release.kubectl("get", "pvc", "-o", "jsonpath={.items[*].spec.storageClassName}").split() == [storage_class] * 3
    release.finish()


@needs_machine
def test_a_backup_after_one_that_hung_is_restored_into_a_new_namespace(release: Release, request: pytest.FixtureRequest) -> None:
    (release.folder / "second").mkdir()
    second = Release(release.api, release.folder / "second", request.node)
    request.addfinalizer(second.close)
    for each in (release, second):
        add_volume(each.api, each.namespace, each.namespace, release.folder / "backups")
        each.api.call("POST", f"{each.core}/persistentvolumeclaims", {"metadata": {"name": "backups"}, "spec": {
            "storageClassName": each.namespace, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})

    def jobs(condition: str) -> list[str]:
        found = release.api.call("GET", f"/apis/batch/v1/namespaces/{release.namespace}/jobs")["items"]
        return [job["metadata"]["name"] for job in found if any(condition in each.values() for each in job["status"].get("conditions", []))]
    release.start("backup.claim=misspelt,backup.schedule=* * * * *,backup.deadlineSeconds=5,backup.resources.requests.cpu=10m")
    release.load.publishing = False
    until(lambda: jobs("DeadlineExceeded"), "a job without its volume is ended")
    release.upgrade("backup.claim=backups,backup.deadlineSeconds=600")
    job = until(lambda: jobs("Complete"), "a later backup succeeds")[0]
    succeeded = ("-l", f"job-name={job}", "--field-selector=status.phase=Succeeded", "-o", "name")
    name = release.kubectl("logs", *release.kubectl("get", "pods", *succeeded).split()).split()[-1].rsplit("/", 1)[-1]
    release.uninstall()

    second.install(f"backup.claim=backups,backup.restore={name},auth.password={release.load.password}")
    release.load.address = second.address()
    assert release.load.queued_lost() == 0
