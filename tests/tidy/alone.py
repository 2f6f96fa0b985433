"""Compiles each source by itself, without making anything of it.

    python3 tests/tidy/alone.py BUILD-FOLDER [--all]

Joined builds compile many sources at once, so that one may live on what another has included; an ordinary build would then
fail. The folder is a joined build's: its compile_commands.json says how. All of them take twenty minutes on two cores, so only
the 12 are compiled that were changed last; --all takes all. Prints what the compiler says of each source that does not stand
alone, and exits with 1 when there is one.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
MOST = 12
JOINED = re.compile(r'^#include "(/.*)"$', re.M)


def arguments_of(entry):
    """The compiler and its flags, without ccache, precompiled headers and the source."""
    words = shlex.split(entry["command"])
    first = next(i for i, word in enumerate(words) if re.search(r"\+\+(-\d+)?$", word))
    words = words[first : words.index("-o")]
    return [word for word in words if not word.startswith(("-O", "-g", "-fsanitize", "-include")) and "cmake_pch" not in word]


def sources_of(entry):
    file = pathlib.Path(entry["file"])
    found = JOINED.findall(file.read_text(encoding="utf-8")) if "/Unity/" in entry["file"] else [file]
    paths = [pathlib.Path(path) for path in found]
    return [path for path in paths if path.is_relative_to(ROOT) and not path.is_relative_to(ROOT / "build")]


def newest_first():
    """The sources in the order in which commits have touched them."""
    command = ["git", "log", "-50", "--name-only", "--format=", "--", "*.cc"]
    run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True)
    return dict.fromkeys(ROOT / name for name in run.stdout.split())


def check(job):
    source, arguments, folder = job
    command = [*arguments, "-fsyntax-only", "-w", str(source)]
    run = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    return None if run.returncode == 0 else f"{source.relative_to(ROOT)} does not compile by itself:\n{run.stderr}"


def main(build, *options):
    entries = json.loads((pathlib.Path(build) / "compile_commands.json").read_text(encoding="utf-8"))
    jobs = {source: (source, arguments_of(entry), entry["directory"]) for entry in entries for source in sources_of(entry)}
    if "--all" not in options:
        jobs = {source: jobs[source] for source in [source for source in newest_first() if source in jobs][:MOST]}
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        wrong = [text for text in pool.map(check, jobs.values()) if text]
    print(*wrong, f"{len(jobs)} sources, {len(wrong)} do not compile by themselves", sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
