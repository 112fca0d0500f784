"""The proof that a charger gives its energy to the agent's own car.

A site sees a cable, but not whose car it belongs to. So the car itself must report that it charges.
It could do that anywhere, so the agent then pauses the charge and continues it, and the car must
report both. These three reports are the *steps* of the proof.

The caller passes each meter value to `detect_missing`, and pauses the charge while `needs_pause`
is true. If the outlet `ignores_pause`, the caller ends the purchase instead, calls
`await_pause_report`, and buys again.

Each cable gets energy while its proof is due. So `allows` limits that across cables.
"""

from contextlib import suppress
from enum import Enum, auto

from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.runtime import Clock
from vehicle_agent.drivers import CarSignals, CarValue

PROOF_S = 120.0
"""How long the car may take to report each step. After that, the energy probably flows into another
car. [real s]"""

SLOW_SOURCE_FACTOR = 6
"""How many times as long a slow source may take: Home Assistant polls a Tesla every ten minutes."""

READING_S = 30.0
"""Longest time between two meter values that counts as flowing energy. A longer one contains a
pause of the site. [real s]"""

PAUSE_BEGINS_US = 90 * US_PER_S
"""How long the meter may still rise after a pause was requested: the request goes with the next
voucher, and some stations report only once a minute. [µs]"""

SAME_CABLE_US = 10 * US_PER_S
"""Largest difference between two measurements of when the same cable was plugged in. Sites report
whole seconds, and their answers take time. [µs]"""

UNPROVED_FACTOR = 2
"""How many times the time for one report all cables without a proof may get energy together."""

CABLES_PER_REPORT = 4
"""Each cable counts as this fraction of the time for one report, because it may cost a fee."""

UNPROVED_KEPT_US = 6 * S_PER_HOUR * US_PER_S
"""How long such cables count, unless the car reports a drive: its data may miss one. [µs]"""


class _Step(Enum):
    """What the car has to report next."""

    START = auto()
    PAUSE = auto()
    CONTINUATION = auto()
    NOTHING = auto()


class CarProof:
    """Checks during purchases that the energy flows into the agent's own car.

    One proof is enough until the cable is unplugged. So the site may pause, the car's
    data may be missing for a while, and a charge may be interrupted and continued.

    Args:
        clock: Real time.
        is_slow: Whether the car's reports may be ten minutes late. Then each report may take
            longer, and the pause lasts until it has come.
    """

    def __init__(self, car: CarSignals, clock: Clock, *, is_slow: bool = False) -> None:
        self._is_slow = is_slow
        self._car = car
        self._clock = clock
        self._plugged_us = 0
        self._step = _Step.START
        self._step_began_us = 0
        self._flowed_us = 0  # How long energy has flowed in this step.
        self._unproved_us = 0  # How long it has flowed without a proof, for all recent cables.
        self._energy_wh = 0
        self._increased_at_us = 0  # When `_energy_wh` has last increased, or was last 0.

    def allows(self, plugged_us: int) -> bool:
        """Return whether a cable may get energy: not after too many without a proof."""
        if self._clock.now_us() > self._increased_at_us + UNPROVED_KEPT_US:
            self.forget_cables()
        most_us = UNPROVED_FACTOR * self._report_within_s() * US_PER_S
        return self._is_same_cable(plugged_us) or self._unproved_us < most_us

    def forget_cables(self) -> None:
        """Forget the cables without a proof, because the car has reported a drive."""
        self._unproved_us = 0

    def forget_proof(self) -> None:
        """Let the next purchase need its own proof, because it is for another outlet."""
        self._plugged_us = 0

    def begin(self, plugged_us: int, *, is_given: bool = False) -> None:
        """Start to check a new purchase.

        Args:
            plugged_us: When the cable was plugged in, as seen by the site. [µs since the Unix
                epoch]
            is_given: Whether the car has given the proof for this cable before a restart.
        """
        if not self._is_same_cable(plugged_us):
            self._plugged_us = plugged_us
            self._unproved_us += int(self._report_within_s() * US_PER_S / CABLES_PER_REPORT)
            self._go_to(_Step.NOTHING if is_given else _Step.START)
        elif self.needs_pause:
            self._go_to(_Step.START)
        self._energy_wh, self._increased_at_us = 0, self._clock.now_us()

    @property
    def is_given(self) -> bool:
        """Whether the car has given the proof since its cable was plugged in."""
        return self._step is _Step.NOTHING

    @property
    def needs_pause(self) -> bool:
        """Whether the charge must pause now, until the car reports that."""
        return self._step is _Step.PAUSE

    @property
    def ignores_pause(self) -> bool:
        """Whether energy still flows, long after the pause was requested."""
        return self.needs_pause and self._increased_at_us > self._step_began_us + PAUSE_BEGINS_US

    def detect_missing(self, energy_wh: int) -> bool:
        """Return whether the car has had its time for a report, and has not sent it.

        This also advances the proof: it may change `needs_pause` or `is_given`.

        Args:
            energy_wh: The energy that the purchase has delivered so far. [Wh]
        """
        now_us = self._clock.now_us()
        if energy_wh > self._energy_wh:
            flowed_us = min(now_us - self._increased_at_us, int(READING_S * US_PER_S))
            self._flowed_us += flowed_us
            self._unproved_us += flowed_us
        if energy_wh > self._energy_wh or not energy_wh:  # The time before the start is no flow.
            self._energy_wh, self._increased_at_us = energy_wh, now_us

        self._advance()
        if self.is_given:
            self.forget_cables()
            return False
        if self.needs_pause:
            paused_us = now_us - max(self._step_began_us, self._increased_at_us)
            return paused_us > self._report_within_s() * US_PER_S
        return self._flowed_us > self._report_within_s() * US_PER_S

    async def await_pause_report(self) -> bool:
        """Return whether the car reports in time that a purchase was ended for the pause."""
        with suppress(TimeoutError):
            async with self._clock.timeout(self._report_within_s()):
                while self._car.last(CarValue.CHARGING) != 0:
                    await self._car.changed()
        self._advance()
        return not self.needs_pause

    def _advance(self) -> None:
        """Go to the next step if the car has reported this one."""
        # An older report may be from the car's last charge.
        age_s = (self._clock.now_us() - self._plugged_us) / US_PER_S
        charges_now = self._energy_wh > 0 and self._car.read(CarValue.CHARGING, within_s=age_s)

        if self._step is _Step.START and charges_now:
            self._go_to(_Step.PAUSE)
        elif self._step is _Step.PAUSE and self._car.last(CarValue.CHARGING) == 0:
            self._go_to(_Step.CONTINUATION)
        elif self._step is _Step.CONTINUATION and charges_now:
            self._go_to(_Step.NOTHING)

    def _is_same_cable(self, plugged_us: int) -> bool:
        return abs(plugged_us - self._plugged_us) <= SAME_CABLE_US

    def _go_to(self, step: _Step) -> None:
        self._step, self._step_began_us, self._flowed_us = step, self._clock.now_us(), 0

    def _report_within_s(self) -> float:
        """Return how long the car may take to report a change. [real s]"""
        may_be_late = self._is_slow and self._car.last(CarValue.PLUGGED) != 0
        return PROOF_S * (SLOW_SOURCE_FACTOR if may_be_late else 1)
