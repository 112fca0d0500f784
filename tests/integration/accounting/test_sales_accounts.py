"""Sales for accounts: the same sums in the export, in its totals and on the dashboard."""

import csv
import io
from decimal import Decimal
from pathlib import Path

import openpyxl
import pytest
from msgspec.structs import replace

from ledger_core import TOKEN
from tangleway.cli.command import run_command
from tangleway.negotiation import Service
from tangleway.runtime import SqlJournal, SystemClock
from tangleway.runtime.accounts import SalesBook
from tests.integration.support.exported_sales import entry_of
from tests.support.records.sold import CHARGED, PARKED, sold


@pytest.fixture
async def site(tmp_path: Path) -> Path:
    """Return the settings of a site that has sold a charge and a stay just now."""
    journal = await SqlJournal.open(tmp_path / "sold.db")
    now_us = SystemClock().now_us()
    for session in (
        sold(Service.CHARGE, CHARGED),
        sold(Service.PARK, PARKED, dialogue=b"p" * 16),
    ):
        entry = entry_of(session)
        unit, quantity = ("Wh", 5_115) if session.service is Service.CHARGE else ("s", 5_400)
        changes = {"paid": session.paid, "unit": unit, "quantity": quantity}
        await journal.save(replace(entry, changed_at_us=now_us, **changes))
    await journal.close()
    (tmp_path / "site.toml").write_text('name = "mill"\njournal = "sold.db"\n', "utf-8")
    return tmp_path / "site.toml"


def exported(capsys: pytest.CaptureFixture[str], *arguments: object) -> list[dict[str, str]]:
    """Return what an export prints."""
    assert run_command(["sessions", "export", "--format", "csv", *map(str, arguments)]) == 0
    return list(csv.DictReader(io.StringIO(capsys.readouterr().out)))


async def test_dashboard_totals_equal_the_export_totals(
    site: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    journal = await SqlJournal.open(site.parent / "sold.db")
    book = SalesBook(journal, SystemClock())
    await book.load()
    await journal.close()
    count, paid = book.week
    for by in ("day", "week", "month"):
        [total] = exported(capsys, "--data", site, "--by", by)
        assert (int(total["sales"]), Decimal(total["tokens"]) * TOKEN) == (count, paid)
    sales = exported(capsys, "--data", site)
    assert sum(Decimal(sale["tokens"]) for sale in sales) * TOKEN == paid
    assert [(sale["service"], sale["kWh"], sale["hours"]) for sale in sales] == [
        ("charge", "5.115", "0.416667"),
        ("park", "0", "1.5"),
    ]


def test_a_workbook_has_sales_and_totals(site: Path) -> None:
    """Its numbers are numeric cells. Only the other formats need a settings file."""
    file = site.parent / "sales.xlsx"
    export = ["sessions", "export", "--data", str(site)]
    assert run_command([*export, "--format", "xlsx", "-o", str(file)]) == 0
    book = openpyxl.load_workbook(file)
    assert book.sheetnames == ["sales", "day", "week", "month", "outlet", "payment"]
    assert book["sales"]["A2"].is_date, "so that sales can be filtered by month"
    head, *rows = book["outlet"].values
    assert head[:6] == ("outlet", "sales", "kWh", "hours", "tokens", "given back")
    [(place, count, kwh, hours, *_)] = rows
    assert (place, count, kwh, hours) == ("mill-1", 2, 5.115, 1.916667)
    assert run_command([*export, "--format", "xlsx"]) == 2
    assert run_command([*export, "--format", "ocpi"]) == 2


def test_since_and_until_filter_the_exported_sales(
    site: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A range without sales gives only the header."""
    assert exported(capsys, "--data", site, "--until", "2020-01-01") == []
    assert len(exported(capsys, "--data", site, "--since", "2020-01-01")) == 2
