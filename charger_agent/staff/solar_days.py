"""Records how much of the cars' energy came from the roof's surplus, for each day."""

import datetime as dt
from collections.abc import Callable

from sqlalchemy import Connection, select
from sqlmodel import Field

from charger_agent.staff.events import StaffRow
from charger_agent.staff.running_site import RunningSite
from ledger_core.units import S_PER_HOUR, US_PER_S

DAYS_KEPT = dt.timedelta(days=35)


class SolarDayRow(StaffRow, table=True):
    """The outlets' energy on a day while the site was running, and its solar part."""

    __tablename__ = "site_solar_day"

    day: dt.date = Field(primary_key=True)
    cars_wh: float
    solar_wh: float


SOLAR_DAYS = StaffRow.metadata.tables["site_solar_day"]


class SolarLog:
    """Adds up today's samples of a site that follows its surplus."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._day = dt.date.min
        self._cars_wh = 0.0
        self._solar_wh = 0.0

    @property
    def today_percent(self) -> int | None:
        """The cars' solar share; None if none has charged today."""
        return round(100 * self._solar_wh / self._cars_wh) if self._cars_wh else None

    async def open(self) -> None:
        """Continue with what is stored for today."""
        query = select(SOLAR_DAYS).where(SOLAR_DAYS.c.day == self._today())
        for row in await self._site.events.read(lambda file: file.execute(query).all()):
            self._day, self._cars_wh, self._solar_wh = row

    def sample(self, cars_w: int, *, step_s: float) -> None:
        """Add the cars' power. While the meter does not work, none of it counts as solar."""
        surplus = self._site.seller.power.surplus
        if surplus is None or not self._site.settings.follows_surplus:
            return
        if (today := self._today()) != self._day:
            self._day = today
            self._cars_wh = 0.0
            self._solar_wh = 0.0
        self._cars_wh += cars_w * step_s / S_PER_HOUR
        self._solar_wh += min(cars_w, surplus.latest_w or 0) * step_s / S_PER_HOUR

    def writer(self, *, confirmed_us: int) -> Callable[[Connection], None]:
        """Return a function that stores today's sums, and deletes old days."""
        today = dt.datetime.fromtimestamp(confirmed_us // US_PER_S, self._site.zone).date()
        row = {"day": self._day, "cars_wh": self._cars_wh, "solar_wh": self._solar_wh}

        def write(file: Connection) -> None:
            if row["cars_wh"]:
                file.execute(SOLAR_DAYS.insert().prefix_with("OR REPLACE"), row)
                file.execute(SOLAR_DAYS.delete().where(SOLAR_DAYS.c.day < today - DAYS_KEPT))

        return write

    def _today(self) -> dt.date:
        now_s = self._site.ports.clock.now_us() // US_PER_S
        return dt.datetime.fromtimestamp(now_s, self._site.zone).date()
