"""Register maps: the registers of a Modbus device, and how to read them.

Maps are TOML files. The folder `maps` contains the maps of known meters; a setting may name any
other file. Addresses count from 0, as they are sent.
"""

import math
import struct
from importlib import resources
from typing import Annotated, Literal, TypeVar

import msgspec

from tangleway.settings import SettingsError, load

Words = tuple[int, ...]
"""The values of registers as they were read, 16 bits each."""

Address = Annotated[int, msgspec.Meta(ge=0, le=65_535)]
"""The address of a register."""

FORMATS = {
    "u16": "H",
    "i16": "h",
    "u32": "I",
    "i32": "i",
    "u64": "Q",
    "i64": "q",
    "f32": "f",
    "f64": "d",
    "acc32": "I",
}
"""The formats of numbers, for `struct`."""

WORD_BYTES = 2
WORD_BITS = 16

MapT = TypeVar("MapT", bound="MeterMap")


class ModbusRegister(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A value in one or more registers."""

    at: Address
    """The address of the first register."""
    table: Literal["holding", "input", "coil", "discrete"] = "holding"
    """The table, which determines the Modbus function for reading: 3 for `holding`, 4 for `input`,
    1 for `coil` and 2 for `discrete`."""
    type: Literal["u16", "i16", "u32", "i32", "u64", "i64", "f32", "f64", "acc32", "text"] = "u16"
    """The format of the value; `acc32` is a SunSpec counter, which has no value while it is 0."""
    text_words: Annotated[int, msgspec.Meta(ge=1, le=32)] = 1
    """The number of registers of a text."""
    low_first: bool = False
    """Whether the lowest word comes first."""
    mask: Annotated[int, msgspec.Meta(ge=0)] = 0
    """The bits of a whole number that are used, without a shift; 0 means all."""
    scale: Annotated[float, msgspec.Meta(gt=0)] = 1.0
    """Factor that converts the register's number to amperes, watts, watt-hours or seconds."""

    @property
    def count(self) -> int:
        """The number of registers."""
        if self.type == "text":
            return self.text_words
        return struct.calcsize(FORMATS[self.type]) // WORD_BYTES

    def raw(self, words: Words) -> int | float | str | None:
        """Return a value as it was read, or None if the device has none."""
        data = struct.pack(f">{len(words)}H", *(reversed(words) if self.low_first else words))
        if self.type == "text":
            return data.decode("ascii", "replace").strip("\0 ")
        [value] = struct.unpack(f">{FORMATS[self.type]}", data)
        if isinstance(value, float):
            return value if math.isfinite(value) else None
        # Devices mark a missing value with the lowest signed or the highest unsigned number.
        bits = len(words) * WORD_BITS
        unset = -(1 << (bits - 1)) if self.type.startswith("i") else (1 << bits) - 1
        if value == (0 if self.type == "acc32" else unset):
            return None
        return int(value & self.mask if self.mask else value)

    def number(self, words: Words) -> float | None:
        """Convert a register's words to a number in its unit; None if they contain no value."""
        raw = self.raw(words)
        return None if raw is None or isinstance(raw, str) else raw * self.scale

    def words(self, value: float) -> Words:
        """Convert a value to the words to write, rounded down to the register's resolution."""
        data = struct.pack(f">{FORMATS[self.type]}", self._counts(value))
        words = struct.unpack(f">{self.count}H", data)
        return words[::-1] if self.low_first else words

    def _counts(self, value: float) -> float:
        """Return a value as the number that the registers contain."""
        if self.type.startswith("f"):
            return value / self.scale
        return math.floor(value / self.scale + COUNT_SLACK)


COUNT_SLACK = 1e-6
"""Tolerance for rounding errors. For example, 16 A are 160 counts of 0.1 A, but the division gives
slightly less than 160."""


READ_MAX = 125
"""Maximum number of registers that Modbus can read at once."""

EXPONENT_MAX = 10
"""Largest exponent in SunSpec, where values are multiplied by a power of ten; the smallest is
-10."""


class MeasuredRegister(ModbusRegister, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A value that a meter has measured."""

    exponent_at: Address = 0
    """The address of a register that contains a power of ten, by which the value is multiplied; 0
    if there is none. It follows the value's register, and both are read at once."""
    models: tuple[int, ...] = ()
    """The SunSpec models that contain the value; the first one that the device has is used. If
    models are named, addresses count from the start of the model."""

    def __post_init__(self) -> None:
        """Check the place of the exponent."""
        if self.exponent_at and not super().count <= self.exponent_at - self.at < READ_MAX:
            raise ValueError(
                f"exponent_at must follow the value at {self.at} within {READ_MAX} registers"
            )

    @property
    def count(self) -> int:
        """Number of registers that are read at once, including the exponent if there is one."""
        return self.exponent_at - self.at + 1 if self.exponent_at else super().count

    def moved(self, start: int) -> "MeasuredRegister":
        """Return this register at its address in a device whose registers begin at `start`."""
        exponent_at = self.exponent_at + start if self.exponent_at else 0
        return msgspec.structs.replace(self, at=self.at + start, exponent_at=exponent_at, models=())

    def raw(self, words: Words) -> int | float | str | None:
        """Return a register's value before scaling, or None if the device has none."""
        return super().raw(words[: super().count]) if words else None

    def number(self, words: Words) -> float | None:
        """Return a value in its unit, or None if the device has none."""
        raw = self.raw(words)
        step = self.step(words)
        return None if raw is None or isinstance(raw, str) or step is None else raw * step

    def step(self, words: Words) -> float | None:
        """Return the resolution: the value of one count. None if the device reports none."""
        if not self.exponent_at:
            return self.scale
        if not words:
            return None
        exponent = ModbusRegister(at=self.exponent_at, type="i16").raw(words[-1:])
        if not isinstance(exponent, int) or abs(exponent) > EXPONENT_MAX:
            return None
        return self.scale * 10.0**exponent


class ModbusLink(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """How to communicate with a device, and how often."""

    unit: Annotated[int, msgspec.Meta(ge=0, le=255)] = 1
    """The device's usual unit id."""
    port: Annotated[int, msgspec.Meta(ge=1, le=65_535)] = 502
    """The device's usual port."""
    baud: int = 19_200
    """The speed of a serial line. [bit/s]"""
    parity: Literal["N", "E", "O"] = "E"
    """The parity on a serial line."""
    stop_bits: Literal[1, 2] = 1
    """The stop bits on a serial line."""
    timeout_s: Annotated[float, msgspec.Meta(gt=0, le=10)] = 2.0
    """The time limit for an answer. [s]"""
    pause_s: Annotated[float, msgspec.Meta(ge=0, le=10)] = 0.0
    """The pause that the device needs between an answer and the next request. [s]"""
    block: Annotated[int, msgspec.Meta(ge=1, le=125)] = 1
    """Maximum number of registers in one request, including unneeded ones between the needed ones.
    1 means that each value is read separately."""
    read_s: Annotated[float, msgspec.Meta(gt=0, le=60)] = 1.0
    """The shortest interval between two readings. [s]"""
    write_s: Annotated[float, msgspec.Meta(ge=0, le=10)] = 0.0
    """The shortest interval between two writes. [s]"""
    keeps_connection: bool = False
    """Whether a request without an answer is repeated on the same connection, for devices that
    accept no new one for some time."""

    @property
    def serial_format(self) -> str:
        """The settings of a serial line as devices show them, such as `9600 8N1`."""
        return f"{self.baud} 8{self.parity}{self.stop_bits}"


class DeviceOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The common settings of all Modbus devices."""

    map: str
    """The register map: the name of an included one, or a file."""
    address: str
    """The device's address, for example `192.168.1.5`, `rtu://192.168.1.5:4196` or
    `/dev/ttyUSB0`."""
    unit: Annotated[int, msgspec.Meta(ge=0, le=255)] | None = None
    """The device's unit id; None uses the unit id in the register map."""


class MeterMap(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The registers of a meter."""

    title: str
    """The devices for which the map is made."""
    confirmed: str = ""
    """The device and firmware with which the map was tested; empty if it was not tested."""
    network_map: str = ""
    """The map for the model with Ethernet, if that has other registers than this serial one."""
    link: ModbusLink = ModbusLink()
    """How to communicate with the device."""
    energy: tuple[MeasuredRegister, ...] = ()
    """The registers whose sum is the delivered energy; empty if there is no meter. [Wh]"""
    whole_energy: MeasuredRegister | None = None
    """A register that counts in large steps, for devices whose `energy` may hold only the part
    below one step. It is added only while `energy` is below one step. [Wh]"""
    power: tuple[MeasuredRegister, ...] = ()
    """The registers whose sum is the current power. If there are none, the power is calculated from
    the energy. [W]"""
    phase_power: tuple[MeasuredRegister, ...] = ()
    """The registers with the current power of each phase, for meters at a grid connection; none if
    it is not reported. [W]"""

    @property
    def channel(self) -> tuple[MeasuredRegister, ...]:
        """The register that distinguishes this meter from others in the same unit, if any."""
        return (self.energy or self.power or self.phase_power)[:1]


def known_maps(package: str = __package__) -> tuple[str, ...]:
    """Return the names of the maps that a package contains."""
    names = (each.name for each in resources.files(package).joinpath("maps").iterdir())
    return tuple(sorted(name.removesuffix(".toml") for name in names if name.endswith(".toml")))


def load_map(name: str, kind: type[MapT], *, package: str = __package__) -> MapT:
    """Return a register map.

    Args:
        name: One of `known_maps`, or a file that ends in `.toml`.
        kind: The required type of map.
        package: The package with the included maps.

    Raises:
        ValueError: There is no such map, or it is invalid.
    """
    is_own = name.endswith(".toml")
    if not is_own and name not in known_maps(package):
        known = ", ".join(known_maps(package))
        raise ValueError(f"there is no register map {name!r}: name a file, or one of {known}")
    place = resources.files(package).joinpath("maps", f"{name}.toml")
    if not is_own:
        return msgspec.toml.decode(place.read_bytes(), type=kind)
    try:
        return load(name, kind, environment={})
    except SettingsError as error:
        raise ValueError(f"cannot use the register map {error}") from error
    except msgspec.MsgspecError as error:
        raise ValueError(f"cannot use the register map {name!r}: {error}") from error
