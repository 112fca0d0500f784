"""In Chromium, each state of each page is accessible, fits a small screen, and updates in place."""

import json
import re
from contextlib import asynccontextmanager, redirect_stdout
from io import StringIO
from pathlib import Path

import pytest
from aiohttp import web

from tangleway.kiosk.cards.status import CardStatus
from tangleway.kiosk.web.layout import HEADERS, TEMPLATES
from tangleway.kiosk.web.link_states import LinkListState, LinkState
from tangleway.kiosk.web.sale_states import SaleState
from tests.integration.kiosk.phone_browser import PHONE, needs_browser, tap, text_of, until_shown
from tests.support.patience import until
from tests.support.processes.browser import browser
from tests.support.processes.foreign_station import foreign_package
from tests.support.processes.servers import free_port
from tests.visits.page_tour import tour

pytestmark = needs_browser

NARROW_PX = 320
ZOOMED_PX = 195
"""The width of a usual phone at 200 % zoom."""

SHOW = """function show(html) {
  const page = new DOMParser().parseFromString(html, "text/html");
  for (const each of page.querySelectorAll("noscript")) each.remove();
  document.body.replaceWith(page.body);
  document.title = page.title;
  document.documentElement.lang = page.documentElement.lang;
}"""
"""Replaces the page without a request, which is many times faster than loading it."""

SERIOUS = """(async () => {
  for (const each of document.querySelectorAll("details")) each.open = true;
  const { violations } = await axe.run({ resultTypes: ["violations"], preload: false, ...%s });
  return violations
    .filter((each) => ["serious", "critical"].includes(each.impact))
    .map((each) => `${each.id}: ${each.nodes[0].html}`);
})()"""

UPDATE = "document.dispatchEvent(new Event('visibilitychange'))"
"""What a browser does when its visitor returns to the page, which then asks at once."""


@pytest.fixture(scope="module")
def gallery():
    with redirect_stdout(StringIO()):
        return tour()


class Shown:
    """Serves one page of the gallery at a time, with the kiosk's headers."""

    def __init__(self, gallery):
        self.gallery, self.html, self.requests = gallery, "", 0

    def choose(self, name):
        self.html = self.gallery.pages[name]["en"]

    async def answer(self, request):
        if file := self.gallery.files.get(request.path):
            kind = "text/css" if request.path.endswith("css") else "text/javascript"
            return web.Response(text=file, content_type=kind)
        if request.path in {"/favicon.ico", "/logo"}:
            return web.Response(status=204)
        self.requests += 1
        self.fields = dict(await request.post())
        if not self.html:
            return web.Response(status=502, text="The proxy reaches no kiosk.")
        return web.Response(text=self.html, content_type="text/html", headers=HEADERS)


@asynccontextmanager
async def showing(gallery, folder, name):
    """Yield a phone's browser that shows a page of the gallery, and its server."""
    shown = Shown(gallery)
    shown.choose(name)
    application = web.Application()
    application.router.add_route("*", "/{path:.*}", shown.answer)
    runner = web.AppRunner(application, shutdown_timeout=0)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", port := free_port()).start()
        async with browser(folder) as page:
            await page.open(f"http://127.0.0.1:{port}/", **PHONE)
            await until(lambda: is_loaded(page), "the page")
            yield page, shown
    finally:
        await runner.cleanup()


async def is_loaded(page):
    return await text_of(page) and await page.run("document.readyState == 'complete'")


def test_tour_visits_each_template_and_each_state(gallery):
    files = [each for each in TEMPLATES.glob("*.html") if "{% extends" in each.read_text()]
    assert {each.stem for each in files} - gallery.templates == {"sale_layout"}
    assert {*SaleState, *LinkState, *LinkListState, *CardStatus} - gallery.states == set()


def test_each_refusal_asks_for_the_focus(gallery):
    refusals = [name for name in gallery.pages if re.search("^refused| refused|second card", name)]
    assert len(refusals) > 2
    assert [name for name in refusals if " autofocus" not in gallery.pages[name]["en"]] == []


async def test_axe_finds_no_serious_violation_in_any_state(gallery, tmp_path):
    _, package = foreign_package("axe-core")
    found = {}
    async with showing(gallery, tmp_path, "message") as (page, _):
        await page.run((package / "axe.min.js").read_text() + ";" + SHOW)
        await page.run("""show("<html><main><button></button></main>")""")
        assert "button-name" in str(await page.run(SERIOUS % "{}"))

        for scheme, rules in (("light", {}), ("dark", {"runOnly": ["color-contrast"]})):
            feature = {"name": "prefers-color-scheme", "value": scheme}
            await page.ask("Emulation.setEmulatedMedia", features=[feature])
            for name, pages in gallery.pages.items():
                await page.run(f"show({json.dumps(pages['en'])})")
                if violations := await page.run(SERIOUS % json.dumps(rules)):
                    found[name, scheme] = violations
    assert found == {}


async def test_each_state_fits_a_narrow_and_a_zoomed_screen_in_each_language(gallery, tmp_path):
    found = {}
    async with showing(gallery, tmp_path, "message") as (page, _):
        await page.run(Path(__file__).with_name("layout_faults.js").read_text() + SHOW)
        for width in (NARROW_PX, ZOOMED_PX):
            size = {"width": width, "height": 640, "deviceScaleFactor": 1, "mobile": True}
            await page.ask("Emulation.setDeviceMetricsOverride", **size)
            for name, pages in gallery.pages.items():
                each = f"([code, html]) => (show(html), [code, layoutFaults({width})])"
                faults = await page.run(f"Object.entries({json.dumps(pages)}).map({each})")
                found |= {(name, width, code): wrong for code, wrong in faults if wrong}

        await page.run("""show("<html><main><p style='width:1em'>5.00 €</p></main>")""")
        await page.run("document.querySelector('p').style.width = '1em'")
        assert "breaks" in str(await page.run(f"layoutFaults({ZOOMED_PX})"))
    assert not found, "\n".join(f"{key}: {faults}" for key, faults in found.items())


async def test_running_page_keeps_the_focus_and_announces_only_a_new_state(gallery, tmp_path):
    async with showing(gallery, tmp_path, "sale waits-for-price") as (page, shown):
        await page.run("""
            window.stopButton = document.querySelector("[value=stop]");
            stopButton.focus();
            window.region = document.querySelector("#status[role=status]");
            window.changes = 0;
            new MutationObserver((all) => changes += all.length).observe(
                region, {subtree: true, childList: true, characterData: true});""")
        keeps_both = "document.activeElement === stopButton && region.isConnected"

        shown.choose("sale charging")
        await until_shown(page, "Energy")  # By its own timer.
        assert await page.run(keeps_both)
        assert (
            await page.run("[document.title.split(' ')[0], region.innerText]") == ["Charging"] * 2
        )

        await page.run("changes = 0")
        shown.html = shown.html.replace("kWh</dd>", "kWh more</dd>")
        await page.run(UPDATE)
        await until_shown(page, "kWh more")
        assert await page.run(f"{keeps_both} && !changes")

        shown.choose("sale charger-silent")
        await page.run(UPDATE)
        await until_shown(page, "No connection")
        assert await page.run(f"{keeps_both} && changes > 0")

        shown.choose("sale paid")
        await page.run(UPDATE)
        await until_shown(page, "Receipt")
        assert await page.run("document.activeElement === region")
        assert "€" in await page.run("region.innerText")
        assert page.trouble == []


async def test_page_without_a_live_region_focuses_the_heading_of_a_new_state(gallery, tmp_path):
    async with showing(gallery, tmp_path, "link link-waiting") as (page, shown):
        shown.choose("link link-asking")
        await until_shown(page, "Was that yours?")
        assert await page.run("document.activeElement.localName") == "h1"


async def test_second_half_of_a_double_tap_follows_no_link(gallery, tmp_path):
    """The page's clock is stopped, so the tap comes right after its load."""
    async with showing(gallery, tmp_path, "sale stopping") as (page, _):
        x, y = await page.run("""
            performance.now = () => 0;
            window.tapped = new Promise((done) => window.addEventListener(
                "click", (event) => done([event.target.localName, event.defaultPrevented])));
            const box = document.querySelector(".aside a").getBoundingClientRect();
            [box.x + box.width / 2, box.y + box.height / 2]""")
        for kind in ("mousePressed", "mouseReleased"):
            await page.ask(
                "Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1
            )
        assert await page.run("tapped") == ["a", True]


async def test_page_says_how_old_it_is_while_the_kiosk_does_not_answer(gallery, tmp_path):
    async with showing(gallery, tmp_path, "sale charging") as (page, shown):
        assert "last updated" not in await text_of(page)
        shown.html = ""
        await page.run(UPDATE)
        assert "Stop" in await until_shown(page, "This page was last updated at")

        shown.choose("sale site-silent")
        await page.run(UPDATE)
        assert "last updated" not in await until_shown(page, "No connection")


async def test_tap_without_an_answer_says_so_and_can_be_repeated(gallery, tmp_path):
    async with showing(gallery, tmp_path, "sale charging") as (page, shown):
        network = {"latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
        await page.ask("Network.enable")
        await page.ask("Network.emulateNetworkConditions", offline=True, **network)
        await tap(page, "[value=stop]")
        assert "Charging" in await until_shown(page, "Your tap got no answer")
        assert await page.run("document.activeElement.id") == "unsent"

        shown.html = shown.html.replace("kWh</dd>", "kWh more</dd>")
        await page.ask("Network.emulateNetworkConditions", offline=False, **network)
        assert "Your tap got no answer" in await until_shown(page, "kWh more")
        shown.choose("sale stopping")
        await tap(page, "[value=stop]")
        assert "no answer" not in await until_shown(page, "Stopping")


@pytest.mark.parametrize("has_script", [True, False])
async def test_refused_code_gets_the_focus_on_a_zoomed_screen(gallery, tmp_path, has_script):
    async with showing(gallery, tmp_path, "outlet") as (page, shown):
        size = {"width": ZOOMED_PX, "height": 320, "deviceScaleFactor": 1, "mobile": True}
        await page.ask("Emulation.setDeviceMetricsOverride", **size)
        shown.choose("outlet refused")
        if not has_script:
            shown.html = shown.html.replace('<script src="/page.js" defer></script>', "")
        send = "requestSubmit" if has_script else "submit"
        await page.run(f"""
            window.code = document.querySelector("[name=code]");
            code.value = "7KQM";
            code.form.{send}()""")
        await until_shown(page, "This code is not known here")
        await until(lambda: page.run("document.activeElement.id == 'notice'"), "the focus")
        top = await page.run("document.activeElement.getBoundingClientRect().top")
        assert 0 <= top < size["height"]
        assert await page.run("document.querySelector('[name=code]').ariaInvalid") == "true"


async def test_page_reloads_itself_without_the_script(gallery, tmp_path):
    async with showing(gallery, tmp_path, "sale stopping") as (page, shown):
        await page.ask("Emulation.setScriptExecutionDisabled", value=True)
        await page.ask("Page.reload")
        await until(lambda: shown.requests > 2, "a reload")
        shown.choose("sale paid")
        await until_shown(page, "Receipt")


async def test_estimate_follows_the_choice_and_keeps_the_typed_code(gallery, tmp_path):
    async with showing(gallery, tmp_path, "outlet") as (page, shown):
        assert "Show start and cost" not in await text_of(page)
        shown.choose("outlet estimate")
        await page.run("""
            document.querySelector("[name=code]").value = "7KQM";
            window.choice = document.querySelector("[name=ready_by]");
            choice.focus();
            choice.value = "07:00";
            choice.dispatchEvent(new Event("change", {bubbles: true}));""")
        assert "Charge now" in await until_shown(page, "Starts at about 22:00")
        assert await page.run("document.activeElement === choice")
        assert await page.run("document.querySelector('[name=code]').value") == "7KQM"

        await page.run("""
            window.code = document.querySelector("[name=code]");
            code.value = "7KQM-X4PB-9TRW";
            code.dispatchEvent(new Event("input", {bubbles: true}));""")
        await until(lambda: shown.fields.get("code") == "7KQM-X4PB-9TRW", "the card's estimate")
        assert "estimate" in shown.fields


async def test_another_vehicle_class_keeps_the_typed_code(gallery, tmp_path):
    async with showing(gallery, tmp_path, "toll") as (page, shown):
        await page.run("document.querySelector('[name=code]').value = '7KQM'")
        shown.html = shown.html.replace("Pay the toll of 3.00", "Pay the toll of 7.00")
        await tap(page, ".choices a:not([aria-current])")
        await until_shown(page, "Pay the toll of 7.00")
        assert await page.run("location.pathname") == "/at/gate/heavy"
        assert await page.run("document.querySelector('[name=code]').value") == "7KQM"
