"""Makes plays cheap: what no harm depends on is done rarely, or not at all."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, Protocol
from unittest import mock

from charger_agent.sale import outlet_watch
from ledger_core import remembered_signatures
from scenarios.simulation import ledger_process, world
from scenarios.simulation.play import rare_collections
from scenarios.simulation.telemetry import unlogged
from tangleway.runtime.sessions.seller import meter_polling, status
from tests.adversaries.world import SELDOM

RARER = (
    (ledger_process, "CHECKPOINT_EVERY_S", 30.0),
    (outlet_watch, "WATCH_S", 10.0),
    (meter_polling, "POLL_MAX_S", 2.0),
    (status, "TELEMETRY_S", 3_600.0),
    (world, "LOOK_S", 10.0),
)
"""Intervals that are longer than usual, besides those of `SELDOM`. [s]"""

_PROTOCOL_TYPE = type(Protocol)
_check_instance = _PROTOCOL_TYPE.__instancecheck__
_follows_protocol: dict[tuple[type, type], bool] = {}


@contextmanager
def shortcuts() -> Iterator[None]:
    """Take all shortcuts during a `with` block."""
    with ExitStack() as stack:
        for block in (rare_collections(), unlogged(), remembered_signatures()):
            stack.enter_context(block)
        cached_check = (_PROTOCOL_TYPE, "__instancecheck__", _check_once_per_class)
        for owner, name, value in (*SELDOM, *RARER, cached_check):
            stack.enter_context(mock.patch.object(owner, name, value))
        yield


def _check_once_per_class(protocol: Any, instance: object) -> bool:
    """Return whether an object follows a protocol; Python 3.11 needs a tenth of a play for this."""
    key = protocol, type(instance)
    if key not in _follows_protocol:
        _follows_protocol[key] = _check_instance(protocol, instance)
    return _follows_protocol[key]
