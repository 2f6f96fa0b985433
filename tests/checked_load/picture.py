"""A fleet whose picture has to become true: devices with a status, a will and a setting, a back end, and a pool of workers."""

import asyncio
import itertools
import time

import mqtt_wire as wire
from checked_load.load import PUBLISHER, SUBSCRIBER, ClusterFleet
from checked_load.steady import SteadyClient

JOBS = "$share/jobs/job/+"
QUEUES = "queues: [{name: jobs, from: job/+, window: 8}]"
WINDOW, JOB_SECONDS = 8, 0.5
# A fleet that returns at once must not be its own denial of service.
DEVICE = PUBLISHER._replace(retry_pause=(0.2, 1.0), first_pause=None)


class Participant(SteadyClient):
    """Keeps the last payload of each topic, and repeats its publishes until they are acknowledged."""

    def __init__(self, fleet, name, policy, offset, filters=(), version=5):
        super().__init__(fleet, name, version, policy, offset)
        self.filters, self.subscribed = list(filters), False
        self.seen, self.open, self.ids = {}, {}, itertools.cycle(range(1, 65536))

    def waits_for_answer(self):
        return bool(self.open)

    def settled(self):
        return self.served and self.subscribed and not self.open

    def on_resumed(self, packet):
        self.subscribed = not self.filters or (self.subscribed and packet.session_present)
        if not self.subscribed:
            self.seen.clear()
            self.send(wire.subscribe(self.version, next(self.ids), [(each, wire.options(1)) for each in self.filters]))
        for each in self.open.values():
            self.send(each)

    def publish(self, topic, payload, retain):
        packet_id = next(self.ids)
        self.open[packet_id] = wire.publish(self.version, topic, payload, 1, packet_id, retain)
        if self.served:
            self.send(self.open[packet_id])

    def on_message(self, packet):
        if packet.kind == wire.PUBLISH:
            self.on_publish(packet)
        elif packet.kind == wire.SUBACK and max(packet.codes) < 0x80:
            self.subscribed = True
        elif packet.kind == wire.PUBACK and packet.reason < 0x80:
            self.open.pop(packet.packet_id, None)
        else:
            self.offline()

    def on_publish(self, packet):
        self.seen[packet.topic] = bytes(packet.payload)
        self.send(wire.ack(self.version, wire.PUBACK, packet.packet_id))


class Device(Participant):
    """By its number it has a clean or a durable session, MQTT 3.1.1 or 5, and a status with or without the retain flag."""

    def __init__(self, fleet, number):
        policy = DEVICE._replace(session_expiry=3600) if number % 2 else DEVICE
        super().__init__(fleet, f"d{number}", policy, number, [f"config/d{number}"], 4 if number % 5 == 0 else 5)
        self.retains = number % 7 != 0
        self.will_is_held = self.retains or number % 2 == 1

    def connect_fields(self):
        return {**super().connect_fields(), "will": wire.will(f"status/{self.name}", b"offline", 1, self.retains)}

    def on_resumed(self, packet):
        super().on_resumed(packet)
        self.publish(f"status/{self.name}", b"online", self.retains)


class BackEnd(Participant):
    def __init__(self, fleet):
        super().__init__(fleet, "back-end", SUBSCRIBER, 0, ["status/#"])
        self.wills = []  # their topics

    def on_publish(self, packet):
        if packet.payload == b"offline":
            self.wills.append(packet.topic)
        super().on_publish(packet)


class Worker(Participant):
    """Runs a whole window of jobs side by side."""

    def __init__(self, fleet, number):
        super().__init__(fleet, f"w{number}", SUBSCRIBER if number % 2 else PUBLISHER, number, [JOBS])
        self.running = []  # when each job began

    def on_offline(self):
        self.running.clear()

    def on_publish(self, packet):
        self.running.append(time.monotonic())
        asyncio.get_running_loop().call_later(JOB_SECONDS, self.finish, self.link, packet.packet_id)

    def finish(self, link, packet_id):
        if link is self.link:
            self.running.pop(0)
            self.world.done_at.append(time.monotonic())
            self.send(wire.ack(self.version, wire.PUBACK, packet_id))


class Picture(ClusterFleet):
    """The cluster needs QUEUES. Jobs always wait, and settings change while `publishing` is set."""

    def __init__(self, cluster, devices, workers=4):
        super().__init__(cluster)
        self.done_at, self.jobs_sent, self.settings, self.versions = [], 0, {}, itertools.count()
        self.back_end, self.feeder = BackEnd(self), Participant(self, "feeder", SUBSCRIBER, 1)
        self.devices = [Device(self, number) for number in range(devices)]
        self.workers = [Worker(self, number) for number in range(workers)]
        self.call(self.start, self.back_end, self.feeder, *self.workers)
        self.wait(self.back_end.settled, "the back end has subscribed")
        self.call(self.start, *self.devices)
        self.call(self.feed, itertools.cycle(self.devices))

    def feed(self, devices):
        self.loop.call_later(0.1, self.feed, devices)
        if len(self.feeder.open) > 100:
            return
        for _ in range(min(50, len(self.done_at) + 500 - self.jobs_sent)):
            self.jobs_sent += 1
            self.feeder.publish("job/a", b"job", retain=False)
        for device in itertools.islice(devices, 10 if self.publishing else 0):
            version = next(self.versions)
            self.settings[device.name] = b"" if version % 11 == 0 else b"%d" % version
            self.feeder.publish(f"config/{device.name}", self.settings[device.name], retain=True)

    def restart_workers(self):
        for worker in self.workers:
            self.call(worker.offline, True)

    def falsehoods(self):
        """Where a client's picture differs from the truth. Only on the clients' thread."""
        found = [f"{each.name} is not served" for each in (self.back_end, *self.devices) if not each.settled()]
        for device in self.devices:
            if (status := self.back_end.seen.get(f"status/{device.name}")) != b"online":
                found.append(f"{device.name} is connected, but its status is {status}")
            setting, stored = device.seen.get(f"config/{device.name}", b""), self.settings.get(device.name, b"")
            if setting != stored:
                found.append(f"{device.name} has the setting {setting}, not {stored}")
        return found

    def expect_truth(self):
        """Call when the cluster has settled. The settings rest meanwhile, so that no later change hides a wrong one."""
        self.publishing = False
        try:
            self.wait(lambda: not self.call(self.falsehoods), "the picture is true", self.patience / 2)
        except AssertionError as error:
            raise AssertionError(self.call(self.falsehoods)[:20]) from error
        self.publishing = True

    def expect_full_windows(self):
        """The workers' rate follows from their windows."""
        for worker in self.workers:
            self.wait(lambda each=worker: len(each.running) == WINDOW, f"{worker.name} runs {WINDOW} jobs at once")

    def rate_after(self, began):
        """Returns the workers' rate from 5 to 10 s after that time, as a share of what their windows allow."""
        self.wait(lambda: self.done_at and self.done_at[-1] > began + 10, "jobs flow")
        return sum(began + 5 < at <= began + 10 for at in self.done_at) / 5 / (len(self.workers) * WINDOW / JOB_SECONDS)
