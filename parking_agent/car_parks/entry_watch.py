"""Finds the cars that have paid at the entry, but have never got in, and refunds their stays.

A relay cannot detect whether its barrier has moved. But a car that is still on the sensor after the
barrier must have closed, and then leaves it without another opening, has backed off. Its stay is
marked as gone, so it resumes if the car is inside after all.
"""

from ledger_core import SUPPLY_MAX
from ledger_core.units import S_PER_HOUR, US_PER_S
from parking_agent.barriers import SENSOR_POLL_INTERVAL_S, vehicle_seen
from parking_agent.car_parks.departures import Departures
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.drivers.contract import reports_open
from parking_agent.passes.barrier import DRIVE_OFF_S, MISSED_MAX
from tangleway.negotiation import Cause

WAIT_MAX_S = S_PER_HOUR
"""No driver waits longer at a shut entry: a sensor that still detects a car is stuck. [real s]"""


class EntryWatch:
    """Watches each lane of the entry from an opening until its sensor is free."""

    def __init__(self, site: ParkingSite, barriers: SiteBarriers, departures: Departures) -> None:
        self._site = site
        self._barriers = barriers
        self._departures = departures
        self._waiting: dict[str, list[ParkedCar]] = {}
        """By lane: the stays that have begun since its sensor was last free."""

    def follow(self, parked: ParkedCar, lane: str) -> None:
        """Watch the car for which a lane has just opened; the name is empty for the only lane."""
        if lane not in self._waiting:
            self._site.start_task(self._watch(lane))
        self._waiting.setdefault(lane, []).append(parked)

    async def _watch(self, lane: str) -> None:
        try:
            has_backed_off = await self._backs_off(lane)
        finally:
            cars = self._waiting.pop(lane)
        # More cars than that have passed a stuck sensor, or in a tight queue.
        if has_backed_off and len(cars) <= MISSED_MAX:
            for parked in cars:
                await self._cancel(parked)

    async def _backs_off(self, lane: str) -> bool:
        """Wait until the sensor is free; return whether the barrier was shut at that time."""
        barriers = self._barriers
        gate = barriers.gates.get(lane, barriers.entry)
        is_shut = False
        while is_there := await vehicle_seen(gate):
            shut_s = (self._site.now_us() - barriers.entry_closes_us) / US_PER_S
            if shut_s > WAIT_MAX_S:
                return False
            closure = self._site.closure
            is_held_open = closure is not None and closure.reason.cause is Cause.EMERGENCY
            is_shut = shut_s > DRIVE_OFF_S and not (is_held_open or await reports_open(gate))
            await self._site.clock.sleep(SENSOR_POLL_INTERVAL_S)
        return is_shut and is_there is not None

    async def _cancel(self, parked: ParkedCar) -> None:
        if parked.has_left and not parked.may_be_inside:
            return
        record = self._site.stays.site
        record.paid_twice |= dict.fromkeys((parked.stay, *parked.names), SUPPLY_MAX)
        if parked.has_second_entry:  # No other car has used its first opening.
            record.strangers_us = [each for each in record.strangers_us if each < parked.since_us]
        self._site.log.warning(
            "a car has backed off the entry without getting in, so its parking session is refunded",
            bay=parked.bay,
        )
        await self._departures.note_left(parked, is_let_out=True)
