"""One driver at one outlet of the sites' stage, for tests that say each step."""

import asyncio
from unittest.mock import patch

from tangleway.kiosk.members.charge_table import MemberCharges
from tangleway.runtime import SqlJournal
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.plan import Device, Plan, Stay, Trouble
from tests.ordinary.sites.record import Record
from tests.ordinary.sites.stage import Stage, until
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop, wait

BADGE = "04A1B2C1"


def play(steps, driver, payer="visitor", *, habits=(), stores_sales=False, plan=None, **settings):
    """Run `steps` with a `OneDriver`: a visitor, a linked card, a member, or an outlet's owner.

    `settings` replace those of the site, apart from `idle_fee`, a price for each hour.
    """
    plan = plan or Plan(driver, 16, 32, {1: Device(habits=habits)}, sample_s=60)

    async def scenario(site):
        stage = OneDriver(site, plan, Record(), lambda *_: None)
        stage.stores_sales = stores_sales
        stage.idle_fee = settings.pop("idle_fee", 0)
        stage.more_settings = settings
        await stage.begin(payer)
        await steps(stage)
        stage._raise_failures()

    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(scenario, driver))


class OneDriver(Stage):
    async def begin(self, payer):
        self._payer = payer
        if payer in {"member", "owner"}:
            await self._list_member(own_outlet="1" * (payer == "owner"))
        await self._open()
        await until(0)
        self.bay, self.person = self.bays[1], await self.new_person()
        if payer == "card":
            await self._link_card()

    async def _list_member(self, *, own_outlet):
        site, prepare = self.site, self.site._prepare_kiosk
        file = site.folder / "members.csv"
        file.write_text(f"name,badge,own outlet\nFlat 1,{BADGE},{own_outlet}\n")
        journal = await SqlJournal.open(site.folder / "members.db")
        site.stack.push_async_callback(journal.close)
        charges = MemberCharges(journal)
        target = "tangleway.kiosk.members.on_account.MemberCharges"
        site.stack.enter_context(patch(target, lambda _: charges))
        site._prepare_kiosk = lambda name: prepare(name, members=str(file))

    async def _link_card(self):
        person = self.person
        await person.scan(f"/card/{person.code}")
        await person.press("Use it")
        await person.scan(f"/at/{self.site.name}/1")
        await person.press("Link a card")
        await wait(3)
        self.bay.station.tap(1, BADGE)
        await wait(8)
        await person.phone.open()
        await person.press("that was mine")
        await wait(120)

    async def new_person(self):
        await self._new_visitor(stay := Stay(1, 0))
        return self._people[stay]

    def plug_in(self):
        self.bay.plug_in(Stay(1, 0))

    def draw(self, power_w):
        """Let the car ask for another power."""
        self.bay.cable.plug_in(power_w)
        self.bay.station.refresh() if self.plan.is_ocpp else self.bay.changed()

    async def pay(self, visitor=None):
        if visitor or self._payer == "visitor":
            await (visitor or self.person).scan(f"/at/{self.site.name}/1")
            await (visitor or self.person).pay(takes_s=5)
        elif self._payer != "owner":
            await wait(5)
            self.bay.station.tap(1, BADGE)

    async def trouble(self, kind, for_s, *, variant=False, code=""):
        await self._trouble(Trouble(kind, 1, story_s(), for_s, variant, code))

    async def charges(self, within_s=60):
        """Return whether power flows for ten seconds without a break, within some time."""
        flowing_s = 0
        for _ in range(within_s):
            await wait(1)
            flowing_s = flowing_s + 1 if self.power_w else 0
            if flowing_s >= 10:
                return True
        return False

    async def start_charge(self):
        self.plug_in()
        await self.pay()
        assert await self.charges(), await self.page()

    async def stop(self):
        await self.page()
        await self.person.press("Stop")

    async def alerts(self):
        return "; ".join(each.text for each in (await self._show()).alerts)

    async def page(self):
        return await self.person.phone.open()

    async def staff_view(self):
        return await self._show("1")

    @property
    def power_w(self):
        return self.bay.cable.power_w
