"""The verdict of a replay agrees with a calculation that uses none of its code."""

import random
import re

import pytest

from tangleway.session_replay import PastSite, replay, summary_lines
from tangleway.session_replay.page import replay_page
from tangleway.table_readers import EnergyPrices, PastSession, PastSessions

HOUR_S = 3_600
BEGIN_S = 20_000 * 24 * HOUR_S
CAR_KW = 10
HOURS = 24


def played(cars, prices, *, others_kw, limit_kw, peak_price):
    """Replay cars, given as arrival, departure and hours of charging, within one day."""
    sessions = tuple(
        PastSession(BEGIN_S + came * HOUR_S, BEGIN_S + left * HOUR_S, hours * CAR_KW * 1e3, f"{n}")
        for n, (came, left, hours) in enumerate(sorted(cars))
    )
    site = PastSite(
        PastSessions(sessions=sessions, columns={}, is_zoned=False),
        limit_w=limit_kw * 1_000,
        power_w=CAR_KW * 1_000,
        others_w=[kw * 1_000 for kw in others_kw],
    )
    times_s = tuple(range(BEGIN_S, BEGIN_S + HOURS * HOUR_S, HOUR_S))
    tariff = EnergyPrices(times_s=times_s, per_kwh=tuple(prices), currency="EUR", is_zoned=False)
    return replay(site, tariff, peak_price=peak_price)


def cost_and_peak(cars, prices, others_kw, peak_price, *, waits):
    """Return both for a connection without a limit, hour by hour."""
    loads_kw = list(others_kw)
    cost = 0
    for came, left, hours in cars:
        for hour in sorted(range(came, left), key=prices.__getitem__ if waits else None)[:hours]:
            loads_kw[hour] += CAR_KW
            cost += CAR_KW * prices[hour]
    peak_kw = max(loads_kw[min(car[0] for car in cars) : max(car[1] for car in cars) + 1])
    return round(cost) + round(peak_kw * peak_price), peak_kw


@pytest.mark.parametrize("has_others", [False, True])
@pytest.mark.parametrize("peak_price", [0, 3])
@pytest.mark.parametrize("seed", range(10))
def test_verdict_table_and_caption_agree_with_an_hourly_calculation(seed, peak_price, has_others):
    chance = random.Random(seed)
    arrivals = [chance.randrange(14) for _ in range(chance.randint(1, 9))]
    cars = [(came, came + chance.randint(4, 9), chance.randint(1, 3)) for came in arrivals]
    prices = [chance.uniform(0.1, 2) for _ in range(HOURS)]
    others_kw = [chance.randrange(60) * has_others for _ in range(HOURS)]
    (at_once, peak_kw), (waiting, _) = (
        cost_and_peak(cars, prices, others_kw, peak_price, waits=it) for it in (False, True)
    )

    page = replay_page(
        played(cars, prices, others_kw=others_kw, limit_kw=500, peak_price=peak_price)
    )

    gain = re.search(r"You gain (\d+|nothing)", page)[1].replace("nothing", "0")
    assert int(gain) == pytest.approx(max(0, at_once - waiting), abs=1)
    assert re.search(r'data-head="Highest quarter hour">(\d+) kW', page)[1] == str(peak_kw)
    assert f"the highest quarter hour has {peak_kw} kW" in page


def test_booking_into_the_buildings_hours_is_no_gain_if_it_raises_the_peak():
    """Two cars would save 18 € at 05:00, where the building's 40 kW make the peak 60 kW."""
    prices = [1] * 5 + [0.1] + [1] * 18
    others_kw = [0] * 5 + [40] + [0] * 18
    day = played([(0, 12, 1)] * 2, prices, others_kw=others_kw, limit_kw=60, peak_price=10)

    assert "You gain nothing" in replay_page(day)
    assert [line.split()[-1] for line in summary_lines(day)[1:5]] == ["400", "400", "600", "600"]


def test_short_overload_is_shown_in_minutes_and_the_buildings_own_counts_for_every_strategy():
    others_kw = [0] * 96
    others_kw[40] = 30
    day = played([(8, 12, 1)], [1] * HOURS, others_kw=others_kw, limit_kw=20, peak_price=0)

    assert ["15 min" in line for line in summary_lines(day)[1:5]] == [True] * 4
    assert "1 session from" in replay_page(day)
