"""Buys from sellers what visitors have agreed to, and follows the delivery.

A stay, a way out or a toll is one agreement. A charge may need several: `charges.py` decides when
to buy, and calls `accept` and `follow` for each.
"""

import asyncio
import re
from collections.abc import Collection, Mapping
from functools import partial

import msgspec

from ledger_core.units import US_PER_S
from tangleway.buying import (
    CardBuyer,
    OfferRefusedError,
    OverLimitError,
    PricedOffer,
    RunningPurchase,
    Visit,
    VisitRecord,
    cost_of,
)
from tangleway.kiosk.cards.book import number_of
from tangleway.kiosk.errors import KioskEmptyError, NotAsAgreedError
from tangleway.kiosk.offers.own_debts import debt_to, owed_max, split_offer, unpaid_max
from tangleway.kiosk.offers.quotes import ShownPrice, is_stay_more_expensive
from tangleway.kiosk.offers.seller_offers import SellerOffers
from tangleway.kiosk.reasons import Reason, obstacle_of
from tangleway.kiosk.sales.deferred_payments import DeferredPayments
from tangleway.kiosk.sales.queries import SaleQueries
from tangleway.kiosk.sales.refunds import SellerRefunds
from tangleway.kiosk.sales.reserved_money import Reservations
from tangleway.kiosk.sales.running import SILENT_US, LiveSale, save_changes
from tangleway.kiosk.sales.sale_store import write_sale
from tangleway.kiosk.sales.saved_sales import (
    PLUG_SLACK_US,
    ChargeSale,
    SalePart,
    SaleStage,
    StaySale,
    VisitorSale,
)
from tangleway.kiosk.sales.stay_accounts import StayAccounts
from tangleway.negotiation import METER_EVERY_S, Service
from tangleway.runtime import BuyerSession, end_tasks
from tangleway.runtime.journal.note_kinds import NoteName

OUTAGE_US = 3 * METER_EVERY_S * US_PER_S // 2
"""A longer pause between two messages of a seller is an outage. [µs]"""


class VisitorPurchases:
    """The purchases that a kiosk makes for its visitors.

    Args:
        buyer: The kiosk's account.
        offers: Asks the sellers.
        accounts: The accounts that pay for parked cars.
        deferred: Payments that must wait until the ledger is online again.
        refunds: Looks for refunds of sellers.
        reservations: The money of the payers.
        sales: Knows whose car is at an outlet, and which cars are parked.
    """

    def __init__(
        self,
        buyer: CardBuyer,
        *,
        offers: SellerOffers,
        accounts: StayAccounts,
        deferred: DeferredPayments,
        refunds: SellerRefunds,
        reservations: Reservations,
        sales: SaleQueries,
    ) -> None:
        self._buyer = buyer
        self._offers = offers
        self._accounts = accounts
        self._deferred = deferred
        self._refunds = refunds
        self._reservations = reservations
        self._sales = sales
        self._journal = buyer.runtime.journal
        self._clock = buyer.runtime.clock
        self._changing_debts = asyncio.Lock()

    async def load(self, live: LiveSale, resumed: Collection[BuyerSession] = ()) -> None:
        """Load the agreements of a sale, which it saves within its own record from now on.

        Args:
            resumed: The dialogues that this start of the kiosk has reopened.
        """
        sale = live.sale
        order = self._offers.order(sale.quote.seller, "", time_s=0, at_most=None)
        record = sale.purchases or VisitRecord(
            order=order, began_us=sale.began_us, agreements=sale.dialogues
        )

        async def save(changed: VisitRecord) -> None:
            await save_changes(self._journal, live, purchases=changed)

        live.purchases = await Visit.load(record, self._journal, save=save, resumed=resumed)
        if live.purchases.energy_wh:
            live.is_charging.set()

    async def spendable(self) -> int:
        """Return the kiosk's money that no parked car needs for its way out. [base units]

        Raises:
            KioskEmptyError: There is none.
        """
        spendable = await self._buyer.balance() - self._sales.kept_for_exits()
        if spendable <= 0:
            raise KioskEmptyError(Reason.NO_MONEY)
        return spendable

    async def watch_refunds(self, seller: str) -> None:
        """Look for a seller's refunds from now on. Call this before the first payment to it."""
        await self._refunds.start_watching((await self._offers.advert(seller)).public_key)

    async def over_limit(self, live: LiveSale) -> OfferRefusedError:
        """Return the error to raise for a seller's price that is above the reserved money.

        If the cause is that the payer had too little, this saves that amount in the sale.
        """
        quote = live.sale.quote
        reserved = live.sale.reserved or 0
        if live.purchases.energy_wh:
            return NotAsAgreedError(Reason.AMOUNT_REACHED)
        if reserved >= quote.at_most:
            return NotAsAgreedError(Reason.PRICE_CHANGED)
        await save_changes(self._journal, live, too_little=reserved)
        return NotAsAgreedError(Reason.LOW_CARD)

    async def park(self, live: LiveSale) -> None:
        """Buy a stay or a way out, up to the reserved amount, and wait for its end.

        Raises:
            OfferRefusedError: The car park does not sell it as agreed, or the payer has stopped it.
            UnavailableError: The car park or the ledger is offline.
        """
        try:
            await self._park(live, live.sale.reserved or 0)
        except OverLimitError as error:
            raise await self.over_limit(live) from error

    async def _park(self, live: LiveSale, reserved: int) -> None:
        quote = live.sale.quote
        # `quote.stay` is set for a way out, and empty for an entry. A car park accepts no promise
        # for a lost ticket, whose buyer it does not know.
        may_promise = quote.stay and not quote.has_no_ticket
        leaves_offline = may_promise and not await self._buyer.reaches_ledger()
        if leaves_offline and await self._deferred.promise(live, reserved):
            return

        if not quote.stay:
            await self.watch_refunds(quote.seller)
            if self._sales.kept_for_exits() and await self.spendable() < reserved:
                raise KioskEmptyError(Reason.NO_MONEY)
        async with self._accounts.buyer() as buyer:
            offer = await self._accounts.funded_offer(
                buyer, lambda: self._agreed_offer(live, buyer, reserved)
            )
            purchase = await self.accept(live, buyer, offer)
            stopping = asyncio.create_task(self._stop_when_wanted(live, purchase))
            try:
                await self.follow(live, purchase)
                live.payment_missing_since_us = self._clock.now_us()
                if not quote.stay:  # The exit may need the rest while the ledger is offline.
                    await self._reservations.keep_only_due(live)
                await purchase.result()
            finally:
                await end_tasks(stopping)

    async def pay_toll(self, live: LiveSale) -> None:
        """Pay a toll, and wait until the gate has opened or returned the money.

        Raises:
            OfferRefusedError: The gate does not sell it as agreed.
            UnavailableError: The gate or the ledger is offline.
        """
        reserved = live.sale.reserved or 0
        await self.watch_refunds(live.sale.quote.seller)
        if self._sales.kept_for_exits() and await self.spendable() < reserved:
            raise KioskEmptyError(Reason.NO_MONEY)
        try:
            offer = await self._agreed_offer(live, self._buyer, reserved)
        except OverLimitError as error:
            raise await self.over_limit(live) from error
        purchase = await self.accept(live, self._buyer, offer)
        await purchase.result()

    async def request_free_exit(self, quote: ShownPrice) -> None:
        """Request a car park to open the exit for a car that owes nothing.

        This never returns: a car park that opens the exit refuses to make an offer, and an offer
        is declined. Either way the sale ends, with the error's text as its reason.

        Raises:
            OfferRefusedError: The exit opens, or the car owes something by now.
        """
        order = self._offers.order(quote.seller, quote.place, time_s=0, at_most=None)
        order = msgspec.structs.replace(order, has_no_ticket=quote.has_no_ticket)
        offer = await self._buyer.price(order, stay=bytes.fromhex(quote.stay))
        await self._buyer.decline(offer, Reason.MORE_IS_DUE)
        raise OfferRefusedError(Reason.MORE_IS_DUE)

    async def _agreed_offer(self, live: LiveSale, buyer: CardBuyer, reserved: int) -> PricedOffer:
        """Return a seller's offer if it is what the payer has agreed to.

        Raises:
            OfferRefusedError: It is not, or the payer has stopped the sale.
        """
        card = _card_for_staff(live.sale)
        offer = await self._offers.affordable_offer(buyer, live.sale.quote, reserved, card=card)
        if refusal := self._reason_to_refuse(live, offer):
            await buyer.decline(offer, refusal)
            raise OfferRefusedError(refusal)
        return offer

    def _reason_to_refuse(self, live: LiveSale, offer: PricedOffer) -> str:
        """Return how an offer differs from what the payer has agreed to, or an empty text."""
        quote = live.sale.quote
        plugged_us = offer.plugged_us
        if live.is_stopped.is_set():
            return live.stop_reason

        # A car that leaves pays for a time that has grown since, within the limit that was shown.
        later_s = max(0, self._clock.now_us() - quote.shown_us) // US_PER_S + 1
        tariff = offer.terms.tariff
        if not quote.stay and is_stay_more_expensive(tariff, quote.tariff, later_s=later_s):
            return Reason.PRICE_CHANGED

        if plugged_us is None:
            return ""
        if quote.plugged_us is not None and plugged_us > quote.plugged_us + PLUG_SLACK_US:
            return Reason.OTHER_CAR_CAME
        return ""

    async def accept(self, live: LiveSale, buyer: CardBuyer, offer: PricedOffer) -> RunningPurchase:
        """Accept an offer. It is saved together with the sale before any money can be due.

        Raises:
            OfferRefusedError: The seller has withdrawn its offer.
        """
        terms, own_debt = await split_offer(self._buyer.runtime, live.sale.quote.seller, offer)
        dialogue = offer.deal.memory.dialogue.hex()
        parts = {each: live.sale.part(each) for each in live.sale.dialogues}
        place = "" if terms.is_paid_later else terms.place
        part = SalePart(place=place, own_debt=own_debt, is_cut_by_account=live.is_cut_by_account)
        live.sale = msgspec.structs.replace(
            live.sale,
            stage=SaleStage.BUYING,
            dialogue=dialogue,
            place=place,
            old_debt=own_debt,
            parts=parts | {dialogue: part},
        )
        if isinstance(live.sale, ChargeSale):
            live.sale = msgspec.structs.replace(live.sale, plugged_us=offer.plugged_us or 0)
        elif isinstance(live.sale, StaySale):
            live.sale = msgspec.structs.replace(live.sale, account=self._accounts.number_of(buyer))
        return await buyer.buy(offer, visit=live.purchases)

    async def follow(self, live: LiveSale, purchase: RunningPurchase) -> None:
        """Show the progress of a sale until its latest agreement has ended."""
        received = (-1, 0)  # Rises with each message of the seller.
        heard_us = self._clock.now_us()
        live.answered_us = 0
        async for progress in purchase.progress():
            *earlier, latest = live.purchases.agreements
            if any(each.ended for each in earlier):  # Other visitors' offers have their debts.
                await self.save_payments(live)
            pause_us, heard_us = self._clock.now_us() - heard_us, self._clock.now_us()
            if pause_us <= OUTAGE_US and live.obstacle is not Reason.CHARGER_OFFLINE:
                live.answered_us += pause_us

            if not latest.bill.chunks or latest.final or latest.ended:
                live.reading_due_us = None
            elif received < (latest.heard, progress.readings):
                if received[0] >= 0 and progress.readings > received[1]:  # The first was saved.
                    live.is_progress_restored = False
                received = latest.heard, progress.readings
                live.reading_due_us = self._clock.now_us() + SILENT_US

            # The visitor sees their share of all agreements.
            cost = live.sale.part(live.sale.dialogue).payers_share(progress.cost) + sum(
                live.sale.part(each.dialogue.hex()).payers_share(cost_of(each)) for each in earlier
            )
            unbilled_wh = progress.energy_wh - latest.bill.usage.energy_wh
            energy_wh = live.purchases.energy_wh + unbilled_wh
            before = live.progress and (live.progress.time_s, live.progress.has_begun)
            if before != (progress.time_s, progress.has_begun):
                live.time_counted_s = self._clock.story_s()
            live.progress = msgspec.structs.replace(progress, cost=cost, energy_wh=energy_wh)
            live.obstacle = obstacle_of(progress)
            if progress.energy_wh:
                live.is_charging.set()
            if live.sale.quote.stay and progress.has_begun:  # A way out ends at once.
                live.stop()

    async def save_payments(self, live: LiveSale) -> None:
        """Save what the ended agreements of a charge have cost, once for each.

        The same write changes the kiosk's debt to the site by what they have left unpaid, or paid.
        """
        runtime = self._buyer.runtime
        seller = live.sale.quote.seller
        for memory in live.purchases.agreements:
            dialogue = memory.dialogue.hex()
            paid = memory.paid - memory.credited
            if not memory.ended or live.sale.part(dialogue).paid is not None:
                continue
            async with self._changing_debts:
                owed = await owed_max(runtime, seller) + unpaid_max(memory)
                debt = debt_to(seller, owed - min(live.sale.debt_in(dialogue), paid))
                parts = live.sale.parts_with(dialogue, paid=paid)
                live.sale = msgspec.structs.replace(live.sale, parts=parts)

                change = runtime.debts.save if debt.amount > 0 else runtime.debts.close
                await change(debt, write=partial(self._save_with_notes, live))

    async def _save_with_notes(
        self, live: LiveSale, notes: Mapping[NoteName, bytes | None]
    ) -> None:
        await self._journal.write_tables(partial(write_sale, sale=live.sale), notes)

    async def _stop_when_wanted(self, live: LiveSale, purchase: RunningPurchase) -> None:
        await live.is_stopped.wait()
        await purchase.stop(live.stop_reason)


def _card_for_staff(sale: VisitorSale) -> str:
    """Return the `CarDetails.card` of a sale: empty unless it begins a stay."""
    if sale.quote.service is not Service.PARK or sale.quote.stay:
        return ""
    if sale.is_by_bank:
        return "bank"
    is_prepaid_card = re.fullmatch("[0-9a-f]+", sale.payer)  # Other services have other payers.
    return number_of(sale.payer) if is_prepaid_card else ""
