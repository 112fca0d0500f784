"""Notices by a car's positions that it has passed under a gantry."""

import asyncio
from contextlib import suppress

from ledger_core.units import US_PER_S
from tangleway.runtime import Advert, Runtime
from vehicle_agent.drivers import CarSignals
from vehicle_agent.real.crossings import GantryCrossings
from vehicle_agent.real.driven_path import SLOW_LEG_S, DrivenPath, Fix, PathLeg
from vehicle_agent.real.listed_sellers import ListedSellers
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.saved_tolls import SavedTollAdverts

ADVERTS_INTERVAL_S = 10.0
"""Interval between two looks for adverts to save: that at which sellers renew them. [real s]"""

NEEDED_INTERVAL_S = 15
"""How often a source must report a position, so that the car notices all gantries."""

SLOW_LEGS = 3
"""A source is too slow after so many slow legs in a row; one may be a tunnel."""

# A second crossing within so many legs and so soon is a position that has jumped back.
JUMP_LEGS = 4
JUMP_US = 120 * US_PER_S

WAITING_LEGS_MAX = 10_000


class GantryWatch:
    """Turns a car's positions into crossings, and saves the adverts that it needs for tolls."""

    def __init__(
        self,
        runtime: Runtime,
        signals: CarSignals,
        *,
        adverts: SavedTollAdverts,
        crossings: GantryCrossings,
        sellers: ListedSellers,
        lines: OwnerLines,
    ) -> None:
        self._discovery = runtime.discovery
        self._clock = runtime.clock
        self._signals = signals
        self._adverts = adverts
        self._crossings = crossings
        self._sellers = sellers
        self._lines = lines
        self._path = DrivenPath()
        self._legs: asyncio.Queue[PathLeg] = asyncio.Queue(WAITING_LEGS_MAX)
        self._leg_count = 0
        self._slow_legs = 0
        self._crossed: dict[str, tuple[int, int]] = {}
        """The leg's number and the time of each gantry's latest crossing."""
        self._warned_of: set[str] = set()
        signals.position_listeners.append(self._add_position)

    async def run(self) -> None:
        """Follow the car's path until cancelled."""
        while True:
            leg = await self._legs.get()
            self._leg_count += 1
            self._slow_legs = self._slow_legs + 1 if leg.time_s > SLOW_LEG_S else 0
            # One slow leg after a quick one is a tunnel, which is bridged.
            is_slow_source = self._slow_legs >= min(2, self._leg_count)
            for advert in self._adverts.with_latest_adverts():
                if advert.gantry is None:
                    continue
                at_us = leg.crossed_us(advert.gantry)
                if at_us is not None and (not is_slow_source or leg.has_end_near(advert.gantry)):
                    await self._add_crossing(advert, at_us)
                elif leg.time_s > SLOW_LEG_S and leg.may_have_crossed(advert.gantry):
                    await self._report_gap(advert, leg)

    async def keep_adverts(self) -> None:
        """Save the adverts of listed sellers, and warn of gantries that the car would miss."""
        await self._discovery.find("toll", within_s=ADVERTS_INTERVAL_S)
        while True:
            for advert in self._adverts.with_latest_adverts():
                if self._adverts.is_news(advert) and await self._sellers.has(advert):
                    await self._adverts.save(advert)
                if advert.is_gantry and advert.agent not in self._warned_of:
                    await self._warn_if_missed(advert)
            await self._clock.sleep(ADVERTS_INTERVAL_S)

    def _add_position(self) -> None:
        signals = self._signals
        assert signals.location is not None, "it was just reported"
        heading = None if signals.is_standing else signals.heading
        if leg := self._path.extend(Fix(signals.location, signals.located_us, heading)):
            with suppress(asyncio.QueueFull):
                self._legs.put_nowait(leg)

    async def _add_crossing(self, advert: Advert, at_us: int) -> None:
        last_leg, last_us = self._crossed.get(advert.agent, (0, 0))
        is_jump = self._leg_count <= last_leg + JUMP_LEGS and at_us < last_us + JUMP_US
        if not is_jump and await self._sellers.admits(advert):
            self._crossed[advert.agent] = (self._leg_count, at_us)
            await self._crossings.add_seen(advert, at_us=at_us)

    async def _report_gap(self, advert: Advert, leg: PathLeg) -> None:
        if await self._sellers.has(advert):
            self._lines.tell_outcome(
                f"Nothing bought at {advert.agent}: no positions came for {leg.time_s:.0f} s near"
                " this gantry. If the car has passed it, pay its operator. If that happens often,"
                f" use a source that reports a position at least every {NEEDED_INTERVAL_S} s."
            )

    async def _warn_if_missed(self, advert: Advert) -> None:
        if (why := self._why_missed(advert)) and await self._sellers.has(advert):
            self._warned_of.add(advert.agent)
            self._lines.tell(f"The car may pass the gantry {advert.agent} without paying: {why}.")

    def _why_missed(self, advert: Advert) -> str:
        remedy = f"use one that reports a position at least every {NEEDED_INTERVAL_S} s"
        if not self._signals.has_positions:
            return f"its source has no positions; {remedy}"
        if self._signals.is_slow or self._slow_legs >= SLOW_LEGS:
            return f"its source is too slow; {remedy}"
        if advert.gantry is None and self._leg_count:
            return "the gantry has no location; ask its owner to set one"
        return ""
