"""Moves a car park to the ledger's time after a wrong clock was corrected.

A machine without a clock battery boots with the time of its power cut, and learns the right time
later. The car park measures durations with a steady clock, so they are right all along. But each
time that it has recorded since its start is wrong by the same amount, and so is the length of the
outage before that start.
"""

from collections.abc import Callable

from ledger_core import CLOCK_SKEW_MAX_US
from ledger_core.units import US_PER_S
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import ParkedCar, SiteRecord, excuse_time
from tangleway.runtime.clock import SteadyTime


class ClockCorrections:
    """Sets a car park's steady time, without changing what any car owes."""

    def __init__(self, site: ParkingSite, barriers: SiteBarriers) -> None:
        self._site = site
        self._barriers = barriers
        self._started_us = site.now_us()
        self._stopped_us = self._started_us
        """When the car park was last online before this start. [µs since 1970]"""
        self._earlier_stays: set[bytes] = set()
        self._is_loaded = False

    def note_loaded_stays(self) -> None:
        """Remember what the journal had at the start, because another clock has dated that."""
        self._earlier_stays = {parked.stay for parked in self._site.stays.records}
        self._started_us = self._site.now_us()
        self._stopped_us = self._site.stays.site.online_us or self._started_us
        self._is_loaded = True

    def follow_clock(self) -> int:
        """Adopt the corrected clock's time if it differs; return the step. [µs]

        Call this only when that clock is known to show the ledger's time.
        """
        site = self._site
        right_time = SteadyTime(site.clock)
        step_us = right_time.real_us(0) - site.steady_time.real_us(0)
        if abs(step_us) <= CLOCK_SKEW_MAX_US:
            return 0
        if step_us < 0 and self._has_opened_barrier:
            return 0  # The barrier would count as open until that time comes again.

        site.steady_time = right_time
        if self._is_loaded:
            records = site.stays.records
            self._move_records(records, step_us)
            self._started_us += step_us
            site.stays.site.online_us = site.now_us()
            site.start_task(site.save_all(records))
        site.log.info("the car park has adopted the ledger's time", step_s=step_us // US_PER_S)
        return step_us

    @property
    def _has_opened_barrier(self) -> bool:
        return bool(self._barriers.entry_closes_us or self._barriers.exit_barrier.closes_us)

    def _move_records(self, records: list[ParkedCar], step_us: int) -> None:
        def moved(at_us: int) -> int:
            return at_us + step_us if at_us else 0

        def moved_if_recent(at_us: int) -> int:
            return moved(at_us) if at_us >= max(self._started_us, self._stopped_us) else at_us

        outage_us = self._started_us - self._stopped_us
        longer_us = max(0, outage_us + step_us) - max(0, outage_us)
        for parked in records:
            if parked.stay not in self._earlier_stays:
                _move_stay(parked, moved)
                _move_events(parked, moved)
                continue
            _move_events(parked, moved_if_recent)
            if parked.is_in and parked.ticket is None and not parked.has_left:
                excuse_time(parked, max(longer_us, -parked.excused_us), pass_us=longer_us)
        _move_site_record(self._site.stays.site, moved_if_recent)


def _move_stay(parked: ParkedCar, moved: Callable[[int], int]) -> None:
    """Move a stay's entry and deadlines. Its rates remain those that its driver has accepted."""
    parked.since_us = moved(parked.since_us)
    parked.paid_until_us = moved(parked.paid_until_us)
    parked.booked_until_us = moved(parked.booked_until_us)
    parked.counts_from_us = moved(parked.counts_from_us)
    parked.recorded_until_us = moved(parked.recorded_until_us)
    parked.exit_by_us = moved(parked.exit_by_us)
    parked.revoked_exit_by_us = moved(parked.revoked_exit_by_us)


def _move_events(parked: ParkedCar, moved: Callable[[int], int]) -> None:
    parked.seen_inside_us = moved(parked.seen_inside_us)
    parked.out_since_us = moved(parked.out_since_us)
    parked.left_us = moved(parked.left_us)
    parked.seen_leaving_us = parked.seen_leaving_us and moved(parked.seen_leaving_us)
    parked.may_have_left_us = parked.may_have_left_us and moved(parked.may_have_left_us)
    parked.said_left_us = parked.said_left_us and moved(parked.said_left_us)


def _move_site_record(record: SiteRecord, moved: Callable[[int], int]) -> None:
    for unknown in record.unknown_exits:
        unknown.at_us = moved(unknown.at_us)
    record.strangers_us = sorted(map(moved, record.strangers_us))
    record.stranger_plates = {moved(at): plate for at, plate in record.stranger_plates.items()}
    record.dismissed_us = set(map(moved, record.dismissed_us))
    record.emptied_us = {bay: moved(at) for bay, at in record.emptied_us.items()}
