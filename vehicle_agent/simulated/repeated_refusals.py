"""Slows down an itinerary function that keeps choosing a step that is refused.

It may be waiting for a lower price, so the car never stops trying.
"""

from ledger_core.units import S_PER_HOUR, S_PER_MINUTE

PAUSES_S = {0: S_PER_MINUTE, 60: 10 * S_PER_MINUTE, 198: 3 * S_PER_HOUR}
"""The pause after a step that was given up, by the number of earlier refusals in a row: a minute
for an hour, then ten minutes until a day has passed, then three hours. [simulated s]"""

IN_A_ROW_S = 600
"""A refusal that comes this long after the end of the pause begins a new row. [simulated s]"""


class RepeatedRefusals:
    """Counts for each kind of step, because a function may drive between its tries."""

    def __init__(self) -> None:
        self._rows: dict[type, tuple[int, float]] = {}  # Their lengths, and their deadlines.
        self.pause_s: float = PAUSES_S[0]
        """The pause after the latest refusal. [simulated s]"""

    def record(self, kind: type, *, reason: str, now_s: float) -> str:
        """Record how a step has ended. Return a warning if it has been refused for a day.

        Args:
            reason: Why it was given up; empty if it was not.
        """
        count, deadline_s = self._rows.pop(kind, (0, 0.0))
        if not reason:
            return ""
        count = count if now_s <= deadline_s else 0
        self.pause_s = max(pause_s for first, pause_s in PAUSES_S.items() if count >= first)
        self._rows[kind] = count + 1, now_s + self.pause_s + IN_A_ROW_S
        if count != max(PAUSES_S):
            return ""
        return (
            f"its itinerary has repeated a refused step for a day ({reason}), so it now tries"
            " every three hours: let the function look at `skipped`"
        )
