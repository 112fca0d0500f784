"""The pages of a prepaid card: scan it, see its balance, store it on a phone, and forget it.

See `pages.py` for the words *sealed*, *phone* and *false code*.
"""

from collections.abc import Mapping
from contextlib import suppress

import msgspec
from aiohttp import web

from ledger_core import (
    TanglewayError,
)
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.saved_sales import VisitorSale
from tangleway.kiosk.web.bank_pages import BankPages
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.layout import PageLayout
from tangleway.kiosk.web.link_pages import LinkPages
from tangleway.kiosk.web.phones import Phones, phone_of
from tangleway.kiosk.web.price_forms import due_of

SCANNED_US = 5 * S_PER_MINUTE * US_PER_S
"""How long the address of a scanned card's page is valid. [µs]"""


class ScannedCard(msgspec.Struct, frozen=True):
    """A card whose code a phone has scanned.

    It replaces the code in the page's address, because browsers remember addresses.
    """

    card: str
    until_us: int
    """When the address expires. [µs since the Unix epoch]"""


class CardPages:
    """The pages of prepaid cards, and what other pages need to know about a phone's card.

    Args:
        bank: Finds the sales of bank cards; None if the kiosk takes none.
    """

    def __init__(
        self,
        kiosk: Kiosk,
        cards: PrepaidCards,
        layout: PageLayout,
        *,
        phones: Phones,
        seal: Seal,
        links: LinkPages,
        bank: BankPages | None,
    ) -> None:
        self._kiosk = kiosk
        self._cards = cards
        self._layout = layout
        self._phones = phones
        self._seal = seal
        self._links = links
        self._bank = bank

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/card/{code}", self._redirect_scanned_card),
            web.get("/card", self._show_card),
            web.post("/card", self._store_card),
            web.post("/forget", self._forget_card),
        ]

    async def _redirect_scanned_card(self, request: web.Request) -> web.Response:
        """Redirect to the page of a scanned card, whose address does not contain the code."""
        code = request.match_info["code"]
        try:
            card = await self.card_by_code(code)
        except ReservationDeclinedError as error:
            return self._layout.render(request, "refused", seller="", cause=error, typed=code)
        scanned = ScannedCard(card=card, until_us=self._kiosk.now_us() + SCANNED_US)
        raise web.HTTPSeeOther(f"/card?seal={self._seal.close(scanned, phone_of(request))}")

    async def _show_card(self, request: web.Request) -> web.Response:
        """Show a card's balance, and offer to use the card on this phone."""
        seal = request.query.get("seal", "")
        unpaid = await self.unpaid_stay(request)
        card = self._scanned_card(seal, phone_of(request))
        way_out = None
        if unpaid is not None and unpaid.payer != card:
            with suppress(TanglewayError):  # Without a price, nobody is asked to pay.
                way_out = await self._kiosk.way_out(unpaid)
        return self._layout.render(
            request,
            "card",
            seal=seal,
            balance=await self._cards.balance(card) or 0,
            blocked_balance=await self._cards.blocked_balance(card),
            blocked_reason=Reason.BLOCKED_CARD,
            reserved=self._kiosk.sales.reserved_by(card),
            parked=await self._kiosk.parked_by(card),
            links=await self._links.links_of(request, card),
            purchases=self._kiosk.sales.last_purchases({card}),
            unpaid=unpaid,
            due=0 if way_out is None else due_of(way_out),
            other_balance=0 if unpaid is None else await self._cards.balance(unpaid.payer) or 0,
        )

    async def _store_card(self, request: web.Request) -> web.Response:
        """Store a prepaid card on a phone. If its car is parked or charges, show that sale."""
        fields = await request.post()
        try:
            return await self.store_submitted_card(request)
        except ReservationDeclinedError as error:
            code = str(fields.get("code", ""))
            seller = str(fields.get("seller", ""))
            outlet = str(fields.get("outlet", ""))
            return self._layout.render(
                request, "refused", seller=seller, outlet=outlet, cause=error, typed=code
            )

    async def store_submitted_card(self, request: web.Request) -> web.Response:
        phone = phone_of(request)
        fields = await request.post()
        await self.follow_exit_code(request)
        card = await self.submitted_card(fields, phone)
        is_remembered = "remember" in fields
        seller = str(fields.get("seller", ""))
        at_outlet = self._kiosk.sales_at(seller, str(fields.get("outlet", "")))
        own_charges = [each for each in at_outlet if each.payer == card]
        own_sales = own_charges or await self._kiosk.stays_of(card, seller)
        if not own_sales and (just_left := await self._kiosk.just_left(card, seller)):
            own_sales = [just_left]

        if own_sales and (seller or len(own_sales) == 1):
            number = own_sales[0].number
            response = web.HTTPSeeOther(f"/sale/{number}")
            self._phones.keep_card(response, phone, card, visit=number, is_remembered=is_remembered)
            raise response
        if seller:
            raise ReservationDeclinedError(Reason.NO_CAR_OF_CARD)

        words = self._layout.wording(request)
        if own_sales:
            text = words.gettext(
                "This card has several cars in car parks: now scan the code at the exit."
            )
        else:
            text = words.gettext("Now scan the code on your charger or at the entry.")
        page = self._layout.message(request, text)
        self._phones.keep_card(page, phone, card, is_remembered=is_remembered)
        return page

    async def _forget_card(self, request: web.Request) -> web.Response:
        """Delete a visitor's card from a phone."""
        text = self._layout.wording(request).gettext("This phone has forgotten your card.")
        page = self._layout.message(request, text)
        self._phones.forget(page)
        return page

    async def follow_exit_code(self, request: web.Request) -> None:
        """Redirect to a sale if the visitor has typed its exit code, or a bank card's digits."""
        fields = await request.post()
        seller = str(fields.get("seller") or request.match_info.get("seller", ""))
        if self._bank is not None:
            code = str(fields.get("code", ""))
            outlet = str(fields.get("outlet", ""))
            found = await self._bank.lead_to_stay(request, code, seller)
            if found is None and outlet:
                found = await self._bank.lead_to_charge(request, code, seller=seller, outlet=outlet)
            if found is not None:
                raise found

    async def submitted_card(self, fields: Mapping[str, object], phone: str) -> str:
        """Return the card whose code was typed into a form, or scanned before."""
        if "code" in fields:
            return await self.card_by_code(str(fields["code"]))
        return self._scanned_card(str(fields.get("seal", "")), phone)

    async def card_by_code(self, code: str) -> str:
        if not code.strip():
            raise ReservationDeclinedError(Reason.NO_CODE)
        if (card := await self._cards.find(code)) is None:
            raise ReservationDeclinedError(Reason.UNKNOWN_CODE)
        return card

    def _scanned_card(self, seal: str, phone: str) -> str:
        """Return the card that a phone has scanned."""
        scanned = self._seal.open(seal, phone, ScannedCard)
        if self._kiosk.now_us() > scanned.until_us:
            raise OldFormError(Reason.OLD_SCAN)
        return scanned.card

    async def spendable(self, card: str) -> int | None:
        """Return a card's balance in whole cents; None if it is unknown or blocked."""
        if await self._cards.blocked_balance(card):
            return None
        balance = await self._cards.balance(card)
        return balance and self._kiosk.currency.round_down(balance)

    def reserved_on_card(self, request: web.Request) -> int:
        """Return what running sales have reserved on the card that a phone knows. [base units]"""
        known = self._phones.card_cookie(request)
        return 0 if known is None else self._kiosk.sales.reserved_by(known.card)

    def stored_card(self, request: web.Request) -> str | None:
        """Return the prepaid card that is stored on a phone and can pay for anything, or None."""
        known = self._phones.unlimited_card_cookie(request)
        return None if known is None else known.card

    async def unpaid_stay(self, request: web.Request, *, stay: str = "") -> VisitorSale | None:
        """Return a visitor's stay that has ended although the car is still inside; otherwise None.

        Only such visitors may need to add another card. Others could have got the card on their
        phone from a false code, and would give their tokens to a thief.

        Args:
            request: The visitor's request.
            stay: The stay whose page the visitor sees, see `VisitorSale.stay`; empty for any.
        """
        card = await self._phones.visitor_card(request)
        sales = [] if card is None else await self._kiosk.stays_of(card)
        if stay:  # The card may have no car inside, but have held too little for this way out.
            latest_first = self._kiosk.sales.latest_first()
            sales += [each for each in latest_first if (each.payer, each.stay) == (card, stay)]

        for sale in sales:
            is_meant = stay in {"", sale.stay} and await self._kiosk.is_inside(sale)
            if is_meant and await self._phones.may_see(request, sale):
                return sale
        return None
