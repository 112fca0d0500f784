"""The options of a fake OCPP station: its habits, and when it starts and ends a transaction."""

from collections.abc import Mapping
from typing import Annotated, Literal

import msgspec

from tangleway.lab.fakes.errors import FakeOptionError
from tangleway.lab.fakes.ocpp_habits import read_habits, stacks_in

# Conditions that start or end a transaction: a plugged-in car, an authorised customer, or both.
CONNECTED = "EVConnected"
AUTHORISED = "Authorized"
CLOSED = "PowerPathClosed"

Duration = Annotated[float, msgspec.Meta(ge=0)]


class StationOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Options of an OCPP station, given as `key=value`."""

    connectors: Annotated[int, msgspec.Meta(ge=1, le=64)] = 2
    """Number of connectors."""
    password: str = ""
    """The password for HTTP Basic authentication; none if empty."""
    trusts: str = ""
    """File with trusted certificates for `wss://`."""
    energy_wh: Annotated[int, msgspec.Meta(ge=0)] = 0
    """Start value of each energy register. [Wh]"""
    sample_s: Duration = 60
    """Interval of meter values while charging; 0 for never. [simulated s]"""
    connection_timeout_s: Duration = 120
    """How long the station waits for a car after an authorisation. [simulated s]"""
    clock_offset_s: float = 0
    """Error of the station's clock. [s]"""
    clock_settable: bool = True
    """Whether the central system can set the station's clock. If not, the clock stays in 1970."""
    unit: Annotated[str, msgspec.Meta(pattern=r"^(A|W|A,W|W,A)\Z")] = "W"
    """Units of the station's schedules: `W`, `A` or `A,W`."""
    voltage_v: Annotated[int, msgspec.Meta(ge=100, le=1_000)] = 230
    """The voltage of a phase; with `phases=0`, that of the car's battery. [V]"""
    phases: Literal[0, 1, 3] = 3
    """The phases of each connector. With 0, or above 44 kW, it gives direct current instead."""
    refuses_tenths: bool = False
    """Whether the station refuses a limit that is no whole number, as open-ocpp often does."""
    ignores_limits: bool = False
    """Whether the station accepts new limits during a charge, but keeps the one that it has."""
    habits: str = ""
    """Habits of real stations, separated by commas, such as `level_zero,no_stop`. `everest` and
    `microocpp` stand for all habits of that firmware."""
    starts_offline: bool = False
    """Whether any card starts a transaction while the station is offline."""
    authorises_remote: bool = False
    """Whether the station asks for authorisation of a remote start's id tag."""
    signs: bool = False
    """Whether the station's meters sign their values (OCMF)."""
    resumes: bool = False
    """Whether a transaction continues after a power cut. If not, it ends with the reason
    `PowerLoss`."""
    forgets: bool = False
    """Whether a power cut deletes the charging profiles, so that nothing limits the power
    afterwards."""
    forgets_tx: bool = False
    """Whether a power cut deletes only the profiles of transactions, which many stations do not
    store. All other profiles outlive both a power cut and the central system."""
    deaf_reader: bool = False
    """Whether the reader ignores other cards while a transaction runs, as MicroOcpp's does."""
    credit: Annotated[float, msgspec.Meta(ge=0)] = 0
    """For OCPP 2.0.1: the running cost at which the station stops by itself (`LocalOutOfCredit`); 0
    for none."""
    energy_limit_wh: Annotated[int, msgspec.Meta(ge=0)] = 0
    """Maximum energy of a transaction (`EnergyLimitReached`); 0 for no limit. [Wh]"""
    stray_number: int | None = None
    """1.6: the transaction id that messages contain until the central system has assigned one, such
    as -1. By default, such messages are only sent once the id is known."""
    start_points: str = CLOSED
    """Conditions for the start of a transaction in OCPP 2.0.1 (`TxStartPoint`)."""
    stop_points: str = CLOSED
    """Conditions that a transaction needs in OCPP 2.0.1 (`TxStopPoint`). It ends when one of them
    is no longer met."""

    def __post_init__(self) -> None:
        read_habits(self.habits)
        known = {CONNECTED, AUTHORISED, CLOSED}
        if not points(self.start_points) | points(self.stop_points) <= known:
            raise ValueError(f"a point must be one of {', '.join(sorted(known))}")

    @classmethod
    def read(cls, options: Mapping[str, str]) -> "StationOptions":
        """Convert the options of a simulated station from text.

        Raises:
            FakeOptionError: An option is unknown or has a wrong value.
        """
        for stack in stacks_in(options.get("habits", "")):
            options = {**stack.options, **options}
        try:
            return msgspec.convert(dict(options), cls, strict=False)
        except msgspec.ValidationError as error:
            known = ", ".join(cls.__struct_fields__)
            raise FakeOptionError(f"an option is wrong: {error}; allowed are {known}") from error


def points(words: str) -> frozenset[str]:
    """Return the start or stop points that an option lists, separated by commas."""
    return frozenset(word.strip() for word in words.split(","))
