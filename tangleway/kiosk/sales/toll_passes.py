"""What a kiosk asks a toll gate about a toll that a visitor has paid.

Only the gate knows whether the toll is used. Each question is a request for an offer that names the
toll. The gate refuses with `Ending.ENTRY_OPENS` if the toll is still good for a passage.
"""

import msgspec

from ledger_core import SUPPLY_MAX, UnavailableError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.buying import CardBuyer, Ending, OfferRefusedError
from tangleway.kiosk.offers.questions import SharedAnswers
from tangleway.kiosk.offers.seller_offers import QUESTIONS_MAX, QUOTE_S, SellerOffers
from tangleway.kiosk.sales.saved_sales import SaleStage, VisitorSale
from tangleway.negotiation import CarDetails, Service
from tangleway.negotiation.messages import only_asked

PASS_US = 15 * S_PER_MINUTE * US_PER_S
"""How long gates keep a paid toll for its car. [µs]"""


class TollPasses:
    """The paid tolls of a kiosk's visitors."""

    def __init__(self, buyer: CardBuyer, offers: SellerOffers) -> None:
        self._buyer = buyer
        self._offers = offers
        self._clock = buyer.runtime.clock
        self._answers = SharedAnswers[tuple[str, bool], bool](
            self._clock, kept_s=QUOTE_S, at_once=QUESTIONS_MAX
        )
        """By the sale's number and the question: a button that is tapped again asks only once."""

    async def aclose(self) -> None:
        """Cancel the open questions."""
        await self._answers.aclose()

    async def is_unused(self, sale: VisitorSale, *, client: str) -> bool:
        """See `Kiosk.has_toll_pass`."""
        try:
            return await self._ask(sale, only_looks=True, client=client)
        except UnavailableError:  # The gate may be back when the visitor taps.
            return True

    async def tap(self, sale: VisitorSale, *, client: str) -> bool:
        """See `Kiosk.use_toll_pass`."""
        return await self._ask(sale, only_looks=False, client=client)

    async def _ask(self, sale: VisitorSale, *, only_looks: bool, client: str) -> bool:
        quote = sale.quote
        is_at_barrier = quote.service is Service.TOLL and not quote.is_gantry
        is_paid = sale.stage is SaleStage.ENDED and sale.cost > 0 and not sale.refunded
        if not (is_at_barrier and is_paid) or self._clock.now_us() > sale.ended_us + PASS_US:
            return False
        car = CarDetails(paid_in=bytes.fromhex(sale.dialogue), only_looks=only_looks)
        order = self._offers.order(quote.seller, "", time_s=0, at_most=SUPPLY_MAX)
        order = msgspec.structs.replace(order, vehicle_class=quote.place, car=car)

        async def ask() -> bool:
            try:
                offer = await self._buyer.price(order)
            except OfferRefusedError as error:
                return error.why is Ending.ENTRY_OPENS
            await self._buyer.decline(offer, only_asked("the kiosk has only asked"))
            return False

        return await self._answers.get((sale.number, only_looks), ask, client=client)
