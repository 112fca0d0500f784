"""Changes a running seller's price or power limit, or closes it, without a restart.

A change applies to new offers: an agreed sale keeps its price, and goes on while its seller is
closed. Only a power limit also applies to running charges. The seller's journal holds the sum of
all changes, which replaces the settings' values after a restart too, until these are edited.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple, Protocol, Self, runtime_checkable

import msgspec

from ledger_core import InputError
from tangleway.basics.quantity_text import kw_text
from tangleway.negotiation import Cause, Cfp, Refusal
from tangleway.runtime.journal.journal import Journal
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.settings import AgentSettings

CLOSED = Refusal("this site is closed", Cause.CLOSED)


class SellerChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """New values for a seller; None leaves a value as it is."""

    price: int | None = None
    """The list price of a kWh, an hour, a car's crossing or an item. [base units]"""
    limit_w: int | None = None
    """The most that a charging site's outlets draw together. [W]"""
    closed: bool | None = None
    """Whether the seller refuses new customers."""

    def after(self, earlier: Self) -> Self:
        """Return the sum of an earlier change and this one."""
        return msgspec.structs.replace(earlier, **msgspec.to_builtins(self))


class SavedChange(msgspec.Struct, frozen=True, kw_only=True):
    """The sum of a seller's changes, and the settings that it has replaced."""

    total: SellerChange = SellerChange()
    replaced_prices: str = ""
    """The values in the settings that its price replaces, as JSON."""
    replaced_limit_w: int | None = None
    """The limit in the settings. [W]"""


CHANGE_NOTE = NoteKind("seller change", SavedChange)
"""Journal key of the sum of a seller's changes."""


class Conditions(NamedTuple):
    """What a seller offers now."""

    price: int | None
    """The price at an empty site; None if the seller's own code decides. [base units]"""
    limit_w: int | None
    """The power that its outlets may draw together; None if it has no outlets. [W]"""
    closed: bool


@runtime_checkable
class SupportsPrice(Protocol):
    """The settings of a seller that can be changed."""

    def with_price(self, price: int) -> Self:
        """Return a copy with another list price. [base units]

        Raises:
            ValueError: The tariff has no single price that could be replaced.
        """


@runtime_checkable
class SupportsLimit(Protocol):
    """The settings of a seller that draws power."""

    @property
    def limit_w_max(self) -> int:
        """The highest limit, which is the same as none. [W]"""


@runtime_checkable
class SupportsChanges(Protocol):
    """A seller that can be changed while it runs."""

    async def apply_change(self, change: SellerChange) -> None:
        """Use a checked price and limit in all new offers. Only saving may follow an `await`."""

    def present_conditions(self) -> tuple[int | None, int | None]:
        """Return the price and the limit of `Conditions`, without any side effect."""

    def price_details(self) -> Mapping[str, object]:
        """Return the advert's details that hold prices, apart from its settings' `prices`."""

    def is_new_customer(self, buyer: bytes, call: Cfp) -> bool:
        """Return whether a request is refused while the seller is closed."""


def check_change(settings: object, change: SellerChange) -> None:
    """Check that a seller with these settings can make a change.

    Raises:
        InputError: It cannot; the message begins with the key, and gives the reason.
    """
    if not isinstance(settings, SupportsPrice):
        key = next(iter(msgspec.to_builtins(change)), "closed")
        raise InputError(f"{key}: only chargers, car parks, toll gates and shops can be changed")
    if change.price is not None:
        try:
            settings.with_price(change.price)
        except ValueError as error:
            raise InputError(f"price: {error}") from error
    if change.limit_w is None:
        return
    if not isinstance(settings, SupportsLimit):
        raise InputError("limit_w: this seller has no outlets: name a charger")
    if not 0 <= change.limit_w <= settings.limit_w_max:
        raise InputError(
            f"limit_w: the site's connection carries {kw_text(settings.limit_w_max)} kW: choose a"
            " limit from 0 up to that, or raise site_power_w"
        )


async def load_change(journal: Journal, settings: object) -> SellerChange:
    """Return the sum of the changes in a seller's journal.

    A price or a limit whose setting was edited since is deleted, because the edit is newer.
    """
    notes = JournalNotes(journal, CHANGE_NOTE)
    if (saved := await notes.get()) is None:
        return SellerChange()
    total = saved.total
    present = _with_replaced_settings(total, settings)
    if present.replaced_prices != saved.replaced_prices:
        total = msgspec.structs.replace(total, price=None)
    if present.replaced_limit_w != saved.replaced_limit_w:
        total = msgspec.structs.replace(total, limit_w=None)
    if total != saved.total:
        await notes.set("", _with_replaced_settings(total, settings))
    return total


async def save_change(journal: Journal, settings: object, change: SellerChange) -> None:
    """Add a change to a seller's journal. A stopped seller applies it when it starts.

    Raises:
        InputError: A seller with these settings cannot make the change.
    """
    check_change(settings, change)
    total = change.after(await load_change(journal, settings))
    await JournalNotes(journal, CHANGE_NOTE).set("", _with_replaced_settings(total, settings))


def _with_replaced_settings(total: SellerChange, settings: object) -> SavedChange:
    prices = ""
    if total.price is not None and isinstance(settings, SupportsPrice):
        with suppress(ValueError):  # They no longer allow a price, so they replace none.
            replaced = _replaced_values(settings, settings.with_price(total.price))
            prices = msgspec.json.encode(list(replaced)).decode()
    limit_w = settings.limit_w_max if isinstance(settings, SupportsLimit) else None
    return SavedChange(total=total, replaced_prices=prices, replaced_limit_w=limit_w)


def _replaced_values(old: object, new: object) -> Iterator[object]:
    """Yield the innermost values of some settings that differ in a changed copy."""
    if old is new:
        return
    old_parts = _parts(old)
    new_parts = _parts(new)
    if old_parts and len(old_parts) == len(new_parts):
        for pair in zip(old_parts, new_parts, strict=True):
            yield from _replaced_values(*pair)
    elif old != new:
        yield old


def _parts(value: object) -> tuple[object, ...]:
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.astuple(value)
    if isinstance(value, Mapping):
        return tuple(value.values())
    return value if isinstance(value, tuple) else ()


class _Attached(NamedTuple):
    seller: SupportsChanges
    settings: AgentSettings
    journal: Journal


class SellerControl:
    """Changes one seller while it runs."""

    def __init__(self) -> None:
        self.total = SellerChange()
        """The sum of all changes so far."""
        self.listeners: list[Callable[[], Awaitable[None]]] = []
        """Called after each change, for example to publish the advert again."""
        self._attached: _Attached | None = None
        self._lock = asyncio.Lock()

    async def attach(self, seller: object, settings: AgentSettings, journal: Journal) -> None:
        """Take control of a seller before it sells, and apply the changes of its earlier runs."""
        is_changeable = isinstance(seller, SupportsChanges) and isinstance(settings, SupportsPrice)
        if self._attached is not None or not is_changeable:
            return
        assert isinstance(seller, SupportsChanges)
        self.total = await load_change(journal, settings)
        await seller.apply_change(self.total)
        self._attached = _Attached(seller, settings, journal)

    async def change(self, change: SellerChange) -> None:
        """Give the seller a new price or limit, or close or open it.

        Raises:
            InputError: The change is refused, and nothing has changed.
            JournalUnavailableError: It cannot be saved, and nothing has changed.
        """
        if self._attached is None:
            raise InputError("this agent is not selling: change it once it has started")
        seller, settings, journal = self._attached
        async with self._lock:
            await save_change(journal, settings, change)
            self.total = change.after(self.total)
            await seller.apply_change(change)
            for listener in self.listeners:
                await listener()

    @property
    def is_attached(self) -> bool:
        """Whether the seller has started, and can be changed."""
        return self._attached is not None

    @property
    def conditions(self) -> Conditions | None:
        """The seller's present price, limit and closure; None before it sells."""
        if self._attached is None:
            return None
        return Conditions(*self._attached.seller.present_conditions(), bool(self.total.closed))

    def refuses(self, buyer: bytes, call: Cfp | None) -> bool:
        """Return whether a request is refused because the seller is closed."""
        if not self.total.closed or self._attached is None or call is None:
            return False
        return self._attached.seller.is_new_customer(buyer, call)

    def priced(self, settings: AgentSettings) -> AgentSettings:
        """Return a seller's settings with its present list price."""
        if self.total.price is not None and isinstance(settings, SupportsPrice):
            return settings.with_price(self.total.price)
        return settings

    @property
    def advert_details(self) -> dict[str, object]:
        """The details of the seller's advert that its changes have replaced or added."""
        details: dict[str, object] = {"closed": True} if self.total.closed else {}
        if self._attached is not None and self.total.price is not None:
            details |= self._attached.seller.price_details()
        return details
