"""The agent of a feeder: it sells capacity, and obeys the grid operator's limits."""

import math
from collections.abc import Callable
from contextlib import AsyncExitStack

from tangleway.capacity import CapacityInterval, CapacitySource, ConnectionSetup, OperatorLink
from tangleway.extras.grid.capacity_seller import CapacitySeller
from tangleway.extras.grid.settings import FeederSettings
from tangleway.negotiation import Service
from tangleway.runtime import JournalNotes, Runtime, right_clock, run_until_first_done, sell

FEEDER_ROLE = "feeder"
"""The role of feeders in topics."""

CREDIT_NOTE = "credits"
"""Journal key of the sites' credits."""

SAVE_INTERVAL_S = 60.0
"""Interval for saving what the feeder owes to sites for capacity that it could not deliver. A crash
then loses less than one slice of a delivery. [simulated s]"""

CHECK_INTERVAL_S = 5.0
"""How often the agent checks whether the meter has stopped sending values. [simulated s]"""


class FeederAgent:
    """Sells the capacity of a feeder."""

    def __init__(self, settings: FeederSettings, runtime: Runtime) -> None:
        self._settings = settings
        self._runtime = runtime
        self.trade = CapacitySeller(
            settings,
            right_clock(runtime.clock, runtime.clock_offset),
            account=runtime.key_pair.public_key,
            has_lived=runtime.boot > 1,
        )
        """Manages the bookings."""
        self._received_at_s: dict[str, float] = {}
        self._credits = JournalNotes(runtime.journal, CREDIT_NOTE, dict[str, float], is_binary=True)

    async def run(self) -> None:
        """Sell until cancelled."""
        settings = self._settings
        runtime = self._runtime
        await runtime.clock_offset.look(runtime.ledger, runtime.clock)
        if (saved := await self._credits.get()) is not None:
            self.trade.credits = saved

        if settings.limit_topic is not None and settings.failsafe_w is not None:
            self._set_limit(settings.failsafe_w)  # Until the operator is online.
        setters = {
            settings.limit_topic: self._set_limit,
            settings.others_topic: self._set_others_load,
            settings.load_topic: self._set_load,
        }
        async with AsyncExitStack() as stack:
            if any(setters):
                link = await stack.enter_async_context(runtime.further_link())
                for topic, set_power in setters.items():
                    if topic is not None:
                        link.listen(topic, self._power_handler(set_power))

            selling = sell(
                runtime,
                self.trade,
                service=Service.CAPACITY,
                position_m=settings.position_m,
                details={"limit_w": settings.limit_w},
            )
            jobs = [selling, self._watch_meter_and_save_credits()]
            if (operator := settings.operator) is not None:
                setup = ConnectionSetup(
                    options=operator.options,
                    clock=runtime.clock,
                    random=runtime.random,
                    log=runtime.log,
                )
                jobs.append(OperatorLink(operator, self.trade.capacity, setup=setup).run())
            await run_until_first_done(*jobs)

    def _power_handler(self, set_power: Callable[[int], None]) -> Callable[[str, bytes], None]:
        """Return a function that reads the power in a message, and logs invalid messages."""

        def handle_message(topic: str, payload: bytes) -> None:
            try:
                power_w = int(payload)
            except ValueError:
                power_w = -1
            if power_w < 0:
                self._runtime.log.warning(
                    "ignoring a message that is not a power in watts", topic=topic
                )
                return
            self._received_at_s[topic] = self._runtime.clock.story_s()
            set_power(power_w)

        return handle_message

    def _set_limit(self, power_w: int) -> None:
        """Apply the operator's limit. If no other message follows in time, apply the safe limit."""
        until_s = math.inf
        silent_w = power_w
        if self._settings.failsafe_w is not None:
            until_s = self._runtime.clock.story_s() + self._settings.silent_s
            silent_w = min(power_w, self._settings.failsafe_w)
        self.trade.capacity.schedule(
            CapacitySource.OPERATOR,
            (
                CapacityInterval(power_w=power_w, until_s=until_s),
                CapacityInterval(power_w=silent_w, from_s=until_s),
            ),
        )

    def _set_others_load(self, power_w: int) -> None:
        self.trade.others_w = power_w

    def _set_load(self, power_w: int) -> None:
        self.trade.load_w = power_w

    async def _watch_meter_and_save_credits(self) -> None:
        """Use the expected load while the meter is silent, and save the credits of sites."""
        settings = self._settings
        clock = self._runtime.clock
        saved = dict(self.trade.credits)
        saved_at_s = clock.story_s()
        while True:
            if self.trade.credits != saved and clock.story_s() - saved_at_s >= SAVE_INTERVAL_S:
                saved = dict(self.trade.credits)
                saved_at_s = clock.story_s()
                await self._credits.set("", saved)

            received_s = self._received_at_s.get(settings.others_topic or "", -math.inf)
            if clock.story_s() - received_s > settings.silent_s:
                self.trade.others_w = None
            await clock.sleep_story(CHECK_INTERVAL_S)
