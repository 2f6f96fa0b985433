"""Devices on mbedTLS (drivers/mbedtls_pipe.c), and listeners for them."""

import functools
import pathlib
import select
import socket
import subprocess
import tempfile

from mqtt_client import DEADLINE, Client
from secure import NO_RULES

KEY = "sixteen bytes..."
LOGINS = NO_RULES + "reload: {watch: false}\nauthentication: [{name: keys, type: psk}, {name: certificates, type: certificate}]\n"
REFUSED = "failed: handshake"


@functools.cache
def compiled():
    """The folder with the program."""
    folder = tempfile.TemporaryDirectory(prefix="skeinmq-mbedtls-")
    source = pathlib.Path(__file__).parent / "drivers/mbedtls_pipe.c"
    subprocess.run(["cc", "-Wall", "-Wextra", "-o", f"{folder.name}/pipe", source, "-lmbedtls", "-lmbedx509", "-lmbedcrypto"], check=True)
    return folder


class Device(Client):
    """`tls` is "full", "resumed" or REFUSED. After the `with` block, `largest_record` has bytes on the wire."""

    def __init__(self, port, session, login, cipher=""):
        with socket.create_server(("127.0.0.1", 0)) as server:
            super().__init__(server.getsockname(), 5)
            with server.accept()[0] as end:
                self.process = subprocess.Popen([f"{compiled().name}/pipe", str(port), session, cipher, *login],
                                                stdin=end, stdout=subprocess.PIPE, bufsize=0)
        assert select.select([self.process.stdout], [], [], DEADLINE)[0], "the handshake does not end"
        self.tls = self.process.stdout.readline().decode().split(": -0x")[0].strip()
        self.largest_record = None

    def ask_by_websocket(self, packets, answer):
        """Upgrades the connection, sends up to 125 bytes, and reads until the answer has come."""
        upgrade = (b"GET /mqtt HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                   b"Sec-WebSocket-Protocol: mqtt\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
        for request, end in [(upgrade, b"\r\n\r\n"), (bytes([0x82, 0x80 | len(packets), 0, 0, 0, 0]) + packets, answer)]:
            self.send(request)
            heard = b""
            while end not in heard:
                more = self.socket.recv(65536)
                assert more, heard
                heard += more

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
        said = self.process.communicate(timeout=DEADLINE)[0]
        self.largest_record = int(said) if said else None


def handshake_of(*arguments):
    with Device(*arguments) as device:
        if device.tls != REFUSED:
            device.handshake()
        return device.tls


def write_keys(file, **keys):
    file.write_text("".join(f"{identity}:{key.encode().hex()}\n" for identity, key in keys.items()))
    return file


def key_listener(file, port=0):
    return f"tls://127.0.0.1:{port}?psk_file={file}&psk_hint=plant&authentication=keys"
