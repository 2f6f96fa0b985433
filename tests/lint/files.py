"""Finds the new files of a tree, and the language of each.

A file is new unless older_files.list names it. Git is not asked, so the answer is the same for a file that is not committed yet, in a
shallow clone and in a source archive.
"""

import os
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
HERE = ROOT / "tests/lint"
WORK = ROOT / "build/lint"

UNKNOWN = "unknown"  # code that no linter here reads
SUFFIXES = {
    "c++": ".cc .h .c",
    "python": ".py .pyi",
    "shell": ".sh .bash",
    "javascript": ".ts .tsx .mts .cts .js .jsx .mjs .cjs",
    UNKNOWN: ".cpp .cxx .c++ .hpp .hxx .hh .inc .inl .ipp .tcc .zsh .go .rs .java .pl .rb .lua",
}
LANGUAGES = {suffix: language for language, suffixes in SUFFIXES.items() for suffix in suffixes.split()}
INTERPRETERS = {"python": rb"\bpython[\d.]*\b", "shell": rb"\b(ba|da|k)?sh\b"}

SKIPPED_PATHS = (ROOT / "build", ROOT / "tests/fuzz/corpus")
GENERATED_FILES = {ROOT / "broker/admin/dashboard/src/lib/api_types.ts"}
SKIPPED_NAMES = {".git", ".cache", "node_modules", "__pycache__"}
MARKS_OF_GENERATED_FOLDERS = ("CMakeCache.txt", "pyvenv.cfg")


class LintError(Exception):
    """A linter cannot run. The text names the cause and the remedy."""


def language_of(path: pathlib.Path) -> str | None:
    """By suffix, else by the #! line. None for what is not code."""
    if path.suffix in LANGUAGES:
        return LANGUAGES[path.suffix]
    with path.open("rb") as file:
        first = file.readline(200)
    if first.startswith(b"#!"):
        return next((language for language, pattern in INTERPRETERS.items() if re.search(pattern, first)), UNKNOWN)
    if first.startswith(b"# shellcheck shell="):
        return "shell"
    return UNKNOWN if not path.suffix and os.access(path, os.X_OK) else None


def is_skipped(folder: pathlib.Path) -> bool:
    generated = any((folder / mark).exists() for mark in MARKS_OF_GENERATED_FOLDERS)
    return generated or folder.name in SKIPPED_NAMES or folder in SKIPPED_PATHS


def new_files() -> dict[pathlib.Path, str]:
    """The absolute path of each new file with code, and its language."""
    older = {ROOT / line for line in (HERE / "older_files.list").read_text(encoding="utf-8").splitlines()}
    paths: list[pathlib.Path] = []
    for folder, subfolders, names in os.walk(ROOT):
        subfolders[:] = [name for name in subfolders if not is_skipped(pathlib.Path(folder, name))]
        paths += [pathlib.Path(folder, name) for name in names]
    new = sorted(path for path in set(paths) - older - GENERATED_FILES if path.is_file() and not path.is_symlink())
    return {path: language for path in new if (language := language_of(path))}
