"""The part of `site report` about a car park or a toll gate: its sales and its uptime."""

import datetime as dt
import math
from functools import partial

import msgspec

from ledger_core import format_money
from parking_agent.gates.free_crossings import free_crossings
from tangleway.basics.quantity_text import compact_duration
from tangleway.basics.text_table import table_lines
from tangleway.cli.sessions.reading import ListedFiles
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.sites.barrier_uptime import BarrierReport, barrier_reports
from tangleway.operations.sites.gates import FoundGate
from tangleway.operations.sites.layout import whole_site
from tangleway.records.listed_sales import SALE
from tangleway.runtime import JournalReader


class GateReport(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of a car park or a toll gate in a period. Money is in base units."""

    name: str
    sales: int
    revenue: int
    """The sum of the sales, before refunds."""
    refunded: int
    barriers: list[BarrierReport]
    """Empty for a separate seller, whose uptime nobody records."""
    free_crossings: dict[str, int] = {}
    """The openings of a toll gate for a toll of 0, by vehicle class."""


def gate_report(
    gate: FoundGate, days: tuple[dt.date, dt.date], *, since_us: int, until_us: int
) -> GateReport:
    """Return a seller's figures from its first to its last day, and adopt its currency."""
    files = ListedFiles.at([gate.settings_file])
    adopt_currency(files.currency)
    service = Service.PARK if gate.part == "car_park" else Service.TOLL
    rows = [each for each in files.sales_list().read(*days).rows if each.service == service]
    sales = [each for each in rows if each.kind == SALE]

    barriers = []
    if (layout := whole_site(gate.settings_file)) is not None:
        barriers = barrier_reports(layout.data, gate.part, since_us=since_us, until_us=until_us)
    free = {}
    if gate.journal.is_file():
        with JournalReader(gate.journal) as journal:
            free = journal.read(partial(free_crossings, since_us=since_us, until_us=until_us))
    return GateReport(
        name=gate.name,
        sales=len(sales),
        revenue=sum(each.amount for each in sales),
        refunded=-sum(each.amount for each in rows if each.kind in {"refund", "correction"}),
        barriers=barriers,
        free_crossings=free,
    )


def gate_report_lines(report: GateReport) -> list[str]:
    sales = "1 sale" if report.sales == 1 else f"{report.sales} sales"
    lines = [
        f"{sales} for {format_money(report.revenue)}, {format_money(report.refunded)} refunded"
    ]
    lines += [f"free crossings, {name}: {count}" for name, count in report.free_crossings.items()]
    head = ("barrier", "uptime", "down")
    if rows := [_barrier_row(each) for each in report.barriers]:
        lines += ["", *table_lines([head, *rows], numbers=head[1:])]
    return lines


def _barrier_row(barrier: BarrierReport) -> tuple[str, str, str]:
    """Return a barrier's figures. Its uptime is rounded down, so that 100 % means always."""
    uptime = "-" if barrier.uptime is None else f"{math.floor(barrier.uptime * 1_000) / 10:.1f} %"
    down_s = barrier.known_s - barrier.up_s
    return barrier.barrier, uptime, compact_duration(down_s) if down_s > 0 else "-"
