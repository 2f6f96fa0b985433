"""The release that an upgrade starts from: what mixed_versions.sh names, or else this one."""

import os
import pathlib

from chart import ROOT

OLDER_SOURCE = pathlib.Path(os.environ.get("OLDER_SOURCE") or ROOT)
OLDER_SKEINMQD = os.environ.get("OLDER_SKEINMQD" if "OLDER_SOURCE" in os.environ else "SKEINMQD")
# 43dda70, which had only etcd.
NEEDS_FULL_STOP = "\ncoordinator:" not in (OLDER_SOURCE / "helm" / "skeinmq" / "values.yaml").read_text()
