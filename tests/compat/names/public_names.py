"""The public names and the defaults of a build of SkeinMQ. Run as a script, it prints the list of a release:

    python3 tests/compat/names/public_names.py SOURCE PROGRAMS > tests/compat/names/COMMIT.json

SOURCE is the source tree of the release. PROGRAMS is the folder with its skeinmqd, skeinmqctl and skeinmq-bench, or the `cmd` folder of its
build. tests/integration/test_public_names.py compares each list with the same of today's build.
"""

import collections
import json
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path.extend(str(TESTS / folder) for folder in (".", "integration", "conformance", "tidy"))

import names_of_nodes  # noqa: E402  (the paths above are needed first)
import names_of_programs  # noqa: E402
import names_of_source  # noqa: E402


def find_program(folder, name):
    for path in (folder / name, folder / name / name):
        if path.is_file():
            return path
    raise FileNotFoundError(f"{name} is not in {folder}: build it first")


def collect(source, programs):
    """{"names": {kind: [name]}, "defaults": {kind: {name: value}}}"""
    skeinmqd, skeinmqctl, bench = (find_program(programs, name) for name in ("skeinmqd", "skeinmqctl", "skeinmq-bench"))
    keys = names_of_programs.key_table(skeinmqd)
    names = collections.defaultdict(set)
    for kind, name in (
        *names_of_programs.command_line(skeinmqd),
        *names_of_programs.command_line(skeinmqctl),
        *names_of_programs.command_line(bench),
        *names_of_programs.configuration(skeinmqd, keys),
        *names_of_nodes.of_a_cluster(skeinmqd, keys),
        *names_of_source.quickstart_flags(source),
        *names_of_source.alerts(source),
        *names_of_source.logged(source),
        *names_of_source.chart_values(source),
    ):
        names[kind].add(name)
    defaults = {"configuration key": {key: row.default for key, row in keys.items()}, "chart value": names_of_source.chart_defaults(source)}
    return {"names": {kind: sorted(found) for kind, found in names.items()}, "defaults": defaults}


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    print(json.dumps(collect(*(pathlib.Path(folder).resolve() for folder in sys.argv[1:])), indent=1, sort_keys=True))
