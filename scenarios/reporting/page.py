"""Writes the report as one HTML file that works offline and loads nothing else."""

from collections.abc import Iterable

from ledger_core import TOKEN, currency_in_use
from ledger_core.units import WH_PER_KWH
from scenarios.checks.result import earnings
from scenarios.checks.skipped import LINES_MAX, steps_given_up
from scenarios.reporting.change_marks import change_list
from scenarios.reporting.charts import shape
from scenarios.reporting.figures import Figure
from scenarios.reporting.forgery import forgery_section
from scenarios.reporting.lanes import faults_figure, serving_figure
from scenarios.reporting.picture import Picture
from scenarios.reporting.planning import answers, site_figures, town_figures
from scenarios.reporting.playback import SCRIPT_DIGEST, STAGE_STYLE, playback
from scenarios.reporting.plots import feeder_figures, figures
from scenarios.reporting.style import STYLE
from scenarios.reporting.summary import earnings_table, privacy, sentences
from scenarios.reporting.tables import failed_sessions, findings_table, sessions_table, sign
from scenarios.reporting.town_totals import tiles_html, town_tiles
from scenarios.reporting.words import safe
from tangleway.basics.add_ons import load_add_on
from tangleway.basics.command_name import command_name
from tangleway.dashboard.headless import count

FOLD_FROM = 60
"""If there are more sessions than this, the page shows their table only after a click."""

GUARD = (
    f"default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-{SCRIPT_DIGEST}';"
    " base-uri 'none'; form-action 'none'"
)
"""Content security policy of the page: it may load nothing, and run only its own script. So even
unescaped text could do no harm."""


def page_of(picture: Picture) -> str:
    """Return the report, a whole HTML document.

    Args:
        picture: The report's data.
    """
    title = safe(picture.title)
    return (
        '<!doctype html>\n<html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f'<meta http-equiv="Content-Security-Policy" content="{GUARD}">'
        f"<title>{title}: {'all checks hold' if picture.ok else 'BROKEN'}</title>"
        f"<style>{STYLE}{STAGE_STYLE}</style></head><body><main>{_top(picture)}"
        f"{_summary(picture)}{_details(picture)}{_footer(picture)}</main></body></html>\n"
    )


def _top(picture: Picture) -> str:
    """Return the title and the stage; warnings, failed checks and answers come between them."""
    heading = f"<h1>{safe(picture.title)}</h1><p>{safe(picture.about)}</p>"
    has_map = bool(picture.city.places or picture.city.shops)
    study = town_tiles(picture) + answers(picture) + change_list(picture)
    study += _plots(town_figures(picture))
    study = study and f"<h2>The whole town</h2>{study}"
    if has_map and picture.ok and not study and not picture.warnings:
        return playback(picture, heading + _checks_sign(picture))

    results = study + _verdict(picture) if picture.ok else _verdict(picture) + study
    stage = playback(picture, "<h2>What happened</h2>") if has_map else ""
    sites = _plots(site_figures(picture))
    sites = sites and f"<h2>The charging sites</h2>{sites}"
    return f"<header>{heading}{_warnings(picture)}{results}</header>{stage}{sites}"


def _plots(charts: Iterable[Figure]) -> str:
    content = "".join(map(_figure_html, charts))
    return content and f'<div class="plots">{content}</div>'


def _summary(picture: Picture) -> str:
    """Return what was bought, given up and earned."""
    grid_figures = [*feeder_figures(picture)]
    if picture.surplus_wh:
        grid_figures.append(load_add_on("community", "chart").sun_figure(picture))
    grid = "".join(_figure_html(figure, look="full") for figure in grid_figures)
    return (
        f"{sentences(picture)}{_skipped_steps(picture)}{grid}"
        f"{earnings_table(picture)}{forgery_section(picture)}{_receipt_help(picture)}"
    )


def _warnings(picture: Picture) -> str:
    if not picture.warnings:
        return ""
    lines = "".join(f"<li>{safe(warning)}</li>" for warning in picture.warnings)
    number = count(len(picture.warnings), "warning")
    return f'<div class="verdict bad"><b>! {number}</b><ul>{lines}</ul></div>'


def _skipped_steps(picture: Picture) -> str:
    """Return the steps that vehicles gave up; a long list is shown after a click."""
    if not picture.skipped:
        return ""
    lines = "".join(f"<li>{safe(step.sentence)}</li>" for step in picture.skipped)
    unfolded = " open" if len(picture.skipped) <= LINES_MAX else ""
    return (
        f"<details{unfolded}><summary>{steps_given_up(len(picture.skipped))}</summary>"
        f"<ul>{lines}</ul></details>"
    )


def _receipt_help(picture: Picture) -> str:
    """Return instructions to check a receipt.

    After a simulation there are no receipts, so it is empty.
    """
    if picture.kind == "simulation" or not any(session.row.paid for session in picture.sessions):
        return ""
    return (
        "<h2>Check a receipt</h2><p>Each buyer has a receipt for each payment."
        f" <code>{safe(command_name())} receipt verify</code> checks the last one offline: who"
        " paid whom, how much, when and for what. Then it changes one letter of the receipt, and"
        " the check fails.</p>"
    )


def _run_details(picture: Picture) -> str:
    """Return the scenario, the seed, and the kind of run."""
    verb = "simulated" if picture.kind == "simulation" else "run live"
    return (
        f'<p class="quiet">Scenario <code>{safe(picture.story)}</code>, seed {picture.seed},'
        f" {verb} in {picture.took_s:,.1f} s, {picture.speed:g} simulated seconds a second</p>"
    )


def _checks_sign(picture: Picture) -> str:
    if picture.is_stopped:
        return '<span class="sign">Stopped early, so nothing was checked</span>'
    number = len(picture.findings)
    broken = sum(not finding.ok for finding in picture.findings)
    bad = f"{broken} of {count(number, 'check')} failed"
    return sign(not broken, f"All {number} checks passed", bad)


def _verdict(picture: Picture) -> str:
    """Return a sentence that says whether all invariants hold, and if not, which do not."""
    broken = [finding for finding in picture.findings if not finding.ok]
    result = _checks_sign(picture)
    details = "".join(
        f"<br><code>{safe(finding.name)}</code> {safe(finding.detail)}" for finding in broken
    )
    if picture.steps and not broken:
        details = "<br>They concern payments and safety, not how well the cars were served."
    look = "" if picture.is_stopped else "good"
    return f'<div class="verdict {"bad" if broken else look}"><b>{result}</b>{details}</div>'


def _key_numbers(picture: Picture) -> str:
    """Return the most important numbers."""
    rows = [session.row for session in picture.sessions]
    settled = sum(row.state == "settled" for row in rows)
    energy_wh = sum(row.delivered.quantity for row in rows if row.delivered.unit == "Wh")
    faults = sum(moment.kind != "alarm" for moment in picture.moments)
    alarms = len(picture.moments) - faults

    tiles = (
        ("sessions settled", f"{settled:,}", f"of {len(rows):,}"),
        ("paid", f"{earnings(rows).total() / TOKEN:,.2f}", currency_in_use().unit),
        ("energy", f"{energy_wh / WH_PER_KWH:,.1f}", "kWh"),
        ("on the ledger", f"{len(picture.records_us):,}", "transactions"),
        ("faults", f"{faults:,}", ""),
        ("alarms", f"{alarms:,}", ""),
    )
    return tiles_html(tiles)


def _details(picture: Picture) -> str:
    """Return the charts, then the tables."""
    wide = [figure for figure in (faults_figure(picture), serving_figure(picture)) if figure]

    parts = [f"{_run_details(picture)}{_key_numbers(picture)}<h3>Faults and uptime</h3>"]
    if not picture.moments:
        parts.append("<p>No faults, no alarms.</p>")
    parts += [_figure_html(figure, look="full") for figure in wide]
    parts.append(
        '<p class="quiet">All time axes show simulated time.'
        " Point at a mark to see its meaning.</p>"
    )
    parts.append(_plots(figures(picture)))

    parts.append(privacy(picture))
    if not picture.is_stopped:
        parts.append(f"<h2>Checks</h2>{findings_table(picture)}")
    if any(not session.is_good for session in picture.sessions):
        parts.append(f"<h2>Sessions that went wrong</h2>{failed_sessions(picture)}")
    parts.append(f"<h2>Sessions</h2>{_sessions_section(picture)}")

    unfolded = "" if picture.ok else " open"
    return (
        f'<details class="behind"{unfolded}><summary>Details: charts, faults, checks,'
        f" sessions</summary>{''.join(parts)}</details>"
    )


def _sessions_section(picture: Picture) -> str:
    """Return the table of sessions, and the number of dialogues without an agreement."""
    ends = ", ".join(f"{number:,} {safe(state)}" for state, number in picture.others.items())
    others = f"Negotiations without an agreement: {ends}." if ends else ""
    table = sessions_table(picture)
    if len(picture.sessions) > FOLD_FROM:
        number = count(len(picture.sessions), "session")
        table = f"<details><summary>Show all {number}</summary>{table}</details>"
    return f"<p>Amounts are in {currency_in_use().unit}. {others}</p>{table}"


def _figure_html(figure: Figure, look: str = "") -> str:
    """Return one chart as HTML, with its title, legend and caption."""
    legend = "".join(
        f'<li><svg viewBox="0 0 12 12" aria-hidden="true">{shape(6, 6, series)}</svg>'
        f"{safe(name)}</li>"
        for series, name in figure.legend
    )
    shown = f'<ul class="legend">{legend}</ul>' if legend else ""
    return (
        f'<figure class="{look}"><h3>{safe(figure.title)}</h3>{shown}'
        f'<div class="room">{figure.svg}</div><figcaption>{safe(figure.caption)}</figcaption>'
        "</figure>"
    )


def _footer(picture: Picture) -> str:
    what = "To repeat this run:" if picture.kind == "simulation" else "Data and logs:"
    return (
        f"<footer><p>{what} <code>{safe(picture.left)}</code>. This page was made from the"
        " journals of both sides and from the ledger, after the last process had"
        " ended.</p></footer>"
    )
