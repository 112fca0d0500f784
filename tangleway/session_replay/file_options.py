"""The options for ambiguous files, which the command and `tangleway.replay` share."""

import re
from collections.abc import Mapping, Sequence

from ledger_core import InputError
from tangleway.table_readers import COLUMN_NAMES, DateOrder, TableOptions


def table_options(
    columns: Mapping[str, str] | None,
    dates: str | None,
    decimal: str,
    *,
    further: Sequence[str] = (),
) -> TableOptions:
    """Return the options for reading a file.

    Args:
        further: The keys that `columns` may have besides those of the command.

    Raises:
        InputError: An option is invalid.
    """
    columns = {} if columns is None else columns
    if not hasattr(columns, "items"):
        raise InputError('columns must be a dict, such as {"start": "Begin"}')
    names = (*COLUMN_NAMES, *further)
    if unknown := next((what for what in columns if what not in names), None):
        raise InputError(f"--column {unknown}= is unknown: choose one of {', '.join(names)}")
    if dates not in (None, *DateOrder):
        raise InputError(f"--dates {dates} is unknown: choose one of {', '.join(DateOrder)}")
    if decimal not in ("", ".", ","):
        raise InputError(f"--decimal {decimal} is unknown: choose . or ,")
    return TableOptions(
        columns=dict(columns), dates=None if dates is None else DateOrder(dates), decimal=decimal
    )


def in_python_terms(message: str) -> str:
    """Replace the command's options in a message with the arguments of `tangleway.replay`."""
    message = re.sub(r"--column (\w+)=([^\s,;:]*)", r'columns={"\1": "\2"}', message)
    message = message.replace('"} columns={"', '", "').replace("--time-zone ", "--time_zone ")
    return re.sub(r"--(dates|decimal|time_zone) ([\w/]+|\S)", r'\1="\2"', message)
