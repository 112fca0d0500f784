"""Each guess that changes a price is an alert, and the setting that it names settles it."""

import datetime as dt
import json
from zoneinfo import ZoneInfo

import pytest

from charger_agent.day_ahead.reading import PriceReader
from ledger_core import InputError
from tests.unit.charger_agent.day_ahead import layouts
from tests.unit.charger_agent.day_ahead.priced_site import DAY, PricedSite

TIMES = layouts.times(DAY, 1)
AREAS = {"ee": 20, "fi": 30, "lt": 0}
"""How far each area's prices are above the true ones. [EUR/MWh]"""


def read(text, *, zone="Europe/Berlin", **keys):
    now = dt.datetime.combine(DAY, dt.time(12), ZoneInfo(zone))
    reader = PriceReader(is_billed=True, unit="EUR/MWh", **keys)
    return reader.read(text.encode(), name="its answer", now=now)


def is_true(delivery):
    return delivery.by_start_s == pytest.approx({t: layouts.eur_mwh(t) / 1000 for t in TIMES})


def rows(more, times=TIMES):
    return [{"timestamp": t, "price": layouts.eur_mwh(t) + more} for t in times]


def by_key(areas):
    return json.dumps({"data": {area: rows(more) for area, more in areas.items()}})


def by_key_and_day(areas):
    halves = {"morning": TIMES[:48], "evening": TIMES[48:]}
    return json.dumps(
        {
            area: {name: rows(more, times) for name, times in halves.items()}
            for area, more in areas.items()
        }
    )


def by_object(areas):
    return json.dumps([{"zone": area, "values": rows(more)} for area, more in areas.items()])


def by_column(areas):
    records = (row | {"PriceArea": area} for area, more in areas.items() for row in rows(more))
    return json.dumps({"records": sorted(records, key=lambda row: row["timestamp"])})


def by_domain(areas):
    def series(area, more):
        text = layouts.entsoe_xml(DAY, [("A01", 2 if more else 1)], days=1)
        text = text[text.index("<TimeSeries>") : text.rindex("</")].replace(
            ">2</class", ">1</class"
        )
        return text.replace("<curveType>", f"<in_Domain.mRID>{area}</in_Domain.mRID><curveType>")

    return f"<Document>{''.join(series(*each) for each in areas.items())}</Document>"


@pytest.mark.heavy
@pytest.mark.parametrize("layout", [by_key, by_key_and_day, by_object, by_column, by_domain])
def test_prices_for_several_areas_raise_an_alert_until_one_is_chosen(layout):
    assert "'ee' counts: set prices_series to one of ee, fi, lt" in read(layout(AREAS)).warning

    alone = layout({"lt": 0})
    for settled in (read(layout(AREAS), series="LT"), read(alone), read(alone, series="lt")):
        assert is_true(settled)
        assert not settled.warning
    with pytest.raises(InputError, match="no prices_series 'se': choose one of ee, fi, lt"):
        read(layout(AREAS), series="se")


def test_price_area_can_also_be_selected_with_the_column_setting():
    assert is_true(read(by_key(AREAS), column="lt"))


def test_overlapping_price_lists_are_merged_into_one_series():
    delivery = read(json.dumps({"today": rows(0, TIMES[:50]), "later": rows(0, TIMES[46:])}))
    assert (is_true(delivery), delivery.warning) == (True, "")


def test_two_prices_for_the_same_time_raise_an_alert():
    assert "prices_series" in read(json.dumps(rows(0) + rows(5))).warning


def table(zone):
    times = ((dt.datetime.fromtimestamp(t, ZoneInfo(zone)), layouts.eur_mwh(t)) for t in TIMES)
    return "Time,Price\n" + "".join(f"{at:%Y-%m-%d %H:%M},{price}\n" for at, price in times)


@pytest.mark.parametrize(
    ("site", "source", "is_feed"),
    [
        ("Europe/Lisbon", "Europe/Madrid", False),
        ("Europe/Berlin", "UTC", False),
        ("Europe/Stockholm", "Europe/Helsinki", True),
    ],
)
def test_ambiguous_time_zone_raises_an_alert_until_it_is_configured(site, source, is_feed):
    assert "set prices_time_zone" in read(table(source), zone=site, is_feed=is_feed).warning
    settled = read(table(source), zone=site, is_feed=is_feed, time_zone=source)
    assert (is_true(settled), settled.warning) == (True, "")


def test_explicit_time_zone_in_the_file_overrides_the_setting():
    delivery = read(layouts.entsoe_csv(DAY), zone="Europe/Lisbon", is_feed=True, time_zone="UTC")
    assert (min(delivery.by_start_s), delivery.warning) == (TIMES[0], "")


@pytest.mark.parametrize("parts", [{0: -30, 300: 0, 600: 30}, {0: -10, 450: 10}])
def test_prices_of_less_than_a_quarter_hour_are_averaged(parts):
    short = [
        {"timestamp": t + later_s, "price": layouts.eur_mwh(t) + more}
        for t in TIMES
        for later_s, more in parts.items()
    ]
    assert is_true(read(json.dumps(short)))


async def test_site_uses_the_configured_price_series_and_time_zone(tmp_path):
    lines = table("UTC").splitlines()[1:]
    (file := tmp_path / "prices.csv").write_text(
        "Time,Price (EUR/MWh),Area\n" + "".join(f"{x[:16]},1,DE\n{x},DK1\n" for x in lines)
    )
    alert = PricedSite(prices_file=str(file)).alert
    assert ("prices_series" in alert, "prices_time_zone" in alert) == (True, True)

    site = PricedSite(prices_file=str(file), prices_series="DK1", prices_time_zone="UTC")
    site.check(hours=8)
    assert not site.alert


def test_an_unknown_zone_is_refused():
    with pytest.raises(ValueError, match="prices_time_zone must be a zone"):
        PricedSite(prices_file="prices.csv", prices_time_zone="Madrid")
