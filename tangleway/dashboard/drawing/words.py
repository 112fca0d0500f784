"""Formats numbers and ages for screens."""

from tangleway.dashboard.drawing.bar import clock
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.model import ShownSession, price as in_tokens
from tangleway.dashboard.model.sessions import BROKEN

MINUTE_S = 100
"""Ages of at least this length are shown in minutes. [s]"""

HOUR_S = 6_000
"""Shortest age that is shown in hours. [s]"""


def age(seconds: float) -> str:
    """Return an age in at most four characters."""
    if seconds < MINUTE_S:
        return f"{seconds:.0f}s"
    return f"{seconds / 60:.0f}m" if seconds < HOUR_S else f"{seconds / 3600:.0f}h"


def age_in_words(seconds: float) -> str:
    """Return an age such as `41 min`, in at most six characters."""
    if seconds < MINUTE_S:
        return f"{max(0, seconds):.0f} s"
    if seconds < HOUR_S:
        return f"{seconds / 60:.0f} min"
    return f"{hours:.0f} h" if (hours := seconds / 3600) < 48 else f"{hours / 24:.0f} d"


def moment(at_us: int) -> str:
    """Return a time of day to the millisecond, or a dash if there is no time.

    Args:
        at_us: The time, 0 for none. [µs since 1970]
    """
    return f"{clock(at_us)}.{at_us // 1_000 % 1_000:03}" if at_us else "-"


def duration(span_us: int) -> str:
    """Return a duration as `18 ms`, `1.4 s` or `12 min`.

    Args:
        span_us: The duration. [µs]
    """
    if span_us < 1_000_000:
        return f"{span_us / 1_000:.0f} ms"
    return f"{span_us / 1e6:.1f} s" if span_us < 100_000_000 else f"{span_us / 6e7:.0f} min"


def price_cell(session: ShownSession) -> str:
    """Return a price, as `0.25+0.48` if there is a start fee; a dash if there is no price."""
    if session.price is None:
        return "-"
    fee = session.extras.fee
    return f"{in_tokens(fee)}+{in_tokens(session.price)}" if fee else in_tokens(session.price)


def rate(value: float | None) -> str:
    """Return a rate with a suitable number of digits; a dash for none."""
    if value is None:
        return "-"
    return f"{value:.1f}" if value < 100 else f"{value:,.0f}".replace(",", " ")


def session_tone(session: ShownSession) -> Tone:
    """Return the tone of a session's state."""
    if session.state in BROKEN:
        return Tone.ERROR
    if session.state in {"no_show", "cancelled"}:
        return Tone.WARN
    if session.ended:
        return Tone.OK if session.state == "settled" else Tone.DIM
    return Tone.OK if session.state in {"delivering", "started", "closing"} else Tone.INFO
