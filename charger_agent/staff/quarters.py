"""Records a site's power, energy, limit and price for each quarter hour, in its journal."""

from collections.abc import Sequence

import msgspec
from sqlalchemy import Connection, select
from sqlmodel import Field

from charger_agent.staff.events import StaffRow
from charger_agent.staff.messages import QUARTER_US, OutletView, SiteQuarter
from charger_agent.staff.minutes import MinuteLog
from charger_agent.staff.outlet_states import delivered_wh
from charger_agent.staff.running_site import RunningSite
from charger_agent.staff.solar_days import SolarLog
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.negotiation import DialogueState
from tangleway.runtime import confirmed_us

QUARTERS_KEPT_US = 35 * US_PER_DAY

SAMPLE_GAP_MAX_S = 60.0
"""A longer time between two samples means that the site was suspended, or its clock was set."""


class QuarterRow(StaffRow, table=True):
    """A `SiteQuarter`."""

    __tablename__ = "site_quarter"

    start_us: int = Field(primary_key=True)
    observed_s: float
    cars_wh: float
    cars_w: float
    building_w: float | None
    limit_w: int
    limit_source: str
    kwh_price: int
    running_wh: int


QUARTERS = StaffRow.metadata.tables["site_quarter"]


class QuarterLog:
    """Adds up samples of a running site, and stores them by quarter hour."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._unsaved: dict[int, SiteQuarter] = {}
        self._sampled_us = site.ports.clock.now_us()
        self._running_wh = 0
        """The energy of the running sales that has been counted."""
        self._unsold_wh = 0
        self.minutes = MinuteLog(site)
        self.solar = SolarLog(site)

    async def open(self) -> None:
        """Continue from the last stored quarter hour."""
        now_us = self._site.ports.clock.now_us()
        latest = select(QUARTERS).where(QUARTERS.c.start_us <= now_us)
        latest = latest.order_by(QUARTERS.c.start_us.desc()).limit(1)
        for row in await self._site.events.read(lambda file: file.execute(latest).mappings().all()):
            last = msgspec.convert(dict(row), SiteQuarter)
            self._unsaved = {last.start_us: last}
            self._running_wh = last.running_wh
        await self.minutes.open(await self.since(now_us - US_PER_DAY))
        await self.solar.open()

    def end_sale(self, sale: DialogueState) -> None:
        """Count the rest of an ended sale's energy with the next sample."""
        self._running_wh -= delivered_wh(sale)

    def add_unsold(self, energy_wh: int) -> None:
        """Count energy that an outlet has delivered without a sale."""
        self._unsold_wh += energy_wh

    def sample(self, outlets: Sequence[OutletView]) -> None:
        """Add the time since the previous sample to the current quarter hour."""
        seller = self._site.seller
        now_us = self._site.ports.clock.now_us()
        step_s = min(max(0.0, (now_us - self._sampled_us) / US_PER_S), SAMPLE_GAP_MAX_S)
        self._sampled_us = now_us
        start_us = now_us - now_us % QUARTER_US
        quarter = self._unsaved.setdefault(start_us, SiteQuarter(start_us=start_us))

        limit = seller.power.limit
        if not quarter.limit_source or limit.power_w < quarter.limit_w:
            # Until its meter has reported, a starting site has a low limit that means nothing.
            source = "" if self._site.is_starting else str(limit.source)
            if source or not quarter.limit_source:
                quarter.limit_w = limit.power_w
                quarter.limit_source = source
        quarter.kwh_price = seller.overview.coming_prices.present_price()

        cars_w = sum(each.power_w for each in outlets)
        building_w = seller.power.building_w
        self.minutes.sample(now_us, cars_w=cars_w, limit=limit)
        self.solar.sample(cars_w, step_s=step_s)
        quarter.observed_s += step_s
        weight = step_s / quarter.observed_s if quarter.observed_s else 1.0
        quarter.cars_w += (cars_w - quarter.cars_w) * weight
        if building_w is not None:
            mean_w = building_w if quarter.building_w is None else quarter.building_w
            quarter.building_w = mean_w + (building_w - mean_w) * weight

        guests_w = sum(each.power_w for each in outlets if seller.overview.has_guest(each.name))
        quarter.cars_wh += self._take_metered_wh() + guests_w * step_s / S_PER_HOUR
        quarter.running_wh = self._running_wh

    def _take_metered_wh(self) -> int:
        """Return the energy that has not been counted yet, including that of a downtime."""
        sold_wh = max(0, sum(map(delivered_wh, self._site.sales)) - self._running_wh)
        self._running_wh += sold_wh
        unsold_wh, self._unsold_wh = self._unsold_wh, 0
        return sold_wh + unsold_wh

    async def save(self) -> None:
        """Store what has changed, and delete old quarter hours."""
        if not (rows := [msgspec.structs.asdict(each) for each in self._unsaved.values()]):
            return
        current_us = self._sampled_us - self._sampled_us % QUARTER_US
        sure_us = min(current_us, confirmed_us(self._site.ports.clock))
        write_minutes = self.minutes.writer(confirmed_us=sure_us)
        write_solar = self.solar.writer(confirmed_us=sure_us)

        def write(file: Connection) -> None:
            is_old = QUARTERS.c.start_us < sure_us - QUARTERS_KEPT_US
            file.execute(QUARTERS.insert().prefix_with("OR REPLACE"), rows)
            file.execute(QUARTERS.delete().where(is_old))
            write_minutes(file)
            write_solar(file)

        await self._site.journal.transact(write)
        for start_us in {row["start_us"] for row in rows} - {current_us}:
            self._unsaved.pop(start_us, None)

    async def since(self, since_us: int) -> list[SiteQuarter]:
        """Return the quarter hours from a time until now, oldest first."""
        query = select(QUARTERS).where(QUARTERS.c.start_us >= since_us)
        rows = await self._site.events.read(lambda file: file.execute(query).mappings().all())
        found = {row["start_us"]: msgspec.convert(dict(row), SiteQuarter) for row in rows}
        found |= self._unsaved
        return [found[at_us] for at_us in sorted(found) if since_us <= at_us <= self._sampled_us]
