"""Devices that connect as a fleet's do, all on one thread. They speak MQTT 3.1.1.

A device connects with a retained will, subscribes to three filters of its own, and publishes a retained status with QoS 1.
"""

import contextlib
import dataclasses
import itertools
import select
import socket
import ssl
import time
from collections.abc import Iterator, Sequence

from nodes import SECONDS, wire

READINGS = "fleet/+/reading"
READING = bytes(256)
ANSWERS = {wire.CONNACK: "CONNACK", wire.SUBACK: "SUBACK", wire.PUBACK: "PUBACK"}


@dataclasses.dataclass(frozen=True)
class Habit:
    durable: bool
    leaves: bool = False  # it disconnects after its last PUBACK
    reads: bool = False  # it also publishes a reading
    tls: ssl.SSLContext | None = None


class Device:
    def __init__(self, name: str, port: int, habit: Habit):
        own = f"fleet/{name}"
        will = wire.will(f"{own}/status", b"offline", qos=1, retain=True)
        self.requests = [wire.connect(4, name, clean=not habit.durable, keep_alive=600, will=will),
                         wire.subscribe(4, 1, [(f"{own}/{leaf}", 1) for leaf in ("config", "firmware/+", "cmd/#")]),
                         wire.publish(4, f"{own}/status", b"online", 1, 2, retain=True),
                         *([wire.publish(4, f"{own}/reading", READING, 1, 3)] if habit.reads else [])]
        self.port, self.habit, self.asked_at, self.shakes = port, habit, 0.0, habit.tls is not None
        self.socket = socket.socket()

    def begin(self) -> None:
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.connect(("127.0.0.1", self.port))
        self.socket.setblocking(False)
        if self.habit.tls is None:
            self.ask()
            return
        self.socket = self.habit.tls.wrap_socket(self.socket, server_hostname="localhost", do_handshake_on_connect=False)
        self.on_readable({})

    def ask(self) -> None:
        self.asked_at = time.perf_counter()
        self.socket.send(self.requests.pop(0))

    def on_readable(self, waits: dict[str, list[float]]) -> bool:
        """Returns true when its last request is answered."""
        try:
            if self.shakes and isinstance(self.socket, ssl.SSLSocket):
                self.socket.do_handshake()
                self.shakes = False
                self.ask()
                return False
            answer = self.socket.recv(64)
        except ssl.SSLWantReadError:
            return False
        kind = answer[0] >> 4 if answer else None
        if kind not in ANSWERS or (kind != wire.PUBACK and answer[-1] > 1):
            raise ConnectionError(f"a device got {answer!r}")
        waits.setdefault(ANSWERS[kind], []).append(time.perf_counter() - self.asked_at)
        if not self.requests:
            return True
        self.ask()
        return False

    def leave(self) -> None:
        with contextlib.suppress(OSError), self.socket:
            self.socket.send(wire.disconnect(4))


class Fleet(contextlib.ExitStack):
    """Its devices take turns at the ports. Those that stay leave when it is closed."""

    def __init__(self, ports: Sequence[int]):
        super().__init__()
        self.ports = itertools.cycle(ports)
        self.waits: dict[str, list[float]] = {}  # in seconds, by the kind of answer

    def make(self, names: Iterator[str], count: int, habit: Habit) -> list[Device]:
        return [Device(name, next(self.ports), habit) for name in itertools.islice(names, count)]

    def play(self, devices: list[Device], at_once: int, pause: float = 0) -> None:
        """Returns when all are answered. A device begins `pause` seconds after the one before it, or when there is room."""
        waiting, busy, due = devices[::-1], {}, time.monotonic()
        with select.epoll() as poller:
            while waiting or busy:
                while waiting and len(busy) < at_once and time.monotonic() >= due:
                    (device := waiting.pop()).begin()
                    busy[device.socket.fileno()] = device
                    poller.register(device.socket, select.EPOLLIN)
                    due += pause
                paced = waiting and len(busy) < at_once
                events = poller.poll(max(0.0, due - time.monotonic()) if paced else SECONDS)
                if not events and not paced:
                    raise TimeoutError(f"{len(busy)} devices are not answered")
                for fd, _ in events:
                    if busy[fd].on_readable(self.waits):
                        poller.unregister(fd)
                        self.finish(busy.pop(fd))

    def finish(self, device: Device) -> None:
        if device.habit.leaves:
            device.leave()
        else:
            self.callback(device.leave)
