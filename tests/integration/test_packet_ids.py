"""A session's packet ids go on from what the data directory has; see tests/compat/README.md."""

import pytest
from deployment import unpack
from mqtt_client import Client
from persistence import LASTING

pytestmark = pytest.mark.asan


def test_the_stored_form_opens(tmp_path):
    site, _ = unpack("packet-ids", tmp_path)
    with site:
        address = site.start().wait_whole().nodes["a"].address
        for client_id, packet_id in {"in-row": 4, "in-log": 4, "connected": 20_004}.items():
            client = Client(address, 5).handshake(client_id, clean=False, props=LASTING)
            Client(address, 5).handshake().publish(client_id, b"new", qos=1)
            client.take(payload=b"new", packet_id=packet_id)
