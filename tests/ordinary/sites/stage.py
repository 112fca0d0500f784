"""Plays a plan on the stage of `tests/visits`, lets all trouble end, and then asks for progress.

The record comes only from the emulated devices, the kiosk's pages and the staff's `show`.
"""

import asyncio
import re
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType, SimpleNamespace
from unittest.mock import patch

import msgspec
from aiohttp import ClientError, ClientSession, DummyCookieJar, TCPConnector
from msgspec.structs import replace as changed

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerDeviceHost
from charger_agent.drivers.ocpp.connection.listener import StationListener
from charger_agent.staff import SiteCommand, SiteReply, SiteView, site_socket
from charger_agent.staff.kiosk_watch import KioskWatch
from ledger_core import TOKEN
from tangleway.buying import CardBuyer
from tangleway.kiosk import desk_socket, run_kiosk
from tangleway.runtime import EarlyPorts, SqlJournal, end_tasks
from tangleway.runtime.links import ask_agent_async
from tangleway.settings import load
from tangleway.wallet import encode_address
from tests.harm_search.shortcuts import shortcuts
from tests.ordinary.nights.garage import STAFF_RARER, Garage
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.plan import PRICE, Stay
from tests.ordinary.sites.record import Record, Row, Visit
from tests.ordinary.sites.stations import StationBay
from tests.ordinary.sites.swaps import HAS_CHARGE, NOTICED_S
from tests.ordinary.sites.wallboxes import WALLBOXES
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.processes.servers import free_port
from tests.support.town.town import key_of
from tests.visits.person import Person
from tests.visits.phone import Phone
from tests.visits.stage import EURO, _play
from tests.visits.virtual_time import SkippingLoop, rarer, wait

EUROS = 50

STARTS_S = 180
"""How long a new visitor may wait for energy, while other cars make room."""

SHOW_INTERVAL_S = 60

ROUTINE = {
    "tangleway.kiosk.kiosk.KEY_CHECK_INTERVAL_S": 600,
    "tangleway.kiosk.sale_receipts.ISSUE_INTERVAL_S": 600,
    "tangleway.kiosk.old_copy.CHECK_INTERVAL_S": 600,
    "tangleway.runtime.ledger.clock_offset.MEASURE_INTERVAL_S": 600,
}
"""Work that is done more rarely than in the product, to save processor time."""


def play(plan, say=lambda *_: None):
    """Return a plan's record. `say` gets a line for each event."""
    record = Record()
    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(lambda site: Stage(site, plan, record, say).play(), plan.driver))
    return record


async def until(at_s):
    await wait(max(0, at_s - story_s()))


def _transaction(bay):
    return bay.station.connectors[bay.options["connector"]].transaction


class Stage:
    buyer = Garage.buyer
    _kiosk_watch = None
    stores_sales = False
    """Whether sales go into the site's own file, as in the product; memory is faster."""
    idle_fee = 0
    """[€/h]"""
    more_settings = MappingProxyType({})

    def __init__(self, site, plan, record, say):
        self.site, self.plan, self.record, self.say = site, plan, record, say
        self.bays, self._people, self._listeners = {}, {}, []
        self._file = site.folder / "staff.db"

    async def play(self):
        plan = self.plan
        await self._open()
        watch = self.site.beside(self._watch())
        await asyncio.gather(*map(self._stay, plan.stays), *map(self._trouble, plan.troubles))
        await until(plan.story_s + plan.heals_s)
        watch.cancel()
        self._raise_failures()

        await self._take_stock()
        await self._try_outlets()
        await self._settle()
        self._raise_failures()

    def _raise_failures(self):
        for task in self.site.tasks:
            if task.done() and not task.cancelled():
                task.result()

    # The story.

    async def _stay(self, stay):
        await until(stay.comes_s)
        arrival = self.site.beside(self._arrive(stay))
        if stay.stops_s:
            await until(stay.stops_s)
            await self._people[stay].press("Stop")
            self.record.visits[stay].has_paid = False
        if not stay.leaves_s:
            await arrival
            return
        await until(stay.leaves_s)
        arrival.cancel()
        self._leave(stay)

    async def _arrive(self, stay):
        """Pay and plug in, and watch the page for half a minute."""
        visit, phone = self.record.visits[stay], self._people[stay].phone

        def plug_in():
            if visit.plugged_s is None:
                visit.plugged_s = story_s()
                self.bays[stay.outlet].plug_in(stay)

        if stay.plugs_first or not stay.scans:
            plug_in()
        if not stay.scans:
            return
        try:
            await self._pay(stay)
            visit.has_paid = phone.button("Stop") is not None
            await wait(10)
            plug_in()
            await wait(30)
            await phone.open()
            # A site needs a while to notice an outage, and with it that a car may have left.
            while stay.pays and HAS_CHARGE.search(visit.refusal):
                if story_s() > visit.tried_s + NOTICED_S + 30:
                    break
                await self._pay(stay)
                visit.has_paid = phone.button("Stop") is not None
                await wait(30)
        except ClientError:
            plug_in()
        self.say(stay.outlet, "page:", phone.text[:170])

    async def _pay(self, stay):
        person = self._people[stay]
        await person.scan(f"/at/{self.site.name}/{stay.outlet}")
        visit = self.record.visits[stay]
        visit.tried_s = story_s() if visit.tried_s is None else visit.tried_s
        if stay.pays and person.phone.button("charge for up to"):
            await person.pay(takes_s=5)
        visit.refusal = "" if person.phone.button("Stop") else person.phone.text[:200]

    def _leave(self, stay):
        if (visit := self.record.visits[stay]).unplugged_s is None:
            self.say(stay.outlet, "the car leaves")
            bay = self.bays[stay.outlet]
            visit.had_transaction = self.plan.is_ocpp and _transaction(bay) is not None
            bay.unplug()
            visit.unplugged_s = story_s()

    async def _trouble(self, trouble):
        bays = [bay for number, bay in self.bays.items() if self.plan.affects(trouble, number)]
        await until(trouble.at_s)
        self.say("BEGINS", trouble)
        if trouble.kind == "site restart":
            await end_tasks(*[self._kiosk_task] * trouble.variant, self._seller_task)
            await self._close_ports()
        elif trouble.kind == "node down":
            self.site.town.ledger.offline = 10**9
        for bay in bays:
            bay.begin(trouble)

        await until(trouble.ends_s)
        self.say("ENDS", trouble)
        if trouble.kind == "site restart":
            self._start(with_kiosk=trouble.variant)
        elif trouble.kind == "node down":
            self.site.town.ledger.offline = 0
        for bay in bays:
            bay.end(trouble)

    # What staff and visitors see.

    async def _watch(self):
        for at_s in range(SHOW_INTERVAL_S, self.plan.story_s + self.plan.heals_s, SHOW_INTERVAL_S):
            await until(at_s)
            restarts = self.plan.troubles_at(1, "site restart")
            if not any(each.at_s - 1 <= at_s <= each.ends_s + 20 for each in restarts):
                await self._note_rows(at_s)

    async def _note_rows(self, at_s):
        if self._kiosk_watch:  # The product asks its kiosk every two seconds, the stage rarely.
            await self._kiosk_watch.refresh()
        view = await self._show()
        alerts = {name: each.text for each in view.alerts for name in each.about}
        self.record.shown[at_s] = rows = {
            int(it.name): Row(
                it.power_w,
                f"{it.state}, {it.why}",
                alerts.pop(it.name, ""),
                it.is_power_estimated,
                it.is_power_unknown,
            )
            for it in view.outlets
        }
        self.record.other_alerts = [f"{name}: {text}" for name, text in alerts.items()]
        self.record.earlier_alerts[at_s] = self.record.other_alerts
        self.say("shown:", *map(tuple, rows.values()), *self.record.other_alerts)

    async def _show(self, target=""):
        return msgspec.convert((await self._command(verb="show", target=target)).facts, SiteView)

    async def _command(self, **fields):
        question = msgspec.json.encode(SiteCommand(**fields))
        socket = site_socket(self._file, self.site.name)
        answer = await ask_agent_async(socket, question, within_s=30)
        return msgspec.json.decode(answer, type=SiteReply)

    async def _take_stock(self):
        await self._note_rows(self.plan.story_s + self.plan.heals_s)
        for number, bay in self.bays.items() if self.plan.is_ocpp else ():
            running = _transaction(bay)
            self.record.forms[number] = bay.forms.get(running and running.key, [])[-1:]
        for stay, visit in self.record.visits.items():
            if stay.leaves_s:
                visit.held = await self._spent(stay)
            elif visit.has_paid:
                await self._read_page(stay)

    async def _read_page(self, stay):
        visit, phone = self.record.visits[stay], self._people[stay].phone
        visit.page, visit.is_running = (await phone.open())[:300], bool(phone.button("Stop"))

    async def _spent(self, stay):
        page = await Phone(self.site).open(f"/card/{self._people[stay].code}")
        return EUROS - float(re.search(r"holds \D?([\d.]*\d)", page)[1])

    # After the judgement.

    async def _try_outlets(self):
        """Give a second chance to paid cars without power, and send a new car to free outlets."""
        visits = self.record.visits
        here = [each for each in self.plan.stays if not each.leaves_s]
        paid = [each for each in here if visits[each].has_paid]
        starved = [each for each in paid if self._is_starved(each)]
        has_no_limits = any(map(self.plan.needs_rating, self.bays))
        for stay in here:
            if stay not in (starved if starved or has_no_limits else paid):
                self._leave(stay)

        free = sorted(self.bays.keys() - {each.outlet for each in paid})
        while starved:
            if has_no_limits and len(starved) > 1:  # The site decides whose turn comes next.
                await wait(30)
                starved.sort(key=self._is_starved)
            await self._try_again(starved.pop(0))
        if free:
            await wait(30)
            await asyncio.gather(*map(self._try_outlet, free))

    def _is_starved(self, stay):
        is_full = stay.needs_wh and self._got_wh(stay) >= stay.needs_wh - 1
        return not (is_full or self.bays[stay.outlet].cable.power_w)

    def _got_wh(self, stay, since_s=None):
        (cable := self.bays[stay.outlet].cable).pass_time()
        return cable.trace.between_wh(since_s or self.record.visits[stay].plugged_s, story_s())

    async def _try_again(self, stay):
        visit, since_s = self.record.visits[stay], story_s()
        if await self._is_asked_to_replug(stay):
            self.bays[stay.outlet].unplug()
            await wait(10)
            self.bays[stay.outlet].plug_in(stay)
            visit.was_replugged = True
            await wait(10)  # A purchase that has had energy ends with its cable.
        if not visit.is_running or (visit.was_replugged and self._got_wh(stay)):
            await self._pay(stay)
        await self._wait_for_energy(stay, since_s)
        visit.later_wh = self._got_wh(stay, since_s)
        self._leave(stay)

    async def _is_asked_to_replug(self, stay):
        """Watch the page of an outlet with such an alert; it changes while the site tries again."""
        alert = self.record.shown[self.plan.story_s + self.plan.heals_s][stay.outlet].alert
        for _ in range(5 if "plug the car in again" in alert else 0):
            if "plug it in again" in await self._people[stay].phone.open():
                return True
            await wait(15)
        return False

    async def _try_outlet(self, outlet):
        stay = Stay(outlet, round(story_s()))
        await self._new_visitor(stay)
        await self._arrive(stay)
        await self._wait_for_energy(stay, None)
        await self._read_page(stay)
        self._leave(stay)

    async def _wait_for_energy(self, stay, since_s):
        for _ in range(STARTS_S // 5):
            if self._got_wh(stay, since_s) > 20:
                return
            await wait(5)

    async def _settle(self):
        record = self.record
        for stay in record.visits:
            self._leave(stay)
        await wait(90)
        for stay, visit in record.visits.items():
            visit.paid = await self._spent(stay)
            if visit.has_paid:
                visit.last_page = (await self._people[stay].phone.open())[:700]
            await self._refund_excess(stay)

        for number, bay in self.bays.items():
            bay.cable.pass_time()
            events = (await self._show(str(number))).events
            record.unsold_wh[number] = sum(it.energy_wh for it in events if it.kind == "unsold")
            for visit in (it for stay, it in record.visits.items() if stay.outlet == number):
                visit.staff_text = "; ".join(it.reason for it in events if it.kind == "sale")
            record.ends_s[number] = getattr(bay, "ends_s", [])
            if self.plan.is_ocpp:
                record.forms[number] += [first for first, *_ in bay.forms.values()]
                record.tried_forms.update(*bay.forms.values())
                record.lost_profiles |= set() if bay.has_owners_profile else {number}

    async def _refund_excess(self, stay):
        """Let a driver who has paid too much show the receipt to staff, who refund the excess."""
        visit, phone = self.record.visits[stay], self._people[stay].phone
        got_wh = self.record.traces[stay.outlet].between_wh(visit.plugged_s, visit.unplugged_s)
        if (excess := round(visit.paid - got_wh * PRICE / 1_000, 2)) < 0.02:
            return
        await phone.open()
        if link := phone.link("receipt"):
            ids = " ".join(re.findall(r"\b[0-9a-f]{12}\b", await phone.open(link)))
            reply = await self._command(verb="refund", target=ids, amount=f"{excess:.2f}")
            self.say(stay.outlet, "staff:", reply.text)
            await wait(30)
            visit.refunded = visit.paid - await self._spent(stay)

    # The site.

    def _remembering(self, run):
        async def run_watch(watch):
            self._kiosk_watch = watch
            try:
                await run(watch)
            finally:
                self._kiosk_watch = None

        return run_watch

    async def _open(self):
        site, plan, enter = self.site, self.plan, self.site.stack.enter_context
        enter(shortcuts())
        enter(rarer(WATCH_S=2, CABLE_CHECK_INTERVAL_S=5, POLL_MAX_S=5))
        for name, value in (STAFF_RARER | ROUTINE).items():
            enter(patch(name, value))
        enter(patch.object(KioskWatch, "run", self._remembering(KioskWatch.run)))
        enter(patch("charger_agent.staff.showing.EVENTS_SHOWN", 100_000))
        enter(patch("tangleway.runtime.Telemetry.publish", lambda *_, **__: None))
        enter(patch("charger_agent.drivers.ocpp.charger.StationListener", self._new_listener))
        enter(patch.object(CardBuyer, "open", lambda *_, **__: self.buyer(CardBuyer, "kiosk")))

        folder = plan.driver if plan.is_ocpp else "ocpp16"
        text = Path(f"examples/{folder}/charger.toml").read_text("utf-8")
        if self.idle_fee:
            text += (
                f'[[pricing.tariff.elements]]\nkind = "parking_time"\nprice = "{self.idle_fee}"\n'
            )
        (file := site.folder / "example.toml").write_text(text, "utf-8")
        example = load(file, ChargerSettings)
        await site._prepare_kiosk(example.name)
        kiosk = encode_address(key_of("kiosk").public_key, network=example.network)
        self._settings = changed(
            example,
            outlets=tuple(self._outlets(example.outlets[0])),
            drivers=example.drivers if plan.is_ocpp else {},
            site_power_w=plan.site_w,
            site_phases=plan.site_phases,
            journal=str(self._file),
            listen="tcp://127.0.0.1:40000",  # It is in memory.
            pricing=changed(example.pricing, kiosks=(kiosk,), time_zone="Etc/UTC"),
            **self.more_settings,
        )

        await site.town.grant("kiosk", 5000 * TOKEN)
        http = ClientSession(cookie_jar=DummyCookieJar(), connector=TCPConnector(force_close=True))
        site.http = await site.stack.enter_async_context(http)
        self._start(with_kiosk=True)
        await wait(10)
        for stay in plan.stays:
            await self._new_visitor(stay)

    def _outlets(self, example):
        """Build the devices, and yield each outlet's settings."""
        site, plan, url = self.site, self.plan, f"ws://127.0.0.1:{free_port()}/ocpp"
        shared = {"listen": url, "kiosk": str(desk_socket(site.kiosk)), "sample_s": plan.sample_s}
        for number, device in plan.devices.items():
            if plan.is_ocpp:
                first = self.bays[number - 1] if device.is_second else None
                bay = StationBay(site, plan, number, url=url, first=first)
                own = {"options": example.options | shared | bay.options}
            else:
                bay = WALLBOXES[plan.driver](site, plan, number)
                own = {"driver": bay.driver, "options": bay.options}
            self.bays[number], self.record.traces[number] = bay, bay.cable.trace
            own["options"] = own["options"] | ({"phases": plan.phases} if plan.names_phases else {})
            yield changed(example, name=str(number), power_w_max=plan.rated_w, **own)

    async def _new_visitor(self, stay):
        code = await new_card(self.site.kiosk, EUROS * TOKEN)
        self._people[stay], self.record.visits[stay] = Person(self.site, code, EUROS), Visit()

    def _start(self, *, with_kiosk):
        self._seller_task = self.site.beside(self._sell())
        if with_kiosk:
            self._kiosk_task = self.site.beside(self._run_kiosk())

    async def _run_kiosk(self):
        while self.site.town.ledger.offline:  # The real `CardBuyer.open` waits for the node.
            await wait(1)
        await run_kiosk(self.site.kiosk)

    def _new_listener(self, *arguments, **keys):
        self._listeners.append(StationListener(*arguments, **keys))
        return self._listeners[-1]

    async def _close_ports(self):
        """Close what an interrupted shutdown has left open, as the end of a process does."""
        for listener in self._listeners:
            for identity in listener.identities:
                await listener.leave(SimpleNamespace(identity=identity))

    async def _sell(self):
        host, journal = ChargerDeviceHost(self._settings), await SqlJournal.open(self._file)
        own = journal if self.stores_sales else None
        try:
            async with self.site.town.runtime(self._settings, "charger", journal=own) as runtime:
                shared = {name: getattr(runtime, name) for name in ("clock", "random", "log")}
                async with host.open(EarlyPorts(runtime.key_pair, journal=journal, **shared)):
                    await host.agent(replace(runtime, currency=EURO)).run()
        finally:
            await journal.close()
