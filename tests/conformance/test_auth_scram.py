"""AUTH with a method that the broker has: SCRAM-SHA-256 (RFC 5802, RFC 7677)."""

import base64
import hashlib
import hmac

import pytest

import mqtt_wire as wire
from mqtt_wire import AUTH, CONNACK, PUBLISH
from statements import statement

METHOD = (wire.AUTH_METHOD, "SCRAM-SHA-256")
SUCCESS, CONTINUE, REAUTHENTICATE = 0x00, 0x18, 0x19
PASSWORD, SALT, ROUNDS = "pencil", b"sixteen bytes!!!", 4096
FIRST = "n=ann,r=abcdefghij"
GREETING = [METHOD, (wire.AUTH_DATA, b"n,," + FIRST.encode())]


def text_of(data):
    return base64.b64encode(data).decode()


def keys_of(password):
    """The client key, the stored key and the server key."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), SALT, ROUNDS)
    client = hmac.digest(salted, b"Client Key", "sha256")
    return client, hashlib.sha256(client).digest(), hmac.digest(salted, b"Server Key", "sha256")


def answer_challenge(client, password=PASSWORD):
    """Takes AUTH 0x18 and answers it. Returns the properties with which a server that knows the password accepts."""
    challenge = client.expect(AUTH, reason=CONTINUE)
    assert METHOD in challenge.props
    said = wire.value_of(challenge, wire.AUTH_DATA).decode()
    last = "c=biws," + said.split(",")[0]
    conversation = f"{FIRST},{said},{last}".encode()
    key, stored, server = keys_of(password)
    proof = bytes(a ^ b for a, b in zip(key, hmac.digest(stored, conversation, "sha256"), strict=True))
    client.send(wire.auth(CONTINUE, [METHOD, (wire.AUTH_DATA, f"{last},p={text_of(proof)}".encode())]))
    return {METHOD, (wire.AUTH_DATA, b"v=" + text_of(hmac.digest(server, conversation, "sha256")).encode())}


def log_in(client, name, **fields):
    client.send(wire.connect(5, name, props=GREETING, **fields))
    accepted = answer_challenge(client)
    assert accepted <= set(client.expect(CONNACK, reason=SUCCESS).props)
    return client


@pytest.fixture
def guarded(broker_from_file, tmp_path):
    """A broker that knows the user ann."""
    _, stored, server = keys_of(PASSWORD)
    users = tmp_path / "users"
    users.write_text(f"ann:SCRAM-SHA-256${ROUNDS}:{text_of(SALT)}${text_of(stored)}:{text_of(server)}\n")
    return broker_from_file({"authentication": [{"name": "users", "type": "scram_file", "file": str(users)}],
                             "authorization": {"allow_without_rules": True}}, listener="authentication=users")


@statement("5.0", "MQTT-3.15.2-1", "MQTT-4.12.0-2", "MQTT-4.12.0-5")
def test_a_login_and_a_reauthentication_name_the_method_in_each_packet(dial, guarded, name):
    client = log_in(dial(5, guarded), name)
    client.send(wire.auth(REAUTHENTICATE, GREETING))
    accepted = answer_challenge(client)
    assert set(client.expect(AUTH, reason=SUCCESS).props) == accepted
    client.barrier()


@statement("5.0", "MQTT-4.12.0-4")
def test_a_wrong_proof_is_refused(dial, guarded, name):
    client = dial(5, guarded)
    client.send(wire.connect(5, name, props=GREETING))
    answer_challenge(client, "pencils")
    client.expect_refused(0x86, 0x87)


@statement("5.0", "MQTT-4.12.0-3", "MQTT-4.12.0-5")
@pytest.mark.parametrize("answer", [wire.auth(REAUTHENTICATE, GREETING), wire.auth(CONTINUE, [(wire.AUTH_METHOD, "other")])],
                         ids=["other-code", "other-method"])
def test_another_answer_to_the_challenge_is_a_protocol_error(dial, guarded, name, answer):
    client = dial(5, guarded)
    client.send(wire.connect(5, name, props=GREETING))
    client.expect(AUTH, reason=CONTINUE)
    client.send(answer)
    client.expect_refused(0x82)


@statement("5.0", "MQTT-4.12.1-2")
def test_a_failed_reauthentication_closes(dial, guarded, name):
    reader = log_in(dial(5, guarded), f"{name}r")
    reader.subscribe(f"{name}/will")
    client = log_in(dial(5, guarded), name, will=wire.will(f"{name}/will", b"gone"))
    client.send(wire.auth(REAUTHENTICATE, GREETING))
    answer_challenge(client, "pencils")
    assert client.expect_closed(0x86, 0x87)
    reader.expect(PUBLISH, topic=f"{name}/will")


@statement("5.0", "MQTT-3.15.2-2", "MQTT-3.15.2-3")
def test_auth_has_nothing_optional_when_only_the_challenge_fits(dial, guarded, name):
    measured = dial(5, guarded)
    measured.send(wire.connect(5, name, props=GREETING))
    data = wire.value_of(measured.expect(AUTH), wire.AUTH_DATA)
    room = len(wire.auth(CONTINUE, [METHOD, (wire.AUTH_DATA, data)]))

    client = dial(5, guarded)
    client.send(wire.connect(5, f"{name}s", props=[*GREETING, (wire.MAXIMUM_PACKET_SIZE, room)]))
    challenge = client.expect(AUTH, reason=CONTINUE, size=room)
    assert sorted(key for key, _ in challenge.props) == [wire.AUTH_METHOD, wire.AUTH_DATA]
