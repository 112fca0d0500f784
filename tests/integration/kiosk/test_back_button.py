"""A browser's Back button after a form that the kiosk has refused."""

from pathlib import Path

from tests.integration.kiosk.phone_browser import PHONE, needs_browser, tap, until_shown
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.patience import until
from tests.support.processes.browser import browser
from tests.support.town.shops import gate, open_shop
from tests.support.town.town import GRANT, Town


@needs_browser
async def test_back_after_a_corrected_code_shows_the_form_and_no_browser_error(
    tmp_path: Path,
) -> None:
    town = Town(speed=1.0)
    async with (
        town.playing(10**7, step_s=0.01),
        open_shop(town, gate()),
        town_kiosk(town, "gate") as at,
        at.phones(tmp_path) as settings,
        browser(tmp_path) as page,
    ):
        await page.open(f"{settings.address}/at/gate", **PHONE)
        code = await at.cards.issue(GRANT)
        for typed, answer in (("7KQM", "not known here"), (code, "The toll is paid")):
            await page.run(f"document.querySelector('[name=code]').value = '{typed}'")
            await tap(page, "button")
            await until_shown(page, answer)
            await until(lambda: page.run("document.readyState == 'complete'"), "the script")

        await page.run("history.back()")
        await until_shown(page, "Pay the toll of")
