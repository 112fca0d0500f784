"""The sign, the phone, the bill and the receipt agree, for generated tariffs."""

import dataclasses
import datetime as dt

import pytest

from ledger_core import TOKEN
from parking_agent.car_parks import stay_prices
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.policy import entry_tariff, open_ended_tariff, priced_s
from tests.ordinary.tariffs import stage
from tests.ordinary.tariffs.counter import pricing_of
from tests.ordinary.tariffs.judge import due, page_faults
from tests.ordinary.tariffs.signs import DAY, HOUR, Bands, Case, Periods, Sign, SignRate, drawn_case
from tests.support.shares import slow_after

DAILY_BANDS = Sign("UTC", Bands(((0, 100), (60, 300))), rates=(SignRate(lasts_hours=24),))

ARRIVAL = drawn_case(0).arrival


@pytest.mark.seeds(*range(15), 500569, 500729, 500738, 500739, 500876, 501076)
async def test_prices_and_bills_match_the_generated_tariff_sign(seed):
    assert await stage.counter_faults(drawn_case(seed)) == []


@pytest.mark.seeds(*slow_after(1, [12, 1, 2, 5, 10]))
def test_visitor_sees_and_pays_the_prices_on_the_tariff_sign(seed):
    assert stage.visit_faults(drawn_case(seed, is_visit=True)) == []


@pytest.mark.parametrize(
    ("days", "cents"), [(1, 700), (3, 2_100), (7, 4_200), (8, 4_900), (14, 8_400)]
)
async def test_daily_and_weekly_caps_work_together(days, cents):
    week = SignRate(lasts_hours=7 * 24, cap=4_200)
    sign = Sign("UTC", Periods(200, 60), rates=(week,), day_cap=700)
    arrival = dt.datetime(2027, 3, 1, 10, tzinfo=dt.UTC)

    assert due(sign, arrival, days * DAY) == cents
    assert await stage.counter_faults(Case(sign, arrival, days * DAY)) == []


@pytest.mark.parametrize(
    ("caps", "hours", "most"),
    [
        ('rates = [{ lasts_s = "24 h", maximum = "8" }]', 48, 16),
        ('rates = [{ maximum = "8" }]', 38, 16),
        ('rates = [{ lasts_s = "7 d", maximum = "42" }]', 168, 42),
        ('rates = [{ lasts_s = "7 d", maximum = "60" }]\nday_maximum = "20"', 168, 60),
    ],
)
def test_occupancy_surcharge_never_exceeds_the_maximum_of_a_rate(caps, hours, most):
    hourly = '{ kind = "time", price = "0.50", step = 3600, whole_stay = true }'
    pricing = pricing_of(f"tariff.elements = [{hourly}]\noccupancy_percent = 100\n{caps}")
    arrival = dt.datetime(2027, 3, 1, 10, tzinfo=dt.UTC)
    full = entry_tariff(pricing, arrival, occupancy=1, stay_s=HOUR, is_open_ended=True)
    parked = ParkedCar(
        stay=b"",
        car=b"",
        bay="",
        tariff=open_ended_tariff(full, longest_s=0),
        is_open_ended=True,
        priced_s=priced_s(pricing, booked_s=HOUR),
        since_us=0,
        paid_until_us=0,
        booked_until_us=HOUR * 10**6,
    )

    debt = stay_prices.stay_debt(pricing, parked, at_us=hours * HOUR * 10**6, entered=arrival)

    assert debt.amount == most * TOKEN


def test_checker_detects_a_price_increment_that_is_shown_as_a_total():
    assert due(DAILY_BANDS, ARRIVAL, DAY + HOUR) == 400
    assert page_faults(DAILY_BANDS, ARRIVAL, "up to 1 h 1.00 € up to 24 h 3.00 €") == []
    assert page_faults(DAILY_BANDS, ARRIVAL, "up to 1 h 1.00 € up to 24 h 2.00 €")
    assert page_faults(DAILY_BANDS, ARRIVAL, "1.00 € to start 2.00 €, after 1 h")


async def test_checker_detects_long_parking_that_wrongly_becomes_free(monkeypatch):
    def only_a_week(pricing, *, begins, stay_s, usual=stay_prices.long_stay_tariff):
        return usual(pricing, begins=begins, stay_s=min(stay_s, 7 * DAY))

    case = Case(DAILY_BANDS, ARRIVAL, 6 * DAY)
    monkeypatch.setattr(stay_prices, "long_stay_tariff", only_a_week)
    assert await stage.counter_faults(case) == []
    assert await stage.counter_faults(dataclasses.replace(case, stay_s=20 * DAY))
