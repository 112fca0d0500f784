"""Rates laid along a stay cost what the clock says, minute by minute."""

import datetime as dt
import zoneinfo

from hypothesis import given, strategies as st

from tangleway.negotiation import Element, ElementKind, Rate, Tariff, Usage, rate_at
from tangleway.negotiation.rates import laid_along
from tangleway.negotiation.terms import BANDS_MAX

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
USUAL = Tariff(elements=(Element(kind=ElementKind.TIME, price=60, whole_stay=True),))

arrivals = st.builds(
    lambda day, minute: dt.datetime.combine(day, dt.time(minute // 60, minute % 60), BERLIN),
    st.sampled_from([dt.date(2026, 3, 28), dt.date(2026, 6, 1), dt.date(2026, 10, 24)]),
    st.integers(0, 24 * 60 - 1),
)
"""Before a night on which the clocks are put forward, an ordinary one, and a longer one."""


@st.composite
def days(draw: st.DrawFn, *, has_steps: bool = False) -> list[Rate]:
    """Draw the rates of a day; none begins in an hour that comes twice."""
    hours = sorted(draw(st.sets(st.integers(3, 23), min_size=2, max_size=4)))
    rates = []
    for begins, ends in zip(hours, [*hours[1:], hours[0]], strict=True):
        if draw(st.booleans()):
            step = draw(st.sampled_from([60, 1_200, 1_800, 3_600])) if has_steps else 1
            price = 60 * draw(st.integers(0, 20))
            line = Element(kind=ElementKind.TIME, price=price, step=step, whole_stay=True)
            cap = draw(st.none() | st.integers(1, 5_000)) if has_steps else None
            times = {"from_time": f"{begins:02}:00", "until_time": f"{ends:02}:00"}
            rates.append(Rate(elements=(line,), maximum=cap, **times))
    return rates


@given(rates=days(), begins=arrivals, minutes=st.integers(0, 3_000))
def test_each_minute_is_billed_at_the_rate_for_its_local_time(
    rates: list[Rate], begins: dt.datetime, minutes: int
) -> None:
    """Also over midnight, and on nights that are longer or shorter than others."""
    expected = 0
    for minute in range(minutes):
        moment = (begins.astimezone(dt.UTC) + dt.timedelta(minutes=minute)).astimezone(BERLIN)
        rate = rate_at(rates, moment)
        expected += (USUAL if rate is None else rate).elements[0].price // 60
    tariff = laid_along(USUAL, rates, begins=begins, stay_s=minutes * 60)
    assert tariff.cost(Usage(time_s=minutes * 60)) == expected


@given(rates=days(has_steps=True), begins=arrivals, hours=st.integers(1, 100))
def test_longer_parking_never_costs_less(
    rates: list[Rate], begins: dt.datetime, hours: int
) -> None:
    """This holds for any caps and steps, and a longer horizon changes no earlier price."""
    tariff = laid_along(USUAL, rates, begins=begins, stay_s=hours * 3_600)
    further = laid_along(USUAL, rates, begins=begins, stay_s=hours * 3_600 + 100_000)
    lengths = range(0, hours * 3_600 + 1, 700)
    costs = [tariff.cost(Usage(time_s=time_s)) for time_s in lengths]
    assert costs == sorted(costs)
    assert costs == [further.cost(Usage(time_s=time_s)) for time_s in lengths]
    assert len(further.elements) <= BANDS_MAX
