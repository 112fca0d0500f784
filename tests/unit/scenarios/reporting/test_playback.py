"""The report plays in a browser: it loads nothing, and comes to what was paid."""

import re
from itertools import combinations

import msgspec
import pytest

from ledger_core import TOKEN
from scenarios import find_scenario, load_scenario
from scenarios.checks.loads import QuarterLoad
from scenarios.reporting import page_of
from scenarios.reporting.city import PlayedCity
from scenarios.reporting.forgery import forgery_section
from scenarios.reporting.timeline import StageTimeline
from scenarios.simulation import simulate
from tests.support.processes.accessibility import violations_of
from tests.support.processes.browser import PROGRAM, browser

pytestmark = pytest.mark.heavy

PAGE_BYTES_MAX = 1_000_000
"""What still goes through every mail server."""


@pytest.fixture(scope="module")
def picture():
    """Return what the simulated demo has left for its report."""
    return simulate(load_scenario(find_scenario("river_town")), 7, is_pictured=True).picture


def test_playback_page_is_one_small_self_contained_file(picture):
    """It fits into an e-mail."""
    page = page_of(picture)
    assert len(page.encode()) < PAGE_BYTES_MAX
    assert not re.search(r"(?:src|href)=|url\(|@import|https?://(?!www\.w3\.org)", page)
    assert page.count("<script") == 2


def test_page_shows_that_a_payment_passes_the_checks_that_its_forged_copy_fails(picture):
    section = forgery_section(picture)

    assert section in page_of(picture)
    assert re.findall(r'class="sign (\w+)"', section) == ["good", "bad"] * 3
    assert "the forged payment" in section


def test_page_without_validators_says_that_it_has_no_checkpoint(picture):
    section = forgery_section(msgspec.structs.replace(picture, checkpoint=None))

    assert re.findall(r'class="sign (\w+)"', section) == ["good", "bad"] * 2
    assert "no validators sign this ledger" in section


def test_name_containing_a_script_tag_is_escaped(picture):
    name = "</script><script>alert(1)</script>"
    row = msgspec.structs.replace(picture.sessions[0].row, buyer=name)
    first = msgspec.structs.replace(picture.sessions[0], row=row)
    page = page_of(msgspec.structs.replace(picture, sessions=(first,)))
    assert page.count("<script") == 2
    assert "alert(1)</script>" not in page


def test_scenario_without_a_map_gets_a_report_without_playback(picture):
    page = page_of(msgspec.structs.replace(picture, city=PlayedCity()))
    assert 'id="stage"' not in page
    assert "Who earned what" in page


def test_in_the_demo_every_car_pays_tolls_except_the_one_named_student(picture):
    payers = {each.row.buyer for each in picture.sessions if each.row.service == "toll"}
    assert {way.name for way in picture.ways} - payers == {"student"}
    assert picture.ok
    assert picture.warnings == ()


def test_charge_appears_as_a_hold_and_a_payment_that_reference_earlier_transactions(picture):
    data = StageTimeline(picture).data()
    sale = next(each for each in data["sales"] if each["seller"] == "port-charger")
    assert [" ".join(data["entries"][index][3:]).split()[:2] for index in sale["entries"]] == [
        ["van", "holds"],
        ["van", "pays"],
    ]
    assert data["entries"][sale["entries"][1]][4:] == ("pays 1.38", "to port-charger")
    assert sale["readings"][-1][1:] == (100, "3.00 kWh")
    assert picture.entries[1].payer == "treasury"
    assert all(0 <= max(each.parents) < at for at, each in enumerate(picture.entries[1:], 1))


def test_report_shows_warnings_then_load_results_then_the_playback(picture):
    page = page_of(msgspec.structs.replace(picture, warnings=("a <b> is too low",)))
    assert page.index("a &lt;b&gt; is too low") < page.index("Load:") < page.index('id="stage"')


def test_page_leads_with_the_town_and_then_its_sites(picture):
    loads = {
        "mill": [QuarterLoad(30, 2_000, 44_000), QuarterLoad(31, 3_000, 44_000)],
        "port": [QuarterLoad(30, 4_000, 44_000)],
    }
    page = page_of(msgspec.structs.replace(picture, loads=loads))
    words = ("24 <small>kW, 07:30", "Load of all charging sites", 'id="stage"', "limit of mill")
    assert sorted(words, key=page.index) == list(words)


def test_load_chart_shows_the_price_only_if_it_changes(picture):
    assert "Its price" not in page_of(picture)
    loads = [QuarterLoad(30, 0, 44_000, 500_000), QuarterLoad(31, 3_000, 44_000, 100_000)]
    assert "Its price" in page_of(msgspec.structs.replace(picture, loads={"mill": loads}))


def test_purchase_summary_shows_asking_price_agreed_price_and_start_fee(picture):
    charge = next(one for one in picture.sessions if one.row.service == "charge")
    bargained = msgspec.structs.replace(charge, price=370_000, fee=250_000, asked=410_000)
    page = page_of(msgspec.structs.replace(picture, sessions=(bargained,)))
    assert "asks 0.41. They agree on 0.37 a kWh + 0.25 to start" in page


@pytest.mark.skipif(PROGRAM is None, reason="chromium is not installed")
async def test_playback_plays_pauses_and_seeks_in_a_browser(picture, tmp_path):
    """Its counters rise while it plays, stop while it pauses, and end at the amount paid."""
    file = tmp_path / "page.html"
    file.write_text(page_of(without_answers(picture)), "utf-8")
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
        assert await page.run(text("play")) == "Again"
        await page.run(f"{FIND}.value = 1; {FIND}.dispatchEvent(new Event('input'))")
        assert await page.run(text("play")) == "Play"
        await page.ask("Input.dispatchKeyEvent", type="keyDown", key=" ", text=" ")
        assert await page.run(f"[{text('play')}, scrollY]") == ["Pause", 0]
        assert page.trouble == []


@pytest.mark.skipif(PROGRAM is None, reason="chromium is not installed")
async def test_playback_fits_the_window_without_overlapping_labels(picture, tmp_path):
    file = tmp_path / "page.html"
    file.write_text(page_of(without_answers(picture)), "utf-8")
    async with browser(tmp_path) as page:
        for width, height in ((360, 640), (1200, 1600), (1366, 768)):
            await page.open(file.as_uri(), width=width, height=height)
            assert await page.run("document.documentElement.scrollWidth") <= width
            assert await page.run(f"{FIND}.getBoundingClientRect().bottom") <= height
            button, card = await page.run(
                "['#next', '.purchase h2'].map("
                "(each) => document.querySelector(each).getBoundingClientRect().right)"
            )
            assert button <= card
            assert await page.run("byId('next').scrollWidth <= byId('next').clientWidth")
            for boxes in await page.run(LABELS_OVER_TIME):
                assert len(boxes) >= 9  # Five sellers, three entries and a car.
                assert not [pair for pair in combinations(boxes, 2) if overlap(*pair)]

        seen_m = "byId('ground').viewBox.baseVal.width"
        whole_m = await page.run(seen_m)
        assert await page.run(f"byId('zoom-in').click(); {seen_m}") == pytest.approx(whole_m / 2)
        assert page.trouble == []


@pytest.mark.skipif(PROGRAM is None, reason="chromium is not installed")
async def test_page_passes_axe(picture, tmp_path):
    file = tmp_path / "page.html"
    file.write_text(page_of(picture), "utf-8")
    async with browser(tmp_path) as page:
        await page.open(file.as_uri(), width=390, height=800)
        await page.run("byId('play').click()")
        assert await violations_of(page) == []


def overlap(one, other):
    axes = (("left", "right"), ("top", "bottom"))
    return all(one[low] < other[high] and other[low] < one[high] for low, high in axes)


def without_answers(picture):
    """Return the picture as a live run has it, whose page begins with the stage."""
    return msgspec.structs.replace(picture, steps=(), loads={})


LABELS_OVER_TIME = """
Array.from({ length: 60 }, (_, moment) => {
  byId("seek").value = moment / 59 * run.ends;
  byId("seek").dispatchEvent(new Event("input"));
  return [...document.querySelectorAll(".label, #tangle text:not(.quiet)")]
    .filter((label) => label.checkVisibility({ visibilityProperty: true }))
    .map((label) => label.getBoundingClientRect().toJSON());
})
"""

FIND = "document.getElementById('seek')"
SEEK = f"{FIND}.value"


def text(name):
    """Return the line that reads an element's text."""
    return f"document.getElementById('{name}').textContent"


def paid(picture):
    """Return what was paid in all. [tokens]"""
    return sum(each.row.paid for each in picture.sessions) / TOKEN
