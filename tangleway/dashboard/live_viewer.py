"""The viewer for live data.

It receives observations from feeds. While it is paused, the screen shows a copy of the model, and
the model itself is still updated.
"""

import msgspec

from tangleway.dashboard.feeds import Feeds, Targets
from tangleway.dashboard.model import Model, advance, new_model, take as update
from tangleway.dashboard.observed import Observation, ViewerStalled
from tangleway.dashboard.recording import Recorder
from tangleway.dashboard.run_steering import RunSteering
from tangleway.dashboard.steering import LIVE_DATA, Steering
from tangleway.runtime import Clock, run_until_first_done

TICK_S = 0.5
"""Interval at which the viewer checks that it still runs, and asks for balances. [s]"""

STALL_US = 2_000_000
"""A longer pause of the viewer itself would make its sources look stale. [µs]"""

BALANCES_ASKED_MAX = 20
"""Maximum number of balances that are requested in one such interval."""


class LiveViewer:
    """Shows live data.

    Args:
        targets: The sources.
        clock: The clock for timestamps and pauses.
        recorder: Records all observations.
    """

    def __init__(self, targets: Targets, *, clock: Clock, recorder: Recorder | None = None) -> None:
        self.model = new_model(clock.now_us(), sources=targets.places, owner=targets.owner)
        """The current model, updated even while the display is frozen."""
        self.steering: Steering = RunSteering(targets.run[0]) if targets.run else LIVE_DATA
        self._clock = clock
        self._recorder = recorder
        self._frozen: Model | None = None
        self._ran_us = 0
        """When the viewer last ran; 0 before `run`. [µs]"""
        self._feeds = Feeds(targets, report=self.take, clock=clock)

    @property
    def shown(self) -> Model:
        """The model to show."""
        return self.model if self._frozen is None else self._frozen

    @property
    def is_paused(self) -> bool:
        """Whether the display is frozen."""
        return self._frozen is not None

    @property
    def playback_state(self) -> str:
        """The playback state: PAUSED with the number of new log lines, REC, or empty."""
        if self._frozen is not None:
            return f"PAUSED +{self.model.log.written - self._frozen.log.written} new"
        if self._recorder is None:
            return ""
        return self._recorder.trouble or "REC"

    def tick(self) -> None:
        """Advance the model to the current time."""
        self._notice_stall(now_us := self._clock.now_us())
        advance(self.model, now_us)

    def toggle_pause(self) -> None:
        """Freeze the display, or resume its updates."""
        if self._frozen is None:
            self.tick()
            self._frozen = msgspec.json.decode(msgspec.json.encode(self.model), type=Model)
        else:
            self._frozen = None

    def acknowledge(self, name: str | None) -> int:
        """Clear evidence of a wrong ledger; return how many alerts that has ended.

        Args:
            name: The alert's id; None for all alerts.
        """
        if self._frozen is not None:
            self._frozen.alerts.acknowledge(name)
        return self.model.alerts.acknowledge(name)

    def seek(self, seconds: float) -> bool:
        """Continue a frozen display if the user moves forwards. Return whether it was continued."""
        if self._frozen is not None and seconds > 0:
            self._frozen = None
            return True
        return False

    def hurry(self, steps: int) -> bool:
        """Return False: live data cannot be played faster."""
        return False

    async def ask_account(self, key: str) -> None:
        """Ask the node for the state of an account."""
        await self._feeds.ask_account(key)

    async def run(self) -> None:
        """Observe the network until cancelled.

        Raises:
            InputError: A key, an address or a file is invalid.
        """
        try:
            async with self._feeds:
                await run_until_first_done(
                    self._feeds.failed(), self._keep_time(), self._follow_balances()
                )
        finally:
            self._ran_us = 0
            if self._recorder is not None:
                self._recorder.close()

    def take(self, observation: Observation) -> None:
        """Record an observation, and update the model with it."""
        self._notice_stall(observation.at_us)
        if self._recorder is not None:
            self._recorder.take(observation, self.model)
        update(self.model, observation)

    def _notice_stall(self, now_us: int) -> None:
        """Tell the model if this process was suspended, or starved of processor time."""
        if ran_us := self._ran_us:
            self._ran_us = now_us
            if now_us - ran_us > STALL_US:
                self.take(ViewerStalled(at_us=now_us, since_us=ran_us))

    async def _keep_time(self) -> None:
        self._ran_us = self._clock.now_us()
        while True:
            await self._clock.sleep(TICK_S)
            self._notice_stall(self._clock.now_us())

    async def _follow_balances(self) -> None:
        """Ask the node for the balances that are unknown or may have changed, the oldest first."""
        while True:
            await self._clock.sleep(TICK_S)
            due = [it for it in self.model.agents.values() if it.needs_balance]
            for agent in sorted(due, key=lambda it: it.balance_us)[:BALANCES_ASKED_MAX]:
                changes = agent.balance_changes
                await self.ask_account(agent.key)
                agent.is_balance_current &= changes == agent.balance_changes  # Else it may be old.
