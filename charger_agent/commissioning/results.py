"""The results of checking a device."""

from enum import StrEnum

import msgspec

from charger_agent.drivers import (
    DeviceFacts,
    FailSafe,
)


class CheckVerdict(StrEnum):
    """The result of a check."""

    OK = "ok"
    WARNING = "warning"
    """The outlet works, but something should be improved."""
    FAILED = "failed"
    SKIPPED = "skipped"
    AWAY = "away"
    """The device could not be reached."""


class Check(msgspec.Struct, frozen=True, kw_only=True):
    """One check, with the measured value."""

    name: str
    """The check's name."""
    verdict: CheckVerdict
    """The check's result."""
    text: str
    """The result, in one sentence."""
    measured: float | None = None
    """The measured duration or clock error; None if the check measures neither. [s]"""


class OutletCheckup(msgspec.Struct, frozen=True, kw_only=True):
    """The results for one outlet."""

    outlet: str
    """The outlet's name."""
    driver: str
    """The driver's name."""
    checks: tuple[Check, ...]
    """All checks, in order."""
    capabilities: tuple[str, ...] = ()
    """The device's optional capabilities."""
    fail_safe: FailSafe | None = None
    """What the device does if it loses the connection to the agent."""
    facts: DeviceFacts | None = None
    """The device's data about itself."""

    @property
    def is_away(self) -> bool:
        """Whether the device could not be reached."""
        return any(check.verdict is CheckVerdict.AWAY for check in self.checks)

    @property
    def has_warned(self) -> bool:
        """Whether any check has a warning."""
        return any(check.verdict is CheckVerdict.WARNING for check in self.checks)

    @property
    def has_failed(self) -> bool:
        """Whether any check has failed."""
        return any(check.verdict is CheckVerdict.FAILED for check in self.checks)


class CheckReport:
    """The checks of one outlet so far, in order."""

    def __init__(self) -> None:
        self.checks: list[Check] = []

    def has(self, name: str, verdict: CheckVerdict) -> bool:
        """Return whether a check whose name starts with `name` has had this result."""
        return any(each.name.startswith(name) and each.verdict is verdict for each in self.checks)

    def if_measured(self, name: str) -> CheckVerdict:
        """Return the result for a statement that holds only if another check has passed."""
        return CheckVerdict.OK if self.has(name, CheckVerdict.OK) else CheckVerdict.SKIPPED

    def add(
        self, name: str, verdict: CheckVerdict, text: str, *, measured: float | None = None
    ) -> None:
        self.checks.append(Check(name=name, verdict=verdict, text=text, measured=measured))

    def add_measured(self, name: str, is_fine: bool, *, text: str, measured: float) -> None:
        self.add(name, CheckVerdict.OK if is_fine else CheckVerdict.FAILED, text, measured=measured)

    def add_time(
        self,
        name: str,
        took_s: float | None,
        *,
        text: str,
        acceptable_s: float,
        good: CheckVerdict = CheckVerdict.OK,
    ) -> None:
        """Report how long something took, and whether this was too long.

        Args:
            took_s: The measured time; None if the expected event did not occur. [s]
            text: The result, with `{}` for the time.
            acceptable_s: The longest acceptable time. [s]
            good: The check's result if the time is acceptable.
        """
        if took_s is None:
            self.add(
                name,
                CheckVerdict.FAILED,
                f"it ignores the command; expected: {text.format('some seconds')}",
            )
        else:
            verdict = good if took_s <= acceptable_s else CheckVerdict.FAILED
            self.add(name, verdict, text.format(f"{took_s:.1f} s"), measured=took_s)
