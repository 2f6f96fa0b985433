"""Runs the tutorial and the demo, and saves their pictures in the folder that is its argument. screenshots.sh runs it."""

import functools
import sys

import tutorial
from fresh_clone import ROOT, FreshClone


def take_picture(clone: FreshClone, name: str) -> None:
    clone.machine.run("node", ROOT / "tests/dashboard/screenshots.mjs", sys.argv[1], name)


def main() -> None:
    with FreshClone() as clone:
        tutorial.follow(clone, functools.partial(take_picture, clone))
    with FreshClone() as clone:
        clone.start("deploy/quickstart.sh --demo --nodes 3", "The demo is running")
        take_picture(clone, "dashboard")
        take_picture(clone, "demo-device")


if __name__ == "__main__":
    main()
