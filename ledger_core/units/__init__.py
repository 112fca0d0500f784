"""Conversions between units, and rounding up: the same for all packages."""

__all__ = [
    "BYTES_PER_MB",
    "KMH_PER_M_PER_S",
    "MS_PER_S",
    "M_PER_DEGREE",
    "M_PER_KM",
    "NS_PER_US",
    "QUARTERS_PER_HOUR",
    "S_PER_DAY",
    "S_PER_HOUR",
    "S_PER_MINUTE",
    "US_PER_DAY",
    "US_PER_HOUR",
    "US_PER_MS",
    "US_PER_S",
    "WH_PER_KWH",
    "W_PER_KW",
    "ceil_div",
]

S_PER_MINUTE = 60
S_PER_HOUR = 3_600
S_PER_DAY = 86_400
QUARTERS_PER_HOUR = 4

MS_PER_S = 1_000
US_PER_MS = 1_000
US_PER_S = 1_000_000
US_PER_HOUR = S_PER_HOUR * US_PER_S
US_PER_DAY = S_PER_DAY * US_PER_S
NS_PER_US = 1_000

W_PER_KW = 1_000
WH_PER_KWH = 1_000
BYTES_PER_MB = 1_000_000

M_PER_KM = 1_000
KMH_PER_M_PER_S = 3.6
M_PER_DEGREE = 111_195
"""Length of one degree of a great circle, on a sphere with the earth's mean radius. [m]"""


def ceil_div(dividend: int, divisor: int) -> int:
    """Return the quotient of two integers, rounded up."""
    return -(-dividend // divisor)
