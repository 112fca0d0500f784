"""The settings of a wallbox with Modbus."""

from typing import Annotated, Literal

import msgspec

from tangleway.devices.modbus import DeviceOptions


class MeterOptions(DeviceOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A separate meter for the wallbox."""

    address: str = ""
    """The meter's address; empty if it is the wallbox's address."""


class ModbusOptions(DeviceOptions, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The options of the Modbus driver, from the settings file."""

    phases: Literal[0, 1, 3] = 0
    """The number of connected phases, 1 or 3. An outlet below 11 kW needs it, unless `site_phases`
    is 1."""
    voltage_v: Annotated[int, msgspec.Meta(ge=100, le=300)] = 230
    """The voltage of a phase; if it is left out, `site_voltage_v`. [V]"""
    meter: MeterOptions | None = None
    """A separate meter. It is billed instead of the wallbox's own meter."""
