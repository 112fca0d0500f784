"""The page of a comparison leads with the answer, keeps users' text as text, and is accessible."""

import re
import warnings

import pytest

import tangleway as tw
from tests.integration.kiosk.phone_browser import needs_browser
from tests.support.compared_towns import river_town
from tests.support.processes.accessibility import violations_of
from tests.support.processes.browser import browser

MARKUP = '<script>alert("&")</script>'


@pytest.fixture(scope="module")
def pages(tmp_path_factory):
    """Return the files of a comparison's page and of a sweep's."""
    folder = tmp_path_factory.mktemp("pages")
    cases = {"today": river_town("0.10", has_detour=True), MARKUP: river_town("9", has_detour=True)}

    def day(limit_kw, cars):
        sessions = [{"arrival": 8, "departure": 10, "kwh": 20}] * cars
        return tw.replay(sessions, limit_kw=limit_kw)

    with warnings.catch_warnings(action="ignore"):
        result = tw.compare(cases, seeds=2, processes=1)
        rows = tw.sweep(
            day, {"limit_kw": [11, 22, 44], "cars": [2, 4]}, rows="sessions", processes=1
        )
    result.save_page(folder / "cases.html", title=MARKUP, notes=f"First.\n\n{MARKUP}")
    rows.save_page(folder / "sweep.html")
    return folder / "cases.html", folder / "sweep.html"


def text_of(html):
    return " ".join(re.sub(r"<style>.*</style>|<[^>]*>", " ", html, flags=re.DOTALL).split())


def test_page_leads_with_the_answer_and_shows_roads_and_settings(pages):
    page = pages[0].read_text("utf-8")
    answer, _, rest = text_of(page).partition("Differences")

    assert "Crossings down by 2 (-100 %)" in answer
    assert "Distance up by 4.97 km (+41 %)" in answer
    assert "gains in cars: Ford &lt;Lane&gt; (+2). The largest losses: Bridge Road (-2)." in rest
    assert "toll_gate bridge: price 0.10 9" in rest
    assert "<script" not in page
    assert "<p>First.</p><p>&lt;script&gt;" in page


def test_sweeps_page_leads_with_its_figures_by_parameter(pages):
    page = pages[1].read_text("utf-8")

    assert re.findall("<h2>(.*?)</h2>", page)[:2] == ["By limit_kw", "Differences"]
    assert "<title>limit_kw=22, cars=4: 44</title>" in page


@needs_browser
async def test_pages_pass_axe_and_fit_a_phone_in_light_and_dark(pages, tmp_path):
    async with browser(tmp_path) as page:
        for file in pages:
            await page.open(file.as_uri(), width=390, height=800)
            assert await violations_of(page) == []
            assert await page.run("document.documentElement.scrollWidth") <= 390
