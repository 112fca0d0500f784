"""Decides on a form whether a prepaid card can pay, and lets two cards share a payment.

A purchase has one payer. If a typed card has too little, the form asks whether it may *top up* the
*first* card, which is the one on the phone, or the one that the form has refused before.
"""

from contextlib import suppress
from typing import NamedTuple

import msgspec
from aiohttp import web

from ledger_core import RefusedError, TanglewayError
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.cards.status import CardStatus, CardSummary, summary_of
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.named_sums import TAP_TO_BILL_S, way_out_cost
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.offers.seller_offers import QUOTE_S, WAY_OUT_S
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.phones import Phones, phone_of
from tangleway.negotiation import Service, Usage


class FirstCard(msgspec.Struct, frozen=True):
    """A card that a form has refused as too small, and that a second card may help."""

    card: str
    until_us: int
    """[µs since the Unix epoch]"""


class TopUp(msgspec.Struct, frozen=True, kw_only=True):
    """A question to move money between two cards; see `PrepaidCards.top_up` for the fields."""

    card: str
    source: str
    balance: int
    at_most: int
    until_us: int
    """[µs since the Unix epoch]"""


class TopUpQuestion(NamedTuple):
    """What a page says about a `TopUp`. Sums are in base units."""

    seal: str
    first_balance: int
    moved: int
    left: int
    """What stays on the second card."""
    is_enough: bool = True
    """Whether both cards together can pay."""


class StoredCard(NamedTuple):
    """What a form says about the card on a phone."""

    summary: CardSummary | None = None
    refusal: Reason | None = None
    money: int = 0
    """What it can pay for the form's purchase; 0 if it is refused. [base units]"""


class CardRefusedError(ReservationDeclinedError):
    """A form does not accept a card. The form is shown again with `values`."""

    def __init__(self, reason: Reason, **values: object) -> None:
        super().__init__(reason)
        self.values = values | {"typed": ""}  # The field is for another card now.


class CardPayments:
    """Checks the prepaid cards in the forms that buy."""

    def __init__(self, kiosk: Kiosk, cards: PrepaidCards, *, phones: Phones, seal: Seal) -> None:
        self._kiosk = kiosk
        self._cards = cards
        self._phones = phones
        self._seal = seal

    async def stored_card(self, card: str | None, quote: ShownPrice) -> StoredCard:
        """Return whether the card on a phone can pay a price, without asking the seller."""
        if card is None:
            return StoredCard()
        summary = await summary_of(card, self._cards, self._kiosk)
        money = await self._kiosk.money_for(card, quote)
        if money < self._price_min(quote):
            return StoredCard(summary, refusal=summary.refusal or Reason.LOW_CARD)
        return StoredCard(summary, money=money)

    async def require_named_sum(self, quote: ShownPrice) -> None:
        """Refuse the form of a way out whose button has named less than is due by now.

        Raises:
            RefusedError: The page must ask again.
        """
        if not quote.at_most or self._kiosk.now_us() < quote.shown_us + QUOTE_S * US_PER_S:
            return
        inside = (each for each in self._kiosk.sales.inside() if each.stay == quote.stay)
        present = None
        if (parked := next(inside, None)) is not None:
            with suppress(TanglewayError):  # The sale says why the car park does not answer.
                present = await self._kiosk.way_out(parked)
        if present is not None and self._price_min(present) > quote.at_most:
            raise RefusedError(Reason.MORE_IS_DUE)

    async def require_money(self, request: web.Request, card: str, quote: ShownPrice) -> None:
        """Refuse a card that cannot pay a price.

        Raises:
            CardRefusedError: With the reason, and perhaps a `TopUpQuestion`.
        """
        if not quote.at_most:  # Any card opens a free exit.
            return
        quote = await self._price_for_group_of(card, quote)
        summary = await summary_of(card, self._cards, self._kiosk)
        money = await self._kiosk.money_for(card, quote)
        if not await self._is_enough(money, quote):
            raise await self._refusal(request, card, summary, quote=quote)

        is_charge = quote.service is Service.CHARGE
        for_exits = await self._kiosk.price_of_exits(card) if is_charge else 0
        if for_exits and not await self._is_enough(money - for_exits, quote):
            raise CardRefusedError(Reason.KEPT_FOR_EXIT, refused_card=summary)

    async def agreed_top_up(self, request: web.Request) -> TopUp | None:
        """Return the top-up that a form confirms, unless the visitor has typed a third card."""
        fields = await request.post()
        if "top_up" not in fields:
            return None
        top_up = self._seal.open(str(fields["top_up"]), phone_of(request), TopUp)
        if self._kiosk.now_us() > top_up.until_us:
            raise OldFormError(Reason.OLD_PRICE)
        typed = str(fields.get("code", "")).strip()
        return None if typed and await self._cards.find(typed) != top_up.source else top_up

    async def carry_out(self, top_up: TopUp) -> None:
        await self._cards.top_up(
            top_up.card, source=top_up.source, balance=top_up.balance, at_most=top_up.at_most
        )

    async def question(
        self, request: web.Request, card: str, *, source: str, quote: ShownPrice
    ) -> TopUpQuestion | None:
        """Return the offer to move what a card lacks for a price; None if nothing can move."""
        currency = self._kiosk.currency
        first = await summary_of(card, self._cards, self._kiosk)
        second = await summary_of(source, self._cards, self._kiosk)
        is_charge = quote.service is Service.CHARGE
        price = quote.at_most if is_charge else self._price_min(quote, in_s=WAY_OUT_S)
        missing = currency.round_up(price) - first.balance
        can_receive = first.is_active or first.status is CardStatus.EMPTY
        if missing <= 0 or card == source or second.refusal or not can_receive:
            return None

        moved = min(missing, second.balance)
        top_up = TopUp(
            card=card,
            source=source,
            balance=(await self._cards.balance(card) or 0) + moved,
            at_most=moved,
            until_us=self._kiosk.now_us() + FORM_US,
        )
        money = await self._kiosk.money_for(card, quote) + moved
        return TopUpQuestion(
            seal=self._seal.close(top_up, phone_of(request)),
            first_balance=first.balance,
            moved=moved,
            left=second.balance - moved,
            is_enough=await self._is_enough(money, quote),
        )

    async def _refusal(
        self, request: web.Request, card: str, summary: CardSummary, *, quote: ShownPrice
    ) -> CardRefusedError:
        if summary.refusal is not None:
            return CardRefusedError(summary.refusal, refused_card=summary)

        first = await self._first_card(request, quote)
        question = None
        if first is not None and await self._cards.balance(first):
            question = await self.question(request, first, source=card, quote=quote)
        # A false code may have put a thief's card on the phone. So money moves only if it is spent
        # at once, or if a car cannot leave without a third card.
        if question is not None and not (question.is_enough or quote.stay):
            question = None
        kept = FirstCard(first if first and question else card, self._kiosk.now_us() + FORM_US)
        return CardRefusedError(
            Reason.TWO_LOW_CARDS if question else Reason.LOW_CARD,
            refused_card=summary,
            first_card=self._seal.close(kept, phone_of(request)),
            top_up=question,
        )

    async def _first_card(self, request: web.Request, quote: ShownPrice) -> str | None:
        with suppress(OldFormError):
            sealed = str((await request.post()).get("first_card", ""))
            first = self._seal.open(sealed, phone_of(request), FirstCard)
            if self._kiosk.now_us() <= first.until_us:
                return first.card
        if quote.stay:
            return await self._phones.visitor_card(request, stay=quote.stay)
        known = self._phones.unlimited_card_cookie(request)
        return None if known is None else known.card

    async def _price_for_group_of(self, card: str, quote: ShownPrice) -> ShownPrice:
        """Return the price that a card would pay: the form may have shown another group's."""
        if not quote.stay and (group := await self._cards.group_of(card)) != quote.group:
            with suppress(TanglewayError):  # The sale says why the site does not answer.
                own = await self._kiosk.quote(quote.seller, quote.place, group=group)
                return msgspec.structs.replace(quote, tariff=own.tariff, group=group)
        return quote

    async def _is_enough(self, money: int, quote: ShownPrice) -> bool:
        if money < self._price_min(quote):
            return False
        has_fee = quote.tariff.minimum or quote.tariff.cost(Usage())
        if quote.service is Service.CHARGE and has_fee and money < self._kiosk.up_to:
            return await self._kiosk.sells_charge_for(quote, money)
        return True

    def _price_min(self, quote: ShownPrice, *, in_s: int = 0) -> int:
        """Return the least money with which a purchase can begin, now or later. [base units]"""
        if quote.service is Service.CHARGE:
            # The minimum may be a first slice, which a site makes smaller for a small card.
            return max(1, msgspec.structs.replace(quote.tariff, minimum=0).cost(Usage(energy_wh=1)))
        if quote.stay:
            in_s += max(0, self._kiosk.now_us() - quote.shown_us) // US_PER_S + TAP_TO_BILL_S
            cost = way_out_cost(quote.tariff, in_s=round(in_s * self._kiosk.clock.speed))
            return min(quote.at_most, max(1, cost))
        time_s = S_PER_HOUR if quote.is_open_ended else quote.time_s
        return min(quote.at_most, max(1, quote.tariff.cost(Usage(time_s=time_s))))
