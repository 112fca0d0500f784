"""Converts the meter values in a message to a `Sample`, in any version of OCPP.

A meter value without a measurand is the import register, one without a phase the total. If there
are only values of single phases, their sum is the total, even if they arrive separately. A message
may contain several registers: all of them are used, except values that only describe the past. If
only the energy of intervals is reported, it is added up. Unreadable values are ignored.
"""

import base64
import binascii
import contextlib
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import NamedTuple

from charger_agent.drivers.contract import VOLTAGE_V
from charger_agent.drivers.ocpp.connection.payloads import parse_time
from ledger_core.units import S_PER_HOUR
from tangleway.negotiation import SignedValue

REGISTER = "Energy.Active.Import.Register"
EXPORT = "Energy.Active.Export.Register"
INTERVAL = "Energy.Active.Import.Interval"
POWER = "Power.Active.Import"
CURRENT = "Current.Import"
VOLTAGE = "Voltage"
STATE_OF_CHARGE = "SoC"

BASE_UNITS = {
    REGISTER: "Wh",
    INTERVAL: "Wh",
    POWER: "W",
    STATE_OF_CHARGE: "Percent",
    CURRENT: "A",
    VOLTAGE: "V",
}
"""The measurands that are used. Each has a unit, which applies if the station gives none."""


ENERGY_UNITS: Mapping[str, Decimal] = {
    "wh": Decimal(1),
    "kwh": Decimal(1_000),
    "mwh": Decimal(1_000_000),
    "ws": Decimal(1) / S_PER_HOUR,
    "j": Decimal(1) / S_PER_HOUR,
    "kj": Decimal(1_000) / S_PER_HOUR,
}

UNITS: Mapping[str, Mapping[str, Decimal | int]] = {
    REGISTER: ENERGY_UNITS,
    INTERVAL: ENERGY_UNITS,
    POWER: {"w": 1, "kw": 1_000},
    STATE_OF_CHARGE: {"percent": 1, "%": 1},
    CURRENT: {"a": 1},
    VOLTAGE: {"v": 1},
}
"""The factors from each unit to the base unit, in lower case; values with other units are
ignored."""

MILLI_PER_MEGA = 10**9
"""How many times larger mega is than milli. Their letters differ only in case: mWh are not MWh."""

PHASES = ("L1", "L2", "L3")
LINE_PHASES = ("L1-N", "L2-N", "L3-N")
TOTAL_NAMES = ("", "N")
"""Phase names that stand for the total of all phases. Some stations use `N` for this."""

OUTLET = "Outlet"
OTHER_LOCATIONS = ("Cable", "Body", "Inlet")
"""Places of measurement, nearest first. They are used if a station does not measure at the
outlet."""

CHARGER_LOCATIONS = (OUTLET, "Cable", "Body")
"""OCPP locations whose power counts as the outlet's. At `Inlet`, where the station is connected to
the grid, the power may include other consumers."""

CLOCK_ALIGNED = "Sample.Clock"
"""The context of values that a station measures at fixed times of day, independently of
transactions."""

TRANSACTION_BEGIN = "Transaction.Begin"
"""OCPP's context for the register's value at the transaction's start; some stations repeat this
value in all later messages."""

VALUE_MAX = Decimal(10**12)
"""The highest plausible value, in its base unit. Only registers may be below 0, since some are
stored in 32 bits with a sign."""

MULTIPLIER_MAX = 12
"""The highest power of ten in a unit: no meter counts in more than tera or less than pico."""


class SampledValue(NamedTuple):
    """One value as a station has sent it."""

    number: str | Decimal | float
    measurand: str = REGISTER
    """The measured quantity."""
    unit: str = ""
    """The unit; empty for the base unit."""
    multiplier: int = 0
    """The value must be multiplied by 10 to the power of this number."""
    phase: str = ""
    """The phase; empty for the total."""
    location: str = OUTLET
    """The place of the measurement."""
    context: str = ""
    """The time or reason of the measurement, for example `Sample.Periodic` or `Trigger`."""


class Register(NamedTuple):
    """The value of one register."""

    energy_wh: float
    step_wh: float
    """The smallest step in which the register counts, judging from its unit and number of digits.
    [Wh]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """The values of a meter at one time."""

    registers: tuple[Register, ...] = ()
    """The import registers; there may be several."""
    at_begin: tuple[Register, ...] = ()
    """The values of the import registers at the transaction's start, if they are reported."""
    phase_registers: tuple[tuple[str, Register], ...] = ()
    """The energy registers of the single phases, if the station reports no total."""
    interval_wh: float | None = None
    """The energy since the last value, if no register is reported. [Wh]"""
    power_w: int | None = None
    phase_powers: tuple[tuple[str, int], ...] = ()
    """The power of each phase, if no total is reported. [W]"""
    currents_a: tuple[tuple[str, float], ...] = ()
    """The current of each phase; one without a phase has an empty name. [A]"""
    voltage_v: int | None = None
    """The voltage; only that of an outlet with direct current has a meaning. [V]"""
    charge_percent: int | None = None
    """The car's state of charge. [%]"""
    measured_at_us: int | None = None
    """The time of the measurement by the station's clock. [µs since 1970]"""
    is_asked_for: bool = False
    """Whether the station has marked the sample as the answer to a request. If so, its values are
    current."""
    signed: tuple[SignedValue, ...] = ()
    """The values that the meter has signed."""


def sample_of(
    values: Sequence[SampledValue], *, date: str, signed: Iterable[SignedValue]
) -> Sample:
    """Return all values that were measured at the same time as one sample.

    Args:
        values: The readable values.
        date: The time as the station writes it; empty if it is not given.
        signed: The values that the meter has signed.
    """
    values = [_normalize(value) for value in values]
    import_registers = registers(values)
    return Sample(
        registers=import_registers,
        at_begin=registers(values, at_begin=True),
        phase_registers=tuple(_phase_registers(values).items()),
        interval_wh=None if import_registers else _interval_wh(values),
        power_w=power(values),
        phase_powers=tuple(_read_powers(values)[1].items()),
        currents_a=_currents_a(values),
        voltage_v=total(values, VOLTAGE),
        charge_percent=total(values, STATE_OF_CHARGE),
        measured_at_us=parse_time(date),
        is_asked_for=any(value.context == "Trigger" for value in values),
        signed=tuple(signed),
    )


_WRITTEN = re.compile(r"\s*([-+]?[\d.,]+(?:[eE][-+]?\d+)?)\s*([A-Za-z%]*)\s*")
"""A number followed by its unit."""


def _normalize(value: SampledValue) -> SampledValue:
    """Return a value whose unit and phase are in the right fields.

    Some stations write the unit after the number, and the phase after the measurand.
    """
    if written := _WRITTEN.fullmatch(str(value.number)):
        value = value._replace(number=written[1], unit=value.unit or written[2])

    measurand, _, phase = value.measurand.rpartition(".")
    if phase in (*PHASES, *LINE_PHASES, "N"):
        value = value._replace(measurand=measurand, phase=value.phase or phase)
    return value


def signed_value(fields: Mapping[str, str]) -> SignedValue:
    """Return a value that a meter has signed.

    Args:
        fields: The fields as in 2.0.1, or in the Open Charge Alliance's paper on signed values for
            1.6.
    """
    data = fields.get("signedMeterData", "")
    with contextlib.suppress(binascii.Error, ValueError):  # Some send it without Base64.
        data = base64.b64decode(data, validate=True).decode("ascii")
    return SignedValue(
        format=fields.get("encodingMethod", ""), data=data, public_key=fields.get("publicKey", "")
    )


def registers(values: Iterable[SampledValue], *, at_begin: bool = False) -> tuple[Register, ...]:
    """Return the import registers of one outlet, in the order of their arrival.

    Args:
        values: The values measured at one time.
        at_begin: Whether to return their values at the transaction's start, instead of the current
            ones.
    """
    totals, phases = _read_registers(values, at_begin=at_begin)
    return totals or ((sum_registers(phases.values()),) if phases else ())


def _phase_registers(values: Iterable[SampledValue]) -> dict[str, Register]:
    """Return the registers of single phases, or none if a total is reported."""
    return _read_registers(values, at_begin=False)[1]


def sum_registers(phases: Iterable[Register]) -> Register:
    phases = tuple(phases)
    return Register(sum(each.energy_wh for each in phases), max(each.step_wh for each in phases))


def _read_registers(
    values: Iterable[SampledValue], *, at_begin: bool
) -> tuple[tuple[Register, ...], dict[str, Register]]:
    """Return the registers of the total, and those of each phase by name.

    If there is a total, the registers of the phases are omitted.
    """
    values = [value for value in values if (value.context == TRANSACTION_BEGIN) == at_begin]
    # Some stations call the energy that they deliver their export, and report no import.
    has_import = any(value.measurand == REGISTER for value in values)
    measurand = REGISTER if has_import else EXPORT
    energies = [
        value._replace(measurand=REGISTER) for value in values if value.measurand == measurand
    ]

    for location in (OUTLET, *OTHER_LOCATIONS):
        local = [value for value in energies if value.location == location]
        totals = [_parse_register(value) for value in local if value.phase in TOTAL_NAMES]
        if readable := tuple(register for register in totals if register is not None):
            return readable, {}

        for names in (PHASES, LINE_PHASES):
            # The first two letters name the phase: `L1-N` is `L1`.
            phases = {
                value.phase[:2]: _parse_register(value) for value in local if value.phase in names
            }
            if by_phase := {name: each for name, each in phases.items() if each is not None}:
                return (), by_phase
    return (), {}


def _interval_wh(values: Iterable[SampledValue]) -> float | None:
    """Return the energy delivered in an interval, or None if it is not reported. [Wh]"""
    intervals = [
        value
        for value in values
        if value.measurand == INTERVAL and value.context not in (TRANSACTION_BEGIN, CLOCK_ALIGNED)
    ]
    # Only the first total counts, since all of them contain the same energy.
    totals = [
        _base_unit_value(interval) for interval in intervals if interval.phase in TOTAL_NAMES
    ][:1]
    energies = totals or [_base_unit_value(interval) for interval in intervals]
    readable = [energy_wh for energy_wh in energies if energy_wh is not None and energy_wh >= 0]
    return float(sum(readable)) if readable else None


def total(values: Iterable[SampledValue], measurand: str) -> int | None:
    """Return the total of a measurand at the outlet, or None if it is not reported.

    Args:
        values: The values measured at one time.
        measurand: One of `BASE_UNITS`; the state of charge is accepted from any place, since only
            the car measures it.
    """
    by_phase: dict[str, Decimal] = {}
    for value in values:
        is_local = value.location == OUTLET or measurand == STATE_OF_CHARGE
        is_current = value.context != TRANSACTION_BEGIN
        if value.measurand == measurand and is_local and is_current:
            number = _base_unit_value(value)
            if number is not None:
                by_phase[value.phase] = number

    for name in TOTAL_NAMES:
        if name in by_phase:
            return int(by_phase[name])
    for names in (PHASES, LINE_PHASES):
        if phases := [by_phase[name] for name in names if name in by_phase]:
            return int(sum(phases))
    return None


def power(values: Iterable[SampledValue]) -> int | None:
    """Return the reported power.

    If the station does not report it, calculate it from the currents. [W]
    """
    power_w, phases = _read_powers(values)
    return sum(phases.values()) if phases else power_w


def _currents_a(values: Iterable[SampledValue]) -> tuple[tuple[str, float], ...]:
    return tuple(
        (value.phase[:2], float(current_a))
        for value in values
        if value.measurand == CURRENT
        and value.phase != "N"
        and value.location in CHARGER_LOCATIONS
        and value.context != TRANSACTION_BEGIN
        and (current_a := _base_unit_value(value)) is not None
    )


def _read_powers(values: Iterable[SampledValue]) -> tuple[int | None, dict[str, int]]:
    """Return the total power, or the power of each phase by name if there is no total. [W]"""
    values = [
        value
        for value in values
        if value.location in CHARGER_LOCATIONS and value.context != TRANSACTION_BEGIN
    ]
    for location in CHARGER_LOCATIONS:
        powers = {
            value.phase: power_w
            for value in values
            if value.measurand == POWER
            and value.location == location
            and (power_w := _base_unit_value(value)) is not None
        }
        for name in TOTAL_NAMES:
            if name in powers:
                return int(powers[name]), {}
        for names in (PHASES, LINE_PHASES):
            if by_phase := {name[:2]: int(powers[name]) for name in names if name in powers}:
                return None, by_phase

    # Without a reported power, calculate it from the currents.
    currents = {
        value.phase[:2]: _base_unit_value(value) for value in values if value.measurand == CURRENT
    }
    voltages = {
        value.phase[:2]: _base_unit_value(value) for value in values if value.measurand == VOLTAGE
    }
    readable = {phase: current_a for phase, current_a in currents.items() if current_a is not None}
    if any(phase not in PHASES for phase in readable):
        return None, {}  # One current for all phases does not show how many there are.
    return None, {
        phase: int(current_a * _phase_voltage(voltages.get(phase)))
        for phase, current_a in readable.items()
    }


def _phase_voltage(reported_v: Decimal | None) -> Decimal:
    """Return the voltage between a phase and neutral. [V]

    Some stations report the voltage between two phases instead; then the nominal voltage is
    returned.
    """
    if reported_v is not None and 0 < reported_v <= VOLTAGE_V * Decimal("1.3"):
        return reported_v
    return Decimal(VOLTAGE_V)


def _parse_register(measured: SampledValue) -> Register | None:
    value = _base_unit_value(measured)
    if value is None:
        return None
    exponent = _parse_number(measured).normalize().as_tuple().exponent
    factor = _unit_factor(measured) or 1
    # The last decimal place gives the step: 12.34 kWh has steps of 10 Wh, 1200 Wh of 1 Wh.
    last_place = min(0, exponent) if isinstance(exponent, int) else 0
    step_wh = float(factor) * 10.0 ** (last_place + measured.multiplier)
    return Register(float(value), max(1.0, step_wh))


def _parse_number(measured: SampledValue) -> Decimal:
    """Return the number of a value; some stations write commas, or the unit after it."""
    text = str(measured.number).strip().partition(" ")[0]
    has_thousands_commas = text.count(",") > 1 or "." in text
    return Decimal(text.replace(",", "" if has_thousands_commas else "."))


def _unit_factor(measured: SampledValue) -> Decimal | int | None:
    """Return the factor from a value's unit to the base unit, or None for a wrong unit."""
    unit = measured.unit or BASE_UNITS[measured.measurand]
    factor = UNITS[measured.measurand].get(unit.casefold())
    if factor is not None and unit.startswith("mW"):
        return factor / Decimal(MILLI_PER_MEGA)
    return factor


def _base_unit_value(measured: SampledValue) -> Decimal | None:
    """Return a value in its base unit, or None if it is unreadable."""
    factor = _unit_factor(measured)
    try:
        value = _parse_number(measured)
        if factor is None or not value.is_finite() or abs(measured.multiplier) > MULTIPLIER_MAX:
            return None
        value = (value * factor).scaleb(measured.multiplier)
    except ArithmeticError:
        return None
    minimum = -VALUE_MAX if measured.measurand == REGISTER else 0
    return value if minimum <= value <= VALUE_MAX else None
