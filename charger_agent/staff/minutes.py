"""Records a site's power and limit for each minute of the last day, in its journal."""

import datetime as dt
from collections import deque
from collections.abc import Callable, Iterable

import msgspec
from sqlalchemy import Connection, select
from sqlmodel import Field

from charger_agent.power.site_power import SiteLimit
from charger_agent.staff.events import StaffRow
from charger_agent.staff.messages import MINUTE_US, SiteMinute, SiteQuarter
from charger_agent.staff.running_site import RunningSite
from ledger_core.units import US_PER_S

MINUTES_KEPT = 25 * 60
"""The length of the day on which summer time ends."""


class MinuteRow(StaffRow, table=True):
    """A `SiteMinute`."""

    __tablename__ = "site_minute"

    start_us: int = Field(primary_key=True)
    cars_w: int
    building_w: int
    limit_w: int
    limit_source: str
    peak_w: int


MINUTES = StaffRow.metadata.tables["site_minute"]


class MinuteLog:
    """Adds up samples of a running site by the minute."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._minutes = deque[SiteMinute](maxlen=MINUTES_KEPT)
        self._saved_until_us = 0
        self._samples = 0
        """The number of samples in the latest minute."""

    async def open(self, quarters: Iterable[SiteQuarter]) -> None:
        """Load the stored minutes. After an upgrade there are none, so use the quarter hours."""
        now_us = self._site.ports.clock.now_us()
        query = select(MINUTES).where(MINUTES.c.start_us <= now_us).order_by(MINUTES.c.start_us)
        if rows := await self._site.events.read(lambda file: file.execute(query).mappings().all()):
            self._minutes.extend(SiteMinute(**row) for row in rows)
            self._saved_until_us = self._minutes[-1].start_us
        else:
            self._minutes.extend(minute for each in quarters for minute in each.minutes(now_us))

    def sample(self, now_us: int, *, cars_w: int, limit: SiteLimit) -> None:
        """Add the present values to their minute."""
        power = self._site.seller.power
        minutes = self._minutes
        start_us = now_us - now_us % MINUTE_US
        while minutes and minutes[-1].start_us > start_us:  # The clock was set back.
            minutes.pop()
            self._saved_until_us = min(self._saved_until_us, start_us)
            self._samples = 0
        if not minutes or minutes[-1].start_us < start_us:
            minutes.append(SiteMinute(start_us))
            self._samples = 0

        minute = minutes[-1]
        self._samples += 1
        minute.cars_w += round((cars_w - minute.cars_w) / self._samples)
        minute.building_w += round(((power.building_w or 0) - minute.building_w) / self._samples)
        minute.peak_w = max(minute.peak_w, power.grid_w)
        if limit.power_w >= minute.limit_w:
            # Until its meter has reported, a starting site has a low limit that means nothing.
            source = "" if self._site.is_starting else str(limit.source)
            minute.limit_w = limit.power_w
            minute.limit_source = source

    def since(self, since_us: int) -> list[SiteMinute]:
        """Return the minutes from a time until now, oldest first."""
        return [each for each in self._minutes if each.start_us >= since_us]

    def peak_today_w(self) -> int:
        """Return the most that cars and building have drawn together since midnight. [W]"""
        site = self._site
        now = dt.datetime.fromtimestamp(site.ports.clock.now_us() // US_PER_S, site.zone)
        midnight_us = round(dt.datetime.combine(now, dt.time(), site.zone).timestamp()) * US_PER_S
        return max([0, site.seller.power.grid_w, *(it.peak_w for it in self.since(midnight_us))])

    def writer(self, *, confirmed_us: int) -> Callable[[Connection], None]:
        """Return a function that stores what has changed by now, and deletes old minutes."""
        rows = [msgspec.structs.asdict(each) for each in self.since(self._saved_until_us)]

        def write(file: Connection) -> None:
            if rows:
                is_old = MINUTES.c.start_us < confirmed_us - MINUTES_KEPT * MINUTE_US
                file.execute(MINUTES.insert().prefix_with("OR REPLACE"), rows)
                file.execute(MINUTES.delete().where(is_old))
                self._saved_until_us = rows[-1]["start_us"]

        return write
