"""RFID cards and cars that are linked to a prepaid card, and pay from it up to a daily limit.

An *id* names such a card or car, and a *payer* is a prepaid card to which it is linked.
`link_requests.py` says how a visitor links an id. What it has spent is computed from the sales.

An id can have several payers: a car is sold, a prepaid card is replaced, or somebody has a copy of
the id. No link changes another one; `readers.py` chooses which one pays.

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
from tangleway.kiosk.rfid.link_requests import LinkRequest, LinkRequests
from tangleway.kiosk.sales.queries import Spending
from tangleway.runtime import Clock, Journal, JournalNotes
from tangleway.runtime.accounts import zone_named

ID_NOTE = "kiosk id/"
"""Prefix of the journal key for a linked id. The id's hash follows it."""

LINK_KEPT_US = 365 * US_PER_DAY
"""How long a link pays. Use does not renew it, because a car may have been sold. [µs]"""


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
        )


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
        self._zone = zone_named(time_zone)
        self._journal = journal
        self._notes = JournalNotes(journal, ID_NOTE, LinkedId)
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

        Earlier releases have hashed ids as they were written.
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
        if self.request_of(payer, seller=seller, place=place) is not None:
            self.requests.remove(payer)

    async def link(self, payer: str, *, seller: str, place: str, read_us: int) -> bool:
        """Link the id that a visitor has confirmed; return False if the request has ended.

        Args:
            read_us: When the id was read that the visitor has confirmed. [µs since the Unix epoch]
        """
        request = self.request_of(payer, seller=seller, place=place)
        if request is None or not request.read_us or request.read_us != read_us:
            return False
        self.requests.remove(payer)

        async with self._one_at_a_time:
            linked = await self._notes.get(request.id_hash) or LinkedId(payers=())
            linked = msgspec.structs.replace(
                linked.renewed(payer, self._clock.now_us()),
                limits=linked.limits | {payer: request.daily_limit},
                is_car=request.is_car,
            )
            await self._notes.set(request.id_hash, linked)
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

    async def unlink(self, payer: str, *, only: str = "") -> None:
        """Unlink the ids of a prepaid card; their links to other cards stay.

        Args:
            only: The hash of the one id to unlink; empty for all.
        """
        async with self._one_at_a_time:
            for id_hash, linked in (await self.links_of(payer)).items():
                if only in {"", id_hash}:
                    rest = linked.without(payer)
                    await self._notes.set(id_hash, rest if rest.payers else None)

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
        on_account = await self.members(id_hash) if self.members else {}
        if any(on_account.values()) or (linked := await self._notes.get(id_hash)) is None:
            return on_account
        return {
            payer: max(0, linked.limits[payer] - sum(self._spent(id_hash, payer).values()))
            for payer in linked.valid_payers(self._clock.now_us())
        }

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
        return {} if linked is None else self._spent(id_hash, payer)

    def _spent(self, id_hash: str, payer: str) -> dict[str, int]:
        sales = self._spending_of(id_hash, payer)
        return {each.number: each.amount for each in sales if self.days_ago(each) == 0}

    def days_ago(self, sale: Spending) -> int:
        """Return how many local midnights have passed since a sale began."""
        zone = self._zone or sale.zone
        return (local_date(self._clock.now_us(), zone) - local_date(sale.began_us, zone)).days
