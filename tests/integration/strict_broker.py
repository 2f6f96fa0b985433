"""A mock of hosted MQTT brokers: it has the limits that AWS IoT Core, Azure Event Grid and EMQX document, as a test chooses them."""

import collections
import contextlib
import socketserver
import threading
import time

import mqtt_wire as wire

CLOSE = "close"


def at_most(rate, beyond):
    """For `on_publish`: takes so many messages in any second, and answers the others with `beyond`."""
    taken = collections.deque(maxlen=rate)

    def answer(_topic):
        if len(taken) == rate and time.monotonic() - taken[0] < 1:
            return beyond
        taken.append(time.monotonic())
        return 0
    return answer


class Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def read(self):
        first, size = self.rfile.read(1)[0], 0
        for shift in range(0, 28, 7):
            size |= ((digit := self.rfile.read(1)[0]) & 127) << shift
            if digit < 128:
                break
        return first >> 4, first & 15, wire.Reader(self.rfile.read(size))

    def properties(self, body):
        return body.take(body.varint()) if self.version == 5 else b""

    def handle(self):
        with contextlib.suppress(IndexError, OSError):
            if self.connect(self.read()[2]):
                while self.answer(*self.read()) != CLOSE:
                    pass

    def connect(self, body):
        body.text()
        self.version = body.take(4)[0] & 127
        self.server.connects.append(marked := b"skeinmq-bridge" in self.properties(body))
        reason = 0x83 if marked and self.server.refuses_user_properties else 0
        said = wire.properties(self.server.connack) if self.version == 5 else b""
        self.wfile.write(wire.packet(wire.CONNACK, 0, bytes([self.server.has_session and not reason, reason]) + said))
        self.server.has_session |= not reason
        return not reason

    def answer(self, kind, flags, body):
        if kind == wire.PINGREQ:
            self.wfile.write(wire.packet(wire.PINGRESP, 0, b""))
        elif kind == wire.PUBREL and self.server.completes:
            self.wfile.write(wire.ack(self.version, wire.PUBCOMP, body.u16()))
        elif kind == wire.SUBSCRIBE:
            return self.subscribe(body)
        elif kind == wire.PUBLISH:
            return self.publish(flags >> 1 & 3, flags & 1, body)
        return None

    def subscribe(self, body):
        packet_id, _, topic, qos = body.take(2), self.properties(body), body.text(), body.byte() & 3
        reason = self.server.on_subscribe(topic, qos)
        if reason not in (None, CLOSE):
            self.server.subscribed[topic] = reason
            self.wfile.write(wire.packet(wire.SUBACK, 0, packet_id + b"\0" * (self.version == 5) + bytes([reason])))
        return reason

    def publish(self, qos, retain, body):
        topic, packet_id = body.text(), qos and body.u16()
        reason = self.server.on_publish(topic)
        if reason == 0:
            self.server.taken.append(topic)
            self.properties(body)
            if retain:
                self.server.retained[topic] = body.rest()
        if qos and reason not in (None, CLOSE):
            self.wfile.write(wire.ack(self.version, wire.PUBACK if qos == 1 else wire.PUBREC, packet_id, reason or None))
        return reason


class StrictBroker(socketserver.ThreadingTCPServer):
    """`on_publish(topic)` and `on_subscribe(filter, qos)` give a reason code, None for no answer, or CLOSE. It always answers PINGREQ."""
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Connection)
        self.url = f"mqtt://127.0.0.1:{self.server_address[1]}"
        self.on_publish, self.on_subscribe = lambda topic: 0, lambda topic, qos: qos
        self.connack, self.refuses_user_properties, self.completes, self.has_session = [(wire.RECEIVE_MAXIMUM, 100)], False, True, False
        self.connects, self.taken, self.subscribed = [], [], {}  # of each CONNECT: whether it had the bridge's user property
        self.retained = {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.socket.close()
