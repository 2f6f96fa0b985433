"""The limits of retained messages follow the node's size, unless they are configured."""

import pathlib
import shutil

import pytest
from support.broker import Broker
from support.metrics import value

pytestmark = pytest.mark.release

GIB = 1 << 30


@pytest.mark.parametrize(("memory", "configured", "messages"),
                         [("4GiB", False, 8_000_000), ("256MiB", False, 1_000_000), ("4GiB", True, 1_000_000)])
def test_limits(tmp_path: pathlib.Path, memory: str, configured: bool, messages: int) -> None:
    limits = {"limits.max_retained_messages": 1_000_000, "limits.max_retained_bytes": "1GiB"} if configured else {}
    node = Broker.start(data_dir=tmp_path / "new", settings={"limits.max_client_memory": memory, **limits})
    try:
        assert value(node, "skeinmq_retained_messages_limit") == messages
        gib = 1 if configured else max(1, shutil.disk_usage(tmp_path).total // 8 // GIB)
        assert value(node, "skeinmq_retained_limit_bytes") == gib * GIB
    finally:
        node.discard()
