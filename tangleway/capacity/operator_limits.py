"""Determines which limit of the grid operator applies, even while the operator is offline.

A table defines the state transitions, by the rules of EEBus (use case *Limitation of Power
Consumption*). After two minutes without a heartbeat, the failsafe limit replaces the operator's
limit. It applies for a minimum duration, and until the operator has sent a heartbeat and then a new
limit. If the operator stays offline, the site's own protective limit follows, never an unlimited
power. A limit without a duration does not expire.

All functions here are pure: they get the time as an argument, and change nothing.
"""

import math
from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Annotated, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from tangleway.capacity.import_capacity import CapacityInterval


class OperatorState(StrEnum):
    """Whether the grid operator is online, and which limit applies to a site's connection."""

    UNLIMITED = "unlimited"
    """The operator is online, and allows any power."""
    LIMITED = "limited"
    """The operator is online, and has set a limit."""
    FAILSAFE = "failsafe"
    """The operator is offline, or is online again but has not set a limit yet."""
    AUTONOMOUS = "autonomous"
    """The operator has been offline for so long that the failsafe limit no longer applies. The site
    uses its own limit to protect the grid."""


class OperatorEvent(StrEnum):
    """Events that change the state."""

    LIMIT = "limit"
    RELEASE = "release"
    EXPIRY = "expiry"
    """A limit has expired."""
    SILENCE = "silence"
    """There was no heartbeat for too long."""
    PATIENCE_OVER = "patience over"
    """The minimum duration of the failsafe limit is over."""


_STATES = OperatorState
_EVENTS = OperatorEvent

NEXT: Final[Mapping[tuple[OperatorState, OperatorEvent], OperatorState]] = {
    (_STATES.UNLIMITED, _EVENTS.LIMIT): _STATES.LIMITED,
    (_STATES.UNLIMITED, _EVENTS.RELEASE): _STATES.UNLIMITED,
    (_STATES.UNLIMITED, _EVENTS.SILENCE): _STATES.FAILSAFE,
    (_STATES.LIMITED, _EVENTS.LIMIT): _STATES.LIMITED,
    (_STATES.LIMITED, _EVENTS.RELEASE): _STATES.UNLIMITED,
    (_STATES.LIMITED, _EVENTS.EXPIRY): _STATES.UNLIMITED,
    (_STATES.LIMITED, _EVENTS.SILENCE): _STATES.FAILSAFE,
    (_STATES.FAILSAFE, _EVENTS.LIMIT): _STATES.LIMITED,
    (_STATES.FAILSAFE, _EVENTS.RELEASE): _STATES.UNLIMITED,
    (_STATES.FAILSAFE, _EVENTS.PATIENCE_OVER): _STATES.AUTONOMOUS,
    (_STATES.AUTONOMOUS, _EVENTS.LIMIT): _STATES.LIMITED,
    (_STATES.AUTONOMOUS, _EVENTS.RELEASE): _STATES.UNLIMITED,
}
"""The next state for a state and an event. If a pair is not listed, the event does not change the
state."""


class OperatorRules(msgspec.Struct, frozen=True, kw_only=True):
    """The agreement with the grid operator."""

    guaranteed_w: Annotated[int, msgspec.Meta(ge=0)] = 4_200
    """Power that is always allowed, whatever the limit; 4.2 kW by § 14a EnWG. [W]"""
    failsafe_w: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The power limit while the operator is offline; if 0, the guaranteed power is the limit.
    [W]"""
    failsafe_s: Annotated[float, msgspec.Meta(gt=0, le=86_400)] = 7_200
    """Minimum duration of the failsafe limit. [simulated s]"""
    autonomous_w: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The limit after `failsafe_s`, if the operator is still offline; 0 means the guaranteed power.
    [W]"""
    heartbeat_s: Annotated[float, msgspec.Meta(gt=0, le=3_600)] = 120
    """Longest time without a heartbeat. [simulated s]"""


class OperatorLimitState(msgspec.Struct, frozen=True, kw_only=True):
    """The grid operator's latest limit, and whether the operator is online.

    At first, the state is the same as if the operator had just gone offline.
    """

    state: OperatorState = OperatorState.FAILSAFE
    """The current state."""
    since_s: float
    """Start of this state. [simulated s]"""
    limit_w: int = 0
    """The operator's limit. [W]"""
    until_s: float = math.inf
    """When the limit expires. [simulated s]"""
    heard_s: float = -math.inf
    """Time of the last heartbeat. [simulated s]"""


def after_heartbeat(
    status: OperatorLimitState, at_s: float, rules: OperatorRules
) -> OperatorLimitState:
    """Return the state after a heartbeat.

    Args:
        at_s: When the heartbeat arrived. [simulated s]
    """
    return replace(advance_to(status, at_s, rules), heard_s=at_s)


def after_limit(
    status: OperatorLimitState,
    limit_w: int | None,
    *,
    at_s: float,
    rules: OperatorRules,
    until_s: float = math.inf,
) -> OperatorLimitState:
    """Return the state after the grid operator has set or removed a limit.

    Args:
        limit_w: The limit; None removes it. [W]
        at_s: The current time. [simulated s]
        until_s: When the limit expires. [simulated s]
    """
    status = advance_to(status, at_s, rules)
    if at_s >= status.heard_s + rules.heartbeat_s:
        return status  # Without a heartbeat, a limit may be old or from another source.
    event = OperatorEvent.RELEASE if limit_w is None else OperatorEvent.LIMIT
    return replace(
        _state_after(status, event, at_s),
        limit_w=limit_w or 0,
        until_s=math.inf if limit_w is None else until_s,
    )


def advance_to(status: OperatorLimitState, at_s: float, rules: OperatorRules) -> OperatorLimitState:
    """Return the state at a later time, if no messages have arrived until then.

    Args:
        at_s: The later time. [simulated s]
    """
    while (change := _next_change(status, rules)) and change.at_s <= at_s:
        status = _state_after(status, change.event, change.at_s)
    return status


def allowed_w(status: OperatorLimitState, rules: OperatorRules) -> int | None:
    """Return the current limit, at least the guaranteed power; None means unlimited. [W]"""
    if status.state is OperatorState.UNLIMITED:
        return None
    limits_w = {
        OperatorState.LIMITED: status.limit_w,
        OperatorState.FAILSAFE: rules.failsafe_w,
        OperatorState.AUTONOMOUS: rules.autonomous_w,
    }
    return max(rules.guaranteed_w, limits_w[status.state])


def expected_limits(
    status: OperatorLimitState, at_s: float, rules: OperatorRules
) -> Iterator[CapacityInterval]:
    """Yield the limits from now on, as they will be if no more messages arrive.

    Args:
        at_s: The current time. [simulated s]
    """
    status = advance_to(status, at_s, rules)
    while change := _next_change(status, rules):
        yield CapacityInterval(power_w=allowed_w(status, rules), from_s=at_s, until_s=change.at_s)
        status = _state_after(status, change.event, change.at_s)
        at_s = change.at_s
    yield CapacityInterval(power_w=allowed_w(status, rules), from_s=at_s)


def _state_after(
    status: OperatorLimitState, event: OperatorEvent, at_s: float
) -> OperatorLimitState:
    state = NEXT.get((status.state, event), status.state)
    return status if state is status.state else replace(status, state=state, since_s=at_s)


class _Change(NamedTuple):
    """An event that only time causes, such as an expiry."""

    at_s: float
    """When it happens. [simulated s]"""
    event: OperatorEvent


def _next_change(status: OperatorLimitState, rules: OperatorRules) -> _Change | None:
    """Return the next event that happens if no message arrives; None if there is none."""
    coming = [
        _Change(status.heard_s + rules.heartbeat_s, OperatorEvent.SILENCE),
        _Change(status.until_s, OperatorEvent.EXPIRY),
        _Change(status.since_s + rules.failsafe_s, OperatorEvent.PATIENCE_OVER),
    ]
    return min(
        (each for each in coming if each.at_s < math.inf and (status.state, each.event) in NEXT),
        default=None,
    )
