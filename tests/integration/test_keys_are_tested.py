"""Each configuration key that `skeinmqd --print-keys` lists is set by a test.

The check reads sources, so it finds a key that was forgotten; it does not judge what a test asserts. Comments and docstrings do not count.
"""

import ast
import pathlib
import re
import subprocess

import pytest
from support.broker import program

pytestmark = pytest.mark.release  # it starts no broker

TESTS = pathlib.Path(__file__).resolve().parents[1]
PROCESS_TESTS = ("integration", "cluster", "conformance")
# What shows that a test builds a record of a list, besides the list's name.
SIGNS_OF_LIST = {"listeners": r"\b(tcp|tls|wss?)://", "connectors": r"\b(Site|example|run_program|write_config)\(",
                 "authentication": r"\bLoginNode\("}


def printed(flag):
    return subprocess.run([program(), flag], capture_output=True, text=True, check=True).stdout


def assigned_names(definition):
    """The names that get a value in it: in YAML, in a URL, as a key of a dict, or as a keyword argument of a plain function."""
    names = set()
    comments = {node.value for node in ast.walk(definition) if isinstance(node, ast.Expr)}
    comments |= {part for node in ast.walk(definition) if isinstance(node, ast.Assert) for part in ast.walk(node.msg or ast.Pass())}
    for node in ast.walk(definition):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in comments:
            names.update(re.findall(r"(?<![?&\w])([\w.]+)(?::\s|=)", node.value), re.findall(r"^--[\w-]+", node.value))
            names.update(f"listeners[].{field}" for field in re.findall(r"(?:^|[?&])(\w+)=", node.value))
        elif isinstance(node, ast.Dict):
            names.update(key.value for key in node.keys if isinstance(key, ast.Constant))
        elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store) and isinstance(node.slice, ast.Constant):
            names.add(node.slice.value)
        elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name):  # not subprocess.run(timeout=...)
            names.update(keyword.arg.replace("__", ".") for keyword in node.keywords if keyword.arg)
    return names


def scopes(source):
    """For each top-level statement: the names that it assigns, and those together with the names that its helpers assign."""
    helpers = {}  # a definition above, with its own helpers
    for node in ast.parse(source).body:
        code = ast.unparse(node)
        names = assigned_names(node) | {name for name, sign in SIGNS_OF_LIST.items() if re.search(sign, code)}
        used = {part.id for part in ast.walk(node) if isinstance(part, ast.Name)}
        context = names.union(*(helpers[name] for name in used & helpers.keys()))
        helpers[getattr(node, "name", None)] = context
        yield names, context


def is_set(key, names, context):
    """By its whole name, its variable, or its last part where the sections or the list around that part are named, too."""
    *sections, last = key.replace("[]", "").split(".")
    return (key in names or "SKEINMQ_" + key.upper().replace(".", "_") in names
            or (last in names and context.issuperset(sections)))


def limits_of_unit_tests():
    """Unit tests set a limit as the member of `Limits` that has the key's name. Those in server/config only parse."""
    files = [file for file in TESTS.glob("unit/**/*_test.cc") if file.parent.name != "config"]
    code = re.sub(r"//.*", "", "".join(file.read_text() for file in files))
    return set(re.findall(r"\b(limits\.\w+) = ", code))


def test_each_key_is_set_by_a_test():
    keys = re.findall(r"^\| `(\S+)` \|", printed("--print-keys"), re.M)
    assert {"data_dir", "listeners[].url"} <= set(keys)
    flags = {key: flag for flag, key in re.findall(r"^  (--[\w-]+)(?:(?!^  -).)*?\(key\s+([\w.]+);", printed("--help"), re.M | re.S)}
    files = [file for folder in PROCESS_TESTS for file in (TESTS / folder).rglob("*.py") if not file.samefile(__file__)]
    found = [scope for file in files for scope in scopes(file.read_text())] + [(limits_of_unit_tests(), set())]
    unset = [key for key in keys if not any(is_set(key, names, context) or flags.get(key, key) in names for names, context in found)]
    assert not unset, "no test sets these keys; write one that shows the effect of each:\n" + "\n".join(unset)


@pytest.mark.parametrize(("source", "counts"), [
    ('Site(folder, dict(HOOK, timeout="1s"))', True),
    ('start("connectors: [{timeout: 1s}]")', True),
    ('def site(fields): Site(fields)\ndef test(): site({"timeout": "1s"})', True),
    ('start("authentication: [{timeout: 1s}]")', False),
    ('Site(folder, listen="tcp://127.0.0.1:0?timeout=1s")', False),
    ("subprocess.run(Site(folder).command, timeout=60)", False),
    ('def other(): Site(folder)\ndef test(): start({"timeout": "1s"})', False),
    ('def test():\n  "connectors: [{timeout: 1s}]"\n  Site(folder)  # timeout: 1s', False),
])
def test_a_common_word_counts_only_as_a_field_of_its_list(source, counts):
    assert any(is_set("connectors[].timeout", *scope) for scope in scopes(source)) == counts
