"""Published tariffs on the entry's page, in long stays and on lost tickets."""

import datetime as dt
import re
from unittest.mock import patch

import pytest
from babel import Locale

from ledger_core import TOKEN, Currency
from parking_agent import TollPricing
from parking_agent.parking_seller import ParkingSeller
from tangleway.buying.orders import price_lines
from tangleway.kiosk.offers.quotes import is_stay_more_expensive
from tangleway.kiosk.settings import LANGUAGES
from tangleway.kiosk.web.languages import Wording
from tangleway.kiosk.web.stay_sign import sign_of
from tangleway.negotiation import Usage
from tangleway.negotiation.stay_totals import ROWS_MAX
from tangleway.negotiation.terms import BANDS_MAX
from tests.ordinary.tariffs.counter import Counter, cents, pricing_of
from tests.ordinary.tariffs.signs import (
    DAY,
    HOUR,
    MINUTE,
    WEEK,
    Bands,
    Periods,
    Sign,
    SignRate,
    typed_in,
)
from tests.ordinary.tariffs.stage import ENGLISH, at_car_park
from tests.visits.virtual_time import wait

MONDAY = dt.datetime(2027, 3, 1, 10, tzinfo=dt.UTC)

EACH_DAY = (SignRate(lasts_hours=24),)

MANUAL_BANDS = Bands(((20, 140), (60, 280), (120, 560)))
MANUAL = Sign("UTC", MANUAL_BANDS, (SignRate(8 * 60, 18 * 60, cap=500, valid_until=8 * 60),))

PLAZA_CENTS = (600, 1_000, 1_400, 1_600, 2_000, 2_500, 3_000, 3_500)
SEVEN_HILLS = Sign(
    "UTC", Bands(tuple(zip(range(180, 420, 30), PLAZA_CENTS, strict=True))), EACH_DAY
)

QUARTERS = (
    *((15 * count, 40 + 30 * count) for count in range(1, 8)),
    *((105 + 15 * count, 250 + 20 * count) for count in range(1, 25)),
)
AMIENS = Sign("UTC", Bands((*QUARTERS, (480, 750), (720, 850))), EACH_DAY)

COIN_PARK = Sign(
    "UTC", Periods(200, 40), (SignRate(0, 8 * 60, price=Periods(100, 60)),), day_cap=1_300
)

SCHWABACH = Sign(
    "UTC", Periods(100, 60), (SignRate(20 * 60, 7 * 60, price=Periods(30, 60)),), free_minutes=30
)


def counter_of(sign, arrival=MONDAY, *, more="", **settings):
    return Counter(pricing_of(f"{typed_in(sign)}\n{more}"), arrival, **settings)


def entry_tariff(sign, arrival=MONDAY):
    return counter_of(sign, arrival).offer(HOUR, is_open_ended=True).tariff


def rows_of(sign, words=ENGLISH):
    shown = sign_of(entry_tariff(sign), words, is_whole=not sign.rates)
    return [" ".join(f"{row.length}: {row.total}".split()) for row in shown.rows]


def test_tariff_page_shows_cumulative_prices_and_the_daily_cap():
    assert rows_of(MANUAL) == [
        "up to 20 min: free",
        "up to 1 h: 1.40 €",
        "up to 2 h: 2.80 €",
        "up to 22 h 20 min: 5.00 €",
        "up to 23 h: 6.40 €",
        "up to 24 h: 7.80 €",
    ]
    assert rows_of(Sign("UTC", MANUAL_BANDS))[-1] == "over 2 h: 5.60 €"
    assert {"up to 4 h: 10.00 €", "up to 24 h: 35.00 €"} < set(rows_of(SEVEN_HILLS))


def test_buy_command_shows_cumulative_parking_prices():
    lines = price_lines(entry_tariff(MANUAL))
    assert lines[:3] == ("0.00 up to 20 min", "1.40 up to 1 h", "2.80 up to 2 h")


def test_price_bands_spanning_several_days_are_all_shown():
    airport = Sign("UTC", Bands(((0, 2_000), (24 * 60, 3_500), (7 * 24 * 60, 9_000))))
    assert rows_of(airport) == [
        "up to 24 h: 20.00 €",
        "up to 168 h: 35.00 €",
        "over 168 h: 90.00 €",
    ]


@pytest.mark.parametrize("language", LANGUAGES)
def test_tariff_with_33_bands_is_shown_in_few_short_rows_in_each_language(language):
    rows = rows_of(AMIENS, Wording(Locale(language), Currency("EUR")))
    assert len(rows) <= ROWS_MAX
    assert max(map(len, rows)) < 30
    assert re.search("24 h: .*8[.,]50", rows[-1])


@pytest.mark.parametrize(
    ("sign", "days", "due"),
    [(AMIENS, 4.9, 4_250), (SEVEN_HILLS, 19.9, 70_000), (AMIENS, 364.9, 365 * 850)],
)
async def test_parking_for_many_days_is_billed_in_full(sign, days, due):
    counter = counter_of(sign)
    assert await counter.visit(counter.offer(HOUR, is_open_ended=True), round(days * DAY)) == due


def test_offer_covers_less_time_if_its_tariff_would_have_too_many_elements():
    terms = counter_of(AMIENS).offer(5 * DAY)
    assert len(terms.tariff.elements) <= BANDS_MAX
    assert DAY < terms.limits.time_s_max < 3 * DAY


async def test_car_that_extends_its_parking_early_pays_each_price_band_once():
    assert await counter_of(SEVEN_HILLS).book(5 * HOUR + MINUTE, part_s=100 * MINUTE) == 2_000


@pytest.mark.parametrize(
    ("sign", "arrival", "minutes", "due"),
    [
        (COIN_PARK, "18:00", 1_200, 1_300),
        (COIN_PARK, "18:00", 1_440 + 50, 1_300 + 400),
        (SCHWABACH, "06:35", 50, 100),
        (SCHWABACH, "06:35", 30, 0),
    ],
)
async def test_daily_cap_and_free_minutes_apply_across_time_of_day_rates(
    sign, arrival, minutes, due
):
    counter = counter_of(sign, dt.datetime.fromisoformat(f"2027-03-01 {arrival}Z"))
    assert await counter.visit(counter.offer(HOUR, is_open_ended=True), minutes * MINUTE) == due


@pytest.mark.parametrize("days", [2, 3])
async def test_occupancy_surcharge_never_lifts_a_day_above_its_cap(days):
    pricing = pricing_of(
        'tariff.elements = [{ kind = "time", price = "2", step = 3600, whole_stay = true }]\n'
        'day_maximum = "13"\noccupancy_percent = 100'
    )
    counter = Counter(pricing, MONDAY, bays=2)
    await counter.park(counter.offer(HOUR, is_open_ended=True), MINUTE)  # It takes one bay.
    terms = counter.offer(HOUR, is_open_ended=True)
    assert terms.tariff.cost(Usage(time_s=HOUR)) == 3 * TOKEN
    assert await counter.visit(terms, days * DAY) == days * 1_300


def test_same_capped_tariff_quoted_minutes_later_is_not_taken_for_a_price_increase():
    by_minute = Sign(
        "UTC", Periods(7, 1), (SignRate(11 * 60, 8 * 60, price=Periods(3, 1)),), day_cap=2_000
    )
    shown = entry_tariff(by_minute)
    for minutes in range(1, 10):
        later = entry_tariff(by_minute, MONDAY + dt.timedelta(minutes=minutes))
        assert not is_stay_more_expensive(later, shown, later_s=minutes * MINUTE)
    higher_cap = Sign("UTC", by_minute.price, by_minute.rates, day_cap=2_100)
    assert is_stay_more_expensive(entry_tariff(higher_cap), shown, later_s=MINUTE)


@pytest.mark.parametrize(("days", "due"), [(1, 850), (30, 30 * 850)])
def test_lost_ticket_is_priced_even_for_a_tariff_with_many_bands(days, due):
    counter = counter_of(AMIENS, owed_s_max=days * DAY)
    assert cents(counter.fee(stay=b"no ticket at all", has_no_ticket=True)) == due


def test_fixed_lost_ticket_price_does_not_make_further_parking_free():
    counter = counter_of(Sign("UTC", Periods(200, 60), lost_ticket=2_500))
    tariff = counter.offer(3 * HOUR, stay=b"no ticket at all", has_no_ticket=True).tariff
    costs = [tariff.cost(Usage(time_s=minutes * MINUTE)) for minutes in (0, 10, 170)]
    assert costs == [25 * TOKEN, 25 * TOKEN, 29 * TOKEN]


@pytest.mark.parametrize(("more", "euros"), [("", "0.00"), ('lost_ticket_price = "25"', "25.00")])
def test_a_driver_without_a_ticket_pays_and_leaves(more, euros):
    """The car park has only just opened, so no car can owe anything at its list price."""

    async def leave(site):
        driver = await site.parker()
        driver.drive_up("exit")
        await driver.scan()
        await driver.scan(driver.phone.link("I have no ticket"))
        page = driver.phone.text
        await driver.pay("open the exit")
        await driver.get_through()
        await driver.check_price(float(euros), tolerance=0.001)
        return page

    assert f"{euros} €" in at_car_park(f"{typed_in(AMIENS)}\n{more}", MONDAY, leave)


def test_hourly_billed_parking_is_not_polled_more_often_than_other_parking():
    readings = []

    async def counted(seller, terms, read=ParkingSeller.read):
        readings.append(terms)
        return await read(seller, terms)

    async def park(site):
        await (await site.parker()).enter()
        await wait(2 * MINUTE)
        with patch.object(ParkingSeller, "read", counted):
            await wait(2 * MINUTE)

    at_car_park(typed_in(Sign("UTC", Periods(200, 60))), MONDAY, park)
    assert 0 < len(readings) < 40


@pytest.mark.parametrize(
    ("days", "holiday", "alert"),
    [
        (WEEK[:5], "2027-03-08", 'add a rate with days = ["holiday"]'),
        (("holiday",), "2026-12-25", "add the coming holidays"),
        (("holiday",), "2027-03-08", None),
    ],
)
def test_holiday_list_that_affects_no_rate_raises_an_alert(days, holiday, alert):
    holidays = (dt.date.fromisoformat(holiday),)
    sign = Sign("UTC", Periods(0, 60), (SignRate(days=days, price=Periods(200, 60)),), holidays)
    found = counter_of(sign).seller.faults.get("holidays")
    assert (found and found.rpartition(": ")[2]) == alert


def test_toll_gates_holiday_list_that_affects_no_rate_raises_an_alert():
    pricing = pricing_of('classes = { car = "1" }\nholidays = [2027-03-08]', TollPricing)
    assert "has no effect" in pricing.alerts()["holidays"]
