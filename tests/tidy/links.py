"""Every relative link of the documents leads somewhere, and every page that a source names is there.

    python3 tests/tidy/links.py ROOT

Prints "path:line: what is wrong" for each that does not, and exits with 1 when there is one. Checked are links, their anchors and
pictures in all .md files, and names like docs/page.md#section and docs/adr/0020 anywhere else: in comments, alerts and messages.
Addresses on the web are not asked. links_test.py plants one of each.
"""

import functools
import os
import pathlib
import re
import sys

SKIPPED_FOLDERS = {".git", "build", "node_modules", "__pycache__", "corpus", ".pytest_cache", "golden", "schemas"}
TEXT = (".md", ".h", ".cc", ".py", ".sh", ".cmake", ".txt", ".ts", ".tsx", ".mjs", ".html", ".yaml", ".yml", ".json", ".proto",
        ".service", ".tpl")
NAMES = {"Dockerfile", "run"}
UNCHECKED = {"links.py", "links_test.py", "tidy_test.py", "package-lock.json"}  # three of them name pages that are not there

MARKDOWN_LINK = re.compile(r"\]\(([^()\s]+)\)")
HTML_LINK = re.compile(r'\b(?:href|src|srcset)="([^"\s]+)"')
NAMED_PAGE = re.compile(r"(?<![\w./-])docs/[\w./-]+\.(?:md|json|png|svg)(?:#[\w-]+)?")
NUMBERED_ADR = re.compile(r"(?<![\w./-])docs/adr/\d{4}(?![\w-])")
CODE = re.compile(r"(`+).+?\1")


def anchor(title):
    """As GitHub and GitLab make it from a heading."""
    text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", title).strip().lower()
    return re.sub(r"[^\w\- ]", "", text).replace(" ", "-")


def prose(text):
    """The lines of a document with their numbers; blocks of code are left out."""
    fence = None
    for number, line in enumerate(text.splitlines(), 1):
        mark = re.match(r"\s*(```+|~~~+)", line)
        if mark and (fence is None or mark.group(1).startswith(fence)):
            fence = None if fence else mark.group(1)
        elif fence is None:
            yield number, line


@functools.cache
def anchors(path):
    found = set()
    for _, line in prose(path.read_text(encoding="utf-8")):
        heading = re.match(r"#{1,6} +(.*?)(?: +#+)?$", line)
        if heading:
            name, count = anchor(heading.group(1)), 0
            while (name if count == 0 else f"{name}-{count}") in found:
                count += 1
            found.add(name if count == 0 else f"{name}-{count}")
        found.update(re.findall(r'\b(?:id|name)="([^"]+)"', line))
    return found


def missing(folder, target):
    """What is wrong with a link from a document in this folder; None when nothing is."""
    if re.match(r"[a-z][a-z0-9+.-]*:|//", target):
        return None
    name, _, place = target.partition("#")
    path = (folder / name).resolve() if name else folder
    if not path.exists():
        return f"{target}: there is no such file"
    if place and path.suffix == ".md" and place not in anchors(path):
        return f"{target}: {path.name} has no such section"
    return None


def links(path, text):
    """All links of a file as (line, where they are relative to, target)."""
    if path.suffix == ".md":
        for number, line in prose(text):
            line = CODE.sub("", line)
            for target in MARKDOWN_LINK.findall(line) + HTML_LINK.findall(line):
                yield number, path if target.startswith("#") else path.parent, target


def named_pages(text):
    for number, line in enumerate(text.splitlines(), 1):
        for target in NAMED_PAGE.findall(line):
            yield number, target


def missing_adrs(root, text):
    for number, line in enumerate(text.splitlines(), 1):
        for target in NUMBERED_ADR.findall(line):
            if not any(root.glob(f"{target}-*.md")):
                yield number, f"{target}: there is no such record"


def violations(root):
    root = pathlib.Path(root).resolve()
    anchors.cache_clear()
    for folder, subfolders, names in os.walk(root):
        subfolders[:] = sorted(name for name in subfolders if name not in SKIPPED_FOLDERS)
        for name in sorted(names):
            path = pathlib.Path(folder, name)
            if not (name.endswith(TEXT) or name in NAMES) or name in UNCHECKED:
                continue
            text = path.read_text(encoding="utf-8")
            found = [(number, missing(base, target)) for number, base, target in links(path, text)]
            found += [(number, missing(root, target)) for number, target in named_pages(text)]
            found += missing_adrs(root, text)
            for number, what in sorted({each for each in found if each[1]}):
                yield path.relative_to(root).as_posix(), number, what


def main(arguments):
    if len(arguments) != 1 or not pathlib.Path(arguments[0], "README.md").is_file():
        print(__doc__, file=sys.stderr)
        return 2
    count = 0
    for path, number, text in violations(arguments[0]):
        print(f"{path}:{number}: {text}")
        count += 1
    print(f"links: {count} lead nowhere")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
