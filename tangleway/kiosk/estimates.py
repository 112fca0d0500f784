"""Prices for pages about places for which the seller is not asked.

Each question about an outlet or bay needs the seller, and a stranger can ask about all of them. So
only a few are asked each second. Beyond that, a page shows the site's latest price as an
*estimate*, which says nothing about a cable or a car there. If a site's advert names no places,
invented ones get estimates, too. An outlet of such a site is *confirmed* once the site has sent a
price for it, and then counts as named.

A purchase always asks the seller, and never pays more than was shown.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field

from msgspec.structs import replace

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.questions import RateLimit
from tangleway.kiosk.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.limits import BANK_OUTLET_CHECKS, KIOSK_PLACE_PAGES, KIOSK_PLACE_QUESTIONS
from tangleway.negotiation import Service
from tangleway.runtime import Clock
from tangleway.turns import Turns

QUESTIONS_US = 2 * US_PER_S
"""The time in which `KIOSK_PLACE_QUESTIONS` and `KIOSK_PLACE_PAGES` count. [µs]"""

OWN_PRICE_US = 10 * S_PER_MINUTE * US_PER_S
"""How long a place shows its own price after a purchase at an estimate. That price may be higher,
and the refused visitor must see it. [µs]"""

PRICE_AGE_MAX_US = 30 * US_PER_S
"""The age at which a site's latest price is renewed. Strangers can use up all questions on places
that are not for sale, or on another length of stay. [µs]"""

JUST_PARKED_US = 5 * S_PER_MINUTE * US_PER_S
"""How long before an estimate a car may have come to its bay: enough to find and scan the code. An
earlier car may be a thief's, named by a false code, so the visitor must see when it came. [µs]"""

OUTLET_CHECK_PAUSE_S = 0.2
"""The pause before each question that confirms an outlet, so that invented names leave kiosk and
site time for prices. [real s]"""

_Kind = tuple[int, str]
"""What a price depends on besides the place: the length of stay and the price group."""

_Question = Callable[[], Awaitable[ShownPrice]]


@dataclass
class _Purchase:
    """A purchase at an estimate. It allows one question about its place for each kind of price."""

    place: str
    at_us: int
    prices: dict[_Kind, ShownPrice | None] = field(default_factory=dict)
    """The answers to these questions; None if the seller has named no price."""


class PriceEstimates:
    """Decides for which places of one seller pages may ask, and estimates the other prices."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._questions = RateLimit(KIOSK_PLACE_QUESTIONS.most, per_us=QUESTIONS_US)
        self._pages = RateLimit(KIOSK_PLACE_PAGES.most, per_us=QUESTIONS_US, counts_refused=True)
        self._latest: dict[_Kind, ShownPrice] = {}
        self._purchases: dict[str, _Purchase] = {}
        """By payer, the oldest first. Each payer has only one: refused purchases are free."""
        self._confirmed_outlets: set[str] = set()
        self._outlet_checks = Turns(1, room=BANK_OUTLET_CHECKS.most)

    async def price_at(
        self, place: str, kind: _Kind, *, is_named: bool, ask_place: _Question, ask_site: _Question
    ) -> ShownPrice:
        """Return a place's own price if a question is left, and otherwise an estimate.

        Args:
            is_named: Whether the site's advert names the place.
            ask_place: Asks the seller for its price at this place.
            ask_site: Asks the seller for its price at any place.
        """
        now_us = self._clock.now_us()
        if self._pages.admit(now_us) and self._questions.admit(now_us):
            return await ask_place()

        if (purchase := self._purchase_at(place)) is not None:
            if kind not in purchase.prices:
                purchase.prices[kind] = None  # A refusal uses up the question, too.
                shown = purchase.prices[kind] = await ask_place()
                return shown
            if (own := purchase.prices[kind]) is not None:
                # Only a visitor who sees since when a car is in the bay can pay for it.
                if own.service is Service.PARK and own.plugged_us is not None:
                    return replace(own, shown_us=self._clock.now_us())
                return self._as_estimate(own, place, is_known=True)

        latest = await self._site_price(kind, ask_site)
        is_known = is_named or place in self._confirmed_outlets
        return self._as_estimate(latest, place, is_known=is_known)

    async def confirm_outlet(self, outlet: str, *, client: str, ask_place: _Question) -> None:
        """Make sure that an outlet exists; see `Kiosk.confirm_outlet`."""
        if outlet in self._confirmed_outlets:
            return
        async with self._outlet_checks.turn(client):
            await self._clock.sleep(OUTLET_CHECK_PAUSE_S)
            if outlet not in self._confirmed_outlets and (await ask_place()).place != outlet:
                raise OfferRefusedError(Reason.NO_SUCH_PLACE)

    def note_price(self, shown: ShownPrice) -> None:
        """Keep the seller's price for a charge or an entry."""
        self._latest[shown.time_s, shown.group] = shown
        if shown.service is Service.CHARGE:  # Its place is the one in the seller's offer.
            self._confirmed_outlets.add(shown.place)

    def note_purchase(self, payer: str, quote: ShownPrice) -> None:
        """Allow a new question about a place if a payer has put up money for an inexact price."""
        if quote.is_estimate or self._purchase_at(quote.place) is not None:
            self._purchases.pop(payer, None)
            self._purchases[payer] = _Purchase(quote.place, self._clock.now_us())

    def _purchase_at(self, place: str) -> _Purchase | None:
        """Return the latest purchase at a place, or None. Expired purchases are deleted first."""
        while self._purchases:
            payer, oldest = next(iter(self._purchases.items()))
            if abs(self._clock.now_us() - oldest.at_us) < OWN_PRICE_US:
                break
            del self._purchases[payer]
        latest_first = reversed(self._purchases.values())
        return next((each for each in latest_first if each.place == place), None)

    async def _site_price(self, kind: _Kind, ask_site: _Question) -> ShownPrice:
        """Return the latest price at any place; the seller is asked if there is no recent one."""
        latest = self._latest.get(kind) or await ask_site()
        if self._clock.now_us() - latest.shown_us > PRICE_AGE_MAX_US:
            with suppress(OfferRefusedError):  # A full site may still sell a named place.
                return await ask_site()
        return latest

    def _as_estimate(self, price: ShownPrice, place: str, *, is_known: bool) -> ShownPrice:
        return replace(
            price,
            place=place,
            plugged_us=None,
            shown_us=self._clock.now_us(),
            is_estimate=True,
            is_place_unknown=not is_known,
        )
