"""Reads workbooks of spreadsheets: each sheet as a comma-separated table, or as rows of cells.

A separate process reads the workbook, because it may run out of memory: even a small file is
expanded to a huge table if one filled cell is far away from the others. That process runs
this same module: `_read_separately` starts it, and everything from `_main` on runs inside it.
"""

import csv
import gc
import io
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from datetime import date, datetime, time, timedelta

import msgspec
from python_calamine import CalamineError, PasswordError, SheetTypeEnum, load_workbook

from tangleway.basics.user_files import UNPACKED_BYTES_MAX, size_text
from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.tables import SHEET, cell_text

Value = int | float | str | bool | time | date | datetime | timedelta
"""The value of a cell."""

Sheets = Iterator[tuple[str, list[list[Value]]]]
"""The name and the rows of each sheet."""

MEMORY_MAX = 1 << 30
"""Memory limit of the process that reads a workbook. It is enough for a million sessions.
[bytes]"""

PROCESSOR_S = 30
"""Longest processor time for reading a workbook: ten times what a million cells need. [s]"""

CELLS_MAX = 5_000_000
"""Maximum number of cells in a workbook: 100,000 sessions with fifty columns. In larger ones, most
cells are empty, because somebody has filled a cell far away from the table by mistake."""


def workbook_text(content: bytes, *, name: str) -> str:
    """Return the sheets of a workbook as comma-separated lines, each after `SHEET` and its name.

    Args:
        content: The file's content.
        name: The file's name, for error messages.

    Raises:
        PastFileError: The file is locked, damaged, too large, or another kind of archive.
    """
    return _read_separately(content, name=name, form="text").decode()


def workbook_cells(content: bytes, *, name: str) -> list[list[list[str | float]]]:
    """Return the rows of each sheet. Numbers stay numbers, which is much faster for large tables.

    Raises:
        PastFileError: The file is locked, damaged, too large, or another kind of archive.
    """
    sheets: list[list[list[str | float]]] = msgspec.msgpack.decode(
        _read_separately(content, name=name, form="cells")
    )
    return sheets


def _read_separately(content: bytes, *, name: str, form: str) -> bytes:
    """Run `_main` in a new process, and return its output; `form` is "text" or "cells"."""
    with (
        suppress(zipfile.BadZipFile, RuntimeError, ValueError),
        zipfile.ZipFile(io.BytesIO(content)) as archive,
    ):
        if sum(each.file_size for each in archive.infolist()) > UNPACKED_BYTES_MAX:
            limit = size_text(UNPACKED_BYTES_MAX)
            raise PastFileError(f"{name} unpacks to more than the limit of {limit}: split it")
    reading = subprocess.run(  # noqa: S603 (this Python, and this module)
        [sys.executable, "-P", "-m", __name__, name, form],
        input=content,
        capture_output=True,
        check=False,
    )
    if reading.returncode == PastFileError.exit_code:
        raise PastFileError(reading.stderr.decode().strip())
    if reading.returncode:  # Any other failure is taken for the limit of memory or time.
        raise _too_large_error(name)
    return reading.stdout


def _limit_resources() -> None:
    """Limit this process as far as the system can: Windows not at all, macOS not its memory."""
    if sys.platform != "win32":
        with suppress(ImportError):
            import resource

            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            resource.setrlimit(resource.RLIMIT_CPU, (PROCESSOR_S, PROCESSOR_S))
            if sys.platform == "linux":
                resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MAX, MEMORY_MAX))


def _main() -> int:
    """Convert a workbook from standard input, with limited memory and time."""
    _limit_resources()
    gc.disable()  # Millions of cells are no garbage, and the process ends after them.

    name, form = sys.argv[1:]
    sheets = _sheets(sys.stdin.buffer.read(), name=name)
    try:
        converted = _sheets_text(sheets) if form == "text" else _packed_cells(sheets)
    except PastFileError as error:
        sys.stderr.buffer.write(str(error).encode())
        return error.exit_code
    sys.stdout.buffer.write(converted)
    return 0


def _sheets_text(sheets: Sheets) -> bytes:
    """Return the sheets of a workbook as comma-separated lines."""
    text = io.StringIO()
    lines = csv.writer(text, lineterminator="\n")
    for title, rows in sheets:
        text.write(f"{SHEET}{title}\n")
        lines.writerows(map(_cell_text, row) for row in rows)
    return text.getvalue().encode()


def _packed_cells(sheets: Sheets) -> bytes:
    """Return the rows of all sheets as MessagePack, in which dates and times are ISO text."""
    return msgspec.msgpack.encode([list(map(_with_durations_as_text, rows)) for _, rows in sheets])


def _with_durations_as_text(row: list[Value]) -> list[Value]:
    if timedelta not in set(map(type, row)):
        return row
    return [_cell_text(cell) if type(cell) is timedelta else cell for cell in row]


def _sheets(content: bytes, *, name: str) -> Sheets:
    cells = 0
    try:
        with load_workbook(io.BytesIO(content)) as book:
            for entry in book.sheets_metadata:
                if entry.typ is not SheetTypeEnum.WorkSheet:
                    continue  # Charts have no cells.
                sheet = book.get_sheet_by_name(entry.name)
                cells += sheet.height * sheet.width
                if cells > CELLS_MAX:
                    raise _too_large_error(name)

                yield entry.name, sheet.to_python()
    except PasswordError as error:
        raise PastFileError(f"{name} is locked with a password: save it without one") from error
    except CalamineError as error:
        raise PastFileError(
            f"{name} is an archive or a damaged workbook ({error}): unpack it, or save the sheet as"
            " CSV"
        ) from error


def _too_large_error(name: str) -> PastFileError:
    return PastFileError(
        f"{name} has a sheet with too many cells: delete cells far away from the table, or save"
        " it as CSV"
    )


def _cell_text(value: Value) -> str:
    # Workbooks store times as fractions of a day, which are inexact: round to whole seconds.
    if isinstance(value, datetime) and value.microsecond:
        value = (value + timedelta(milliseconds=500)).replace(microsecond=0)
    return cell_text(value)


if __name__ == "__main__":
    sys.exit(_main())
