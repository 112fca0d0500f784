"""A site's answers on a made-up evening, with an hour of downtime and a grid operator's limit."""

import datetime as dt

from charger_agent.staff import (
    QUARTER_US,
    OutletCondition,
    OutletView,
    SiteAlert,
    SiteEvent,
    SiteEventKind,
    SiteHistory,
    SiteView,
)
from charger_agent.staff.messages import SiteQuarter
from tangleway.records.listed_sales import ListedSale

MIDNIGHT_US = 1_800_057_600 * 10**6


def at_hour(hour):
    return MIDNIGHT_US + round(hour * 4 * QUARTER_US)


def _price(quarter):
    return 230_000 + 6_000 * min((quarter - 12) % 96, (12 - quarter) % 96)


def _outlet(name, state, **more):
    place = {"name": name, "station": f"CP{name}", "connector": 1}
    return OutletView(**place, state=OutletCondition(state), since_us=at_hour(20.5), **more)


OFFLINE = "station 'CP4' is offline: check its power and network"

VIEW = SiteView(
    name="mill",
    as_of_us=at_hour(21.6),
    power_w=11_000,
    capacity_w=36_000,
    building_w=14_000,
    limit_w=50_000,
    limit_source="connection",
    kwh_price=_price(86),
    sold_today=9_000_000,
    sales_today=1,
    outlets=(
        _outlet(
            "1",
            "charging",
            who="Flat 1",
            receipt="1a" * 6,
            power_w=11_000,
            why="11 of 11 kW: station's maximum",
            limited_by="station",
            reserved_w=0,
            energy_wh=12_000,
            expected_wh=30_000,
            cost=4_800_000,
        ),
        _outlet(
            "2",
            "waiting",
            who="Van",
            receipt="2b" * 6,
            starts_at_us=at_hour(25.5),
            why="starts at 01:30 (low price), ready by 07:00",
        ),
        _outlet("3", "plugged", who="Flat 7", failure="x", why="refused: monthly limit reached"),
        _outlet("4", "offline", why=OFFLINE),
    ),
    alerts=(SiteAlert(about=("4",), text=OFFLINE, since_us=at_hour(20.5)),),
)

HISTORY = SiteHistory(
    as_of_us=VIEW.as_of_us,
    quarters=tuple(
        SiteQuarter(
            start_us=at_hour(each / 4),
            cars_w=22_000 * (8 <= each < 12) + 11_000 * (each >= 82),
            building_w=14_000 if each >= 24 else 6_000,
            limit_w=24_000 if 68 <= each < 80 else 50_000,
            limit_source="operator" if 68 <= each < 80 else "connection",
            kwh_price=_price(each),
        )
        for each in (*range(-10, 32), *range(36, 87))
    ),
    coming_prices=tuple(map(_price, range(86, 138))),
    planned_w=(11_000,) * 6 + (0,) * 10 + (11_000,) * 12,
    energy_today_wh=34_000,
    peak_today_w=28_000,
    first_tries=3,
    started_at_first_try=2,
    revenue={dt.date(2027, 1, day): (day - 7) * 10**6 for day in range(10, 17)},
    sales=(
        SiteEvent(
            at_us=at_hour(3),
            kind=SiteEventKind.SALE,
            code="settled",
            who="Flat 2",
            receipt="3c" * 16,
            energy_wh=22_000,
            cost=9_000_000,
        ),
    ),
)


def _sale(day):
    ended = dt.datetime(2027, 1, day, 3, tzinfo=dt.UTC)
    receipt, amount = f"{day}" * 6, (day - 7) * 10**6
    return ListedSale(
        kind="sale",
        began=ended - dt.timedelta(hours=2),
        ended=ended,
        number=str(day),
        receipt=receipt,
        sessions=(receipt,),
        seller="mill",
        service="charge",
        place="2",
        buyer="Flat 2",
        reason="",
        quantity=amount // 400,
        unit="Wh",
        price=400_000,
        amount=amount,
        refunded=0,
        currency="EUR",
    )


SALES = [_sale(day) for day in range(10, 17)]
