"""Adds up meter values that arrive in parts: by phase, or by interval."""

from dataclasses import replace

from charger_agent.drivers.ocpp.meter.samples import Register, Sample, sum_registers


class SinglePhases:
    """The phases of a meter whose station reports each one separately, and no total.

    They arrive in rounds, and are added when the last one has arrived. A phase that is missing in a
    round is off: its power is 0, and its register keeps its value.
    """

    def __init__(self) -> None:
        self._registers: dict[str, Register] = {}
        self._powers: dict[str, int] = {}
        self._order: list[str] = []  # the order in which the phases arrive in a round
        self._round: set[str] = set()  # the phases that have arrived in the current round

    def with_totals(self, sample: Sample) -> Sample:
        """Return a sample with totals, calculated from the phases that have arrived so far.

        Until the last phase of a round arrives, the result has neither a register value nor a
        power.

        Args:
            sample: Any sample; one with totals is returned unchanged.
        """
        # A dictionary, since the order of the phases counts.
        phases = {phase: None for phase, _ in (*sample.phase_registers, *sample.phase_powers)}
        if not phases:
            return sample

        # A phase that arrives again begins a new round.
        if not self._round.isdisjoint(phases):
            # Phases that were missing in the finished round are off, and no longer awaited.
            self._order = [
                phase for phase in self._order if phase in self._round or phase in phases
            ]
            self._round = set()
        self._round |= set(phases)
        self._order += [phase for phase in phases if phase not in self._order]
        self._registers |= dict(sample.phase_registers)
        self._powers |= dict(sample.phase_powers)
        if self._order[-1] not in phases:
            return replace(sample, registers=(), power_w=None)

        if sample.phase_registers:
            sample = replace(sample, registers=(sum_registers(self._registers.values()),))
        if sample.phase_powers:
            powers = [power_w for phase, power_w in self._powers.items() if phase in self._order]
            sample = replace(sample, power_w=sum(powers))
        return sample


class IntervalSum:
    """The energy of a transaction whose station reports only the energy of intervals.

    Some stations count from the previous value. Others count from the previous periodic value, even
    if another value was requested in between. So a requested value counts only until the next
    periodic one, which may include it.
    """

    def __init__(self) -> None:
        self._periodic_wh = 0.0
        self._requested_wh = 0.0

    def add(self, interval_wh: float, *, is_asked_for: bool) -> float:
        """Add the energy of an interval, and return the total. [Wh]"""
        if is_asked_for:
            self._requested_wh = max(self._requested_wh, interval_wh)
        else:
            includes_requested = interval_wh >= self._requested_wh
            self._periodic_wh += interval_wh + (0.0 if includes_requested else self._requested_wh)
            self._requested_wh = 0.0
        return self._periodic_wh + self._requested_wh
