"""As stored.py, for what came with cluster version 5: streams, their readers, the right `history`, and formats."""

import streams
from admin_document import api
from definitions import apply, wait_for_catalog
from deployment import Deployment
from stored import durable, leave, resume
from stored_version3 import call

FORMAT = {"name": "packed", "topics": ["packed"], "type": "cbor"}


def write_all(site: Deployment) -> None:
    """The durable reader has read the first half of its stream."""
    wait_for_catalog(*site.nodes.values())
    apply(site.nodes["a"], {"streams": [streams.READINGS], "formats": [FORMAT]})
    call(site, "roles/historian", "PUT", {"rules": [{"allow": ["history"], "topics": [streams.ALL]}]})
    streams.served(site.nodes["a"])
    publisher, reader = site.connect("publisher"), durable(site, "chronicler")
    streams.write(publisher, range(5))
    reader.subscribe(streams.ALL, qos=1, props=streams.since("earliest"))
    assert streams.read(reader, 5) == list(range(5))
    leave(reader)
    streams.write(publisher, range(5, 10))
    publisher.publish("packed", bytes.fromhex("a1617415"), qos=1, retain=True)


def check_all(site: Deployment) -> None:
    streams.served(site.nodes["a"], messages=10)
    assert streams.read(resume(site, "chronicler"), 5) == list(range(5, 10))
    assert call(site, "roles/historian")["rules"][0]["allow"] == ["history"]
    assert [each["decoded"]["json"] for each in api(site.nodes["a"], "/api/v1/retained", filter="packed")["messages"]] == ['{"t":21}']
