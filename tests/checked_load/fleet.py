"""Steady clients on a thread of their own, for tests that block. The thread has the network namespace of the one that creates it."""

import asyncio
import contextlib
import threading
import time

from checked_load.checker import Awaited, check
from checked_load.history import History
from support.broker import wait_until

TIMEOUT_CHECK_SECONDS = 0.1


class Fleet:
    """`addresses()` and `credentials()` (fields of CONNECT) are called for each connection. `patience`: seconds that a wait may take.

    Other threads may read counters and set `publishing`; for anything else they use call().
    """

    def __init__(self, addresses, credentials, patience):
        self.addresses, self.credentials, self.patience = addresses, credentials, patience
        self.history, self.publishing = History(), True
        self.publishers, self.subscribers, self.clients = [], [], set()
        self.loop = asyncio.new_event_loop()
        self.loop.set_exception_handler(self.on_exception)
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        self.call(self.check_timeouts)

    def on_exception(self, loop, context):
        """A malformed packet, or a mistake in a client."""
        self.history.problem("strange", f"{context['message']}: {context.get('exception')!r}")

    def check_timeouts(self):
        self.loop.call_later(TIMEOUT_CHECK_SECONDS, self.check_timeouts)
        now = time.monotonic()
        for client in self.clients:
            client.check_timeouts(now)

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(self.patience)

    def call(self, function, *arguments):
        """Calls the function on the clients' thread, and returns its result."""
        async def called():
            return function(*arguments)
        return self.run(called())

    def start(self, *clients):
        """Only on the clients' thread."""
        for client in clients:
            self.clients.add(client)
            client.start()
            client.task.add_done_callback(lambda task: task.cancelled() or task.result())  # raises into on_exception()

    def wait(self, condition, what, seconds=None):
        try:
            wait_until(condition, seconds or self.patience, what)
        except AssertionError as error:
            raise AssertionError(f"{error}; the clients report {self.history.problems[:10]}") from None

    def subscribe(self, subscribers, seconds=None, what="all clients have subscribed"):
        self.subscribers += subscribers
        self.call(self.start, *subscribers)
        self.wait(lambda: all(each.confirmed for each in subscribers), what, seconds)

    def publish(self, publishers):
        self.publishers += publishers
        self.call(self.start, *publishers)

    def served(self):
        return all(each.served for each in self.subscribers + self.publishers)

    def acknowledged(self):
        return sum(each.acknowledged for each in self.publishers)

    def progress(self, messages):
        """Waits until every publisher has had so many more acknowledgements."""
        wanted = {each: each.acknowledged + messages for each in self.publishers}
        self.wait(lambda: all(each.acknowledged >= count for each, count in wanted.items()), "every publisher is answered")

    def stop_publishing(self):
        self.publishing = False
        self.wait(lambda: all(each.finished for each in self.publishers), "the last messages are acknowledged")

    def undelivered(self, seconds):
        """Waits at most so long for all that is acknowledged by now. Returns, by subscriber, the messages that have not arrived."""
        awaited = self.call(Awaited, self.history, {each.name for each in self.subscribers})
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not self.call(awaited.rest), seconds, "all is delivered")
        return self.call(awaited.rest)

    def violations(self):
        """All but losses: a message that has not arrived may still come."""
        return self.call(check, self.history, False)

    def close(self):
        async def stop():
            self.publishing = False
            for client in self.clients:
                client.stop()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
        self.run(stop())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
