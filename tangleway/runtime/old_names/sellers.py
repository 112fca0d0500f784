"""The adapter that lets a seller of any release work as a `BaseSeller`."""

from functools import partial
from typing import Any

from tangleway.negotiation import Cfp, Counter, DialogueState, Reading, Refusal, Terms
from tangleway.runtime.old_names.protocols import OPTIONAL, SellerBackend
from tangleway.runtime.old_names.results import connect_replaced_methods, value_or_refusal
from tangleway.runtime.sessions.trade import BaseSeller, DeliveryState, SeenCar

_USUAL = ("open", "close", "reserve", "restore", "arrived", "pause", "end", "free")

_AT_BARRIERS = ("why_not_at_barrier", "serve_at_barrier")
"""A program's wrapper around a car park of ours passes these on, too."""

_FLAGS = {
    "has_places": "claim",
    "starts_after_payment": "opening",
    "has_display": "show",
    "has_signed_values": "signed",
    "has_bursts": "much_came",
    "defers_payment": "defer",
}
"""The flags of `BaseSeller`, each with the method that was enough in a release."""

_JOINED = {"seen_car": SeenCar._fields, "delivery_state": DeliveryState._fields}
"""The hooks of `BaseSeller` whose fields each were a method in a release."""


def as_base_seller(trade: BaseSeller | SellerBackend) -> BaseSeller:
    """Return a seller itself, or an adapter if it was written against a release."""
    if not isinstance(trade, BaseSeller):
        return _ReleasedSeller(trade)
    connect_replaced_methods(trade)
    for flag, hook in _FLAGS.items():  # A program may have added one to a seller of ours.
        if getattr(type(trade), hook) is not getattr(BaseSeller, hook):
            setattr(trade, flag, True)
    for hook, fields in _JOINED.items():
        if added := [name for name in fields if _is_added(trade, name, after=hook)]:
            setattr(trade, hook, partial(_answer_with, trade, hook=hook, added=added))
    return trade


def _is_added(trade: BaseSeller, name: str, *, after: str) -> bool:
    """Return whether a program has given a seller a method, on top of the class with a hook."""
    if name in vars(trade):
        return callable(getattr(trade, name))
    nearest = next(each for each in map(vars, type(trade).__mro__) if name in each or after in each)
    return after not in nearest and callable(nearest[name])


def _answer_with(trade: BaseSeller, terms: Terms, *, hook: str, added: list[str]) -> object:
    """Return the answer of a hook, in which the added methods decide their fields."""
    usual = getattr(type(trade), hook)(trade, terms)
    return usual._replace(**{name: getattr(trade, name)(terms) for name in added})


class _ReleasedSeller(BaseSeller):
    """Passes calls on to a seller as far as it has the released protocols.

    Its other members are its own business, even if `BaseSeller` uses their names.
    """

    def __init__(self, trade: SellerBackend) -> None:
        self._trade = trade
        self._members = {name for name in (*_USUAL, *_AT_BARRIERS) if _has(trade, name)}
        for names in OPTIONAL.values():
            if all(_has(trade, name) for name in names):
                self._members.update(names)

        for name in self._members - {"patience_s"}:
            self._pass_on(name)
        for flag, hook in _FLAGS.items():
            setattr(self, flag, hook in self._members)

    def _pass_on(self, name: str) -> None:
        setattr(self, name, lambda *args, **kwargs: getattr(self._trade, name)(*args, **kwargs))

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        return value_or_refusal(self._trade.quote(memory, call, counter))

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        await self._trade.deliver(terms, demand_w)

    async def read(self, terms: Terms) -> Reading:
        return await self._trade.read(terms)

    @property
    def status(self) -> dict[str, object]:
        return self._trade.status

    @property
    def patience_s(self) -> float | None:
        return getattr(self._trade, "patience_s", None) if "patience_s" in self._members else None

    def seen_car(self, terms: Terms) -> SeenCar:
        return SeenCar(**self._ask_each(SeenCar._fields, terms))

    def delivery_state(self, terms: Terms) -> DeliveryState:
        return DeliveryState(**self._ask_each(DeliveryState._fields, terms))

    def _ask_each(self, fields: tuple[str, ...], terms: Terms) -> dict[str, Any]:
        """Return the answers for fields that each were a method."""
        return {name: getattr(self._trade, name)(terms) for name in fields if name in self._members}


def _has(trade: object, name: str) -> bool:
    return getattr(trade, name, None) is not None
