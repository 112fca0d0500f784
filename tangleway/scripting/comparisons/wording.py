"""The numbers and sentences of a comparison, which its table and its page share."""

import math
from collections.abc import Iterable, Iterator, Sequence
from statistics import fmean

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE
from tangleway.scripting.comparisons.differences import FigureDifference, PairedRuns
from tangleway.scripting.comparisons.run_figures import GAVE_UP, MISSING_ENERGY
from tangleway.scripting.comparisons.summary import CLOCK, FigureKind, FigureScope

MAY_BE_CHANCE = "may be chance"

NOTICEABLE_SHARE = 0.005
"""A smaller part of the first case's figure is no news, however certain it is."""

NOTICEABLE_BY_UNIT = {"min": 1 / S_PER_MINUTE}
"""A smaller difference is no news either, even beside a figure of 0."""

DEMAND_SHARE = 0.01
"""The part of the requested energy by which two cases must differ to get a remark."""

TIMES_APART_H = 2

NAMED_MAX = 3
"""How many cases, seeds or warnings a remark names."""

WHOLE_FROM = 100
"""Numbers from this size have no decimals."""

TENTHS_FROM = 10


def number_text(value: float, *, sign: str = "", is_money: bool = False) -> str:
    """Return money with its cents, and any other number with about three digits.

    >>> number_text(1234.5), number_text(12.34), number_text(-0.5), number_text(7, sign="+")
    ('1,234', '12.3', '-0.50', '+7')
    >>> number_text(0.003), number_text(0.00042)
    ('0.003', '0.0004')
    """
    if value == 0:
        return "0"
    if is_money and round(value, 2):
        return f"{value:{sign},.2f}"
    if abs(value) >= WHOLE_FROM or value == round(value):
        return f"{value:{sign},.0f}"
    if round(value, 2) == 0:
        return f"{value:{sign}.{max(3, -math.floor(math.log10(abs(value))))}f}"
    return f"{value:{sign}.{1 if abs(value) >= TENTHS_FROM else 2}f}"


def value_text(kind: FigureKind, value: float | None) -> str:
    """Return a figure's value without its unit, or a time of day."""
    if value is None:
        return "-"
    if kind.unit != CLOCK:
        return number_text(value, is_money=kind.is_money)
    days, rest_s = divmod(round(value * S_PER_HOUR / S_PER_MINUTE) * S_PER_MINUTE, S_PER_DAY)
    time = f"{rest_s // S_PER_HOUR:02}:{rest_s % S_PER_HOUR // S_PER_MINUTE:02}"
    return f"day {days + 1}, {time}" if days else time


def mean_text(kind: FigureKind, values: Sequence[float]) -> str:
    """Return the mean of some seeds. Of times far apart, it would be one at which nothing was."""
    if kind.unit == CLOCK and values and max(values) - min(values) > TIMES_APART_H:
        return f"{value_text(kind, min(values))} to {value_text(kind, max(values))}"
    return value_text(kind, fmean(values) if values else None)


def heading_of(kind: FigureKind) -> str:
    return f"{kind.name} [{kind.unit}]" if kind.unit else kind.name


def difference_text(figure: FigureDifference) -> str:
    if figure.difference is None:
        return "-"
    if figure.is_same:
        return "0"
    return number_text(figure.difference, sign="+", is_money=figure.kind.is_money)


def interval_text(figure: FigureDifference) -> str:
    """Return a difference's interval; empty if there is none, or if it is a single value."""
    if figure.is_same or figure.interval is None or figure.interval[0] == figure.interval[1]:
        return ""
    is_money = figure.kind.is_money
    return " to ".join(number_text(each, sign="+", is_money=is_money) for each in figure.interval)


def shown_figures(paired: PairedRuns, case: str, *scopes: FigureScope) -> list[FigureDifference]:
    """Return a case's figures of some scopes, apart from the parts that are 0 in both cases."""
    return [
        each
        for each in paired.differences[case]
        if each.kind.scope in scopes
        if each.kind.scope is FigureScope.TOWN or each.mean or each.base
    ]


def findings(paired: PairedRuns, case: str) -> tuple[list[str], list[str]]:
    """Return a case's noticeable differences as phrases, and the figures where it may be chance."""
    figures = [each for each in shown_figures(paired, case, FigureScope.TOWN) if _is_news(each)]
    clear = [_change_text(each) for each in figures if not each.may_be_chance]
    return clear, [each.kind.name for each in figures if each.may_be_chance]


def _is_news(figure: FigureDifference) -> bool:
    least = NOTICEABLE_BY_UNIT.get(figure.kind.unit, 0)
    return abs(figure.difference or 0) > max(least, NOTICEABLE_SHARE * abs(figure.base or 0))


def _change_text(figure: FigureDifference) -> str:
    kind = figure.kind
    assert figure.difference is not None, "it is news"
    if kind.unit == CLOCK:
        before, after = (mean_text(kind, it) for it in (figure.base_values, figure.values))
        return f"{kind.name} moves from {before} to {after}"
    amount = f"{value_text(kind, abs(figure.difference))} {kind.unit}".rstrip()
    share = f" ({figure.difference / abs(figure.base):+,.0%})" if figure.base else ""
    direction = "up" if figure.difference > 0 else "down"
    return f"{kind.name} {direction} by {amount}{share.replace('%', ' %')}"


def method_text(paired: PairedRuns) -> str:
    """Return what the means and intervals rest on."""
    if paired.is_exact:
        return "The cases are finished replays, so their differences are exact."
    if len(paired.seeds) == 1:
        return "Each case ran with one seed, which cannot tell a difference from chance."
    return (
        f"Each case ran with the same {len(paired.seeds):,} seeds. Figures are means, and each"
        " difference is paired by seed and has a 95 % interval. If that includes 0, the difference"
        f" {MAY_BE_CHANCE}."
    )


def cautions(paired: PairedRuns) -> list[str]:
    """Return a sentence for each reason to distrust the comparison."""
    sentences = [*_seed_cautions(paired), *_demand_cautions(paired), *_warning_cautions(paired)]
    return [each[0].upper() + each[1:] for each in sentences]


def _seed_cautions(paired: PairedRuns) -> Iterator[str]:
    for case, seeds in paired.failed_seeds.items():
        if case not in paired.runs:
            yield f"the case {case!r} has failed with every seed, and is left out."
        else:
            yield (
                f"the case {case!r} has failed with {len(seeds):,} of"
                f" {len(paired.tried_seeds):,} seeds ({_some(seeds)}). Those seeds are left out of"
                " all cases, so the means are biased if they were the hard ones."
            )
    if paired.is_exact:
        return
    if len(paired.seeds) == 1:
        yield "one seed cannot tell a difference from chance: compare with five or more."
    elif all(run.figures == runs[0].figures for runs in paired.runs.values() for run in runs):
        yield "all seeds gave the same figures, so the intervals show nothing of real variation."


def _demand_cautions(paired: PairedRuns) -> Iterator[str]:
    base_cars, base_kwh = _demand(paired, paired.base)
    for case in paired.others:
        cars, kwh = _demand(paired, case)
        if cars != base_cars or abs(kwh - base_kwh) > DEMAND_SHARE * base_kwh:
            yield (
                f"the cases have different demand: {number_text(kwh)} kWh for {_cars_text(cars)} in"
                f" {case!r}, and {number_text(base_kwh)} kWh for {_cars_text(base_cars)} in"
                f" {paired.base!r}."
            )
        steps = {each.kind: each.difference or 0 for each in paired.differences[case]}
        if abs(missing_kwh := steps.get(MISSING_ENERGY, 0)) > DEMAND_SHARE * base_kwh:
            yield _unserved_text(paired, case, missing_kwh, words="kWh more are missing")
        elif gave_up := steps.get(GAVE_UP, 0):
            yield _unserved_text(paired, case, gave_up, words="more cars gave up")


def _cars_text(cars: float) -> str:
    return "one car" if cars == 1 else f"{number_text(cars)} cars"


def _unserved_text(paired: PairedRuns, case: str, difference: float, *, words: str) -> str:
    worse, better = (case, paired.base) if difference > 0 else (paired.base, case)
    return (
        f"the cases served different demand: in {worse!r}, {number_text(abs(difference))} {words}"
        f" than in {better!r}, which also lowers its bills and load."
    )


def _demand(paired: PairedRuns, case: str) -> tuple[float, float]:
    cars, kwh = zip(*(run.demand for run in paired.runs[case]), strict=True)
    return fmean(cars), fmean(kwh)


def _warning_cautions(paired: PairedRuns) -> Iterator[str]:
    """Yield one sentence for the cases that share their first warning."""
    cases_by_text: dict[str, list[str]] = {}
    for case, runs in paired.runs.items():
        texts = list(dict.fromkeys(text for run in runs for text in run.warnings))
        if texts:
            more = f" (and {len(texts) - 1:,} more)" if texts[1:] else ""
            cases_by_text.setdefault(f"{texts[0]}{more}", []).append(repr(case))
    for text, cases in cases_by_text.items():
        yield f"warning in {_some(cases)}: {text}"


def _some(items: Sequence[object]) -> str:
    more = f", and {len(items) - NAMED_MAX:,} more" if len(items) > NAMED_MAX else ""
    return ", ".join(map(str, items[:NAMED_MAX])) + more


def listed(words: Iterable[str]) -> str:
    """Return words with commas, and `and` before the last one."""
    *first, last = words
    return f"{', '.join(first)} and {last}" if first else last
