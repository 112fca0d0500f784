"""The alert of a town whose node accepts nothing, because its ledger may be an old copy."""

from collections.abc import Collection, Sequence
from pathlib import Path

from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.network import LEDGER_BEHIND
from tangleway.node.store import Doubt, DoubtReason, longest_ledgers
from tangleway.operations.machines.machine import DATABASE, is_machine
from tangleway.operations.machines.restoring import rebuilding_command, validators_beside

WAITING_S = 20.0
"""How long a node may wait for its validators without an alert: twice what they get. [s]"""

REPORTS_S = 10.0
"""How long further validators get to report an even longer ledger. [s]"""

WAITING = (
    "it may be an old copy, so no payment is accepted until the validators have answered{missing}:"
    " start them with the current invitation, and with --accept-copy if several were restored or"
    " moved; if one is lost for good, restart one ledger run with --accept-copy, which gives up the"
    " payments that only this validator has"
)


class CopyAlert:
    """Turns a ledger's copy mark into an alert.

    Args:
        folder: The folder that `ledger run` was given.
        place: This machine's name for people.
    """

    def __init__(self, folder: Path, *, place: str = "this machine") -> None:
        self._folder = folder.resolve()
        self._place = place
        self._longest_size: int | None = None  # 0 while no validator has reported one
        self._since_s = 0.0
        self._is_reported = False
        self._problems: dict[str, str] = {}

    def present(
        self, doubts: Collection[Doubt], now_s: float, *, awaited: Sequence[str] | None = None
    ) -> Faults:
        """Return the problem by its subject, which stays the same until a longer ledger is known.

        Args:
            awaited: The validators that have not answered the node.
        """
        if not awaited and all(each.reason is DoubtReason.STARTING for each in doubts):
            self._longest_size = None
            self._problems = {}
            return Faults()

        longest = longest_ledgers(doubts)
        if (size := longest[0].size if longest else 0) != self._longest_size:
            self._longest_size = size
            self._since_s = now_s
            self._is_reported = False
        if not self._is_reported and now_s - self._since_s >= (REPORTS_S if size else WAITING_S):
            self._problems = self._old_copy_problem(longest) if size else {}
            self._is_reported = True
        if self._is_reported and not size:
            missing = f" (missing: {', '.join(awaited)})" if awaited else ""
            self._problems = {"ledger": WAITING.format(missing=missing)}
        return Faults({about: LEDGER_BEHIND.quoting(it) for about, it in self._problems.items()})

    def _old_copy_problem(self, longest: list[Doubt]) -> dict[str, str]:
        beside = validators_beside(self._folder)
        _, name, size = next((each for each in longest if each.validator in beside), longest[0])
        copy = beside.get(name, self._folder.with_name(name))
        command = rebuilding_command(self._folder, newer=[copy])
        steps = "" if name in beside else f"copy its folder to {copy}, and "
        if is_machine(self._folder) and not (self._folder / DATABASE).exists():
            steps += "with a new and empty database as URL, "
        # Viewers know an alert by its subject, and would not report a new text alone.
        return {
            f"validator {name}": f"it has a longer ledger, with {size} transactions, so no payment"
            f" is accepted: on {self._place}, {steps}continue from it with {command}"
        }
