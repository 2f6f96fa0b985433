"""The releases, and the cluster versions."""

import pathlib
import re

# The cluster version of a new installation of each release, the oldest first.
RELEASES = {"43dda70": 1, "8d1647b": 1, "25255be": 2, "e8d8298": 3, "1790aa85": 4, "5ea6ad70": 5}

_HEADER = pathlib.Path(__file__).resolve().parents[2] / "broker/base/cluster_version.h"
NEWEST = int(re.search(r"kNewestClusterVersion = (\d+);", _HEADER.read_text()).group(1))
OLDEST = int(re.search(r"kOldestClusterVersion = (\d+);", _HEADER.read_text()).group(1))  # at which today's program runs
