"""The table of the chart's values. In values.yaml, a comment that begins with "# --" describes the value below it."""

import json
import re

import yaml
from page_parts import ROOT

CHART = ROOT / "helm/skeinmq"
KEY = re.compile(r"^( *)([A-Za-z]\w*):(?: |$)")


def comments(text):
    """What is said of each value, by its path."""
    found, path, said = {}, [], None
    for line in text.splitlines():
        if line.strip().startswith("# -- "):
            said = line.strip()[5:]
            continue
        match = KEY.match(line)
        if match:
            path = [*path[:len(match.group(1)) // 2], match.group(2)]
            if said:
                found[".".join(path)] = said
        said = None
    return found


def rows(values, said, path=""):
    for key, value in values.items():
        name = f"{path}{key}"
        if isinstance(value, dict) and value and (name not in said or len(json.dumps(value)) > 100):
            if name in said:
                yield name, "", said[name]
            yield from rows(value, said, f"{name}.")
        else:
            yield name, json.dumps(value), said.get(name, "")


def table():
    text = (CHART / "values.yaml").read_text()
    lines = ["| Value | Default | Meaning |", "| --- | --- | --- |"]
    for name, default, meaning in rows(yaml.safe_load(text), comments(text)):
        lines.append(f"| `{name}` | {f'`{default}`' if default else ''} | {meaning} |")
    return "\n".join(lines)
