"""Parking time that is free, because no car could have left."""

from collections.abc import Awaitable, Callable

from ledger_core.units import US_PER_S
from parking_agent.barriers import vehicle_seen
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.site_barriers import SiteBarriers
from parking_agent.car_parks.stays import ONLINE_EVERY_S, ParkedCar, excuse_outage, excuse_time
from parking_agent.car_parks.way_out import QUEUE_FREE_S

COPYING_US = 60 * US_PER_S
"""How long after the time of a backup its journal may have been copied. [µs]"""

QUEUE_REPORTED_S = 300
"""How long a vehicle may block the exit before staff are called, and the wait is free for all cars.
Paying is quicker. [real s]"""


class Outages:
    """Takes the outages of a car park, its network and its exit out of all stays."""

    def __init__(self, site: ParkingSite, barriers: SiteBarriers) -> None:
        self._site = site
        self._barriers = barriers
        self.lacks_network: Callable[[], Awaitable[bool]] | None = None
        """Returns whether the site's network is down; None if nobody can tell."""
        self.exit_blocked_us = 0
        """How long a vehicle has been waiting at the exit without an opening. [µs]"""
        self._cut_off_us: int | None = None
        self._seen_us: int | None = None

    def forget_intervals(self) -> None:
        """Begin new intervals, because the car park's time has jumped."""
        self._cut_off_us = None
        self._seen_us = None

    async def excuse_outage(self) -> None:
        """Take the time since the agent has stopped out of all stays."""
        site = self._site.stays.site
        now_us = self._site.now_us()
        cars = (*self._site.cars, *self._site.presumed_gone)
        if (mark := self._site.ports.restored) and mark.restored_at_us != site.restored_at_us:
            site.restored_at_us = mark.restored_at_us
            # Otherwise, a version that ignores the mark has run since.
            if (site.online_us or 0) <= max(mark.restored_at_us, mark.backup_at_us + COPYING_US):
                for parked in cars:
                    self._excuse_lost_time(parked, since_us=site.online_us or mark.backup_at_us)
                site.online_us = now_us
                await self._site.save_all(cars)
                return
        if site.online_us is None:
            if not cars:  # Otherwise, an outage just after the first entry would be billed.
                site.online_us = now_us
                await self._site.save_all()
            return
        disk = self._site.ports.disk
        for parked in cars:
            if disk is not None and disk.was_used:  # The exit may have been dead all along.
                dead_us = max(0, now_us - max(site.online_us, parked.since_us))
                excuse_time(parked, dead_us, pass_us=dead_us)
                continue
            from_us = max(site.online_us, parked.since_us) + ONLINE_EVERY_S * US_PER_S
            excuse_outage(parked, from_us=from_us, until_us=now_us, speed=self._site.clock.speed)
        site.online_us = now_us
        await self._site.save_all(cars)

    def _excuse_lost_time(self, parked: ParkedCar, *, since_us: int) -> None:
        """Make the time since a backup free, and ask whether the car has left in it.

        A debt from before is dropped too, because the car may have paid it when it left.
        """
        now_us = self._site.now_us()
        free_from_us = max(since_us, parked.since_us)
        if not parked.billed_in:
            free_from_us = min(free_from_us, parked.paid_until_us)
        excuse_time(parked, max(0, now_us - free_from_us), pass_us=max(0, now_us - since_us))
        parked.note_doubt(now_us)

    async def excuse_network_outages(self) -> None:
        """Take each interval out of all stays that begins and ends without a network."""
        while True:
            await self._site.clock.sleep(ONLINE_EVERY_S)
            cars = (*self._site.cars, *self._site.presumed_gone)
            if not cars or self.lacks_network is None or not await self.lacks_network():
                self._cut_off_us = None
                continue

            now_us = self._site.now_us()
            if self._cut_off_us is not None:
                offline_us = now_us - self._cut_off_us
                for parked in cars:
                    excuse_time(parked, offline_us, pass_us=offline_us)
                await self._site.save_all(cars)
            self._cut_off_us = now_us

    async def excuse_queues(self) -> None:
        """Take the time out of the debts in which a vehicle waits long at the closed exit.

        Its driver cannot pay, for example because the kiosk is down, and nobody behind it can
        leave. Drivers whose agreements continue can still reach the car park, so their bills run.
        """
        excused_us = 0
        while True:
            await self._site.clock.sleep(ONLINE_EVERY_S)
            is_occupied = bool(self._site.cars) and await vehicle_seen(self._barriers.exit)
            now_us = self._site.now_us()
            if (
                is_occupied
                and self._seen_us is not None
                and self._barriers.exit_barrier.closes_us < self._seen_us
            ):
                self.exit_blocked_us += now_us - self._seen_us
                is_disk_full = (disk := self._site.ports.disk) is not None and disk.is_disk_full
                if is_disk_full or self.exit_blocked_us >= QUEUE_REPORTED_S * US_PER_S:
                    await self._excuse_queue(self.exit_blocked_us - excused_us)
                    excused_us = self.exit_blocked_us
            else:
                self.exit_blocked_us = 0
                excused_us = 0
            self._seen_us = now_us if is_occupied else None

    async def _excuse_queue(self, waited_us: int) -> None:
        if self.lacks_network is not None and await self.lacks_network():  # This time is free.
            return
        cars = [parked for parked in self._site.cars if not self._site.sales.has_bill(parked)]
        for parked in cars:
            free_us = min(waited_us, QUEUE_FREE_S * US_PER_S - parked.queued_us)
            parked.queued_us += free_us
            excuse_time(parked, free_us, pass_us=0)
        await self._site.save_all(cars)
