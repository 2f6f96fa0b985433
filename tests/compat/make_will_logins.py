"""Writes fixtures/will-logins.tar.xz, a data directory with delayed wills and the files of their credentials; see README.md.

    SKEINMQD=PATH/TO/skeinmqd python3 tests/compat/make_will_logins.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from deployment import FIXTURES, pack  # noqa: E402
from will_credentials import Credentials  # noqa: E402

KEPT = ("a", "users", "keys", "authorities.pem", "crl.pem", "tls/ca.pem", "tls/crl.pem", "tls/server.pem", "tls/server.key")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as folder:
        credentials = Credentials(folder)
        with credentials.start():
            credentials.leave_wills()
        pack(FIXTURES / "will-logins.tar.xz", {name: credentials.folder / name for name in KEPT}, {"kind": "single"})


if __name__ == "__main__":
    main()
