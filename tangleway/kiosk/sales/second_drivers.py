"""Lets a second driver buy at an outlet whose car may have changed in a gap.

Such a purchase waits until the site sees the outlet again. If the first car is not proved then, it
*suspends* the first purchase, whose payer pays only up to the gap. The second payer may be a
stranger who only wants to end that charge. So if the second purchase ends within `SUSPENDED_US`,
the first one resumes, as a gift of the site. Otherwise it ends.

A second driver's own car may leave in that gap, too. So until the site has seen a cable for such a
purchase, whoever pays later goes first. Afterwards it has the rest of the gap as its own, and can
be suspended in turn.
"""

from msgspec.structs import replace

from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.sales.running import LiveSale, save_changes
from tangleway.kiosk.sales.saved_sales import ChargeSale
from tangleway.negotiation import CAR_CHANGE_S
from tangleway.negotiation.messages import CarEvidence
from tangleway.runtime import Journal

SUSPENDED_US = 10 * S_PER_MINUTE * US_PER_S
"""How long a suspended purchase waits for the end of the second one. [µs]"""

HANDOVER_US = 2 * S_PER_MINUTE * US_PER_S
"""How long it leaves the outlet to a second purchase that gets no agreement. [µs]"""

LEFT_FREE_US = 2 * S_PER_MINUTE * US_PER_S
"""How long a second driver's purchase leaves an empty outlet to the next driver. It cannot wait
longer, because some outlets accept no cable without an agreement. [µs]"""

REPORT_US = 30 * US_PER_S
"""How long after an outage a site may need to report the gap, or the cable. [µs]"""


def admits_second_driver(first: LiveSale, now_us: int) -> bool:
    """Return whether another driver can buy at a sale's outlet: in a gap, or after one."""
    return is_in_gap(first, now_us) or _is_in_doubt(first, tried_us=now_us)


def is_in_gap(live: LiveSale, now_us: int) -> bool:
    """Return whether a charge has had an agreement, and its site cannot see its cable now."""
    return _has_agreement(live) and live.is_cable_hidden(now_us)


def is_second_driver(live: LiveSale, first: LiveSale) -> bool:
    """Return whether another payer has bought in or after a gap that leaves a car in doubt."""
    sale = live.sale
    if not isinstance(sale, ChargeSale) or sale.suspended_us or sale.payer == first.sale.payer:
        return False
    if not _has_agreement(first) or (gap := first.gap) is None or sale.began_us < gap.from_us:
        return False
    return first.charge.suspended_us > 0 or _is_in_doubt(first, tried_us=sale.began_us)


def may_suspend(live: LiveSale, first: LiveSale, now_us: int) -> bool:
    """Return whether a sale can take the outlet from another one now; it does so only once."""
    if first.is_ending or not is_second_driver(live, first) or is_in_gap(first, now_us):
        return False
    return first.charge.suspended_us <= live.sale.began_us


def has_claim(live: LiveSale, first: LiveSale, now_us: int) -> bool:
    """Return whether a suspended sale leaves its outlet to another one, even while that waits."""
    if not first.charge.suspended_us or live.is_ending or not is_second_driver(live, first):
        return False
    return bool(live.sale.dialogue) or now_us < first.charge.suspended_us + HANDOVER_US


def overtakes(later: LiveSale, live: LiveSale) -> bool:
    """Return whether a driver has paid after a second driver whose cable nobody has seen yet."""
    sale = live.charge
    if not sale.quote.takes_over_us or sale.plug_in or sale.dialogue or sale.is_takeover_confirmed:
        return False
    other = later.sale
    if not isinstance(other, ChargeSale) or later.is_ending or other.payer == sale.payer:
        return False
    if other.quote.free_outlets:  # That tap may be meant for another outlet.
        return False
    return other.began_us > sale.began_us


def leaves_outlet_free(live: LiveSale, now_us: int, *, blind_by_us: int) -> bool:
    """Return whether a second driver's purchase waits for a cable instead of buying blindly.

    Its car may have left in the gap. A blind purchase would then lock the next driver out, and
    use up the only start that some stations have for that driver's cable.

    Args:
        blind_by_us: The latest time for a blind purchase. [µs since the Unix epoch]
    """
    if not (live.sale.quote.takes_over_us and live.charge.is_from_page):
        return False
    return now_us < min(live.found_empty_us + LEFT_FREE_US, blind_by_us - REPORT_US)


async def suspend(journal: Journal, first: LiveSale, *, tried_us: int, now_us: int) -> None:
    """Stop the agreement of a charge. That reports the try, which makes the gap doubtful."""
    first.sale = replace(first.charge, suspended_us=now_us, evidence=CarEvidence(tried_us=tried_us))
    if not first.is_waiting:
        first.must_give_way.set()
    await save_changes(journal, first)


def _has_agreement(live: LiveSale) -> bool:
    return isinstance(live.sale, ChargeSale) and live.is_loaded and bool(live.sale.dialogue)


def _is_in_doubt(live: LiveSale, *, tried_us: int) -> bool:
    """Return whether a charge's gap is doubtful, or becomes so by a try."""
    if not _has_agreement(live) or (gap := live.gap) is None or gap.is_proved:
        return False
    awaits_proof = live.charge.evidence.proved_us >= gap.until_us - CAR_CHANGE_S * US_PER_S
    return not awaits_proof and (gap.is_doubtful or gap.covers(tried_us))
