#!/usr/bin/env python3
"""Lints the new files: all but those in tests/lint/older_files.list, committed or not.

clang-tidy reads C and C++, ruff Python, mypy Python outside tests/, shellcheck shell scripts, ESLint TypeScript and JavaScript.
Exits with 1 for a finding, for new code that no linter reads and for a linter that cannot run.
"""

import argparse
import json
import pathlib
import shutil
import sys
import time
from collections.abc import Callable

import clang_tidy
import tools
from files import HERE, ROOT, UNKNOWN, WORK, LintError, new_files

DASHBOARD = ROOT / "broker/admin/dashboard"
ESLINT_CONFIG = HERE / "eslint/config.mjs"

Paths = list[pathlib.Path]


def findings_of(program: tools.Word, *arguments: tools.Word) -> list[str]:
    done = tools.run(program, *arguments)
    return [(done.stdout + done.stderr).strip() or f"{program} failed with exit code {done.returncode}"] if done.returncode else []


def ruff(paths: Paths) -> list[str]:
    return findings_of(tools.ruff(), "check", "--config", ".ruff.toml", "--no-cache", "--quiet", "--output-format=concise", *paths)


def mypy(paths: Paths) -> list[str]:
    # One at a time: scripts in two folders may have the same module name.
    return [text for path in paths for text in findings_of("mypy", "--config-file", ".mypy.ini", path)]


def shellcheck(paths: Paths) -> list[str]:
    return findings_of("shellcheck", "--format=gcc", *paths)


def eslint(paths: Paths) -> list[str]:
    tools.output_of(ROOT / "tests/dashboard/api_types.sh")
    modules, page_modules = tools.node_modules(ESLINT_CONFIG.parent), tools.node_modules(DASHBOARD)
    types = {"preact/jsx-runtime": [f"{page_modules}/preact/jsx-runtime/src/index.d.ts"], "*": [f"{page_modules}/*"]}
    project = {"extends": f"{DASHBOARD}/tsconfig.json", "compilerOptions": {"paths": types}, "include": [f"{DASHBOARD}/src"]}
    with tools.locked(modules.parent):
        # Node.js looks for a file's imports beside that file.
        config = shutil.copy(ESLINT_CONFIG, modules.parent)
        (modules.parent / "tsconfig.json").write_text(json.dumps(project), encoding="utf-8")
        return findings_of("node", modules / "eslint/bin/eslint.js", "--config", config, "--max-warnings=0", *paths)


def refuse(paths: Paths) -> list[str]:
    return [f"{path}: no linter reads this file: use .cc, .h, .py, .sh, .ts or .mjs, or a #! line for sh or Python" for path in paths]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", nargs="*", metavar="PATH", type=pathlib.Path, help="only the new files among these files and folders")
    parser.add_argument("--build", metavar="FOLDER", type=pathlib.Path, help="a built CMake folder; default: configure build/lint/cmake")
    parser.add_argument("--all", action="store_true", help="also run the static analyzer and the other slow checks of clang-tidy")
    arguments = parser.parse_args()
    for path in arguments.paths:
        if not path.exists() or not path.resolve().is_relative_to(ROOT):
            parser.error(f"{path} is not a file or folder in {ROOT}")
    return arguments


def report(name: str, linter: Callable[[Paths], list[str]], paths: Paths) -> bool:
    """Runs one linter and prints what it found. True if that is nothing."""
    started = time.monotonic()
    try:
        findings = linter(paths)
    except LintError as error:
        findings = [str(error)]
    for text in findings:
        print(text.replace(f"{ROOT}/", ""))
    print(f"{name}: {'FAILED' if findings else 'ok'}, {len(paths)} files, {time.monotonic() - started:.1f} s", flush=True)
    return not findings


def main() -> int:
    arguments = parse_arguments()
    chosen = [path.resolve() for path in arguments.paths] or [ROOT]
    build = arguments.build.resolve() if arguments.build else None
    files = {path: language for path, language in new_files().items() if any(map(path.is_relative_to, chosen))}

    def written_in(language: str) -> Paths:
        return [path for path in files if files[path] == language]

    jobs: list[tuple[str, Callable[[Paths], list[str]], Paths]] = [
        ("files without a linter", refuse, written_in(UNKNOWN)),
        ("shellcheck", shellcheck, written_in("shell")),
        ("ruff", ruff, written_in("python")),
        ("mypy", mypy, [path for path in written_in("python") if not path.is_relative_to(ROOT / "tests")]),
        # Its own configuration is no reason to install ESLint.
        ("ESLint", eslint, [] if written_in("javascript") == [ESLINT_CONFIG] else written_in("javascript")),
        ("clang-tidy", lambda paths: clang_tidy.lint(paths, build, arguments.all), written_in("c++")),
    ]
    WORK.mkdir(parents=True, exist_ok=True)
    passed = [report(name, linter, paths) for name, linter, paths in jobs if paths]
    if not passed:
        print("no new code to lint")
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
