"""`tangleway site report`: uptime and failed attempts in a period."""

import datetime as dt
from typing import Annotated

import msgspec
import typer
from typer import Option

from charger_agent.staff import OutletReport, report_lines, site_report
from ledger_core import InputError
from ledger_core.units import US_PER_S
from tangleway.basics.terminal_lines import say, say_json
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.sites.finding import find_site
from tangleway.runtime import SystemClock

DAY = "%Y-%m-%d"

USUAL_DAYS = 30
"""Length of the period if its first day is not given. [days]"""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site report --since 2026-03-01 --until 2026-03-31")
def report(
    *,
    since: Annotated[
        dt.datetime | None,
        Option(metavar="DAY", formats=[DAY], help="The first day; default: 30 days in all."),
    ] = None,
    until: Annotated[
        dt.datetime | None,
        Option(metavar="DAY", formats=[DAY], help="The last day; default: today."),
    ] = None,
    site: SitePath = None,
    json: Json = False,
) -> None:
    """Show uptime and failed attempts in a period.

    It also works while the site is stopped.
    """
    found, now_us = find_site(site), SystemClock().now_us()
    adopt_time_zone(found.settings_file)
    today = dt.datetime.now().astimezone().date()
    last = min(until.date(), today) if until else today
    first = (
        since.date() if since else dt.date.fromordinal(max(1, last.toordinal() - USUAL_DAYS + 1))
    )
    if first > last:
        raise InputError("--since is after --until, or in the future: correct the dates")
    if not found.journal.exists():
        raise InputError(f"{found.name} has never run: there is nothing to report")

    figures = site_report(
        found.journal,
        since_us=_midnight_us(first),
        until_us=min(now_us, _midnight_us(last + dt.timedelta(days=1))),
        is_running=is_journal_in_use(found.journal),
    )
    outlets = figures.outlets
    if json:
        shares = {"outlets": list(map(_with_shares, outlets)), "total": _with_shares(figures.total)}
        say_json({"schema": "tangleway.site-report/1", **msgspec.to_builtins(figures), **shares})
    elif outlets:
        say(f"{found.name}, {first} to {last}", "", *report_lines(figures))
    else:
        say(f"{found.name} has no events from {first} to {last}")


def _midnight_us(day: dt.date) -> int:
    since_1970 = max(day, dt.date(1970, 1, 2))
    return round(dt.datetime.combine(since_1970, dt.time()).timestamp()) * US_PER_S


def _with_shares(figures: OutletReport) -> dict[str, object]:
    shares = {"uptime": figures.uptime, "first_try_share": figures.first_try_share}
    return msgspec.structs.asdict(figures) | shares
