"""The reference pages whose facts stand in the source or the chart: log events, reason codes, alerts and values."""

import re
import runpy
import tomllib

import chart_values
import yaml
from page_parts import ROOT, cell, code, page, read, table

REASON_CODES = "broker/mqtt/reason_codes.toml"
END_CAUSES = "broker/shard/kernel/end_cause.cc"
ALERTS = "helm/skeinmq/monitoring/alerts.yaml"


def log_events() -> str:
    reader = runpy.run_path(str(ROOT / "tests/tidy/log_events.py"))
    levels = reader["levels"](ROOT)
    parts = []
    for subject, events in reader["catalog"](ROOT).items():
        rows = [(code(name), ", ".join(levels[name]), entry["meaning"], entry["remedy"]) for name, entry in events.items()]
        parts += [f"## {subject}", table(["Event", "Level", "Meaning", "What to do"], rows)]
    return page("Log events", f"{reader['CATALOG']} and the calls of Log()",
                "These are the warnings and errors of the [log](docs/configuration.md#logs-and-exit-codes).", *parts)


def enumeration(name: str) -> dict[str, int]:
    body = read("broker/mqtt/constants.h").split(f"enum class {name} ")[1].split("};")[0]
    return {each: int(value, 0) for each, value in re.findall(r"^  (k\w+) = (\w+),", body, re.M)}


def mqtt3_return_codes() -> dict[str, int]:
    """By reason code, or "default"."""
    numbers = enumeration("ConnectReturnCode")
    switch = read("broker/mqtt/constants.cc").split(" ToConnectReturnCode(")[1].split("switch (code)")[1]
    return {label: numbers[result] for labels, result in re.findall(r"(.*?)return ConnectReturnCode::(\w+);", switch, re.S)
            for label in re.findall(r"(\w+):\n", labels)}


def reason_codes() -> str:
    numbers, causes, old = enumeration("ReasonCode"), tomllib.loads(read(REASON_CODES)), mqtt3_return_codes()
    rows = [(f"0x{numbers[name]:02X}", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name[1:]).capitalize(),
             str(old.get(name, old["default"])) if numbers[name] >= 0x80 else "", causes[name]) for name in sorted(causes, key=numbers.get)]
    endings = []
    for name, literals in re.findall(r'Code::(k\w+),\s+Label::k\w+,\s+((?:".*"\s*)+)', read(END_CAUSES)):
        if name != "kSuccess" and name not in causes:
            raise ValueError(f"{END_CAUSES} uses {name}, which {REASON_CODES} lacks")
        if text := "".join(re.findall(r'"(.*)"', literals)):
            endings.append((f"0x{numbers[name]:02X}" if numbers[name] else "", text))
    return page("Reason codes", f"{REASON_CODES}, broker/mqtt/constants.cc and {END_CAUSES}",
                "MQTT 3.x has fewer answers. A refused CONNECT gets the third column, and a refused subscription gets 0x80. A publish\n"
                "that the access rules deny, or that fails a check, is acknowledged; other refusals close the connection.",
                table(["Code", "Name", "In a CONNACK of 3.x", "Usual cause"], rows),
                "## Why connections end", table(["Code", "Text in `skeinmqctl events` and the log"], sorted(set(endings))))


def without_templates(annotation: str) -> str:
    """A label or the value becomes its name in capitals, and every branch of a condition is shown."""
    text = re.sub(r"\{\{ (?:if|else|end)\b.*?\}\}", "", annotation)
    return re.sub(r"\{\{ \$(?:labels\.)?(\w+).*?\}\}", lambda found: found[1].upper(), text)


def alerts() -> str:
    parts = []
    for group in yaml.safe_load(read(ALERTS))["groups"]:
        parts.append(f"## {group['name'].removeprefix('skeinmq-').capitalize()}")
        for rule in group["rules"]:
            summary, description = (without_templates(rule["annotations"][each]) for each in ("summary", "description"))
            row = (summary, rule["labels"]["severity"], rule.get("for", "0s"))
            parts += [f"### {rule['alert']}", table(["Summary", "Severity", "After"], [row]), cell(description)]
    return page("Alerts", ALERTS, f"[alerts.yaml](../../{ALERTS}) has the expressions.", *parts)


def values() -> str:
    return page("Chart values", "helm/skeinmq/values.yaml", "[Kubernetes](docs/kubernetes.md) says how to use the chart.",
                chart_values.table())
