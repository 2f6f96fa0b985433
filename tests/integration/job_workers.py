"""Workers of a shared group, each on a thread of its own, and the publisher of their numbered jobs."""

import contextlib
import select
import threading
import time
import uuid

import mqtt_wire as wire
from mqtt_client import Client
from persistence import LASTING

TOPIC = "plant/1/job"
GROUP = "$share/jobs/plant/+/job"
DECLARATION = "queues: [{name: jobs, from: plant/+/job}]\n"
WINDOW = 8
CONNECTION_LOST = (OSError, AssertionError, wire.WireError)


def publish_jobs(address, numbers, confirmed):
    """Adds each acknowledged number to `confirmed`."""
    with contextlib.closing(Client(address, 5)) as client:
        client.handshake()
        for first in range(0, len(numbers), 100):
            batch = dict(enumerate(numbers[first : first + 100], 1))
            client.send(*(wire.publish(5, TOPIC, b"%d" % number, 1, packet_id) for packet_id, number in batch.items()))
            for _ in batch:
                if (answer := client.expect(wire.PUBACK)).reason < 0x80:
                    confirmed.add(batch[answer.packet_id])


class Worker(contextlib.AbstractContextManager):
    """Adds each job that it acknowledges to `done`. After `jobs` of them it meets its `fate`: stop, hang or die."""

    def __init__(self, address, done, durable, jobs=float("inf"), fate="hang", job_seconds=0):
        self.done, self.jobs, self.fate, self.job_seconds = done, jobs, fate, job_seconds
        self.window, self.over = set(), False
        self.client = Client(address, 5).handshake(uuid.uuid4().hex, props=[(wire.RECEIVE_MAXIMUM, WINDOW), *(LASTING if durable else [])])
        self.client.send(wire.subscribe(5, 1, [(GROUP, 1)]))
        self.subscribed = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def __exit__(self, *_):
        self.over = True
        self.thread.join()

    def run(self):
        client = self.client
        with contextlib.suppress(*CONNECTION_LOST), contextlib.closing(client):
            while not self.over and (self.jobs > 0 or self.fate == "hang"):
                if client.buffer or select.select([client.socket], [], [], 0.02)[0]:
                    frame = client.read_packet()
                    assert frame is not None
                    self.on_packet(wire.decode(5, *frame))
            if self.fate == "stop":
                client.send(wire.unsubscribe(5, 2, [GROUP]), wire.disconnect(5))
                while client.read_packet() is not None:
                    pass
        self.window = set()

    def on_packet(self, packet):
        if packet.kind == wire.SUBACK:
            self.subscribed.set()
        elif packet.kind == wire.PUBLISH and self.jobs == 0:
            self.window.add(int(packet.payload))
        elif packet.kind == wire.PUBLISH:
            time.sleep(self.job_seconds)
            self.jobs -= 1
            self.done.add(int(packet.payload))
            self.client.send(wire.ack(5, wire.PUBACK, packet.packet_id))
