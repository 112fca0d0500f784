"""What evcc's messages say about one loadpoint (wallbox): its values, and who changed its mode.

evcc changes a mode by itself when it starts, when a car leaves, and when it recognises a car. Its
messages do not name the author of a change, but these events are published right beside it. Any
other change is a person's.
"""

import math

TOTAL = "chargeTotalImport"
"""evcc's key for the total energy, which is what the buyer pays for. [kWh]"""

SESSION = "sessionEnergy"
"""evcc's key for the energy since the car was plugged in, or since evcc has started. [Wh]"""

ERASED = ("mode", "connected", TOTAL)
"""Keys whose values evcc erases only when it stops or starts."""

SAME_EVENT_S = 2.0
"""Longest time between a change of the mode and the message about its cause. [real s]"""

SAME_TURN_S = 0.3
"""A mode that follows the cable's state within this time is part of evcc's own update. [real s]"""


class Loadpoint:
    """The latest values of a loadpoint. All times are simulated time.

    Args:
        speed: The simulated seconds per real second.
    """

    def __init__(self, speed: float) -> None:
        self._speed = speed
        self._values: dict[str, str] = {}
        self._received_at_s: dict[str, float] = {}
        self.is_down = False
        """Whether evcc has stopped or lost its broker, and has not published its mode since."""
        self.is_in_turn = False
        """Whether evcc has read the cable. The mode follows just before it controls the wallbox."""

    def store(self, key: str, value: str, *, at_s: float) -> None:
        """Store a value. If evcc erases one, as at each stop and start, the last one stays."""
        if value:
            self._values[key] = value
            self._received_at_s[key] = at_s
            self.is_down &= key != "mode"
            self.is_in_turn = key == "connected" or (self.is_in_turn and key != "mode")
        elif key in ERASED:
            self.is_down = True
            self._values[SESSION] = "0"

    def text(self, key: str) -> str:
        """Return a value; empty if evcc has published none."""
        return self._values.get(key, "")

    def number(self, key: str, default: float = 0.0) -> float:
        """Return a value as a number, or the default if it is none."""
        try:
            value = float(self.text(key))
        except ValueError:
            return default
        return value if math.isfinite(value) else default

    def received_at_s(self, key: str) -> float:
        """Return when a value last arrived; minus infinity if it never has."""
        return self._received_at_s.get(key, -math.inf)

    @property
    def has_car(self) -> bool:
        return self.text("connected") == "true"

    @property
    def session_wh(self) -> float:
        """The connected car's energy; evcc shows that of the last car until the next one comes."""
        return self.number(SESSION) if self.has_car else 0.0

    @property
    def least_a(self) -> int:
        """The lowest current that evcc accepts for the loadpoint and its car. [A]"""
        return math.ceil(max(self.number("minCurrent"), self.number("effectiveMinCurrent")))

    def is_own_change(self, mode: str, *, at_s: float) -> bool:
        """Return whether evcc has set a new mode by itself, judging from the messages before it."""
        has_recognised_car = at_s - self.received_at_s("vehicleName") <= SAME_EVENT_S * self._speed
        is_in_turn = at_s - self.received_at_s("connected") <= SAME_TURN_S * self._speed
        # A person may click at any moment, and must be able to start or stop with the first click.
        return self.is_down or has_recognised_car or (is_in_turn and mode not in ("off", "now"))
