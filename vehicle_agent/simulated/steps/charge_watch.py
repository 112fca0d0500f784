"""Follows a running charge, and decides when the car stops it."""

import asyncio
import math

from ledger_core.units import US_PER_S
from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.buying import Visit
from tangleway.negotiation import (
    SERVICES,
    DialogueState,
    ElementKind,
    Needs,
    Phase,
    Service,
    is_fully_charged,
)
from tangleway.negotiation.exposure import expected_power_w
from tangleway.runtime import BuyerSession, Clock, end_tasks, monotonic_s
from vehicle_agent.simulated.market.appraisal import costs_more_than_offered
from vehicle_agent.simulated.market.attempts import SellerSearch, is_enough, was_only_slow
from vehicle_agent.simulated.market.sellers import SEEK_S
from vehicle_agent.simulated.needs import Charge
from vehicle_agent.simulated.steps.charge_times import CHARGER_OUTAGE_S, ChargeTimes
from vehicle_agent.simulated.steps.context import StepContext
from vehicle_agent.simulated.steps.taper import Taper

HAS_ENOUGH = "the car has what it wanted"
LEAVES = "the car leaves"

STANDSTILL_S = 600.0
"""How long a car waits at a charger that delivers nothing, or does not answer, because connections
break. [real s]"""

STANDSTILL_WH = 50
"""Minimum energy within `STANDSTILL_S` that counts as a delivery; the slowest chargers deliver
twice as much. [Wh]"""

TURN_S = 36_000.0
"""How long a car waits for its turn while its site says that it has no power for it.
[simulated s]"""

OBSTACLE_S = 600.0
"""How long a car waits at a charger whose site says that it cannot deliver now, for example because
of a fault. [simulated s]"""

COMEBACK_S = 120.0
"""How long a charger that was offline has to continue its charge. [real s]"""


class ChargeWatch:
    """Fills the battery as the bills arrive, until the car has enough, leaves or gives up."""

    def __init__(self, context: StepContext, times: ChargeTimes, search: SellerSearch) -> None:
        self._context = context
        self._clock = context.clock
        self._car = context.car
        self._progress = context.progress
        self._times = times
        self._search = search

    async def follow(self, visit: Visit, session: BuyerSession, step: Charge) -> None:
        """Return when the delivery has ended, and any idle time after it."""
        patience_s = max(OBSTACLE_S, step.stays_s)
        watching = [
            asyncio.create_task(self._stop_at_lasting_obstacle(session, patience_s=patience_s))
        ]
        if step.leaves_s is not None:
            watching.append(asyncio.create_task(self._stop_at(session, step.leaves_s, LEAVES)))
        try:
            await self._charge_until_enough(visit, session, step)
        finally:
            await end_tasks(*watching)
        if _bills_idle_fee(session.memory):
            await self._pay_idle_fee(session, self._times.unplugs_s(step))

    async def _charge_until_enough(self, visit: Visit, session: BuyerSession, step: Charge) -> None:
        """Charge until the car has enough or the seller stops.

        The trip continues as soon as the delivery has ended, without waiting until the ledger has
        accepted the payment.
        """
        battery = self._car.battery
        clock = self._clock
        self._car.report(f"charging at {session.memory.partner_name}", VehicleActivity.CHARGING)
        wanted_wh = visit.record.order.energy_wh or 0
        # What was missing before this agreement; after a restart, it has delivered a part.
        missing_wh = wanted_wh - visit.energy_wh + session.memory.bill.usage.energy_wh
        needs = Needs(power_w_max=battery.model.power_w_max, phases=self._context.settings.phases)
        power_w = expected_power_w(session.terms, needs)
        charge_s = math.ceil(battery.time_to_charge_s(missing_wh, power_w_limit=power_w))
        session.expect(charge_s)
        taper = Taper(battery, session.memory, speed=clock.speed)

        # The car gives up at `give_up_at_s`. Each further STANDSTILL_WH postpones this.
        last_checked_wh = visit.energy_wh
        last_energy_s = clock.story_s()
        has_stopped = False
        stay_s = max(step.stays_s, self._times.stay_left_s(step))
        give_up_at_s = monotonic_s(clock) + max(STANDSTILL_S, stay_s / clock.speed)
        async for memory in session.progress():
            is_planned = memory.waits_until_us > 0 and clock.story_s() < (step.ready_s or 0)
            if is_planned or visit.energy_wh >= last_checked_wh + STANDSTILL_WH:
                last_checked_wh = visit.energy_wh
                last_energy_s = clock.story_s()
                give_up_at_s = max(give_up_at_s, monotonic_s(clock) + STANDSTILL_S)
            elif _is_queued(memory, clock) and clock.story_s() < last_energy_s + TURN_S:
                give_up_at_s = max(give_up_at_s, monotonic_s(clock) + COMEBACK_S)
            elif (
                not has_stopped
                and give_up_at_s < monotonic_s(clock) + COMEBACK_S
                and await self._waits_for_offline_charger(step, since_s=last_energy_s)
            ):
                give_up_at_s = monotonic_s(clock) + COMEBACK_S

            self._charge_battery(memory)
            # A car that sells stays even if it is full: its site decides on the power.
            demand_w = battery.model.power_w_max if memory.sells else taper.next_demand_w(memory)
            session.demand(demand_w)

            if _bills_idle_fee(memory):
                return

            reason = ""
            if not memory.sells and (visit.energy_wh >= wanted_wh or battery.demand_w == 0):
                reason = HAS_ENOUGH
            elif monotonic_s(clock) >= give_up_at_s:
                reason = memory.obstacle or "no energy came"
            elif costs_more_than_offered(
                memory, charge_s=charge_s, start_percent=self._context.settings.purse.start_percent
            ):
                reason = "it costs much more than the offer"
            if reason and not has_stopped:
                has_stopped = True  # only once, because the request itself counts as progress
                await session.stop(reason)
            if memory.awaits_ledger:
                break

        if self._has_delivered_too_little(session.memory, step, missing_wh=missing_wh):
            self._search.avoid(session.memory.partner)

    def _charge_battery(self, memory: DialogueState) -> None:
        """Apply the latest bill to the battery, and show in which direction the energy flows."""
        battery = self._car.battery
        before_wh = battery.energy_wh
        self._progress.charge_battery()
        if memory.sells and battery.energy_wh != before_wh:
            is_selling = battery.energy_wh < before_wh
            activity = VehicleActivity.SELLING if is_selling else VehicleActivity.CHARGING
            self._car.report(f"{activity} at {memory.partner_name}", activity)

    def _has_delivered_too_little(
        self, charge: DialogueState, step: Charge, *, missing_wh: int
    ) -> bool:
        """Return whether energy is missing, and the seller is to blame."""
        if (
            not self._car.battery.demand_w
            or was_only_slow(charge)
            or not self._times.has_time(step)
        ):
            return False
        asked_wh = charge.call.needs.energy_wh if charge.call else missing_wh
        return not is_enough(asked_wh, asked_wh - charge.bill.usage.energy_wh)

    async def _stop_at(self, session: BuyerSession, at_s: float, reason: str) -> None:
        await self._clock.sleep_story(at_s - self._clock.story_s())
        await session.stop(reason)

    async def _stop_at_lasting_obstacle(self, session: BuyerSession, *, patience_s: float) -> None:
        """Stop a charge whose site reports an obstacle for too long. [simulated s]

        If waiting would cost an idle fee, the charge is stopped at once.
        """
        while True:
            async for memory in session.progress():
                if memory.obstacle:
                    break
            else:  # The dialogue reports no further progress.
                return

            energy_wh = memory.bill.usage.energy_wh
            if not _costs_idle_fee(memory):
                await self._clock.sleep_story(patience_s)
            if memory.obstacle and memory.bill.usage.energy_wh < energy_wh + STANDSTILL_WH:
                await session.stop(memory.obstacle)
                return

    async def _waits_for_offline_charger(self, step: Charge, *, since_s: float) -> bool:
        """Return whether the car has time to wait, and no charger nearby is online.

        Ending the charge would then only cost another start fee.

        Args:
            since_s: When the car last got energy. [simulated s]
        """
        until_s = since_s + CHARGER_OUTAGE_S if step.ready_s is None else step.ready_s
        discovery = self._context.runtime.discovery
        return self._clock.story_s() < until_s and not await discovery.find_near(
            SERVICES[Service.CHARGE].seller,
            within_s=SEEK_S,
            centre_m=self._car.roads.position_m(self._car.place),
            radius_m=step.within_m,
            count=1,
        )

    async def _pay_idle_fee(self, session: BuyerSession, departs_s: float) -> None:
        """Pay the idle fee of a charged car until it departs, or the site ends the agreement.

        An earlier stop would save nothing: the fee would become a debt.
        """
        leaving = []
        if departs_s < math.inf:
            leaving.append(asyncio.create_task(self._stop_at(session, departs_s, HAS_ENOUGH)))
        try:
            await self._follow_idle_time(session)
        finally:
            await end_tasks(*leaving)

    async def _follow_idle_time(self, session: BuyerSession) -> None:
        """Wait while a site bills idle time; stop the agreement if its bill stands still."""
        billed_s = -1
        give_up_at_s = math.inf
        async for memory in session.progress():
            if not _bills_idle_fee(memory):
                return
            free_until_us = (memory.call.ready_by_us if memory.call else 0) or 0
            if free_until_us and memory.call and memory.call.car:
                free_until_us = max(free_until_us, memory.call.car.needed_us)
            if memory.bill.usage.idle_s > billed_s or self._clock.now_us() < free_until_us:
                billed_s = memory.bill.usage.idle_s
                give_up_at_s = monotonic_s(self._clock) + STANDSTILL_S
            if monotonic_s(self._clock) >= give_up_at_s:
                await session.stop(HAS_ENOUGH)
                return


def _bills_idle_fee(charge: DialogueState) -> bool:
    """Return whether a car has its energy, and the agreement goes on for an idle fee."""
    terms = charge.terms
    used = charge.bill.usage
    if terms is None or charge.phase is not Phase.OPEN or not terms.tariff.has_blocking_fee:
        return False
    # Some devices end a little before the agreed energy; then only the idle time shows the end.
    has_ended = used.energy_wh >= terms.limits.energy_wh_max or used.idle_s > 0
    return has_ended and is_fully_charged(terms, used.energy_wh)


def _costs_idle_fee(charge: DialogueState) -> bool:
    """Return whether a site charges for the time of a car that it has served and has power for."""
    has_fee = charge.terms is not None and charge.terms.tariff.price(ElementKind.PARKING_TIME) > 0
    return has_fee and charge.bill.usage.energy_wh > 0 and not _waits_for_power(charge)


def _is_queued(charge: DialogueState, clock: Clock) -> bool:
    """Return whether a site that is still online has lately said that it has no power now."""
    return _waits_for_power(charge) and clock.now_us() < charge.waited_us + COMEBACK_S * US_PER_S


def _waits_for_power(charge: DialogueState) -> bool:
    return charge.latest is not None and charge.waited_us == charge.latest.at_us
