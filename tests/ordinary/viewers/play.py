"""Plays a drawn town to dashboards that open late, lose messages, and are suspended.

The agents and the ledger are those of a simulation. Each viewer watches the same town as a run, as
a whole town, as the owner of one site on another machine, or as the owner who can read the journals
of that site and its car park.
"""

import asyncio
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from unittest.mock import patch

from msgspec.structs import replace

from charger_agent.staff import SiteView
from scenarios.run.totals import RunTally
from scenarios.schema.document import Scenario
from scenarios.schema.loading import scenario_from
from scenarios.simulation.broker import SimulatedLink
from scenarios.simulation.play import simulate
from scenarios.simulation.world import World
from tangleway.dashboard import past_sales
from tangleway.dashboard.drawing.agent_sums import earned_by, paid_by
from tangleway.dashboard.drawing.booked_sales import period_title
from tangleway.dashboard.drawing.ledger_lines import ledger_lines
from tangleway.dashboard.drawing.sales_lines import sales_lines
from tangleway.dashboard.drawing.scenario_lines import scenario_bar
from tangleway.dashboard.drawing.sessions_title import sessions_title
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.tangle_notes import legend
from tangleway.dashboard.feeds import Targets
from tangleway.dashboard.feeds.agent_feed import observe
from tangleway.dashboard.feeds.records import read_records
from tangleway.dashboard.live_viewer import LiveViewer
from tangleway.dashboard.model import Owner, OwnSeller, new_model
from tangleway.dashboard.observed import (
    AccountSeen,
    LedgerState,
    RecordsAccepted,
    RunBegan,
    RunTotals,
    SourceBeat,
    SourceUp,
)
from tangleway.dashboard.past_sales import JournalSales
from tangleway.dashboard.periods import Period
from tangleway.dashboard.site_sessions import merge_sessions
from tangleway.runtime import TopicKind, read_news, subscription
from tangleway.runtime.discovery.watching import read_advert
from tests.ordinary.viewers.journals import CopiedJournals
from tests.support.dashboard.page_text import text

SITE = "mill"
OWN_SELLERS = {"site": (SITE,), "owner": (SITE, "square")}
VIEWS = ("run", "site", "town", "owner")
STEP_S, LOOK_S, QUIET_S = 0.5, 3.0, 15.0


def drawn_town(seed):
    """Return a town in which cars charge, pay tolls and park, and one seller may be killed."""
    chance = Random(seed)

    def priced(name, place, kind, **more):
        element = {"kind": kind, "price": f"{chance.uniform(0.3, 3):.2f}"}
        return {"name": name, "place": place, "pricing": {"tariff": {"elements": [element]}}} | more

    def car(number):
        steps = [
            {"step": "charge", "energy_wh": f"{chance.randint(1, 3)} kWh", "budget": "20.00"},
            {"step": "drive", "to": "east"},
            {"step": "park", "duration_s": "5 min", "budget": "5.00"},
            {"step": "drive", "to": "west"},
        ]
        funds = chance.choice(["40.00", "40.00", "0.35"])
        itinerary = steps[chance.randint(0, 1) : chance.randint(2, 4)]
        where = {"name": f"car-{number}", "place": "west", "charge_percent": 30}
        starts_s = chance.randint(0, 1_500)
        return where | {"funds": funds, "starts_s": starts_s, "itinerary": itinerary}

    table = {
        "title": "Drawn",
        "speed": 60,
        "place": [
            {"name": "west", "position_m": [0, 0]},
            {"name": "east", "position_m": [3000, 0]},
        ],
        "road": [{"ends": ["west", "east"]}],
        "charger": [
            priced(name, "west", "energy", outlets=2, site_power_w="44 kW")
            for name in (SITE, "port")[: chance.randint(1, 2)]
        ],
        "car_park": [priced("square", "east", "time", bays=4)],
        "toll_gate": [
            {"name": "bridge", "road": ["west", "east"], "at_m": 900}
            | {"pricing": {"classes": {"car": "0.60"}}}
        ],
        "vehicle": [car(number) for number in range(chance.randint(2, 4))],
    }
    if victim := chance.choice(["", SITE, "bridge"]):
        table["fault"] = [{"kill": victim, "at_s": chance.randint(100, 1_800), "away_s": 600}]
    return scenario_from(table, Path("drawn.toml"))


@dataclass
class Look:
    """The figures on one viewer's screens at one moment."""

    view: str
    at_us: int
    lines: dict[str, str]
    agents: dict[str, tuple[str, str]]
    """The cells `paid` and `earned`."""
    balances: dict[str, int | None]
    is_ledger_connected: bool
    is_site_running: bool
    rows: list[tuple]
    """The listed sales: receipt, whether it has ended, seller, place, quantity, cost and buyer."""


@dataclass
class Played:
    looks: list[Look] = field(default_factory=list)
    records: tuple = ()
    names: dict[str, str] = field(default_factory=dict)
    cars: set[str] = field(default_factory=set)
    entries: dict = field(default_factory=dict)
    """By receipt: the seller, and the last entry in its journal."""


class Viewer(LiveViewer):
    """A real viewer, whose feeds are replaced by lossy ones."""

    def __init__(self, view, world, chance, journals):
        super().__init__(Targets(), clock=world.new_clock())
        self.view, self._world, self._chance = view, world, chance
        self._loss = chance.choice([0, 0.05, 0.3])
        self._read_events = self._read_entries = 0
        self.is_cut_off = self.is_suspended = False
        self.past = JournalSales(lambda: journals) if view == "owner" else None
        owner = Owner(
            tuple(OwnSeller(name=each) for each in OWN_SELLERS.get(view, ())),
            hidden_roles=frozenset({"charger", "toll", "car_park"}),
        )
        sources = {"ledger": "", "broker": ""} | ({"run": ""} if view == "run" else {})
        self.model = new_model(
            self.now_us, sources=sources, owner=owner if view in OWN_SELLERS else None
        )

    @property
    def now_us(self):
        return self._clock.now_us()

    async def ask_account(self, key):
        if not self.is_cut_off:
            balance = self._world.ledger.balance(bytes.fromhex(key)) or 0
            self.take(AccountSeen(at_us=self.now_us, key=key, balance=balance))

    def receive(self, topic, payload):
        is_lost = topic.endswith("telemetry") and self._chance.random() < self._loss
        if self.is_cut_off or is_lost:
            return
        is_advert = topic.endswith("advert")
        news = (
            read_advert(topic, payload, now_us=self.now_us)
            if is_advert
            else read_news(topic, payload)
        )
        owner = self.model.owner
        if news and (owner is None or owner.sees(news.role, news.agent)):
            self.take(observe(news, self.now_us, place=""))

    def connect(self):
        """Get what the real feeds get from a new connection: retained messages, and the state."""
        self.is_cut_off = self.is_suspended = False
        self.take(SourceUp(at_us=self.now_us, source="broker"))
        for topic, payload in list(self._world.broker.kept.items()):
            self.receive(topic, payload)
        totals, entries = self._world.ledger.totals, self._world.ledger.log.kept
        self._read_entries = len(entries)
        self.take(
            LedgerState(
                at_us=self.now_us,
                network="town",
                size=entries[-1].first + entries[-1].count,
                supply=totals.minted,
                balances=totals.balances,
                holds=totals.holds,
            )
        )

    def poll(self, run_events):
        """Read the run's file and the site's socket, which lose nothing, and the node's events."""
        if self.is_suspended:
            return
        for event in run_events[self._read_events :] if self.view == "run" else ():
            self.take(replace(event, at_us=self.now_us))
        self._read_events = len(run_events)

        site = self._world.process(SITE)
        self._is_site_answering = bool(site.is_running and site.runtime)
        if self.view in OWN_SELLERS and self._is_site_answering:
            sales, amount = site.runtime.sales.news["today"]
            view = SiteView(name=SITE, as_of_us=self.now_us, sales_today=sales, sold_today=amount)
            self.tick()
            merge_sessions(self.model, view, ())

        if not self.is_cut_off:
            for source in self.model.sources:
                self.take(SourceBeat(at_us=self.now_us, source=source))
            entries = self._world.ledger.log.kept
            for each in entries[self._read_entries :]:
                records = read_records(each.records, each.first)
                times = {"at_us": self.now_us, "ledger_at_us": each.at_us}
                self.take(
                    RecordsAccepted(**times, first=each.first, count=each.count, records=records)
                )
            self._read_entries = len(entries)

    async def look(self):
        self.tick()
        model, signs = self.model, Signs()
        if self.past:
            await self.past.refresh(model)
        lines = {
            "sessions": [sessions_title(model)],
            "ledger": ledger_lines(model, signs),
            "tangle": [legend(model, signs)],
        }
        if self.view == "run":
            lines["bar"] = [scenario_bar(model, signs, playback_state="", columns=120)]
        elif model.own_sellers():
            lines["overview"] = sales_lines(model, signs)
        listed = model.sessions.values() if self.view == "run" else ()
        if self.past:
            assert not self.past.trouble
            today = Period.around(self.past.day_of(model.now_us))
            read = self.past.loaded(today)
            listed = [*read.rows, *self.past.unbooked(model, today)]
            lines["bar"] = [period_title(read.total, "today")]
        agents = model.agents.items()
        return Look(
            self.view,
            self.now_us,
            {name: text(each) for name, each in lines.items()},
            {name: (paid_by(model, it).cell, earned_by(model, it).cell) for name, it in agents},
            {name: it.balance for name, it in agents if it.key},
            not self.is_cut_off,
            self._is_site_answering,
            [
                (it.number, it.ended, it.seller, it.place, it.delivered, it.cost, it.buyer)
                for it in listed
                if not it.is_quote
            ],
        )


async def _watch(view, world, run_events, played, chance, *, journals):
    """Open a dashboard at some moment, and look at it now and then."""
    await world.new_clock().sleep(
        chance.choice([0.5, chance.uniform(1, 20), chance.uniform(20, 40)])
    )
    viewer, link = Viewer(view, world, chance, journals), SimulatedLink.connected(world.broker)
    for kind in (TopicKind.STATE, TopicKind.TELEMETRY, TopicKind.ADVERT):
        link.listen(subscription(world.scenario.network.name, kind), viewer.receive)

    async def wait(seconds):
        for _ in range(round(seconds / STEP_S)):
            viewer.poll(run_events)
            await world.new_clock().sleep(STEP_S)

    viewer.connect()
    async with asyncio.TaskGroup() as group:
        group.create_task(viewer.run())
        while True:
            await wait(LOOK_S)
            played.looks.append(await viewer.look())
            if chance.random() < 0.2:
                viewer.is_cut_off, viewer.is_suspended = True, chance.random() < 0.5
                await wait(chance.uniform(2, 9))
                if not viewer.is_suspended:
                    played.looks.append(await viewer.look())
                viewer.connect()


async def _keep_totals(world, run_events, played, journals):
    """Do what the runner does, with the journals of the simulation."""
    cast, tally = world.cast, RunTally(world.cast)
    agents = tuple((each.kind.name, each.name) for each in cast.agents)
    run_events.append(RunBegan(at_us=0, title="Drawn", agents=agents, keys=cast.beginning.names))
    run_events.append(RunTotals(at_us=0, purchases=0, amount=0))
    while True:
        for seller in world.sellers:
            entries, name = await seller.journal.sessions(), seller.agent.name
            tally.add(seller.agent, entries)
            journals.save(name, entries)
            played.entries |= {each.dialogue[:12]: (name, each) for each in entries}
        run_events.extend(tally.ended_sales(0))
        if totals := tally.changes(0):
            run_events.append(totals)
        await world.new_clock().sleep(STEP_S)


def play(seed):
    """Return what two viewers of each kind have shown, and the ledger."""
    played, tasks, worlds = Played(), [], []
    begin, end = World.begin, World.end

    async def begin_watched(world):
        await begin(world)
        worlds.append(world)
        events = []
        tasks.append(asyncio.create_task(_keep_totals(world, events, played, journals)))
        for number, view in enumerate((*VIEWS[:-1] * 2, *VIEWS[-1:] * 2)):
            chance = Random(f"{seed}/{number}")
            watching = _watch(view, world, events, played, chance, journals=journals)
            tasks.append(asyncio.create_task(watching))

    async def end_watched(world):
        await world.new_clock().sleep(max(QUIET_S, 55 - world.loop.time()))
        for task in tasks:
            if task.done():
                task.result()
            task.cancel()
        await asyncio.wait(tasks)
        return await end(world)

    with (
        TemporaryDirectory() as folder,
        closing(CopiedJournals(Path(folder), OWN_SELLERS["owner"])) as journals,
        patch.object(past_sales, "REST_FACTOR", 0),  # It counts real time.
        patch.object(Scenario, "is_overheard", True),
        patch.object(World, "begin", begin_watched),
        patch.object(World, "end", end_watched),
    ):
        outcome = simulate(drawn_town(seed), seed)
    assert outcome.ok, [each for each in outcome.findings if not each.ok]

    [world] = worlds
    played.records, played.names = world.evidence.records, dict(world.cast.beginning.names)
    played.cars = {each.name for each in world.vehicles}
    return played
