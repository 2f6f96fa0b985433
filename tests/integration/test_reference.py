"""The manual as a whole: its generated pages are current, and a reader finds things."""

import pathlib
import re
import sys

import pytest
from support.broker import program
from support.versions import RELEASES

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
sys.path += [str(ROOT / "tests/manual"), str(ROOT / "tests/tidy")]

import generate  # noqa: E402  (the path above is needed first)
import links  # noqa: E402

pytestmark = [pytest.mark.release, pytest.mark.as_released]

# Each question, the words that a reader looks for in a link, and the section that answers it.
QUESTIONS = [
    ("How do I try it on my machine?", "try it", "getting-started.md#start-a-broker"),
    ("How does a device get the commands that it missed while offline?", "offline", "clients.md#a-durable-device"),
    ("How do I keep each device's last state?", "last state", "presence.md#keep-each-devices-last-state"),
    ("Who is online?", "online", "presence.md#who-is-online"),
    ("How do I ask a device and get its answer?", "ask a device", "commands.md#ask-a-device"),
    ("How do I configure a fleet?", "configure a fleet", "commands.md#configure-a-fleet"),
    ("How do I schedule a command?", "schedule", "scheduling.md#send-a-command-at-0200"),
    ("How do I replay yesterday?", "replay yesterday", "streams.md#replay-yesterday"),
    ("How do I share jobs among several workers?", "workers", "work-queues.md#workers"),
    ("How do I store readings in PostgreSQL?", "PostgreSQL", "postgres.md"),
    ("How do I give each device its own password?", "password", "users.md#add-a-fleet"),
    ("How do I renew a certificate?", "renew", "certificates.md#renew-a-certificate"),
    ("What happens when a node fails?", "node fails", "clustering.md#what-happens-when-a-node-fails"),
    ("How many nodes does my fleet need?", "how many nodes", "sizing.md#plans"),
    ("Why did my message not arrive?", "did not arrive", "troubleshooting.md#my-message-did-not-arrive"),
    ("When does an abandoned session end?", "session ends", "concepts.md#when-a-session-ends"),
    ("How large may a message be?", "how large", "topics.md#how-large-a-message-can-be"),
    ("What should a device do after 0x97?", "0x97", "publishing.md"),
    ("Can a cluster span two sites?", "sites", "clustering.md#several-sites"),
]


def links_in(text: str) -> list[tuple[str, str]]:
    return re.findall(r"\[([^\]]+)\]\((\S+?)\)", text)


@pytest.mark.parametrize("name", generate.generators(pathlib.Path(), pathlib.Path()))
def test_a_generated_page_is_current(name: str) -> None:
    skeinmqd = pathlib.Path(program()).resolve()
    generator = generate.generators(skeinmqd, skeinmqd.parents[1] / "skeinmqctl/skeinmqctl")[name]
    assert (DOCS / "reference" / name).read_text() == generator(), "run: tests/manual/generate.py BUILD-FOLDER"


@pytest.mark.parametrize(("words", "answer"), [row[1:] for row in QUESTIONS], ids=[row[0] for row in QUESTIONS])
def test_an_ordinary_question_is_two_clicks_from_the_readme(words: str, answer: str) -> None:
    parts = {links.anchor(part.partition("\n")[0]): part for part in (DOCS / "README.md").read_text().split("\n## ")[1:]}
    first_clicks = re.findall(r"\(docs/README\.md#(\w+)\)", (ROOT / "README.md").read_text())
    second_clicks = [link for part in first_clicks for link in links_in(parts[part])]
    assert any(words.lower() in text.lower() and target == answer for text, target in second_clicks)
    assert links.missing(DOCS, answer) is None


def test_each_page_is_in_the_index() -> None:
    indexed = {target.partition("#")[0] for _, target in links_in((DOCS / "README.md").read_text())}
    pages = {page.relative_to(DOCS).as_posix() for page in DOCS.rglob("*.md") if not page.name[0].isdigit()}
    assert pages - indexed == {"README.md"}


def test_old_releases_stand_only_where_an_upgrade_needs_them() -> None:
    naming = {page.name for page in (ROOT / "README.md", *DOCS.rglob("*.md")) if any(each in page.read_text() for each in RELEASES)}
    assert naming <= {"upgrading.md", "formats.md"}


def test_the_figures_of_the_readme_are_those_of_the_benchmarks() -> None:
    table = (ROOT / "README.md").read_text().split("\n## Figures")[1].split("\n## ")[0]
    figures = re.findall(r"(?<=\| )\d[\d,.]*(?: \S+)?(?= \|)", table)
    assert figures and [each for each in figures if f"| {each} |" not in (DOCS / "benchmarks.md").read_text()] == []


def test_each_promise_names_a_test_and_each_exception_its_cause() -> None:
    promises, _, rest = (DOCS / "guarantees.md").read_text().partition("\n## ")
    rows = re.findall(r"^\|.*\|(.*)\|$", promises, re.M)[2:]
    assert rows and [row for row in rows if "](../tests/" not in row] == []
    exceptions = re.findall(r"^- .*", rest.partition("\n### A fixed list of nodes\n")[0], re.M)
    assert exceptions and [each for each in exceptions if not re.match(r"- \*(MQTT|Physics|Design)\.\* ", each)] == []


def test_each_refusal_that_a_page_names_is_explained() -> None:
    explained = set(re.findall(r"^\| (0x\w\w) ", (DOCS / "reference" / "reason-codes.md").read_text(), re.M))
    pages = [page for page in DOCS.rglob("*.md") if page.name != "conformance.md" and page.parent.name != "adr"]
    named = {code for page in pages for code in re.findall(r"\b0x[89A][0-9A-F]\b", page.read_text())}
    assert "0x97" in named
    assert named - explained == set()


def test_each_adr_is_in_the_index_and_each_number_in_a_comment_leads_to_one() -> None:
    rows = re.findall(r"^\| \[(\d+)\]\((\S+)\) \|.*\|(.*)\|$", (DOCS / "adr/README.md").read_text(), re.M)
    assert [name for _, name, _ in rows] == sorted(page.name for page in (DOCS / "adr").glob("[0-9]*.md"))
    known = {int(each) for number, _, absorbed in rows for each in re.findall(r"\d+", f"{number} {absorbed}")}
    folders = ("broker", "cluster", "cmd", "storage")
    sources = [file for folder in folders for pattern in ("*.h", "*.cc") for file in (ROOT / folder).rglob(pattern)]
    cited = {int(number) for file in sources for number in re.findall(r"docs/adr/(\d+)", file.read_text())}
    assert cited and cited - known == set()
