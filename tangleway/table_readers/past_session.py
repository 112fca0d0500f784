"""Past charging sessions, as a table states them."""

from collections import Counter

import msgspec

from ledger_core.units import S_PER_HOUR
from tangleway.table_readers.energies import ENERGY_WH_MAX
from tangleway.table_readers.left_out import LeftOutRow, RowAccount, RowFault


class PastSession(msgspec.Struct, frozen=True, gc=False):
    start_s: int
    """When the car was plugged in. [s since 1970]"""
    end_s: int
    """When the car was unplugged. [s since 1970]"""
    energy_wh: float
    """The energy that the car has charged. [Wh]"""
    outlet: str = ""
    """The outlet or customer, as named in the file."""
    paid: float | None = None
    """The driver's payment, in the file's currency."""
    power_w_max: int = 0
    """The highest power of car and outlet; 0 if it is unknown. [W]"""
    row: int | None = None
    """The position of the session's row below the heading, from 0."""
    announced_end_s: int | None = None
    """The departure that the driver has announced. [s since 1970]"""
    announced_wh: float | None = None
    """The energy that the driver has asked for. [Wh]"""
    charging_s: int = 0
    """How long power has flowed; 0 if it is unknown. [s]"""
    spare_wh: float | None = None
    """How far the battery may fall below its level at arrival; None if the car never sells. [Wh]"""

    @property
    def is_too_large(self) -> bool:
        """Whether the energy is too much for a car, unless its power shows a lorry or a ship."""
        return self.energy_wh > ENERGY_WH_MAX and (
            self.energy_wh * S_PER_HOUR > self.power_w_max * (self.end_s - self.start_s)
        )

    def left_out(self, fault: RowFault) -> LeftOutRow:
        return LeftOutRow(self.row, self.energy_wh, fault)


class PastSessions(msgspec.Struct, frozen=True, kw_only=True):
    """The sessions of a table."""

    sessions: tuple[PastSession, ...]
    """The valid sessions, ordered by start."""
    left_out_rows: tuple[LeftOutRow, ...] = ()
    """All other rows, except empty ones and totals."""
    columns: dict[str, str]
    """The chosen column for each purpose."""
    is_zoned: bool
    """Whether the times are in UTC; if not, they are local."""
    zone: str = ""
    """The site's time zone, if known."""
    has_dates: bool = True
    """Whether the times are dates; if not, they count from the first midnight."""
    has_own_layout: bool = False
    """Whether the table was written for a replay; if not, it is an export of real sessions."""
    has_measured_powers: bool = False
    """Whether the sessions' highest powers are an export's readings, not limits that a user set."""
    currency: str = ""
    """The currency of payments, if the file names it."""
    notes: tuple[str, ...] = ()
    """Notes on the file, each a sentence."""
    has_lengths: bool = False
    """Whether the file has the lengths of stays, which a change of clocks does not affect."""
    reversed_sessions: tuple[PastSession, ...] = ()
    """Sessions that were left out because they do not end after their start, but are valid if
    clocks were set back while they lasted. The module `clocks` decides that."""

    @property
    def left_out(self) -> dict[str, int]:
        """The number of rows that are left out, by reason."""
        return dict(Counter(each.fault.value for each in self.left_out_rows))

    def account(self) -> RowAccount:
        used_wh = [each.energy_wh for each in self.sessions]
        return RowAccount(used_wh, self.left_out_rows, has_dates=self.has_dates)
