"""A new user's machine: a clone in which deploy/quickstart.sh finds the programs built, and a network that has the manual's ports free."""

import os
import pathlib
import shutil
import signal
import tempfile

from network import Network, run
from support.broker import program, wait_until
from support.terminal import Terminal

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATIENCE = 120
CMAKE = """#!/bin/sh
[ "$1" = --build ] || exit 0
for program in skeinmqd skeinmqctl skeinmq-bench; do
  case " $* " in *" $program "*) ;; *) continue ;; esac
  mkdir -p "$2/cmd/$program"
  ln -sf "$BUILT/$program/$program" "$2/cmd/$program/"
done
"""


class FreshClone:
    """A context. Its end kills all that still runs on the machine."""

    def __init__(self) -> None:
        self.home = pathlib.Path(tempfile.mkdtemp(prefix="skeinmq-reader-"))
        self.home.chmod(0o755)  # for the user postgres, who cannot reach pytest's folders
        self.folder = self.home / "skeinmq"
        shutil.copytree(ROOT / "deploy", self.folder / "deploy")
        (self.home / "bin").mkdir()
        (self.home / "bin/cmake").write_text(CMAKE)
        (self.home / "bin/cmake").chmod(0o755)
        self.built = pathlib.Path(program()).resolve().parents[1]
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("SKEINMQ", "XDG", "PG"))}
        self.environment = {**inherited, "PATH": f"{self.home}/bin:{os.environ['PATH']}", "HOME": str(self.home),
                            "TMPDIR": str(self.home), "BUILT": str(self.built)}
        self.terminals: list[Terminal] = []
        self.network = Network()
        self.machine = self.network.add("reader")

    def __enter__(self) -> "FreshClone":
        return self

    def __exit__(self, *_: object) -> None:
        try:
            for file in self.home.rglob("postmaster.pid"):  # a killed PostgreSQL would leave its shared memory behind
                os.kill(int(file.read_text().split()[0]), signal.SIGQUIT)
                wait_until(lambda file=file: not file.exists(), PATIENCE, "PostgreSQL has stopped")
        finally:
            self.network.remove()
        for terminal in self.terminals:
            terminal.close()
        shutil.rmtree(self.home)

    def terminal(self, **variables: str) -> Terminal:
        # A test run in the background would pass on that it ignores Ctrl-C.
        launcher = [*self.machine.launcher, "env", "--default-signal=INT,HUP"]
        self.terminals.append(Terminal(self.folder, {**self.environment, **variables}, launcher))
        return self.terminals[-1]

    def start(self, command: str, ready: str, **variables: str) -> Terminal:
        """Runs a command in place of a new terminal's shell, and waits for the pattern `ready`."""
        terminal = self.terminal(**variables)
        terminal.begin(f"exec {command}\n")
        terminal.wait(ready, PATIENCE)
        return terminal

    def processes(self) -> list[str]:
        return run("ip", "netns", "pids", self.machine.namespace).split()
