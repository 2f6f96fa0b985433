"""Writes fixtures/odd-users.tar.xz with the skeinmqd of release 25255be, which took what is refused today; see README.md.

    SKEINMQD=PATH/TO/ITS/skeinmqd python3 tests/compat/make_odd_users.py
"""

import pathlib
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS), str(TESTS / "integration"), str(TESTS / "conformance")]

from admin_document import api  # noqa: E402
from builtin_users import start_node  # noqa: E402
from deployment import FIXTURES, pack  # noqa: E402

ODD = [{"deny": ["all"], "clients": ["*-test"]}, {"allow": ["all"], "topics": ["odd/#"]}]


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="skeinmq-fixtures-") as name:
        node = start_node(pathlib.Path(name))
        api(node, "/api/v1/roles/odd", "PUT", {"rules": ODD})
        users = [{"name": "one", "client_id": "same", "roles": ["odd"]}, {"name": "two", "client_id": "same", "rules": ODD}]
        made = api(node, "/api/v1/user-changes", "POST", {"users": users})
        node.stop()
        passwords = {each["name"]: each["password"] for each in made["passwords"]}
        pack(FIXTURES / "odd-users.tar.xz", {"data": pathlib.Path(name) / "data"}, {"passwords": passwords})


if __name__ == "__main__":
    main()
