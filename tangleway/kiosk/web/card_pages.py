"""The pages of a prepaid card: scan it, see its account, store it on a phone, and forget it.

See `pages.py` for the words *sealed*, *phone* and *false code*.
"""

from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from urllib.parse import urlencode

import msgspec
from aiohttp import web

from ledger_core import (
    TanglewayError,
)
from ledger_core.units import S_PER_MINUTE, US_PER_DAY, US_PER_S
from tangleway.kiosk.cards.book import number_of
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.cards.statement import statement_of
from tangleway.kiosk.cards.status import CardStatus, summary_of
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.saved_sales import SALES_KEPT_US, ChargeSale, StaySale, VisitorSale
from tangleway.kiosk.web.bank_pages import BankPages
from tangleway.kiosk.web.card_payments import CardPayments
from tangleway.kiosk.web.forms import OldFormError, Seal
from tangleway.kiosk.web.layout import PageLayout
from tangleway.kiosk.web.link_pages import LinkPages
from tangleway.kiosk.web.phones import Phones, phone_of
from tangleway.kiosk.web.price_forms import due_of
from tangleway.negotiation import Service

SCANNED_US = 5 * S_PER_MINUTE * US_PER_S
"""How long the address of a scanned card's page is valid, unless the phone stores that card: the
address stays in the history of a phone that may be borrowed. [µs]"""

CARD_REFRESH_S = 30
"""The interval at which a card's page updates itself. [s]"""

OTHER_CARD = "other"
"""A word in a page's address, if the visitor wants to type another card than the stored one."""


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
        payments: CardPayments,
        bank: BankPages | None,
    ) -> None:
        self._kiosk = kiosk
        self._cards = cards
        self._layout = layout
        self._phones = phones
        self._seal = seal
        self._links = links
        self._payments = payments
        self._bank = bank

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/card/find", self._show_card),  # After Back; no code is that short.
            web.get("/card/{code}", self._redirect_scanned_card),
            web.get("/card", self._show_card),
            web.post("/card", self._store_card),
            web.post("/card/find", self._find_purchases),
            web.get("/sale/{number}/open", self._open_sale),
            web.post("/forget", self._forget_card),
        ]

    async def _redirect_scanned_card(self, request: web.Request) -> web.Response:
        """Redirect to the page of a scanned card, whose address does not contain the code."""
        code = request.match_info["code"]
        try:
            card = await self.card_by_code(code)
        except ReservationDeclinedError as error:
            return self._layout.render(request, "refused", seller="", cause=error, typed=code)
        raise self._redirect_to_card(request, card)

    async def _show_card(self, request: web.Request) -> web.Response:
        """Show the account of the card that was just scanned, or of the one on this phone."""
        seal = request.query.get("seal", "")
        try:
            card = self._scanned_card(seal, phone_of(request)) if seal else None
        except OldFormError:
            if not self._is_stored_card(request, seal):
                return self._search_page(request, request.query, notice=Reason.OLD_SCAN)
            card = None
            seal = ""
        if card is None and OTHER_CARD not in request.query:
            card = self.stored_card(request)
        if card is None:
            return self._search_page(request, request.query)

        joined = frozenset(await self._cards.joined_to(card))
        summary = await summary_of(card, self._cards, self._kiosk, joined=joined)
        payers = set() if summary.status is CardStatus.JOINED else {card, *joined}
        cards = {each: (await self._cards.details(each))[0] for each in payers or {card}}
        purchases = self._kiosk.sales.purchases(payers)
        since_us = self._kiosk.now_us() - SALES_KEPT_US
        on_phone = self.stored_card(request) or card
        return self._layout.render(
            request,
            "card",
            refresh_s=CARD_REFRESH_S,
            has_fields=True,
            state=summary.status,
            seal=seal,
            card=summary,
            number=number_of(card),
            other_number="" if on_phone == card else number_of(on_phone),
            knows_card=not seal,
            is_remembered=self._phones.is_remembered(request, card),
            parked=await self._kiosk.parked_by(card),
            links=await self._links.links_of(request, card),
            purchases=purchases,
            statement=statement_of(summary, cards, purchases, since_us=since_us),
            days=SALES_KEPT_US // US_PER_DAY,
            account_address="",
            **await self._debt_of_other_card(request, card),
        )

    async def _open_sale(self, request: web.Request) -> web.Response:
        """Lead from a scanned card's page to one of its sales, which the phone may then end."""
        phone = phone_of(request)
        sale = await self._kiosk.sale(request.match_info["number"])
        if sale is None:
            raise web.HTTPNotFound
        response = web.HTTPSeeOther(f"/sale/{sale.number}")
        with suppress(OldFormError):  # The sale's page asks for the code when it needs it.
            card = self._scanned_card(request.query.get("seal", ""), phone)
            if card in {sale.payer, await self._cards.receiver_of(sale.payer)}:
                self._phones.keep_purchase(request, response, sale.number)
                if isinstance(sale, StaySale) and not await self._phones.may_see(request, sale):
                    self._phones.keep_card(response, phone, card, visit=sale.number)
        raise response

    def code_for_stop_page(self, request: web.Request, sale: ChargeSale) -> web.Response:
        """Return the page that asks for the card of a charge, and then stops that charge."""
        page = self._layout.render(
            request,
            "refused",
            seller=sale.quote.seller,
            outlet=sale.quote.place,
            cause=Reason.UNKNOWN_CAR,
            stop=sale.number,
        )
        page.set_status(HTTPStatus.FORBIDDEN)
        return page

    def _is_stored_card(self, request: web.Request, seal: str) -> bool:
        with suppress(OldFormError):
            scanned = self._seal.open(seal, phone_of(request), ScannedCard)
            return scanned.card == self.stored_card(request)
        return False

    async def _debt_of_other_card(self, request: web.Request, card: str) -> dict[str, object]:
        """Return what the phone's card owes at an exit, and how much a scanned card could add."""
        unpaid = await self.unpaid_stay(request)
        if unpaid is not None and unpaid.payer != card:
            with suppress(TanglewayError):  # Without a price, nobody is asked to pay.
                if (way_out := await self._kiosk.way_out(unpaid)) is not None:
                    top_up = await self._payments.question(
                        request, unpaid.payer, source=card, quote=way_out
                    )
                    return {"unpaid": unpaid, "due": due_of(way_out), "top_up": top_up}
        return {"due": 0}

    def _search_page(
        self, request: web.Request, fields: Mapping[str, object], **refused: object
    ) -> web.Response:
        """Return the page that asks for a card, with all that this phone has bought."""
        return self._layout.render(
            request,
            "card_search",
            refresh_s=0,
            seller=str(fields.get("seller", "")),
            outlet=str(fields.get("outlet", "")),
            purchases=self._phones.purchases(request),
            account_address="",
            **refused,
        )

    async def _find_purchases(self, request: web.Request) -> web.Response:
        """Lead to the account of a typed card, or to what a bank card has paid."""
        fields = await request.post()
        code = str(fields.get("code", ""))
        try:
            await self.follow_exit_code(request)
            card = await self.card_by_code(code)
        except ReservationDeclinedError as error:
            return self._search_page(request, fields, notice=error, typed=code)
        raise self._redirect_to_card(request, card)

    def _redirect_to_card(self, request: web.Request, card: str) -> web.HTTPSeeOther:
        scanned = ScannedCard(card=card, until_us=self._kiosk.now_us() + SCANNED_US)
        return web.HTTPSeeOther(f"/card?seal={self._seal.close(scanned, phone_of(request))}")

    async def _store_card(self, request: web.Request) -> web.Response:
        """Store a prepaid card on a phone. If its car is parked or charges, show that sale."""
        fields = await request.post()
        stop = str(fields.get("stop", ""))
        try:
            return await self.store_submitted_card(request)
        except web.HTTPSeeOther as found:
            live = self._kiosk.live(stop) if found.location == f"/sale/{stop}" else None
            if live is not None and isinstance(live.sale, ChargeSale):
                live.stop()
            raise
        except ReservationDeclinedError as error:
            code = str(fields.get("code", ""))
            seller = str(fields.get("seller", ""))
            outlet = str(fields.get("outlet", ""))
            return self._layout.render(
                request, "refused", seller=seller, outlet=outlet, cause=error, typed=code, stop=stop
            )

    async def store_submitted_card(self, request: web.Request) -> web.Response:
        phone = phone_of(request)
        fields = await request.post()
        await self.follow_exit_code(request)
        card = await self.submitted_card(fields, phone)
        seller = str(fields.get("seller", ""))
        # A form that looks for a sale at a place does not ask.
        was_remembered = bool(seller) and self._phones.is_remembered(request, card)
        is_remembered = was_remembered or "remember" in fields
        own_sales = await self._sales_of(card, seller, outlet=str(fields.get("outlet", "")))

        if own_sales and (seller or len(own_sales) == 1):
            sale = own_sales[0]
            response = web.HTTPSeeOther(f"/sale/{sale.number}")
            self._phones.keep_card(
                response, phone, card, visit=sale.number, is_remembered=is_remembered
            )
            self._phones.keep_purchase(request, response, sale.number)
            raise response
        if seller:
            raise ReservationDeclinedError(Reason.NO_CAR_OF_CARD)
        summary = await summary_of(card, self._cards, self._kiosk)
        if summary.refusal is not None and not (summary.is_active or own_sales):
            raise ReservationDeclinedError(summary.refusal)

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

    async def _sales_of(self, card: str, seller: str, *, outlet: str) -> list[VisitorSale]:
        """Return the sales that a card's owner may look for at a place, the likeliest first."""
        payers = [card, *await self._cards.joined_to(card)]
        charges = [
            live.sale
            for live in self._kiosk.sales.running_of(payers)
            if (live.sale.quote.seller, live.sale.quote.service) == (seller, Service.CHARGE)
        ]
        if charges:
            return sorted(charges, key=lambda sale: sale.quote.place != outlet)
        stays = [sale for each in payers for sale in await self._kiosk.stays_of(each, seller)]
        if not stays and (just_left := await self._kiosk.just_left(card, seller)):
            return [just_left]
        return [*stays]

    async def _forget_card(self, request: web.Request) -> web.Response:
        """Delete a visitor's card from a phone. A parked car then needs its exit code."""
        words = self._layout.wording(request)
        text = words.gettext("This phone has forgotten your card.")
        if self._bank is not None and (parked := await self._phones.own_stay(request)) is not None:
            code = self._bank.exit_code(parked)
            text += " " + words.gettext("Your exit code is %(code)s.", code=code)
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
            if found is None:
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
        """Return a card's balance in whole cents; None if it is blocked."""
        summary = await summary_of(card, self._cards, self._kiosk)
        return None if summary.status is CardStatus.BLOCKED else summary.balance

    def reserved_on_card(self, request: web.Request) -> int:
        """Return what running sales have reserved on the card that a phone knows. [base units]"""
        known = self._phones.card_cookie(request)
        return 0 if known is None else self._kiosk.sales.reserved_by(known.card)

    def stored_card(self, request: web.Request) -> str | None:
        """Return the prepaid card that is stored on a phone and can pay for anything, or None."""
        known = self._phones.unlimited_card_cookie(request)
        return None if known is None else known.card

    async def unpaid_stay(self, request: web.Request, *, stay: str = "") -> StaySale | None:
        """Return a visitor's stay that has ended although the car is still inside; otherwise None.

        Only such visitors may need to add another card. Others could have got the card on their
        phone from a false code, and would give their tokens to a thief.

        Args:
            request: The visitor's request.
            stay: The stay whose page the visitor sees, see `StaySale.stay`; empty for any.
        """
        card = await self._phones.visitor_card(request)
        sales = [] if card is None else await self._kiosk.stays_of(card)
        if stay and card:  # It may have no car inside, but have held too little for this way out.
            sales += [each for each in self._kiosk.sales.parking_of(card) if each.stay == stay]

        for sale in sales:
            is_meant = stay in {"", sale.stay} and await self._kiosk.is_inside(sale)
            if is_meant and await self._phones.may_see(request, sale):
                return sale
        return None


def account_address(quote: ShownPrice) -> str:
    """Return where a visitor finds receipts. Naming the place lets a bank card find its own."""
    if quote.service is Service.TOLL:
        return "/card"
    outlet = quote.place if quote.service is Service.CHARGE else ""
    return f"/card?{urlencode({'seller': quote.seller, 'outlet': outlet})}"
