"""Student's confidence interval for a mean. SciPy would add 140 MB for this one quantile."""

import math
from collections.abc import Sequence
from functools import cache
from statistics import fmean, stdev

CONFIDENCE = 0.95

BISECTIONS = 60


def mean_interval(values: Sequence[float]) -> tuple[float, float] | None:
    """Return the interval for the mean behind a sample; None for a single value."""
    if len(values) <= 1:
        return None
    mean = fmean(values)
    margin = t_quantile(len(values) - 1) * stdev(values) / math.sqrt(len(values))
    return mean - margin, mean + margin


@cache
def t_quantile(degrees: int) -> float:
    """Return the factor for a two-sided interval with some degrees of freedom.

    >>> round(t_quantile(4), 3)
    2.776
    """
    low = 0.0
    high = math.pi / 2
    for _ in range(BISECTIONS):
        middle = (low + high) / 2
        if _central_probability(middle, degrees) < CONFIDENCE:
            low = middle
        else:
            high = middle
    return math.tan(high) * math.sqrt(degrees)


def _central_probability(angle: float, degrees: int) -> float:
    """Return the probability that |t| is below `tan(angle) * sqrt(degrees)`.

    For whole degrees of freedom, that is a finite series in the angle's cosine.
    """
    is_odd = degrees % 2 == 1
    term = math.cos(angle) if is_odd else 1.0
    total = 0.0
    for power in range(degrees % 2, degrees - 1, 2):
        total += term
        term *= math.cos(angle) ** 2 * (power + 1) / (power + 2)
    series = math.sin(angle) * total
    return (angle + series) * 2 / math.pi if is_odd else series
