"""The reference pages whose facts the programs print: keys, commands, the API and metrics."""

import collections
import dataclasses
import json
import pathlib
import re
import subprocess
from collections.abc import Iterator

import sample_node
from page_parts import code, page, read, table

SHARED_OPTIONS = "Options that most commands have"
# The other labels hold names and numbers of the sample node.
ENUMERATED_LABELS = {"action", "direction", "hash", "kind", "outcome", "packet", "protocol_version", "qos", "reason", "result", "state"}


def printed(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, env={}, capture_output=True, text=True, check=True, timeout=60).stdout


@dataclasses.dataclass
class Help:
    """What --help prints."""

    summary: str
    usage: str
    sections: dict[str, list[tuple[str, str]]]  # by heading: each name with its meaning
    examples: str
    footer: list[str]

    def rows(self, heading: str) -> list[tuple[str, str]]:
        return [row for each, rows in self.sections.items() if re.fullmatch(heading, each) for row in rows if row[0] != "-h,--help"]


def help_of(*command: str | pathlib.Path) -> Help:
    summary, usage, rest = re.split(r"^Usage: (.*)\n", printed(*command, "--help"), maxsplit=1, flags=re.M)
    found = Help(summary.strip(), usage, {}, "", re.findall(r"^\w.*[^:\n]$", rest, re.M))
    for heading, body in re.findall(r"^(\w.*):\n((?:  .*\n)+)", rest, re.M):
        if heading == "Examples":
            found.examples = re.sub(r"^  ", "", body, flags=re.M)
        else:
            entries = [re.split(r"\s{2,}", entry.strip(), maxsplit=1) for entry in re.split(r"^  (?=\S)", body, flags=re.M)[1:]]
            found.sections[heading] = [(name, "".join(meaning)) for name, *meaning in entries]
    return found


def options(rows: list[tuple[str, str]]) -> str:
    def name(text: str) -> str:
        return code(re.sub(r"\{\w+\}| Needs:.*", "", text).replace(",-", ", -"))

    return table(["Argument", "Meaning"], [(name(each), meaning) for each, meaning in rows]) if rows else ""


def keys(skeinmqd: pathlib.Path) -> str:
    tables = re.sub(r"^(Each entry of `(.+?)`)", r"### \2\n\n\1", printed(skeinmqd, "--print-keys"), flags=re.M)
    flags = help_of(skeinmqd)
    return page("Keys and flags", "`skeinmqd --print-keys` and `--help`",
                "[Configuration](docs/configuration.md) says how keys are set and reloaded.",
                "## Keys", tables, "## Command line", options(flags.rows("Options")), *flags.footer)


def command_and_its_verbs(skeinmqctl: pathlib.Path, *words: str) -> Iterator[str]:
    found = help_of(skeinmqctl, *words)
    yield f"{'#' * (len(words) + 1)} {' '.join(words)}"
    yield found.summary.rstrip(".") + "."
    yield f"```text\n{found.usage}\n" + (f"\n{found.examples}" if found.examples and not found.rows("Subcommands") else "") + "```"
    yield options(found.rows(f"(?!Subcommands|{SHARED_OPTIONS}).*"))
    for names, _ in found.rows("Subcommands"):
        yield from command_and_its_verbs(skeinmqctl, *words, names.split(",")[0])


def commands(skeinmqctl: pathlib.Path) -> str:
    top = help_of(skeinmqctl)
    groups = {heading: [names.split(",")[0] for names, _ in rows] for heading, rows in top.sections.items() if heading.startswith("Comm")}
    index = [(heading.removeprefix("Commands to "), ", ".join(f"[{name}](#{name})" for name in names)) for heading, names in groups.items()]
    return page("skeinmqctl", "`skeinmqctl --help`", table(["To", "Commands"], index), f"{SHARED_OPTIONS}:",
                options(top.rows(SHARED_OPTIONS)), *top.footer,
                *(part for names in groups.values() for name in names for part in command_and_its_verbs(skeinmqctl, name)))


def api(skeinmqd: pathlib.Path) -> str:
    document = json.loads(printed(skeinmqd, "--print-openapi"))
    subjects = collections.defaultdict(list)
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            query = ", ".join(code(each["name"]) for each in operation.get("parameters", ()) if each["in"] == "query")
            subjects[operation["tags"][0]].append((code(f"{method.upper()} {path}"), operation["x-role"], operation["summary"], query))
    heads = ["Request", "Role", "Meaning", "Parameters"]
    return page("API", "`skeinmqd --print-openapi`",
                "[openapi.json](../openapi.json) has the fields and status codes. [Admin API](docs/admin-api.md) explains the roles.",
                *(f"## {name.capitalize()}\n\n{table(heads, rows)}" for name, rows in subjects.items()))


def labels_of(name: str, scrape: str) -> str:
    values: dict[str, dict[str, None]] = {label: {} for label in sample_node.WITHOUT_SERIES.get(name, ())}
    for series in re.findall(rf"^{name}(?:_count)?\{{(.*)\}}", scrape, re.M):
        for label, value in re.findall(r'(\w+)="(.*?)"', series):
            values.setdefault(label, {})[value] = None
    return "; ".join(f"`{label}`: {', '.join(found)}" if found and label in ENUMERATED_LABELS else code(label)
                     for label, found in values.items())


def drop_reasons() -> list[tuple[str, str]]:
    source = re.search(r"enum class DropReason.*?\{\n(.*?)\};.*?kDropReasonNames.*?\{(.*?)\}", read("broker/base/stats.h"), re.S)
    assert source
    meanings = [each.replace("//", "") for each in re.split(r"^  k\w+,", source[1], flags=re.M)[1:]]
    return sorted(zip(map(code, re.findall(r'"(\w+)"', source[2])), meanings, strict=True))


def metrics(skeinmqd: pathlib.Path) -> str:
    scrape = sample_node.scrape(skeinmqd)
    families = dict.fromkeys(re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)", scrape, re.M))
    rows = [(code(name), kind, labels_of(name, scrape), text) for name, text, kind in families]
    return page("Metrics", "a node's `/metrics` and broker/base/stats.h",
                "[Monitoring](docs/monitoring.md#prometheus) says how to scrape them.",
                "## All metrics", table(["Name", "Type", "Labels", "Meaning"], rows),
                "## Why messages are dropped", table(["`reason`", "Cause"], drop_reasons()))
