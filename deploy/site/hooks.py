"""Lets MkDocs show pages that are written to be read in the repository."""

import html
import itertools
import os
import pathlib
import posixpath
import re
from typing import Any

INDEX = "README.md"
FOR_DEVELOPERS = ("adr/", "internals/")


def on_config(config: Any) -> None:
    """The sidebar has the index's headings, and the first link of each entry."""
    index = pathlib.Path(config.docs_dir, INDEX).read_text(encoding="utf-8")
    config.nav = [{"Contents": INDEX}]
    for part in index.split("\n## ")[1:]:
        entries = re.findall(r"^- \[(.+?)\]\((.+?)\)", part, re.MULTILINE)
        config.nav.append({part.partition("\n")[0]: [{title: path} for title, path in entries]})


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    def to_source(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link[2]))
        if path.startswith("docs/"):
            return link[0]
        source = os.environ.get("SOURCE_URL")
        return f"[{link[1]}]({source.rstrip('/')}/{path})" if source else link[1]

    def without_escapes(row: re.Match[str]) -> str:
        """In a table's code, GitHub needs a backslash before a bar, and MkDocs would show it."""
        return re.sub(r"`.*?`", lambda code: code[0].replace(r"\|", "|"), row[0])

    if page.file.src_uri.startswith(FOR_DEVELOPERS):
        page.meta["search"] = {"boost": 0.2}  # a search lists the users' pages first
    markdown = re.sub(r"\[([^\]]*)\]\((\.\./[^)]*)\)", to_source, markdown)
    return re.sub(r"^\|.*", without_escapes, markdown, flags=re.MULTILINE)


def on_page_content(content: str, **_: Any) -> str:
    """Each cell names its column, for the narrow layout of manual.css."""
    def with_heads(table: re.Match[str]) -> str:
        heads = itertools.cycle(html.unescape(re.sub(r"<.*?>", "", each)) for each in re.findall(r"<th>(.*?)</th>", table[0]))
        return re.sub("<td>", lambda _: f'<td data-head="{html.escape(next(heads))}">', table[0])

    return re.sub(r"<table>.*?</table>", with_heads, content, flags=re.DOTALL)
