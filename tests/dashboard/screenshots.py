"""Runs the tutorial, the demo and a healthy fleet, and saves their pictures in the folder that is its argument. screenshots.sh runs it."""

import functools
import sys

import tutorial
from fresh_clone import PATIENCE, ROOT, FreshClone


def take_picture(clone: FreshClone, name: str) -> None:
    clone.machine.run("node", ROOT / "tests/dashboard/screenshots.mjs", sys.argv[1], name)


def take_overview() -> None:
    """Not of the demo, which has faulty devices on purpose."""
    with FreshClone() as clone:
        clone.start("deploy/quickstart.sh --nodes 3", "Built skeinmqctl")
        terminal = clone.terminal()
        for port in (9883, 9884, 9885):
            terminal.paste(f"$BUILT/skeinmqctl/skeinmqctl cluster wait --server http://127.0.0.1:{port}\n", PATIENCE)
        terminal.begin("$BUILT/skeinmq-bench/skeinmq-bench devices --devices 1000 --port 1883,1884,1885 --seconds 600\n")
        take_picture(clone, "dashboard")


def main() -> None:
    with FreshClone() as clone:
        tutorial.follow(clone, functools.partial(take_picture, clone))
    with FreshClone() as clone:
        clone.start("deploy/quickstart.sh --demo --nodes 3", "The demo is running")
        take_picture(clone, "demo-device")
    take_overview()


if __name__ == "__main__":
    main()
