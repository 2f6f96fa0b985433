#!/usr/bin/env python3
"""What a first `deploy/quickstart.sh` costs until the broker listens, for one commit or several.

    tests/bench/build.py 25255be HEAD

Each commit is built in a new folder with an empty compiler cache, one after the other, and compared with the first. The packages have to
be installed already. CPU is that of all processes that have ended when the broker listens; memory is that of the largest process.
"""

import argparse
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))

from support.broker import free_port  # noqa: E402


def children_cpu_seconds(pid):
    """The CPU time of all children that the process has waited for. The count outlasts the `exec` that starts the broker."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def measure(commit, folder):
    """(CPU seconds, seconds, MiB)"""
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    environment = {**os.environ, "CCACHE_DIR": f"{folder}/ccache", "XDG_STATE_HOME": f"{folder}/state", "SKEINMQ_ADMIN_LISTEN": ""}
    started, output = time.monotonic(), []
    with subprocess.Popen([f"{folder}/deploy/quickstart.sh", "--port", str(free_port())], env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, start_new_session=True) as script:
        try:
            for line in script.stdout:
                if "listener.ready" in line:
                    figures = children_cpu_seconds(script.pid), time.monotonic() - started
                    break
                output.append(line)
            else:
                sys.exit(f"build.py: the quickstart of {commit} has ended before a broker listened:\n{''.join(output[-30:])}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(script.pid, signal.SIGTERM)
        return *figures, os.wait4(script.pid, 0)[2].ru_maxrss / 1024


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("commits", nargs="+", metavar="COMMIT")
    commits = parser.parse_args().commits
    for commit in commits:
        if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}:deploy/quickstart.sh"], check=False).returncode != 0:
            parser.error(f"{commit} is no commit with deploy/quickstart.sh")
    print(f"{'commit':12}{'CPU s':>8}{'ratio':>8}{'seconds':>9}{'MiB':>8}", flush=True)
    first = None
    for commit in commits:
        with tempfile.TemporaryDirectory(prefix="skeinmq-build-", ignore_cleanup_errors=True) as folder:
            cpu, seconds, mebibytes = measure(commit, folder)
        first = first or cpu
        print(f"{commit:12.12}{cpu:8.0f}{cpu / first:8.2f}{seconds:9.0f}{mebibytes:8.0f}", flush=True)


if __name__ == "__main__":
    main()
