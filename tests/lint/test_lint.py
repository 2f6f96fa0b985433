"""Plants faults in a temporary tree that has the linter and its configuration, and no git history."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
DASHBOARD = "broker/admin/dashboard"
CONFIGURATION = [".clang-tidy", ".ruff.toml", ".mypy.ini", ".shellcheckrc", "CMakePresets.json"]
CONFIGURATION += [f"{DASHBOARD}/{name}" for name in ("package.json", "package-lock.json", "tsconfig.json")]

GOOD_CPP = "inline double Half(int n) { return n / 2.0; }\n"
BAD_CPP = "inline double Half(int n) { return n / 2 * 1.0; }\n"
GOOD_SHELL, BAD_SHELL = '#!/bin/sh\necho "$1"\n', "#!/bin/sh\necho $1\n"
GOOD_TYPES, BAD_TYPES = "def name() -> str:\n    return ''\n", "def name() -> str:\n    return 1\n"
# Type information from the page's packages is needed to see that this is a promise.
GOOD_TS = 'import mqtt from "mqtt";\nexport async function go() {\n  await mqtt.connectAsync("");\n}\n'


class Tree:
    def __init__(self, root):
        self.root = root
        self.sources = {}
        shutil.copytree(ROOT / "tests/lint", root / "tests/lint")
        for name in CONFIGURATION:
            self.write(name, (ROOT / name).read_text())
        # The linter's own files count as older here, so that each case runs one linter.
        self.older = [path.relative_to(root).as_posix() for path in (root / "tests/lint").glob("*.py")]
        (ROOT / "build/lint/tools").mkdir(parents=True, exist_ok=True)
        (root / "build/lint").mkdir(parents=True)
        (root / "build/lint/tools").symlink_to(ROOT / "build/lint/tools")
        self.add("broker/old.cc", "", older=True)
        self.add("tests/dashboard/api_types.sh", "#!/bin/sh\n", older=True)
        (root / "tests/dashboard/api_types.sh").chmod(0o755)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def add(self, name, text, older=False, target="library"):
        self.write(name, text)
        if older:
            self.older.append(name)
        if name.endswith(".cc"):
            self.sources[f"{self.root}/{name}"] = f"c++ -I{self.root} -std=c++20 -o CMakeFiles/{target}.dir/x.o -c {name}"

    def lint(self, *arguments, build=("--build", "build/given"), path=os.environ["PATH"], script="lint.py"):
        self.write("tests/lint/older_files.list", "\n".join(self.older))
        commands = [{"file": file, "command": command} for file, command in self.sources.items()]
        self.write("build/given/compile_commands.json", json.dumps(commands))
        command = [sys.executable, f"tests/lint/{script}", *build, *arguments]
        environment = {**os.environ, "PATH": path, "XDG_CACHE_HOME": str(self.root.parent / "cache")}
        done = subprocess.run(command, cwd=self.root, env=environment, capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    def with_idle_clang_tidy(self):
        """A PATH whose clang-tidy tells its version and can do nothing else."""
        self.write("build/bin/clang-tidy-14", f'#!/bin/sh\n[ "$1" = --version ] && exec {shutil.which("clang-tidy-14")} --version\n')
        (self.root / "build/bin/clang-tidy-14").chmod(0o755)
        return f"{self.root}/build/bin"

    def passes(self, *arguments, **options):
        code, output = self.lint(*arguments, **options)
        assert code == 0, output
        return output

    def fails(self, *arguments, **options):
        code, output = self.lint(*arguments, **options)
        assert code == 1 and "Traceback" not in output, output
        return output


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path.resolve() / "clone")


@pytest.mark.parametrize(
    ("name", "good", "bad", "rule"),
    [
        pytest.param("broker/new.cc", GOOD_CPP, BAD_CPP, "bugprone-integer-division", id="source"),
        pytest.param("tests/unit/new_test.cc", GOOD_CPP, BAD_CPP, "bugprone-integer-division", id="test-source"),
        pytest.param("broker/new.h", GOOD_CPP, BAD_CPP, "bugprone-integer-division", id="header-that-nobody-includes"),
        pytest.param("tests/new.c", GOOD_CPP, BAD_CPP, "bugprone-integer-division", id="c"),
        pytest.param("tests/new.py", BAD_TYPES, "print(nothing)\n", "F821", id="python"),
        pytest.param("tests/new", "#!/usr/bin/python3\n", "#!/usr/bin/python3\nprint(nothing)\n", "F821", id="python-without-suffix"),
        pytest.param("helm/new.py", GOOD_TYPES, BAD_TYPES, "return-value", id="python-types"),
        pytest.param("deploy/new.sh", GOOD_SHELL, BAD_SHELL, "SC2086", id="shell"),
        pytest.param(".ci/new", GOOD_SHELL, BAD_SHELL, "SC2086", id="shell-without-suffix"),
        pytest.param(f"{DASHBOARD}/src/new.tsx", GOOD_TS, GOOD_TS.replace("await ", ""), "no-floating-promises", id="slow-typescript"),
        pytest.param("tests/dashboard/new.mjs", "process.exit(0);\n", "proces.exit(0);\n", "no-undef", id="slow-javascript"),
    ],
)
def test_a_fault_fails_in_a_new_file_only(tree, name, good, bad, rule):
    tree.add(name, good)
    tree.passes()
    tree.add(name, bad)
    output = tree.fails()
    assert name in output and rule in output
    tree.older.append(name)
    tree.passes()


def test_older_files_give_no_findings_through_new_ones(tree):
    tree.add("broker/old.h", BAD_CPP, older=True)
    tree.add("broker/new.cc", '#include "broker/old.h"\n')
    tree.add("helm/old.py", BAD_TYPES, older=True)
    tree.add("helm/new.py", "import old\n\nprint(old.name())\n")
    tree.add("deploy/old.sh", BAD_SHELL, older=True)
    tree.add("deploy/new.sh", "#!/bin/sh\n. ./old.sh\n")
    output = tree.passes()
    assert all(f"{linter}: ok" in output for linter in ("clang-tidy", "mypy", "shellcheck"))
    assert "ESLint" not in output


def test_a_source_in_no_target_fails(tree):
    tree.write("broker/new.cc", GOOD_CPP)
    assert "broker/new.cc: is in no target" in tree.fails()


@pytest.mark.parametrize(("name", "text"), [("broker/new.cpp", GOOD_CPP), ("deploy/new", "#!/usr/bin/perl\n")])
def test_code_that_no_linter_reads_fails(tree, name, text):
    tree.add(name, text)
    assert f"{name}: no linter reads this file" in tree.fails()


def test_a_missing_linter_fails(tree):
    tree.add("broker/new.cc", GOOD_CPP)
    tree.add("deploy/new.sh", GOOD_SHELL)
    output = tree.fails(path=str(tree.root))
    assert "clang-tidy-14 is not installed" in output and "shellcheck is not installed" in output


def test_paths_choose_the_files(tree):
    tree.add("deploy/new.sh", BAD_SHELL)
    tree.add("tests/new.sh", GOOD_SHELL)
    assert "shellcheck: ok, 1 files" in tree.passes("tests/new.sh")
    assert "SC2086" in tree.fails("deploy")
    assert tree.lint("misspelt")[0] == 2


def test_two_targets_may_define_one_name(tree):
    tree.add("tests/unit/a_test.cc", GOOD_CPP, target="a")
    tree.add("tests/unit/b_test.cc", GOOD_CPP, target="b")
    tree.passes()
    tree.add("tests/unit/b_test.cc", BAD_CPP, target="b")
    assert "bugprone-integer-division" in tree.fails()


def test_findings_are_cached_until_an_included_file_changes(tree):
    tree.add("broker/new.cc", '#include "broker/old.h"\ndouble Half(Number n) { return n / 2 * 1.0; }\n')
    assert "file not found" in tree.fails()
    tree.add("broker/old.h", "using Number = double;\n", older=True)
    tree.passes()
    tree.add("broker/old.h", "using Number = int;\n")
    assert "bugprone-integer-division" in tree.fails()
    assert "bugprone-integer-division" in tree.fails(path=tree.with_idle_clang_tidy())
    tree.add("broker/old.h", "using Number = float;\n")
    assert "clang-tidy-14 failed with exit code 1" in tree.fails(path=tree.with_idle_clang_tidy())


def test_a_second_clone_uses_the_cache_for_equal_files_only(tmp_path):
    first, second = Tree(tmp_path / "first"), Tree(tmp_path / "second")
    for clone in (first, second):
        clone.add("broker/new.cc", GOOD_CPP)
    first.passes()
    second.passes(path=second.with_idle_clang_tidy())
    second.add("broker/new.cc", BAD_CPP)
    assert "bugprone-integer-division" in second.fails()


def test_the_analyzer_runs_with_all_only(tree):
    tree.add("broker/new.cc", "int Read() {\n  int* none = nullptr;\n  return *none;\n}\n")
    tree.passes()
    assert "clang-analyzer-core.NullDereference" in tree.fails("--all")


@pytest.mark.parametrize("faulty", ["broker/part3.cc", "broker/part3.h"])
def test_a_file_cannot_live_on_the_includes_of_its_neighbours(tree, faulty):
    tree.write("broker/common.h", '#pragma once\n#include "broker/base.h"\n')
    tree.write("broker/base.h", "#pragma once\n")
    tree.write("broker/thing.h", "#pragma once\nstruct Thing {};\n")
    lacking = '#include "broker/common.h"\nThing Make();\n'
    whole = '#include "broker/thing.h"\n' + lacking
    for number in range(10):
        tree.write(f"broker/part{number}.h", whole)
        tree.add(f"broker/part{number}.cc", f'{whole}#include "broker/part{number}.h"\n')
    tree.passes(script="alone.py")
    tree.write(faulty, lacking)
    output = tree.fails(script="alone.py")
    assert f"{faulty} does not compile by itself" in output and "of which 1 do not" in output


def test_without_a_build_folder_one_is_configured_and_kept_current(tree):
    project = "cmake_minimum_required(VERSION 3.25)\nproject(P CXX)\nset(CMAKE_EXPORT_COMPILE_COMMANDS ON)\n"
    project += "add_custom_command(OUTPUT made.h COMMAND touch made.h)\ninclude_directories(${PROJECT_BINARY_DIR})\n"
    tree.write("CMakeLists.txt", project + "add_library(library made.h broker/old.cc)\n")
    tree.write("broker/new.cc", '#include "made.h"\n' + GOOD_CPP)
    assert "is in no target" in tree.fails(build=())
    tree.write("CMakeLists.txt", project + "add_library(library made.h broker/old.cc broker/new.cc)\n")
    tree.passes(build=())


def test_the_list_of_older_files_changes_only_on_purpose():
    """It names the code files of commit 8d1647b. A line more would exempt a new file."""
    digest = hashlib.sha256((ROOT / "tests/lint/older_files.list").read_bytes()).hexdigest()
    assert digest == "24dc82df18c9903fc1f4e106a9aaf33553412a4c0be37f3b06d14edcc8dc32cf"
