"""The preloaded library of tests/support/hang.cc."""

import subprocess

import pytest
from support.broker import hang

pytestmark = [pytest.mark.asan, pytest.mark.tsan]


def test_it_loads_into_a_program_without_a_sanitizer(tmp_path):
    """A sanitizer's symbolizer inherits LD_PRELOAD. If it cannot start, reports name no function, and suppressions match none."""
    done = subprocess.run(["/bin/true"], env={**hang(tmp_path), "LD_BIND_NOW": "1"}, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
