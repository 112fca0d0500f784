"""Decides when a plug-in ends: a state machine without clock, driver or journal.

A *plug-in* is the time in which one cable is in an outlet. It begins when the device confirms a
cable, and its *number* is the time of that. `next_state` has all rules. A plug-in ends only if

- the device reports an empty outlet, or that the car has left;
- the device reports that the cable may have changed;
- after a pause or an outage, its count of the car's energy has fallen, or is no longer reported,
  and no reboot can be the cause;
- the car may have moved to another outlet during a fault;
- the outlet was *unseen* for over `UNSEEN_MAX_S`, and nothing recognises the car afterwards.

A shorter outage, reboot or fault is no evidence, nor is a refused command, a pause, a restart of
the site or the end of an agreement.

`PlugIn` turns a device's reports into these events, and saves the outlet's record. Times that end
in `_s` are simulated seconds.

An outlet begins as `Empty`; after a restart of the site, a saved plug-in begins as `Unseen`.
*Evidence* is any of the first four reasons above. A test compares these transitions with the code:

    Empty --> Present: a cable
    Empty --> Unseen: a cable that a station reports late
    Present --> Unseen: silence or a fault
    Unseen --> Present: seen within 12 hours, or the car is recognised
    Present --> Over: evidence
    Unseen --> Over: evidence, or 12 hours and no recognised car
    Over --> Present: the next cable
    Over --> Unseen: the next cable, reported late
"""

import math
from enum import Enum, auto
from typing import ClassVar, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ledger_core.units import US_PER_S
from tangleway.negotiation.endings import REPLUG_S, UNSEEN_MAX_S

RECOGNISED_WH = 200.0
"""A car that has taken less may leave no trace in a total: two steps of the coarsest meter. [Wh]"""


class PlugInEnd(Enum):
    """Why a plug-in has ended."""

    UNPLUGGED = auto()
    """The device has reported that the car has left."""
    OTHER_CAR = auto()
    """The device counts for another car, or has lost its count."""
    UNKNOWN_CAR = auto()
    """Another car may have come unseen."""


class Gap(NamedTuple):
    """A time in which cars may have changed unseen. [µs since the Unix epoch]"""

    from_us: int
    """0 if the site was off, and does not know since when."""
    until_us: int

    def exceeds(self, limit_s: float) -> bool:
        return self.until_us - self.from_us > limit_s * US_PER_S


# The states. `unseen_since_s` is None while the site sees the outlet, with or without a plug-in.


class Empty(Struct, frozen=True):
    """The outlet has had no plug-in since the site's start."""

    unseen_since_s: float | None = None
    number: ClassVar[int] = 0


class Present(Struct, frozen=True):
    """The device shows the cable."""

    number: int
    unseen_since_s: ClassVar[None] = None


class Unseen(Struct, frozen=True):
    """The plug-in lasts, but its device has not confirmed the car since an outage or a fault."""

    number: int
    unseen_since_s: float


class Over(Struct, frozen=True):
    """The latest plug-in is over. A cable that comes by `replug_by_s` is a *replug*."""

    number: int
    unseen_since_s: float | None
    why: PlugInEnd
    replug_by_s: float = -math.inf


PlugInState = Empty | Present | Unseen | Over


# The events.


class NewCable(Struct, frozen=True):
    """The device confirms a cable."""

    number: int


class NoCable(Struct, frozen=True):
    """The device reports an empty outlet, or that the car has left."""

    at_s: float


class CableChanged(Struct, frozen=True):
    """The device has ended its session because another cable may have come unnoticed."""


class MayHaveMoved(Struct, frozen=True):
    """During a fault at this outlet, a cable was plugged in at another one.

    This applies only to a car that finds its outlet by itself.
    """


class RegisterRead(Struct, frozen=True):
    """The device's count of its car's energy, before and after a pause or an outage. [Wh]

    Each car begins with 0. None means that the driver reports no such count.
    """

    before_wh: float | None
    after_wh: float | None

    @property
    def shows_other_car(self) -> bool:
        before_wh = self.before_wh
        after_wh = self.after_wh
        return before_wh is not None and (after_wh is None or after_wh < before_wh)

    @property
    def shows_same_car(self) -> bool:
        if not (self.before_wh and self.after_wh):
            return False
        return self.after_wh == self.before_wh or self.before_wh >= RECOGNISED_WH


class SightLost(Struct, frozen=True):
    """The device is silent, has a fault, or cannot show its cable."""

    last_seen_s: float


class SeenUntil(Struct, frozen=True):
    """A sale shows that the outlet's unseen time counts only from a later moment."""

    at_s: float


class TimePassed(Struct, frozen=True):
    """The outlet is still unseen. `may_recognise` if the device can show the same car later."""

    now_s: float
    may_recognise: bool


class SeenAgain(Struct, frozen=True):
    """The device shows its outlet again."""

    unseen: Gap
    register: RegisterRead
    transaction_began_us: int | None
    """When a station's running transaction began; 0 without one, and None for other devices."""

    @property
    def gap(self) -> Gap:
        """The part of the unseen time for which nothing shows the same car."""
        from_us, until_us = self.unseen
        if self.transaction_began_us is not None:
            # A station's register counts for all cars, so only a running transaction shows the car.
            return Gap(from_us, self.transaction_began_us or until_us)
        return Gap(from_us, from_us if self.register.shows_same_car else until_us)


_Evidence = NoCable | CableChanged | MayHaveMoved | RegisterRead
PlugInEvent = NewCable | _Evidence | SightLost | SeenUntil | TimePassed | SeenAgain


def next_state(state: PlugInState, event: PlugInEvent, *, speed: float) -> PlugInState:
    """Return the state after an event; the same object if the event changes nothing.

    Args:
        speed: The simulated seconds in a real one.
    """
    number = state.number
    since_s = state.unseen_since_s
    match state, event:
        # A plug-in begins.
        case Empty() | Over(), NewCable(new):
            return Present(new) if since_s is None else Unseen(new, since_s)

        # It ends. The time for a replug counts from the earliest moment of the unplugging.
        case Present() | Unseen(), NoCable(at_s):
            pulled_s = at_s if since_s is None else min(at_s, since_s)
            return Over(number, since_s, PlugInEnd.UNPLUGGED, pulled_s + REPLUG_S * speed)
        case Present() | Unseen(), CableChanged() | RegisterRead(shows_other_car=True):
            return Over(number, since_s, PlugInEnd.OTHER_CAR)
        case Present() | Unseen(), MayHaveMoved():
            return Over(number, since_s, PlugInEnd.UNKNOWN_CAR)
        case Unseen(), TimePassed(now_s, may_recognise=False) if is_overdue(state, now_s, speed):
            return Over(number, since_s, PlugInEnd.UNKNOWN_CAR)
        case Unseen(), SeenAgain(gap=gap) if gap.exceeds(UNSEEN_MAX_S):
            return Over(number, None, PlugInEnd.UNKNOWN_CAR)

        # The site loses or regains sight of the outlet.
        case Present(), SightLost(last_seen_s):
            return Unseen(number, last_seen_s)
        case Unseen(), SeenAgain():
            return Present(number)
        case Empty() | Over(), SightLost(last_seen_s) if since_s is None:
            return replace(state, unseen_since_s=last_seen_s)
        case Empty() | Over(), SeenAgain() if since_s is not None:
            return replace(state, unseen_since_s=None)
        case _, SeenUntil(at_s) if since_s is not None and at_s > since_s:
            return replace(state, unseen_since_s=at_s)
    return state


def is_overdue(state: PlugInState, now_s: float, speed: float) -> bool:
    """Return whether an outlet is unseen for so long that only its device can show the same car."""
    since_s = state.unseen_since_s
    return since_s is not None and now_s - since_s > UNSEEN_MAX_S * speed
