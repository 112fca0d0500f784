"""A visitor charges with a phone: Chromium, the kiosk, a site and an npm station are real."""

import asyncio
import html
import json
import re
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path
from subprocess import PIPE

import pytest
from aiohttp import ClientSession, CookieJar, web

from tangleway.settings import dump
from tests.integration.kiosk.phone_browser import PHONE, needs_browser, tap, text_of, until_shown
from tests.integration.support.charging_street import ENERGY_PRICE
from tests.integration.support.mill import Mill
from tests.support.patience import until
from tests.support.processes import forked_process
from tests.support.processes.browser import browser
from tests.support.processes.kiosk_at_the_mill import kiosk_settings, new_card, running_kiosk
from tests.support.processes.running_command import COMMAND, run_command
from tests.support.processes.servers import free_port


@needs_browser
async def test_a_visitor_charges_in_two_taps(mill: Mill, tmp_path: Path) -> None:
    """The first one opens the page, and the second one pays. Then the phone stays in the pocket.

    The neighbour, who had plugged in before, gets nothing.
    """
    settings = kiosk_settings(mill, tmp_path)
    await mill.plug(1)
    async with running_kiosk(mill, settings), browser(tmp_path) as page:
        code = await new_card(settings)
        await page.open(f"{settings.address}/at/mill/2", **PHONE)
        shown = await text_of(page)
        assert shown.startswith("Mill, outlet 2\n0.40 a kWh")
        assert await page.run("document.documentElement.scrollWidth") == PHONE["width"]
        await page.run(f"document.querySelector('[name=code]').value = '{code.lower()}'")
        await tap(page, "button")
        await until_shown(page, "Plug in now")
        address = await page.run("location.href")
        await page.open("about:blank", **PHONE)
        await mill.plug(2)
        await mill.station.until("began", outlet=2)
        async with ClientSession() as other_phone:

            async def has_charged():
                return "<dt>Energy" in await (await other_phone.get(address)).text()

            await until(has_charged, "energy")
        await mill.unplug(2)
        await page.open(address, **PHONE)
        shown = await until_shown(page, "Charge again")
        assert "Receipt" in shown
        assert page.trouble == []
    assert mill.station.all("began", outlet=1) == []
    assert float(re.search(r"([\d.]+) tokens", shown)[1]) == pytest.approx(
        mill.charged_wh(2) * ENERGY_PRICE / 1e9, abs=0.05
    )


@asynccontextmanager
async def other_site(text):
    """Serve a page of somebody else for the length of a block; yield its address."""

    async def answer(_):
        return web.Response(text=text(), content_type="text/html")

    application, port = web.Application(), free_port()
    application.add_routes([web.get("/", answer)])
    runner = web.AppRunner(application)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        await runner.cleanup()


async def seal_of(page):
    """Return the sealed value of the form that a page shows."""
    return await page.run("document.querySelector('[name=seal]').value")


@needs_browser
async def test_cross_site_or_copied_forms_cannot_spend_a_prepaid_card(
    mill: Mill, tmp_path: Path
) -> None:
    settings, seal = kiosk_settings(mill, tmp_path), ""
    outlet = f"{settings.address}/at/mill/2"

    def trap():
        field = f'<input name="seal" value="{html.escape(seal)}">'
        return f'<form method="post" action="{outlet}">{field}<button>Win</button></form>'

    async with running_kiosk(mill, settings), browser(tmp_path) as page, other_site(trap) as other:
        code = await new_card(settings)
        await page.open(f"{settings.address}/card/{code}", **PHONE)
        await until_shown(page, "Your card holds 10.00 tokens")
        await tap(page, "button")
        await until_shown(page, "Now scan")
        await page.open(outlet, **PHONE)
        await until_shown(page, "Your card holds 10.00 tokens")
        seal = await seal_of(page)
        await page.open(other, **PHONE)
        await tap(page, "button")
        await until_shown(page, "Another page has asked for this: nothing was bought.")
        async with ClientSession() as phone:
            form, own = {"seal": seal, "code": code}, {"Origin": settings.origin}
            answers = [
                await phone.post(outlet, data=form, headers=own),
                await phone.post(outlet, data=form),
                await phone.get(outlet, headers={"Host": "evil.example"}),
                await phone.get(f"{settings.address}/at/other/2"),
            ]
        statuses = [each.status for each in answers]
        assert statuses == [
            HTTPStatus.CONFLICT,
            HTTPStatus.FORBIDDEN,
            HTTPStatus.MISDIRECTED_REQUEST,
            HTTPStatus.NOT_FOUND,
        ]
        await page.open(f"{settings.address}/card/{code}", **PHONE)
        await until_shown(page, "Your card holds 10.00 tokens")


@asynccontextmanager
async def kiosk_process(config):
    """Run the command for the length of a block; it is killed at the end."""
    with forked_process.start([COMMAND, "kiosk", "run", config], stdout=PIPE) as process:
        try:
            assert json.loads(await asyncio.to_thread(process.stdout.readline))["event"] == "ready"
            yield process
        finally:
            process.kill()


async def test_killed_and_restarted_kiosk_bills_only_the_delivered_energy(
    real_mill: Mill, tmp_path: Path
) -> None:
    """From the command line, as an operator sets it up; the phone is a plain HTTP client."""
    settings, config = kiosk_settings(real_mill, tmp_path), tmp_path / "kiosk.toml"
    config.write_text(dump(settings), "utf-8")
    own = {"Origin": settings.origin}

    async def shown(phone, address):
        async with phone.get(address) as response:
            return await response.text()

    async with ClientSession(cookie_jar=CookieJar(unsafe=True)) as phone:  # it has no name
        async with kiosk_process(config):
            made = await asyncio.to_thread(run_command, "kiosk", "card", config, "10", "--json")
            code = json.loads(made.stdout)["code"]
            said = await asyncio.to_thread(run_command, "kiosk", "code", config, "mill", "2")
            outlet = said.stdout.strip()
            freed = await asyncio.to_thread(run_command, "kiosk", "unlink", config, "mill", "2")
            assert "no card was read there" in freed.stderr
            [seal] = re.findall('name="seal" value="([^"]+)"', await shown(phone, outlet))
            async with phone.post(outlet, data={"seal": seal, "code": code}, headers=own) as begun:
                sale = str(begun.url)
                assert "/sale/" in sale, await begun.text()
            await real_mill.plug(2)

            async def charges():
                return "<dt>Energy" in await shown(phone, sale)

            await until(charges, "a charge")
        async with kiosk_process(config):
            # The charge goes on, so stop it.
            [seal, *_] = [*re.findall('name="seal" value="([^"]+)"', await shown(phone, sale)), ""]
            async with phone.post(sale, data={"seal": seal, "do": "stop"}, headers=own):
                pass

            async def has_ended():
                return "Charge again" in await shown(phone, sale)

            await until(has_ended, "the end of the sale")
            page = await shown(phone, sale)
    paid, left = (float(each) for each in re.findall(r"([\d.]+) tokens", page))
    assert 0 < paid == pytest.approx(10 - left)
    assert paid == pytest.approx(real_mill.charged_wh(2) * ENERGY_PRICE / 1e9, abs=0.05)


@needs_browser
async def test_rfid_card_pays_once_it_is_linked_to_a_prepaid_card(
    mill: Mill, tmp_path: Path
) -> None:
    """The site passes its id to the kiosk; the station may start once the id is linked."""
    settings = kiosk_settings(mill, tmp_path)
    async with running_kiosk(mill, settings), browser(tmp_path) as page:
        await page.open(f"{settings.address}/card/{await new_card(settings)}", **PHONE)
        await tap(page, "button")
        await until_shown(page, "Now scan")
        await mill.plug(2)
        mill.station.tell("tap", token="04656B82EB2CDD")
        await mill.station.until("tapped")
        await page.open(f"{settings.address}/at/mill/2", **PHONE)
        await until_shown(page, "Pay without a phone")
        await page.run("document.querySelector('details').open = true")
        await tap(page, "details button")
        await until_shown(page, "hold your card to the reader")
        assert mill.station.all("began") == []
        mill.station.tell("tap", token="04656B82EB2CDD")
        await until_shown(page, "Was that yours?")
        assert await page.run("document.documentElement.scrollWidth") == PHONE["width"]
        await tap(page, "[value=mine]")
        await until_shown(page, "It is linked")
        assert mill.station.all("began") == []
        mill.station.tell("tap", token="04656b82eb2cdd")
        await mill.station.until_true(lambda: len(mill.station.all("tapped")) == 3, "an answer")
        verdicts = [each["idTagInfo"]["status"] for each in mill.station.all("tapped")]
        assert verdicts == ["Invalid", "Invalid", "Accepted"]
        mill.station.tell("start", outlet=2, token="04656b82eb2cdd")
        await mill.station.until("status", status="Charging", outlet=2)
        assert mill.station.all("heard", action="RemoteStartTransaction") == []
        await page.open(f"{settings.address}/at/mill/2", **PHONE)
        await until_shown(page, "Stop")
        await tap(page, "[value=stop]")
        await until_shown(page, "Charge again")
    stored = b"".join(each.read_bytes() for each in Path(settings.data).glob("journal*"))
    assert b"04656B82EB2CDD" not in stored.upper()
