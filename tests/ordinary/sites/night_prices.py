"""A site whose energy is cheaper at night, with several cars that wait for it.

A seed's site plays this as a second act, with the same devices and other visitors. The judge
compares each bill with the plan that the driver's page has shown.
"""

import asyncio
import random
import re
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from aiohttp import ClientError
from msgspec.structs import replace as changed

from ledger_core import TOKEN
from tangleway.negotiation.terms import HourPrice
from tests.ordinary.nights.garage import MIDNIGHT_S
from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.judge import ROUNDING, STARTED_WH, Failure
from tests.ordinary.sites.plan import PRICE, Plan, Stay, Trouble, generated_plan
from tests.ordinary.sites.record import Record, Visit
from tests.ordinary.sites.stage import EUROS, Stage, until
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.visits.person import Person
from tests.visits.stage import _play
from tests.visits.virtual_time import SkippingLoop, wait

SHARE = 0.25
"""The share of the generated sites that have night prices."""

CHEAP_PERCENT, CHEAP_H = 50, 8

LOOK_S = 60
"""The interval at which drivers look at their pages."""

TRIAL_S = 180
"""The longest charge with which a site may measure a car's power, as its page announces."""

STARTS_S = 300
"""How long after its planned start a car must have got energy."""

MARGIN_H, SLOWER = 1, 1.1
"""By the manual, how early a site with little power wants a car ready, and its reserve of time."""

START = re.compile(r"Starts at about (\d+):(\d\d)(?:\s([AP])M)?")
EARLY = "earlier than planned"


@dataclass(repr=False, eq=False)
class TimedStay(Stay):
    ready_h: int = 0
    """The hour that its driver chooses, counted from the first day's midnight; 0 for none."""
    kwh: int = 0
    euros: int = EUROS
    plugs_in: bool = True


@dataclass(repr=False)
class NightPlan(Plan):
    begins_h: float = 21.8
    """The time of day at which the story begins."""
    cheap_from_h: int = 22
    """Counted from the first day's midnight."""

    def at_s(self, hour):
        return (hour - self.begins_h) * 3_600

    def price(self, at_s):
        is_cheap = 0 <= at_s - self.at_s(self.cheap_from_h) + 0.001 < CHEAP_H * 3_600
        return PRICE * CHEAP_PERCENT / 100 if is_cheap else PRICE


class Look(NamedTuple):
    """What a driver has seen on the form, or on the page of the sale."""

    at_s: float
    state: str
    text: str
    start_s: float | None
    """The planned start, if the page names one."""


@dataclass
class NightRecord(Record):
    looks: dict = field(default_factory=dict)
    """The looks of each stay's driver."""


def has_night_prices(seed):
    return random.Random(f"{seed}/night prices").random() < SHARE


def night_plan(seed):
    """Return a seed's site with night prices. No other plan's draw depends on it."""
    chance = random.Random(f"{seed}/night prices")
    chance.random()  # That has decided whether the site has them.
    site = generated_plan(seed)
    site.devices.pop(site.sleeper, None)
    plan = NightPlan(**vars(site) | {"stays": [], "troubles": [], "sleeper": 0})
    plan.story_s = round(plan.at_s(plan.cheap_from_h))
    plan.heals_s = STARTS_S + LOOK_S

    for outlet in plan.devices:
        stay = TimedStay(outlet, chance.randint(0, 240), plugs_first=chance.random() < 0.5)
        may_wait = not plan.has(outlet, "no limits")
        if may_wait and (outlet <= 2 or chance.random() < 0.5):
            stay.ready_h, stay.kwh = chance.choice((30, 31, 32)), chance.choice((10, 10, 20))
        plan.stays.append(stay)
    at_s, for_s = chance.randint(320, 480), chance.randint(10, 50)
    if chance.random() < 0.7:
        plan.troubles.append(Trouble("site restart", 1, at_s, for_s, chance.random() < 0.5))
    if chance.random() < 0.6:  # Devices need some time to find a restarted site.
        outlet = chance.choice(list(plan.devices))
        plan.troubles.append(Trouble("link down", outlet, at_s, for_s + chance.randint(5, 90)))
    return plan


def play(plan, say=lambda *_: None):
    record = NightRecord()
    with asyncio.Runner(loop_factory=SkippingLoop) as runner:
        runner.run(_play(lambda site: NightStage(site, plan, record, say).play(), plan.driver))
    return record


class NightStage(Stage):
    stores_sales = True
    """Only then are sales restored before their devices are back, as in the product."""

    async def play(self):
        plan, clock = self.plan, self.site.clock
        begins_us = (MIDNIGHT_S + plan.begins_h * 3_600 + story_s()) * 1e6
        clock.offset_us += round(begins_us - clock.now_us())
        await self._open()
        watch = self.site.beside(self._watch_pages())
        await asyncio.gather(*map(self._stay, plan.stays), *map(self._trouble, plan.troubles))
        await until(plan.story_s + plan.heals_s)
        watch.cancel()
        self._raise_failures()

        await self._note_rows(plan.story_s + plan.heals_s)
        for stay in plan.stays:
            if not stay.plugs_in:
                await self._people[stay].press("Stop")
            self._leave(stay)
        await wait(90)
        for stay, visit in self.record.visits.items():
            visit.paid = await self._spent(stay) - (EUROS - stay.euros)

    def _start(self, *, with_kiosk):
        hour = self.plan.cheap_from_h % 24
        cheap = HourPrice(from_hour=hour, until_hour=(hour + CHEAP_H) % 24, percent=CHEAP_PERCENT)
        pricing = changed(self._settings.pricing, follows_clock=True, hours=(cheap,))
        self._settings = changed(self._settings, pricing=pricing)
        super()._start(with_kiosk=with_kiosk)

    async def _new_visitor(self, stay):
        code = await new_card(self.site.kiosk, stay.euros * TOKEN)
        self._people[stay], self.record.visits[stay] = Person(self.site, code, stay.euros), Visit()
        self.record.looks[stay] = []

    async def _arrive(self, stay):
        if stay.plugs_in:
            return await super()._arrive(stay)
        await self._pay(stay)
        self.record.visits[stay].has_paid = True
        return None

    async def _pay(self, stay):
        person = self._people[stay]
        await person.scan(f"/at/{self.site.name}/{stay.outlet}")
        typed = {"code": person.code}
        if stay.ready_h and person.phone.button("Show start and cost"):
            typed |= {"ready_by": f"{stay.ready_h % 24:02}:00", "kwh": stay.kwh or ""}
            await person.press("Show start and cost", **typed)
            self._note_page(stay, "form")
        if person.phone.button("charge for up to"):
            await person.press("charge for up to", **typed)

    async def _watch_pages(self):
        while True:
            await wait(LOOK_S)
            for stay, visit in self.record.visits.items():
                if visit.has_paid and visit.unplugged_s is None:
                    await self._look(stay)

    async def _look(self, stay):
        try:
            await self._people[stay].phone.open()
        except ClientError:  # The kiosk is restarting.
            return
        self._note_page(stay, self._people[stay].phone.state)

    def _note_page(self, stay, state):
        text, start_s = self._people[stay].phone.text, None
        if found := START.search(text):
            hour = int(found[1]) % 12 + 12 * (found[3] == "P") if found[3] else int(found[1])
            hour += int(found[2]) / 60
            start_s = self.plan.at_s(hour + 24 * (hour < self.plan.begins_h - 1))
        self.record.looks[stay].append(Look(story_s(), state, text, start_s))
        self.say(stay.outlet, "page:", text[:170])


def failures(plan, record):
    checks = (_wrong_bill, _start_without_cable, _missed_start)
    paid = [each for each in plan.stays if record.visits[each].has_paid]
    found = [Failure("cannot sell", it.outlet, "") for it in plan.stays if it not in paid]
    for stay in paid:
        faults = (fault for check in checks for fault in check(plan, record, stay))
        found += [Failure(cause, stay.outlet, detail) for cause, detail in faults]
    return found


def _first_plan(record, stay):
    return next((each for each in record.looks[stay] if each.start_s is not None), None)


def _cost(plan, trace, from_s, to_s):
    cheap_s = plan.at_s(plan.cheap_from_h)
    edges_s = (from_s, min(to_s, max(from_s, cheap_s)), to_s)
    return sum(trace.between_wh(*it) * plan.price(it[0]) for it in pairwise(edges_s)) / 1_000


def _wrong_bill(plan, record, stay):
    """No energy costs more than at its time, or than at the start that the page has first shown."""
    visit, trace, looks = record.visits[stay], record.traces[stay.outlet], record.looks[stay]
    to_s = visit.unplugged_s
    from_s = to_s if visit.plugged_s is None else visit.plugged_s
    due = _cost(plan, trace, from_s, to_s)
    if visit.paid - due > ROUNDING:
        yield "bill too high", f"{visit.paid:.2f} instead of {due:.2f} €"
    if (first := _first_plan(record, stay)) is None:
        return
    if any(EARLY in each.text for each in looks) and _would_be_late(plan, stay, first.start_s):
        return

    flows_s = [each for each in trace.changes_s if each >= from_s]
    stops_s = next((each for each in flows_s if not trace.power_w(each)), to_s)
    is_trial = stops_s < to_s and stops_s - flows_s[0] <= TRIAL_S
    waits_s = stops_s if is_trial else from_s
    starts_s = min(to_s, max(waits_s, first.start_s))
    due -= _cost(plan, trace, waits_s, starts_s)
    due += trace.between_wh(waits_s, starts_s) * plan.price(first.start_s) / 1_000
    if visit.paid - due > ROUNDING:
        yield "plan not kept", f"{visit.paid:.2f} instead of {due:.2f} €; {first.text[:200]}"


def _would_be_late(plan, stay, start_s):
    """Return whether a car that starts then is late, with an equal share or in equal turns."""
    amperes = min(plan.outlet_a, plan.site_a / len(plan.stays))
    needs_h = SLOWER * (stay.kwh or 80) * 1_000 / (amperes * plan.ampere_w)
    takes_turns = amperes < 6 or any(map(plan.needs_rating, plan.devices))
    return start_s > plan.at_s(stay.ready_h - MARGIN_H - needs_h - 2 * SLOWER * takes_turns)


def _start_without_cable(plan, record, stay):
    if not stay.plugs_in:
        states = {each.state for each in record.looks[stay]} - {"form"}
        row = record.shown[plan.story_s + plan.heals_s][stay.outlet].text
        if states != {"plug-in"} or "no cable" not in row:
            yield "no cable asked for", f"pages: {sorted(states)}; row: {row}"


def _missed_start(plan, record, stay):
    """A car has energy soon after the latest start that its page has shown, or waits its turn."""
    looks, ends_s = record.looks[stay], record.visits[stay].unplugged_s
    starts_s = [each.start_s for each in looks if each.start_s is not None] or [stay.comes_s]
    is_due = stay.plugs_in and not stay.leaves_s and starts_s[-1] + STARTS_S <= ends_s
    has_energy = record.traces[stay.outlet].between_wh(starts_s[-1], ends_s) > STARTED_WH
    takes_turns = any(map(plan.needs_rating, plan.devices))
    if is_due and not (has_energy or (takes_turns and looks[-1].state == "waits-for-power")):
        yield "no power", looks[-1].text[:200]
