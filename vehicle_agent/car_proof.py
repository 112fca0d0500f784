"""The proof that a charger gives its energy to the agent's own car.

A site sees a cable, but not whose car it belongs to. So the car itself must report that it charges.
It could do that anywhere, so the agent then pauses the charge, and the car must report that, too.

The caller passes each meter value to `detect_missing`, and pauses the charge while `needs_pause`
is true. Only if the outlet cannot pause, the first report is the whole proof.
"""

from ledger_core.units import US_PER_S
from tangleway.runtime import Clock
from vehicle_agent.drivers import CarValue, MqttCar

PROOF_S = 120.0
"""How long energy may flow before the car reports that it charges. After that, it probably flows
into another car. [real s]"""

SLOW_SOURCE_FACTOR = 6
"""How many times as long a slow source may take: Home Assistant polls a Tesla every ten minutes."""

READING_S = 30.0
"""Longest time between two meter values that counts as flowing energy. A longer one contains a
pause of the site. [real s]"""

PAUSE_BEGINS_US = 180 * US_PER_S
"""How long energy may still flow after a pause was requested, with the next voucher. If an outlet
cannot pause, the car's first report is all that is known. [µs]"""

SAME_CABLE_US = 10 * US_PER_S
"""Largest difference between two measurements of when the same cable was plugged in. Sites report
whole seconds, and their answers take time. [µs]"""


class CarProof:
    """Checks during purchases that the energy flows into the agent's own car.

    One proof is enough until the cable is unplugged. So the site may pause, the car's
    data may be missing for a while, and a charge may be interrupted and continued.

    Args:
        clock: Real time.
        is_slow: Whether the car's reports may be ten minutes late. Then each report may take
            longer, and the pause lasts until it has come.
    """

    def __init__(self, car: MqttCar, clock: Clock, *, is_slow: bool = False) -> None:
        self._is_slow = is_slow
        self._car = car
        self._clock = clock
        self._plugged_us = 0
        self.is_given = False
        """Whether the car has given the proof since its cable was plugged in."""
        self._paused_us = 0  # When the pause began; 0 outside of it.
        self._flowed_us = 0  # How long energy has flowed since the cable was plugged in.
        self._energy_wh = 0
        self._increased_at_us = 0  # When `_energy_wh` has last increased, or was last 0.

    def begin(self, plugged_us: int) -> None:
        """Start to check a new purchase.

        Args:
            plugged_us: When the cable was plugged in, as seen by the site. [µs since the Unix
                epoch]
        """
        if abs(plugged_us - self._plugged_us) > SAME_CABLE_US:
            self._plugged_us = plugged_us
            self.is_given = False
            self._flowed_us = 0
        self._energy_wh, self._increased_at_us = 0, self._clock.now_us()
        self._paused_us = 0

    @property
    def needs_pause(self) -> bool:
        """Whether the charge must pause now, until the car reports that."""
        return self._paused_us > 0 and not self.is_given

    def detect_missing(self, energy_wh: int) -> bool:
        """Return whether energy has flowed for too long without a proof from the car.

        This also advances the proof: it may set `needs_pause` or `is_given`.

        Args:
            energy_wh: The energy that the purchase has delivered so far. [Wh]
        """
        now_us = self._clock.now_us()
        if energy_wh > self._energy_wh:
            self._flowed_us += min(now_us - self._increased_at_us, int(READING_S * US_PER_S))
        if energy_wh > self._energy_wh or not energy_wh:  # The time before the start is no flow.
            self._energy_wh, self._increased_at_us = energy_wh, now_us

        if self.needs_pause:
            return self._misses_pause(now_us)

        # An older report may be from the car's last charge.
        age_s = (now_us - self._plugged_us) / US_PER_S
        if not self.is_given and self._car.read(CarValue.CHARGING, within_s=age_s):
            # The car reports that it charges. The pause follows as soon as energy has flowed here.
            self._paused_us = now_us if energy_wh else 0
            return False

        return not self.is_given and self._flowed_us > self._report_within_us()

    def _report_within_us(self) -> float:
        """Return how long the car may take to report a change. [µs]"""
        may_be_late = self._is_slow and self._car.last(CarValue.PLUGGED) != 0
        return PROOF_S * US_PER_S * (SLOW_SOURCE_FACTOR if may_be_late else 1)

    def _misses_pause(self, now_us: int) -> bool:
        """Return whether the car has had its time to report the pause, and has not.

        The proof is given here, if the car has reported the pause or the outlet cannot pause.
        """
        cannot_pause = self._increased_at_us > self._paused_us + PAUSE_BEGINS_US
        self.is_given = cannot_pause or self._car.last(CarValue.CHARGING) == 0
        stopped_us = max(self._paused_us, self._increased_at_us)
        return not self.is_given and now_us > stopped_us + self._report_within_us()
