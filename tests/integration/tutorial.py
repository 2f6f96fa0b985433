"""Follows docs/getting-started.md in one terminal, for its test and for its pictures."""

import os
import re
import time
from collections.abc import Callable

from fresh_clone import PATIENCE, ROOT, FreshClone
from support.terminal import Terminal

PAGE = ROOT / "docs/getting-started.md"
# These only read, and the page says that their answer takes a moment.
REPEATABLE = re.compile(r"(psql fleet -Atc 'SELECT .*'|skeinmqctl cluster status|skeinmqctl retained list .*)\n")
FAILED = "a command failed:"


def normal(line: str) -> str:
    """A line without the width of columns and the value of a message id."""
    return re.sub(r"\b[0-9a-f]{16}-\d+", "ID", " ".join(line.split()))


def is_shown(shown: list[str], printed: str) -> bool:
    """Whether exactly these lines were printed. The line `...` stands for any lines."""
    pattern = "".join(r"(.*\n)*" if line == "..." else re.escape(normal(line)) + "\n" for line in shown)
    return re.fullmatch(pattern, "".join(normal(line) + "\n" for line in printed.splitlines())) is not None


def paste(terminal: Terminal, commands: str) -> str:
    before = len(terminal.text)
    terminal.paste(f"trap 'echo {FAILED} $BASH_COMMAND' ERR\n{commands}", PATIENCE)
    return terminal.text[before:].rpartition(f"<{terminal.pasted}: ")[0].lstrip("\n")


def check(terminal: Terminal, commands: str, shown: list[str]) -> None:
    end = time.monotonic() + PATIENCE
    printed = paste(terminal, commands)
    while REPEATABLE.fullmatch(commands) and not is_shown(shown, printed) and time.monotonic() < end:
        printed = paste(terminal, commands)
    assert not re.search(r"(?im)^(skeinmqctl: )?(warning|note)\b", printed), f"{commands}warns:\n{printed}"
    assert FAILED not in printed and is_shown(shown or ["..."], printed), f"{commands}printed:\n{printed}but the page shows: {shown}"


def follow(clone: FreshClone, at_picture: Callable[[str], None] = lambda _: None, before: str = "Next") -> Terminal:
    """Pastes each block and checks its output, up to the heading `before`. Calls `at_picture` with the name of each picture on the way."""
    # The port also names PostgreSQL's Unix socket, whose folder all networks share.
    terminal = clone.terminal(PGPORT=str(20_000 + os.getpid() % 10_000))
    page = PAGE.read_text()
    parts = re.split(r"^```sh\n(.*?)^```$", page[:page.index(f"\n## {before}\n")], flags=re.M | re.S)[1:]
    for commands, text in zip(parts[::2], parts[1::2], strict=True):
        check(terminal, commands, re.findall(r"^ {4}(.*)$", text, re.M))
        for name in re.findall(r"\(images/(.*)\.png\)", text):
            at_picture(name)
    return terminal
