"""Remembers a linter's findings for as long as every file that it read is unchanged. All clones of a user share the entries."""

import functools
import hashlib
import json
import os
import pathlib
import tempfile

from files import ROOT

FOLDER = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "skeinmq" / "lint"
ANY_ROOT = "<root>"  # stands for the clone's path in keys and entries
MAX_ENTRIES = 200  # the least recently used are deleted


@functools.cache
def digest_of_file(name: str) -> str | None:
    path = pathlib.Path(name)
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else None


def key_of(*parts: object) -> str:
    return hashlib.sha256(repr(parts).replace(str(ROOT), ANY_ROOT).encode()).hexdigest()[:32]


def load(key: str) -> list[str] | None:
    try:
        entry = json.loads((FOLDER / key).read_text(encoding="utf-8").replace(ANY_ROOT, str(ROOT)))
    except (FileNotFoundError, ValueError):
        return None
    if any(digest_of_file(name) != digest for name, digest in entry["inputs"].items()):
        return None
    (FOLDER / key).touch()
    return list(entry["findings"])


def store(key: str, findings: list[str], inputs: set[str], started: float) -> None:
    """Stores nothing if an input was edited after the linter started: the findings may be those of its earlier text."""
    digests = {name: digest_of_file(name) for name in inputs}
    if any(digest is None or pathlib.Path(name).stat().st_mtime > started for name, digest in digests.items()):
        return
    FOLDER.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=FOLDER.parent, delete=False) as file:
        file.write(json.dumps({"inputs": digests, "findings": findings}, ensure_ascii=False).replace(str(ROOT), ANY_ROOT))
    pathlib.Path(file.name).replace(FOLDER / key)


def trim() -> None:
    for path in sorted(FOLDER.glob("*"), key=lambda path: path.stat().st_mtime, reverse=True)[MAX_ENTRIES:]:
        path.unlink(missing_ok=True)
