"""Records what a build's admin API answers to answer_script.py, or compares a build with a recording (README.md):

    python3 tests/compat/answers/recorded_answers.py record PATH/TO/skeinmqd RECORDING.json.xz
    python3 tests/compat/answers/recorded_answers.py compare PATH/TO/skeinmqd RECORDING.json.xz [single|fixed|etcd ...]
"""

import collections
import contextlib
import json
import lzma
import os
import pathlib
import re
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.extend(str(HERE.parents[1] / folder) for folder in (".", "integration", "conformance", "compat"))

import answer_forms  # noqa: E402  (the paths above are needed first)
from answer_caller import Caller  # noqa: E402
from answer_scene import Scene, web_answer  # noqa: E402
from answer_script import SCRIPTS  # noqa: E402
from authenticators import Server  # noqa: E402
from databases import Postgres  # noqa: E402
from login_tables import Devices  # noqa: E402
from mqtt_client import DEADLINE  # noqa: E402
from support.broker import PATIENT_TIMERS  # noqa: E402

DOCUMENT_REQUEST = "GET /api/v1/openapi.json (single, a, admin) #1"
# Some figures are collected once a second. Only the recorder waits for time: a comparison waits for the recorded answer.
SETTLE_SECONDS = 1.3
# After a longer pause between two requests, the script may have changed the scene by other means.
QUIET_SECONDS = 0.01


def play(kind, skeinmqd, judge):
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        web = stack.enter_context(contextlib.closing(Server(web_answer)))
        logins = Devices(stack.enter_context(Postgres()), "ann").fields() if kind == "single" else None
        scene = stack.enter_context(Scene(folder / kind, kind, skeinmqd, web.url, logins)).begin()
        SCRIPTS[kind](stack.enter_context(contextlib.closing(Caller(scene, judge))))


def record(skeinmqd):
    """{name of a request: its masked answer}"""
    answers, quiet_until = {}, 0

    def judge(name, send, repeatable):
        nonlocal quiet_until
        if repeatable and time.monotonic() > quiet_until:
            time.sleep(SETTLE_SECONDS)
        answers[name] = send()
        quiet_until = time.monotonic() + QUIET_SECONDS if repeatable else 0

    for kind in SCRIPTS:
        play(kind, skeinmqd, judge)
    return answers


def load(file):
    return json.loads(lzma.decompress(pathlib.Path(file).read_bytes()))


class Operations:
    """Finds the operation of a request's name, among such as "GET /api/v1/clients/{client_id}"."""

    def __init__(self, operations):
        self.operations = list(operations)
        self.pattern = re.compile("|".join("(" + re.sub(r"\{\w+\}", "[^/? ]+", each) + "[? ])" for each in self.operations))

    def of(self, name):
        found = self.pattern.match(name)
        return found and self.operations[found.lastindex - 1]


def known_fields(recording, operations):
    """By operation, the fields that the recording has in any answer, or that a release has documented."""
    known = collections.defaultdict(set)
    for name, answer in recording.items():
        known[operations.of(name)].update(answer_forms.fields_of(answer["body"]))
    for entry in json.loads((HERE.parent / "names/5ea6ad70.json").read_text())["names"]["API response field"]:
        operation, _, field = entry.rpartition(" ")
        known[operation].add(field)
    return known


def documented_operations():
    """Today's operations, with the names of their parameters."""
    paths = json.loads((HERE.parents[2] / "docs/openapi.json").read_text())["paths"]
    return {f"{method.upper()} {path}": {parameter["name"] for parameter in operation.get("parameters", ())}
            for path, item in paths.items() for method, operation in item.items()}


class Comparison:
    """A judge for play(). `found` has the differences by the name of the request."""

    def __init__(self, recording):
        self.recording, self.found, self.patience = recording, {}, DEADLINE / 4
        self.deadline, self.quiet_until = 0, 0
        self.operations = Operations(recording[DOCUMENT_REQUEST]["body"])
        self.parameters = documented_operations()
        self.documented = Operations(self.parameters)
        self.known = known_fields(recording, self.operations)

    def __call__(self, name, send, repeatable):
        assert name in self.recording, f"the recording lacks {name}: record again"
        if time.monotonic() > self.quiet_until:
            self.deadline = time.monotonic() + self.patience
        self.check(name, send, repeatable)
        self.quiet_until = time.monotonic() + QUIET_SECONDS if repeatable else 0

    def asks_for_an_addition(self, name):
        """Whether the recorded release lacked the operation, or one of its parameters."""
        if not (operation := self.documented.of(name)):
            return False
        recorded = self.recording[name]
        refused = recorded["status"] == 400 and re.search(r"there is no parameter '(\w+)'", str(recorded["body"].get("error")))
        return not self.operations.of(name) or (refused and refused[1] in self.parameters[operation])

    def check(self, name, send, repeatable):
        if self.documented.of(name) in answer_forms.OPENED_TO_TENANTS and answer_forms.TENANT_REFUSAL in str(self.recording[name]["body"]):
            return  # it could change later answers
        operation, answer = self.operations.of(name), send()
        if self.asks_for_an_addition(name):
            return
        while found := answer_forms.differences_of_answers(self.recording[name], answer, self.known[operation]):
            if not repeatable or time.monotonic() > self.deadline:
                self.found[name] = found
                self.patience = SETTLE_SECONDS  # the comparison has failed, and should now end soon
                return
            time.sleep(0.02)
            answer = send()

    def report(self):
        """Each difference once, with the first request that has it."""
        names = collections.defaultdict(list)
        for name, found in self.found.items():
            for difference in found:
                names[self.operations.of(name), difference].append(name)
        return "\n".join(f"{first[:300]}{f', and {len(more)} more' if more else ''}\n    {difference}"
                         for (_, difference), (first, *more) in names.items())


def compare(kind, skeinmqd, recording):
    """The differences as a text, which is empty if there are none."""
    comparison = Comparison(recording)
    try:
        play(kind, skeinmqd, comparison)
    except Exception as problem:
        problem.add_note(f"The differences until then:\n{comparison.report()}")
        raise
    return comparison.report()


def main(action, skeinmqd, file, *kinds):
    os.environ.update(PATIENT_TIMERS)
    if action == "record":
        pathlib.Path(file).write_bytes(lzma.compress(json.dumps(record(skeinmqd), indent=0).encode()))
        return None
    return "\n".join(filter(None, [compare(kind, skeinmqd, load(file)) for kind in kinds or SCRIPTS])) or None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 3 and sys.argv[1] in ("record", "compare") else __doc__)
