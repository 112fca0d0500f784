"""Answers requests of the staff and the site, over a socket that only they can open."""

import asyncio
from pathlib import Path

import msgspec

from ledger_core import InputError, TanglewayError, UnavailableError, format_money
from tangleway.alerts.staff_link import KIOSK_SOCKET
from tangleway.kiosk.card_cover import CardCover, cover_of
from tangleway.kiosk.cards.book import number_of
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid.presented_ids import PresentedId
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.settings import KioskSettings
from tangleway.negotiation import Service

TEXT_LENGTH_MAX = 200
"""Maximum length of a name or reason in the book of cards, which keeps it forever. [characters]"""


class _Request(msgspec.Struct, frozen=True, kw_only=True, tag_field="do"):
    """A request of the staff that is entered in the book of cards."""

    by: str = ""
    """The name of the member of staff."""
    reason: str = ""


class NewCard(_Request, frozen=True, kw_only=True, tag="card"):
    """A request to create a prepaid card."""

    amount: int
    """The card's balance. [base units]"""
    currency: str = ""
    """The code of the currency in which the operator has written the amount, if any."""
    group: str = ""
    """The price group of the card's owner; empty for the public price."""
    may_be_uncovered: bool = False
    """Whether to make the card even if the kiosk's account does not cover it."""


class FindCard(_Request, frozen=True, kw_only=True, tag="find"):
    """A request for a card's number."""

    card: str
    """The card's number or code, here and in the following requests."""


class BlockCard(_Request, frozen=True, kw_only=True, tag="block"):
    """A request to block a card and stop its charges, or to unblock it."""

    card: str
    is_blocked: bool = True


class PayOutCard(_Request, frozen=True, kw_only=True, tag="pay out"):
    """A request to take money off a card, which staff then pays to its owner."""

    card: str
    amount: int | None = None
    """None for all that it holds. [base units]"""


class CloseCard(_Request, frozen=True, kw_only=True, tag="close"):
    """A request to pay out all of a card and to end it."""

    card: str


class JoinCards(_Request, frozen=True, kw_only=True, tag="join"):
    """A request to move all money, links and receipts of a card to another one."""

    card: str
    into: str


class CorrectBook(_Request, frozen=True, kw_only=True, tag="correct"):
    """A request to book the difference in the book's sum."""


class CheckBook(msgspec.Struct, frozen=True, kw_only=True, tag="check", tag_field="do"):
    """A request for the book's sum, and for whether the kiosk's account covers it."""


class FreeId(msgspec.Struct, frozen=True, kw_only=True, tag="free", tag_field="do"):
    """A request to unlink the RFID card or car that a station has just read."""

    seller: str
    """The site's name."""
    outlet: str
    """Any outlet of the station."""


CardChange = FindCard | BlockCard | PayOutCard | CloseCard | JoinCards
DeskRequest = NewCard | CardChange | CorrectBook | CheckBook | FreeId | PresentedId


class DeskAnswer(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The kiosk's answer."""

    error: str = ""
    """The reason if nothing was done."""
    is_outage: bool = False
    """Whether that reason is an outage, so that the same request may succeed later."""
    effect: str = ""
    """What was done with a presented id; see `IdEffect`."""
    code: str = ""
    """The new card's code."""
    currency: str = ""
    """The code of the network's currency; empty for tokens."""
    number: str = ""
    """The card's public number; after joining, that of the card with the money."""
    amount: int = 0
    """The money to pay out, the balance after joining, or the correction. [base units]"""
    cover: CardCover | None = None
    """The book's sum and the kiosk's account, after a check or before a new card."""


def desk_socket(settings: KioskSettings) -> Path:
    """Return the path of the socket for the operator's requests."""
    return Path(settings.data) / KIOSK_SOCKET


class Desk:
    """Answers requests of the kiosk's staff and of the charging site.

    Args:
        cards: The kiosk's cards.
        readers: Makes purchases for RFID cards and cars that a station has identified.
        kiosk: Knows the currency, the price groups and the running sales.
    """

    def __init__(self, cards: PrepaidCards, readers: CardReaders, kiosk: Kiosk) -> None:
        self._kiosk = kiosk
        self._cards = cards
        self._readers = readers
        self._issuing = asyncio.Lock()  # Two cashiers must not count on the same cover.

    async def answer(self, question: bytes, _user: int) -> bytes:
        """Answer a request, which is one line of JSON."""
        try:
            answer = await self._carry_out(msgspec.json.decode(question, type=DeskRequest))
        except (TanglewayError, msgspec.DecodeError) as error:
            answer = DeskAnswer(error=str(error), is_outage=isinstance(error, UnavailableError))
        return msgspec.json.encode(answer)

    async def _carry_out(self, request: DeskRequest) -> DeskAnswer:
        if isinstance(request, PresentedId):
            return DeskAnswer(effect=await self._readers.present(request))
        if isinstance(request, FreeId):
            await self._readers.free(request.seller, request.outlet)
            return DeskAnswer()

        if isinstance(request, CheckBook):
            answer = DeskAnswer(cover=await cover_of(self._cards, self._kiosk))
        elif max(len(request.by), len(request.reason)) > TEXT_LENGTH_MAX:
            raise InputError(
                f"a name or reason is too long: the limit is {TEXT_LENGTH_MAX} letters"
            )
        elif isinstance(request, NewCard):
            async with self._issuing:
                answer = await self._issue_card(request)
        elif isinstance(request, CorrectBook):
            corrected = await self._cards.correct(by=request.by, reason=request.reason)
            answer = DeskAnswer(amount=corrected)
        else:
            answer = await self._change_card(request)
        return msgspec.structs.replace(answer, currency=self._kiosk.currency.code or "")

    async def _issue_card(self, request: NewCard) -> DeskAnswer:
        """Create a prepaid card.

        Raises:
            InputError: The amount does not fit the network's currency, the group is unknown, or the
                kiosk's account does not cover the card.
        """
        currency = self._kiosk.currency
        if request.currency not in {"", currency.code}:
            raise InputError(
                f"this network counts in {currency.code or 'tokens'}, not in {request.currency}:"
                " write only the number"
            )
        self._check_cents(request.amount)

        groups = await self._kiosk.price_groups() if request.group else None
        if groups is not None and request.group not in groups:
            raise InputError(
                f"no seller has the price group {request.group!r}: "
                + (f"choose {' or '.join(sorted(groups))}" if groups else "add it to its pricing")
            )

        cover = await cover_of(self._cards, self._kiosk)
        limit = cover.new_card_max
        if limit is not None and request.amount > limit and not request.may_be_uncovered:
            raise InputError(
                f"the kiosk's account covers only {format_money(max(0, limit))} more on"
                " cards: check the amount, fill the account with tangleway ledger credit FOLDER"
                " ADDRESS AMOUNT, or add"
                " --uncovered"
            )

        code = await self._cards.issue(request.amount, group=request.group, by=request.by)
        return DeskAnswer(code=code, number=number_of(await self._cards.named(code)), cover=cover)

    async def _change_card(self, request: CardChange) -> DeskAnswer:
        cards = self._cards
        by = request.by
        reason = request.reason
        card = await cards.named(request.card)
        amount = 0
        if isinstance(request, BlockCard):
            await cards.set_blocked(card, is_blocked=request.is_blocked, by=by, reason=reason)
            if request.is_blocked:
                await self._stop_charges(card)
        elif isinstance(request, PayOutCard):
            self._check_cents(request.amount or 0)
            amount = await cards.pay_out(card, request.amount, by=by, reason=reason)
        elif isinstance(request, CloseCard):
            if await self._kiosk.stays_of(card):
                raise InputError(
                    f"card {number_of(card)} has a car in a car park: close it when that has left"
                )
            amount = await cards.close(card, by=by, reason=reason)
        elif isinstance(request, JoinCards):
            source, card = card, await cards.named(request.into)
            amount = await cards.join(source, into=card, by=by, reason=reason)
            await self._readers.ids.move_links(source, to=card)
        return DeskAnswer(number=number_of(card), amount=amount)

    async def _stop_charges(self, card: str) -> None:
        """Stop a card's charges. A stay goes on, because stopping it would open the exit."""
        for number, held in (await self._cards.book()).held.items():
            live = self._kiosk.live(number)
            if held.card == card and live and live.sale.quote.service is Service.CHARGE:
                live.stop(Reason.BLOCKED_CARD)

    def _check_cents(self, amount: int) -> None:
        if amount % self._kiosk.currency.step:
            raise InputError("a card holds whole cents: write at most two decimals")
