"""The sign, the phone, the bill and the receipt agree, for generated tariffs."""

import dataclasses

import pytest

from parking_agent.car_parks import stay_prices
from tests.ordinary.tariffs import stage
from tests.ordinary.tariffs.judge import due, page_faults
from tests.ordinary.tariffs.signs import DAY, HOUR, Bands, Case, Sign, SignRate, drawn_case
from tests.support.shares import slow_after

DAILY_BANDS = Sign("UTC", Bands(((0, 100), (60, 300))), rates=(SignRate(lasts_hours=24),))

ARRIVAL = drawn_case(0).arrival


@pytest.mark.seeds(*range(15), 500569, 500729, 500738, 500739, 500876, 501076)
async def test_prices_and_bills_match_the_generated_tariff_sign(seed):
    assert await stage.counter_faults(drawn_case(seed)) == []


@pytest.mark.seeds(*slow_after(1, [12, 1, 2, 5, 10]))
def test_visitor_sees_and_pays_the_prices_on_the_tariff_sign(seed):
    assert stage.visit_faults(drawn_case(seed, is_visit=True)) == []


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
