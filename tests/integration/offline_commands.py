"""Runs the commands that need no running node: `skeinmqctl store`, `skeinmqctl passwd` and `skeinmqd --check-config`."""

import json
import os
import pathlib
import subprocess

from mqtt_client import DEADLINE
from support.broker import BrokerError, program


def tool_program():
    path = os.environ.get("SKEINMQCTL") or pathlib.Path(program()).resolve().parents[1] / "skeinmqctl" / "skeinmqctl"
    if not os.access(path, os.X_OK):
        raise BrokerError(f"set SKEINMQCTL=/path/to/skeinmqctl: {path} is not an executable file")
    return str(path)


class Store:
    """The tool on one data directory."""

    def __init__(self, data_dir):
        self.data_dir = str(data_dir)

    def run(self, command, *arguments, code=0):
        """Standard output; the exit code must be `code`, and only a failure may write to standard error."""
        done = subprocess.run([tool_program(), "store", command, "--data-dir", self.data_dir, *arguments], capture_output=True,
                              text=True, timeout=120, check=False)
        assert done.returncode == code, f"exit code {done.returncode}\n{done.stdout}\n{done.stderr}"
        assert code != 0 or done.stderr == ""
        return done.stdout if code == 0 else done.stdout + done.stderr

    def json(self, command, *arguments):
        return json.loads(self.run(command, "--json", *arguments))

    def lines(self, *arguments):
        return [json.loads(line) for line in self.run("export", *arguments).splitlines()]


def verify(data_dir):
    return subprocess.run([tool_program(), "store", "verify", "--data-dir", data_dir], capture_output=True, text=True, errors="replace",
                          timeout=DEADLINE, check=False)


def passwd(*arguments, password=None, code=0):
    """Standard output and error; the exit code must be `code`."""
    done = subprocess.run([tool_program(), "passwd", *map(str, arguments)], input=None if password is None else password + "\n",
                          stdin=subprocess.DEVNULL if password is None else None, capture_output=True, text=True, timeout=60,
                          check=False)
    assert done.returncode == code, f"exit code {done.returncode}\n{done.stdout}\n{done.stderr}"
    assert code != 0 or done.stderr == ""
    assert password is None or len(password) < 4 or password not in done.stdout + done.stderr
    return done.stdout + done.stderr


def check_config(folder, config, code=0):
    """What --check-config writes to standard error."""
    (folder / "b.yaml").write_text(config)
    done = subprocess.run([program(), "--data-dir=data", "--check-config", "-c", "b.yaml"], cwd=folder, capture_output=True, text=True,
                          timeout=DEADLINE, check=False)
    assert done.returncode == code, done.stderr
    return done.stderr
