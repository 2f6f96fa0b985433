"""The names that the programs print or accept without serving: commands, flags, keys, environment variables. Each is (kind, name)."""

import collections
import re
import subprocess

Row = collections.namedtuple("Row", "default allowed")
UNKNOWN = "no_such_name"


def run(program, *arguments, environment=None):
    """What it prints, whatever its exit code."""
    done = subprocess.run([program, *arguments], env=environment or {}, capture_output=True, text=True, timeout=60, check=False)
    return done.stdout + done.stderr


def entries(help_text, heading):
    """The left column of the parts of --help with that heading."""
    parts = re.findall(rf"^(?:{heading})\b.*\n((?:  .*\n)+)", help_text, re.M)
    return re.findall(r"^  (\S.*?)(?:  |$)", "".join(parts), re.M)


def command_line(program, command=()):
    """Flags with their choices, and the same of all subcommands."""
    text = run(program, *command, "--help")
    for entry in entries(text, "Options"):
        choices = re.search(r"[: ]\{([\w.,-]+)\}", entry)
        for flag in re.findall(r"(?<![^ ,])--?[a-z][\w-]*", re.split("Needs:|Excludes:", entry)[0]):
            yield f"{program.name} flag", " ".join((*command, flag))
            for choice in choices[1].split(",") if choices else ():
                yield f"{program.name} flag", " ".join((*command, flag, choice))
    for entry in entries(text, "Scenarios"):
        yield f"{program.name} scenario", entry.split()[0]
    for entry in entries(text, "Subcommands|Commands"):
        for name in entry.split(", "):
            yield f"{program.name} command", " ".join((*command, name))
            yield from command_line(program, (*command, name))


def key_table(skeinmqd):
    """Keys, and the fields of lists as `listeners[].name`."""
    rows = re.findall(r"^\| `(\S+)` \| (.*?) \| (.*?) \| ", run(skeinmqd, "--print-keys"), re.M)
    return {key: Row(default.strip("`"), allowed) for key, default, allowed in rows}


def environment_variables(skeinmqd, keys):
    """skeinmqd warns of each variable that it ignores."""
    variables = {key: "SKEINMQ_" + key.upper().replace(".", "_") for key in (*keys, UNKNOWN) if "[]" not in key}
    said = run(skeinmqd, "--check-config", environment=dict.fromkeys(variables.values(), ""))
    ignored = set(re.findall(r"environment (\w+) names no key", said))
    assert variables[UNKNOWN] in ignored, f"skeinmqd does not warn of an unknown variable:\n{said}"
    return set(variables.values()) - ignored


def url_options(skeinmqd, keys):
    """The fields of a listener that skeinmqd does not answer like an unknown one behind the `?` of a URL."""
    def answer(option):
        return run(skeinmqd, "--check-config", "--listen", f"tcp://127.0.0.1:0?{option}=").replace(f"?{option}=", "")

    unknown = answer(UNKNOWN)
    fields = [key.removeprefix("listeners[].") for key in keys if key.startswith("listeners[].")]
    return [field for field in fields if answer(field) != unknown]


def configuration(skeinmqd, keys):
    for key, row in keys.items():
        yield "configuration key", key
        if re.fullmatch(r"([\w.]+, )*[\w.]+ or [\w.]+", row.allowed) and row.allowed != "true or false":
            yield from (("configuration value", f"{key}: {word}") for word in re.split(", | or ", row.allowed))
    yield from (("environment variable", name) for name in environment_variables(skeinmqd, keys))
    yield from (("listener URL option", name) for name in url_options(skeinmqd, keys))
