"""Takes the rows that a sweep asks for from a finished run."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ledger_core import InputError
from tangleway.scripting.frames import FrameLayout, Row


def collect_rows(
    run: object, wanted: str | Callable[[Any], Any]
) -> tuple[tuple[Row, ...], FrameLayout | None]:
    """Return the rows of a run's table or of the user's function, and their layout if it is known.

    Raises:
        InputError: There is no such table, or the function has returned no rows.
    """
    layout = None
    if callable(wanted):
        found = wanted(run)
    else:
        found = _table(run, wanted)
        layout = getattr(run, "_layouts", {}).get(wanted)

    if hasattr(found, "to_dicts"):  # a DataFrame of Polars
        found, layout = found.to_dicts(), FrameLayout(dict.fromkeys(found.columns, object))
    elif hasattr(found, "to_dict") and hasattr(found, "columns"):  # a DataFrame of pandas
        frame = _with_index(found)
        found = frame.to_dict("records")
        layout = FrameLayout(dict.fromkeys(frame.columns, object))
    elif hasattr(found, "to_dict"):  # a Series
        found = found.to_dict()

    is_table = isinstance(found, Iterable) and not isinstance(found, Mapping)
    rows = list(found) if is_table else [found]
    if not all(isinstance(row, Mapping) for row in rows):
        raise InputError(
            f"rows returned {found!r:.40}: return a dict such as {{'kwh': 12}}, or a list of dicts"
        )
    return tuple(dict(row) for row in rows), layout


def _table(run: object, name: str) -> Any:  # noqa: ANN401 (checked by the caller)
    if not hasattr(run, name):
        tables = [key for key in dir(run) if key[0] != "_" and isinstance(getattr(run, key), list)]
        raise InputError(
            f"a {type(run).__name__} has no table {name!r}: set rows to"
            f" {' or '.join([*map(repr, tables), 'a function'])}"
        )
    return getattr(run, name)


def _with_index(frame: Any) -> Any:  # noqa: ANN401 (pandas has no types)
    """Make columns of an index that says more than the rows' numbers, as after `groupby`."""
    index = frame.index
    if index.names == [None] and (index.dtype.kind in "iu" or index.empty):
        return frame
    levels = [level for level, name in enumerate(index.names) if name not in frame.columns]
    return frame.reset_index(levels) if levels else frame
