"""A power that a feeder receives on a topic, and whether it can still be trusted."""

from collections.abc import Callable

from tangleway.alerts.kinds.grid import (
    FEEDER_INPUT_IMPLAUSIBLE,
    FEEDER_INPUT_SILENT,
    FEEDER_INPUT_UNREADABLE,
)
from tangleway.capacity import PowerOptions, ReportedPower
from tangleway.extras.grid.plausible_power import PlausiblePower
from tangleway.runtime import Runtime


class PowerTopic:
    """Passes on each power, or None as soon as the value is unreadable, implausible or silent.

    Args:
        name: What is reported, as in the names of its settings: `others`, `limit` or `load`.
        apply: Takes the power. [W]
        instead: What the feeder does without a value, for the alert.
        plausible: Finds error codes, on a topic whose power may be negative.
    """

    def __init__(
        self,
        name: str,
        runtime: Runtime,
        *,
        options: PowerOptions,
        silent_s: float,
        apply: Callable[[int | None], None],
        instead: str,
        plausible: PlausiblePower | None = None,
    ) -> None:
        self._name = name
        self._runtime = runtime
        self._reported = ReportedPower(options, runtime.log)
        self._silent_s = silent_s
        self._apply = apply
        self._instead = instead
        self._plausible = plausible
        self._received_s = runtime.clock.story_s()
        apply(None)

    def receive(self, _topic: str, payload: bytes) -> None:
        self._received_s = self._runtime.clock.story_s()
        phases = self._reported.power_w(payload)
        power_w = None if phases is None else phases.busiest_w
        is_plausible = self._plausible is None or self._plausible.accepts(phases)
        # Homes may feed in, but a negative limit is an error code.
        if power_w is None or (power_w < 0 and self._name == "limit"):
            self._apply(None)
            problem = FEEDER_INPUT_UNREADABLE(name=self._name, instead=self._instead)
        elif not is_plausible:
            self._apply(None)
            problem = FEEDER_INPUT_IMPLAUSIBLE(name=self._name, instead=self._instead)
        else:
            self._apply(round(power_w))
            problem = None
        self._runtime.faults.replace(f"{self._name}_topic", problem)

    def check_silence(self) -> None:
        if self._runtime.clock.story_s() - self._received_s > self._silent_s:
            self._apply(None)
            problem = FEEDER_INPUT_SILENT(instead=self._instead)
            self._runtime.faults.replace(f"{self._name}_topic", problem)
