#!/usr/bin/python3
"""Writes the look-up pages of docs/reference from the programs, their source and the chart.

    tests/manual/generate.py BUILD-FOLDER

The build folder needs skeinmqd and skeinmqctl. tests/integration/test_reference.py fails while a page is stale.
"""

import pathlib
import sys
from collections.abc import Callable

import program_pages
import source_pages
from page_parts import FOLDER, ROOT


def generators(skeinmqd: pathlib.Path, skeinmqctl: pathlib.Path) -> dict[str, Callable[[], str]]:
    return {
        "configuration.md": lambda: program_pages.keys(skeinmqd),
        "command-line.md": lambda: program_pages.commands(skeinmqctl),
        "api.md": lambda: program_pages.api(skeinmqd),
        "metrics.md": lambda: program_pages.metrics(skeinmqd),
        "log-events.md": source_pages.log_events,
        "reason-codes.md": source_pages.reason_codes,
        "alerts.md": source_pages.alerts,
        "values.md": source_pages.values,
    }


def main(arguments: list[str]) -> int:
    programs = [pathlib.Path(*arguments[:1], "cmd", name, name).resolve() for name in ("skeinmqd", "skeinmqctl")]
    if len(arguments) != 1 or not all(program.is_file() for program in programs):
        print(__doc__, file=sys.stderr)
        return 2
    for name, generate in generators(*programs).items():
        (ROOT / FOLDER / name).write_text(generate(), encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
