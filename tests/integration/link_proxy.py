"""A proxy before a node's cluster port that records each connection, and slows, stalls or cuts those of one kind."""

import contextlib
import queue
import socket
import threading
import time

from support.broker import free_port

MAIL_MAGIC = b"SKEINMQ1"
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


class Connection:
    """What has gone through one connection: `up` from the caller, `down` to it."""

    def __init__(self, near, far):
        self.sockets, self.up, self.down = (near, far), bytearray(), bytearray()
        self.flowing = threading.Event()
        self.flowing.set()

    @property
    def protocol(self):
        """One of "mail" and "grpc"; None before the first bytes."""
        return "mail" if self.up.startswith(MAIL_MAGIC) else "grpc" if self.up.startswith(HTTP2_PREFACE) else None

    def calls(self, method):
        return f"/skein.cluster.v1.Peer/{method}".encode() in self.up

    def carried(self, text):
        return text.encode() in self.up or text.encode() in self.down

    def message_sizes(self):
        """Of the caller's gRPC messages, on a connection with one stream."""
        frames, data, at = bytes(self.up), bytearray(), len(HTTP2_PREFACE)
        while at + 9 <= len(frames):
            end = at + 9 + int.from_bytes(frames[at:at + 3], "big")
            if frames[at + 3] == 0:  # DATA
                data += frames[at + 9:end]
            at = end
        sizes, at = [], 0
        while at + 5 <= len(data):
            sizes.append(int.from_bytes(data[at + 1:at + 5], "big"))
            at += 5 + sizes[-1]
        return sizes

    def stall(self):
        """Nothing more is read or forwarded, and neither end is told."""
        self.flowing.clear()

    def cut(self):
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
        self.flowing.set()


class LinkProxy:
    """`delays`: seconds by protocol, in both directions."""

    def __init__(self, target_port):
        self.target_port = target_port
        self.delays, self.connections = {}, []
        self.late = {}  # further seconds for data that contains these bytes
        self.port = free_port()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        self.acceptor = threading.Thread(target=self._accept, daemon=True)
        self.acceptor.start()

    def route_streams(self):
        return [each for each in self.connections if each.calls("ReplicateRoutes")]

    def protocols_that_carried(self, text):
        return {each.protocol for each in self.connections if each.carried(text)}

    def stop(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.acceptor.join()
        self.listener.close()
        for connection in self.connections:
            connection.cut()
            for each in connection.sockets:
                each.close()

    def _accept(self):
        while True:
            try:
                near = self.listener.accept()[0]
            except OSError:
                return
            try:
                far = socket.create_connection(("127.0.0.1", self.target_port))
            except OSError:
                near.close()
                continue
            connection = Connection(near, far)
            self.connections.append(connection)
            for source, sink, record in ((near, far, connection.up), (far, near, connection.down)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                under_way = queue.SimpleQueue()
                threading.Thread(target=self._read, args=(connection, source, record, under_way), daemon=True).start()
                threading.Thread(target=self._write, args=(connection, sink, under_way), daemon=True).start()

    def _read(self, connection, source, record, under_way):
        data = None
        while data != b"":
            try:
                data = source.recv(1 << 16)
            except OSError:
                data = b""
            connection.flowing.wait()
            record += data
            late = sum(seconds for words, seconds in self.late.items() if words in data)
            under_way.put((time.monotonic() + late + self.delays.get(connection.protocol, 0), data))

    @staticmethod
    def _write(connection, sink, under_way):
        try:
            while True:
                due, data = under_way.get()
                time.sleep(max(0, due - time.monotonic()))
                if not data:
                    sink.shutdown(socket.SHUT_WR)
                    return
                sink.sendall(data)
        except OSError:
            connection.cut()
