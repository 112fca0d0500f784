"""The page of a comparison: one HTML file that leads with the answer, and runs no script."""

import re
from collections.abc import Iterable, Iterator, Sequence

from ledger_core.units import QUARTERS_PER_HOUR, S_PER_HOUR
from scenarios.reporting import STYLE, Chart, clock_axis, linear_axis, safe
from tangleway.scripting.comparisons import road_changes, wording
from tangleway.scripting.comparisons.differences import FigureDifference, PairedRuns
from tangleway.scripting.comparisons.page_style import LOOKS, PAGE_STYLE
from tangleway.scripting.comparisons.run_figures import BILL_PER_CAR
from tangleway.scripting.comparisons.summary import CLOCK, FigureScope
from tangleway.scripting.comparisons.trends import Trends

GUARD = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'"
"""Content security policy of the page: it may load and run nothing."""

GROUPS_MAX = 12
SETTINGS_MAX = 60

QUARTER_S = S_PER_HOUR / QUARTERS_PER_HOUR

PARAGRAPH_END = re.compile(r"\n\s*\n")


def comparison_page(paired: PairedRuns, trends: Trends, *, title: str, notes: str) -> str:
    """Return the whole document. Tables and maps have as many cases as there are colours."""
    cases = list(paired.runs)[: len(LOOKS)]
    others = cases[1:]
    heading = safe(title or f"{wording.listed(others or ['Nothing'])} against {paired.base}")
    paragraphs = "".join(f"<p>{safe(it)}</p>" for it in PARAGRAPH_END.split(notes) if it.strip())
    is_sweep = trends.is_numeric or len(trends.curve_names) > 1 or len(paired.runs) > len(cases)
    left_out = f" Tables show the first {len(cases)} of {len(paired.runs):,} cases."
    method = wording.method_text(paired) + (left_out if len(paired.runs) > len(cases) else "")

    sections = {
        f"By {trends.parameter}": _plots(_trend_figures(paired, trends)) if is_sweep else "",
        "Differences": _plots(_table_figure(paired, it, FigureScope.TOWN) for it in others),
        "Load and bills": _plots([_load_figure(paired, cases), _bills_figure(paired, cases)]),
        "Traffic": _plots(_road_figures(paired, others)),
        "Sellers": _plots(_table_figure(paired, it, FigureScope.SELLER) for it in others),
        "Settings that differ": _settings_table(paired, cases),
    }
    body = "".join(f"<h2>{safe(name)}</h2>{part}" for name, part in sections.items() if part)
    if groups := _plots(_table_figure(paired, it, FigureScope.GROUP) for it in others):
        body += f'<details class="behind"><summary>All figures by group</summary>{groups}</details>'
    answers = "".join(_answer(paired, case) for case in others)
    return (
        '<!doctype html>\n<html lang="en"><head><meta charset="utf-8">'
        '<meta name="viewport" content="width=device-width, initial-scale=1">'
        f'<meta http-equiv="Content-Security-Policy" content="{GUARD}"><title>{heading}</title>'
        f"<style>{STYLE}{PAGE_STYLE}{road_changes.STYLE}</style></head><body><main><header>"
        f'<h1>{heading}</h1>{paragraphs}<div class="answers">{answers}</div>{_cautions(paired)}'
        f'<p class="quiet">{safe(method)}</p></header>{body}</main></body></html>\n'
    )


def _answer(paired: PairedRuns, case: str) -> str:
    clear, unsure = wording.findings(paired, case)
    items = "".join(f"<li>{safe(each[0].upper() + each[1:])}</li>" for each in clear)
    rest = (
        "No other main figure changes noticeably."
        if clear
        else "No main figure changes noticeably."
    )
    if unsure:
        rest = f"The differences in {wording.listed(unsure)} {wording.MAY_BE_CHANCE}."
    look = LOOKS[list(paired.runs).index(case)]
    return (
        f'<div class="answer"><i class="{look}"></i><b>{safe(case)}</b>, against'
        f" {safe(paired.base)}{f'<ul>{items}</ul>' if items else ''}"
        f'<p class="quiet">{safe(rest)}</p></div>'
    )


def _cautions(paired: PairedRuns) -> str:
    items = "".join(f"<li>{safe(each)}</li>" for each in wording.cautions(paired))
    return (
        f'<div class="verdict bad"><b>! Read with care</b><ul>{items}</ul></div>' if items else ""
    )


def _plots(figures: Iterable[str]) -> str:
    content = "".join(figures)
    return f'<div class="plots">{content}</div>' if content else ""


def _figure(
    title: str, content: str, caption: str = "", *, key: Iterable[tuple[str, str]] = ()
) -> str:
    items = "".join(f'<li><i class="{look}"></i>{safe(name)}</li>' for look, name in key)
    legend = f'<ul class="key">{items}</ul>' if items else ""
    below = f"<figcaption>{safe(caption)}</figcaption>" if caption else ""
    return f"<figure><h3>{safe(title)}</h3>{legend}{content}{below}</figure>"


def _table_figure(paired: PairedRuns, case: str, scope: FigureScope) -> str:
    rows = "".join(map(_table_row, wording.shown_figures(paired, case, scope)))
    names = (paired.base, case, "difference")
    heads = "".join(f'<th scope="col" class="number">{safe(each)}</th>' for each in names)
    table = f'<table class="figures"><tr><th scope="col">figure</th>{heads}</tr>{rows}</table>'
    return _figure(case, table) if rows else ""


def _table_row(figure: FigureDifference) -> str:
    kind = figure.kind
    difference = wording.difference_text(figure)
    is_clear = not (figure.is_same or figure.may_be_chance)
    remarks = [wording.interval_text(figure), wording.MAY_BE_CHANCE if figure.may_be_chance else ""]
    cells = (
        wording.mean_text(kind, figure.base_values),
        wording.mean_text(kind, figure.values),
        (f"<b>{difference}</b>" if is_clear else difference)
        + "".join(f"<small>{each}</small>" for each in remarks if each),
    )
    numbers = "".join(f'<td class="number">{each}</td>' for each in cells)
    return f'<tr><th scope="row">{safe(wording.heading_of(kind))}</th>{numbers}</tr>'


def _trend_figures(paired: PairedRuns, trends: Trends) -> Iterator[str]:
    key = [(look, name) for look, name in zip(LOOKS, trends.curve_names, strict=False) if name]
    figures = [each for by_case in paired.differences.values() for each in by_case]
    for kind in paired.kinds:
        is_main = kind.scope is FigureScope.TOWN and kind.unit != CLOCK
        if is_main and any(each.difference for each in figures if each.kind == kind):
            yield _figure(wording.heading_of(kind), trends.chart(kind, LOOKS), key=key)


def _load_figure(paired: PairedRuns, cases: Sequence[str]) -> str:
    period, loads_kw = paired.mean_loads_kw()
    values = [kw for case in cases for kw in loads_kw[case]]
    if not any(values):
        return ""
    across = clock_axis(len(period) * QUARTER_S, midnight_s=-period.start * QUARTER_S, speed=1)
    chart = Chart("The load of each case", across, linear_axis(max(values), low=min(0, *values)))
    for look, case in zip(LOOKS, cases, strict=False):
        steps = enumerate([*loads_kw[case], loads_kw[case][-1]])
        chart.steps([(at * QUARTER_S, kw) for at, kw in steps], look=look)
    caption = "All sites together, by quarter hours."
    if len(paired.seeds) > 1:
        caption += " Each curve is the mean of the seeds, so single runs have higher peaks."
    return _figure("Load [kW]", chart.svg(), caption, key=zip(LOOKS, cases, strict=False))


def _bills_figure(paired: PairedRuns, cases: Sequence[str]) -> str:
    by_group: dict[str, list[tuple[str, FigureDifference]]] = {}
    for look, case in zip(LOOKS, cases, strict=False):
        for each in paired.differences[case]:
            if each.kind.measure == BILL_PER_CAR and each.kind.subject:
                by_group.setdefault(each.kind.subject, []).append((look, each))
    bills = [each for bars in by_group.values() for _, each in bars]
    if not (most := max((abs(each.mean) for each in bills), default=0)):
        return ""

    def bar(look: str, bill: FigureDifference) -> str:
        return (
            f"<span>{safe(bill.case)}</span><span>"
            f'<i class="{look}" style="width:{75 * max(0, bill.mean) / most:.1f}%"></i>'
            f"{wording.value_text(bill.kind, bill.mean)}</span>"
        )

    groups = "".join(
        f"<h4>{safe(group)}</h4>{''.join(bar(*each) for each in bars)}"
        for group, bars in list(by_group.items())[:GROUPS_MAX]
    )
    more = f"The first {GROUPS_MAX} of {len(by_group):,} groups." * (len(by_group) > GROUPS_MAX)
    return _figure(
        f"Bill per car [{bills[0].kind.unit}]", f'<div class="bars">{groups}</div>', more
    )


def _road_figures(paired: PairedRuns, cases: list[str]) -> Iterator[str]:
    key = (("more", "more cars"), ("fewer", "fewer cars (dotted)"))
    for case, svg, caption in road_changes.road_figures(paired, cases):
        yield _figure(f"{case}, against {paired.base}", svg, caption, key=key)


def _settings_table(paired: PairedRuns, cases: Sequence[str]) -> str:
    base = paired.runs[paired.base][0].settings
    rows = []
    for case in cases[1:]:
        own = paired.runs[case][0].settings
        paths = [it for it in {**base, **own} if base and own and base.get(it) != own.get(it)]
        rows += [(case, it, base.get(it, "-"), own.get(it, "-")) for it in paths[:SETTINGS_MAX]]
        if more := len(paths[SETTINGS_MAX:]):
            rows.append((case, f"and {more:,} more", "", ""))
    names = ("case", "setting", f"in {paired.base}", "in this case")
    heads = "".join(f'<th scope="col">{safe(each)}</th>' for each in names)
    lines = "".join(f"<tr>{''.join(f'<td>{safe(it)}</td>' for it in row)}</tr>" for row in rows)
    return f'<table class="settings"><tr>{heads}</tr>{lines}</table>' if rows else ""
