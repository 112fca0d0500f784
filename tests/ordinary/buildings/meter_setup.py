"""How an owner has set up a building's meter, and which alert a mistake must raise.

The generators of buildings and of sites share this. It uses none of the product's code.
"""

import json
from dataclasses import dataclass

KILOWATTS, WRONG_PATH = "kilowatts", "wrong path"
MISSING_PHASES, SEVERAL_TOPICS = "missing phases", "several topics"
AMPERES, NO_OUTLETS = "amperes", "no outlets"

MISTAKES = (KILOWATTS, WRONG_PATH, MISSING_PHASES, SEVERAL_TOPICS)
"""The mistakes that both generators draw."""

VOLTS = 230

ALERTS = {
    KILOWATTS: "has never shown more than",
    WRONG_PATH: "has never shown more than",
    MISSING_PHASES: "of the supply's 3 phases",
    SEVERAL_TOPICS: "several topics",
    AMPERES: "has never shown more than",
    NO_OUTLETS: "does not show the cars",
}
"""Words from the alert that each mistake must raise."""

CHARGED_W, CHARGED_S = 1_000, 300
"""A wrong unit or path shows only once cars have drawn more than this power for this long."""

PLAIN_KEYS = ("sum", "l1", "l2", "l3")
OBIS_KEYS = ("16.7.0", "36.7.0", "56.7.0", "76.7.0")


@dataclass(frozen=True)
class MeterSetup:
    channels: int = 0
    """The number of `phase_paths` on a single-phase supply; 0 for a `path`."""
    first_channel: int = 0
    """The channel that measures such a supply. The others show 0."""
    has_dots: bool = False
    mistake: str = ""
    listed: int = 3
    """The number of `phase_paths` on a three-phase supply."""

    @property
    def _keys(self):
        return OBIS_KEYS if self.has_dots else PLAIN_KEYS

    def options(self, *, by_phase):
        """Return the options of the `mqtt` driver, apart from its broker."""
        if self.mistake == SEVERAL_TOPICS:
            return {"topic": "meter/+/power"}
        count = self.listed if by_phase or self.mistake == MISSING_PHASES else self.channels
        paths = {"phase_paths": list(self._keys[1:][:count])} if count else {"path": self._keys[0]}
        return {"topic": "meter", **paths}

    def messages(self, total_w, phases_w):
        """Return the topics and payloads with which the meter reports its values."""
        if len(phases_w) == 1:
            phases_w = [phases_w[0] * (each == self.first_channel) for each in range(3)]
        if self.mistake == SEVERAL_TOPICS:
            return [(f"meter/{it}/power", str(w).encode()) for it, w in enumerate(phases_w)]
        if self.mistake == AMPERES:  # A current has no sign.
            phases_w = [abs(each) / VOLTS for each in phases_w]
            total_w = sum(phases_w)

        # A wrong path leads to zeros, as the phases of a HomeWizard do on a grid of 3 x 230 V.
        factor = {KILOWATTS: 0.001, WRONG_PATH: 0}.get(self.mistake, 1)
        values = (round(each * factor, 3) for each in (total_w, *phases_w))
        return [("meter", json.dumps(dict(zip(self._keys, values, strict=True))).encode())]


def generated_setup(chance, *, phases, mistake_share):
    channels = chance.choice((0, 1, 3, 3)) if phases == 1 else 0
    mistakes = [each for each in MISTAKES if phases == 3 or each != MISSING_PHASES]
    mistake = chance.choice(mistakes) if chance.random() < mistake_share else ""
    return MeterSetup(
        channels=channels,
        first_channel=chance.choice((0, 0, 1, 2)) if channels == 3 else 0,
        has_dots=chance.random() < 0.2,
        mistake=mistake,
        listed=chance.choice((1, 2)) if mistake == MISSING_PHASES else 3,
    )


def evident_at_s(mistake, cars_w):
    """Return when a mistake can be known, from the cars' power in each second; None if never."""
    if mistake == NO_OUTLETS:  # A battery, the sun or a load can hide each step of the cars.
        return None
    if mistake not in {KILOWATTS, WRONG_PATH, AMPERES}:
        return 0
    charging_s = [at_s for at_s, power_w in enumerate(cars_w) if power_w > CHARGED_W]
    # An outlet's slow meter may hide a minute of a charge.
    return next(iter(charging_s[CHARGED_S + 60 :]), None)
