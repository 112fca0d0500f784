"""The adapter that lets a seller of any release work as a `BaseSeller`."""

from functools import partial
from typing import Any

from tangleway.negotiation import Cfp, Counter, DialogueState, Reading, Refusal, Terms
from tangleway.runtime.old_names.protocols import OPTIONAL, SellerBackend
from tangleway.runtime.old_names.results import connect_replaced_methods, value_or_refusal
from tangleway.runtime.sessions.base_seller import BaseSeller, DeliveryState, SeenCar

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


def as_base_seller(seller: BaseSeller | SellerBackend) -> BaseSeller:
    """Return a seller itself, or an adapter if it was written against a release."""
    if not isinstance(seller, BaseSeller):
        return _ReleasedSeller(seller)
    connect_replaced_methods(seller)
    for flag, hook in _FLAGS.items():  # A program may have added one to a seller of ours.
        if getattr(type(seller), hook) is not getattr(BaseSeller, hook):
            setattr(seller, flag, True)
    for hook, fields in _JOINED.items():
        if added := [name for name in fields if _is_added(seller, name, after=hook)]:
            setattr(seller, hook, partial(_answer_with, seller, hook=hook, added=added))
    return seller


def _is_added(seller: BaseSeller, name: str, *, after: str) -> bool:
    """Return whether a program has given a seller a method, on top of the class with a hook."""
    if name in vars(seller):
        return callable(getattr(seller, name))
    nearest = next(
        each for each in map(vars, type(seller).__mro__) if name in each or after in each
    )
    return after not in nearest and callable(nearest[name])


def _answer_with(seller: BaseSeller, terms: Terms, *, hook: str, added: list[str]) -> object:
    """Return the answer of a hook, in which the added methods decide their fields."""
    usual = getattr(type(seller), hook)(seller, terms)
    return usual._replace(**{name: getattr(seller, name)(terms) for name in added})


class _ReleasedSeller(BaseSeller):
    """Passes calls on to a seller as far as it has the released protocols.

    Its other members are its own business, even if `BaseSeller` uses their names.
    """

    def __init__(self, seller: SellerBackend) -> None:
        self._backend = seller
        self._members = {name for name in (*_USUAL, *_AT_BARRIERS) if _has(seller, name)}
        for names in OPTIONAL.values():
            if all(_has(seller, name) for name in names):
                self._members.update(names)

        for name in self._members - {"patience_s"}:
            self._pass_on(name)
        for flag, hook in _FLAGS.items():
            setattr(self, flag, hook in self._members)

    def _pass_on(self, name: str) -> None:
        setattr(self, name, lambda *args, **kwargs: getattr(self._backend, name)(*args, **kwargs))

    def offer_or_refuse(
        self, memory: DialogueState, call: Cfp, counter: Counter | None
    ) -> Terms | Refusal:
        return value_or_refusal(self._backend.quote(memory, call, counter))

    async def deliver(self, terms: Terms, demand_w: int) -> None:
        await self._backend.deliver(terms, demand_w)

    async def read(self, terms: Terms) -> Reading:
        return await self._backend.read(terms)

    @property
    def status(self) -> dict[str, object]:
        return self._backend.status

    @property
    def patience_s(self) -> float | None:
        return getattr(self._backend, "patience_s", None) if "patience_s" in self._members else None

    def seen_car(self, terms: Terms) -> SeenCar:
        return SeenCar(**self._ask_each(SeenCar._fields, terms))

    def delivery_state(self, terms: Terms) -> DeliveryState:
        return DeliveryState(**self._ask_each(DeliveryState._fields, terms))

    def _ask_each(self, fields: tuple[str, ...], terms: Terms) -> dict[str, Any]:
        """Return the answers for fields that each were a method."""
        return {
            name: getattr(self._backend, name)(terms) for name in fields if name in self._members
        }


def _has(seller: object, name: str) -> bool:
    return getattr(seller, name, None) is not None
