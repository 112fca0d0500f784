"""What a viewer lets its user do to the town, and why not.

A simulated town, a run with real processes and a recording each answer this differently. Keys ask
first, so that none of them does nothing in silence.
"""

from collections.abc import Mapping
from enum import Enum, auto
from pathlib import Path
from typing import Protocol


class Ability(Enum):
    """Something that only some viewers can do."""

    PAUSE = auto()
    """Stop the time itself, not only the screen."""
    SPEED = auto()
    SEEK = auto()
    """Go to another time."""
    CHANGE = auto()
    SAVE = auto()


class Steering(Protocol):
    """The control over what a viewer shows."""

    def refusal(self, ability: Ability) -> str:
        """Return why something is impossible now, and what to do; empty if it is possible."""

    async def change(self, row: Mapping[str, object]) -> None:
        """Make a change now: a row of a scenario's list `change`, without `at_s`.

        Raises:
            TanglewayError: It is refused, and nothing has changed.
        """

    async def save(self, path: Path) -> None:
        """Write the scenario with all its changes.

        Raises:
            TanglewayError: It cannot be written.
        """


class Unsteered:
    """The steering of a viewer that changes nothing.

    Args:
        refusals: The reason for each ability that it lacks; always for `CHANGE` and `SAVE`.
    """

    def __init__(self, refusals: Mapping[Ability, str]) -> None:
        self._refusals = refusals

    def refusal(self, ability: Ability) -> str:
        """See `Steering`."""
        return self._refusals.get(ability, "")

    async def change(self, row: Mapping[str, object]) -> None:
        """Raise an `InputError` with the reason."""
        raise self._error(Ability.CHANGE)

    async def save(self, path: Path) -> None:
        """Raise an `InputError` with the reason."""
        raise self._error(Ability.SAVE)

    def _error(self, ability: Ability) -> Exception:
        from ledger_core import InputError  # The first frame is drawn without it.

        return InputError(self.refusal(ability))


OPENING = Unsteered(dict.fromkeys(Ability, "the dashboard is still starting: try again"))

LIVE_DATA = Unsteered(
    {
        Ability.PAUSE: "only the screen stands still: Space lets it continue",
        **dict.fromkeys(
            (Ability.SPEED, Ability.SEEK),
            "only a recording can be rewound or played faster: open one with --replay FILE",
        ),
        **dict.fromkeys(
            (Ability.CHANGE, Ability.SAVE),
            "this dashboard only watches: to steer, use tangleway simulate --watch SCENARIO",
        ),
    }
)

RECORDED = Unsteered(
    dict.fromkeys(
        (Ability.CHANGE, Ability.SAVE),
        "a recording cannot be changed: play its scenario with tangleway simulate --watch SCENARIO",
    )
)
