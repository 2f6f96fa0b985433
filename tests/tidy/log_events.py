"""broker/base/log_events.toml explains each event that the source logs as a warning or an error, and no other.

    python3 tests/tidy/log_events.py ROOT

Prints "path:line: what is wrong" for each difference, and exits with 1 when there is one. It reads every call of Logger::Log():

- A level is a constant, a conditional of constants, or a local variable set to one of them. Any other counts as warn and error.
- A name is a string literal or a conditional of them. Any other needs an entry in COMPUTED_NAMES, or the check fails.

log_events_test.py plants one fault of each kind.
"""

import collections
import pathlib
import re
import sys
import tomllib

CATALOG = "broker/base/log_events.toml"
PASSES_ON = "broker/shard/kernel/env.h"  # its Log() is a short name, whose callers are checked
FOLDERS = ("broker", "cluster", "cmd", "storage")
LOUD = {"kWarn": "warn", "kError": "error"}

STRING = r'"(?:[^"\\\n]|\\.)*"'
TOKEN = re.compile(rf"{STRING}|'(?:[^'\\\n]|\\.)'|//[^\n]*|/\*.*?\*/|[(){{}}\[\],]", re.S)
CALL = re.compile(r"(?:\.|->)\s*Log\(|(?<![\w:.>])Log\((?=\s*(?:skein::)?LogLevel::)")
LEVEL = r"(?:skein::)?LogLevel::(k\w+)"
NAME = r'"([\w.]+)"'


def start_failures(root):
    """Node::Fail() logs the name that it is given."""
    calls = re.findall(r"return Fail\(\s*([^,]+),", (root / "cmd/skeinmqd/run.cc").read_text())
    names = [re.fullmatch(NAME, argument) for argument in calls]
    return [name[1] for name in names] if all(names) else []


def connector_states(root):
    """A connector logs its state, as a warning if it has an error. Three states never have one."""
    table = re.search(r"kStateNames = \{(.*?)\}", (root / "broker/connectors/control.h").read_text(), re.S)
    states = re.findall(NAME, table[1]) if table else []
    return [f"connector.{state}" for state in states if state not in ("elsewhere", "starting", "running")]


# By file and argument: where the names are that this call can log.
COMPUTED_NAMES = {
    ("cmd/skeinmqd/run.cc", "event"): start_failures,
    ("broker/connectors/io/connector.cc", "event"): connector_states,
}


def without_comments(text):
    return TOKEN.sub(lambda token: re.sub(r".", " ", token[0]) if token[0][0] == "/" else token[0], text)


def arguments(text, start):
    """Of the call whose opening bracket ends at `start`, each on one line."""
    found, depth = [], 0
    for token in TOKEN.finditer(text, start):
        if depth == 0 and token[0] in (",", ")"):
            found.append(" ".join(text[start:token.start()].split()))
            start = token.end()
            if token[0] == ")":
                break
        else:
            depth += (token[0] in ("(", "{", "[")) - (token[0] in (")", "}", "]"))
    return found


def choices(expression, constant):
    """The conditions of `a ? X : b ? Y : Z` and the constants X, Y, Z; None if a branch is no constant."""
    conditions, constants = [], []
    while branch := re.match(rf"([^?]+?) \? {constant} : ", expression):
        conditions.append(branch[1])
        constants.append(branch[2])
        expression = expression[branch.end():]
    last = re.fullmatch(constant, expression)
    return (conditions, [*constants, last[1]]) if last else None


def levels_of(expression, before):
    """`before` is the source up to the call; only its last function is searched for the variable."""
    function = re.split(r"^\}", before, flags=re.M)[-1]
    values = re.findall(rf"\bconst (?:skein::)?LogLevel {re.escape(expression)} =(.*?);", function, re.S)
    return choices(" ".join(values[-1].split()) if values else expression, LEVEL) or (None, list(LOUD))


def events_of(root, path, level, name, before):
    """The (name, level) that one call can log as a warning or an error; None if its names are not known."""
    conditions, levels = levels_of(level, before)
    if not LOUD.keys() & levels:
        return []
    computed = COMPUTED_NAMES.get((path, name))
    same, names = choices(name, NAME) or ([], computed(root) if computed else [])
    if not names:
        return None
    pairs = zip(names, levels, strict=True) if same and same == conditions else ((each, at) for each in names for at in levels)
    return [(each, LOUD[at]) for each, at in pairs if at in LOUD]


def calls(root):
    """Each call of Log() as (path, line, what events_of() says)."""
    for file in sorted(file for folder in FOLDERS for suffix in ("h", "cc") for file in (root / folder).rglob(f"*.{suffix}")):
        path, text = file.relative_to(root).as_posix(), file.read_text(encoding="utf-8")
        if "Log(" not in text or path == PASSES_ON:
            continue
        text = without_comments(text)
        for call in CALL.finditer(text):
            level, name, *_ = arguments(text, call.end())
            before = text[:call.start()]
            yield path, before.count("\n") + 1, events_of(root, path, level, name, before)


def levels(root):
    """By name, the levels at which an event can be logged."""
    logged = collections.defaultdict(set)
    for _, _, events in calls(root):
        for name, level in events or ():
            logged[name].add(level)
    return {name: [level for level in LOUD.values() if level in found] for name, found in logged.items()}


def catalog(root):
    """By subject and name, the meaning and the remedy of each event."""
    return tomllib.loads((root / CATALOG).read_text(encoding="utf-8"))


def violations(root):
    root = pathlib.Path(root)
    places = {}
    for path, line, events in calls(root):
        if events is None:
            yield path, line, "the event's name is computed: use literals, or add the call to COMPUTED_NAMES of tests/tidy/log_events.py"
        for name, _ in events or ():
            places.setdefault(name, (path, line))
    listed = set()
    for name, entry in (each for subject in catalog(root).values() for each in subject.items()):
        if name in listed:
            yield CATALOG, 1, f"{name} is listed twice"
        elif name not in places:
            yield CATALOG, 1, f"{name} is no warning or error of the source"
        elif not entry.get("meaning") or not entry.get("remedy"):
            yield CATALOG, 1, f"{name} needs its meaning and its remedy"
        listed.add(name)
    for name in sorted(places.keys() - listed):
        yield *places[name], f"{name} has no entry in {CATALOG}"


def main(given):
    if len(given) != 1 or not pathlib.Path(given[0], CATALOG).is_file():
        print(__doc__, file=sys.stderr)
        return 2
    found = list(violations(given[0]))
    for path, line, text in found:
        print(f"{path}:{line}: {text}")
    print(f"log events: {len(found)} differences")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
