"""Payments for cars that have left a car park while the ledger was offline.

The car park lets such a car out if the kiosk promises to pay later. The promise is in the book of
debts (`Runtime.debts`) before it is made, and only the car park ends it: it takes the payment, or
says that nothing is due. If the car is certainly still inside, its stay goes on instead. If the car
park cannot tell, the promise is paid, and the sale's page then asks whether the car has left. The
offer for a promise has `Terms.is_paid_later`.

If the car park refuses the payment for days, the visitor gets the money back, and the debt stays
in the book for the staff. The kiosk does not pay it from its own money: a car park and a visitor
could then rob the kiosk together.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

import msgspec

from ledger_core import TanglewayError, UnavailableError, format_sum
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.buying import (
    CardBuyer,
    Ending,
    OfferRefusedError,
    PricedOffer,
    PurchaseResult,
    ending_of,
)
from tangleway.kiosk.live_sales import LiveSale, save_changes
from tangleway.kiosk.past_sales import PastSales
from tangleway.kiosk.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.reservations import Reservations
from tangleway.kiosk.sales import SALES_KEPT_US, SaleStage, VisitorSale, bay_of
from tangleway.kiosk.seller_offers import WAY_OUT_S, SellerOffers, is_exit_free, is_sellers_refusal
from tangleway.kiosk.stay_accounts import StayAccounts
from tangleway.negotiation import PAID_LATER, WAY_IS_FREE, Memory, Usage
from tangleway.runtime import DebtEntry, DebtKind

PROMISE_AGAIN_S = 10.0
"""How often the kiosk tries to pay a car park for a car that has already left. [real s]"""

PROMISE_REFUSED_US = 3 * US_PER_DAY
"""How long a car park may refuse this payment before the visitor gets the money back: its staff can
repair a fault after the weekend. [µs]"""

REFUSALS_MIN = 3
"""How many of the latest attempts the car park must have refused, too: most of those days may have
been an outage, and a car park that has just started may refuse once."""

BY_HAND = (
    "the car park has refused the payment for days, so the visitor got the money back: settle this"
    " stay with its staff by hand"
)
"""The obstacle of such a promise. It is shown for as long as sales are kept."""

NOTHING_DUE_US = S_PER_HOUR * US_PER_S
"""How long a car park may say that such a car owes nothing before the kiosk believes it: while a
broken exit still keeps the car inside, car parks of earlier releases say so, too. [µs]"""

LEAVES_WITHIN_US = 2 * 60 * US_PER_S
"""When the kiosk begins to ask whether a car that has promised to pay has missed the exit: a minute
after the shortest pass has expired. It asks earlier if the payment is refused. [µs]"""

_ResultT = TypeVar("_ResultT")


class _Promise(msgspec.Struct, frozen=True, kw_only=True):
    """The `details` of a promise in the book of debts. Most promises have none."""

    is_left_to_staff: bool = False


class DeferredPayments:
    """Pays car parks for cars that have left on the promise to pay later.

    Args:
        buyer: The kiosk's account.
        offers: Asks the car parks.
        accounts: The accounts of stays.
        past: The ended sales, which record that a car has left.
        reservations: The money of the visitors.
    """

    def __init__(
        self,
        buyer: CardBuyer,
        *,
        offers: SellerOffers,
        accounts: StayAccounts,
        past: PastSales,
        reservations: Reservations,
    ) -> None:
        self._buyer = buyer
        self._offers = offers
        self._accounts = accounts
        self._past = past
        self._reservations = reservations
        self._journal = buyer.runtime.journal
        self._debts = buyer.runtime.debts
        self._clock = buyer.runtime.clock
        self._log = buyer.runtime.log
        self._refusals = Counter[str]()
        """How many attempts in a row were refused since the kiosk's start, by sale number."""

    async def promise(self, live: LiveSale, reserved: int) -> bool:
        """Promise a car park to pay when the ledger is online again; return whether it accepts."""
        quote = live.sale.quote
        order = self._offers.order(quote.seller, quote.place, time_s=0, at_most=reserved)
        offer = await self._offers.request_offer(self._buyer, order, stay=quote.stay)
        await save_changes(
            self._journal,
            live,
            stage=SaleStage.BUYING,
            dialogue=offer.deal.memory.dialogue.hex(),
            may_owe=True,
        )
        await self._enter(live.sale)
        return await self._buyer.promise(offer)

    async def was_promised(self, sale: VisitorSale, result: PurchaseResult | None) -> bool:
        """Return whether a car has left a car park without paying, and promised to pay later."""
        if sale.stage is SaleStage.OWING:
            return True
        entry = None if result is None else await self._journal.session(result.dialogue)
        if entry is not None and ending_of(Memory.decode(entry.snapshot)) is Ending.PAYS_LATER:
            return True
        if not sale.quote.stay or result is None or result.paid:
            return False

        if sale.may_owe:  # Only the car park knows if the kiosk was killed before the answer came.
            return bool(await self._pursue(sale, lambda _: self._knows_promise(sale)))
        with suppress(TanglewayError):
            return await self._knows_promise(sale)
        return False

    async def _knows_promise(self, sale: VisitorSale) -> bool:
        """Ask a car park whether it has accepted a promise."""
        try:
            shown = await self._offers.exit_price(sale.quote.seller, sale.quote.stay)
        except TanglewayError as error:
            if not is_sellers_refusal(error):
                raise
            # The car may still be inside: then the car park refuses to name a price.
            return sale.may_owe and (_awaits_car(error) or is_exit_free(error))
        return shown.is_paid_later

    async def pay(self, live: LiveSale) -> int | None:
        """Pay a car park that has let the car out on its promise.

        Returns:
            The cost; 0 if nothing is due, or the car park does not accept the payment. None if the
            promise has ended in another way, and the car may still be inside. [base units]
        """
        if live.sale.stage is not SaleStage.OWING:
            now_us = self._clock.now_us()
            await save_changes(self._journal, live, stage=SaleStage.OWING, left_us=now_us)
            await self._past.record_exit(live.sale.quote.stay)

        return await self._pursue(live.sale, lambda _: self._pay_once(live))

    async def close(self, sale: VisitorSale) -> None:
        """End a sale's promise, if it has one, once the sale's cost is saved.

        An unpaid promise that was left to the staff stays in the book.
        """
        self._refusals.pop(sale.number, None)
        debt = await self._debts.get(DebtKind.PROMISE, sale.number)
        if debt is not None and (sale.cost or not _is_left_to_staff(debt)):
            await self._debts.close(debt)
        await self._forget_old()

    async def _forget_old(self) -> None:
        """Delete the old promises that were left to the staff."""
        before_us = self._clock.now_us() - SALES_KEPT_US
        for debt in await self._debts.open(DebtKind.PROMISE):
            if _is_left_to_staff(debt) and debt.since_us < before_us:
                await self._debts.close(debt)

    async def _enter(self, sale: VisitorSale) -> DebtEntry:
        """Return a sale's promise, after entering it in the book of debts if it is missing there.

        Earlier releases have saved a promise only in the sale.
        """
        known = await self._debts.get(DebtKind.PROMISE, sale.number)
        return known or await self._debts.save(_debt_of(sale))

    async def _pursue(
        self, sale: VisitorSale, step: Callable[[DebtEntry], Awaitable[_ResultT]]
    ) -> _ResultT | None:
        """Repeat a step for a sale's promise, with pauses, until it raises no error."""
        return await self._debts.pursue(await self._enter(sale), step, pause_s=PROMISE_AGAIN_S)

    async def _pay_once(self, live: LiveSale) -> int | None:
        """Make one attempt; return the same as `pay`, or raise why the stay is not paid yet."""
        has_missed_exit = False
        while True:
            result = await self._buyer.result_of(live.sale.dialogue)
            if result is not None and result.paid:
                return result.paid
            if await self._is_paid_by_other_sale(live.sale):
                return None
            asks = has_missed_exit or self._clock.now_us() >= live.sale.left_us + LEAVES_WITHIN_US
            missed = await self._offer_after_missed_exit(live.sale) if asks else None
            if missed is not None and await self._has_promise_ended(live.sale):
                return None

            try:
                await self._try_to_pay(live, is_in_doubt=missed is not None)
            except TanglewayError as error:
                if missed is not None and is_exit_free(error):  # The promise has just ended.
                    return None
                if missed is None and not has_missed_exit:
                    has_missed_exit = await self._is_refused_for_debt(live.sale, error)
                    if has_missed_exit:
                        continue
                if await self._may_release_visitor(live, error):
                    return 0
                if _refuses_payment(error) and missed is None:
                    raise
                # Reported as an outage, because only refusals lengthen the pause between attempts.
                # A driver who is still inside may be waiting for the next one.
                raise UnavailableError(str(error)) from error

    async def _may_release_visitor(self, live: LiveSale, error: TanglewayError) -> bool:
        """Count a failed attempt, and return whether the visitor now gets the money back.

        That is so if the car park has long said that nothing is due, or has refused for days. In
        the second case, the debt is left to the staff. An outage never releases the money.
        """
        now_us, number = self._clock.now_us(), live.sale.number
        earlier_refusals = self._refusals.pop(number, 0)
        if is_exit_free(error):
            return now_us > live.sale.began_us + NOTHING_DUE_US
        if not _refuses_payment(error):
            return False

        self._refusals[number] = earlier_refusals + 1
        if not live.sale.refused_us:
            await save_changes(self._journal, live, refused_us=now_us)
        is_recent = now_us <= live.sale.refused_us + PROMISE_REFUSED_US
        if is_recent or self._refusals[number] < REFUSALS_MIN:
            return False

        debt = await self._enter(live.sale)
        details = msgspec.json.encode(_Promise(is_left_to_staff=True))
        await self._debts.save(msgspec.structs.replace(debt, details=details, obstacle=BY_HAND))
        self._report_unpaid(live.sale, str(error))
        return True

    async def _is_refused_for_debt(self, sale: VisitorSale, error: TanglewayError) -> bool:
        """Return whether a car park has demanded more than the promise, because the pass has ended.

        This is no refusal of the promise, which would allow the driver to end it.

        Raises:
            UnavailableError: The car park has not answered, so the reason is unknown.
        """
        if not _refuses_payment(error):
            return False
        self._offers.forget_exit_price(sale.quote.seller, sale.quote.stay)
        with suppress(OfferRefusedError):  # The next line reads this answer from the cache.
            await self._offers.exit_price(sale.quote.seller, sale.quote.stay)
        return await self._offer_after_missed_exit(sale) is not None

    async def _offer_after_missed_exit(self, sale: VisitorSale) -> ShownPrice | None:
        """Return the price of the way out if a car was not seen leaving in time; otherwise None."""
        try:
            shown = await self._offers.exit_price(sale.quote.seller, sale.quote.stay)
        except TanglewayError:
            return None
        is_due = shown.tariff.cost(Usage()) > 0  # Not if it only waits for a broken exit.
        return shown if is_due and shown.place == bay_of(sale) else None

    async def _is_paid_by_other_sale(self, sale: VisitorSale) -> bool:
        """Return whether another sale of a stay has paid, and left nothing of the promise.

        Car parks of earlier releases may deny a promise while their exit is broken. So an earlier
        sale counts only if it was in doubt, which these car parks never are.
        """
        has_paid = any(
            each.cost and (each.is_in_doubt or each.began_us > sale.began_us)
            for each in self._past.ended.values()
            if each.quote.stay == sale.quote.stay
        )
        return has_paid and await self._has_promise_ended(sale)

    async def _has_promise_ended(self, sale: VisitorSale) -> bool:
        """Return whether a car park says that a promise is paid, or is a part of the debt again.

        An attempt to pay would tell that, too, but it needs the ledger for its new account. The
        exit's price does not: earlier releases also name one while a car waits at a broken exit.
        """
        order = self._offers.order(sale.quote.seller, PAID_LATER, time_s=WAY_OUT_S, at_most=None)
        try:
            offer = await self._buyer.price(order, stay=bytes.fromhex(sale.quote.stay))
        except TanglewayError as error:
            return is_exit_free(error)
        await self._buyer.decline(offer, "the kiosk has only asked")
        return False

    async def _try_to_pay(self, live: LiveSale, *, is_in_doubt: bool) -> None:
        """Pay what a car has promised.

        Args:
            is_in_doubt: Whether the car park does not know that the car has left. Earlier releases
                have no doubts, and do not understand a request for the promise alone.

        Raises:
            OfferRefusedError: The car park demands nothing, or has not taken the payment.
            UnavailableError: The car park or the ledger is offline.
        """
        quote, reserved = live.sale.quote, await self._reservations.reserve(live.sale)
        # A request without a time would mean that the driver asks for the exit.
        place = PAID_LATER if is_in_doubt else ""
        order = self._offers.order(quote.seller, place, time_s=WAY_OUT_S, at_most=reserved)

        async def request_offer() -> PricedOffer:
            offer = await self._offers.request_offer(buyer, order, stay=quote.stay)
            if offer.terms.is_paid_later:
                return offer
            await buyer.decline(offer, Reason.LEAVES)
            if offer.terms.bay == bay_of(live.sale):  # The next attempt asks about that first.
                raise UnavailableError("the car park has not seen the car leave")
            nothing_due = OfferRefusedError(WAY_IS_FREE)  # The car park has forgotten the car.
            nothing_due.why = Ending.EXIT_IS_FREE
            raise nothing_due

        async with self._accounts.buyer() as buyer:
            offer = await self._accounts.funded_offer(buyer, request_offer)
            dialogue = offer.deal.memory.dialogue.hex()
            await save_changes(self._journal, live, dialogue=dialogue, is_in_doubt=is_in_doubt)
            live.payment_missing_since_us = self._clock.now_us()
            purchase = await buyer.buy(offer, visit=live.purchases)
            await purchase.stop(Reason.LEAVES)
            result = await purchase.result()
        # While the ledger is offline, a missing payment does not count as refused.
        if not result.paid and await self._buyer.reaches_ledger():
            raise OfferRefusedError(result.reason or Reason.ENDED)

    def _report_unpaid(self, sale: VisitorSale, reason: str) -> None:
        """Tell the staff that a car park did not get its money for a car that has left."""
        self._log.error(
            "a car park has refused the payment of a visitor who has left, so the visitor got the"
            " money back: ask the car park's staff whether the stay is still unpaid",
            seller=sale.quote.seller,
            at_most=format_sum(sale.quote.at_most),
            reason=reason,
        )


def _awaits_car(error: TanglewayError) -> bool:
    """Return whether a car park's refusal says that the car can still leave on a promise."""
    return isinstance(error, OfferRefusedError) and error.why is Ending.PAYS_LATER


def _refuses_payment(error: TanglewayError) -> bool:
    """Return whether a car park has refused a payment that is due now."""
    return is_sellers_refusal(error) and not (is_exit_free(error) or _awaits_car(error))


def _is_left_to_staff(debt: DebtEntry) -> bool:
    return bool(debt.details) and debt.read_details(_Promise).is_left_to_staff


def _debt_of(sale: VisitorSale) -> DebtEntry:
    return DebtEntry(
        kind=DebtKind.PROMISE,
        subject=sale.number,
        creditor=sale.quote.seller,
        amount=sale.quote.at_most,
    )
