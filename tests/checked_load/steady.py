"""Clients for a load that runs beside a test: QoS 1, and a new attempt after every refusal. They run on the thread of their Fleet."""

import asyncio
import math
import random
import time
from typing import NamedTuple

import mqtt_wire as wire
from checked_load.client import Client
from checked_load.connection import Connection
from checked_load.publisher import Publisher
from checked_load.subscriber import Subscriber


class Policy(NamedTuple):
    """When a client gives a connection up, and when it tries again. Times are seconds."""

    session_expiry: int                 # 0: a clean session with each connection
    retry_pause: tuple                  # between two attempts to connect: drawn from this range
    connect_timeout: float
    connack_timeout: float
    answer_timeout: float = math.inf    # for PUBACK, SUBACK and PINGRESP
    answer_required: bool = False       # that timeout is a violation
    ping_after: float = math.inf        # of silence
    first_pause: float | None = None    # instead of retry_pause, after a connection that was served
    refusal_pause: float | None = None  # until a refused PUBLISH is repeated; None: on a new connection
    subscribe_again: bool = False       # after a refused SUBSCRIBE, on a new connection; otherwise the refusal is a violation


class StrictConnection(Connection):
    decode = staticmethod(wire.decode)


class SteadyClient(Client):
    """Comes before Publisher or Subscriber among the bases. It tries the fleet's addresses in turn, from the one after `offset`."""

    excused = range(256)

    def __init__(self, fleet, name, version, policy, offset, **fields):
        super().__init__(fleet, name, version, **fields)
        self.policy, self.attempts = policy, offset
        self.expiry, self.clean = policy.session_expiry, not policy.session_expiry
        self.connects, self.pongs = 0, 0
        self.outages, self.lost_at = [], None  # seconds from each end of a served connection to the next CONNACK
        self.silent_since, self.pinged = 0.0, False

    def connect_fields(self):
        return {**super().connect_fields(), **self.world.credentials()}

    def waits_for_answer(self):
        raise NotImplementedError

    def stop(self):
        self.wanted.clear()
        if self.task:
            self.task.cancel()
        self.offline()

    async def stay(self):
        while self.wanted.is_set():
            before = self.connects
            await self.dial()
            while self.link is not None:
                self.changed.clear()
                await self.changed.wait()
            first = self.connects > before and self.policy.first_pause is not None
            await asyncio.sleep(self.policy.first_pause if first else random.uniform(*self.policy.retry_pause))

    async def open_link(self):
        addresses = self.world.addresses()
        if not addresses:
            raise ConnectionRefusedError
        self.attempts += 1
        async with asyncio.timeout(self.policy.connect_timeout):
            address = addresses[self.attempts % len(addresses)]
            return (await asyncio.get_running_loop().create_connection(lambda: StrictConnection(self, self.version), *address))[1]

    def send_connect(self, link):
        self.silent_since, self.pinged = time.monotonic(), False
        super().send_connect(link)

    def send(self, packet):
        self.silent_since = time.monotonic()
        super().send(packet)

    def on_packet(self, packet):
        self.silent_since, self.pinged = time.monotonic(), False
        if self.served and packet.kind == wire.PINGRESP:
            self.pongs += 1
        elif self.served and packet.kind == wire.DISCONNECT:
            self.offline()
        else:
            super().on_packet(packet)

    def on_connack(self, packet):
        self.connects += 1
        if self.lost_at is not None:
            self.outages.append(time.monotonic() - self.lost_at)
        super().on_connack(packet)

    def on_lost(self):
        if self.served:
            self.lost_at = time.monotonic()
        super().on_lost()

    def check_timeouts(self, now):
        if self.link is None:
            return
        silence = now - self.silent_since
        if self.link.unread:  # a large packet on a slow link gets six times as long
            silence /= 6
        if not self.served:
            if silence > self.policy.connack_timeout:
                self.offline()
        elif self.pinged or self.waits_for_answer():
            if silence > self.policy.answer_timeout:
                if self.policy.answer_required:
                    self.history.problem("stuck", f"{self.name}: no answer for {silence:.0f} s")
                self.offline()
        elif silence > self.policy.ping_after:
            self.pinged = True
            self.send(wire.pingreq())


class SteadySubscriber(SteadyClient, Subscriber):
    """A durable session with one filter."""

    def __init__(self, fleet, name, topic_filter, policy, version=5, offset=0):
        super().__init__(fleet, name, version, policy, offset, filters={topic_filter: 1})

    def waits_for_answer(self):
        return bool(self.asked)

    def on_answer(self, packet):
        if self.policy.subscribe_again and max(packet.codes) >= 0x80:
            self.offline()
            return
        if packet.codes == [0]:  # the checker would expect no message
            self.history.problem("refused", f"{self.name}: SUBACK grants QoS 0")
        super().on_answer(packet)


class SteadyPublisher(SteadyClient, Publisher):
    """Publishes `items` one at a time, each until it is acknowledged, with `interval` seconds between. Disconnects after the last."""

    def __init__(self, fleet, name, items, policy, interval=0.0, version=5, offset=0):
        super().__init__(fleet, name, version, policy, offset, window=1, lowest_id=True)
        self.items, self.interval = iter(items), interval
        self.acknowledged, self.finished = 0, False
        self.began, self.longest = 0.0, 0.0  # longest: seconds until a message was acknowledged, with all attempts

    def waits_for_answer(self):
        return bool(self.open)

    def start(self):
        super().start()
        self.publish_next()

    def publish_next(self):
        item = next(self.items, None) if self.world.publishing else None
        if item is None:
            self.finished = True
            self.stop()
            return
        self.began = time.monotonic()
        self.plan.append(item)
        self.pump()

    def on_resumed(self, packet):
        self.repeat(self.link)
        self.pump()

    def repeat(self, link):
        """Without DUP: the broker has refused the message, or may have no session that knows it."""
        if link is self.link:
            for _, packet in self.open.values():
                self.send(packet)

    def finish(self, packet, qos):
        loop = asyncio.get_running_loop()
        if packet.reason >= 0x80:
            if self.policy.refusal_pause is None:
                self.offline()
            else:
                loop.call_later(self.policy.refusal_pause, self.repeat, self.link)
            return False
        if not super().finish(packet, qos):
            return False
        self.acknowledged += 1
        self.longest = max(self.longest, time.monotonic() - self.began)
        loop.call_later(self.interval, self.publish_next)
        return True
