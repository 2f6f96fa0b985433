"""deploy/quickstart.sh on a system without apt, with stand-ins for the build. test_demo.py runs it with the real programs."""

import os
import pathlib
import shutil
import signal
import subprocess

import pytest
from support.terminal import Terminal

pytestmark = pytest.mark.release  # it starts no broker

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATIENCE = 60
TOOLS = ("bash", "cat", "dirname", "flock", "mkdir", "nice", "nproc", "sleep", "true", "uname", "chmod")
NOTHING = "#!/bin/sh\n"
NODE = {"node": NOTHING, "npm": NOTHING}
# Stands for a compiler and its libraries. With a pipe named `slow` it builds skeinmqctl only after it has read an exit code from there.
CMAKE = r"""#!/bin/sh
echo "cmake $*"
[ "$1" = --build ] || exit 0
case $* in *skeinmqctl*) [ ! -p "$HOME/slow" ] || exit "$(cat "$HOME/slow")" ;; esac
[ ! -e "$2/cmd/skeinmqd/skeinmqd" ] || exit 0 # a program that is being written cannot be started
mkdir -p "$2/cmd/skeinmqd"
printf '#!/bin/sh\n[ "$1" != --version ] || exit 0\necho serving\nexec sleep 600\n' >"$2/cmd/skeinmqd/skeinmqd"
chmod +x "$2/cmd/skeinmqd/skeinmqd"
"""


def system_with(folder, **scripts):
    """The environment of a system whose PATH has only TOOLS and these scripts."""
    shutil.copytree(ROOT / "deploy", folder / "deploy")
    (tools := folder / "bin").mkdir()
    for name in set(TOOLS) - set(scripts):
        (tools / name).symlink_to(shutil.which(name))
    for name, text in scripts.items():
        (tools / name).write_text(text)
        (tools / name).chmod(0o755)
    return {"PATH": str(tools), "HOME": str(folder)}


def build_only(folder, *arguments, **scripts):
    return subprocess.run([folder / "deploy/quickstart.sh", "--build-only", *arguments], env=system_with(folder, **scripts),
                          capture_output=True, text=True, timeout=PATIENCE, check=False)


@pytest.fixture
def serve(tmp_path):
    """serve(arguments, **scripts) returns the terminal in which the quickstart has started the broker."""
    terminals = []

    def start(arguments="", **scripts):
        terminals.append(Terminal(tmp_path, system_with(tmp_path, cmake=CMAKE, **scripts)))
        terminals[-1].begin(f"deploy/quickstart.sh {arguments}\n")
        terminals[-1].wait("^serving$", PATIENCE)
        return terminals[-1]
    yield start
    for terminal in terminals:
        os.killpg(terminal.shell.pid, signal.SIGKILL)  # a test run in the background ignores Ctrl-C
        terminal.close()


def test_it_builds_both_programs_and_the_dashboard_with_what_is_installed(tmp_path):
    done = build_only(tmp_path, cmake=CMAKE, **NODE)
    assert done.returncode == 0 and "--target skeinmqd skeinmqctl" in done.stdout, done
    assert "-DSKEIN_WERROR=OFF" in done.stdout and "-DSKEINMQ_DASHBOARD=true" in done.stdout


def test_only_the_demo_builds_the_generator(tmp_path):
    assert "--target skeinmqd skeinmqctl skeinmq-bench\n" in build_only(tmp_path / "demo", "--demo", cmake=CMAKE, **NODE).stdout
    assert "--target skeinmqd skeinmqctl\n" in build_only(tmp_path / "plain", cmake=CMAKE, **NODE).stdout


@pytest.mark.parametrize(("arguments", "reason"), [("--listen tcp://127.0.0.1:1", "give --port"), ("-- --data-dir a", "no skeinmqd flags")])
def test_the_demo_keeps_to_its_own_listener_and_data(tmp_path, arguments, reason):
    done = build_only(tmp_path, "--demo", *arguments.split())
    assert done.returncode == 2 and reason in done.stderr, done


@pytest.mark.parametrize(("code", "news"), [(0, "Built skeinmqctl: "), (1, r"skeinmqctl was not built; see .*skeinmqctl\.log")])
def test_the_broker_serves_while_skeinmqctl_is_built(serve, tmp_path, code, news):
    os.mkfifo(tmp_path / "slow")
    terminal = serve(**NODE)
    terminal.wait(r"http://127\.0\.0\.1:9883/dashboard/", PATIENCE)
    (tmp_path / "slow").write_text(str(code))
    terminal.wait(news, PATIENCE)


def test_without_the_dashboard_it_prints_no_address_of_one(serve):
    terminal = serve("--no-dashboard")
    assert "-DSKEINMQ_DASHBOARD=false" in terminal.text and "/dashboard/" not in terminal.text


@pytest.mark.parametrize(("scripts", "reason"), [
    ({}, "cmake is not installed"),
    ({"cmake": CMAKE, "node": NOTHING}, "the dashboard needs Node.js 18 and npm: install them, or add --no-dashboard"),
    ({"cmake": "#!/bin/sh\nexit 1\n", **NODE}, "a tool or a library is missing"),
    ({"uname": "#!/bin/sh\necho Darwin\n"}, "Linux only"),
])
def test_it_names_the_container_when_it_cannot_build(tmp_path, scripts, reason):
    done = build_only(tmp_path, **scripts)
    assert done.returncode == 1 and reason in done.stderr and "docker build -f deploy/Dockerfile" in done.stderr, done
