"""Deeds with which the busy tenant overflows the caches of a node. Each adds more entries than its cache holds."""

import contextlib
import ssl

import mqtt_wire as wire
from admin_document import api
from authenticators import token_of
from busy_logins import pbkdf2
from secure import SecureClient, trusting

CLIENT_MEMORY = 64 << 20  # of the node
CACHE_BYTES = CLIENT_MEMORY // 32
# No cache holds more entries. The divisors are below the size of an entry.
ADDRESSES, LOGINS, TLS_SESSIONS = CACHE_BYTES // 100, CACHE_BYTES // 400, CACHE_BYTES // 1_280
COMPILED_RULES, STICKY_CHOICES = 10_000, 16_384
AT_ONCE, USERS_AT_ONCE = 20, 500


def beyond(bound):
    return range(bound * 21 // 20)


class CacheFloods:
    """`between` is called at least ten times during each deed, for the other tenants."""

    def __init__(self, tenant, servers, between):
        self.tenant, self.servers, self.between, self.doors = tenant, servers, between, servers.doors_of(tenant)
        self.deeds = [self.outgrow_web_answers, self.outgrow_tokens, self.outgrow_wrong_passwords, self.outgrow_compiled_rules,
                      self.outgrow_sticky_choices, self.outgrow_tls_sessions]

    def visit(self, door, numbers, packets_of, context=None, pauses=10):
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
            if first % (len(numbers) // pauses) < AT_ONCE:
                self.between()
        return reasons

    def outgrow_web_answers(self):
        """The addresses and client ids also overflow the connection rates, the counts of flapping clients and the recent events."""
        def packets_of(number):
            return [wire.connect(5, f"web/{number}", user="dev", password="right")]

        assert self.visit(self.doors["hog-web"], beyond(ADDRESSES), packets_of) == {0}
        questions = self.servers.web.logins.asked
        questions.clear()
        self.visit(self.doors["hog-web"], range(AT_ONCE), packets_of, pauses=1)
        assert any(body["clientid"] == "web/0" for _, body in questions), "the first answer is still cached"

    def outgrow_tokens(self):
        """With their rules, these tokens would fill the client memory."""
        def packets_of(number):
            acl = [{"permission": "allow", "action": "all", "topic": f"site/{number}/sensor/{each}/#"} for each in range(40)]
            return [wire.connect(5, "", user="", password=token_of(f"d{number}", acl=acl))]

        assert self.visit(self.doors["hog-secret"], beyond(LOGINS), packets_of) == {0}

    def outgrow_wrong_passwords(self):
        assert 0 not in self.visit(self.tenant.address, beyond(LOGINS), lambda number: [
            wire.connect(5, "", user="hog:quick", password=f"wrong/{number}")])

    def outgrow_compiled_rules(self):
        def name_of(number):
            return f"hog:ruled{number % USERS_AT_ONCE}"

        quick_hash = pbkdf2(1, "secret")
        for first in beyond(COMPILED_RULES)[::USERS_AT_ONCE]:
            numbers = range(first, first + USERS_AT_ONCE)
            users = [{"name": name_of(number), "tenant": "hog", "password_hashes": [quick_hash],
                      "rules": [{"allow": "all", "topics": [f"own/{number}"]}]} for number in numbers]
            api(self.tenant.node, "/api/v1/user-changes", "POST", {"users": users, "existing": "replace"})
            assert self.visit(self.tenant.address, numbers,
                              lambda number: [wire.connect(5, "", user=name_of(number), password="secret")], pauses=1) == {0}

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
