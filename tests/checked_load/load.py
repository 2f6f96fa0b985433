"""The load of the tests that restart, kill and scale nodes: publishers at full speed, and durable subscribers."""

import itertools

from checked_load.fleet import Fleet
from checked_load.publisher import Item
from checked_load.steady import Policy, SteadyPublisher, SteadySubscriber
from mqtt_client import DEADLINE

SUBSCRIBER = Policy(session_expiry=3600, retry_pause=(0.05, 0.05), first_pause=0, connect_timeout=DEADLINE, connack_timeout=DEADLINE,
                    answer_timeout=DEADLINE, answer_required=True)
PUBLISHER = SUBSCRIBER._replace(session_expiry=0, first_pause=0.02, refusal_pause=0.02)


class ClusterFleet(Fleet):
    """Clients of `cluster.nodes`, which may change; they log in with `cluster.credentials` if there are any."""

    def __init__(self, cluster):
        super().__init__(lambda: [node.address for node in list(cluster.nodes.values())], lambda: getattr(cluster, "credentials", {}),
                         4 * DEADLINE)


class Load(ClusterFleet):
    """Every other subscriber gets the messages of all publishers, the others those of one."""

    def __init__(self, cluster, publishers=4, subscribers=8):
        super().__init__(cluster)
        self.subscribe([SteadySubscriber(self, f"s{number}", "load/+" if number % 2 else f"load/{number % publishers}", SUBSCRIBER,
                                         offset=number) for number in range(subscribers)], DEADLINE)
        self.publish([SteadyPublisher(self, f"p{number}", itertools.repeat(Item(f"load/{number}", 1, size=0)), PUBLISHER, offset=number)
                      for number in range(publishers)])

    def progress(self, messages=20):
        super().progress(messages)

    def caught_up(self):
        """All that is acknowledged by now is delivered: nothing waits for a node any more that was away."""
        lost = {session: sorted(messages)[:5] for session, messages in self.undelivered(2 * DEADLINE).items()}
        assert not lost, f"acknowledged, not delivered: {lost}"

    def finish(self):
        """Fails for a loss, a reordering or a lost session. Returns the number of messages that were acknowledged."""
        try:
            self.stop_publishing()
            self.caught_up()
            violations = self.violations()
            assert not violations, violations[:20]
        finally:
            self.close()
        return self.acknowledged()
