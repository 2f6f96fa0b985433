"""Deeds with which the busy tenant overflows the caches of a node. Each adds more entries than its cache holds."""

import contextlib
import ssl

import mqtt_wire as wire
from admin_document import api
from authenticators import token_of
from secure import SecureClient, trusting

# The broker's constants.
LOGINS, WRONG_PASSWORDS, COMPILED_RULES, STICKY_CHOICES, TLS_SESSIONS = 100_000, 10_000, 10_000, 16_384, (32 << 20) // 1_280
AT_ONCE = 20


def beyond(bound):
    return range(bound * 21 // 20)


class CacheFloods:
    """`between` is called ten times during each deed, for the other tenants."""

    def __init__(self, tenant, servers, between):
        self.tenant, self.servers, self.between, self.doors = tenant, servers, between, servers.doors_of(tenant)
        self.deeds = [self.outgrow_web_answers, self.outgrow_tokens, self.outgrow_wrong_passwords, self.outgrow_compiled_rules,
                      self.outgrow_sticky_choices, self.outgrow_tls_sessions]

    def visit(self, door, numbers, packets_of, context=None):
        """Each visitor has an address of its own. Returns the reason codes of the CONNACKs."""
        reasons = set()
        for first in numbers[::AT_ONCE]:
            with contextlib.ExitStack() as stack:
                clients = []
                for number in range(first, first + AT_ONCE):
                    source = f"127.{3 + number // 62_500}.{number // 250 % 250}.{1 + number % 250}"
                    clients.append(stack.enter_context(contextlib.closing(SecureClient(door, 5, context, source))))
                    clients[-1].send(*packets_of(number))
                reasons |= {client.expect(wire.CONNACK).reason for client in clients}
            if first % (len(numbers) // 10) < AT_ONCE:
                self.between()
        return reasons

    def outgrow_web_answers(self):
        """The addresses and client ids also overflow the connection rates, the counts of flapping clients and the recent events."""
        def packets_of(number):
            return [wire.connect(5, f"web/{number}", user="dev", password="right")]

        assert self.visit(self.doors["hog-web"], beyond(LOGINS), packets_of) == {0}
        questions = self.servers.web.logins.asked
        questions.clear()
        self.visit(self.doors["hog-web"], range(AT_ONCE), packets_of)
        assert any(body["clientid"] == "web/0" for _, body in questions), "the first answer is still cached"

    def outgrow_tokens(self):
        assert self.visit(self.doors["hog-secret"], beyond(LOGINS), lambda number: [
            wire.connect(5, "", user="", password=token_of(f"d{number}"))]) == {0}

    def outgrow_wrong_passwords(self):
        assert 0 not in self.visit(self.tenant.address, beyond(WRONG_PASSWORDS), lambda number: [
            wire.connect(5, "", user="hog:quick", password=f"wrong/{number}")])

    def outgrow_compiled_rules(self):
        path = "/api/v1/users/hog:dev"
        for number in beyond(COMPILED_RULES):
            api(self.tenant.node, path, "PATCH", {"rules": [{"allow": "all", "topics": ["#", f"own/{number}"]}]})
            self.tenant.join().close()
            if number % (COMPILED_RULES // 10) == 0:
                self.between()

    def outgrow_sticky_choices(self):
        members = [self.tenant.join() for _ in range(2)]
        for member in members:
            member.subscribe("$share/sticky/chosen")
        assert self.visit(self.tenant.address, beyond(STICKY_CHOICES), lambda number: [
            wire.connect(5, f"sticky/{number}", user="hog:dev", password=self.tenant.password), wire.publish(5, "chosen")]) == {0}

    def outgrow_tls_sessions(self):
        context = trusting(self.servers.tls.ca)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.options |= ssl.OP_NO_TICKET
        assert self.visit(self.doors["tls"], beyond(TLS_SESSIONS), lambda _: [
            wire.connect(5, "", user="hog:dev", password=self.tenant.password)], context) == {0}
