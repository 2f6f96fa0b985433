"""Remembers a linter's findings for as long as every file that it read is unchanged."""

import functools
import hashlib
import json
import pathlib
import tempfile

from files import WORK

FOLDER = WORK / "cache"
MAX_ENTRIES = 200  # the least recently used are deleted


@functools.cache
def digest_of_file(name: str) -> str | None:
    path = pathlib.Path(name)
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else None


def key_of(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


def load(key: str) -> list[str] | None:
    try:
        entry = json.loads((FOLDER / key).read_text(encoding="utf-8"))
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
    with tempfile.NamedTemporaryFile("w", dir=WORK, delete=False) as file:
        json.dump({"inputs": digests, "findings": findings}, file)
    pathlib.Path(file.name).replace(FOLDER / key)


def trim() -> None:
    for path in sorted(FOLDER.glob("*"), key=lambda path: path.stat().st_mtime, reverse=True)[MAX_ENTRIES:]:
        path.unlink(missing_ok=True)
