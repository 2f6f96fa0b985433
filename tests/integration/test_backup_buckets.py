"""Backups to buckets that are busy, or that have Object Lock. The buckets are mocks of what Amazon documents."""

import pytest
from admin_client import ctl
from s3 import KEYS, SmallS3
from support.broker import Broker

pytestmark = pytest.mark.asan

SLOW_DOWN = 503, b"<Error><Code>SlowDown</Code></Error>"


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    with Broker.start(shards=1, data_dir=tmp_path_factory.mktemp("data")) as running:
        yield running


@pytest.fixture
def bucket(monkeypatch):
    server = SmallS3()
    for name, value in {**KEYS, "AWS_ENDPOINT_URL": server.url, "no_proxy": "127.0.0.1"}.items():
        monkeypatch.setenv(name, value)
    yield server
    server.stop()


def backup(single, code=0):
    return ctl("backup", "one", "--to", "s3://backups", "--server", single.admin_url(), code=code)


def refusing_the_manifest(method, *answers):
    left = list(answers)
    return lambda command, path, headers: command == method and path.endswith("manifest.json") and left and left.pop()


def test_each_file_has_the_checksum_that_object_lock_needs(single, bucket):
    bucket.refuse = lambda command, path, headers: command == "PUT" and "Content-MD5" not in headers and (400, b"")
    backup(single)
    assert "/backups/one/manifest.json" in bucket.objects


def test_the_manifest_is_sent_again_and_read_again(single, bucket, tmp_path):
    bucket.refuse = refusing_the_manifest("PUT", SLOW_DOWN, SLOW_DOWN)
    node = backup(single).partition(":")[0]
    bucket.refuse = refusing_the_manifest("GET", SLOW_DOWN)
    ctl("restore", "--from", "s3://backups/one", "--node", node, "--data-dir", tmp_path)


def test_a_backup_is_not_overwritten_when_its_manifest_cannot_be_read(single, bucket):
    bucket.refuse = refusing_the_manifest("GET", (403, b""))  # as without the right to list the bucket
    backup(single)
    before = dict(bucket.objects)
    bucket.refuse = refusing_the_manifest("GET", SLOW_DOWN)
    assert "there already" in backup(single, code=1)
    bucket.refuse = refusing_the_manifest("GET", (400, b"<Error><Code>ExpiredToken</Code><Message>It has \x1b expired.</Message></Error>"))
    assert "400 ExpiredToken: It has \\x1b expired." in backup(single, code=1)
    assert bucket.objects == before
