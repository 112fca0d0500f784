"""`tangleway site diagnostics`: one file with a site's evidence, to send to others."""

import datetime as dt
import sys
from pathlib import Path
from typing import Annotated

import typer
from typer import Option

from ledger_core import InputError
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.basics.whole_files import is_standard_output
from tangleway.cli.arguments.options import Json
from tangleway.cli.site.options import SitePath
from tangleway.cli.site.period import Since, Until, period_us
from tangleway.cli.terminal.site_zone import adopt_time_zone
from tangleway.operations.diagnostics.archive import write_diagnostics
from tangleway.operations.sites.evidence import find_evidence
from tangleway.runtime import SystemClock

USUAL_PERIOD_US = 3 * 86_400 * 10**6
"""The length of the period if its start is not given: a weekend. [µs]"""

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway site diagnostics --since 22:00")
def diagnostics(
    *,
    since: Since = None,
    until: Until = None,
    output: Annotated[
        Path | None,
        Option(
            "--output",
            "-o",
            metavar="FILE",
            help="The ZIP file, or its folder; default: a new file in the current folder.",
        ),
    ] = None,
    site: SitePath = None,
    json: Json = False,
) -> None:
    """Write one file to send, with versions, settings, status, logs and traces.

    It covers three days unless you name a period, and works for every kind of site, running or not.
    It has no key, password, token, card code, badge, plate or member's name. Nothing is sent.
    """
    evidence = find_evidence(site)
    now_us = SystemClock().now_us()
    adopt_time_zone(evidence.settings_file)
    period = period_us(since, until, now_us=now_us)
    if since is None:
        period = range(min(period.stop, now_us) - USUAL_PERIOD_US, period.stop)

    target = output or Path()
    is_printed = is_standard_output(target)
    if is_printed and sys.stdout.isatty():
        raise InputError("a ZIP file cannot be shown: add > diagnostics.zip")
    if target.is_dir():
        target /= f"diagnostics-{dt.datetime.now().astimezone():%Y%m%d-%H%M%S}.zip"
    elif target.is_file() and target.suffix != ".zip" and not is_printed:
        raise InputError(f"{target} exists and is not a ZIP file: choose another name")
    try:
        written = write_diagnostics(evidence, target, period=period, now_us=now_us)
    except OSError as error:
        raise InputError(
            f"cannot write {target} ({error.strerror}): name another place with --output"
        ) from error

    if json and not is_printed:
        contents = [each._asdict() for each in written.contents]
        facts = {"file": str(target), "contents": contents, "notes": written.notes}
        say_json({"schema": "tangleway.diagnostics/1", **facts})
        return
    width = max(len(each.name) for each in written.contents)
    show = remark if is_printed else say
    size = "" if is_printed else f" ({target.stat().st_size / 1_000:,.0f} kB)"
    show(f"Wrote {target}{size} with:", "")
    for name, lines in written.contents:
        show(f"  {name:{width}}  {lines:>7,} {'line' if lines == 1 else 'lines'}")
    show("", *(f"Note: {each}" for each in written.notes))
    show(
        "Keys, passwords, tokens, card codes, badges, plates and members' names are left out.",
        "Nothing was sent. The files are plain text, so you can read them first.",
    )
