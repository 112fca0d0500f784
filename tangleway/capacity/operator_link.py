"""Applies a grid operator's limits to a connection, also while the operator is offline."""

from functools import partial
from typing import Any

import msgspec

from tangleway.capacity.drivers import ConnectionSetup, keep_running, load_operator
from tangleway.capacity.import_capacity import CapacitySource, ImportCapacity
from tangleway.capacity.operator_limits import (
    OperatorLimitState,
    OperatorRules,
    OperatorState,
    advance_to,
    after_heartbeat,
    after_limit,
    allowed_w,
    expected_limits,
)
from tangleway.runtime import UnknownDriverError


class OperatorSettings(OperatorRules, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings for the connection to the grid operator, and the agreement with it."""

    driver: str
    """Driver by name, or `package.module:Class`."""
    options: dict[str, Any] = msgspec.field(default_factory=dict)
    """The driver's own options."""


class OperatorLink:
    """Limits the power of a site's grid connection as the grid operator demands.

    A driver receives the operator's messages. Each message also schedules the limits that apply if
    no other message follows. So they take effect even if this task has stopped.

    Args:
        settings: The settings for the operator.
        capacity: Receives the operator's limits.
        setup: The driver's setup; its options come from the settings.

    Raises:
        UnknownDriverError: There is no such driver, or its options are invalid.
    """

    def __init__(
        self, settings: OperatorSettings, capacity: ImportCapacity, *, setup: ConnectionSetup
    ) -> None:
        self._rules = settings
        self._capacity = capacity
        self._clock = setup.clock
        self._log = setup.log
        self._driver = load_operator(settings.driver)(setup)

        every_s = getattr(self._driver, "heard_every_s", 0.0)
        if every_s >= settings.heartbeat_s:
            reason = (
                f"it polls the grid operator every {every_s:g} s, but heartbeat_s is only"
                f" {settings.heartbeat_s:g} s"
            )
            raise UnknownDriverError(settings.driver, reason=reason, known=())

        self._status = OperatorLimitState(since_s=self._clock.story_s())
        self._logged_state = self._status.state
        self.fault = ""
        """A sentence about limits that cannot be read; empty if all can be read."""
        self._schedule_limits()

    @property
    def failsafe_w(self) -> int:
        """The site's limit while the operator is offline, or its message is unreadable. [W]"""
        return max(self._rules.guaranteed_w, self._rules.failsafe_w)

    @property
    def state(self) -> OperatorState:
        """The current state."""
        return advance_to(self._status, self._clock.story_s(), self._rules).state

    async def run(self) -> None:
        """Run the driver until cancelled."""
        self._expect_heartbeat(self._clock.story_s())
        run_driver = partial(self._driver.run, self)
        await keep_running(run_driver, clock=self._clock, log=self._log)

    def beat(self) -> None:
        """Process a heartbeat of the operator or its gateway."""
        self._status = after_heartbeat(self._status, self._clock.story_s(), self._rules)
        self._schedule_limits()

    def say(self, limit_w: int | None, *, until_s: float = float("inf")) -> None:
        """Process a limit.

        Args:
            limit_w: The limit; None means unlimited. [W]
            until_s: When the limit expires. [simulated s]
        """
        now_s = self._clock.story_s()
        self._status = after_limit(
            self._status, limit_w, at_s=now_s, rules=self._rules, until_s=until_s
        )
        self._schedule_limits()

    def note_unreadable(self, words: str) -> None:
        """Save which of the grid operator's limits cannot be read, and log a warning once.

        Args:
            words: These limits, as text; empty if all can be read.
        """
        fault = words and (
            f"cannot read a limit of the grid operator ({words}), so up to {self.failsafe_w:,} W"
            " are used: ask the operator for limits in kW"
        )
        if fault and fault != self.fault:
            self._log.warning(fault)
        self.fault = fault

    def _expect_heartbeat(self, since_s: float) -> None:
        self._capacity.expect_answer(CapacitySource.OPERATOR, since_s + self._rules.heartbeat_s)

    def _schedule_limits(self) -> None:
        """Schedule the limits that will apply if the grid operator sends nothing more."""
        limits = expected_limits(self._status, self._clock.story_s(), self._rules)
        self._capacity.schedule(CapacitySource.OPERATOR, limits)
        # Heartbeats alone do not end the failsafe limit, so they do not end its alert either.
        if self._status.state in {OperatorState.UNLIMITED, OperatorState.LIMITED}:
            self._expect_heartbeat(self._status.heard_s)
        if self._status.state is not self._logged_state:
            self._logged_state = self._status.state
            self._log.info(
                "the grid operator's limit has changed",
                state=str(self._logged_state),
                allowed_w=allowed_w(self._status, self._rules),
            )
