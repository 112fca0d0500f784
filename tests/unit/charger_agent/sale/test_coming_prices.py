"""A site's coming prices, from its hours and from a price file."""

import datetime as dt
from random import Random

import pytest
from msgspec.structs import replace

from charger_agent.policy import Pricing
from charger_agent.sale.coming_prices import ComingPrices
from tangleway.capacity import QuarterClock
from tangleway.kiosk.offers.quotes import is_more_expensive
from tangleway.negotiation import Element, ElementKind, HourPrice, Tariff
from tangleway.pricing import priced
from tangleway.runtime import DevicePorts
from tangleway.runtime.clock import ManualClock
from tangleway.settings import settings_warnings
from tests.support.town.shops import charger

HOUR_US = 3_600 * 10**6
NIGHT = {"follows_clock": True, "hours": (HourPrice(from_hour=22, until_hour=6, percent=50),)}


def pricing(**changes):
    return Pricing(**{"tariff": priced(energy=0.40), "time_zone": "Europe/Berlin", **changes})


def site(at="2027-01-15T18:00+01:00", **changes):
    clock = ManualClock(now_us=round(dt.datetime.fromisoformat(at).timestamp()) * 10**6)
    settings = charger(pricing=pricing(**changes))
    quarters = QuarterClock(clock, settings.clock, zone="Europe/Berlin")
    return ComingPrices(settings, DevicePorts(clock=clock, random=Random(1)), quarters), clock


def day_of(prices, clock):
    """Return the prices of the coming day, by the hours until each begins."""
    now_us = clock.now_us()
    day = prices.tariff(load=0).kwh_prices(now_us, now_us + 24 * HOUR_US)
    return {(at_us - now_us) / HOUR_US: price / 10**6 for at_us, price in day}


def write(file, by_time):
    rows = (f"2027-01-15 {time};{price}\r\n" for time, price in by_time.items())
    file.write_text("Time;EUR/MWh\r\n" + "".join(rows), encoding="utf-8-sig")
    return {"prices_file": str(file), "prices_percent": 119, "prices_plus": 180_000}


@pytest.mark.parametrize(
    ("at", "hours"), [("2027-03-27T18:00+01:00", 7), ("2027-10-30T18:00+02:00", 9)]
)
async def test_night_tariff_follows_local_time_across_daylight_saving_changes(at, hours):
    assert day_of(*site(at, **NIGHT)) == {0: 0.40, 4: 0.20, 4 + hours: 0.40}


async def test_list_price_applies_in_hours_missing_from_the_price_file(tmp_path):
    file = write(tmp_path / "p.csv", {"18:00": 100, "19:00": -500, "21:00": 0, "22:00": 0})
    assert day_of(*site(**NIGHT, **file)) == {0: 0.299, 1: 0, 2: 0.40, 3: 0.18, 5: 0.20, 12: 0.40}


@pytest.mark.alerts("prices-unusable")
async def test_unreadable_or_outdated_price_file_raises_an_alert_until_fixed(tmp_path):
    path = tmp_path / "p.csv"
    prices, clock = site(**write(path, {"17:30": 100, "17:45": 100}))
    assert "has no price for this hour" in prices.faults["price file"]
    assert day_of(prices, clock) == {0: 0.40}

    write(path, {"18:00": 0, "18:15": 0})
    assert not prices.faults
    path.rename(tmp_path / "away")
    assert "cannot be read, so its earlier prices hold" in prices.faults["price file"]
    assert day_of(prices, clock) == {0: 0.18, 0.5: 0.40}
    (tmp_path / "away").rename(path)
    assert not prices.faults

    write(path, {"17:30": 100, "17:45": 100})
    assert "its earlier prices hold: renew the file" in prices.faults["price file"]


@pytest.mark.parametrize("price", [84.1, 8.41])
async def test_price_file_without_a_unit_raises_an_alert_naming_the_setting_to_add(tmp_path, price):
    (path := tmp_path / "p.csv").write_text(f"Time,Price\n2027-01-15 18:00,{price}\n")
    alert = site(prices_file=str(path), prices_plus=0)[0].faults["price file"]
    assert "prices_unit" in alert
    assert "--" not in alert


async def test_visitor_keeps_the_quoted_prices_when_the_price_file_changes(tmp_path):
    prices, clock = site(**write(tmp_path / "p.csv", {"18:00": 900, "19:00": 10, "20:00": 20}))
    shown, shown_us = prices.tariff(load=0.5), clock.now_us()
    await clock.advance(3_700)
    assert not is_more_expensive(prices.tariff(load=0.5), shown)

    write(tmp_path / "p.csv", {"19:00": 10, "20:00": 21})
    assert is_more_expensive(prices.tariff(load=0.5), shown)
    assert not is_more_expensive(prices.tariff(load=0.5, shown_at_us=shown_us), shown)


async def test_settings_refuse_a_price_schedule_inside_the_tariff_or_a_price_file_without_markup():
    with pytest.raises(ValueError, match="use hours or prices_file"):
        pricing(tariff=site(**NIGHT)[0].tariff(load=0))
    with pytest.raises(ValueError, match="prices_plus"):
        pricing(prices_file="p.csv")


def test_settings_warn_of_options_that_conflict_with_time_of_day_prices():
    in_steps = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=400_000, step=100),))
    for word, change in {"step": {"tariff": in_steps}, "first_hour": {"first_hour": 8}}.items():
        (warning,) = settings_warnings(charger(pricing=replace(pricing(**NIGHT), **change)))
        assert word in warning
    assert not settings_warnings(charger(pricing=pricing(**NIGHT)))


@pytest.mark.parametrize("price", [-0.05, "-0.05"])
def test_negative_price_from_a_price_function_is_clamped_to_zero(price):
    assert priced(energy=price) == priced(energy=0)
