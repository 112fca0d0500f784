"""Whole paid sessions in virtual time: a site's live agent, cars, a ledger, scripted stations.

Agents, client and node are those of `scenarios.simulation`, and the site's OCPP driver is the real
one; only the listener is `street.Endpoint`. The site has an outlet for each station. The first car
goes to a neighbour's plain station, where there is one, and the other to the station with the
habit.
"""

import asyncio
from collections import Counter
from contextvars import ContextVar

from charger_agent import SharedParts
from scenarios.simulation.world import World
from tests.support.chargers.virtual_site import (
    NEAR_WH,
    ROUNDING_WH,
    Sold,
    VirtualSite,
    site_scenario,
    virtual_loop,
)
from tests.support.ocpp.memory_link import Endpoint, Street

URL = "ws://127.0.0.1:9/ocpp"
"""Where the stations call; nothing ever listens there."""

DRIVERS = {"ocpp1.6": "ocpp16", "ocpp2.0.1": "ocpp201"}
"""The driver of each subprotocol."""

WANTED_WH, SLICE_WH = 200, 50
"""What a car buys, and what the site risks for it, unless a case says otherwise. [Wh]"""

SAMPLE_S = 3
"""The interval of meter values that suits such small slices. [s]"""

CONNECTORS = {"twin": 2}
"""Connectors of the outlets that are not the first one of a station of their own."""

NEIGHBOUR_W = 22_080
"""The neighbour's outlet has full 32 A: the strongest is offered first. [W]"""

NEIGHBOUR_WH = 250
"""What a car buys there: enough to charge while the other one comes and charges. [Wh]"""

LATER_S = 12
"""How much later the second car sets out. [s]"""

ASKS_MAX, ASKS_S = 5, 10.0
"""A maker finds one order in ten seconds uncommon (evcc-io/evcc issue 32236); so many at most in
that time are what the tests allow, where nothing is to be lowered."""

CONTACT = ("Configuration", "Variables")
"""Ends of the actions that ask how a station is configured: many at once, and only then."""

WAIT_S = 3.0
"""How long a driver may have to wait once the station has ended: the site settles, and the car
looks around every half second. [s]"""

LIMIT_S = 150.0
"""How long the cars of a case may take. [virtual s]"""


AT_SITE = ContextVar("at_site", default=False)
"""Whether it is the site's agent that runs, and not a car, a station or the ledger beside it."""


class Bench(VirtualSite):
    """One site with its stations, its cars and its ledger, while they live.

    Args:
        world: All agents.
        stations: By the names of their outlets.
        street: Between the stations and the site.
    """

    def __init__(self, world, stations, street):
        super().__init__(world)
        self.stations, self.street = stations, street
        self.plugs = {
            name: station.plugs[CONNECTORS.get(name, 1)] for name, station in stations.items()
        }
        """Connectors by the names of their outlets."""
        self.waited_s = 0.0
        """How long the last car was kept after its station had ended. [s]"""
        self.sold = {}

    @property
    def station(self):
        """The station with the habit."""
        return self.stations["odd"]

    @property
    def plug(self):
        """The connector at which its car charges."""
        return self.plugs["odd"]

    def shared_parts(self, clock, log):
        """Return what the site's drivers share: a door in memory."""
        AT_SITE.set(True)
        shared = SharedParts()
        self.street.open(
            shared.part(("ocpp listener", URL), lambda: Endpoint(URL, clock=clock, log=log))
        )
        return shared

    async def restart(self, after_s):
        """Let the site's agent lose its power, and start again with its journal. [s]"""
        assert self.site.is_running, f"the agent has ended by itself: {self.site.failure}"
        self.street.shut()
        await self.site.crash()
        await self.clock.sleep(after_s)
        self.site.start()

    async def play(self, script):
        """Let everybody live until the cars are done, then see what is left behind."""
        world = self.world
        stations = {id(each): each for each in self.stations.values()}.values()
        running = [asyncio.create_task(each.run_forever()) for each in stations]
        await world.begin()
        if script is not None:
            await script(self)
        self.cars_done = await world.until_done(self.limit_s)
        self.waited_s = world.loop.time() - self.plug.ended_at_s
        self.alive = self.site.is_running
        sides = await self.end()
        for name in self.stations:
            self.sold[name] = Sold.of([each for each in sides if each.agreed.get("place") == name])
        for each in self.stations.values():
            each.run()
        for each in running:
            each.cancel()

    def check(self, *, wanted_wh=None, risk_wh=None):
        """Check what must hold whatever a station does, in energy and in money.

        Args:
            wanted_wh: What the car must have got; None: what it came for. [Wh]
            risk_wh: What may be lost; None: a slice. [Wh]
        """
        about = self.told()
        self.check_sale(
            self.sold["odd"],
            self.plug.delivered_wh,
            wanted_wh=self.wanted_wh if wanted_wh is None else wanted_wh,
            risk_wh=self.slice_wh if risk_wh is None else risk_wh,
            about=about,
        )
        if len(self.plugs) > 1:
            self._check_neighbour(about)

    def _check_neighbour(self, about):
        """Check that the session beside it was whole."""
        (name,) = set(self.plugs) - {"odd"}
        sold, delivered_wh = self.sold[name], self.plugs[name].delivered_wh
        _, first_wh, _ = sold.ends[0]  # Whoever found nothing may have come there afterwards.
        assert first_wh >= self.neighbour_wh - NEAR_WH, f"the neighbour: {sold} {about}"
        assert sold.wh - ROUNDING_WH <= delivered_wh <= sold.wh + self.slice_wh, str(sold)

    def told(self):
        """Return what came of it, in one line for whoever reads a failure."""
        sold = self.sold["odd"]
        return (
            f"delivered {self.plug.delivered_wh:.0f} Wh, sold {sold.wh} Wh, billed"
            f" {sold.billed}, paid {sold.paid}, sessions {sold.ends}, refused to the station"
            f" {dict(Counter(self.station.refused))}, log {self.log[-4:]}"
        )

    @property
    def busiest(self):
        """How often a station was asked at most in ten seconds for what lowers no power."""
        most = 0
        for station in self.stations.values():
            asked = [each for each in station.asked if not each.action.endswith(CONTACT)]
            times = [each.at_s for each in asked if not each.lowers]
            counts = [sum(at_s <= each < at_s + ASKS_S for each in times) for at_s in times]
            most = max(most, *counts, 0)
        return most


def scenario_of(
    kinds, *, wanted_wh, slice_wh, power_w, neighbour_wh, leaves_s, options, site_w=None
):
    """Return the scenario of a site with an outlet for each kind of station, and a car for each."""
    ratings_w = {name: max(NEIGHBOUR_W, power_w + 80) for name in kinds} | {"odd": power_w}
    outlets = [
        {
            "name": name,
            "power_w_max": ratings_w[name],
            "driver": DRIVERS[kind.protocol],
            "options": {
                "station": "odd" if name == "twin" else name,
                "connector": CONNECTORS.get(name, 1),
                "listen": URL,
                "sample_s": SAMPLE_S,
            }
            | (options if name != "plain" else {}),
        }
        for name, kind in kinds.items()
    ]
    wanted = dict.fromkeys(kinds, neighbour_wh) | {"odd": wanted_wh}
    cars = [(f"car-{name}", wanted[name], leaves_s if name == "odd" else 0) for name in kinds]
    return site_scenario(outlets, cars, slice_wh=slice_wh, limit_s=LIMIT_S, site_w=site_w)


def play(
    kind,
    script=None,
    *,
    wanted_wh=WANTED_WH,
    slice_wh=SLICE_WH,
    power_w=22_000,
    neighbour=None,
    is_twin=False,
    neighbour_wh=NEIGHBOUR_WH,
    leaves_s=0,
    limit_s=LIMIT_S,
    site_w=None,
    **options,
):
    """Play a site with one station that has a habit, and return it as it was at the end.

    Args:
        kind: The station's class.
        script: Beside the usual things this happens: a coroutine function of the `Bench`.
        wanted_wh: What its car buys. [Wh]
        slice_wh: What the site risks. [Wh]
        power_w: What its outlet is rated for. [W]
        neighbour: Class of the station beside it; None for nobody.
        is_twin: Whether another car charges at a second connector of the same station.
        neighbour_wh: What a car buys there. [Wh]
        leaves_s: When the car sets out that goes to the station with the habit. [s]
        limit_s: How long the cars may take. [virtual s]
        site_w: What the site's connection carries; None: enough for all. [W]
        options: Of its outlet.
    """
    kinds = {"odd": kind} | ({} if neighbour is None else {"plain": neighbour})
    kinds |= {"twin": kind} if is_twin else {}
    tables = scenario_of(
        kinds,
        wanted_wh=wanted_wh,
        slice_wh=slice_wh,
        power_w=power_w,
        neighbour_wh=neighbour_wh,
        leaves_s=leaves_s if len(kinds) == 1 else max(leaves_s, LATER_S),
        options=options,
        site_w=site_w,
    )
    with virtual_loop() as loop:
        world, street = World(tables, loop=loop), Street()
        clock = world.new_clock()
        stations = {
            name: each(street, name, clock) for name, each in kinds.items() if name != "twin"
        }
        stations |= {"twin": stations["odd"]} if is_twin else {}
        bench = Bench(world, stations, street)
        bench.wanted_wh, bench.slice_wh = wanted_wh, slice_wh
        bench.neighbour_wh, bench.limit_s = neighbour_wh, limit_s
        loop.run_until_complete(bench.play(script))
        return bench
