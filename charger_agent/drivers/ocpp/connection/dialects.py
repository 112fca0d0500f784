"""The versions of OCPP over JSON: their actions, and their names for faults."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cache
from importlib.resources import files


class Fault(StrEnum):
    """The faults that a message can have. Each version of OCPP has its own names for them."""

    UNREADABLE = "unreadable"
    """The text is not an OCPP message; not even a message id can be read."""
    FRAME = "frame"
    """The message is a request with a fault outside its payload: an invalid id, no action, or too
    many or too few elements."""
    MALFORMED = "malformed"
    """The message does not have the structure of its action."""
    MISSING = "missing"
    """A field is missing, or a list has too few or too many entries."""
    TYPE = "type"
    """A field has the wrong type."""
    VALUE = "value"
    """A field has an invalid value."""
    KIND = "kind"
    """The message is neither a request nor an answer. If an OCPP version has no code for this
    fault, the message is ignored."""
    UNKNOWN_ACTION = "unknown action"
    """The station's OCPP version has no action with this name."""
    UNSUPPORTED_ACTION = "unsupported action"
    """The action exists, but is not supported here."""
    INTERNAL = "internal"
    """The message is valid, but processing it failed."""


TRANSACTION_ACTIONS = frozenset(
    {"MeterValues", "StartTransaction", "StopTransaction", "TransactionEvent"}
)
"""OCPP actions that concern transactions. These messages are always answered, even if their content
is invalid: OCPP 1.6 requires this in sections 4.7 to 4.10."""


@dataclass(frozen=True, slots=True)
class Dialect:
    """One version of OCPP over JSON."""

    subprotocol: str
    """The version's name in the WebSocket handshake."""
    folder: str
    """The library's folder with its schemas."""
    request_suffix: str
    """The ending of the names of request schemas."""
    codes: Mapping[Fault, str]
    """The specification's name for each fault."""
    has_one_way_frames: bool = False
    """Whether the version has SEND and CALLRESULTERROR, two frames that are never answered."""

    @property
    def actions(self) -> frozenset[str]:
        """The names of all actions of this version, in both directions."""
        return _actions(self.folder, self.request_suffix)


@cache
def _actions(folder: str, request_suffix: str) -> frozenset[str]:
    names = {each.name for each in files("ocpp").joinpath(folder, "schemas").iterdir()}
    found = (re.fullmatch(r"(\w+?)Response\.json", name) for name in names)
    actions = {match[1] for match in found if match}
    return frozenset(each for each in actions if f"{each}{request_suffix}.json" in names)


OCPP16 = Dialect(
    subprotocol="ocpp1.6",
    folder="v16",
    request_suffix="",
    codes={
        Fault.UNREADABLE: "FormationViolation",
        Fault.FRAME: "ProtocolError",
        Fault.MALFORMED: "FormationViolation",
        Fault.MISSING: "OccurenceConstraintViolation",  # spelled as in the specification of 1.6
        Fault.TYPE: "TypeConstraintViolation",
        Fault.VALUE: "PropertyConstraintViolation",
        Fault.UNKNOWN_ACTION: "NotImplemented",
        Fault.UNSUPPORTED_ACTION: "NotSupported",
        Fault.INTERNAL: "InternalError",
    },
)
"""OCPP 1.6J, with the messages of its security extension."""

OCPP201 = Dialect(
    subprotocol="ocpp2.0.1",
    folder="v201",
    request_suffix="Request",
    codes={
        Fault.UNREADABLE: "RpcFrameworkError",
        Fault.FRAME: "RpcFrameworkError",
        Fault.KIND: "MessageTypeNotSupported",
        Fault.MALFORMED: "FormatViolation",
        Fault.MISSING: "OccurrenceConstraintViolation",
        Fault.TYPE: "TypeConstraintViolation",
        Fault.VALUE: "PropertyConstraintViolation",
        Fault.UNKNOWN_ACTION: "NotImplemented",
        Fault.UNSUPPORTED_ACTION: "NotSupported",
        Fault.INTERNAL: "InternalError",
    },
)
"""OCPP 2.0.1."""

OCPP21 = replace(OCPP201, subprotocol="ocpp2.1", folder="v21", has_one_way_frames=True)
"""OCPP 2.1. It adds actions, fields and values to 2.0.1, and removes none that a sale uses."""

DIALECTS = {each.subprotocol: each for each in (OCPP21, OCPP201, OCPP16)}
"""All versions by their subprotocol, the newest first."""
