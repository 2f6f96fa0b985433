"""Fixtures of the cluster tests: a cluster with a load, for the whole file as long as nothing is wrong with it."""

import os
import pathlib
import random
import sys

import pytest

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parent
sys.path[:0] = [str(HERE), str(TESTS / "integration"), str(TESTS)]
sys.path.append(str(TESTS / "conformance"))
os.environ.setdefault("CONFORMANCE_DEADLINE", "60")

from mix import Life  # noqa: E402  (the paths above are needed first)
from network import why_not  # noqa: E402

SEED = int(os.environ.get("CLUSTER_SEED") or random.SystemRandom().randrange(1 << 32))
os.environ["CLUSTER_SEED"] = str(SEED)  # the names of tests follow from it, so all workers need the same


def pytest_configure(config):
    config.addinivalue_line("markers", "release: short enough for the gate; tests/run.sh --all runs the others, too")


def pytest_collection_modifyitems(items):
    why = why_not()
    for item in items:
        item.add_marker(pytest.mark.default_timers)  # how the nodes judge a fault is the subject
        if why:
            item.add_marker(pytest.mark.skip(reason=why))


class Lives:
    """The cluster of a file, and a new one after a violation."""

    def __init__(self, settings=None, can_hang=False):
        self.life, self.settings, self.can_hang = None, settings, can_hang

    def suffer(self, *chosen):
        """A round with these faults; there must be no violation."""
        if self.life is None:
            self.life = Life(SEED, settings=self.settings, can_hang=self.can_hang)
        life = self.life
        violations = life.violations or life.round(*chosen)
        if violations:
            self.life = None
            life.close()
        assert not violations, life.report()
        return life.world

    def close(self):
        if self.life is not None:
            self.life.close()


@pytest.fixture
def seed():
    """$CLUSTER_SEED, or a new one."""
    return SEED


@pytest.fixture(scope="module")
def lives():
    made = Lives({"cluster.keep_connections": True})  # as the chart; test_lasting.py has the default
    yield made
    made.close()
