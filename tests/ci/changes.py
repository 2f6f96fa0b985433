#!/usr/bin/env python3
"""Prints the files that have changed since a lane of the full run last passed, committed or not, the latest change first.

Usage: tests/ci/changes.py LANE

Exits with 1 if git does not know the commit that .ci/last-full-run names, as in a shallow clone or a source archive.
"""

import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def git(*arguments: str) -> list[str] | None:
    """The names that git prints, which the arguments must separate with -z. None if it fails."""
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    return [name for name in done.stdout.split("\0") if name] if done.returncode == 0 else None


def last_passed(lane: str) -> str:
    """The lane's own commit if it has passed in a full run that is not finished, else that of the last whole run."""
    whole, *lines = (ROOT / ".ci/last-full-run").read_text(encoding="utf-8").splitlines()
    return next((line.split()[1] for line in lines if line.startswith(f"{lane} ")), whole)


def changed_files(lane: str) -> list[str] | None:
    """Paths below the root. Deleted files are left out."""
    base = last_passed(lane)
    changed = git("diff", "-z", "--name-only", "--diff-filter=d", base, "--")
    if changed is None:
        return None
    untracked = git("ls-files", "-z", "--others", "--exclude-standard") or []
    uncommitted = git("diff", "-z", "--name-only", "HEAD") or []
    committed = git("log", "-z", "--name-only", "--format=", f"{base}..HEAD") or []
    wanted = {*untracked, *changed}
    return [name for name in dict.fromkeys([*untracked, *uncommitted, *committed, *changed]) if name in wanted]


if __name__ == "__main__":
    names = changed_files(sys.argv[1])
    if names is None:
        sys.exit("changes.py: git does not know the commit in .ci/last-full-run")
    sys.stdout.writelines(f"{name}\n" for name in names)
