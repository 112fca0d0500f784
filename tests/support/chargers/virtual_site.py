"""Whole paid sessions in virtual time: a site's live agent, its cars and a ledger.

Agents, client and node are those of `scenarios.simulation`; each suite brings its own devices.
"""

import asyncio
from contextlib import contextmanager
from dataclasses import dataclass
from unittest import mock

import msgspec
import structlog

from charger_agent import SharedParts
from charger_agent.agent import ChargerAgent
from charger_agent.sale.charging_seller import ChargingSeller
from ledger_core import remembered_signatures
from scenarios.checks.invariants import check_all
from scenarios.schema.document import Scenario
from scenarios.simulation import ledger_process
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.play import evidence_of, no_agent_failed, rare_collections
from scenarios.simulation.telemetry import unlogged
from tangleway.negotiation import Role
from tangleway.runtime import DevicePorts

PRICE = 400_000
"""Of a kilowatt-hour. [base units]"""

CHECKPOINT_S = 1.0
"""How often the ledger looks whether to sign a checkpoint: nobody here waits for one. [s]"""

ROUNDING_WH = 1
"""What whole watt-hours may hide. [Wh]"""

NEAR_WH = 10
"""How near a session comes to what was agreed: it ends before a reading that would be beyond, and
in a second 6 Wh flow. [Wh]"""


BEYOND_WH = 20
"""What flows beyond an order until a device has stopped; nobody pays it. [Wh]"""


@dataclass(frozen=True, kw_only=True)
class Sold:
    """What the site's books say of what was sold at one outlet."""

    wh: int
    billed: int
    paid: int
    ends: tuple
    """State, watt-hours and reason of each session."""
    slice_wh: float
    """The largest agreed slice. [Wh]"""

    @classmethod
    def of(cls, sides):
        """Add up sessions."""
        return cls(
            wh=sum(each.quantity for each in sides),
            billed=sum(each.billed for each in sides),
            paid=sum(each.paid for each in sides),
            ends=tuple((str(each.state), each.quantity, each.reason) for each in sides),
            slice_wh=max(
                (each.slice_amount * each.quantity / each.billed for each in sides if each.billed),
                default=0,
            ),
        )


class VirtualSite:
    """A site with its cars and its ledger, while they live."""

    def __init__(self, world):
        self.world = world
        self.log = []
        """What the site's devices have logged at `warning` and above."""
        self.site = world.process("site")
        self.site.agent_type = self._agent
        self.clock = world.new_clock()
        self.findings = ()

    def shared_parts(self, clock, log):
        """Return what the site's drivers share."""
        return SharedParts()

    def _agent(self, settings, runtime):
        self.runtime = runtime
        log = structlog.wrap_logger(None, processors=[self._note])
        ports = DevicePorts(
            clock=runtime.clock, random=runtime.random, log=log, journal=runtime.journal
        )
        shared = self.shared_parts(runtime.clock, log)
        self.backend = ChargingSeller(
            settings, ports, account=runtime.key_pair.public_key, shared=shared
        )
        return ChargerAgent(settings, runtime, self.backend)

    def _note(self, _logger, level, event):
        if level not in {"debug", "info"}:
            known = {key: value for key, value in event.items() if key != "exc_info"}
            self.log.append((round(self.world.loop.time(), 1), level, known))
        raise structlog.DropEvent

    async def until(self, reached, within_s=150.0):
        """Wait until something has happened; return whether it has. [virtual s]"""
        end_s = self.world.loop.time() + within_s
        while not reached():
            if self.world.loop.time() > end_s:
                return False
            await self.clock.sleep(0.05)
        return True

    async def end(self):
        """End the world, and return what the site's books say of each session."""
        reported = self.world.ledger.totals
        await self.world.end()
        evidence = await evidence_of(self.world, reported)
        self.findings = (*check_all(evidence), no_agent_failed(self.world))
        return [each for each in evidence.sides if each.role is Role.SELLER]

    def check_sale(self, sold, delivered_wh, *, wanted_wh, risk_wh, about):
        """Check what must hold whatever a device does, in energy and in money."""
        assert self.alive, f"the site's agent has ended: {about}"
        free_wh = BEYOND_WH if sold.wh >= wanted_wh else 0
        assert delivered_wh - sold.wh <= max(risk_wh, free_wh), f"unpaid: {about}"
        assert sold.wh - delivered_wh <= ROUNDING_WH, f"sold more than flowed: {about}"
        assert sold.wh >= wanted_wh - NEAR_WH, f"the car went without: {about}"
        assert sold.paid == sold.billed, f"not paid as billed: {about}"
        assert self.cars_done, f"a car still waits: {about}"
        broken = [each for each in self.findings if not each.ok]
        assert not broken, f"{broken} {about}"


def site_scenario(
    outlets, cars, *, slice_wh, limit_s, site_w=None, pricing=None, budget=5_000_000, meter=None
):
    """Return the scenario of a site, and of cars whose batteries take whatever a charger gives.

    Args:
        outlets: Their tables.
        cars: For each car its name, what it buys [Wh], and when it sets out [s].
        slice_wh: What the site risks. [Wh]
        limit_s: How long it all may take. [virtual s]
        site_w: What its connection carries; None: enough for all. [W]
        pricing: Its table, if the site sells otherwise than at `PRICE`.
        budget: What each car may spend. [base units]
        meter: The table of its building's meter, if it has one.
    """
    site = {
        "name": "site",
        "place": "here",
        "site_power_w": site_w or sum(each["power_w_max"] for each in outlets),
        "slice_wh": slice_wh,
        "outlets": outlets,
        "pricing": pricing
        or {
            "load_percent": 0,
            "tariff": {"elements": [{"kind": "energy", "price": PRICE}]},
        },
    }
    if meter is not None:
        site["meter"] = meter
    tables = {
        "title": "A site",
        "speed": 1.0,
        "time_limit_s": limit_s,
        "place": [{"name": "here", "position_m": [0, 0]}, {"name": "road", "position_m": [50, 0]}],
        "road": [{"ends": ["road", "here"], "speed_limit_kmh": 50}],
        "charger": [site],
        "vehicle": [
            {
                "name": name,
                "place": "road",
                "funds": 20_000_000,
                "charge_percent": 20,
                "patience_s": 90,
                "battery": {"curve": [{"percent": each, "power_w": 200_000} for each in (0, 100)]},
                "itinerary": [
                    {"step": "drive", "to": "here", "depart_s": leaves_s},
                    {"step": "charge", "energy_wh": wanted_wh, "budget": budget},
                ],
            }
            for name, wanted_wh, leaves_s in cars
        ],
    }
    return msgspec.convert(tables, Scenario)


@contextmanager
def virtual_loop():
    """Give a loop of virtual time to a block: without a log, and with few checkpoints."""
    loop = VirtualLoop()
    asyncio.set_event_loop(loop)
    seldom = mock.patch.object(ledger_process, "CHECKPOINT_EVERY_S", CHECKPOINT_S)
    try:
        with rare_collections(), unlogged(), remembered_signatures(), seldom:
            yield loop
    except RuntimeError:
        raise loop.failure or AssertionError("the loop was stopped") from None
    finally:
        asyncio.set_event_loop(None)
        loop.end()
