"""The verb `sessions list`: the rows of the dashboard's list of sales, as a table or as JSON."""

import datetime as dt
from collections.abc import Iterator, Sequence
from typing import Annotated

import msgspec
import typer
from typer import Option

from ledger_core import Currency, InputError
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.basics.text_table import table_lines
from tangleway.basics.visible_text import visible
from tangleway.cli.arguments.options import Json
from tangleway.cli.sessions.reading import DAY, ListedFiles, SalesPaths, TimeZone, check_books
from tangleway.negotiation import count, quantity
from tangleway.records.listed_sales import ListedSale, SalesSum

SCHEMA = "tangleway.sales/1"

HEAD = ("ended", "no.", "buyer", "place", "stage", "delivered", "amount")

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command("list", epilog="Example: tangleway sessions list --data mill --since 2026-01-01")
def list_sales(
    *,
    data: SalesPaths,
    since: Annotated[
        dt.datetime | None,
        Option(metavar="DAY", formats=[DAY], help="First day, such as 2026-01-31."),
    ] = None,
    until: Annotated[
        dt.datetime | None, Option(metavar="DAY", formats=[DAY], help="Last day.")
    ] = None,
    time_zone: TimeZone = "",
    json: Json = False,
) -> None:
    """List today's sales, or those of a period.

    Sales and refunds count for the same days as in `sessions export` and in the dashboard. Works
    while the agents run.
    """
    if since and until and until < since:
        raise InputError("--until is before --since: correct the dates")
    files = ListedFiles.at(data, time_zone=time_zone)
    check_books(files.sellers)
    sales = files.sales_list()
    first = since and since.date()
    last = until and until.date()
    if first is None and last is None:
        first = dt.datetime.now(dt.UTC).astimezone(sales.zone).date()
        last = first

    rows, missing = sales.read(first, last)
    if json:
        asked = {"since": first, "until": last, "missing": missing}
        say_json(msgspec.to_builtins(_document(rows, files.currency) | asked))
        return
    if rows:
        cells = [HEAD, *([*map(visible, _cells(each))] for each in rows)]
        say(*table_lines(cells, numbers={"no.", "delivered", "amount"}), "")
    if gaps := list(_gap_lines(rows)):
        say(*map(visible, gaps), "")
    say(f"{_period_text(first, last)}: {', '.join(_sums(rows, files.currency))}")
    if missing:
        remark(f"missing {missing}: deleted after sales_kept_years, and without a receipt")


def _document(rows: Sequence[ListedSale], currency: Currency) -> dict[str, object]:
    """Return the rows, and their totals in the present currency."""
    total = SalesSum.of(rows)
    code = currency.code or ""
    return {
        "schema": SCHEMA,
        "currency": code,
        "sales": total.sales,
        "energy_wh": total.energy_wh,
        "revenue": total.revenue[code],
        "refunded": total.refunded[code],
        "rows": rows,
    }


def _cells(row: ListedSale) -> tuple[str, ...]:
    return (
        *(f"{row.ended:%Y-%m-%d %H:%M}", row.number or row.receipt, row.buyer, row.place_text),
        *(row.stage, quantity(row.quantity, row.unit) if row.quantity else ""),
        _money(row.amount, row.currency),
    )


def _gap_lines(rows: Sequence[ListedSale]) -> Iterator[str]:
    for row in rows:
        if gap := row.gap:
            billed = f"{quantity(gap.energy_wh, 'Wh')}, {_money(gap.amount, row.currency)}"
            yield (
                f"no. {row.number or row.receipt}: cable unseen {gap.times_text}, so cars may have"
                f" changed; billed since: {billed}"
            )


def _sums(rows: Sequence[ListedSale], currency: Currency) -> Iterator[str]:
    total = SalesSum.of(rows)
    revenue = total.revenue or {currency.code or "": 0}
    sums = " and ".join(_money(amount, code) for code, amount in revenue.items())
    yield f"{count(total.sales, 'sale')} for {sums}"
    if total.energy_wh:
        yield quantity(total.energy_wh, "Wh")
    for code, amount in (+total.refunded).items():
        yield f"after refunds of {_money(amount, code)}"


def _money(amount: int, code: str) -> str:
    return "-" * (amount < 0) + Currency.announced(code).format_sum(abs(amount))


def _period_text(first: dt.date | None, last: dt.date | None) -> str:
    if first is None or last is None:
        return f"until {last}" if first is None else f"since {first}"
    return f"{first:%a} {first}" if first == last else f"{first} to {last}"
