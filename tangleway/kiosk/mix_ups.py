"""Limits a visitor's loss if another driver was quicker at the outlet.

In a *mix-up*, another driver plugs in just after a visitor has paid. The visitor moves the sale to
another outlet with a tap, and pays at most a *slice* (what a site delivers on credit) for the wrong
car. The kiosk pays the rest.

A tap alone proves no mix-up, or anybody could charge for free. So the outlets must show two cars:
one that charges at the new outlet, and one that is still at the old outlet.
"""

from contextlib import suppress

from ledger_core import TanglewayError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.live_sales import LiveSale, save_changes
from tangleway.kiosk.sale_queries import SaleQueries
from tangleway.kiosk.sales import CABLE_US
from tangleway.kiosk.seller_offers import SellerOffers
from tangleway.limits import KIOSK_MIX_UPS
from tangleway.negotiation import Memory
from tangleway.runtime import Runtime

WRONG_CHARGE_MAX_US = 2 * CABLE_US + S_PER_MINUTE * US_PER_S
"""The longest charge of a wrong car: the time in which a sale can move, and a minute to stop. [µs]
"""

MIX_UPS_MAX = KIOSK_MIX_UPS.most
"""How many mix-ups the kiosk pays for at one site in 24 hours: two drivers could act them out."""

ASK_AGAIN_S = 10.0
"""Interval between two questions about the old outlet, while its site refuses them. [real s]"""


class MixUps:
    """Recognises mix-ups.

    Args:
        offers: Asks the site about the old outlet.
        sales: Knows the earlier mix-ups.
    """

    def __init__(self, runtime: Runtime, *, offers: SellerOffers, sales: SaleQueries) -> None:
        self._runtime = runtime
        self._offers = offers
        self._sales = sales

    async def limit_loss(self, live: LiveSale) -> None:
        """Save the payer's limit for a wrong car, if any. Call this when a sale gets energy."""
        seller, wrong = live.sale.quote.seller, _charge_before_move(live)
        if wrong is None or wrong.terms is None:
            return
        dialogue, place = wrong.dialogue.hex(), wrong.terms.place
        if live.sale.part(dialogue).at_most is not None or not await self._has_car(seller, place):
            return

        if self._sales.mix_ups_today(seller) >= MIX_UPS_MAX:
            self._runtime.log.warning(
                "visitors move to other outlets very often, and now pay for the wrong car"
                " themselves: check that each outlet has the right code",
                seller=seller,
            )
            return
        parts = live.sale.parts_with(dialogue, at_most=wrong.terms.slice_amount)
        await save_changes(self._runtime.journal, live, parts=parts)

    async def _has_car(self, seller: str, place: str) -> bool:
        """Return whether a device shows a car at an outlet.

        A refusal shows none: a thief can cause one with a second purchase. So the site is asked
        again, for as long as the moved sale charges.
        """
        while True:
            user = self._sales.user_of(seller, place)
            if user is not None and user.sale.plugged_us and not user.is_ending:
                return True
            with suppress(TanglewayError):
                return (await self._offers.quote(seller, place)).plugged_us is not None
            await self._runtime.clock.sleep(ASK_AGAIN_S)


def _charge_before_move(live: LiveSale) -> Memory | None:
    """Return the agreement that has delivered energy before the latest one, at another outlet.

    None if there is none, or if that outlet had charged for too long for a mix-up.
    """
    charges = [each for each in live.purchases.agreements[:-1] if each.bill.usage.energy_wh]
    if not charges:
        return None
    last = charges[-1]
    has_moved = live.sale.part(last.dialogue.hex()).place != live.sale.quote.place
    lasted_us = last.bill.chunks[-1].end.at_us - charges[0].bill.chunks[0].start.at_us
    return last if has_moved and lasted_us <= WRONG_CHARGE_MAX_US else None
