"""The guards that the compiler and the linker put into skeinmqd (.cmake/toolchain.cmake), read from the program itself."""

import subprocess

import pytest

from support.broker import program

pytestmark = [pytest.mark.release, pytest.mark.as_released]


def readelf(*options):
    return subprocess.run(["readelf", "--wide", *options, program()], capture_output=True, text=True, check=True).stdout


def test_loaded_anywhere_and_no_table_of_functions_stays_writable():
    dynamic, segments = readelf("--dynamic"), readelf("--segments")
    assert "PIE" in dynamic and "BIND_NOW" in dynamic and "GNU_RELRO" in segments
    stack = next(line for line in segments.splitlines() if "GNU_STACK" in line)
    assert " RW " in stack


@pytest.mark.parametrize("symbol", ["__stack_chk_fail", "__vsnprintf_chk", "__glibcxx_assert_fail"])
def test_an_overrun_ends_the_process(symbol):
    """The stack's, a buffer's whose size the compiler knows, a container's."""
    assert symbol in readelf("--dyn-syms")
