"""A real car's charge at one cable: its agreements, and the proof that the cable is its own.

One `Visit` lasts from one cable to the next. Its charge goes on after a restart of the agent.
"""

import asyncio
from collections.abc import Collection

import msgspec

from ledger_core import RefusedError, format_money, format_price
from ledger_core.units import US_PER_S
from tangleway.buying import (
    NOT_OUR_CAR,
    Ending,
    PricedOffer,
    PurchaseOrder,
    RunningPurchase,
    Visit,
    VisitRecord,
    cost_of,
)
from tangleway.runtime import BuyerSession, JournalNotes, end_tasks
from vehicle_agent.car_proof import CarProof
from vehicle_agent.drivers import CarSignals, CarValue
from vehicle_agent.real.cable_search import CableSearch
from vehicle_agent.real.car_buyer import CarBuyer
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.spending import CarBudget
from vehicle_agent.wish_energy import WishedEnergy

ENOUGH = "the car has what its owner wants"

CANNOT_PAUSE = "the outlet does not pause: the charge ends, to see whether the car reports that"

DRIVES = "the car has driven off"

PLUG_TIME_SLACK_US = 2 * US_PER_S
"""How much too late the time of plugging in may seem: sites report whole seconds. [µs]"""

NOTE = "home_visit"
"""Journal key of the latest visit, at home or elsewhere."""


class SavedCharge(msgspec.Struct, kw_only=True):
    """The journal entry for the car's latest visit to an outlet."""

    visit: VisitRecord
    limits: bytes = b""
    """Digest of the owner's limits: a charge goes on only while they are the same."""
    plugged_us: int = 0
    """When the cable was plugged in, as seen by the site. [µs since the Unix epoch]"""
    is_proved: bool = False
    """Whether the car has proved since then that it charges here, or needs no proof."""
    search: CableSearch = msgspec.field(default_factory=CableSearch)
    ordered: PurchaseOrder | None = None
    """What a program has ordered; None if the car charges by itself."""
    is_reported: bool = False
    """Whether that program has got its result."""


class ChargeVisit:
    """Makes and follows the agreements at the car's latest cable.

    Args:
        limits: See `SavedCharge.limits`.
    """

    def __init__(
        self,
        buyer: CarBuyer,
        signals: CarSignals,
        *,
        energy: WishedEnergy,
        budget: CarBudget,
        lines: OwnerLines,
        limits: bytes,
    ) -> None:
        self.buyer, self.energy = buyer, energy
        self._signals, self._budget, self._lines, self._limits = signals, budget, lines, limits
        self._runtime = runtime = buyer.runtime
        self._notes = JournalNotes(runtime.journal, NOTE, SavedCharge)
        self._proof = CarProof(signals, runtime.clock, is_slow=signals.is_slow)
        self.saved = SavedCharge(visit=self._new_record())
        self.visit = Visit(self.saved.visit, save=self.save)

    async def load(self, resumed: Collection[BuyerSession]) -> BuyerSession | None:
        """Load the latest visit; return its agreement if that goes on."""
        # Earlier releases have saved no visit, only their charges.
        unsaved = SavedCharge(visit=self._new_record(self._budget.latest_charge()))
        self.saved = saved = await self._notes.get() or unsaved
        self._proof.begin(saved.plugged_us, is_given=saved.is_proved)
        journal = self._runtime.journal
        self.visit = await Visit.load(saved.visit, journal, save=self.save, resumed=resumed)
        return self.visit.running if saved.limits == self._limits else None

    async def save(self, record: VisitRecord) -> None:
        """Save the visit, with all that belongs to it."""
        self.saved.visit, self.saved.limits = record, self._limits
        await self._notes.set("", self.saved)

    def begin_visit(self, ordered: PurchaseOrder | None = None) -> None:
        """Begin the visit of another cable, or of a program's next order."""
        self.saved = SavedCharge(
            visit=self._new_record(), search=self.saved.search, ordered=ordered
        )
        self.visit = Visit(self.saved.visit, save=self.save)
        self.energy.forget()

    def note_unplugged(self) -> None:
        """Record that the car is no longer plugged in."""
        self._proof.forget_cables()
        self.energy.forget()

    def _new_record(self, agreements: tuple[str, ...] = ()) -> VisitRecord:
        order, now_us = PurchaseOrder(seller=""), self._runtime.clock.now_us()
        return VisitRecord(order=order, began_us=now_us, agreements=agreements)

    @property
    def ended_us(self) -> int:
        """When the cable was last known to be in; 0 without an agreement. [µs since 1970]"""
        charge = self.visit.latest
        agreed_us = charge.confirmed.at_us if charge and charge.confirmed else 0
        return max(self.visit.delivered_us, agreed_us)

    async def has_same_cable(self, outlet: PurchaseOrder) -> bool | None:
        """Return whether an outlet still has the visit's cable; None if it has none.

        The car's own data may not contain a short drive.
        """
        # Only an offer says when the cable was plugged in, so the car asks for one and declines.
        offer = await self.buyer.price(outlet)
        await self.buyer.decline(offer, "the car asks only for its cable")
        if offer.plugged_us is None:
            return None
        return offer.plugged_us <= self.ended_us + PLUG_TIME_SLACK_US

    async def buy(self, offer: PricedOffer, *, needs_proof: bool) -> None:
        """Accept an offer, and follow its charge to the end.

        Raises:
            RefusedError: There is no cable, it is another car's, or the site withdraws.
        """
        saved, details = self.saved, offer.order.car
        if needs_proof:
            try:
                saved.plugged_us = self._checked_plug_time_us(offer)
            except RefusedError as error:
                await self.buyer.decline(offer, str(error))
                raise
            if details is not None and details.plugged_s:  # Two cables may be of the same age.
                self._proof.forget_proof()
            self._proof.begin(saved.plugged_us)
        saved.is_proved = not needs_proof or self._proof.is_given

        wanted, place = saved.ordered or offer.order, offer.terms.place
        await self.visit.want(msgspec.structs.replace(wanted, place=place, car=None))
        purchase = await self.buyer.buy(offer, visit=self.visit)
        if details is not None and details.plugged_s:
            saved.search.found += 1
            await self.save(self.visit.record)
        self._lines.tell_once(f"Charging at {offer.deal.memory.partner_name}, outlet {place}.")
        await self.follow(purchase)

    async def buy_rest(self) -> bool:
        """Continue an order that a failure has cut short; return whether that has happened."""
        if (purchase := await self.buyer.buy_rest(self.visit)) is not None:
            self._proof.begin(self.saved.plugged_us)
            await self.follow(purchase)
        return purchase is not None

    def _checked_plug_time_us(self, offer: PricedOffer) -> int:
        plugged_us = offer.plugged_us
        if plugged_us is None:
            raise RefusedError("the site sees no cable at the outlet")
        if self.visit.is_same_car(offer.deal.memory) is False:
            plugged_us = offer.asked_at_us  # It counts as a new cable, which needs its own proof.
        if offer.order.place and not self._proof.allows(plugged_us):  # A search has its own limit.
            raise RefusedError(
                "other cars have used the outlet: unplug yours, and plug it in again"
            )
        # No charge was bought for this cable yet, so a car that charges must be somewhere else.
        if plugged_us > self.energy.charge_ended_us and self._signals.last(CarValue.CHARGING):
            raise RefusedError("the car reports that it charges, but nothing flows here")
        return plugged_us

    async def follow(self, purchase: RunningPurchase) -> None:
        """Wait for the end of a charge, and record it."""
        works = (self._stop_when_done(purchase), self._stop_when_driving(purchase))
        watching = [asyncio.create_task(each) for each in works]
        try:
            result = await purchase.result()
        finally:
            await end_tasks(*watching)

        self.record_latest_charge()
        self._report(result.reason)
        is_unproved = not self.saved.is_proved and self._proof.ignores_pause
        if is_unproved and not await self._proof.await_pause_report():
            await self.visit.stop(NOT_OUR_CAR, Ending.WRONG_CAR)
        if self.visit.ending is Ending.WRONG_CAR:
            self.saved.search.wrong = (*self.saved.search.wrong[-1:], result.place)
            await self.save(self.visit.record)

    def record_latest_charge(self) -> None:
        """Count the visit's latest charge, so that only the rest of its order is bought."""
        if (charge := self.visit.latest) is not None:
            self.energy.record_charge(charge, is_full=self.visit.ending is Ending.FULL)

    def _report(self, reason: str) -> None:
        charge = self.visit.agreements[-1]
        currency, cost = self._runtime.currency, cost_of(charge)
        left = self._budget.left()  # It counts the charge now.
        self._runtime.log.info(
            "a charge has ended",
            **({"cost": format_money(cost)} if currency else {"tokens": format_price(cost)}),
            energy_wh=charge.bill.usage.energy_wh,
            left_today=format_money(left) if currency else format_price(left),
            reason=reason,
        )
        if cost or charge.bill.usage.energy_wh:
            self._lines.paid(self.visit)
        else:
            self._lines.not_bought(charge.partner_name, reason or "no energy has come")

    async def _stop_when_done(self, purchase: RunningPurchase) -> None:
        """Stop the purchase when the car has enough, or does not report that it is charging."""
        was_waiting = False
        async for progress in purchase.progress():
            if progress.obstacle and not was_waiting:
                self._runtime.log.info("the charge waits", reason=progress.obstacle)
            was_waiting = bool(progress.obstacle)
            if progress.waits_until_us:
                self._lines.tell_once("Waiting for a lower price.")

            if self.saved.ordered is None and self.energy.is_enough():
                await purchase.stop_power(ENOUGH)
                return
            if self.saved.is_proved:
                purchase.prove_cable()
                continue

            is_missing = self._proof.detect_missing(progress.energy_wh)
            purchase.set_paused(self._proof.needs_pause)
            if self._proof.is_given:
                self.saved.is_proved = True
                purchase.prove_cable()
                await self.save(self.visit.record)
            elif is_missing:
                await purchase.stop(NOT_OUR_CAR, Ending.WRONG_CAR)
                return
            elif self._proof.ignores_pause:
                await purchase.stop(CANNOT_PAUSE, Ending.INTERRUPTED)
                return

    async def _stop_when_driving(self, purchase: RunningPurchase) -> None:
        """Stop the purchase if the car drives off, although the site still sees a cable."""
        signals, began_us = self._signals, self._runtime.clock.now_us()
        # A program may order before its car has plugged in.
        while not (self.visit.energy_wh and signals.moved_us > began_us and signals.has_left_cable):
            began_us = began_us if self.visit.energy_wh else self._runtime.clock.now_us()
            await signals.changed()
        await purchase.stop(DRIVES, Ending.CAR_GONE)
