"""The value `patches`."""

import copy
import json
import shutil

import pytest
from chart import CHART, CI, helm, render, with_both
from release import BROKER


def patches(*entries):
    return f"--set-json=patches={json.dumps(entries)}"


@pytest.mark.parametrize("values", [path for path in CI if path.parent.name == "ci"], ids=lambda path: path.stem)
def test_every_object_can_be_patched_and_keeps_the_rest(values):
    before = render("-f", str(values))
    marks = [{"kind": kind, "name": name, "merge": {"marks": {name: kind}}} for kind, name in before]
    after = render("-f", str(values), patches(*marks))
    assert after.keys() == before.keys()
    for (kind, name), patched in after.items():
        assert patched.pop("marks") == {name: kind}
        if kind != "Secret":  # their data is random, and metadata can have the digest of the values
            assert {**patched, "metadata": None} == {**before[kind, name], "metadata": None}


@with_both
def test_maps_and_named_entries_are_merged_and_null_removes(tmp_path, program):
    mount, variable = {"name": "tmp", "mountPath": "/var/tmp"}, {"name": "TZ", "value": "0123"}
    container = {"name": "skeinmq", "args": ["--help"], "livenessProbe": None, "volumeMounts": [mount], "env": [variable],
                 "ports": [{"name": "mqtt", "hostPort": 1883}], "securityContext": {"readOnlyRootFilesystem": False}}
    pod = {"containers": [container], "topologySpreadConstraints": [], "terminationGracePeriodSeconds": 10000000}
    (values := tmp_path / "values.yaml").write_text(json.dumps({"patches": [
        {"kind": "StatefulSet", "merge": {"spec": {"minReadySeconds": 0, "template": {"spec": pod}}}}]}))

    wanted = {**copy.deepcopy(render()["StatefulSet", BROKER]["spec"]), "minReadySeconds": 0}
    wanted["template"]["spec"].update(topologySpreadConstraints=[], terminationGracePeriodSeconds=10000000)
    (broker,) = wanted["template"]["spec"]["containers"]
    broker.update(args=["--help"], volumeMounts=[*broker["volumeMounts"], mount], env=[*broker["env"], variable])
    broker["ports"][0]["hostPort"] = 1883
    broker["securityContext"]["readOnlyRootFilesystem"] = False
    del broker["livenessProbe"]
    assert render("-f", str(values), program=program)["StatefulSet", BROKER]["spec"] == wanted


@with_both
def test_the_notes_name_a_patch_that_matches_nothing(tmp_path, program):
    shutil.copytree(CHART, chart := tmp_path / "skeinmq")
    # Helm renders this name right after the notes.
    (chart / "templates/NOTES.json").write_text('notes: {{ include (print .Template.BasePath "/NOTES.txt") . | toJson }}')
    entries = [{"kind": "Service", "name": "typo", "merge": {}}, {"kind": "CronJob", "merge": {}},
               {"kind": "Pod", "name": f"{BROKER}-test", "merge": {}}]
    notes = helm(program, "template", "mq", chart, "-s", "templates/NOTES.json", patches(*entries),
                 "--set=backup.schedule=@daily,backup.claim=backups")
    assert notes.count("WARNING") == 1 and "patches[0] matches no Service typo" in notes
