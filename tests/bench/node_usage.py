"""What a long run reads of its nodes from outside: memory, disk and logs."""

import contextlib
import pathlib
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator

from nodes import EtcdCluster

MIB = 1 << 20


def anonymous_bytes(pid: int) -> int:
    """Resident memory without the pages of files (RssAnon); 0 for a process that has ended."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        if found := re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text()):
            return int(found[1]) * 1024
    return 0


def disk_bytes(folder: pathlib.Path) -> int:
    total = 0
    for file in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):  # a compaction has removed it
            total += file.stat().st_size
    return total


@contextlib.contextmanager
def keep_logs(cluster: EtcdCluster) -> Iterator[None]:
    """After a failure, saves the logs of the running nodes and the *.log files of the cluster's folder."""
    try:
        yield
    except BaseException:
        kept = pathlib.Path(tempfile.mkdtemp(prefix="skeinmq-logs-"))
        for name, node in cluster.nodes.items():
            (kept / f"{name}.log").write_text(node.log())
        for file in cluster.folder.glob("*.log"):
            shutil.copy(file, kept)
        print(f"The logs are in {kept}", file=sys.stderr, flush=True)
        raise
