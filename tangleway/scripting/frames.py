"""Converts the tables of a simulation, replay or sweep to DataFrames. pandas is optional."""

from collections.abc import Iterable, Mapping, Sequence
from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING, Any, NamedTuple

from ledger_core import InputError
from ledger_core.units import QUARTERS_PER_HOUR

if TYPE_CHECKING:
    from pandas import DataFrame  # type: ignore[import-untyped]  # it has no types

Row = dict[str, Any]


class FrameLayout(NamedTuple):
    """The parts of a table that its rows may not show, for example because there are none."""

    columns: Mapping[str, type]
    """The type of each column. In `float` columns, None becomes NaN; `object` lets pandas infer."""
    sites: tuple[Row, ...] = ()
    """Only for a table of power: the cells that identify each site, such as its `seller`."""


class PowerCurve(NamedTuple):
    """The rows of one site in a table of power."""

    site: Row
    rows: list[Row]


def table_frame(run: object, name: str, layouts: Mapping[str, FrameLayout]) -> "DataFrame":
    """Return a run's attribute `name` as a DataFrame.

    Raises:
        InputError: The run has no such table, or pandas is not installed.
    """
    if not isinstance(name, str) or name not in layouts:  # type: ignore[redundant-expr]  # input
        raise InputError(f"there is no table {name!r}: choose {' or '.join(map(repr, layouts))}")
    rows = getattr(run, name)
    layout = layouts[name]
    if layout.sites:
        curves = over_common_period(power_curves(rows, layout.sites))
        rows = [row for curve in curves for row in curve.rows]
    return data_frame(rows, layout.columns)


def data_frame(rows: Sequence[Row], columns: Mapping[str, type]) -> "DataFrame":
    """Return a DataFrame with these columns, followed by any others that the rows have."""
    names = list({**columns, **{name: object for row in rows for name in row}})
    frame = optional_module("pandas", "to_pandas").DataFrame(list(rows), columns=names)
    # With rows, only numbers need help: pandas would not recognise a column of Nones.
    types = {name: kind for name, kind in columns.items() if kind is float or not rows}
    return frame.astype(types)


def power_curves(rows: Iterable[Row], sites: Sequence[Row]) -> list[PowerCurve]:
    """Split a table of power by site. All `sites` must have the same keys."""
    curves = {tuple(site.values()): PowerCurve(site, []) for site in sites}
    for row in rows:
        site = {key: row[key] for key in sites[0]}
        curves.setdefault(tuple(site.values()), PowerCurve(site, [])).rows.append(row)
    return list(curves.values())


def over_common_period(curves: Sequence[PowerCurve]) -> list[PowerCurve]:
    """Fill each curve with zeros, from the earliest quarter hour of any curve to the latest."""
    by_quarter = [
        {round(row["hour"] * QUARTERS_PER_HOUR): row for row in curve.rows} for curve in curves
    ]
    known = {quarter for rows in by_quarter for quarter in rows}
    period = range(min(known, default=0), max(known, default=-1) + 1)
    filled = []
    for (site, _), rows in zip(curves, by_quarter, strict=True):
        idle = (site | {"hour": quarter / QUARTERS_PER_HOUR, "kw": 0.0} for quarter in period)
        filled.append(PowerCurve(site, list(map(rows.get, period, idle))))
    return filled


def optional_module(name: str, method: str) -> ModuleType:
    """Import a module that only `method` needs.

    Raises:
        InputError: Its package is not installed.
    """
    package = name.partition(".")[0]
    try:
        return import_module(name)
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] != package:
            raise
        raise InputError(
            f"{method} needs {package}: install it with `pip install {package}`"
        ) from None
