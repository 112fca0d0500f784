"""What managers and members read: the table of a month, a bill, and the tables that are issued."""

from collections.abc import Iterator, Sequence
from decimal import Decimal
from hashlib import sha256
from operator import sub

import msgspec

from ledger_core import Currency
from tangleway.basics.commands import command_line
from tangleway.basics.visible_text import visible
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.extras.community.bills import MemberBill, MonthBills, PublicSums, quarters_text
from tangleway.extras.community.meter_files import Source
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.readings import listed
from tangleway.extras.community.settings import DatedMeter, Direction
from tangleway.extras.community.shares import MILLI_WH_PER_KWH, WHOLE_SHARE, kwh_text

FINGERPRINT_DIGITS = 16
"""Length of the hash by which members compare their sums: too long to forge, short enough to read
aloud."""

IDLE_DAYS_MIN = 2
"""A bill names a meter that has counted nothing on so many last days, and never rested longer."""

TIMES = {"start": "times are starts", "end": "times are ends", "register": "counts of registers"}


def month_lines(result: MonthBills) -> Iterator[str]:
    """Yield the summary of a month for its manager."""
    bills = result.bills
    currency = Currency(result.terms.currency)
    drawn, fed = (f"{each.sum() / MILLI_WH_PER_KWH:,.0f} kWh" for each in result.sums[:2])
    shared = sum(bill.bought_milli_wh for bill in bills) / MILLI_WH_PER_KWH
    members = "1 member" if len(bills) == 1 else f"{len(bills):,} members"
    yield f"{members} drew {drawn} and fed in {fed}. Neighbours used {shared:,.0f} kWh."

    is_correction = any(bill.number > 1 for bill in bills)
    amounts = [[b.total, b.billed_before, b.due] if is_correction else [b.total] for b in bills]
    head = ["member", "drew", "from neighbours", "fed in", "to neighbours", f"pays {currency.unit}"]
    rows = [head + ["billed before", "due now"] * is_correction]
    for bill, own in zip(bills, amounts, strict=True):
        milli_wh = (
            bill.drawn_milli_wh,
            bill.bought_milli_wh,
            bill.fed_milli_wh,
            bill.sold_milli_wh,
        )
        energies = (kwh_text(each) if each else "0" for each in milli_wh)
        rows.append([bill.member, *energies, *map(currency.sum_digits, own)])
    totals = (currency.sum_digits(sum(column)) for column in zip(*amounts, strict=True))
    *lines, last = _aligned([*rows, ["together", "", "", "", "", *totals]])
    yield from (*lines, f"{last} for the community")

    yield from (source_line(name, sources) for name, sources in result.sources if sources)
    if not result.gaps:
        yield f"All {result.month.quarters:,} quarter hours are there."
    yield from (f"Incomplete: {gap}." for gap in result.gaps)
    yield from (f"Note: {note}." for note in result.notes)


def source_line(name: str, sources: Sequence[Source]) -> str:
    """Return what was read in a file: meters, directions, totals, columns, units and times."""
    parts = []
    for direction, verb in ((Direction.DRAWS, "drew"), (Direction.FEEDS, "fed in")):
        if own := [each for each in sources if each.direction is direction]:
            meters = {each.meter for each in own}
            who = own[0].meter if len(meters) == 1 else f"{len(meters):,} meters"
            total = kwh_text(sum(each.total_milli_wh for each in own))
            how = listed(list(dict.fromkeys(map(_columns_text, own))))
            parts.append(f"{who} {verb} {total} ({how})")
    times = " and ".join(dict.fromkeys(TIMES[each.times] for each in sources))
    return f"Read {name}: {', '.join(parts)}; {times}."


def _columns_text(source: Source) -> str:
    names = " + ".join(f'"{each}"' for each in source.columns if each) or "values"
    return f"{names} {'taken as' if source.is_unit_assumed else 'in'} {source.unit}"


def bill_text(bill: MemberBill) -> str:
    """Return a bill for its member, with the meaning of each line."""
    month = BillingMonth(bill.month, bill.time_zone)
    currency = Currency(bill.terms.currency)
    price, earns = (
        f"at {currency.format_price(each, per='/kWh')}"
        for each in (bill.terms.price, bill.terms.earns)
    )
    money = currency.format_sum
    rows = []
    if bill.draws:
        rows.append(
            ["used from neighbours", kwh_text(bill.bought_milli_wh), price, money(bill.cost)]
        )
    if bill.feeds:
        rows.append(
            ["given to neighbours", kwh_text(bill.sold_milli_wh), earns, money(-bill.credit)]
        )
    if bill.number > 1:
        rows.append(["billed before for this month", "", "", money(-bill.billed_before)])
    rows.append(["to pay" if bill.due >= 0 else "you get", "", "", money(abs(bill.due))])

    lines = [
        f"{bill.community}, {month.days[0]:%B %Y}, bill {bill.number} for {bill.member}",
        f"Meters: {_meters_text(bill, month)}",
        "",
        *_aligned(rows),
        "",
        *_explanations(bill),
        "",
        "Check it: "
        + command_line("community", "check", f"{bill_name(bill)}.json", "my-readings.csv"),
        f"All bills of this issue have the same sums and prices: {fingerprint(bill)}.",
        "This is not a tax invoice.",
    ]
    return "".join(f"{visible(line)}\n" for line in lines)


def _explanations(bill: MemberBill) -> Iterator[str]:
    if bill.draws:
        rest = bill.drawn_milli_wh - bill.bought_milli_wh
        yield f"Your supplier bills the other {kwh_text(rest)} that you drew."
    if bill.feeds:
        rest = bill.fed_milli_wh - bill.sold_milli_wh
        yield f"The other {kwh_text(rest)} that you fed in went to the grid."

    if bill.terms.divided == "by need":
        rule = "in proportion to what each member drew"
    elif bill.agreed_share is None:
        rule = "in equal shares"
    else:
        rule = f"in fixed shares; yours is {bill.agreed_share * 100 / WHOLE_SHARE:g} %"
    divider = "The grid operator" if any(bill.sums.by_operator) else "The community"
    yield f"{divider} divided the surplus of each quarter hour {rule}."
    yield "Costs are rounded up to a cent, credits down."

    doubtful = {
        "Readings are missing for {}, which count as 0 until a correction.": bill.missing_quarters,
        "The grid operator may still change {}.": bill.provisional_quarters,
        "The grid operator has estimated {}.": bill.estimated_quarters,
    }
    yield from (text.format(quarters_text(number)) for text, number in doubtful.items() if number)
    if not any(doubtful.values()):
        yield from list(_standstills(bill)) or ["All of your quarter hours were measured."]


def _standstills(bill: MemberBill) -> Iterator[str]:
    """Yield a sentence for each meter that rests until the month ends: no file shows why."""
    month = BillingMonth(bill.month, bill.time_zone)
    directions = (
        ("drawn", bill.draws, [day.drawn_milli_wh for day in bill.days]),
        ("fed in", bill.feeds, [day.fed_milli_wh for day in bill.days]),
    )
    for words, meters, energies in directions:
        counted = [at for at, energy in enumerate(energies) if energy]
        if not counted or all(each.last_day < month.days[-1] for each in meters):
            continue
        idle_days = len(energies) - 1 - counted[-1]
        if idle_days >= max([IDLE_DAYS_MIN, *map(sub, counted[1:], counted)]):
            yield (
                f"No reading is missing. Your meter shows nothing {words} after"
                f" {month.days[counted[-1]]}, which is right unless it is stuck."
            )


def bill_name(bill: MemberBill) -> str:
    """Return the name of a bill's files, without a suffix."""
    return f"{bill.member}-{bill.number}"


def fingerprint(bill: MemberBill) -> str:
    """Return a short hash, by which members see that their bills have the same sums and prices."""
    common = (bill.month, bill.time_zone, bill.terms, bill.sums)
    return sha256(msgspec.json.encode(common)).hexdigest()[:FINGERPRINT_DIGITS]


def conditions_text(bill: MemberBill) -> str:
    """Return the facts of a bill that no readings can confirm: meters, days, prices and share."""
    month = BillingMonth(bill.month, bill.time_zone)
    currency = Currency(bill.terms.currency)
    parts = [bill.month, f"meter {_meters_text(bill, month)}"]
    if bill.draws:
        parts.append(f"you pay {currency.format_price(bill.terms.price, per='/kWh')}")
    if bill.feeds:
        parts.append(f"you get {currency.format_price(bill.terms.earns, per='/kWh')}")

    if bill.terms.divided == "by need":
        parts.append("divided by need")
    elif shares := sorted({day.share_millionths for day in bill.days if day.drawn_milli_wh}):
        percents = (f"{each * 100 / WHOLE_SHARE:g} %" for each in (shares[0], shares[-1]))
        parts.append(f"your fixed share is {' to '.join(dict.fromkeys(percents))}")
    return ", ".join(parts)


def _meters_text(bill: MemberBill, month: BillingMonth) -> str:
    """Return a bill's meters, with their days if they do not count for the whole month."""

    def text_of(dated: DatedMeter) -> str:
        since = f" from {dated.first_day}" if dated.first_day > month.days[0] else ""
        until = f" until {dated.last_day}" if dated.last_day < month.days[-1] else ""
        return dated.meter + since + until

    return ", ".join(dict.fromkeys(map(text_of, (*bill.draws, *bill.feeds))))


def sums_table(month: BillingMonth, sums: PublicSums) -> SalesTable:
    """Return the public sums, with a row for each quarter hour."""
    columns = (sums.drawn_milli_wh, sums.fed_milli_wh, sums.shared_milli_wh)
    rows: list[tuple[Cell, ...]] = [
        (month.local_time(at).isoformat(timespec="minutes"), *map(_kwh_cell, energies))
        for at, energies in enumerate(zip(*columns, strict=True))
    ]
    return SalesTable("sums", ("start", "drawn kWh", "fed in kWh", "shared kWh"), rows)


def accounts_table(bills: Sequence[MemberBill]) -> SalesTable:
    """Return a row for each bill, for the accounts or an invoicing program."""
    head = (
        *("month", "member", "bill", "from neighbours kWh", "to neighbours kWh"),
        *("cost", "credit", "billed before", "due", "currency"),
    )
    rows: list[tuple[Cell, ...]] = []
    for bill in bills:
        energies = map(_kwh_cell, (bill.bought_milli_wh, bill.sold_milli_wh))
        currency = bill.terms.currency
        amounts = (bill.cost, bill.credit, bill.billed_before, bill.due)
        sums = (Decimal(Currency(currency).sum_digits(each)) for each in amounts)
        rows.append((bill.month, bill.member, bill.number, *energies, *sums, currency))
    return SalesTable("accounts", head, rows, has_cents=True)


def _kwh_cell(energy_milli_wh: int) -> Decimal:
    return Decimal(f"{energy_milli_wh / MILLI_WH_PER_KWH:.6f}")


def _aligned(rows: Sequence[Sequence[str]]) -> list[str]:
    """Return a table's lines, with the first column at the left and the others at the right."""
    first, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    return ["   ".join([row[0].ljust(first), *map(str.rjust, row[1:], widths)]) for row in rows]
