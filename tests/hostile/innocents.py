"""Clients that want nothing but their messages: publishers with a fixed rate and QoS 1, each with a subscriber that has a durable session.

Whoever is sent away comes again, as clients do. A message whose PUBACK says that it was refused is not published again: it may have reached
the subscriber or not.
"""

import time

from checked_load.checker import Awaited
from checked_load.fleet import Fleet
from checked_load.payload import read_payload
from checked_load.publisher import Item, Publisher
from checked_load.steady import Policy, SteadyClient, SteadySubscriber
from victim import PASSWORD

PAIRS = 4
RATE = 25               # messages a second and publisher
WINDOW = 200            # messages without PUBACK
PADDING_BYTES = 80      # makes a payload of about 100
CONNECT_SECONDS = 30
POLICY = Policy(session_expiry=36_000, retry_pause=(0.2, 0.2), connect_timeout=CONNECT_SECONDS, connack_timeout=CONNECT_SECONDS)


class PacedPublisher(SteadyClient, Publisher):
    """A message is due RATE times a second. What could not be sent in time is sent as soon as it can be."""

    def __init__(self, fleet, name):
        super().__init__(fleet, name + "-publisher", 5, POLICY, 0, window=WINDOW, lowest_id=False)
        self.item = Item("innocent/" + name, 1, PADDING_BYTES)
        self.due = {}  # sequence -> when it had to be sent; without those that were refused
        self.acknowledged, self.refused = 0, 0

    def waits_for_answer(self):
        return bool(self.open)

    def publish_due(self, due):
        while self.world.publishing and self.served and due <= time.monotonic() and len(self.open) < WINDOW:
            self.publish(self.item)
            self.due[self.sequence] = due
            due += 1 / RATE
        if self.world.publishing:
            self.world.loop.call_later(max(0.005, due - time.monotonic()), self.publish_due, due)

    def on_resumed(self, packet):
        """A message that is sent again may come after a later one: it was perhaps refused the first time."""
        for message, _ in self.open.values():
            message.unordered = True
        super().on_resumed(packet)

    def finish(self, packet, qos):
        if packet.reason >= 0x80:
            message, _ = self.open.pop(packet.packet_id)
            del self.due[message.sequence]
            self.refused += 1
            return False
        self.acknowledged += 1
        return super().finish(packet, qos)


class TimedSubscriber(SteadySubscriber):
    def __init__(self, fleet, name):
        super().__init__(fleet, name + "-subscriber", "innocent/" + name, POLICY)
        self.arrived = {}  # (publisher, sequence) -> when it came first

    def deliver(self, packet):
        self.arrived.setdefault(read_payload(packet.payload), time.monotonic())
        super().deliver(packet)


class Innocents(Fleet):
    def __init__(self, address):
        super().__init__(lambda: [address], lambda: {"user": "innocent", "password": PASSWORD}, 2 * CONNECT_SECONDS)
        self.publish([PacedPublisher(self, str(number)) for number in range(PAIRS)])
        self.subscribe([TimedSubscriber(self, str(number)) for number in range(PAIRS)])
        self.wait(self.served, "the publishers are connected")
        for publisher in self.publishers:
            self.call(publisher.publish_due, time.monotonic())

    def unanswered(self):
        return sum(len(each.open) for each in self.publishers)

    def settle(self, patience, alive):
        """No new messages, and waits for those under way as long as some arrive within `patience` seconds."""
        def wait_while(pending):
            seen, deadline = None, 0
            while alive() and pending():
                now = self.unanswered(), sum(len(each.arrived) for each in self.subscribers)
                if now != seen:
                    seen, deadline = now, time.monotonic() + patience
                elif time.monotonic() > deadline:
                    break
                time.sleep(0.05)
        self.call(setattr, self, "publishing", False)
        wait_while(self.unanswered)
        awaited = self.call(Awaited, self.history)
        wait_while(lambda: self.call(awaited.rest))

    def latencies(self, begin, end):
        """Of the messages that were due in this time, from when they were due; what has not come until now comes now."""
        now = time.monotonic()
        return [subscriber.arrived.get((publisher.name, sequence), now) - due
                for publisher, subscriber in zip(self.publishers, self.subscribers)
                for sequence, due in publisher.due.items() if begin <= due < end]
