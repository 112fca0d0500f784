"""Compares the parking costs of cars that bought data with those of other cars."""

from collections import Counter
from collections.abc import Iterable

import msgspec

from ledger_core.units import S_PER_HOUR
from scenarios.checks.result import SessionRow


class DataWorth(msgspec.Struct, frozen=True, kw_only=True):
    """Hourly cost of parking, for cars that bought data about free bays and for others."""

    cars: int
    """Number of cars that bought data and parked."""
    spent: int
    """The cars' payments for the data. [base units]"""
    with_data: int
    """Hourly cost of parking for cars with data, including the price of the data. [base units/h]"""
    without_data: int
    """Hourly cost of parking for cars without data. [base units/h]"""

    @property
    def is_worth_it(self) -> bool:
        """Whether the data has saved more than it cost."""
        return self.with_data < self.without_data


def data_worth(sessions: Iterable[SessionRow]) -> DataWorth | None:
    """Compare the hourly parking costs of cars that bought data, and of cars that did not.

    Savings from knowing where a bay is free are included; a longer walk from the car park is not.

    Args:
        sessions: All sessions of a run.

    Returns:
        The costs; None unless both kinds of cars have parked.
    """
    data: Counter[str] = Counter()
    parked: Counter[str] = Counter()
    parked_s: Counter[str] = Counter()
    for row in sessions:
        if row.service == "data":
            data[row.buyer] += row.paid
        elif row.service == "park":
            parked[row.buyer] += row.paid
            parked_s[row.buyer] += row.delivered.quantity

    informed = [name for name, seconds in parked_s.items() if seconds and name in data]
    others = [name for name, seconds in parked_s.items() if seconds and name not in data]
    if not informed or not others:
        return None

    spent = sum(data[name] for name in informed)
    return DataWorth(
        cars=len(informed),
        spent=spent,
        with_data=_hourly_cost(spent + sum(parked[name] for name in informed), informed, parked_s),
        without_data=_hourly_cost(sum(parked[name] for name in others), others, parked_s),
    )


def _hourly_cost(paid: int, names: list[str], parked_s: Counter[str]) -> int:
    """Return the average hourly cost of some cars. [base units/h]"""
    return paid * S_PER_HOUR // sum(parked_s[name] for name in names)
