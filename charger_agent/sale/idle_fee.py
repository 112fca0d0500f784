"""Handles a car that occupies its outlet during a sale, and takes no power.

If the tariff has an idle fee, that time is paid in one of two ways:

- A car that has all of its agreed energy goes to the stage CHARGED, whose time is on the bill.
- Before that, the *standstill* of a car that has got energy becomes a debt, unless its buyer has
  agreed to have it on the bill.

A standstill counts only while the car is full, or is proved to refuse power.

After the sale, `BetweenBills` counts the fee.
"""

from dataclasses import dataclass

from charger_agent.drivers import ChargerStatus, ConnectionState
from charger_agent.outlet_meter import USABLE_W
from charger_agent.power.site_power import SitePower
from charger_agent.sale.between_bills import SAVE_S, BetweenBills
from charger_agent.sale.outlet_switch import OutletSwitch
from charger_agent.suspicions import TroubleKind
from charger_agent.visit import CarEvent, ChargingVisit, OutletTrouble, Stage
from tangleway.negotiation import Cause, Explanation, StopReason, cause_of
from tangleway.runtime import Clock, DeliveryOverError, PlaceAccess

CAR_TAKES_NOTHING = Explanation("the car takes no more power", Cause.CAR_RESTS)

METER_STOPPED = Explanation("the charger's meter is not counting", Cause.METER_STOPPED)


@dataclass(frozen=True, slots=True)
class IdleFee:
    """The idle time of one sale."""

    visit: ChargingVisit
    clock: Clock
    power: SitePower
    places: PlaceAccess
    between_bills: BetweenBills
    switch: OutletSwitch

    @property
    def was_served(self) -> bool:
        """Whether the car has got energy, in this sale or in an earlier one of any account."""
        visit = self.visit
        car = self.places.get(self.visit.outlet.name)
        has_earlier_sale = car is not None and bool(car.purchases)
        return visit.meter.has_delivered or visit.carried_wh > 0 or has_earlier_sale

    @property
    def is_stalled_by_buyer(self) -> bool:
        """Whether the buyer keeps its car from charging, and so avoids the idle fee.

        This concerns only a car that has already got energy. Its buyer sends no voucher, or asks
        for so little power that the car cannot charge.
        """
        visit = self.visit
        if not (visit.agreed.has_blocking_fee and self.was_served) or visit.trouble is not None:
            return False
        asks_for_trickle = 0 < visit.demand_w < USABLE_W and not self.power.has_to_wait(visit)
        return visit.awaits_voucher or (asks_for_trickle and visit.stage is not Stage.CHARGED)

    # A car that takes no power.

    async def handle_standstill(self, status: ChargerStatus) -> None:
        """Set the visit's obstacle if no power has flowed for longer than a normal pause.

        A car that has charged and takes no more is full, or pauses. Otherwise the outlet is faulty.
        A station that reports an idle car is believed, also before the first energy. If the buyer
        waits, a served car's time counts as blocking where that has a fee. At a dead meter, nobody
        knows whether the car takes power, so the charge goes on without that fee.

        Raises:
            DeliveryOverError: There is such an obstacle, and the buyer does not wait.
        """
        visit = self.visit
        if visit.meter.is_dead:
            visit.obstacle = METER_STOPPED
            return
        if not self.power.is_idle_by_choice(visit):  # This time becomes no debt.
            visit.blocking_s = int(visit.meter.no_power_s)
        is_charging = status.connection is ConnectionState.CHARGING
        may_be_unseen = is_charging and visit.outlet.name in self.power.stations
        fault = visit.meter.no_power_fault(is_enabled=status.enabled, may_be_unseen=may_be_unseen)
        if not (fault and visit.is_on) or status.is_start_delayed:
            visit.obstacle = ""
            visit.blocking_s = min(visit.blocking_s, int(visit.meter.no_power_s))
            return

        has_yielded = self.power.is_full(visit) and not self.power.limit_w(visit.outlet.name)
        is_offered = status.enabled or has_yielded
        owes_idle_fee = is_offered and visit.agreed.has_blocking_fee and self.was_served
        # When a timer ends, the station reports the charge before its meter shows it.
        is_full_or_pausing = (
            status.is_car_resting
            or (is_charging and cause_of(visit.obstacle) is Cause.CAR_RESTS)
            or has_yielded
            or (is_offered and visit.agreed.goes_on and visit.meter.has_delivered)
        )
        if owes_idle_fee or is_full_or_pausing:
            visit.obstacle = CAR_TAKES_NOTHING
            why = StopReason.ENERGY
        elif visit.meter.is_starting_again:  # Its station has yet to say whether the car is idle.
            return
        elif visit.asks_too_little:  # No fault, or anybody could take the outlet out of service.
            visit.obstacle = visit.obstacle or fault
            why = StopReason.FAULT
        else:
            visit.obstacle = visit.obstacle or fault
            why = StopReason.FAULT
            visit.trouble = OutletTrouble(str(visit.obstacle), TroubleKind.NO_POWER)
        if not visit.agreed.goes_on:
            raise DeliveryOverError(visit.obstacle, why=why)

        if owes_idle_fee:
            await self.count_standstill(at_least_s=SAVE_S)

    async def count_standstill(self, *, at_least_s: int) -> None:
        """Count the standstill of a full car as idle time outside of the bill.

        Most buyers sign for no idle time while they ask for power, so its price becomes a debt.

        Args:
            at_least_s: The shortest time that is worth a write to the journal. [simulated s]
        """
        visit = self.visit
        time_s = int(visit.meter.no_power_s) - visit.blocking_s
        if time_s >= at_least_s and not visit.bills_rest:
            visit.blocking_s += time_s
            await self.between_bills.add_blocking(visit.outlet.name, time_s, during=visit)

    # A car that has all of its energy.

    async def begin(self) -> None:
        """Count only time from now on, after the device's session has ended."""
        visit = self.visit
        visit.record_car(CarEvent.CONFIRMED)
        visit.obstacle = ""
        visit.power.site_pause.is_running = False
        await self.places.update(visit.outlet.name, is_paused_by_site=False)
        self.bill_from_now()
        self.power.release(visit)

    def bill_from_now(self) -> None:
        """Bill the time from now on as idle, as long as the buyer pays for it."""
        self.switch.record_charged()
        if not self.visit.awaits_voucher:
            self.visit.clock.go_on(self.clock.story_s())
