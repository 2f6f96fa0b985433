"""Clients that never give up, and their books: what was acknowledged, and what arrived.

8 publishers send a message a second each, at QoS 1, to 64 durable subscribers (8 deliveries a message; MQTT 3.1.1 and 5). Offline sessions
hold more acknowledged messages. All go through one address. Thread: one of its own runs all clients.
"""

import asyncio
import contextlib
import random
import threading
import time

import mqtt_wire as wire
from api import PATIENCE, until

PUBLISHERS, SUBSCRIBERS, QUEUED_EACH = 8, 64, 5
SILENCE = 5  # seconds without an answer, after which a client takes its connection for dead
BROKEN = (OSError, EOFError, asyncio.TimeoutError)


class Connection:
    def __init__(self, reader, writer, version):
        self.reader, self.send, self.version, self.session_present = reader, writer.write, version, False

    async def receive(self, seconds=SILENCE):
        first = (await asyncio.wait_for(self.reader.readexactly(1), seconds))[0]
        packet = wire.decode(self.version, first, await asyncio.wait_for(self.body(), 6 * SILENCE))
        if packet.kind == wire.DISCONNECT:
            raise ConnectionResetError
        return packet

    async def body(self):
        length = 0
        for shift in range(0, 28, 7):
            digit = (await self.reader.readexactly(1))[0]
            length |= (digit & 0x7F) << shift
            if digit < 0x80:
                break
        return await self.reader.readexactly(length)

    async def ask(self, packet):
        """Raises if the answer is a refusal."""
        self.send(packet)
        answer = await self.receive()
        reasons = answer.codes if answer.kind == wire.SUBACK else [answer.reason]
        if max(reasons) >= (1 if answer.kind == wire.CONNACK else 0x80):
            raise ConnectionRefusedError
        return answer

    async def message(self):
        """The number in the next message, which is acknowledged; None if the broker has nothing to send."""
        try:
            packet = await self.receive()
        except asyncio.TimeoutError:
            self.send(wire.pingreq())
            packet = await self.receive()
        if packet.kind != wire.PUBLISH:
            return None
        self.send(wire.ack(self.version, wire.PUBACK, packet.packet_id))
        return int(packet.payload.split(b" ", 1)[0])


class Load:
    """`address` and `password` may be changed while it runs. `queued_bytes`: of a payload, or a function that lists it by client id."""

    def __init__(self, address, password, offline=200, queued_bytes=10):
        self.address, self.password, self.offline, self.queued_bytes = address, password, offline, queued_bytes
        self.acknowledged = [0] * PUBLISHERS  # each counts up from 1
        self.received = [{} for _ in range(SUBSCRIBERS)]  # numbers, in the order of their first arrival
        self.connects, self.sessions_lost, self.latest_puback = [0] * SUBSCRIBERS, 0, 0.0
        self.subscribed, self.publishing, self.loop = set(), True, asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.tasks = [self.begin(self.subscriber(number)) for number in range(SUBSCRIBERS)]
        until(lambda: len(self.subscribed) == SUBSCRIBERS, f"clients subscribe at {address}; this machine must reach Services and pods")
        self.for_each_offline(self.make_queue)
        self.sizes = queued_bytes() if callable(queued_bytes) else {}
        self.for_each_offline(self.fill_queue)
        self.tasks += [self.begin(self.publisher(number)) for number in range(PUBLISHERS)]
        self.progress()

    def begin(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)

    def for_each_offline(self, action):
        async def limited(room, number):
            async with room:
                return await self.persist(action, number)

        async def each():
            room = asyncio.Semaphore(25)
            return await asyncio.gather(*(limited(room, number) for number in range(self.offline)))
        return self.begin(each()).result(PATIENCE)

    @staticmethod
    async def persist(action, *arguments, pause=(0.2, 2)):
        while True:
            try:
                return await action(*arguments)
            except BROKEN:
                await asyncio.sleep(random.uniform(*pause))

    @contextlib.asynccontextmanager
    async def connect(self, name, version=5, durable=True):
        reader, writer = await asyncio.wait_for(asyncio.open_connection(*self.address), 1)
        try:
            made = Connection(reader, writer, version)
            hello = wire.connect(version, name, clean=not durable, user="skeinmq", password=self.password,
                                 props=[(wire.SESSION_EXPIRY, 86400)] if durable else [])
            made.session_present = (await made.ask(hello)).session_present
            yield made
        finally:
            writer.close()

    async def subscriber(self, number):
        async def listen():
            async with self.connect(f"subscriber-{number}", 4 + number // PUBLISHERS % 2) as connection:
                self.connects[number] += 1
                if not connection.session_present or number not in self.subscribed:
                    self.sessions_lost += number in self.subscribed
                    await connection.ask(wire.subscribe(connection.version, 1, [(f"live/{number % PUBLISHERS}", 1)]))
                    self.subscribed.add(number)
                while True:
                    if (got := await connection.message()) is not None:
                        self.received[number][got] = True
        await self.persist(listen)

    async def publisher(self, number):
        began = time.monotonic()

        async def publish():
            nonlocal began
            async with self.connect(f"publisher-{number}", 4 + number % 2, durable=False) as connection:
                while self.publishing:
                    payload = str(self.acknowledged[number] + 1)
                    await connection.ask(wire.publish(connection.version, f"live/{number}", payload, qos=1, packet_id=1))
                    self.acknowledged[number] += 1
                    self.latest_puback = max(self.latest_puback, time.monotonic() - began)
                    await asyncio.sleep(1)
                    began = time.monotonic()
        await self.persist(publish, pause=(0.05, 0.1))

    async def make_queue(self, number):
        async with self.connect(f"offline-{number}") as connection:
            await connection.ask(wire.subscribe(5, 1, [(f"queued/{number}", 1)]))

    async def fill_queue(self, number):
        async with self.connect(f"filler-{number}", durable=False) as connection:
            for value in range(QUEUED_EACH):
                payload = b"%d " % value + random.randbytes(self.sizes.get(f"offline-{number}", self.queued_bytes))
                await connection.ask(wire.publish(5, f"queued/{number}", payload, qos=1, packet_id=1))

    def queued_lost(self):
        """Lets the offline sessions fetch their messages; returns how many are missing."""
        got = [set() for _ in range(self.offline)]

        async def fetch(number):
            async with self.connect(f"offline-{number}") as connection:
                idle = 0
                while connection.session_present and len(got[number]) < QUEUED_EACH and idle < 4:
                    value = await connection.message()
                    idle += value is None
                    got[number] |= {value} - {None}
        self.for_each_offline(fetch)
        return self.offline * QUEUED_EACH - sum(map(len, got))

    def progress(self, messages=3):
        """Waits until every publisher has had so many more acknowledgements."""
        wanted = [count + messages for count in self.acknowledged]
        until(lambda: all(now >= then for now, then in zip(self.acknowledged, wanted)), "every publisher is answered")

    def undelivered(self):
        return sum(value not in got for number, got in enumerate(self.received)
                   for value in range(1, self.acknowledged[number % PUBLISHERS] + 1))

    def finish(self):
        """Ends the load, and returns its figures."""
        self.progress()
        self.publishing = False
        for task in self.tasks[SUBSCRIBERS:]:
            task.result(PATIENCE)
        with contextlib.suppress(AssertionError):  # the figures say how many
            until(lambda: not self.undelivered(), "all is delivered", 90)
        for task in self.tasks[:SUBSCRIBERS]:
            assert not task.done(), task.exception()
        return {"acknowledged": sum(self.acknowledged), "deliveries_lost": self.undelivered(), "sessions_lost": self.sessions_lost,
                "out_of_order": sum(list(got) != sorted(got) for got in self.received), "queued": self.offline * QUEUED_EACH,
                "queued_lost": self.queued_lost(), "disconnects_a_client": round(sum(self.connects) / SUBSCRIBERS - 1, 2),
                "latest_puback": round(self.latest_puback, 1)}

    def close(self):
        async def cancel():
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            if others:
                await asyncio.wait(others, timeout=5)
        self.begin(cancel()).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
