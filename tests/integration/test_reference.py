"""The lists of the reference pages that no program prints: flags, reason codes, and the index of the ADRs."""

import pathlib
import re
import subprocess

import pytest
from support.broker import program
from support.terminal import chapter

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"


def column(text, number):
    """That cell of each row of the tables in `text`, joined."""
    return "\n".join(line.split("|")[number] for line in text.splitlines() if line.startswith("|"))


def test_the_table_of_flags_is_what_help_prints():
    printed = subprocess.run([program(), "--help"], capture_output=True, text=True, check=True).stdout
    flags = set(re.findall(r"^  (?:-\w,)?(--[\w-]+)", printed, re.M))
    assert "--config" in flags
    assert set(re.findall(r"`(--[\w-]+)", column(chapter(DOCS / "reference" / "configuration.md", "Command line"), 1))) == flags


def test_each_refusal_that_a_page_names_is_explained():
    explained = set(re.findall(r"0x\w\w", column((DOCS / "reference" / "reason-codes.md").read_text(), 1)))
    pages = [page for page in DOCS.rglob("*.md") if page.name != "conformance.md" and page.parent.name != "adr"]
    named = {code for page in pages for code in re.findall(r"\b0x[89A][0-9A-F]\b", page.read_text())}
    assert "0x97" in named
    assert named - explained == set()


def test_each_adr_is_in_the_index():
    indexed = re.findall(r"^\| \[\d+\]\((\S+)\) \|", (DOCS / "adr/README.md").read_text(), re.M)
    assert indexed == sorted(page.name for page in (DOCS / "adr").glob("[0-9]*.md"))
