"""tests/bench/capacity.py, which docs/sizing.md gives to users."""

import pathlib
import subprocess
import sys

import pytest

pytestmark = pytest.mark.release

SCRIPT = pathlib.Path(__file__).resolve().parents[1] / "bench/capacity.py"


@pytest.mark.parametrize(("typed", "said"), [
    ("--devices 1000000 --nodes 6 --gib 16", "The fleet fits"),
    ("--devices 5000000 --nodes 3 --gib 2", "does not fit: it exceeds limits.max_client_memory"),
    ("--connection offline --filters 20 --nodes 3 --gib 128", " 5,000,000 devices: limits.max_subscriptions"),
    ("--nodes 512", " 2,560,000,000 devices: limits.max_sessions"),
    ("--nodes 513", "at most 512")])
def test_it_names_the_limits(typed, said):
    done = subprocess.run([sys.executable, SCRIPT, *typed.split()], capture_output=True, text=True, check=False)
    assert said in done.stdout + done.stderr
