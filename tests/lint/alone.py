#!/usr/bin/env python3
"""Checks that each C++ source and header compiles by itself, as the preset `dev` and editors need.

In a joined build a file can live on what its neighbour includes. Compiling each file anew takes hours, so similar files share one
precompiled header. It has only what each of them includes anyway, and therefore hides no missing include.
"""

import argparse
import collections
import concurrent.futures
import functools
import os
import pathlib
import re
import sys
import tempfile

import compile_commands
import tools
from files import ROOT, LintError

COMPILER = "clang++-14"
INCLUDE = re.compile(r'^#include ["<](.+?)[">]', re.M)
FEWEST_SHARING = 8  # files for which a precompiled header pays


@functools.cache
def included_by(path: pathlib.Path) -> tuple[str, ...]:
    """In the compiler's order. The tree's headers are followed, those of libraries are not."""
    names = INCLUDE.findall(path.read_text(encoding="utf-8")) if path.is_file() else []
    return tuple(dict.fromkeys(each for name in names for each in (name, *included_by(ROOT / name))))


def groups_of(paths: list[pathlib.Path]) -> list[list[pathlib.Path]]:
    """A file goes with the largest of its headers that enough others include. The last group has the rest."""
    users = collections.defaultdict(set)
    for path in paths:
        for name in included_by(path):
            users[name].add(path)
    groups, rest = [], set(paths)
    for name in sorted(users, key=lambda name: (-len(included_by(ROOT / name)), len(users[name]))):
        if len(group := users[name] & rest) >= FEWEST_SHARING:
            groups.append(sorted(group))
            rest -= group
    return [*groups, sorted(rest)] if rest else groups


def errors_of(*arguments: tools.Word) -> str:
    done = tools.run(COMPILER, "-x", "c++-header", "-Wno-everything", "-Werror=undefined-inline", *arguments)
    return (done.stderr or f"{COMPILER} failed with exit code {done.returncode}") if done.returncode else ""


def check(group: list[pathlib.Path], flags: list[str]) -> list[str]:
    common = [name for name in included_by(group[0]) if all(name in included_by(path) for path in group)]
    with tempfile.TemporaryDirectory() as folder:
        header, precompiled = pathlib.Path(folder, "common.h"), pathlib.Path(folder, "common.pch")
        header.write_text("".join(f'#include "{name}"\n' for name in common), encoding="utf-8")
        errors_of(*flags, "-fpch-instantiate-templates", header, "-o", precompiled)  # without it, all files are suspects
        suspects = [path for path in group if errors_of(*flags, "-fsyntax-only", "-include-pch", precompiled, path)]
    return [f"{path} does not compile by itself:\n{text}" for path in suspects if (text := errors_of(*flags, "-fsyntax-only", path))]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="*", metavar="PATH", type=pathlib.Path, default=[ROOT], help="only these files and folders")
    parser.add_argument("--build", metavar="FOLDER", type=pathlib.Path, help="a built CMake folder; default: configure build/lint/cmake")
    arguments = parser.parse_args()
    commands = compile_commands.read(arguments.build.resolve() if arguments.build else compile_commands.configure())
    flags = list(dict.fromkeys(flag for command in commands.values() for flag in command.flags))
    headers = {ROOT / name for source in commands for name in included_by(source) if name.endswith(".h")}
    chosen = [path.resolve() for path in arguments.paths]
    paths = sorted(path for path in {*commands, *headers} if path.is_file() and any(map(path.is_relative_to, chosen)))
    if not paths:
        parser.error("no source or header of the build is among the paths")
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for findings in pool.map(lambda group: check(group, flags), groups_of(paths)):
            failed += len(findings)
            print("".join(findings).replace(f"{ROOT}/", ""), end="", flush=True)
    print(f"{len(paths)} files, of which {failed} do not compile by themselves")
    return 1 if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except LintError as error:
        sys.exit(str(error))
