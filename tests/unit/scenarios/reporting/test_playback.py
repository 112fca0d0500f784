"""The report plays in a browser: it loads nothing, and comes to what was paid."""

import re

import msgspec
import pytest

from ledger_core import TOKEN
from scenarios import find_story, load_story
from scenarios.reporting import page_of
from scenarios.reporting.city import PlayedCity
from scenarios.simulation import simulate
from tests.support.processes.browser import PROGRAM, browser

pytestmark = pytest.mark.heavy

PAGE_BYTES_MAX = 1_000_000
"""What still goes through every mail server."""


@pytest.fixture(scope="module")
def picture():
    """Return what a simulated commute has left for its report."""
    return simulate(load_story(find_story("commute")), 7, is_pictured=True).picture


def test_it_stands_in_one_small_file(picture):
    """Nothing in the page is fetched from anywhere, and it goes into a mail."""
    page = page_of(picture)
    assert len(page.encode()) < PAGE_BYTES_MAX
    assert not re.search(r"(?:src|href)=|url\(|@import|https?://(?!www\.w3\.org)", page)
    assert page.count("<script") == 2


def test_names_stay_text(picture):
    """A name that would end the script is written so that it can not."""
    name = "</script><script>alert(1)</script>"
    row = msgspec.structs.replace(picture.sessions[0].row, buyer=name)
    first = msgspec.structs.replace(picture.sessions[0], row=row)
    page = page_of(msgspec.structs.replace(picture, sessions=(first,)))
    assert page.count("<script") == 2
    assert "alert(1)</script>" not in page


def test_a_story_without_a_map_has_no_stage(picture):
    """Whoever knows no place has nothing to play, and a report all the same."""
    page = page_of(msgspec.structs.replace(picture, city=PlayedCity()))
    assert 'id="stage"' not in page
    assert "Who earned what" in page


def test_the_key_explains_what_is_there(picture):
    """A commute has neither sensors nor feeders."""
    [key] = re.findall('<ul class="key">(.*?)</ul>', page_of(picture))
    assert re.findall(r"</i>(.*?)</li>", key) == ["charger", "car park", "toll gate", "vehicle"]


def test_a_card_says_what_the_sum_is_made_of(picture):
    """Price, start fee, and what was asked before the car haggled."""
    charge = next(one for one in picture.sessions if one.row.service == "charge")
    told = msgspec.structs.replace(charge, price=370_000, fee=250_000, asked=410_000)
    page = page_of(msgspec.structs.replace(picture, sessions=(told,)))
    assert "a charge at 0.37 a kWh and 0.25 at the start, asked 0.41" in page


@pytest.mark.skipif(PROGRAM is None, reason="chromium is not installed")
async def test_it_plays_pauses_and_seeks(picture, tmp_path):
    """Its counters go up while it plays, stand while it pauses, and end at what was paid."""
    file = tmp_path / "commute.html"
    file.write_text(page_of(picture), "utf-8")
    async with browser(tmp_path) as page:
        await page.open(file.as_uri())
        assert await page.run(text("play")) == "Pause"
        look = f"(function look() {{ {SEEK} > 0 ? go() : requestAnimationFrame(look) }})()"
        await page.run(f"new Promise((go) => {look})")
        await page.run("document.getElementById('play').click()")
        paused = await page.run(SEEK)
        await page.run("new Promise((done) => requestAnimationFrame(() => setTimeout(done, 100)))")
        assert await page.run(SEEK) == paused
        assert float(await page.run(text("paid"))) < paid(picture)
        await page.run(f"{FIND}.value = {FIND}.max; {FIND}.dispatchEvent(new Event('input'))")
        assert float(await page.run(text("paid"))) == pytest.approx(paid(picture), abs=0.01)
        assert await page.run(text("done")) == str(len(picture.sessions))
        assert page.trouble == []


@pytest.mark.skipif(PROGRAM is None, reason="chromium is not installed")
@pytest.mark.parametrize("width", [390, 1280])
async def test_it_fits_on_a_screen(picture, tmp_path, width):
    """Nobody has to scroll sideways, on a telephone or on a desk."""
    file = tmp_path / "commute.html"
    file.write_text(page_of(picture), "utf-8")
    async with browser(tmp_path) as page:
        await page.open(file.as_uri(), width=width, height=844)
        assert await page.run("document.documentElement.scrollWidth") <= width


FIND = "document.getElementById('seek')"
SEEK = f"{FIND}.value"


def text(name):
    """Return the line that reads an element's text."""
    return f"document.getElementById('{name}').textContent"


def paid(picture):
    """Return what was paid in all. [tokens]"""
    return sum(each.row.paid for each in picture.sessions) / TOKEN
