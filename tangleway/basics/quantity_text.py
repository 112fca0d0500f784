"""Durations and powers for people. Only signed terms and the kiosk's translations have their own.

| style | example | use |
|---|---|---|
| `exact_duration` | `1 h 30 min` | a length that was set or is billed |
| `rough_duration` | `2 h` | an age or a delay |
| `compact_duration` | `1h30m` | a narrow column |
"""

from ledger_core.units import S_PER_DAY, S_PER_HOUR, S_PER_MINUTE, W_PER_KW

_UNITS = ((S_PER_DAY, "d"), (S_PER_HOUR, "h"), (S_PER_MINUTE, "min"), (1, "s"))


def exact_duration(duration_s: float) -> str:
    """Return a duration with each unit that it needs.

    >>> exact_duration(5_400), exact_duration(172_800), exact_duration(0)
    ('1 h 30 min', '2 d', '0 s')
    """
    parts = []
    for size_s, unit in _UNITS:
        count, duration_s = divmod(duration_s, size_s) if size_s > 1 else (duration_s, 0)
        if count:
            parts.append(f"{count:g} {unit}")
    return " ".join(parts) or "0 s"


def rough_duration(duration_s: float) -> str:
    """Return a duration in one unit, and at most six characters.

    >>> [rough_duration(each) for each in (0, 0.018, 1.44, 41, 2_460, 10_800, 200_000)]
    ['0 s', '18 ms', '1.4 s', '41 s', '41 min', '3 h', '2 d']
    """
    if 0 < duration_s < 1:
        return f"{duration_s * 1_000:.0f} ms"
    if duration_s < S_PER_MINUTE:
        return f"{round(max(0, duration_s), 1 if duration_s < 10 else 0):g} s"
    if duration_s < S_PER_HOUR:
        return f"{duration_s / S_PER_MINUTE:.0f} min"
    if duration_s < 2 * S_PER_DAY:
        return f"{duration_s / S_PER_HOUR:.0f} h"
    return f"{duration_s / S_PER_DAY:.0f} d"


def compact_duration(duration_s: float, *, is_narrow: bool = False) -> str:
    """Return a duration in its two largest units; if `is_narrow`, in one and four characters.

    >>> [compact_duration(each) for each in (42, 600, 4_000, 200_000)]
    ['42s', '10m', '1h06m', '2d07h']
    """
    days, rest_s = divmod(max(0, int(duration_s)), S_PER_DAY)
    hours, rest_s = divmod(rest_s, S_PER_HOUR)
    minutes, seconds = divmod(rest_s, S_PER_MINUTE)
    if days:
        return f"{days}d" if is_narrow else f"{days}d{hours:02}h"
    if hours:
        return f"{hours}h" if is_narrow else f"{hours}h{minutes:02}m"
    return f"{minutes}m" if minutes else f"{seconds}s"


def kw_text(power_w: float) -> str:
    """Return a power in kW, without the unit.

    >>> kw_text(22_080), kw_text(50_000), kw_text(1_250_000)
    ('22.1', '50', '1,250')
    """
    return f"{power_w / W_PER_KW:z,.1f}".removesuffix(".0")
