"""The broker under test: a process of its own, stopped with SIGTERM and searched for sanitizer reports.

$SKEINMQD names the program. With $CONFORMANCE_ADDR=host:port an already running broker of any make is tested instead; tests that
need settings of their own then fail, unless they are deselected with `-m "not settings"`. $CONFORMANCE_SHARDS sets the shards (2).
With $CONFORMANCE_EDGE=1 clients connect to a node of a cluster that owns none of their client ids (edge.py).
With $CONFORMANCE_TENANT=1 they belong to a tenant, beside a second one (neighbour.py).
"""

import functools
import os
import re

from support.broker import Broker as Process
from support.broker import START_SECONDS, BrokerError, accepts, free_port, wait_until

__all__ = ["Broker", "wait_until"]

SANITIZER = re.compile(r"^.*(ERROR: \w*Sanitizer|WARNING: ThreadSanitizer|runtime error:).*$", re.M)


class Broker(Process):
    """A running broker with `address`. Besides the exit code, `stop()` refuses a log with a sanitizer's report."""

    report = None
    owner = None  # of the client ids, if that is another node
    neighbour = None  # the address of the second tenant's listener

    @classmethod
    def start(cls, **settings):
        """Keys as in the configuration with dots as `__`: limits__receive_maximum=2."""
        external = os.environ.get("CONFORMANCE_ADDR")
        if external:
            if settings:
                raise BrokerError("an external broker cannot be given settings")
            host, _, port = external.rpartition(":")
            return cls((host, int(port)))
        shards = int(os.environ.get("CONFORMANCE_SHARDS", "2"))
        start = functools.partial(super().start, shards=shards, settings={key.replace("__", "."): value for key, value in settings.items()})
        if os.environ.get("CONFORMANCE_TENANT"):
            ports = {"one": free_port(), "two": free_port()}
            started = start(arguments=[f"--listen=tcp://127.0.0.1:{port}?tenant={name}" for name, port in ports.items()])
            started.address, started.neighbour = (("127.0.0.1", port) for port in ports.values())
            return started
        if not os.environ.get("CONFORMANCE_EDGE"):
            return start()
        import edge
        return edge.start_with(start)

    @classmethod
    def start_from_file(cls, file, listener):
        """One node with that configuration. Its `address` is a listener with the fields `listener`, a URL's query."""
        if os.environ.get("CONFORMANCE_ADDR"):
            raise BrokerError("an external broker cannot be given settings")
        port = free_port()
        if listener and os.environ.get("CONFORMANCE_TENANT"):
            listener += "&tenant=one"
        url = f"tcp://127.0.0.1:{port}?{listener}".rstrip("?")
        started = super().start(shards=2, arguments=["--config", str(file), "--listen", url])
        started.address = (started.host, port)
        wait_until(lambda: accepts(started.address), START_SECONDS, f"{url} listens")
        return started

    def stop(self, **arguments):
        try:
            super().stop(**arguments)
        finally:
            if self.owner:
                self.owner.stop()
        if self.report:
            raise BrokerError(self.report)

    def _remove_folder(self):
        log = self.log()
        if SANITIZER.search(log):
            self.report = log
        super()._remove_folder()
