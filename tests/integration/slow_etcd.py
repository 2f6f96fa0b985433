"""A way to etcd on which single requests get stuck, while all others go through."""

import contextlib
import socket
import struct
import threading

DATA, HEADERS, SETTINGS, RST_STREAM = 0, 1, 4, 3
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload


def exactly(source, size):
    data = b""
    while len(data) < size:
        data += source.recv(size - len(data)) or _ended()
    return data


def _ended():
    raise ConnectionError


class SlowEtcd:
    """Forwards HTTP/2 to an etcd. A gRPC request that `sticks` (asked with its bytes) never gets there, as with a member that hangs: its
    sender hears nothing. release() has etcd carry all of them out, long after their senders have given up."""

    def __init__(self, etcd):
        self.etcd, self.sticks, self.stuck, self.sockets = etcd, lambda request: False, [], []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def __getattr__(self, name):
        return getattr(self.etcd, name)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, far = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.etcd.port))
                self.sockets += [near, far]
                threading.Thread(target=self.ask, args=(near, far), daemon=True).start()
                threading.Thread(target=self.answer, args=(far, near), daemon=True).start()

    def ask(self, near, far):
        with contextlib.suppress(OSError):
            far.sendall(exactly(near, len(PREFACE)))
            ignored, parts = set(), {}
            while True:
                head = exactly(near, 9)
                payload = exactly(near, int.from_bytes(head[:3], "big"))
                stream = int.from_bytes(head[5:], "big")
                if head[3] == DATA and stream not in ignored:
                    request = parts.pop(stream, b"") + payload
                    if len(request) < 5 + int.from_bytes(request[1:5], "big"):  # flow control has split it
                        parts[stream] = request
                    elif self.sticks(request):
                        self.stuck.append(request)
                        ignored.add(stream)
                if stream not in ignored:
                    far.sendall(head + payload)

    @staticmethod
    def answer(far, near):
        with contextlib.suppress(OSError):
            while data := far.recv(65536):
                near.sendall(data)

    def release(self):
        """Returns how many there were; etcd has answered them."""
        for request in self.stuck:
            self.call("/etcdserverpb.KV/Txn", request)
        return len(self.stuck)

    def call(self, path, request):
        def field(name, value):
            return b"\x00" + bytes([len(name)]) + name + bytes([len(value)]) + value
        fields = [(b":method", b"POST"), (b":scheme", b"http"), (b":path", path.encode()), (b":authority", b"etcd"), (b"te", b"trailers"),
                  (b"content-type", b"application/grpc")]
        with socket.create_connection(("127.0.0.1", self.etcd.port), 10) as direct:
            direct.sendall(PREFACE + frame(SETTINGS, 0, 0) + frame(HEADERS, 4, 1, b"".join(field(*each) for each in fields)) +
                           frame(DATA, 1, 1, request))
            while True:
                head = exactly(direct, 9)
                exactly(direct, int.from_bytes(head[:3], "big"))
                if head[3] == RST_STREAM or (head[3] == HEADERS and head[4] & 1):  # the end of the answer
                    return

    def stop(self):
        for each in (self.listener, *self.sockets):
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()
        self.etcd.stop()
