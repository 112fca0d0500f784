"""The parts of a wallbox's register map that other Modbus devices do not need.

`maps` contains the included maps.
"""

from typing import Annotated, Literal

import msgspec

from charger_agent.drivers.contract import ConnectionState
from tangleway.devices.modbus import Address, MeterMap, ModbusRegister, Words

Seconds = Annotated[float, msgspec.Meta(ge=0, le=3_600)]

PASSING = "passing"
"""A temporary state of a charger, in which it does not report whether a car is connected."""


class StateRegister(ModbusRegister, frozen=True, kw_only=True):
    """A register with the outlet's state, and the register values for each state."""

    available: tuple[int | str, ...] = ()
    """The values that mean that no car is connected."""
    connected: tuple[int | str, ...] = ()
    """The values that mean that a car is connected, but takes no power."""
    charging: tuple[int | str, ...] = ()
    """The values that mean that a car is charging."""
    faulted: tuple[int | str, ...] = ()
    """The values that mean that the wallbox has a fault."""
    passing: tuple[int | str, ...] = ()
    """The values that mean that the car's state is unknown, but only briefly, for example while the
    wallbox starts."""
    faulted_unless: tuple[int | str, ...] = ()
    """The only values that mean no fault, such as `[0]` for an error code. Any other value is a
    fault, whatever the other registers show."""

    def shown(self, words: Words) -> str:
        """Return a register value for a message, even if all its bits are set."""
        raw = self.raw(words)
        return "0x" + "".join(f"{word:04X}" for word in words) if raw is None else str(raw)

    def state(self, words: Words) -> str | None:
        """Return the state that a register value stands for, or None if no state lists it."""
        raw = self.raw(words)
        if self.faulted_unless and raw not in self.faulted_unless:
            return str(ConnectionState.FAULTED)
        states = (*map(str, ConnectionState), PASSING)
        return next((state for state in states if raw in getattr(self, state)), None)


class WrittenRegister(ModbusRegister, frozen=True, kw_only=True):
    """A register that the driver writes."""

    function: Literal[6, 16] = 6
    """The Modbus function that writes a single register. Coils and longer values use other
    functions."""
    readable: bool = True
    """Whether the value can be read back. If so, it is written again when the device has lost it;
    otherwise once a minute."""
    read_at: Address | None = None
    """The address at which the value is read back, in the same format; None if that is `at`."""
    read_table: Literal["holding", "input", "coil", "discrete"] | None = None
    """The table from which the value is read back; None if that is `table`."""
    repeat_s: Seconds = 0.0
    """The interval at which the register is written again, for devices that forget its value; 0
    means only as `readable` allows. [s]"""
    stored: bool = False
    """Whether the device keeps the value without power. It is then written only if it differs,
    because such memory wears out."""

    @property
    def read_back(self) -> ModbusRegister:
        """The register from which the value is read back."""
        at = self.at if self.read_at is None else self.read_at
        return msgspec.structs.replace(self, at=at, table=self.read_table or self.table)


class LimitRegister(WrittenRegister, frozen=True, kw_only=True):
    """The register for the highest current on each phase."""

    least_a: float = 6.0
    """The lowest current that the register accepts. [A]"""
    most_a: float = 80.0
    """The highest current that the register accepts. [A]"""
    tenths_from: Annotated[int, msgspec.Meta(ge=0)] = 0
    """For makes whose firmware counts either whole amperes or tenths: if the register contains at
    least this number at the start, it counts tenths. 0 means that `scale` always applies."""
    also_at: tuple[Address, ...] = ()
    """Further registers that get the same value: some boxes have one for each phase."""
    in_watts: bool = False
    """Whether the register limits the power of all phases, in watts, instead of the current on each
    phase."""
    stop: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The register value that stops charging."""
    while_off: bool = False
    """Whether the lowest current is written while the switch is off. Some boxes stay out of service
    until they have received a current."""
    recovery_a: float = 0.0
    """A current with which no car charges. If the state stays unknown while the switch is off, the
    box gets this current and is switched on until it reports a state; 0 means never. [A]"""

    def scaled_for(self, words: Words) -> "LimitRegister":
        """Return this register with the scale that its value shows; see `tenths_from`."""
        raw = self.raw(words)
        if not raw or isinstance(raw, str):
            return self
        return msgspec.structs.replace(self, scale=0.1 if raw >= self.tenths_from else 1.0)


class SwitchRegister(WrittenRegister, frozen=True, kw_only=True):
    """The register that starts and stops charging, if a limit of 0 does not stop it."""

    on: int = 1
    """The value that allows charging."""
    off: int = 0
    """The value that stops charging."""


class FixedWrite(WrittenRegister, frozen=True, kw_only=True):
    """A register that always gets the same value."""

    value: float
    """The value, in the register's unit."""


class FallbackRegister(WrittenRegister, frozen=True, kw_only=True):
    """The register for the current that remains if the device receives no requests."""

    stop: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The register value that stops charging."""


class Watchdog(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What a device does if it receives no requests for a certain time."""

    lasts_s: Annotated[float, msgspec.Meta(ge=1, le=600)]
    """If the device receives no request for this long, it reacts. [s]"""
    lasts: WrittenRegister | None = None
    """The register for `lasts_s`, if the device lets the driver set it; None if this time is fixed.
    [s]"""
    fallback: FallbackRegister | None = None
    """The register that sets the fallback current: the device falls back to it after `lasts_s`
    without requests. None if the fallback cannot be changed. [A]"""
    alive: FixedWrite | None = None
    """The register that must be written regularly; None if any request is sufficient."""


class ChargerMap(MeterMap, frozen=True, kw_only=True):
    """The registers of a wallbox."""

    states: Annotated[tuple[StateRegister, ...], msgspec.Meta(min_length=1)]
    """The registers that may contain the outlet's state; the first one with a listed value is
    used. If none has one, the outlet has a fault."""
    currents: tuple[ModbusRegister, ...] = ()
    """The registers with the current on each phase. They are read only at an outlet that lacks the
    option `phases`, to find out how many it has. [A]"""
    limit: LimitRegister
    """The register that limits the current."""
    switch: SwitchRegister | None = None
    """The register that switches charging on and off; None if a limit of 0 switches charging
    off."""
    watchdog: Watchdog | None = None
    """What the charger does if the driver sends no more requests; None means that it continues
    forever."""
    settings: tuple[FixedWrite, ...] = ()
    """The values that must be set in the wallbox."""
    car_energy: ModbusRegister | None = None
    """The energy since the car was plugged in. With it, a charge goes on after a restart of the
    site; None if the wallbox has no such register."""
    total_energy: ModbusRegister | None = None
    """The energy of all cars, which proves that `car_energy` is still the same car's; None if that
    is `energy`."""
