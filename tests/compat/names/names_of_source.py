"""The names that no single run shows, read from a source tree: quickstart.sh, alerts, log events, the chart. Each is (kind, name)."""

import json
import re

import log_events
import schema_fields
import yaml

CHART = "helm/skeinmq"


def quickstart_flags(root):
    """The labels of its `case` statements."""
    for labels in re.findall(r"^ +(-[-\w |]+)\)", (root / "deploy/quickstart.sh").read_text(), re.M):
        yield from (("quickstart.sh flag", flag) for flag in labels.split(" | "))


def alerts(root):
    groups = yaml.safe_load((root / CHART / "monitoring/alerts.yaml").read_text())["groups"]
    return [("alert", rule["alert"]) for group in groups for rule in group["rules"] if "alert" in rule]


def computed_events(root, text):
    """For a call of Log() whose event is a variable: a connector's states, or else what the file passes to its own functions."""
    if '"connector." +' in text:
        states = re.search(r"kStateNames = \{(.*?)\}", (root / "broker/connectors/control.h").read_text(), re.S)[1]
        return [f"connector.{state}" for state in re.findall(log_events.NAME, states) if state != "starting"]
    return re.findall(r'\w\((?:\s*[\w:]+,)?\s*"([a-z_]+\.[a-z_.]+)",', text)


def logged(root):
    """Events of every level, with their fields."""
    for file in (file for folder in log_events.FOLDERS for suffix in ("h", "cc") for file in (root / folder).rglob(f"*.{suffix}")):
        text = file.read_text(encoding="utf-8")
        if "Log(" not in text or file == root / log_events.PASSES_ON:
            continue
        text = log_events.without_comments(text)
        for call in log_events.CALL.finditer(text):
            _, name, *fields = log_events.arguments(text, call.end())
            literal = log_events.choices(name, log_events.NAME)
            events = literal[1] if literal else computed_events(root, text)
            assert events, f"{file}: cannot tell which events `{name}` stands for; use string literals"
            for event in events:
                yield "log event", event
                yield from (("log field", f"{event} {field}") for field in re.findall(r'\{"(\w+)",', "".join(fields)))


def leaves(values, path=""):
    for name, value in values.items():
        if isinstance(value, dict) and value:
            yield from leaves(value, f"{path}{name}.")
        else:
            yield path + name, value if isinstance(value, str) and value else json.dumps(value)


def chart_defaults(root):
    return dict(leaves(yaml.safe_load((root / CHART / "values.yaml").read_text())))


def chart_values(root):
    """Those of values.yaml with the maps that hold them, and all that the schema accepts."""
    for path in chart_defaults(root):
        parts = path.split(".")
        yield from (("chart value", ".".join(parts[:length + 1])) for length in range(len(parts)))
    schema = json.loads((root / CHART / "values.schema.json").read_text())
    for path, value in schema_fields.walk(schema, schema):
        yield "chart schema value", path if value is None else f"{path}: {value}"
