"""Plays a night on the stage of `tests/visits`, with an OCPP station for each outlet.

Site, kiosk and the cars' agents are the product's. Ledger and broker are in memory.
"""

import asyncio
import datetime as dt
import os
import time
from collections import deque
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from unittest.mock import patch

from aiohttp import ClientError, ClientSession, DummyCookieJar, TCPConnector
from msgspec.structs import replace as changed

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerDeviceHost
from charger_agent.staff.events import events_between, read_stored
from ledger_core import TOKEN
from tangleway.buying import CardBuyer
from tangleway.kiosk import desk_socket, run_kiosk
from tangleway.kiosk.members.charge_table import MemberCharges
from tangleway.negotiation import DialogueState
from tangleway.negotiation.exposure import running_cost
from tangleway.runtime import AgentSettings, BuyerSessions, EarlyPorts, SqlJournal, end_tasks
from tangleway.runtime.ledger.proofs import ReceiptFolder
from tangleway.settings import load
from tangleway.wallet import encode_address
from tests.ordinary.nights.agents import GARAGE_AT, start_agents
from tests.ordinary.nights.bay import AMPERE_W, HEAT_H, Bay
from tests.ordinary.nights.plan import FEES_PER_KWH, FREE_IDLE_H, TAX, time_of_day
from tests.ordinary.nights.shortcuts import SLICE_WH, STEADY_S, cheap_night, pace_meter_values
from tests.ordinary.stacks import keep_limits
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.processes.servers import free_port
from tests.support.town.town import key_of
from tests.visits.person import Person
from tests.visits.stage import EURO, PROTOCOLS, _play
from tests.visits.virtual_time import SkippingLoop, wait

MIDNIGHT_S = 1_800_057_600

STAFF_RARER = {
    "charger_agent.staff.monitor.CHECK_INTERVAL_S": 30,
    "charger_agent.staff.monitor.RUN_SAVED_US": 900 * 10**6,
    "charger_agent.staff.monitor.RUNNER_INTERVAL_S": 3_600,
    "charger_agent.staff.kiosk_watch.REPORT_INTERVAL_S": 60,
}


@dataclass
class Outcome:
    """What has happened during a stay."""

    cable: list = field(default_factory=list)
    paid: float = 0
    billed_kwh: float = 0
    billed_idle_h: float = 0
    unsold_kwh: float = 0
    """What the staff's list has for the outlet, from this car's arrival until the next one's."""
    given_kwh: float = 0
    """The part of that which is on the car's bills, and which the site has given away."""
    given: float = 0
    """The price of that, with the idle fee of its time."""
    tried_kwh: float = 0
    """The energy of agents' trials of this car's cable, if the site has waived them."""
    is_open: bool = False
    """Whether a sale has not ended, ten minutes after the last car has left."""
    is_refused: bool = False
    """Whether the page has refused the visitor twice."""
    has_used_up_amount: bool = False
    """Whether one of its sales has cost the whole agreed amount."""
    has_preheated: bool = False
    """Whether the car was full, and has asked for power to preheat."""
    alerts: set = field(default_factory=set)
    lines: list = field(default_factory=list)
    """What its agent or its page has said, and how its sales have ended."""

    @property
    def kwh(self):
        return self.cable[-1].kwh


def play(night, *, is_exact=False, beside=None):
    """Return the outcome of each stay. `beside(garage)` runs meanwhile, for a test's own events."""
    outcomes = {stay: Outcome() for stay in night.stays}

    async def scenario(site):
        garage = Garage(site, night, outcomes, is_exact=is_exact)
        await garage.open()
        await asyncio.gather(garage.play(), *([beside(garage)] if beside else []))

    try:
        with patch.dict(os.environ, TZ="UTC"), asyncio.Runner(loop_factory=SkippingLoop) as runner:
            time.tzset()  # An agent reads its "ready by" in the machine's zone.
            runner.run(_play(scenario, night.driver))
    finally:
        time.tzset()
    return outcomes


def badge_of(outlet):
    return f"04A1B2C{outlet}"


class Garage:
    def __init__(self, site, night, outcomes, *, is_exact):
        self.site, self.night, self.outcomes, self._is_exact = site, night, outcomes, is_exact
        self.bays, self.visitors = {}, {}
        self._numbers = range(1, (night.outlets or max(each.outlet for each in night.stays)) + 1)
        self._file, self._more = site.folder / "staff.db", {}
        self._url = f"ws://127.0.0.1:{free_port()}/ocpp"

    def hour(self):
        return _hour_of(self.site.clock.now_us())

    async def until(self, hour):
        await wait(max(0, hour - self.hour()) * 3600)

    def note(self, stay, line):
        self.outcomes[stay].lines.append(f"{time_of_day(self.hour())} {line}")

    # The night.

    async def play(self):
        self.site.beside(self._watch())
        await asyncio.gather(
            *map(self._stay, self.night.stays), *map(self._fail, self.night.outages)
        )
        await wait(600)
        for task in self.site.tasks:
            if task.done() and not task.cancelled():
                task.result()
        await self._read_bills()
        self._read_unsold()

    async def _stay(self, stay):
        bay, outcome = self.bays[stay.outlet], self.outcomes[stay]
        if stay.payer == "member" and stay.taps_s is not None:
            self.site.beside(self._tap(stay))
        await self.until(stay.comes)
        bay.plug_in(stay, outcome.cable)
        if stay.payer == "visitor":
            outcome.is_refused = not (await self._pay(stay, 8) or await self._pay(stay, 90))

        await self.until(stay.leaves - HEAT_H)
        if stay.heats and bay.kwh >= stay.kwh - 0.001:
            outcome.has_preheated = True
            bay.preheat()
        await self.until(stay.leaves)
        bay.unplug()

    async def _tap(self, stay):
        await self.until(stay.comes + stay.taps_s / 3600)
        self.bays[stay.outlet].station.tap(1, badge_of(stay.outlet))

    async def _pay(self, stay, after_s):
        """Let a visitor try to pay on the outlet's page; return whether it takes the payment."""
        visitor = self.visitors[stay]
        charge_request = (
            {"ready_by": time_of_day(stay.ready), "kwh": stay.named_kwh} if stay.ready else {}
        )
        await wait(after_s)
        try:
            await visitor.scan(f"/at/{self.site.name}/{stay.outlet}")
            if visitor.phone.button("charge for up to"):
                await visitor.press("charge for up to", code=visitor.code, **charge_request)
        except ClientError:
            self.note(stay, "The page does not load.")
            return False
        self.note(stay, visitor.phone.text[:150])
        return visitor.phone.button("Stop") is not None

    async def _fail(self, outage):
        await self.until(outage.hour)
        stations = [self.bays[each].station for each in outage.outlets]
        for each in stations:
            each.link.cut() if outage.kind == "network" else each.power_off()
        if outage.kind == "restart":
            await end_tasks(self.kiosk_task)
            await end_tasks(self.seller_task)
        await wait(60 * outage.minutes)
        for each in stations:
            each.link.restore() if outage.kind == "network" else each.power_on()
        if outage.kind == "restart":
            await self._start()

    async def _watch(self):
        """Read cables and alerts each quarter of an hour, and so at each change of the price."""
        while True:
            await self.until(int(self.hour() * 4 + 1.001) / 4)
            alerts = self.seller.trade.overview.faults
            for number, bay in self.bays.items():
                bay.measure(is_due=True)
                if bay.stay and str(number) in alerts:
                    self.outcomes[bay.stay].alerts.add(alerts[str(number)])

    async def _read_bills(self):
        for entry in await self.site.town.entries(self.site.name):
            sale, began = DialogueState.decode(entry.snapshot), _hour_of(entry.opened_at_us)
            for stay, outcome in self.outcomes.items():
                is_there = entry.agreed and entry.agreed["place"] == str(stay.outlet)
                if is_there and stay.comes - 0.05 <= began <= stay.leaves:
                    outcome.paid += (entry.paid - sale.credited) / TOKEN
                    outcome.billed_kwh += entry.quantity / 1000
                    outcome.tried_kwh += sale.is_trial_waived * entry.quantity / 1000
                    if sale.is_trial_waived or sale.gap is not None:
                        price = running_cost(sale.terms, sale.bill)  # without its advance
                        outcome.given += (price - entry.paid + sale.credited) / TOKEN
                    outcome.billed_idle_h += sale.bill.usage.idle_s / 3600
                    outcome.is_open |= not entry.ended
                    outcome.has_used_up_amount |= entry.paid >= 0.99 * sale.terms.limits.amount_max
                    outcome.lines.append(
                        f"{time_of_day(began)} to {time_of_day(_hour_of(entry.changed_at_us))}:"
                        f" a sale of {entry.quantity} Wh, {entry.state}: {entry.reason}"
                    )

    def _read_unsold(self):
        for event in read_stored(self._file, lambda file: events_between(file, 0, 2**62)):
            here = [each for each in self.outcomes if str(each.outlet) == event.outlet]
            if event.kind == "unsold" and here:
                earlier = [each for each in here if each.comes <= _hour_of(event.at_us)]
                outcome = self.outcomes[max(earlier or here, key=lambda each: each.comes)]
                outcome.unsold_kwh += event.energy_wh / 1000
                outcome.given_kwh += event.energy_wh / 1000 if event.receipt else 0

    # The garage.

    async def open(self):
        site, night, enter = self.site, self.night, self.site.stack.enter_context
        first = min([each.comes for each in night.stays] + [each.hour for each in night.outages])
        site.clock.offset_us += round((first - 0.1 - self.hour()) * 3600e6)
        if not self._is_exact:
            enter(cheap_night(self))
        for name, value in STAFF_RARER.items():
            enter(patch(name, value))
        enter(patch("tangleway.runtime.Telemetry.publish", lambda *_, **__: None))
        enter(patch.object(CardBuyer, "open", lambda *_, **__: self.buyer(CardBuyer, "kiosk")))
        file = await SqlJournal.open(site.folder / "members.db")  # Their table needs SQL.
        site.stack.push_async_callback(file.close)
        charges = MemberCharges(file)
        enter(patch("tangleway.kiosk.members.on_account.MemberCharges", lambda _: charges))

        example = load(_write_files(night, site.folder), ChargerSettings)
        await site._prepare_kiosk(example.name, members=str(site.folder / "members.csv"))
        self._settings = self._with_outlets(example)
        await site.town.grant("kiosk", 5000 * TOKEN)
        http = ClientSession(cookie_jar=DummyCookieJar(), connector=TCPConnector(force_close=True))
        site.http = await site.stack.enter_async_context(http)
        await self._start()

        self.bays = {number: self._new_bay(number) for number in self._numbers}
        site.station = self.bays[1].station  # The stage checks its frames under OCPP 2.1.
        for stay in night.stays:
            if stay.payer == "visitor":
                self.visitors[stay] = Person(site, await new_card(site.kiosk, 50 * TOKEN), 50)
        await start_agents(self)

    def _with_outlets(self, example):
        first, night = example.outlets[0], self.night
        options = first.options | {"listen": self._url, "kiosk": str(desk_socket(self.site.kiosk))}
        options |= {} if self._is_exact else {"sample_s": STEADY_S, "heartbeat_s": 3_600}
        first = changed(first, power_w_max=night.outlet_a // 16 * 11_000)
        kiosk = encode_address(key_of("kiosk").public_key, network=example.network)
        return changed(
            example,
            outlets=tuple(
                changed(first, name=str(each), options=options | {"station": f"CP{each}"})
                for each in self._numbers
            ),
            site_power_w=night.site_a * AMPERE_W,
            slice_wh=example.slice_wh if self._is_exact else SLICE_WH,
            accepts_ready_by=night.accepts_ready_by,
            listen="tcp://127.0.0.1:40000",  # It is in memory.
            location=GARAGE_AT,
            pricing=changed(example.pricing, kiosks=(kiosk,)),
        )

    def _new_bay(self, number):
        habits = ",".join(self.night.habits.get(number, ()))
        setup = fake_setup(
            self._url,
            name=f"CP{number}",
            clock=self.site.clock,
            power_w=self.night.outlet_a * AMPERE_W,
            options={"connectors": "1", "unit": "A", "habits": habits},
        )
        bay = Bay(KINDS[PROTOCOLS[self.night.driver]](setup), self.hour)
        if not self.night.forgets_limits:
            keep_limits(bay.station)
        bay.station.link.sent_frames = deque(maxlen=5)
        if not self._is_exact:
            pace_meter_values(self, bay)
        self.site.beside(bay.station.run())
        return bay

    async def _start(self):
        self.seller_task = self.site.beside(self.sell())
        self.kiosk_task = self.site.beside(run_kiosk(self.site.kiosk))
        await wait(5)

    async def sell(self):
        pricing = changed(self._settings.pricing, time_zone="Etc/UTC")
        settings = changed(self._settings, journal=str(self._file), pricing=pricing, **self._more)
        host, journal = ChargerDeviceHost(settings), await SqlJournal.open(self._file)
        try:
            async with self.site.town.runtime(settings, "charger") as runtime:
                shared = {name: getattr(runtime, name) for name in ("clock", "random", "log")}
                async with host.open(EarlyPorts(runtime.key_pair, journal=journal, **shared)):
                    self.sales_journal = runtime.journal
                    self.seller = host.agent(replace(runtime, currency=EURO))
                    await self.seller.run()
        finally:
            await journal.close()

    @asynccontextmanager
    async def buyer(self, kind, name):
        receipts = self.site.folder / ("receipts" if name == "kiosk" else name)
        same = {"network": self._settings.network, "ledger": self._settings.ledger}
        settings = AgentSettings(name=name, key_file="", receipts=str(receipts), **same)
        async with self.site.town.runtime(settings, "vehicle") as plain:
            runtime = replace(plain, receipts=ReceiptFolder(receipts), currency=EURO)
            async with BuyerSessions.open(runtime) as sessions:
                yield kind(runtime, sessions)


def _hour_of(at_us):
    return (at_us / 1e6 - MIDNIGHT_S) / 3600


def _write_files(night, folder):
    """Write prices, members and settings as an owner would; return the settings' path."""
    rows = ["Time,Price (EUR/MWh)"]
    for hour in range((int(max(each.leaves for each in night.stays)) // 24 + 2) * 24):
        begins = dt.datetime.fromtimestamp(MIDNIGHT_S + 3600 * hour, dt.UTC)
        rows.append(f"{begins:%Y-%m-%d %H:%M},{night.market(hour)}")
    (folder / "prices.csv").write_text("\n".join(rows) + "\n")

    rows = ["name,badge,ready by,kWh,minimum kWh,own outlet"]
    for stay in (each for each in night.stays if each.payer == "member"):
        charge_request = f"{time_of_day(stay.ready) if stay.ready else ''},{stay.named_kwh or ''}"
        minimum = "" if stay.minimum_kwh is None else stay.minimum_kwh
        own = stay.outlet if stay.has_own_outlet else ""
        rows.append(f"Flat {stay.outlet},{badge_of(stay.outlet)},{charge_request},{minimum},{own}")
    (folder / "members.csv").write_text("\n".join(rows) + "\n")

    example = "ocpp201" if night.driver == "ocpp21" else night.driver  # One driver serves both.
    text = Path(f"examples/{example}/charger.toml").read_text()
    prices = f'prices_file = "prices.csv"\nprices_percent = {TAX * 100:.0f}\n'
    text = text.replace("[pricing]", f'[pricing]\n{prices}prices_plus = "{FEES_PER_KWH}"')
    if night.fee:
        text += f'[[pricing.tariff.elements]]\nkind = "parking_time"\nprice = "{night.fee}"\n'
        text += f"from_s = {FREE_IDLE_H * 3600:.0f}\n"
    (folder / "site.toml").write_text(text)
    return folder / "site.toml"
