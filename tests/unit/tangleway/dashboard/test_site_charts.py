"""A site's charts hide no extreme, and fit the time of which there is data."""

import pytest

from charger_agent.staff import MINUTE_US, SiteHistory, SiteMinute, SiteView
from charger_agent.staff.messages import SiteQuarter
from tangleway.dashboard.drawing.signs import ASCII
from tangleway.dashboard.drawing.site_charts import AXIS, power_chart, price_chart
from tangleway.dashboard.drawing.site_day import SiteDay
from tangleway.dashboard.drawing.site_figures import power_title, today_lines
from tests.support.dashboard.page_text import text
from tests.unit.tangleway.dashboard.evening_site import at_hour

NOW_US = at_hour(13) + 7 * MINUTE_US

LIMIT = {"limit_w": 22_000, "limit_source": "connection"}


def by_quarters(*, cars_w=lambda _: 0, building_w=lambda _: None, price=lambda _: 300_000):
    """Return the answers at 13:07 of a site that records no minutes. The arguments get the hour."""
    quarters = [
        SiteQuarter(
            start_us=at_hour(each / 4),
            cars_w=cars_w(hour),
            building_w=building_w(hour),
            kwh_price=price(hour),
            **LIMIT,
        )
        for each in range(-45, 104)
        for hour in [each % 96 / 4]
    ]
    now = quarters[97]
    live = {"power_w": now.cars_w, "building_w": now.building_w, "kwh_price": now.kwh_price}
    return SiteView(name="mill", as_of_us=NOW_US, **live, **LIMIT), SiteHistory(
        as_of_us=NOW_US,
        quarters=tuple(quarters[:98]),
        coming_prices=tuple(each.kwh_price for each in quarters[97:]),
        peak_today_w=max(each.cars_w + (each.building_w or 0) for each in quarters[45:98]),
    )


def by_minutes(powers_w):
    """Return the answers of a site whose cars have drawn these powers, one in each minute."""
    minutes = tuple(
        SiteMinute(NOW_US + index * MINUTE_US, cars_w=power_w, **LIMIT)
        for index, power_w in enumerate(powers_w, 1 - len(powers_w))
    )
    view = SiteView(name="mill", as_of_us=NOW_US, power_w=powers_w[-1], **LIMIT)
    return view, SiteHistory(as_of_us=NOW_US, minutes=minutes)


def power_rows(answers, *, columns=72, rows=13):
    day = SiteDay(*answers, columns=columns)
    return text(power_chart(day, (), ASCII, rows=rows)).splitlines()[:-1]


def first_row(rows, sign):
    return next(index for index, row in enumerate(rows) if sign in row[AXIS:])


@pytest.mark.parametrize("columns", [30, 72, 190])
@pytest.mark.parametrize(
    "answers",
    [
        by_quarters(cars_w=lambda hour: 30_000 * (hour == 8)),
        by_minutes([0] * 700 + [30_000] + [0] * 739),
    ],
    ids=["a quarter hour", "a minute"],
)
def test_brief_overload_is_drawn_above_the_power_limit_line_at_any_chart_width(answers, columns):
    rows = power_rows(answers, columns=columns)

    assert rows[0].split()[0] == "30"
    assert first_row(rows, "!") < first_row(rows, "----") == first_row(rows, "#") - 1


@pytest.mark.parametrize(("power_w", "is_marked"), [(22_100, False), (24_500, True)])
def test_a_small_overload_shows_even_in_a_flat_chart(power_w, is_marked):
    rows = power_rows(by_minutes([0, power_w, 0]), rows=4)

    assert ("!" in "".join(rows)) is is_marked


def test_the_price_scale_covers_a_peak_and_a_dip_of_a_quarter_hour():
    answers = by_quarters(price=lambda hour: {19: 900_000, 3: -50_000}.get(hour, 300_000))
    rows = text(price_chart(SiteDay(*answers, columns=72), ASCII, rows=4, unit="E")).splitlines()

    assert (rows[0].split()[0], rows[-1].split()[0]) == ("0.90", "-.05")
    assert rows[0][AXIS:].strip(), "a bar reaches the top"


def test_grid_export_is_shown_as_negative_power_in_title_and_chart():
    view, history = answers = by_quarters(
        cars_w=lambda hour: 11_000 * (10 <= hour < 15),
        building_w=lambda hour: -15_000 if 9 <= hour < 17 else 3_000,
    )
    rows = power_rows(answers)

    assert text([power_title(view)]) == "Power -4 of 22 kW, 11 kW free"
    assert "peak 3 kW" in text(today_lines(view, history, [], columns=40))
    assert rows[-1].split()[0] == "-15"
    assert rows[first_row(rows, "v") - 1].split()[0] == "0"


@pytest.mark.parametrize(
    ("known", "shown"), [(1, 15), (10, 15), (25, 30), (350, 360), (1_500, 1_440)]
)
def test_chart_time_span_grows_with_the_data_from_15_minutes_to_a_day(known, shown):
    day = SiteDay(*by_minutes([11_000] * known), columns=60)

    assert day.past * day.step_us == shown * MINUTE_US
