"""The replay's page and table say only what follows from the sessions."""

import re

import pytest

from tangleway.session_replay import PastSite, replay, summary_lines, with_tariff
from tangleway.session_replay.page import replay_page
from tangleway.session_replay.ways import AT_ONCE, PlayedPast
from tangleway.table_readers import EnergyPrices, PastSession, PastSessions
from tests.integration.kiosk.phone_browser import needs_browser
from tests.support.processes.accessibility import violations_of
from tests.support.processes.browser import browser
from tests.unit.tangleway.session_replay.evenings import BEGIN_S, DAY_S, street

HOUR_S = 3_600


def workplace(days: int, *, peak_price: float = 0.0) -> PlayedPast:
    """Twelve cars stay from 08:00 to 17:00, and need two hours at 11 kW. Noon is cheap."""
    sessions = tuple(
        PastSession(day_s + 8 * HOUR_S, day_s + 17 * HOUR_S, 22_000, f"{car}")
        for day_s in range(BEGIN_S, BEGIN_S + days * DAY_S, DAY_S)
        for car in range(12)
    )
    times_s = tuple(range(BEGIN_S - DAY_S, BEGIN_S + (days + 1) * DAY_S, HOUR_S))
    per_kwh = tuple(0.1 if at // HOUR_S % 24 in {12, 13} else 0.3 for at in times_s)
    prices = EnergyPrices(times_s=times_s, per_kwh=per_kwh, currency="EUR", is_zoned=False)
    past = PastSessions(sessions=sessions, columns={}, is_zoned=False)
    site = PastSite(with_tariff(past, 0.4, currency="EUR"), limit_w=150_000, power_w=11_000)
    return replay(site, prices, peak_price=peak_price)


@pytest.mark.parametrize("days", [1, 5])
def test_mean_load_of_equal_days_is_the_load_of_each(days: int) -> None:
    assert f"The highest mean loads: {AT_ONCE} 132 kW at 08:00" in replay_page(workplace(days))


def test_captions_name_the_peaks_of_a_workplace_and_no_night() -> None:
    week, day = re.findall("<figcaption>(.*?)</figcaption>", replay_page(workplace(1)))
    assert "hour has 132 kW, on 4 Oct at 08:00" in week
    assert "132 kW at 12:00" in day
    assert "night" not in day


def test_a_day_that_has_begun_counts_for_the_gain() -> None:
    assert "You gain 264 EUR in 5 days" in replay_page(workplace(5))
    assert "You gain 53 EUR in one day" in replay_page(workplace(1))


@pytest.mark.parametrize(
    ("days", "labels"),
    [(1, ["08:00", "4 Oct", "10:00", "12:00"]), (9, ["00:00", "5 Oct", "00:00", "6 Oct"])],
)
def test_chart_of_the_busiest_time_has_times_and_dates(days: int, labels: list[str]) -> None:
    chart = replay_page(workplace(days)).partition("</svg>")[0]
    assert re.findall('class="tick[^>]*>([^<]*)', chart)[:4] == labels


def test_table_with_a_peak_price_adds_up() -> None:
    head, *rows = summary_lines(workplace(5, peak_price=15.0))[:5]
    assert head.endswith("energy costs  peaks cost  drivers pay  remains")
    for row in rows:
        energy, peaks, paid, remains = (int(each.replace(",", "")) for each in row.split()[-4:])
        assert peaks > 0
        assert paid - energy - peaks == remains


@pytest.mark.heavy
@needs_browser
async def test_page_passes_axe_and_shows_all_of_its_first_table_on_a_phone(tmp_path):
    past, prices = street(1, cars=8, days=1)
    file = tmp_path / "replay.html"
    file.write_text(replay_page(replay(PastSite(past, limit_w=20_000), prices, peak_price=9)))
    async with browser(tmp_path) as page:
        await page.open(file.as_uri(), width=390, height=800)
        assert await violations_of(page) == []
        assert await page.run("document.querySelector('.strategies').scrollWidth") <= 390
