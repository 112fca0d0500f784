"""The verb `community`: monthly bills for neighbours who share solar power, and their check."""

from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer
from typer import Argument, Option

from ledger_core import CheckFailedError, Currency
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.extras.community.bills import MemberBill, MonthBills
from tangleway.extras.community.checks import bill_fault, meters_of, parse_bill
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.folder import MonthFolder, read_content, read_files
from tangleway.extras.community.meter_files import Source
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.readings import MonthReadings
from tangleway.extras.community.settings import MeterFileOptions
from tangleway.extras.community.shares import kwh_text
from tangleway.extras.community.texts import conditions_text, fingerprint, month_lines, source_line

SUMMARY_FIELDS = (
    *("member", "number", "bought_milli_wh", "sold_milli_wh", "cost", "credit", "billed_before"),
    *("due", "missing_quarters", "estimated_quarters", "provisional_quarters"),
    *("drawn_milli_wh", "fed_milli_wh"),
)
"""The fields of a bill that `--json` prints."""

verbs = typer.Typer(
    name="community",
    rich_markup_mode=None,
    epilog="Example: tangleway community bills street 2026-06",
)


@verbs.command(epilog="Example: tangleway community bills street 2026-06 --issue")
def bills(
    folder: Annotated[
        Path,
        Argument(metavar="DIR", help="Folder with community.toml and a folder for each month."),
    ],
    month: Annotated[str, Argument(metavar="MONTH", help="The month, such as 2026-06.")],
    *,
    issue: Annotated[
        bool, Option("--issue", help="Write the bills, or corrections of earlier ones.")
    ] = False,
    provisional: Annotated[
        bool, Option("--provisional", help="Issue bills although readings are missing.")
    ] = False,
    reprice: Annotated[
        bool, Option("--reprice", help="Correct a billed month with today's prices and shares.")
    ] = False,
    json: Json = False,
) -> None:
    """Show who used how much of the neighbours' power, and what each member pays or earns."""
    month_folder = MonthFolder(folder, month)
    result = month_folder.bills(reprice=reprice)
    if not json:
        say(*month_lines(result))

    issued = None
    if issue and result.new_bills:
        if result.gaps and not provisional:
            raise CommunityError(
                f"no bills were issued, because {result.gaps[0]}: complete the month, or add"
                " --provisional"
            )
        issued = month_folder.issue(result)

    if json:
        say_json(_month_document(result, issued))
    else:
        say(_outcome(result, issued))


def _outcome(result: MonthBills, issued: Path | None) -> str:
    number = len(result.new_bills)
    if not number:
        return "The issued bills are still right, so nothing was written."
    if issued is not None:
        return f"{'1 bill was' if number == 1 else f'{number:,} bills were'} written to {issued}."
    if any(bill.number > 1 for bill in result.bills):
        return f"Nothing was written: --issue writes corrections for {number:,} of the members."
    return "Nothing was written: --issue makes these the bills."


def _month_document(result: MonthBills, issued: Path | None) -> dict[str, Any]:
    new = {bill.member for bill in result.new_bills}
    return {
        "month": result.month.name,
        "quarters": result.month.quarters,
        **msgspec.to_builtins(result.terms),
        "bills": [_summary(bill) | {"is_new": bill.member in new} for bill in result.bills],
        "files": _files_document(result.sources),
        "gaps": result.gaps,
        "notes": result.notes,
        "issued": None if issued is None else str(issued),
    }


def _files_document(sources: list[tuple[str, list[Source]]]) -> list[dict[str, Any]]:
    return [{"name": name, "read": msgspec.to_builtins(own)} for name, own in sources]


def _summary(bill: MemberBill) -> dict[str, Any]:
    return {name: getattr(bill, name) for name in SUMMARY_FIELDS}


@verbs.command(epilog="Example: tangleway community check anna-1.json my-readings.csv")
def check(
    bill_file: Annotated[Path, Argument(metavar="BILL", help="Your bill's JSON file.")],
    files: Annotated[
        list[Path], Argument(metavar="READINGS...", help="Your own readings; later files win.")
    ],
    *,
    unit: Annotated[str | None, Option(help="Unit of the values: Wh, kWh, W or kW.")] = None,
    decimal: Annotated[str | None, Option(help="The decimal mark: . or ,")] = None,
    times: Annotated[str | None, Option(help="What a time marks: start or end.")] = None,
    time_zone: Annotated[str | None, Option(help="Time zone of the times, such as UTC.")] = None,
    values: Annotated[str | None, Option(help="Kind of values: interval or register.")] = None,
    column: Annotated[
        list[str] | None, Option(help="Heading of the values; several are added up.")
    ] = None,
    draws: Annotated[list[str] | None, Option(help="Heading of what you have drawn.")] = None,
    feeds: Annotated[list[str] | None, Option(help="Heading of what you have fed in.")] = None,
    meter: Annotated[str | None, Option(help="Your meter, if the files name none.")] = None,
    json: Json = False,
) -> int:
    """Recompute your bill from your own readings and the sums on the bill.

    The options are only needed if a file does not show its format. The exit code is 0 if the bill
    is right, else 6.
    """
    given = {"unit": unit, "decimal": decimal, "times": times, "values": values}
    names = {"column": column or (), "draws": draws or (), "feeds": feeds or ()}
    try:
        options = msgspec.convert(
            {**given, **names, "time_zone": time_zone, "meter": meter}, MeterFileOptions
        )
    except msgspec.ValidationError as error:
        key = str(error).rpartition("$.")[2].strip("`")
        raise typer.BadParameter(f"{given[key]!r} is unknown", param_hint=f"--{key}") from error

    bill = _read_bill(bill_file)
    month = BillingMonth(bill.month, bill.time_zone)
    own_files = list(read_files(files, month, meters=meters_of(bill), options_of=lambda _: options))
    readings = MonthReadings(month, own_files)
    fault = bill_fault(bill, readings)
    for file in own_files:
        for note in file.notes:
            remark(f"{file.name}: {note}")

    reason = fault or _valid_text(bill)
    sums = fingerprint(bill)
    if json:
        facts = {"reason": reason, "conditions": conditions_text(bill), "sums": sums}
        say_json(
            {"ok": not fault, **facts, **_summary(bill), "files": _files_document(readings.sources)}
        )
    elif fault:
        say(f"invalid: {reason}")
    else:
        say(
            f"valid: {reason}",
            f"Compare with what you have agreed: {conditions_text(bill)}.",
            f"Your neighbours' bills must have the same sums and prices: {sums}.",
        )
    if not json:
        say(*(source_line(name, own) for name, own in readings.sources if own))
    return CheckFailedError.exit_code if fault else 0


def _read_bill(path: Path) -> MemberBill:
    content = read_content(path)
    try:
        return parse_bill(content)
    except CommunityError as error:
        raise CommunityError(f"{path}: {error}: ask the manager for it") from error


def _valid_text(bill: MemberBill) -> str:
    money = Currency(bill.terms.currency).format_sum
    parts = [f"{kwh_text(bill.bought_milli_wh)} from neighbours"] if bill.draws else []
    if bill.feeds:
        parts.append(f"{kwh_text(bill.sold_milli_wh)} to neighbours")
    parts.append(money(bill.total))
    if bill.number > 1:
        parts.append(f"of which {money(bill.billed_before)} were billed before")
    return ", ".join(parts)
