"""Walks through the kiosk's pages as visitors do, and keeps each state of each in all languages.

States that need a rare failure are rendered from the values of a similar page, with the name of the
state replaced. That is enough for their look, because a template only renders its state.
"""

import asyncio
import math
import re
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from unittest.mock import patch

from ledger_core import TOKEN
from parking_agent import TollPricing
from tangleway.kiosk.cards.status import CardStatus, CardSummary
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.settings import LANGUAGES
from tangleway.kiosk.web.layout import PageLayout
from tangleway.kiosk.web.link_states import LinkState
from tangleway.kiosk.web.sale_states import SaleState
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.town.shops import gate
from tests.visits.person import Person
from tests.visits.phone import ADDRESS, Phone
from tests.visits.sale_stage import BANDS, START_FEE, open_at, refund_sale, until_state
from tests.visits.stage import _play
from tests.visits.virtual_time import MINUTE, SkippingLoop, rest, wait

OBSTACLES = {
    SaleState.REPLUG: Reason.REPLUG,
    SaleState.BEHIND: Reason.QUICKER,
    SaleState.ASKS_FOR_CAR: Reason.USED_CABLE,
    SaleState.OBSTRUCTED: Reason.OUT_OF_ORDER,
    SaleState.PAUSED: Reason.CAR_IDLE,
    SaleState.UNMETERED: Reason.METER_STOPPED,
    SaleState.CHARGER_SILENT: Reason.CHARGER_OFFLINE,
}

LIKE_CHARGING = (
    *("starting", "settling", "broken", "cable-out", "waits-for-power", "price-risen"),
    *("reconnecting", "site-silent", "stopping", "stop-unanswered", "end-unconfirmed"),
)

LIKE_PARKED = (
    *("entering", "entry-refused", "parked-site-silent", "leaving", "unconfirmed", "settling"),
    *("left-on-promise", "exit-unknown", "left-unconfirmed", "said-left", "ticket-refused"),
    *("left-for-free", "nothing-paid"),
)


@dataclass
class Gallery:
    pages: dict[str, dict[str, str]] = field(default_factory=dict)
    """The HTML of each page by its name, and by language."""
    templates: set[str] = field(default_factory=set)
    files: dict[str, str] = field(default_factory=dict)
    """The style sheet and the script, by their paths."""

    @property
    def states(self):
        return {re.search('data-state="([^"]+)"', each["en"])[1] for each in self.pages.values()}

    async def keep(self, phone, address="", form=None, *, name="", **facts):
        """Keep a phone's page, or the answer to a form that changes nothing.

        Args:
            name: What sets the page apart from others in the same state.
            **facts: Replace values of the template.
        """
        pages = {}
        with self._rendering(facts) as templates:
            for language in LANGUAGES:
                twin = Phone(phone.site)
                twin.address = phone.address
                twin.cookies = phone.cookies | {"lang": (language, math.inf)}
                await twin.open(address, form)
                pages[language] = twin.page
        self.templates.add(templates[-1])
        self.pages[" ".join(dict.fromkeys((templates[-1], twin.state, name))).strip()] = pages

    async def keep_sale(self, phone, state, **facts):
        with patch("tangleway.kiosk.web.sale_pages.sale_state", return_value=SaleState(state)):
            await self.keep(phone, **facts)

    @contextmanager
    def _rendering(self, changes):
        render = PageLayout.render
        templates = []

        def render_changed(layout, request, template, **facts):
            templates.append(template)
            return render(layout, request, template, **facts | changes)

        with patch.object(PageLayout, "render", render_changed):
            yield templates


def tour() -> Gallery:
    gallery = Gallery()
    for walk in (_charging, _parking, _toll):
        with asyncio.Runner(loop_factory=SkippingLoop) as runner:
            runner.run(_play(partial(walk, gallery), "ocpp16"))
    return gallery


async def _charging(gallery, site):
    await open_at(site, "19:00", kw=11, fees=START_FEE, bank=True, name="Stadtwerke Mühlheim")
    driver = await site.driver()
    phone = driver.phone
    for path in ("/style.css", "/page.js"):
        await phone.open(path)
        gallery.files[path] = phone.page
    await gallery.keep(phone, "/")
    await driver.scan()
    await gallery.keep(phone)
    await gallery.keep(phone, "?ready_by=07:00&kwh=30", name="estimate")
    await gallery.keep(phone, "?ready_by=20:00&kwh=100", name="too late")
    address, fields = phone.button("charge for up to")
    await gallery.keep(phone, address, fields | {"code": "7KQM-X4PB-9TRV"}, name="refused")

    await driver.press("charge for up to", code=driver.code, ready_by="07:00", remember="on")
    await until_state(phone, "plug-in")
    await gallery.keep(phone)
    await driver.plug()
    await until_state(phone, "waits-for-price")
    await gallery.keep(phone)
    await gallery.keep_sale(phone, "waits-for-sun")
    await driver.press("Charge now")
    await driver.expect_energy()
    await driver.charge(1.5)
    await gallery.keep(phone)
    await gallery.keep(phone, "?paused=1", name="not updated")
    await gallery.keep(Phone(site), driver.path)
    await (stranger := Phone(site)).open(phone.address)
    await gallery.keep(stranger, *stranger.button("Stop"), name="stop")
    for state in LIKE_CHARGING:
        await gallery.keep_sale(phone, state)
    for state, obstacle in OBSTACLES.items():
        asks = obstacle in {Reason.QUICKER, Reason.USED_CABLE}
        await gallery.keep_sale(phone, state, obstacle=obstacle, asks_for_car=asks)

    await driver.press("Stop")
    await until_state(phone, "paid")
    await gallery.keep_sale(phone, "nothing-paid")
    driver.unplug()
    await wait(MINUTE)
    await refund_sale(site, euros=0.30)
    await gallery.keep(phone)
    await phone.open()
    await gallery.keep(phone, phone.link("Receipt"), name="charge")
    await gallery.keep(phone, phone.link("Credit note"), name="credit note")
    await _links(gallery, driver)
    await _bank_card(gallery, await site.driver())


async def _links(gallery, driver):
    phone = driver.phone
    await gallery.keep(Phone(driver.site), "/card")
    await driver.scan(f"/card/{driver.code}")
    await driver.press("Use it")
    await driver.scan()
    await driver.press("Link a card")
    await gallery.keep(phone)
    driver.tap()
    await until_state(phone, "link-asking")
    await gallery.keep(phone)
    await driver.press("that was mine")
    for state in LinkState:
        if state not in {LinkState.WAITING, LinkState.ASKING}:
            await gallery.keep(phone, state=state)
    await gallery.keep(phone, driver.path, name="known card")
    await gallery.keep(phone, f"/card/{driver.code}")
    for state in CardStatus:
        if state is not CardStatus.USABLE:
            card = CardSummary(state, 0, [])
            await gallery.keep(phone, f"/card/{driver.code}", state=state, card=card)

    await driver.press("Keep it")
    await gallery.keep(phone)
    address, fields = phone.button("Save")
    await gallery.keep(phone, address, fields | {"limit": "1,000"}, name="refused")
    await driver.press("Save")
    await gallery.keep(phone)
    await driver.press("Remove it")
    await gallery.keep(phone)
    await driver.press("Yes, remove")
    await gallery.keep(phone)


async def _bank_card(gallery, driver):
    await driver.scan()
    await driver.press("Pay by card")
    address = ADDRESS + re.search("/bank/[^?]+", driver.phone.visited[-2])[0]
    await gallery.keep(driver.phone, address)
    await driver.press("Pay")
    await wait(10)
    await gallery.keep(Phone(driver.site), address)
    await gallery.keep(Phone(driver.site), "/bank")


async def _parking(gallery, site):
    await site.car_park(pricing={"tariff": BANDS})
    parker = await site.parker(euros=2)
    phone = parker.phone
    for path in (parker.path, "/exit/square", "/no-ticket/square"):
        await gallery.keep(phone, path)
    await parker.enter()
    await until_state(phone, "parked")
    await gallery.keep(phone)
    for state in LIKE_PARKED:
        refusals = {"entry_refusal": Reason.NO_CAR_AT_BARRIER, "trouble": Reason.SITE_OFFLINE}
        await gallery.keep_sale(phone, state, **refusals)

    await site.restart_kiosk()
    await until_state(phone, "exit-free")
    await gallery.keep(phone)
    await gallery.keep_sale(phone, "exit-paid")
    await rest(65 * MINUTE)
    await until_state(phone, "due")
    await gallery.keep(phone)
    await gallery.keep_sale(phone, "due-after-leaving")
    address, fields = phone.button("open the exit")
    low = await new_card(site.kiosk, TOKEN)
    await gallery.keep(phone, address, fields | {"code": low}, name="second card")

    parker.drive_up("exit")
    await wait(10)
    await gallery.keep(Phone(site), "/no-ticket/square", name="price")
    await phone.open()
    await parker.press("open the exit", code=await new_card(site.kiosk))
    await parker.get_through()
    await until_state(phone, "paid")
    await wait(MINUTE)
    await gallery.keep(phone)
    await phone.open()
    await gallery.keep(phone, phone.link("Receipt"), name="stay")


async def _toll(gallery, site):
    await site.toll_gate(gate(pricing=TollPricing(classes={"car": 3 * TOKEN, "heavy": 7 * TOKEN})))
    payer = Person(site, await new_card(site.kiosk))
    await gallery.keep(payer.phone, "/at/gate/tank")
    await payer.scan("/at/gate")
    await gallery.keep(payer.phone)
    await payer.pay("Pay the toll")
    await until_state(payer.phone, "toll-paid")
    await gallery.keep(payer.phone, has_toll_pass=True)
    for state in ("starting", "nothing-paid", "toll-refunded"):
        await gallery.keep_sale(payer.phone, state)
