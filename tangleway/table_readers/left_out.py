"""Accounts for the rows of a table that are no valid sessions: how many, their energy, and why."""

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum

import msgspec

SHARE_MAX = 0.2
"""If a larger share of the rows or of the energy is left out, results do not describe the table."""


class RowFault(StrEnum):
    """Why a row is left out, as words that follow "3 sessions". They are keys in JSON."""

    NO_START = "without a start"
    NO_END = "without an end"
    REVERSED = "that end before they begin"
    TOO_SHORT = "shorter than a minute"
    TOO_LONG = "longer than two months"
    NO_ENERGY = "without energy"
    NOTHING_CHARGED = "that have charged nothing"
    TOO_MUCH_ENERGY = "with more energy than a car can hold"
    TOO_MUCH_POWER = "with more power than a car can take"
    REPEATED = "that are listed twice"
    REFUND = "that are refunds"
    OTHER_DECADE = "that are decades from the others"
    SKIPPED_HOUR = "in the hour that clocks skip"
    NO_PRICES = "of a time without prices"


_SINGULARS = {
    RowFault.REVERSED: "that ends before it begins",
    RowFault.NOTHING_CHARGED: "that has charged nothing",
    RowFault.REPEATED: "that is listed twice",
    RowFault.REFUND: "that is a refund",
    RowFault.OTHER_DECADE: "that is decades from the others",
}

_CAUSES = {
    RowFault.NO_START: "their starts are empty or in another format: check the column, or name"
    " another with --column start=NAME",
    RowFault.NO_END: "their ends are empty or in another format: check the column, or name another"
    " with --column end=NAME",
    RowFault.REVERSED: "start and end, or day and month, are swapped: check the dates, or name the"
    " columns with --column start=NAME --column end=NAME",
    RowFault.TOO_SHORT: "the times of day are in other columns: name them with"
    " --column start_clock=NAME --column end_clock=NAME",
    RowFault.TOO_LONG: "day and month are swapped, or the sessions were never closed: check their"
    " dates",
    RowFault.NO_ENERGY: "their energies are empty or in another format: check the column, or name"
    " another with --column energy=NAME",
    RowFault.NOTHING_CHARGED: "the table lists failed attempts, or the energy is in another column:"
    " remove those rows, or add --column energy=NAME",
    RowFault.TOO_MUCH_ENERGY: "the energy is in Wh, or is a meter's total: write its unit into the"
    " column's name",
    RowFault.TOO_MUCH_POWER: "the energy or the length is in another unit: write the unit into the"
    " column's name",
    RowFault.REPEATED: "exports overlap, or another column distinguishes the outlets: remove the"
    " copies, or add --column outlet=NAME",
    RowFault.REFUND: "the table lists payments, not sessions: export the sessions",
    RowFault.OTHER_DECADE: "a station's clock was not set: correct or remove those rows",
    RowFault.SKIPPED_HOUR: "the time zone is wrong: check it",
    RowFault.NO_PRICES: "the prices cover only a part of the period: add the missing days, or"
    " remove their sessions",
}

_CAUSES_WITH_HOURS = {
    RowFault.REVERSED: "they end on the next day: add 24 hours",
    RowFault.TOO_SHORT: "they end on the next day: add 24 hours",
    RowFault.TOO_LONG: "the times are in another unit: times that are numbers must be hours",
    RowFault.OTHER_DECADE: "the times are in another unit: times that are numbers must be hours",
}


class LeftOutRow(msgspec.Struct, frozen=True, gc=False):
    row: int | None
    """The row's position below the heading, from 0."""
    energy_wh: float
    """The energy that the row states; 0 if it has none. [Wh]"""
    fault: RowFault


class RowAccount:
    """What became of a table's rows.

    Args:
        used_wh: The energy of each valid session. [Wh]
        has_dates: Whether the table's times are dates, not hours.
    """

    def __init__(
        self, used_wh: Sequence[float], left_out: Sequence[LeftOutRow], *, has_dates: bool
    ) -> None:
        self._used_wh = sum(used_wh)
        self._causes = _CAUSES if has_dates else _CAUSES | _CAUSES_WITH_HOURS
        self.rows = Counter(each.fault for each in left_out)
        """The number of rows that are left out, by reason."""
        self.energies_wh = dict.fromkeys(self.rows, 0.0)
        """Their energy, by reason. [Wh]"""
        for each in left_out:
            self.energies_wh[each.fault] += each.energy_wh
        self.rows_read = len(used_wh) + len(left_out)
        self.read_wh = self._used_wh + sum(self.energies_wh.values())

    def reasons(self) -> list[str]:
        """Return a phrase for each reason, such as `3 sessions without an end (12.5 kWh)`."""
        return [
            (
                f"1 session {_SINGULARS.get(fault, fault)}"
                if count == 1
                else f"{count:,} sessions {fault}"
            )
            + f" ({self.energies_wh[fault] / 1_000:z,.1f} kWh)"
            for fault, count in self.rows.most_common()
        ]

    def likely_cause(self) -> str:
        """Return the probable cause of the largest loss, with its remedy."""
        row_shares, energy_shares = self._shares()
        fault = max(self.rows, key=lambda each: max(row_shares[each], energy_shares[each]))
        return f"for those {fault}, probably {self._causes[fault]}"

    def warning(self) -> str:
        """Return a sentence if too much is left out for a meaningful result; otherwise nothing."""
        rows, energy = (round(sum(shares.values()), 9) for shares in self._shares())
        if max(rows, energy) <= SHARE_MAX:
            return ""
        return (
            f"{rows:.0%} of the rows and {energy:.0%} of the energy are not replayed;"
            f" {self.likely_cause()}"
        )

    def _shares(self) -> tuple[dict[RowFault, float], dict[RowFault, float]]:
        """Return each reason's share of the rows, and of the energy."""
        # One overflow of a meter would outweigh all real sessions.
        real_wh = {
            fault: 0.0 if fault is RowFault.TOO_MUCH_ENERGY else max(0.0, energy_wh)
            for fault, energy_wh in self.energies_wh.items()
        }
        total_wh = self._used_wh + sum(real_wh.values()) or 1.0
        return (
            {fault: count / self.rows_read for fault, count in self.rows.items()},
            {fault: energy_wh / total_wh for fault, energy_wh in real_wh.items()},
        )
