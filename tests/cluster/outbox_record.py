"""Reads the file in which the nodes record what enters their outboxes (tests/support/outbox_recorder.h)."""

import collections
import re


def read_outbox_record(path):
    """(session, publisher, sequence) of each message of checked_load that entered an outbox for the partition of that session."""
    sessions, messages = collections.defaultdict(set), []
    for line in path.read_text(encoding="ascii").split("\n")[:-1]:  # a node may be writing the last line
        kind, partitions, encoded = line.split(" ")
        text = bytes.fromhex(encoded).decode(errors="replace")
        if kind == "session":
            sessions[partitions].add(text)
        elif head := re.match(r"(\S+) (\d+) ", text):
            messages.append((partitions.split(","), head[1], int(head[2])))
    return {(session, publisher, sequence)
            for partitions, publisher, sequence in messages for partition in partitions for session in sessions[partition]}
