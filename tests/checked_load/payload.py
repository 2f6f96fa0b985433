"""Payloads that say who sent them and show whether a byte is missing: "name sequence length padding"."""

import random


def make_payload(name, sequence, size, incompressible=False):
    head = f"{name} {sequence} {size} ".encode()
    return head + (random.Random(head).randbytes(size) if incompressible else bytes([97 + sequence % 26]) * size)


def read_payload(payload):
    """(name, sequence); None when the payload is not one of make_payload()."""
    parts = payload.split(b" ", 3)
    if len(parts) != 4 or not (parts[1].isdigit() and parts[2].isdigit()):
        return None
    name, sequence, size = parts[0].decode(errors="replace"), int(parts[1]), int(parts[2])
    if payload != make_payload(name, sequence, size) and payload != make_payload(name, sequence, size, incompressible=True):
        return None
    return name, sequence
