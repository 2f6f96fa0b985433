"""A data directory goes between builds with different versions of RocksDB: tests/compat/README.md."""

import struct

import pytest
import stored
from deployment import unpack
from targets import WebServer

pytestmark = pytest.mark.asan

XXH3, BLOCK_BASED_TABLE = 4, 0x88E241B785F4CFF7


def test_what_rocksdb_9_wrote_opens_whole(tmp_path):
    site, facts = unpack("rocksdb-9.10", tmp_path)
    assert any("rocksdb_version=9.10" in path.read_text() for path in tmp_path.glob("a/db/OPTIONS-*"))
    assert list(tmp_path.glob("a/db/*.sst"))
    with WebServer() as web, site:
        stored.configure_connector(site, web.url)
        stored.check_all(site.start().wait_whole(), facts, web)
        assert site.connect("last").retained("after/the/flush")["after/the/flush"].payload == b"in the log"


def test_this_build_writes_tables_that_rocksdb_7_reads(node):
    node.join("sleeper").subscribe("t", qos=1)
    node.end("stop")
    footers = {struct.unpack("<B40xIQ", table.read_bytes()[-53:]) for table in node.data_dir.glob("db/*.sst")}
    assert footers == {(XXH3, 5, BLOCK_BASED_TABLE)}
