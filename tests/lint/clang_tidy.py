"""Runs clang-tidy on C and C++ files.

Most of its time goes into the libraries' headers, so the files of a folder are joined into one source. Headers are part of it whether
or not a source includes them.
"""

import collections
import concurrent.futures
import os
import pathlib
import re
import tempfile
import time
from collections.abc import Callable

import cache
import compile_commands
import tools
from compile_commands import Command
from files import ROOT, WORK, LintError

PROGRAM = "clang-tidy-14"
CONFIG = ROOT / ".clang-tidy"
# Files below the folders of one name are joined across targets. Elsewhere most targets are programs, each with its own main().
JOINED_FOLDERS = {"broker": "core", "cmd/skeinmqd": "core", "cmd/skeinmqctl": "core", "cluster": "adapters", "storage": "adapters",
                  "tests/unit": "tests", "tests/sim": "tests"}
# Only with --all. Besides the analyzer they take two fifths of the time, and the compilers warn of most of what they find.
SLOW_CHECKS = ("clang-analyzer-*", "bugprone-assert-side-effect", "bugprone-infinite-loop", "bugprone-multiple-statement-macro",
               "bugprone-reserved-identifier", "bugprone-sizeof-expression", "bugprone-stringview-nullptr",
               "bugprone-suspicious-semicolon", "bugprone-suspicious-string-compare", "bugprone-undelegated-constructor")
# The steps that the analyzer may take from one function. With its default of 225,000 the largest unit takes about an hour.
ANALYZER_BUDGET = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000")]
COMPILE_ERROR = "[clang-diagnostic-error]"
FINDING = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:warning|error): )", re.M)
INCLUDED = re.compile(r"^\.+ (.*)\n", re.M)  # what -H prints

Unit = dict[pathlib.Path, Command]  # files that are linted as one source


def split(unit: Unit, key: Callable[[pathlib.Path], str]) -> list[Unit]:
    parts: dict[str, Unit] = collections.defaultdict(dict)
    for path, command in unit.items():
        parts[key(path)][path] = command
    return list(parts.values())


def joined_name(path: pathlib.Path, command: Command) -> str:
    if path.suffix == ".c":
        return command.target
    return next((name for folder, name in JOINED_FOLDERS.items() if path.is_relative_to(ROOT / folder)), command.target)


def run(unit: Unit, options: list[str]) -> tuple[list[str], set[str]]:
    """The findings in the unit's own files and all compile errors; and the files that were read."""
    flags = dict.fromkeys(flag for command in unit.values() for flag in command.flags)
    suffix = ".c" if next(iter(unit)).suffix == ".c" else ".cc"
    # The static analyzer skips included sources unless the main file has this name.
    with tempfile.NamedTemporaryFile("w", dir=WORK, prefix="UnifiedSource-", suffix=suffix) as joined:
        joined.writelines(f'#include "{path}"\n' for path in sorted(unit, key=lambda path: path.suffix == ".h"))
        joined.flush()
        done = tools.run(PROGRAM, *options, joined.name, "--", *flags, "-w", "-H")
    findings = [text.rstrip() for text in FINDING.split(done.stdout) if text.strip()]
    if done.returncode < 0 or (done.returncode != 0 and not any(COMPILE_ERROR in text for text in findings)):
        raise LintError(f"{PROGRAM} failed with exit code {done.returncode}:\n{done.stdout}{INCLUDED.sub('', done.stderr)}")
    own = [text for text in findings if COMPILE_ERROR in text or pathlib.Path(text.partition(":")[0]).resolve() in unit]
    return own, {*INCLUDED.findall(done.stderr), *map(str, unit), str(CONFIG), __file__}


def lint_unit(unit: Unit, options: list[str], version: str, started: float) -> list[str]:
    key = cache.key_of(unit, options, version)
    findings = cache.load(key)
    if findings is None:
        findings, inputs = run(unit, options)
        if not any("file not found" in text for text in findings):  # no input would change when that file appears
            cache.store(key, findings, inputs, started)
    # Two targets may define one name differently.
    targets = split(unit, lambda path: unit[path].target)
    if len(targets) > 1 and any(COMPILE_ERROR in text for text in findings):
        return [text for target in targets for text in lint_unit(target, options, version, started)]
    return findings


def command_for(path: pathlib.Path, commands: Unit) -> Command | None:
    if path.suffix == ".c":  # tests compile these themselves
        return Command(str(path), ("-std=gnu17",))
    if path.suffix == ".h":
        return commands[max(commands, key=lambda source: len(os.path.commonprefix([str(source), str(path)])))]
    return commands.get(path)


def lint(paths: list[pathlib.Path], build: pathlib.Path | None, analyzer: bool) -> list[str]:
    version = tools.output_of(PROGRAM, "--version")
    commands = compile_commands.read(build or compile_commands.configure())
    started = time.time()
    known = {path: command for path in paths if (command := command_for(path, commands))}
    findings = [f"{path}: is in no target of {build or 'the build'}: add it to a CMakeLists.txt" for path in paths if path not in known]
    options = ["--quiet", f"--config-file={CONFIG}", "--header-filter=.*"]
    options += ANALYZER_BUDGET if analyzer else [f"--checks=-{',-'.join(SLOW_CHECKS)}"]
    units = sorted(split(known, lambda path: joined_name(path, known[path])), key=len, reverse=True)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for found in pool.map(lambda unit: lint_unit(unit, options, version, started), units):
            findings += found
    cache.trim()
    return findings
