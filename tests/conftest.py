"""What all suites share: patient timers, bounds on clusters and on the files that tests leave, and the selection of tests."""

import argparse
import collections
import os
import shutil
import time

import pytest
from support.broker import PATIENT_TIMERS, Broker, sanitized
from support.cluster_slots import ClusterSlots

FOLDER_TO_REMOVE = pytest.StashKey()


def part_and_parts(text):
    part, parts = map(int, text.split("/"))
    if not 1 <= part <= parts:
        raise argparse.ArgumentTypeError(f"got {text}; allowed: K/N with K from 1 to N")
    return part, parts


def pytest_addoption(parser):
    parser.addoption("--sample", type=int, default=1, metavar="N", help="run the first selected test of each file, and every Nth after it")
    parser.addoption("--part", type=part_and_parts, default=(1, 1), metavar="K/N", help="run every Nth selected file, from the Kth on")
    parser.addoption("--split-files", action="store_true", help="--part counts tests; none may depend on an earlier test of its file")
    parser.addoption("--deadline", type=float, default=float("inf"), metavar="T", help="start no test after time.monotonic() is T")


def pytest_configure(config):
    config.addinivalue_line("markers", "default_timers: shedding, eviction or a default is the subject, so the timers are not made patient")
    config.addinivalue_line("markers", "only_if(condition): otherwise the test has no subject and is left out; a skip counts as a failure")


@pytest.hookimpl(trylast=True)  # after `-m` and `-k`
def pytest_collection_modifyitems(config, items):
    by_file = collections.defaultdict(list)
    for item in items:
        if all(mark.args[0] for mark in item.iter_markers("only_if")):
            by_file[item.path].append(item)
    part, parts = config.getoption("part")
    groups = [by_file[file][::config.getoption("sample")] for file in sorted(by_file)]
    if config.getoption("split_files"):
        groups = [[item] for group in groups for item in group]
    kept = {item for group in groups[part - 1::parts] for item in group}
    config.hook.pytest_deselected(items=[item for item in items if item not in kept])
    items[:] = [item for item in items if item in kept]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item):
    if time.monotonic() >= item.config.getoption("deadline"):
        pytest.exit("the budget is spent", returncode=1 if item.session.testsfailed else 0)


@pytest.hookimpl(tryfirst=True)  # before the fixtures start brokers
def pytest_runtest_setup(item):
    os.environ.update(PATIENT_TIMERS)
    if item.get_closest_marker("default_timers"):
        for name in PATIENT_TIMERS:
            del os.environ[name]


@pytest.fixture(scope="session", autouse=True)
def cluster_slots(tmp_path_factory):
    """A core bears two clusters, which mostly wait, or one under AddressSanitizer. One under ThreadSanitizer needs two cores."""
    if "SKEINMQD" in os.environ:
        cores = len(os.sched_getaffinity(0))
        count = max(1, cores // 2) if sanitized(b"tsan") else cores * (1 if sanitized() else 2)
        Broker.cluster_slots = ClusterSlots(tmp_path_factory.getbasetemp().parent, count)


def pytest_runtest_logfinish():
    if Broker.cluster_slots and not any(each.in_cluster and each.running() for each in Broker.instances):
        Broker.cluster_slots.release()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Only a failed test keeps its tmp_path. Each node preallocates its log, so the folders of a whole run would fill a disk."""
    report = (yield).get_result()
    if report.when == "call" and report.passed:
        item.stash[FOLDER_TO_REMOVE] = item.funcargs.get("tmp_path")
    elif report.when == "teardown" and report.passed and (folder := item.stash.get(FOLDER_TO_REMOVE, None)):
        shutil.rmtree(folder, ignore_errors=True)
