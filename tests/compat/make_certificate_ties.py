"""Writes fixtures/certificate-ties.tar.xz, a data directory with a user that is tied to a certificate; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_certificate_ties.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from admin_document import api  # noqa: E402
from builtin_users import wait_for_users  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402
from support.broker import Broker  # noqa: E402


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        data = pathlib.Path(folder) / "a"
        with Broker.start(shards=1, data_dir=data) as broker:
            wait_for_users(broker)
            api(broker, "/api/v1/tenants/acme", "PUT", {})
            api(broker, "/api/v1/users", "POST", {"name": "charger", "tenant": "acme", "certificate": "SN1"}, status=201)
        pack(FIXTURES / "certificate-ties.tar.xz", {"a": data}, {"kind": "single"})


if __name__ == "__main__":
    main()
