"""Prints a table as CSV, or writes it to a file as CSV or as a workbook."""

from collections.abc import Callable, Sequence
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import IO, Annotated

from typer import Option

from ledger_core import InputError
from tangleway.basics.terminal_lines import say_data
from tangleway.basics.whole_files import whole_file
from tangleway.basics.workbooks import SalesTable, csv_text, write_workbook

PRINTED = Path("-")
"""The name of an output file that means to print."""


class TableFormat(StrEnum):
    """Formats of a table."""

    CSV = "csv"
    XLSX = "xlsx"


TableFile = Annotated[
    Path,
    Option("-o", "--output", metavar="FILE", help="Output file, .xlsx or .csv; without it, print."),
]
TableForm = Annotated[
    TableFormat | None, Option("--format", help="Output format; default: by the file's ending.")
]


def format_of(output: Path) -> TableFormat:
    """Return the format that a file's ending asks for."""
    return TableFormat.XLSX if output.suffix.lower() == ".xlsx" else TableFormat.CSV


def write_table(table: SalesTable, output: Path, form: TableFormat | None = None) -> None:
    """Print a table, or write it to a file.

    Raises:
        InputError: The file cannot be written, or a workbook has no file.
    """
    if (form or format_of(output)) is TableFormat.XLSX:
        write_sheets([table], output)
    elif output == PRINTED:
        say_data(*csv_text(table).splitlines())
    else:
        write_file(output, lambda file: {"bytes": file.write(csv_text(table).encode())})


def write_sheets(tables: Sequence[SalesTable], output: Path) -> None:
    """Write a workbook with a sheet for each table; see `write_table`."""
    if output == PRINTED:
        raise InputError("a workbook cannot be printed: name a file with -o")
    write_file(output, partial(write_workbook, tables=tables))


def write_file(output: Path, write: Callable[[IO[bytes]], dict[str, int]]) -> dict[str, int]:
    """Write a file atomically, and return the facts that `write` returns."""
    try:
        with whole_file(output) as file:
            return write(file)
    except OSError as error:
        raise InputError(f"cannot write {output}: {error.strerror}") from error
