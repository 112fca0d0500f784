"""The command `sessions`: exports past sales in standard formats, or replays charging sessions."""

import datetime as dt
import tempfile
from collections import Counter
from collections.abc import Callable
from enum import StrEnum
from functools import partial
from pathlib import Path
from typing import IO, Annotated, Any

import msgspec
import typer
from typer import Option

from ledger_core import Currency, InputError, currency_in_use
from tangleway.cli.check_output import AuditProgress, say_facts
from tangleway.cli.lazy_verbs import lazy_group
from tangleway.cli.lines import remark, say, say_encoded, say_json
from tangleway.cli.network_currency import (
    AGENTS,
    adopt_currency,
    journals_currency,
    settings_currency,
)
from tangleway.cli.options import Json
from tangleway.cli.sold_sessions import Days, SoldSessions, journals_of
from tangleway.cli.watched_site import journal_or_folder
from tangleway.negotiation import Service
from tangleway.records import (
    FinishedSession,
    RecordSettings,
    charge_records,
    check_signed_value,
    parking_session,
)
from tangleway.settings import load
from tangleway.whole_files import whole_file

DAY = "%Y-%m-%d"
"""Format of a day."""

LACKS = {
    "from_receipts": "no longer in the journal; refunds are not in their receipts",
    "missing": "deleted after sales_kept_years, and without a receipt",
}
"""Reasons why sales are no longer in the journals, printed after the number of such sales."""

PRINTED_AT_ONCE = 1024 * 1024
"""Size of the parts in which output is printed. [bytes]"""

SINCE = "Only sessions that ended on this day or later, such as 2026-01-31 (UTC)."
"""Help text for the option `--since`."""


class SessionFormat(StrEnum):
    """Formats in which past sales can be exported."""

    OCPI = "ocpi"
    """Charge detail records of OCPI 2.3.0, credit CDRs included."""
    APDS = "apds"
    """Parking sessions with segments, in the format of the Alliance for Parking Data Standards."""
    CSV = "csv"
    """All sales for accounting, or their totals."""
    XLSX = "xlsx"
    """All sales for accounting as a workbook, with separate sheets for sales and totals."""


ACCOUNTS = {SessionFormat.CSV, SessionFormat.XLSX}
"""Formats for accounting, which need no settings file."""


class SummedBy(StrEnum):
    """Ways to group sales for totals."""

    DAY = "day"
    WEEK = "week"
    MONTH = "month"
    OUTLET = "outlet"


RecordSettingsFile = Annotated[
    Path | None,
    Option(
        metavar="FILE",
        help="The seller's data (TOML): taxes and time zone; for ocpi and apds also its ids.",
    ),
]

verbs = typer.Typer(
    name="sessions",
    cls=lazy_group(
        {
            "replay": (
                "sessions_replay",
                "Replay a site's past with other charging strategies.",
            ),
            "shrink": ("sessions_shrink", "Shrink the journals and receipts of earlier versions."),
        }
    ),
    rich_markup_mode=None,
    epilog="Example: tangleway sessions export --data site.toml --format csv --by month",
)


@verbs.command(
    epilog="Example: tangleway sessions export --data site.toml --format xlsx -o sales.xlsx"
)
def export(
    *,
    data: Annotated[
        Path,
        Option(
            metavar="DIR",
            help="An agent's settings file or data folder, a run's folder, or a journal.",
        ),
    ],
    form: Annotated[SessionFormat, Option("--format", help="Output format.")],
    settings: RecordSettingsFile = None,
    by: Annotated[SummedBy | None, Option(help="With csv: totals instead of single sales.")] = None,
    output: Annotated[
        Path, Option("-o", "--output", "--out", metavar="F", help="Output file; without it, print.")
    ] = Path("-"),
    since: Annotated[dt.datetime | None, Option(metavar="DAY", formats=[DAY], help=SINCE)] = None,
    until: Annotated[
        dt.datetime | None, Option(metavar="DAY", formats=[DAY], help="Last day.")
    ] = None,
    json: Json = False,
) -> None:
    """Export past sales: csv or xlsx for accounting, ocpi or apds for other operators.

    Works while the agents run. Exporting again is harmless: the same journals give the same records
    with the same ids.
    """
    is_printed = str(output) == "-"
    if is_printed and json:
        raise InputError("--json only prints a summary: name a file for the records with -o")
    if since and until and until < since:
        raise InputError("--until is before --since: correct the dates")

    given, data = data, journal_or_folder(data)
    adopt_currency(_currency_of(given, data))
    if form in ACCOUNTS:
        seller = None if settings is None else load(settings, RecordSettings)
        _write_accounts(data, output, form, seller=seller, by=by, days=(since, until), as_json=json)
        return

    if settings is None or by is not None:
        raise InputError(
            f"--format {form} needs --settings: see docs/formats.md"
            if settings is None
            else "--by needs --format csv"
        )

    record_settings = load(settings, RecordSettings).for_partners(currency_in_use())
    service = Service.CHARGE if form is SessionFormat.OCPI else Service.PARK
    with SoldSessions(data, service, Days(since and since.date(), until and until.date())) as sales:
        write = partial(_write_records, sales=sales, form=form, settings=record_settings)
        facts = _print_when_complete(write) if is_printed else _write_file(output, write)

    lacks = {"from_receipts": sales.from_receipts, "missing": sales.missing}
    if json:
        say_json({"format": str(form), "output": str(output), **facts, **lacks})
        return
    if not is_printed:
        say_facts({"format": form, "output": output, **facts}, as_json=False)
    for name, count in lacks.items():
        if count:
            remark(f"{name:<13} {count}: {LACKS[name]}")


def _currency_of(given: Path, data: Path) -> Currency:
    """Return the network's currency by the option `--data`, and the journal or folder for it."""
    stated = settings_currency(given if given.suffix == ".toml" else given / AGENTS)
    return stated or settings_currency(data / AGENTS) or journals_currency(journals_of(data))


def _write_accounts(
    data: Path,
    output: Path,
    form: SessionFormat,
    *,
    seller: RecordSettings | None,
    by: SummedBy | None,
    days: tuple[dt.datetime | None, dt.datetime | None],
    as_json: bool,
) -> None:
    """Write sales and totals for accounting."""
    from tangleway.cli.cent_accounts import CentTables
    from tangleway.cli.sales_accounts import (
        PERIODS,
        accounted_sales,
        csv_text,
        sales_table,
        totals_table,
    )
    from tangleway.cli.workbook import write_workbook

    since, until = (day and day.date() for day in days)
    zone = seller.zone if seller else None
    sales = accounted_sales(journals_of(data), since=since, until=until, zone=zone)
    sales_of, totals_of = sales_table, totals_table
    if currency := currency_in_use():
        cents = CentTables(currency, seller.taxes if seller else ())
        sales_of, totals_of = cents.sales_table, cents.totals_table
    elif seller is not None:
        remark("tangleway: for VAT in this table, the network needs a currency: see docs/money.md")

    if form is SessionFormat.XLSX:
        if by is not None or str(output) == "-":
            raise InputError("a workbook cannot be printed: name a file with -o")
        sheets = [sales_of(sales), *(totals_of(sales, each) for each in PERIODS)]
        _write_file(output, partial(write_workbook, tables=sheets))
    else:
        table = totals_of(sales, by) if by else sales_of(sales)
        lines = csv_text(table)
        if str(output) == "-":
            say(*lines.splitlines())
            return
        _write_file(output, lambda file: {"bytes": file.write(lines.encode())})
    say_facts({"format": form, "output": output, "sales": len(sales)}, as_json=as_json)


def _write_records(
    file: IO[bytes], *, sales: SoldSessions, form: SessionFormat, settings: RecordSettings
) -> dict[str, int]:
    """Write the records of all sessions. Return the number of records by kind."""
    counts, checks = Counter(sessions=0, records=0), Counter[str]()
    progress = AuditProgress("written", of="sessions")
    for done, session in enumerate(sales):
        progress(done, len(sales))
        if session is None:
            continue
        for record in _records(session, form, settings):
            file.write(b",\n" if counts["records"] else b"[\n")
            file.write(_json_record(record))
            counts["records"] += 1
        counts["sessions"] += 1
        checks.update(f"signed_{check_signed_value(value)}" for value in session.signed)
    file.write(b"\n]\n" if counts["records"] else b"[]\n")
    return {**counts, **dict(sorted(checks.items()))}


def _print_when_complete(write: Callable[[IO[bytes]], dict[str, int]]) -> dict[str, int]:
    """Print what `write` writes, but only after it has succeeded."""
    with tempfile.TemporaryFile() as file:
        facts = write(file)
        file.seek(0)
        while lines := file.readlines(PRINTED_AT_ONCE):
            say_encoded(b"".join(lines).rstrip())
    return facts


def _records(
    session: FinishedSession, form: SessionFormat, settings: RecordSettings
) -> list[dict[str, Any]]:
    if form is SessionFormat.APDS:
        return [parking_session(session, settings)]
    return charge_records(session, settings)


def _json_record(record: dict[str, Any]) -> bytes:
    """Return a record as part of a JSON list; money and quantities are exact numbers."""
    text = msgspec.json.Encoder(decimal_format="number").encode([record])
    # Two bytes at each end are the list's bracket and a line end.
    return msgspec.json.format(text, indent=2)[2:-2]


def _write_file(output: Path, write: Callable[[IO[bytes]], dict[str, int]]) -> dict[str, int]:
    """Write a file atomically."""
    try:
        with whole_file(output) as file:
            return write(file)
    except OSError as error:
        raise InputError(f"cannot write {output}: {error.strerror}") from error
