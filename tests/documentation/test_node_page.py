"""The page on the node's protocol names everything that is sent to a node or by it."""

from itertools import chain
from typing import get_args

import msgspec

from tangleway.node.protocol import EventHeader, Reply, Request, RequestRefusal, Topic
from tests.support.manual_pages import ROOT

PROTOCOL = (ROOT / "docs" / "formats/node-protocol.md").read_text("utf-8")

HEADERS: tuple[type[msgspec.Struct], ...] = (*get_args(Request), *get_args(Reply))

EVENTS: tuple[type[msgspec.Struct], ...] = get_args(EventHeader)


def fields(*structs: type[msgspec.Struct]) -> set[str]:
    """Return the names of all fields."""
    return {field.encode_name for field in chain(*(msgspec.structs.fields(one) for one in structs))}


def test_every_node_request_reply_field_refusal_and_event_is_documented() -> None:
    names = (
        {str(one.__struct_config__.tag) for one in HEADERS}
        | fields(*HEADERS)
        | fields(*EVENTS)
        | {topic.value for topic in Topic}
        | {refusal.value for refusal in RequestRefusal}
    )
    assert {name for name in names if f"`{name}`" not in PROTOCOL} == set()
