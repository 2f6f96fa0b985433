"""The release that an upgrade starts from: what mixed_versions.sh names, or else this one."""

import os
import pathlib

import yaml
from chart import ROOT

OLDER_SOURCE = pathlib.Path(os.environ.get("OLDER_SOURCE") or ROOT)
OLDER_SKEINMQD = os.environ.get("OLDER_SKEINMQD" if "OLDER_SOURCE" in os.environ else "SKEINMQD")
OLDER_VERSION = yaml.safe_load((OLDER_SOURCE / "helm" / "skeinmq" / "Chart.yaml").read_text())["appVersion"]
# Releases before 0.2.0 cannot run at cluster version 5.
NEEDS_FULL_STOP = OLDER_VERSION == "0.1.0"
# 43dda70, which had only etcd.
IS_FIRST_RELEASE = "\ncoordinator:" not in (OLDER_SOURCE / "helm" / "skeinmq" / "values.yaml").read_text()
