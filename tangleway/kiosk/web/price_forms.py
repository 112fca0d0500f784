"""The forms with which a visitor accepts a price: for a charge, a stay or a way out."""

import secrets
from collections.abc import Iterable
from contextlib import suppress
from hashlib import sha256

import msgspec
from msgspec.structs import replace

from charger_agent.drivers.plausibility import HIGH_VOLTAGE_PERCENT
from ledger_core import TOKEN, TanglewayError
from ledger_core.units import US_PER_S, ceil_div
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.web.bank_pages import BankForm, BankPages
from tangleway.kiosk.web.coming_day import coming_day, ready_choices
from tangleway.kiosk.web.forms import Seal
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.price_texts import price_texts, texts_beside_totals
from tangleway.kiosk.web.stay_sign import StayStart, sign_of
from tangleway.negotiation import Service, Usage
from tangleway.negotiation.terms import PERCENT

NUMBER_SIZE = 16
"""The number of random bytes in a sale's name, so that nobody can guess it."""

CENT = TOKEN // 100
"""Limits and debts are shown in hundredths, also in a network without a currency. [base units]"""

FAULTS = frozenset({Reason.OUT_OF_ORDER, Reason.OUT_OF_SERVICE})
"""The causes of a gap in which an outlet surely gives no power."""


class ChargeForm(msgspec.Struct, frozen=True):
    """The content of a form that buys: a charge, a stay or a way out."""

    number: str
    """The number of the sale that the form starts."""
    quote: ShownPrice

    def for_plate(self, quote: ShownPrice) -> "ChargeForm":
        """Return the form for a toll with a plate's hash: each plate is a sale of its own.

        The button Back shows the same form again, and the visitor may correct the plate there.
        The new number reveals nothing of the plate, because the form's own is in no address.
        """
        digest = sha256(self.number.encode() + quote.plate_hash).hexdigest()
        return ChargeForm(digest[: 2 * NUMBER_SIZE], quote)


class PriceForms:
    """Finds the price for a page, and the values of its templates.

    Args:
        bank: The pages for bank cards; None if the kiosk takes none.
    """

    def __init__(self, kiosk: Kiosk, seal: Seal, bank: BankPages | None) -> None:
        self._kiosk = kiosk
        self._seal = seal
        self._bank = bank

    async def price_at(
        self, seller: str, place: str, *, client: str, group: str = ""
    ) -> ShownPrice:
        """Return the price of a charge, or of a stay of any length."""
        client = client if place else ""  # An entry waits for no questions about bays.
        return await self._kiosk.quote(seller, place, client=client, group=group)

    async def place_values(self, quote: ShownPrice, *, client: str = "") -> dict[str, object]:
        """Return what a price page says about an outlet, car park or gate, whoever asks."""
        plugged_s = None
        if quote.plugged_us is not None:
            plugged_s = max(0, self._kiosk.now_us() - quote.plugged_us) // US_PER_S

        is_stay = quote.service is Service.PARK
        sales = self._kiosk.sales
        gap_cause = sales.cause_of_gap(quote.seller, quote.place) if quote.takes_over_us else None
        return {
            "plugged_s": plugged_s,
            "is_cable_hidden": gap_cause is not None,
            "fault": gap_cause if gap_cause in FAULTS else None,
            "rated_w": quote.power_w * PERCENT // HIGH_VOLTAGE_PERCENT,
            "tolls": {name: await self._toll(quote, name, client) for name in quote.toll_classes},
            "sells_lost_tickets": is_stay and await self._kiosk.sells_lost_tickets(quote.seller),
        }

    async def _toll(self, quote: ShownPrice, vehicle_class: str, client: str) -> int | None:
        """Return the toll of a class at a quote's gate; None if it names none. [base units]"""
        if vehicle_class == quote.place:
            return quote.at_most
        with suppress(TanglewayError):
            other = self.price_at(quote.seller, vehicle_class, client=client, group=quote.group)
            return (await other).at_most
        return None

    def form_values(
        self,
        quote: ShownPrice,
        phone: str,
        words: Wording,
        *,
        balance: int | None = None,
        bank_payers: Iterable[str] = (),
    ) -> dict[str, object]:
        """Return the values of a form that accepts a price, rounded to hundredths of a token.

        Args:
            quote: The seller's price.
            balance: The balance of the visitor's card, if the phone knows it. [base units]
            bank_payers: For a way out, the payers of the phone's earlier bank payments.
        """
        is_charge = quote.service is Service.CHARGE
        bank = self._bank_form(replace(quote, by_cable=is_charge), phone, bank_payers)
        if not is_charge:  # Its price is known, and must be covered.
            at_most = min(quote.at_most, quote.button_sum or quote.at_most)
            at_most = ceil_div(at_most, CENT) * CENT
        else:
            at_most = min(quote.at_most, balance or quote.at_most)
            at_most = at_most // CENT * CENT or at_most  # Less than a hundredth stays as it is.

        quote = replace(quote, at_most=at_most, by_cable=is_charge)
        now_us = self._kiosk.now_us()
        minimum = ceil_div(quote.tariff.minimum, CENT) * CENT
        tariff = replace(quote.tariff, minimum=minimum)
        day = coming_day(quote, words, now_us=now_us) if tariff.schedule else None
        may_wait = quote.accepts_ready_by and (day or quote.waits_for_sun)
        sign = None
        if quote.service is Service.PARK and not quote.stay:
            sign = sign_of(
                tariff, words, is_whole=quote.is_whole_tariff, arrival=self._arrival(quote)
            )
        if sign:
            prices = texts_beside_totals(tariff, words)
        else:
            prices = price_texts(tariff.at(now_us), quote.service, words, changes=bool(day))
        return {
            "quote": quote,
            "prices": prices,
            "sign": sign,
            "day": day,
            "ready": ready_choices(quote, words, now_us=now_us) if may_wait else None,
            "due": due_of(quote) if quote.stay else 0,
            "balance": balance,
            "seal": self._seal_new_sale(quote, phone),
            "bank": bank,
        }

    def _arrival(self, quote: ShownPrice) -> StayStart | None:
        """Return when a sign's stay begins; None on a faster clock, which has no time of day."""
        return StayStart(quote.shown_us, quote.zone) if self._kiosk.clock.speed == 1 else None

    def _bank_form(self, quote: ShownPrice, phone: str, payers: Iterable[str]) -> BankForm | None:
        """Return the values of the form for bank cards; None if none is taken, or needed."""
        if self._bank is None or not quote.at_most:
            return None
        if quote.group and not quote.stay:  # This price is only for a member's prepaid card.
            return BankForm()

        # The bank reserves only what is missing: the sale takes over a stuck payment's money.
        spare = sum(self._kiosk.sales.spare_for_exit(each, quote.stay) for each in payers)
        quote = replace(quote, at_most=max(1, ceil_div(quote.at_most - spare, CENT)) * CENT)
        return self._bank.form_values(quote, self._seal_new_sale(quote, phone))

    def _seal_new_sale(self, quote: ShownPrice, phone: str) -> str:
        return self._seal.close(ChargeForm(secrets.token_urlsafe(NUMBER_SIZE), quote), phone)


def template_for(quote: ShownPrice) -> str:
    """Return the name of the template that shows the price of a new charge, stay or toll."""
    return {Service.PARK: "stay", Service.TOLL: "toll"}.get(quote.service, "outlet")


def due_of(quote: ShownPrice) -> int:
    """Return what is due at once, rounded up to a hundredth of a token. [base units]"""
    return ceil_div(quote.tariff.cost(Usage()), CENT) * CENT
