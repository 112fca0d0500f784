"""The values that a car's data source reports, with their times."""

import re
from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple


class CarValue(StrEnum):
    """A value about the car."""

    CHARGE = "charge"
    """State of charge. [%]"""
    PLUGGED = "plugged"
    """Whether a cable is plugged in, 0 or 1."""
    CHARGING = "charging"
    """Whether the battery charges, 0 or 1."""


class CarReading(NamedTuple):
    """A reported value."""

    value: float
    reported_us: int
    """When the value was reported; 0 if unknown. [µs since the Unix epoch]"""


class CarState(StrEnum):
    """What a word from a car means."""

    YES = "yes"
    NO = "no"
    UNPLUGGED = "unplugged"
    PLUGGED = "plugged"
    """A cable is in, but the battery does not charge."""
    CHARGING = "charging"
    IDLE = "idle"
    """The battery does not charge, with or without a cable."""
    UNKNOWN = "unknown"
    """The source has no data now."""


_WORDS_BY_STATE = {
    CarState.YES: "true on yes",
    CarState.NO: "false off no",
    CarState.UNPLUGGED: """
        unplugged disconnected not_connected not_plugged not_plugged_in connect_cable driving
        not_ready_for_charging""",
    CarState.PLUGGED: """
        plugged plugged_in connected connected_ac connected_dc locked engaged stopped complete
        completed no_power paused suspended ready_for_charging waiting waiting_for_charging
        plugged_waiting_for_charge waiting_for_a_planned_charge waiting_for_current_charge
        conserving conservation fully_charged finished_fully_charged finished_not_full
        target_reached charging_paused charging_interrupted timer_wait prepare initialization
        charge_purpose_reached_and_conservation
        charge_purpose_reached_and_not_conservation_charging""",
    CarState.CHARGING: """
        charging starting in_progress charge_in_progress charging_active charging_ac charging_dc
        ac_charging dc_charging fast_charging slow_charging smart_charging top_off""",
    CarState.IDLE: """
        idle not_charging no_charging not_in_charge done finished charge_ended charging_ended
        scheduled discharging error fault failure charge_error charging_error energy_flap_opened
        online asleep default""",
    CarState.UNKNOWN: """
        unknown unavailable none null nil nan invalid unsupported unspecified offline plug_unknown
        plug_error""",
}
"""The words of common cars and their integrations, such as Tesla, Volvo, Renault, BMW and VW."""


def _normalised(word: str) -> str:
    """Return a word without case, quotes and separators: `NoPower` equals `no_power`."""
    return re.sub(r"[\W_]+", "", word.casefold())


STATES = {
    _normalised(word): state for state, text in _WORDS_BY_STATE.items() for word in text.split()
}

VALUES = {
    CarState.YES: {CarValue.PLUGGED: 1.0, CarValue.CHARGING: 1.0},
    CarState.NO: {CarValue.PLUGGED: 0.0, CarValue.CHARGING: 0.0},
    CarState.UNPLUGGED: {CarValue.PLUGGED: 0.0, CarValue.CHARGING: 0.0},
    CarState.PLUGGED: {CarValue.PLUGGED: 1.0, CarValue.CHARGING: 0.0},
    CarState.CHARGING: {CarValue.PLUGGED: 1.0, CarValue.CHARGING: 1.0},
    CarState.IDLE: {CarValue.CHARGING: 0.0},
    CarState.UNKNOWN: {},
}
"""What each state says about cable and battery. So one topic can serve for both."""

NUMBER = re.compile(r"""["']?\s*(-?\d{1,9}(?:[.,]\d{1,20})?)\s*(?:%|k?W|A)?\s*["']?""")
"""A number, perhaps in quotes, with a decimal comma or with a unit."""

PERCENT_MAX = 100.0
"""The charge of a full battery. [%]"""


def number_in(text: str) -> float | None:
    """Return the number that a text consists of, or None."""
    match = NUMBER.fullmatch(text.strip())
    return float(match[1].replace(",", ".")) if match else None


def is_idle_word(text: str, own_words: Mapping[str, CarState]) -> bool:
    """Return whether a text says that the battery does not charge, but nothing about the cable."""
    return (_own_state(text, own_words) or STATES.get(_normalised(text))) is CarState.IDLE


def _own_state(text: str, own_words: Mapping[str, CarState]) -> CarState | None:
    word = _normalised(text)
    number = number_in(text)
    for own_word, own_state in own_words.items():
        # Numbers are compared by value. If neither text is a number, the words are compared.
        if number_in(own_word) == number and (number is not None or _normalised(own_word) == word):
            return own_state
    return None


def value_of(
    text: str, kind: CarValue, own_words: Mapping[str, CarState] | None = None
) -> float | None:
    """Return the value in a text from the car; None if it has none, as in `unavailable`.

    A charge of 0 % also counts as unknown, since evcc publishes it for cars that do not report one.
    For the other kinds, any number above 0 means yes, such as a charging power.

    Args:
        own_words: The owner's meanings of words or numbers, which have priority.

    Raises:
        ValueError: The text is neither a number nor a known word.
    """
    word = _normalised(text)
    number = number_in(text)
    if kind is not CarValue.CHARGE and (own_state := _own_state(text, own_words or {})):
        return VALUES[own_state].get(kind)

    if number is not None:
        if kind is CarValue.CHARGE:
            return number if 0 < number <= PERCENT_MAX else None
        # A negative power means not charging; a negative number says nothing about the cable.
        return float(number > 0) if number >= 0 or kind is CarValue.CHARGING else None

    state = STATES.get(word) if word else CarState.UNKNOWN
    if state is None or (kind is CarValue.CHARGE and state is not CarState.UNKNOWN):
        raise ValueError(f"{text!r} is no value for {kind}")
    return VALUES[state].get(kind)
