"""Decides when a shared line asks a device that does not answer.

Each unanswered request blocks the line for its whole timeout. So while other devices answer, a
silent one is only *probed*: with a single request, at growing intervals, and one device at a time.
"""

from dataclasses import dataclass

PROBE_INTERVAL_S = 10.0
"""The longest interval between two probes of a device, for each silent device on its line. [s]"""


@dataclass(slots=True)
class _Silence:
    reason: str
    since_s: float
    asked_s: float


class SilentUnits:
    """The devices on one line whose latest request got no answer. All times are real seconds."""

    def __init__(self) -> None:
        self.units: set[int] = set()
        """All devices on the line."""
        self._silences: dict[int, _Silence] = {}
        self._next_probe_at_s = 0.0

    def __contains__(self, unit: int) -> bool:
        return unit in self._silences

    @property
    def delay_others(self) -> bool:
        """Whether the line has a device that answers, and would have to wait for a probe."""
        return not self.units <= self._silences.keys()

    def reason(self, unit: int) -> str:
        """Return why a silent device's latest request has failed."""
        return self._silences[unit].reason

    def start_probe(self, unit: int, *, at_s: float, lasts_s: float) -> bool:
        """Return whether a silent device may be asked now; if so, the others' probes must wait.

        A device that has just fallen silent is asked again soon, because its car may be charging.

        Args:
            lasts_s: How long a probe without an answer blocks the line. The devices that answer get
                the same time afterwards.
        """
        silence = self._silences[unit]
        longest_s = PROBE_INTERVAL_S * len(self._silences)
        interval_s = min(silence.asked_s - silence.since_s, longest_s)
        if at_s < max(silence.asked_s + interval_s, self._next_probe_at_s):
            return False
        self._next_probe_at_s = at_s + 2 * lasts_s
        return True

    def record_silence(self, unit: int, reason: str, *, at_s: float) -> None:
        since_s = self._silences[unit].since_s if unit in self else at_s
        self._silences[unit] = _Silence(reason, since_s, at_s)

    def record_answer(self, unit: int) -> None:
        if unit not in self:
            return
        if not self.delay_others:  # The line itself may have been down, so all are probed soon.
            for each in self._silences.values():
                each.since_s = each.asked_s
        del self._silences[unit]
        self._next_probe_at_s = 0.0
