"""RFID cards and cars that are linked to a prepaid card, and pay from it up to a daily limit.

An *id* names such a card or car, and a *payer* is a prepaid card to which it is linked.
`link_requests.py` says how a visitor links an id. What it has spent is computed from the sales.

An id can have several payers: a car is sold, a prepaid card is replaced, or somebody has a copy of
the id. A new link changes no other one, unless its visitor also knows the code of that one's
prepaid card. `readers.py` chooses which one pays.

Anybody who reads an id can copy it. So only its keyed hash is stored, and an id and its copies
share the daily limit of each link. A link lasts a year, unless its payer renews it.
"""

import asyncio
import hmac
import re
from collections.abc import Awaitable, Callable, Iterable
from typing import Self

import msgspec

from ledger_core.units import US_PER_DAY
from tangleway.kiosk.cards.prepaid import HASH_LENGTH
from tangleway.kiosk.local_dates import local_date
from tangleway.kiosk.rfid.link_requests import LinkEnding, LinkRequest, LinkRequests
from tangleway.kiosk.sales.queries import Spending
from tangleway.runtime import Clock, Journal, JournalNotes
from tangleway.runtime.accounts import zone_named
from tangleway.runtime.journal.note_kinds import NoteKind

LINK_KEPT_US = 365 * US_PER_DAY
"""How long a link pays. Use does not renew it, because a car may have been sold. [µs]"""

NAME_LENGTH_MAX = 30
"""The longest name of a link; it fits on two lines of a small phone. [characters]"""


class LinkDetails(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What tells a link apart from the other links of its prepaid card."""

    name: str = ""
    """The name that the visitor has given it, if any."""
    linked_us: int = 0
    """When it was made; 0 if that is unknown. [µs since the Unix epoch]"""
    outlet: str = ""
    """Where it was made, as a `ShownPrice.outlet`."""
    joined_payers: tuple[str, ...] = ()
    """The prepaid cards that it has paid from before staff joined them to its present one."""


class LinkedId(msgspec.Struct, frozen=True, kw_only=True):
    """The journal entry for the id of an RFID card or a car."""

    payers: tuple[str, ...]
    """The prepaid cards to which the id is linked, the oldest link first."""
    limits: dict[str, int] = {}
    """The most that the id may spend in a day, by prepaid card. [base units]"""
    is_car: bool | None = None
    """Whether it was read from a car, not from a card; None if that is unknown."""
    until_us: dict[str, int] = {}
    """When each link ends, by prepaid card. [µs since the Unix epoch]"""
    details: dict[str, LinkDetails] = {}
    """More about each link, by prepaid card. Use `details_of`."""

    def details_of(self, payer: str) -> LinkDetails:
        return self.details.get(payer) or LinkDetails()

    def valid_payers(self, now_us: int) -> list[str]:
        """Return the payers whose links have not expired, the oldest link first."""
        return [payer for payer in self.payers if now_us < self.until_us[payer]]

    def renewed(self, payer: str, now_us: int) -> Self:
        """Return this entry with a link that lasts a year from now. A new link comes last."""
        return msgspec.structs.replace(
            self,
            payers=tuple(dict.fromkeys((*self.payers, payer))),
            until_us=self.until_us | {payer: now_us + LINK_KEPT_US},
        )

    def without(self, payer: str) -> Self:
        """Return this entry without the link of a prepaid card."""
        others = [card for card in self.payers if card != payer]
        return msgspec.structs.replace(
            self,
            payers=tuple(others),
            limits={card: self.limits[card] for card in others},
            until_us={card: self.until_us[card] for card in others},
            details={card: each for card, each in self.details.items() if card != payer},
        )

    def moved(self, payer: str, *, to: str) -> Self:
        """Return this entry with a link that another prepaid card has taken over.

        If that card has a link of its own, its name and its limit stay.
        """
        kept = to if to in self.payers else payer
        joined = (payer, *self.details_of(payer).joined_payers, *self.details_of(to).joined_payers)
        details = msgspec.structs.replace(
            self.details_of(kept), joined_payers=tuple(sorted(set(joined) - {to}))
        )
        return msgspec.structs.replace(
            self,
            payers=tuple(dict.fromkeys((*self.payers, to))),
            limits=self.limits | {to: self.limits[kept]},
            until_us=self.until_us | {to: max(self.until_us[payer], self.until_us[kept])},
            details=self.details | {to: details},
        ).without(payer)


ID_NOTE = NoteKind("kiosk id/", LinkedId)
"""Prefix of the journal key for a linked id. The id's hash follows it."""


class LinkedIds:
    """The ids of RFID cards and cars that are linked to prepaid cards of a kiosk.

    Args:
        journal: The journal that contains them.
        clock: Real time.
        secret: The key of the hashes.
        time_zone: The zone in which days begin; empty for that of each sale's site, or else the
            machine's.
    """

    def __init__(
        self, journal: Journal, *, clock: Clock, secret: bytes, time_zone: str = ""
    ) -> None:
        self.zone = zone_named(time_zone)
        self._journal = journal
        self._notes = JournalNotes(journal, ID_NOTE)
        self._clock = clock
        self._secret = secret
        self.requests = LinkRequests(clock)
        """The open requests for links."""
        self._spending_of: Callable[[str, str], Iterable[Spending]] = lambda _id, _payer: ()
        self.members: Callable[[str], Awaitable[dict[str, int]]] | None = None
        """Returns the `allowances` of a badge in the members' file, which come before its links."""
        self._one_at_a_time = asyncio.Lock()

    def hash_of(self, token: str) -> str:
        """Return the keyed hash of an id, whatever its separators and its letter case."""
        letters = "".join(filter(str.isalnum, token.upper())) or token.strip()
        return self._hash(re.sub("^VID", "VID:", letters))  # Cars keep their earlier hashes.

    def _hash(self, text: str) -> str:
        return hmac.digest(self._secret, f"id {text}".encode(), "sha256").hex()[:HASH_LENGTH]

    async def find(self, token: str) -> str:
        """Return `hash_of` an id. First move its links there if they were made with separators.

        0.1.0 has hashed ids as they were written. Only the hash is stored, so such a link cannot
        be converted until its id is read again.
        """
        id_hash = self.hash_of(token)
        as_written = self._hash(token.strip().upper())
        if id_hash != as_written and (old := await self._notes.get(as_written)) is not None:
            new = await self._notes.get(id_hash) or old
            joined = msgspec.structs.replace(
                new,
                payers=tuple(dict.fromkeys((*old.payers, *new.payers))),
                limits=old.limits | new.limits,
                until_us=old.until_us | new.until_us,
                details=old.details | new.details,
            )
            moved = self._notes.change(id_hash, joined) | self._notes.change(as_written, None)
            await self._journal.note_all(moved)
        return id_hash

    # Linking.

    def request_link(self, payer: str, *, seller: str, place: str, daily_limit: int) -> None:
        """Wait for an id at an outlet, to link it to a prepaid card. Its earlier request ends."""
        self.requests.add(payer, seller=seller, place=place, daily_limit=daily_limit)

    def request_of(self, payer: str, *, seller: str, place: str) -> LinkRequest | None:
        """Return a visitor's request to link an id, or None if it has ended."""
        return next(
            (each for each in self.requests.at(seller, [place]) if each.payer == payer), None
        )

    def cancel(self, payer: str, *, seller: str, place: str) -> None:
        """End a visitor's request."""
        if (request := self.request_of(payer, seller=seller, place=place)) is not None:
            request.ending = LinkEnding.DECLINED

    async def link(
        self, payer: str, *, seller: str, place: str, read_us: int, name: str = ""
    ) -> bool:
        """Link the id that a visitor has confirmed; return False if the request has ended.

        Args:
            read_us: When the id was read that the visitor has confirmed. [µs since the Unix epoch]
            name: The visitor's name for it; an id that is linked again keeps its name by default.
        """
        async with self._one_at_a_time:  # A second tap waits until the link is saved.
            request = self.request_of(payer, seller=seller, place=place)
            if request is None or not request.read_us or request.read_us != read_us:
                return False

            now_us = self._clock.now_us()
            linked = await self._notes.get(request.id_hash) or LinkedId(payers=())
            details = msgspec.structs.replace(
                linked.details_of(payer),
                name=_tidied(name) or linked.details_of(payer).name,
                linked_us=now_us,
                outlet=f"{seller}/{place}",
            )
            linked = msgspec.structs.replace(
                linked.renewed(payer, now_us),
                limits=linked.limits | {payer: request.daily_limit},
                is_car=request.is_car,
                details=linked.details | {payer: details},
            )
            await self._notes.set(request.id_hash, linked)
            self.requests.remove(payer)
        return True

    # The links of a prepaid card.

    async def links_of(self, payer: str) -> dict[str, LinkedId]:
        """Return the links of a prepaid card by id hash, including those that have expired."""
        return {
            key: each for key, each in (await self._notes.all()).items() if payer in each.payers
        }

    async def renew(self, payer: str, id_hash: str) -> None:
        """Let a link of a prepaid card last for a year from now."""
        async with self._one_at_a_time:
            linked = await self._notes.get(id_hash)
            if linked is not None and payer in linked.payers:
                await self._notes.set(id_hash, linked.renewed(payer, self._clock.now_us()))

    async def change(self, payer: str, id_hash: str, *, name: str, daily_limit: int) -> None:
        """Give a link of a prepaid card another name and limit. [base units]"""
        async with self._one_at_a_time:
            linked = await self._notes.get(id_hash)
            if linked is not None and payer in linked.payers:
                details = msgspec.structs.replace(linked.details_of(payer), name=_tidied(name))
                changed = msgspec.structs.replace(
                    linked,
                    limits=linked.limits | {payer: daily_limit},
                    details=linked.details | {payer: details},
                )
                await self._notes.set(id_hash, changed)

    async def unlink(self, payer: str, *, only: str) -> None:
        """Unlink an id from a prepaid card; its links to other cards stay.

        Args:
            only: The id's hash.
        """
        async with self._one_at_a_time:
            if (linked := await self._notes.get(only)) is not None:
                rest = linked.without(payer)
                await self._notes.set(only, rest if rest.payers else None)

    async def replace_link(self, former: str, id_hash: str, *, by: str) -> bool:
        """Remove a prepaid card's link in favour of another card's valid link to the same id.

        Returns:
            Whether that has happened, or the other card is the only payer already.
        """
        async with self._one_at_a_time:
            linked = await self._notes.get(id_hash) or LinkedId(payers=())
            payers = linked.valid_payers(self._clock.now_us())
            if by not in payers or former == by or former not in linked.payers:
                return payers == [by]
            await self._notes.set(id_hash, linked.without(former))
        return True

    async def move_links(self, payer: str, *, to: str) -> None:
        """Let the ids of a prepaid card pay from another one."""
        async with self._one_at_a_time:
            for id_hash, linked in (await self.links_of(payer)).items():
                await self._notes.set(id_hash, linked.moved(payer, to=to))

    async def free(self, name: str) -> bool:
        """Unlink an id from all prepaid cards; return whether it was linked.

        Args:
            name: The id's hash.
        """
        async with self._one_at_a_time:
            is_linked = await self._notes.get(name) is not None
            await self._notes.set(name, None)
        return is_linked

    # The daily limit. A sale counts for the local day on which it began.

    def count_sales(self, spending_of: Callable[[str, str], Iterable[Spending]]) -> None:
        """Count a kiosk's sales towards the limits, see `SaleQueries.spending_of`."""
        self._spending_of = spending_of

    async def allowances(self, id_hash: str) -> dict[str, int]:
        """Return the rest of today's limit for each valid link, by payer, the oldest link first."""
        on_account = await self.on_account(id_hash)
        if any(on_account.values()) or (linked := await self._notes.get(id_hash)) is None:
            return on_account
        return {
            payer: max(0, linked.limits[payer] - sum(self._spent(id_hash, linked, payer).values()))
            for payer in linked.valid_payers(self._clock.now_us())
        }

    async def on_account(self, id_hash: str) -> dict[str, int]:
        """Return the member with an id as a payer, with the rest of the limit; else nothing."""
        return await self.members(id_hash) if self.members else {}

    async def expired_link(self, id_hash: str) -> LinkedId | None:
        """Return the entry of an id whose links have all expired; None for any other id."""
        linked = await self._notes.get(id_hash)
        return None if linked is None or linked.valid_payers(self._clock.now_us()) else linked

    async def payer_of(self, token: str) -> tuple[str, int]:
        """Return the prepaid card that pays first for an id, if any, and the rest of its limit."""
        return next(iter((await self.allowances(await self.find(token))).items()), ("", 0))

    async def spent_today(self, token: str) -> dict[str, int]:
        """Return how much of the limit of `payer_of` each sale uses, by the sale's number."""
        id_hash = self.hash_of(token)
        payer, _ = await self.payer_of(token)
        linked = await self._notes.get(id_hash)
        return {} if linked is None else self._spent(id_hash, linked, payer)

    def spending(self, id_hash: str, linked: LinkedId, payer: str) -> list[Spending]:
        """Return what a link has spent, also from cards that were joined to its present one."""
        cards = (payer, *linked.details_of(payer).joined_payers)
        return [sale for card in cards for sale in self._spending_of(id_hash, card)]

    def _spent(self, id_hash: str, linked: LinkedId, payer: str) -> dict[str, int]:
        sales = self.spending(id_hash, linked, payer)
        return {each.number: each.amount for each in sales if self.days_ago(each) == 0}

    def days_ago(self, sale: Spending) -> int:
        """Return how many local midnights have passed since a sale began."""
        zone = self.zone or sale.zone
        return (local_date(self._clock.now_us(), zone) - local_date(sale.began_us, zone)).days


def _tidied(name: str) -> str:
    return " ".join(name.split())[:NAME_LENGTH_MAX]
