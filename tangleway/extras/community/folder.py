"""The folder of a community: reads its files, and issues bills.

```
street/
├── community.toml
├── sun.csv               the usual surplus of the latest billed month
└── 2026-06/
    ├── report.xlsx       any number of files with readings
    ├── bills-1/          the first issue: anna-1.json, anna-1.txt, …, sums.csv, accounts.xlsx
    └── bills-2/          a correction, with bills only for the members whom it concerns
```

An *issue* is one folder `bills-N`. It appears completely or not at all, and is never written again.
Files with readings are read in the order of their names, and later ones win.
"""

import io
import re
import shutil
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from ledger_core import Currency, using_currency
from tangleway.basics.private_files import public_files
from tangleway.basics.user_files import SERIES_BYTES_MAX, SETTINGS_BYTES_MAX, read_file
from tangleway.basics.whole_files import settle_folder, write_whole
from tangleway.basics.workbooks import csv_text, write_workbook
from tangleway.extras.community.bills import MemberBill, MonthBills, month_bills
from tangleway.extras.community.checks import parse_bill
from tangleway.extras.community.errors import CommunityError, IssuedBillsError
from tangleway.extras.community.meter_files import KnownMeters, MeterFile, read_meter_file
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.readings import MonthReadings
from tangleway.extras.community.settings import (
    CommunitySettings,
    Direction,
    MeterFileOptions,
    file_matches,
)
from tangleway.extras.community.texts import accounts_table, bill_name, bill_text, sums_table
from tangleway.extras.community.usual_surplus import UsualSurplus
from tangleway.settings import load, settings_warnings

SETTINGS_FILE = "community.toml"
SUN_FILE = "sun.csv"

TABLE_SUFFIXES = frozenset({".csv", ".tsv", ".txt", ".xlsx", ".xlsm", ".xlsb", ".xls", ".ods"})

_ISSUE = re.compile(r"bills-([1-9][0-9]{0,5})")
"""Matches the name of an issue's folder."""

_INDEX_FILE = "issued.json"
"""The names of an issue's bills, so that a lost one is noticed and not billed again."""


class MonthFolder:
    """One month in a community's folder.

    Raises:
        InputError: The settings or the month are wrong.
    """

    def __init__(self, community: Path, month: str) -> None:
        self.settings = load(community / SETTINGS_FILE, CommunitySettings, environment={})
        self.month = BillingMonth(month.rstrip("/"), self.settings.time_zone)
        self._sun_file = community / SUN_FILE
        self._path = community / self.month.name
        try:
            self._entries = sorted(self._path.iterdir(), key=_natural_order)
        except OSError as error:
            raise CommunityError(
                f"cannot read {self._path} ({error.strerror}): put the month's readings there"
            ) from error
        self._issues = [each for each in self._entries if _ISSUE.fullmatch(each.name)]

    def bills(self, *, reprice: bool = False) -> MonthBills:
        """Read all files, and compute the bills. Nothing is written.

        Raises:
            CommunityError: The readings are ambiguous or impossible.
            IssuedBillsError: An issued bill is lost or damaged.
        """
        try:
            return self._bills(reprice=reprice)
        except MemoryError:
            pass  # Until this block ends, the error holds on to the memory.
        raise CommunityError(
            "this machine's memory is too small for the month: split large files; beyond that,"
            " each 1,000 meters need about 0.4 GB"
        )

    def _bills(self, *, reprice: bool) -> MonthBills:
        earlier = self._latest_bills()
        # Hidden files, and the locks of spreadsheets, are not the manager's.
        own = [e for e in self._entries if e not in self._issues and e.name[0] not in ".~"]
        tables = [each for each in own if each.suffix.lower() in TABLE_SUFFIXES]
        if not tables:
            raise CommunityError(f"{self._path} has no readings: put CSV files or workbooks there")

        meters = KnownMeters(
            (
                (dated.meter, direction)
                for member in self.settings.members.values()
                for direction in Direction
                for dated in member.meters(direction)
            ),
            are_all_own=False,
        )
        files = read_files(tables, self.month, meters=meters, options_of=self.settings.file_options)
        result = month_bills(
            self.settings, MonthReadings(self.month, files), earlier, reprice=reprice
        )
        result.notes += [
            f"{each.name} is not a table, and is left out" for each in own if each not in tables
        ]
        result.notes += [
            f'[files."{pattern}"] fits no file of this month'
            for pattern in self.settings.file_patterns
            if not any(file_matches(each.name, pattern) for each in tables)
        ]
        with using_currency(Currency(self.settings.currency)):
            result.notes += settings_warnings(self.settings)
        return result

    def issue(self, result: MonthBills) -> Path:
        """Write the new bills of a result and the usual surplus; return the bills' folder.

        Raises:
            CommunityError: The files cannot be written; no bill was issued.
        """
        target = self._path / f"bills-{len(self._issues) + 1}"
        draft = None
        try:
            self._write_usual_surplus(result)
            draft = Path(tempfile.mkdtemp(prefix=".bills-", dir=self._path))
            for name, content in _issued_files(result):
                write_whole(draft / name, content)
            settle_folder(draft)
            draft.rename(target)  # This fails if another command has issued them meanwhile.
            settle_folder(self._path)
        except OSError as error:
            if draft is not None:
                shutil.rmtree(draft, ignore_errors=True)
            raise CommunityError(
                f"cannot write {target} ({error.strerror}): run the command again when that is"
                " solved"
            ) from error
        return target

    def _write_usual_surplus(self, result: MonthBills) -> None:
        """Write `sun.csv`, unless it is from a later month."""
        with suppress(OSError, CommunityError):
            if (
                UsualSurplus.parse(read_file(self._sun_file, SETTINGS_BYTES_MAX)).month.name
                > self.month.name
            ):
                return
        with public_files():  # The charging site may run as another user.
            write_whole(self._sun_file, usual_surplus(self.settings, result).encode())

    def _latest_bills(self) -> dict[str, MemberBill]:
        """Return each member's latest bill, in the order of the issues."""
        latest: dict[str, MemberBill] = {}
        for number in range(1, len(self._issues) + 1):
            path = self._path / f"bills-{number}" / _INDEX_FILE
            try:
                for name in msgspec.json.decode(read_content(path), type=list[str]):
                    path = path.with_name(name)
                    bill = parse_bill(read_content(path))
                    if latest and (sums := next(reversed(latest.values())).sums) == bill.sums:
                        bill = msgspec.structs.replace(bill, sums=sums)  # One copy is enough.
                    before = latest.pop(bill.member, None)
                    # A bill must start from the total of the member's previous one, and its amount
                    # due must lead to its own total.
                    expected = (self.month.name, before.total if before else 0, bill.total)
                    if (bill.month, bill.billed_before, bill.billed_before + bill.due) != expected:
                        raise IssuedBillsError(f"{path} was changed: restore it from a backup")
                    latest[bill.member] = bill
            except (OSError, ValueError, CommunityError) as error:
                raise IssuedBillsError(
                    f"{path} is lost or damaged, and corrections need it: restore it from a backup"
                ) from error
        return latest


def usual_surplus(settings: CommunitySettings, result: MonthBills) -> UsualSurplus:
    """Return the average day of a month, as it would be without the cars that wait for the sun."""
    waiting = (own for name, own in result.drawn.items() if settings.members[name].waits_for_sun)
    drawn = result.sums.drawn - sum(waiting)
    return UsualSurplus.of_month(result.month, drawn=drawn, fed=result.sums.fed)


def read_files(
    paths: Iterable[Path],
    month: BillingMonth,
    *,
    meters: KnownMeters,
    options_of: Callable[[str], MeterFileOptions],
) -> Iterator[MeterFile]:
    """Yield the readings of each file.

    Raises:
        CommunityError: A file cannot be read, or is ambiguous.
    """
    for path in paths:
        yield read_meter_file(
            read_content(path), path.name, month=month, meters=meters, options=options_of(path.name)
        )


def read_content(path: Path) -> bytes:
    """Return the content of a user's file.

    Raises:
        CommunityError: It cannot be read, or is too large.
    """
    try:
        return read_file(path, SERIES_BYTES_MAX)
    except OSError as error:
        raise CommunityError(f"cannot read {path}: {error.strerror}") from error


def _issued_files(result: MonthBills) -> Iterator[tuple[str, bytes]]:
    bills = result.new_bills
    for bill in bills:
        yield f"{bill_name(bill)}.json", msgspec.json.encode(bill) + b"\n"
        yield f"{bill_name(bill)}.txt", bill_text(bill).encode()
    tables = [accounts_table(bills), sums_table(result.month, bills[0].sums)]
    workbook = io.BytesIO()
    for table in tables:
        yield f"{table.name}.csv", csv_text(table).encode()
    write_workbook(workbook, tables)
    yield "accounts.xlsx", workbook.getvalue()
    yield _INDEX_FILE, msgspec.json.encode([f"{bill_name(bill)}.json" for bill in bills])


def _natural_order(path: Path) -> tuple[list[str], str]:
    """Sort `a.csv` before `a (2).csv`, and that before `a (10).csv`."""
    parts = re.split(r"([0-9]+)", path.stem.casefold())
    return [part.zfill(40) if part.isdigit() else part for part in parts], path.name
