"""Reads from a CMake build folder, joined or not, how each C++ source is compiled."""

import dataclasses
import json
import pathlib
import re
import shlex

import tools
from files import ROOT, WORK, LintError

JOINED = re.compile(r'^#include "(/.*)"$', re.M)


@dataclasses.dataclass(frozen=True)
class Command:
    target: str
    flags: tuple[str, ...]  # only those that change what the source means: the others may be g++'s


def configure() -> pathlib.Path:
    """Brings a build folder of the linter's own up to date. It generates the headers and compiles nothing."""
    build = WORK / "cmake"
    with tools.locked(build):
        if not (build / "build.ninja").exists():
            tools.output_of("cmake", "--preset", "release", "-B", build)
        tools.output_of("ninja", "-C", build, "build.ninja")
        targets = tools.output_of("ninja", "-C", build, "-t", "targets", "all")
        tools.output_of("ninja", "-C", build, "build.ninja", *re.findall(r"^([^/].*\.h): CUSTOM_COMMAND$", targets, re.M))
    return build


def command_of(line: str) -> Command:
    words = shlex.split(line)
    flags = []
    for word, following in zip(words, [*words[1:], ""], strict=True):
        if word == "-isystem":
            flags.append(word + following)
        elif word.startswith(("-D", "-I", "-std=")) and "_FORTIFY_SOURCE" not in word:
            flags.append(word)
    return Command(words[words.index("-o") + 1].partition(".dir/")[0], tuple(flags))


def read(build: pathlib.Path) -> dict[pathlib.Path, Command]:
    """The command of each source of the tree that is in a target."""
    database = build / "compile_commands.json"
    if not database.is_file():
        raise LintError(f"{database} does not exist: build that folder first, or leave out --build")
    commands = {}
    for entry in json.loads(database.read_text(encoding="utf-8")):
        file = pathlib.Path(entry["file"])
        names = JOINED.findall(file.read_text(encoding="utf-8")) if file.parent.name == "Unity" else [file]
        sources = [pathlib.Path(name).resolve() for name in names]
        command = command_of(entry["command"])
        commands |= {source: command for source in sources if source.is_relative_to(ROOT) and not source.is_relative_to(build)}
    if not commands:
        raise LintError(f"{database} names no source of {ROOT}: give a build folder of this tree, or leave out --build")
    return commands
