"""Puts the folders of the other suites on the path."""

import os
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
for folder in (HERE, HERE.parent, *(HERE.parent / name for name in ("compat", "cluster", "integration", "conformance"))):
    sys.path.insert(0, str(folder))

os.environ.setdefault("CONFORMANCE_DEADLINE", "60")


def pytest_configure(config):
    config.addinivalue_line("markers", "servers: needs what tests/helm/setup.sh --servers fetches")
    config.addinivalue_line("markers", "nightly: left out before a merge; tests/run.sh --all runs it")
