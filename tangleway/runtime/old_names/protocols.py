"""The protocols that described a seller before `BaseSeller`: a main one, and optional ones."""

import types
from functools import cache
from typing import Protocol

from tangleway.basics.python_versions import runtime_checkable
from tangleway.negotiation import Cfp, Counter, DialogueState, Reading, State, StopReason, Terms


class SellerBackend(Protocol):
    """A seller of a release. `BaseSeller` explains the methods."""

    @property
    def status(self) -> dict[str, object]: ...
    async def open(self) -> None: ...
    async def close(self) -> None: ...
    def quote(self, memory: DialogueState, call: Cfp, counter: Counter | None) -> Terms | str: ...
    def reserve(self, terms: Terms) -> str: ...
    def restore(self, memory: DialogueState) -> None: ...
    async def arrived(self, memory: DialogueState) -> None: ...
    async def deliver(self, terms: Terms, demand_w: int) -> None: ...
    async def pause(self, terms: Terms) -> None: ...
    async def read(self, terms: Terms) -> Reading: ...
    async def end(self, terms: Terms, why: StopReason | None = None) -> Reading: ...
    async def free(self, terms: Terms, state: State) -> None: ...


Trade = SellerBackend

OPTIONAL = {
    "CableWatchingTrade": ("plugged_in_s",),
    "ClaimingTrade": ("claim",),
    "PowerSharingTrade": ("holds_back",),
    "ReleasingTrade": ("let_go",),
    "ShowingTrade": ("show",),
    "SigningTrade": ("signed",),
    "SupportsBlockingFees": (
        "bills_idle",
        "is_stalled_by_buyer",
        "add_stall",
        "add_blocking",
        "report_debts_to",
    ),
    "SupportsCarIdentity": ("served_in",),
    "SupportsDeferredPayment": ("defer",),
    "SupportsDeviceOutages": ("awaits_device",),
    "SupportsExitSensors": ("may_have_left_s",),
    "SupportsKiosks": ("is_own_kiosk",),
    "SupportsMeterBursts": ("much_came",),
    "SupportsObstacles": ("obstacle",),
    "SupportsOfflineTolls": ("patience_s", "trust", "closed"),
    "SupportsParkedCars": ("stay_of_request", "forget_offer"),
    "SupportsPrepayment": ("opening",),
    "SupportsPresence": ("is_empty",),
    "WatchingTrade": ("watch",),
}
"""The members of each optional protocol. They count only if a seller has all of them."""

_RENAMED = {
    "BurstingTrade": "SupportsMeterBursts",
    "DeferringTrade": "SupportsDeferredPayment",
    "TrustingTrade": "SupportsOfflineTolls",
}

_AWAITED = {
    "add_blocking",
    "add_stall",
    "let_go",
    "much_came",
    "opening",
    "show",
    "signed",
    "watch",
}


@cache
def find_protocol(name: str) -> type:
    """Return a released protocol, to inherit from or to use with `isinstance`."""
    if name in {"SellerBackend", "Trade"}:
        return SellerBackend
    if name in _RENAMED:
        return find_protocol(_RENAMED[name])
    if name not in OPTIONAL:
        raise AttributeError(name)

    def plain(*_args: object, **_kwargs: object) -> None: ...
    async def awaited(*_args: object, **_kwargs: object) -> None: ...

    members: dict[str, object] = {
        each: property(plain) if each == "patience_s" else awaited if each in _AWAITED else plain
        for each in OPTIONAL[name]
    }
    bases: tuple[object, ...] = (Protocol,)
    return runtime_checkable(types.new_class(name, bases, {}, lambda body: body.update(members)))
