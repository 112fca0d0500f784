"""The command `history`: a site's last 24 hours, its plan, and today's figures."""

import datetime as dt
from collections.abc import Iterator
from functools import partial
from itertools import pairwise

import msgspec
from sqlalchemy import Connection

from charger_agent.staff.events import events_since, revenue_between
from charger_agent.staff.messages import (
    QUARTER_US,
    STARTED,
    SiteCommand,
    SiteEventKind,
    SiteHistory,
    SiteReply,
)
from charger_agent.staff.quarters import QuarterLog
from charger_agent.staff.report import first_attempts_of
from charger_agent.staff.running_site import RunningSite
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.capacity import QUARTER_S

QUARTERS_AHEAD = 52
"""Twelve hours, and one more to fill a chart's last column."""

REVENUE_DAYS = 7

# Maximum number of today's sales in a reply, and of attempts in its success rate.
SALES_LISTED_MAX = 1_000
ATTEMPTS_COUNTED_MAX = 5_000


async def history(site: RunningSite, _: SiteCommand, *, log: QuarterLog) -> SiteReply:
    """Return a `SiteHistory`."""
    now_us = site.ports.clock.now_us()
    zone = site.zone
    today = dt.datetime.fromtimestamp(now_us // US_PER_S, zone).date()
    days = [today + dt.timedelta(days=offset) for offset in range(1 - REVENUE_DAYS, 2)]
    starts_us = [
        round(dt.datetime.combine(day, dt.time(), zone).timestamp()) * US_PER_S for day in days
    ]
    midnight_us = starts_us[-2]
    tests = site.runtime.sales.test_sales if site.runtime else ()

    def daily_revenue(file: Connection) -> dict[dt.date, int]:
        periods = zip(days, pairwise(starts_us), strict=False)
        return {day: revenue_between(file, *period, without=tests) for day, period in periods}

    quarters = await log.since(min(midnight_us, now_us - US_PER_DAY - QUARTER_US))
    todays = [each for each in quarters if each.start_us >= midnight_us]
    read = site.events.read
    since_midnight = partial(events_since, since_us=midnight_us)
    sales = await read(partial(since_midnight, kind=SiteEventKind.SALE, count=SALES_LISTED_MAX))
    first_attempts = first_attempts_of(
        await read(partial(since_midnight, kind=SiteEventKind.ATTEMPT, count=ATTEMPTS_COUNTED_MAX))
    )

    facts = SiteHistory(
        as_of_us=now_us,
        quarters=tuple(quarters),
        minutes=tuple(log.minutes.since(now_us - US_PER_DAY)),
        coming_prices=tuple(site.seller.overview.coming_prices.quarter_prices()[:QUARTERS_AHEAD]),
        planned_w=tuple(_planned_powers_w(site, now_us)),
        energy_today_wh=round(sum(each.cars_wh for each in todays)),
        peak_today_w=round(max((it.cars_w + (it.building_w or 0) for it in todays), default=0)),
        solar_today_percent=log.solar.today_percent,
        first_tries=len(first_attempts),
        started_at_first_try=sum(each.code == STARTED for each in first_attempts),
        revenue=await read(daily_revenue),
        sales=tuple(sales),
    )
    return SiteReply(text=site.settings.name, facts=msgspec.to_builtins(facts))


def _planned_powers_w(site: RunningSite, now_us: int) -> Iterator[int]:
    """Yield the mean power of each quarter hour, if cars start as planned and the limit stays."""
    planned = site.seller.planner.planned_loads()
    left_wh = {car.outlet: car.left_wh for _, car in planned}
    for quarter in range(QUARTERS_AHEAD if planned else 0):
        end_s = ((quarter + 1) * QUARTER_US - now_us % QUARTER_US) / US_PER_S
        hours = min(QUARTER_S, end_s) / S_PER_HOUR
        room_wh = site.seller.site.capacity_w * hours
        used_wh = 0.0
        for start_s, car in planned:
            charging_h = min(hours, max(0.0, end_s - start_s) / S_PER_HOUR)
            step_wh = min(car.power_w * charging_h, left_wh[car.outlet], room_wh - used_wh)
            left_wh[car.outlet] -= step_wh
            used_wh += step_wh
        yield round(used_wh / hours)
