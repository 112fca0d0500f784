"""The visitor's way to the provider's payment page, and back to the sale.

The kiosk's pages allow forms only to the kiosk itself, and browsers apply that to redirects, too.
So the form leads to a page of the kiosk, whose header `Refresh` opens the payment page.

That page is `/bank/NUMBER`: with `?go` on the way to the provider, and without it on the way back.

A *false code* is a QR code that a thief has put up, with the address of the thief's own sale.
If it leads straight to the provider, the visitor pays for a sale of the thief's phone. So the
provider's page always names the outlet.
"""

from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import quote as url_quote

from aiohttp import web

from ledger_core import UnavailableError
from ledger_core.units import S_PER_MINUTE, US_PER_DAY, US_PER_S
from tangleway.kiosk.bank.provider import PAID_PAGE, PageOrder
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.sales import BankSales
from tangleway.kiosk.errors import ReservationDeclinedError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import FORM_US, ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.sales.saved_sales import SaleStage, VisitorSale
from tangleway.kiosk.web.forms import OldFormError
from tangleway.kiosk.web.layout import REFRESH_S, PageLayout
from tangleway.kiosk.web.phones import Phones
from tangleway.kiosk.web.server import client_of
from tangleway.negotiation import Service, Usage

RETURN_US = 10 * S_PER_MINUTE * US_PER_S
"""How long after the payment another browser can claim it, because a bank's app may open one. That
takes a tap: the address could also come from a false code. [µs]"""

DIGITS = 4
"""How many of a bank card's last digits find its charge."""

DIGITS_KEPT_US = US_PER_DAY
"""How long after its end they find it, for its receipt. [µs]"""

WRONG_DIGITS_MAX = 5
"""How often wrong digits may be typed for one charge, since there are only 10,000 to guess."""


class BankForm(NamedTuple):
    """What the form for bank cards shows. Sums are in base units."""

    seal: str = ""
    """The sealed price; empty if bank cards are taken, but not at the price that is shown."""
    amount: int = 0
    """What the bank reserves."""
    minimum: int = 0
    """The provider's smallest payment if the sale can cost less; otherwise 0."""
    is_test: bool = False


class BankPages:
    """The pages of visitors who pay by bank card.

    Args:
        kiosk: Knows the sales.
        sales: Opens the payment pages.
        layout: Renders the pages.
        phones: Remembers which phone has paid.
        origin: The kiosk's address.
    """

    def __init__(
        self, kiosk: Kiosk, sales: BankSales, layout: PageLayout, *, phones: Phones, origin: str
    ) -> None:
        self._kiosk = kiosk
        self._sales = sales
        self._layout = layout
        self._phones = phones
        self._origin = origin
        self._wrong_digits: dict[str, int] = {}  # by the number of a sale

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/bank", self._return_from_link),
            web.get("/bank/{number}", self._show_payment),
            web.post("/bank/{number}", self._claim_payment),
        ]

    def form_values(self, quote: ShownPrice, seal: str) -> BankForm:
        """Return the values of the form with which a bank card pays a sealed price."""
        least = max(quote.tariff.minimum, quote.tariff.cost(Usage()))
        minimum = self._sales.minimum if least < self._sales.minimum else 0
        return BankForm(seal, self._sales.amount_for(quote), minimum, self._sales.is_test)

    def exit_code(self, sale: VisitorSale) -> str:
        """Return the code that brings a stay to another phone; empty for a prepaid card's stay."""
        return self._sales.code_of(sale.payer) if sale.is_by_bank else ""

    async def lead_to_payment(
        self, request: web.Request, form_number: str, quote: ShownPrice
    ) -> web.Response:
        """Return the answer to a form: it leads to a payment page, or to a sale that has begun.

        Raises:
            OldFormError: The price is too old.
            ReservationDeclinedError: The provider does not answer.
        """
        # A phone that has left the payment page for this purchase gets the same page again.
        before = self._sales.unfinished(quote, self._phones.bank_payers(request))
        number = self._sales.number_for(form_number) if before is None else before.number

        # The phone's button Back shows a form that is paid already.
        if await self._kiosk.sale(number) is not None:
            return _redirect(f"/bank/{number}")
        if self._kiosk.now_us() > quote.shown_us + FORM_US:
            raise OldFormError(Reason.OLD_PRICE)

        payer = await self._sales.payer_for(number, quote, self._phones.bank_payers(request))
        order = self._page_order(request, quote, number=number, payer=payer)
        try:
            payment = await self._sales.open_page(
                number, payer, quote, order=order, client=client_of(request)
            )
        except UnavailableError as error:
            reason = Reason.BANK_OFFLINE_AT_EXIT if quote.stay else Reason.BANK_OFFLINE
            raise ReservationDeclinedError(reason) from error

        response = _redirect(f"/bank/{payment.number}?go")
        self._phones.keep_bank_payer(request, response, payment.payer)
        return response

    async def lead_to_stay(
        self, request: web.Request, code: str, seller: str
    ) -> web.HTTPSeeOther | None:
        """Return the redirect to the stay of an exit code; None if there is no such stay.

        Args:
            seller: The car park whose code the phone has scanned, if any.
        """
        if (payer := self._sales.payer_with(code)) is None:
            return None
        sale = await self._kiosk.parked_by(payer) or await self._kiosk.just_left(payer, seller)
        numbers = [each.receipt for each in self._kiosk.sales.purchases({payer}) if each.receipt]
        if sale is None and not numbers:
            return None
        response = web.HTTPSeeOther(f"/sale/{numbers[0] if sale is None else sale.number}")
        self._phones.keep_bank_payer(request, response, payer)
        return response

    async def lead_to_charge(
        self, request: web.Request, digits: str, *, seller: str, outlet: str
    ) -> web.HTTPSeeOther | None:
        """Return the redirect to the charge that a bank card pays; None if these are no digits.

        Raises:
            ReservationDeclinedError: No card with these last digits pays at this outlet, or too
                many wrong ones were typed there.
        """
        digits = "".join(digits.split())
        wrong = self._wrong_digits
        if len(digits) != DIGITS or not digits.isdecimal():
            return None
        if not outlet:
            raise ReservationDeclinedError(Reason.DIGITS_NEED_OUTLET)
        since_us = self._kiosk.now_us() - DIGITS_KEPT_US
        for number in list(wrong):
            if not _is_found_by_digits(await self._kiosk.sale(number), since_us):
                wrong.pop(number, None)

        recent = self._kiosk.sales.recent_charges(seller, since_us=since_us)
        here = [
            it for it in recent if it.quote.place == outlet and _is_found_by_digits(it, since_us)
        ]
        for sale in here:
            payment = await self._sales.payment(sale.number, is_awaited=False)
            card = sale.bank_card if payment is None else payment.card
            if card.endswith(digits) and wrong.get(sale.number, 0) < WRONG_DIGITS_MAX:
                response = web.HTTPSeeOther(f"/sale/{sale.number}")
                self._phones.keep_bank_payer(request, response, sale.payer)
                return response

        # Right and wrong digits get the same answer, or guessing could go on.
        is_locked = any(wrong.get(each.number, 0) >= WRONG_DIGITS_MAX for each in here)
        for sale in here:
            wrong[sale.number] = wrong.get(sale.number, 0) + 1
        reason = Reason.TOO_MANY_DIGITS if is_locked else Reason.NO_CAR_AT_OUTLET
        raise ReservationDeclinedError(reason)

    def _page_order(
        self, request: web.Request, quote: ShownPrice, *, number: str, payer: str
    ) -> PageOrder:
        """Return the content of a payment page, without its key and its end."""
        words = self._layout.wording(request)
        amount = self._sales.amount_for(quote)
        title: str = quote.seller
        note = words.gettext(
            "Your bank reserves %(amount)s. You pay only what you get.", amount=words.money(amount)
        ).unescape()
        if quote.service is Service.CHARGE:
            title = words.gettext(
                "%(seller)s, outlet %(place)s", seller=quote.seller, place=quote.place
            ).unescape()
        elif quote.service is Service.PARK and not quote.stay:
            code = words.gettext("Your exit code is %(code)s.", code=self._sales.code_of(payer))
            note = f"{note} {code.unescape()}"
        if self._sales.is_test:
            test = words.gettext("Test mode: no real money is paid.")
            note = f"{test.unescape()} {note}"

        return PageOrder(
            key="",
            amount=amount,
            currency=self._kiosk.currency.code or "",
            title=title,
            note=note,
            language=words.language,
            return_address=f"{self._origin}/bank/{number}",
            until_us=0,
        )

    async def _return_from_link(self, request: web.Request) -> web.Response:
        """Answer a phone that has paid on a shared link: see `payment_links`."""
        if number := await self._sales.old_links.sale_of(request.query.get(PAID_PAGE, "")):
            return _redirect(f"/bank/{number}")
        return self._layout.render(request, "bank_old_link")

    async def _show_payment(self, request: web.Request) -> web.Response:
        """Lead to the payment page, or from there to the sale."""
        number = request.match_info["number"]
        is_leaving = "go" in request.query
        payment = await self._sales.payment(number, is_awaited=not is_leaving)
        if payment is None:
            text = self._layout.wording(request).sentence(Reason.PAYMENT_PAGE_EXPIRED)
            return self._layout.render(request, "message", text=text, is_refusal=True)

        if await self._kiosk.sale(number) is not None:
            if await self._may_claim(request, payment):
                back = _price_address(payment.quote)
                return self._layout.render(request, "bank_return", payment=payment, back=back)
            raise web.HTTPSeeOther(f"/sale/{number}")

        # A false code must not lead a visitor to the payment for a stranger's car.
        is_own = payment.payer in self._phones.bank_payers(request)
        address = payment.page.address if payment.page and is_own and not payment.payment_id else ""
        page = self._layout.render(
            request,
            "bank",
            refresh_s=0 if payment.closed_us else REFRESH_S,
            payment=payment,
            payment_address=address,
            back=_price_address(payment.quote),
        )
        if address and is_leaving:
            page.headers["Refresh"] = f"0; url={address}"
        return page

    async def _claim_payment(self, request: web.Request) -> web.Response:
        """Store a payment in a browser whose visitor has confirmed it, and lead to the sale."""
        payment = await self._sales.payment(request.match_info["number"], is_awaited=False)
        if payment is None:
            raise web.HTTPNotFound
        response = web.HTTPSeeOther(f"/sale/{payment.number}")
        if await self._may_claim(request, payment):
            self._phones.keep_bank_payer(request, response, payment.payer)
        raise response

    async def _may_claim(self, request: web.Request, payment: BankPayment) -> bool:
        """Return whether a payment is recent, and new to a phone without its own car there."""
        is_recent = self._kiosk.now_us() < payment.authorised_us + RETURN_US
        if not is_recent or payment.payer in self._phones.bank_payers(request):
            return False
        return await self._phones.parked_at(request, payment.quote.seller) is None


def _redirect(address: str) -> web.Response:
    """Return a redirect that a handler can return; `web.HTTPSeeOther` must be raised."""
    return web.Response(status=HTTPStatus.SEE_OTHER, headers={"Location": address})


def _price_address(quote: ShownPrice) -> str:
    """Return the address of the page on which the visitor has seen the price."""
    parts = [quote.seller] if quote.stay or not quote.place else [quote.seller, quote.place]
    return "/".join(["/at", *(url_quote(each, safe="") for each in parts)])


def _is_found_by_digits(sale: VisitorSale | None, since_us: int) -> bool:
    """Return whether a bank card pays for a sale that is open, or has ended after a time."""
    if sale is None or not sale.is_by_bank:
        return False
    return sale.stage is not SaleStage.ENDED or sale.ended_us > since_us
