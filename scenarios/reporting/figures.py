"""Common parts of a report's charts: the time axis, and the shading of faults."""

from dataclasses import dataclass

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE, US_PER_S
from scenarios.reporting.axes import Axis, clock_axis, linear_axis
from scenarios.reporting.charts import Chart
from scenarios.reporting.picture import Picture

BANDS_MAX = 12
"""Maximum number of faults that are shaded over the whole height of a chart. If there are more, all
of them are only marked at the top."""

STRIP = 5
"""Height of the marks at a chart's top. [px]"""


@dataclass(frozen=True, slots=True)
class Figure:
    """A chart with its title, caption and legend."""

    title: str
    """The figure's title, with the unit."""
    caption: str
    """An explanation in a sentence or two."""
    svg: str
    """The chart as SVG."""
    legend: tuple[tuple[str, str], ...] = ()
    """Style and name of each series, if there are several."""


def seconds(picture: Picture, at_us: float) -> float:
    """Return a time's position on the time axes. [s]"""
    return (at_us - picture.from_us) / US_PER_S


def clock_text(picture: Picture, at_us: float) -> str:
    """Return the simulated time of day, after its day's number unless that is the first day."""
    story_s = round((at_us - picture.story_us) / US_PER_S * picture.speed)
    days, minutes = divmod(max(0, story_s) // S_PER_MINUTE, S_PER_DAY // S_PER_MINUTE)
    hours, minutes = divmod(minutes, S_PER_HOUR // S_PER_MINUTE)
    return f"{f'day {days + 1}, ' if days else ''}{hours:02}:{minutes:02}"


def time_axis(picture: Picture, *, ticks: int = 5) -> Axis:
    """Return the time axis of a report."""
    return clock_axis(
        seconds(picture, picture.until_us),
        midnight_s=seconds(picture, picture.story_us),
        speed=picture.speed,
        ticks=ticks,
        first_day=picture.first_day,
    )


def chart_over_time(name: str, picture: Picture, axis: Axis | float) -> Chart:
    """Return a chart over time in which faults are shaded.

    Args:
        name: The chart's description.
        picture: The report's data.
        axis: The vertical axis, or the largest value that it must include.
    """
    upwards = axis if isinstance(axis, Axis) else linear_axis(axis)
    chart = Chart(name, time_axis(picture), upwards)
    few = len(picture.moments) <= BANDS_MAX
    for moment in picture.moments:
        since_s = seconds(picture, moment.from_us)
        until_s = since_s if moment.until_us is None else seconds(picture, moment.until_us)
        title = f"{moment.whom}: {moment.words}"
        if few:
            chart.band(since_s, until_s, look="struck", title=title)
        else:
            chart.block(since_s, until_s, 2, tall=STRIP, look="struck-bar", title=title)
    return chart
