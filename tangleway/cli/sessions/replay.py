"""The verb `sessions replay`: replays a site's past charging sessions with other strategies."""

from pathlib import Path
from typing import Annotated

import typer
from msgspec.structs import replace
from typer import Argument, Option

from ledger_core import TOKEN, InputError
from scenarios.reporting import check_report_file
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.capacity import QUARTERS_A_DAY
from tangleway.cli.arguments.options import Json
from tangleway.operations.folders.network_currency import provisional_amount
from tangleway.session_replay import (
    PastSite,
    in_currency,
    replay as play,
    summary_document,
    summary_lines,
    with_tariff,
    write_replay,
)
from tangleway.session_replay.checks import size_warnings
from tangleway.session_replay.file_options import table_options
from tangleway.session_replay.tables import table_of
from tangleway.settings import UNITS, quantity
from tangleway.table_readers import (
    EnergyPrices,
    OpenQuestions,
    PastSessions,
    TableOptions,
    in_currency_of,
    on_one_clock,
    priced,
    read_prices,
    read_sessions,
)

SessionFile = Annotated[
    Path,
    Argument(metavar="FILE", help="Sessions: OCPI CDRs, a back end's export, a spreadsheet."),
]
PriceFile = Annotated[
    Path, Option(metavar="FILE", help="Energy prices for the days of the sessions.")
]
Limit = Annotated[
    str, Option(metavar="POWER", help="Power of the grid connection, for example 60kW.")
]
OutletPower = Annotated[
    str | None,
    Option(metavar="POWER", help="Power of each outlet; default: from the file."),
]
OtherLoad = Annotated[
    str | None,
    Option(
        metavar="POWERS",
        help="Power that homes and firms use on the same connection, for equal parts of a day, for"
        " example 20,45,60,30kW.",
    ),
]
TariffPrice = Annotated[
    str | None,
    Option(metavar="PRICE", help="What drivers pay per kWh; default: from the file."),
]
Rate = Annotated[
    str | None,
    Option(
        metavar="RATE",
        help="Value of one unit of the money that drivers paid, in the currency of the energy"
        " prices.",
    ),
]
PeakPrice = Annotated[
    str | None,
    Option(
        metavar="PRICE",
        help="What the grid operator charges for each kW of a month's highest load.",
    ),
]
Page = Annotated[Path, Option("-o", "--output", "--report", metavar="F", help="Output page.")]
Columns = Annotated[
    list[str] | None,
    Option(
        metavar="WHAT=NAME", help="The column with a value, for example start=Begin. Repeatable."
    ),
]
Dates = Annotated[
    str | None,
    Option(metavar="ORDER", help="Order of dates: dmy, mdy or ymd."),
]
Decimal = Annotated[str, Option(metavar="MARK", help="Decimal separator: . or ,")]
TimeZone = Annotated[
    str,
    Option(metavar="ZONE", help="Time zone of a file that does not state one."),
]


verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(
    epilog="Example: tangleway sessions replay sessions.csv --prices prices.csv --limit 60kW"
)
def replay(
    file: SessionFile,
    *,
    prices: PriceFile,
    limit: Limit,
    power: OutletPower = None,
    others: OtherLoad = None,
    tariff: TariffPrice = None,
    rate: Rate = None,
    peak_price: PeakPrice = None,
    output: Page = Path("replay.html"),
    column: Columns = None,
    dates: Dates = None,
    decimal: Decimal = "",
    time_zone: TimeZone = "",
    json: Json = False,
) -> None:
    """Replay a site's past with other charging strategies.

    Writes a page that shows the savings to the site's owner. It compares four strategies: all cars
    charge at once; they share the limit fairly; each car charges in the cheapest hours without
    regard to other cars; each car books capacity in the cheapest hours that are not full.
    """
    check_report_file(output)

    options = _table_options(column, dates, decimal)
    limit_w = _parse_power_w(limit, "--limit")
    past, costs = _read_sessions_and_prices(file, prices, options, zone=time_zone)
    if tariff is not None:
        past = with_tariff(past, _parse_price(tariff), currency=costs.currency)
    elif rate is not None:
        past = in_currency(past, _parse_price(rate), currency=costs.currency)

    site = PastSite(
        past,
        limit_w=limit_w,
        power_w=None if power is None else _parse_power_w(power, "--power"),
        others_w=(0,) if others is None else _parse_powers_w(others),
    )

    account = past.account()
    if account.rows:
        missing = ", ".join(account.reasons())
        remark(f"{len(past.sessions):,} sessions are replayed; left out: {missing}")
    for note in (*past.notes, *costs.notes):
        remark(f"please check: {note}")

    played = play(
        site,
        costs,
        peak_price=0.0 if peak_price is None else _parse_price(peak_price),
        tell=lambda strategy: remark(f"replaying: {strategy}"),
    )
    write_replay(output, played)
    remark(f"the page for the site's owner: {output}")
    if json:
        if warning := account.warning():
            remark(f"please check: {warning}")
        say_json(summary_document(played), indent=2)
        return
    for line in summary_lines(played):
        say(line)


def _table_options(columns: list[str] | None, dates: str | None, decimal: str) -> TableOptions:
    """Return the options for reading the file.

    Raises:
        InputError: An option is invalid.
    """
    if wrong := next((each for each in columns or () if "=" not in each), None):
        raise InputError(f"--column {wrong} has no column name: write --column start={wrong}")
    column_names = {what: name for what, _, name in (each.partition("=") for each in columns or ())}
    return table_options(column_names, dates, decimal)


def _read_sessions_and_prices(
    file: Path, prices: Path, options: TableOptions, *, zone: str
) -> tuple[PastSessions, EnergyPrices]:
    """Return the sessions and prices of two files in one time zone.

    Raises:
        InputError: A file cannot be read or is ambiguous; the message names everything that is
            unclear in both files.
    """
    text = table_of(file, "FILE")
    price_text = table_of(prices, "--prices")
    questions = OpenQuestions()
    past = questions.try_to(lambda: read_sessions(text, options), where=file.name)
    is_zoned = bool(zone) or (past is not None and past.is_zoned)
    costs = questions.try_to(
        lambda: read_prices(price_text, options, is_zoned=is_zoned), where=prices.name
    )
    questions.check()
    assert past is not None
    assert costs is not None
    if not past.has_dates:
        raise InputError(f"{file.name} has hours instead of dates: write dates, as the prices have")
    past, costs = on_one_clock(past, in_currency_of(costs, past.currency), zone)
    doubts = size_warnings(costs.per_kwh, "prices", currency=costs.currency)
    costs = replace(costs, notes=(*costs.notes, *doubts))
    return priced(past, costs), costs


def _parse_price(text: str) -> float:
    """Return a price from an option."""
    return provisional_amount(text.replace(",", ".")) / TOKEN


def _parse_power_w(text: str, option: str) -> int:
    """Read the value of an option as a power. [W]

    Raises:
        InputError: The text is not a power.
    """
    try:
        power_w = int(quantity(text, UNITS["w"], is_whole=True))
    except ValueError as error:
        raise InputError(f"{option}: {error}") from error
    if power_w <= 0:
        raise InputError(f"{option} {text} is not a usable power: give more than 0")
    return power_w


def _parse_powers_w(text: str) -> tuple[int, ...]:
    """Return the powers in a text such as `2, 3, 5 kW`, one for each part of a day. [W]

    Raises:
        InputError: The text is invalid, or a day cannot be divided into so many equal parts.
    """
    parts = [part.strip() for part in text.split(",")]
    unit = parts[-1].lstrip("0123456789. ")
    if QUARTERS_A_DAY % len(parts):
        raise InputError(
            f"--others: {len(parts)} values do not divide a day into whole quarter hours: give 24,"
            " for example"
        )
    try:
        found = [
            quantity(part if part.endswith(unit) else part + unit, UNITS["w"], is_whole=True)
            for part in parts
        ]
    except ValueError as error:
        raise InputError(f"--others: {error}") from error
    return tuple(int(each) for each in found)
