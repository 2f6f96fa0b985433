"""Writes fixtures/publishers.tar.xz, a data directory whose messages carry their publisher; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_publishers.py
"""

import json
import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from connectors import Site  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from targets import WebServer  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder, WebServer() as web:
        web.answer = lambda request: 422 if b"dead" in request.body else 503
        with Site(pathlib.Path(folder), {"name": "h", "type": "http", "url": web.url, "from": ["t/#"], "publisher": True}) as site:
            device = site.join("pump")
            device.publish("t/a", b"dead", qos=1)
            site.wait(dead_letters=1)
            device.publish("t/a", b"queued", qos=1)
            site.wait(state="retrying")
            site.settle()
            site.end("kill")
        sent = {each["payload"]: each for request in web.requests for each in json.loads(request.body)}
        pack(FIXTURES / "publishers.tar.xz", {"data": site.data_dir}, {"kind": "single", "sent": sent})


if __name__ == "__main__":
    main()
