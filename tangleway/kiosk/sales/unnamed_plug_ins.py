"""The window of a purchase at a site of an earlier release, which names no plug-ins."""

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.sales.saved_sales import VisitorSale

REPLUG_US = 30 * US_PER_S
"""What is left of the window once the visitor's own cable is out. [µs]"""

OWN_CABLE_US = 5 * S_PER_MINUTE * US_PER_S
"""A cable that came earlier than this before the payment may be the previous car's. [µs]"""


def has_had_own_cable(sale: VisitorSale) -> bool:
    """Return whether a visitor has plugged in just before paying. Other cables may be taps."""
    return sale.is_from_page and sale.began_us - OWN_CABLE_US < sale.plugged_us < sale.began_us


def window_end_us(sale: VisitorSale, *, empty_at_us: int) -> int:
    """Return the end of a sale's window after its outlet was found empty. [µs since 1970]"""
    if has_had_own_cable(sale) and empty_at_us > sale.plugged_us:
        return min(sale.cable_by_us, empty_at_us + REPLUG_US)
    return sale.cable_by_us
