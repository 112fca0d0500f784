"""Records who shows up at the outlet of a running charge, for its site's decision about a gap.

Another phone or badge suggests that cars have changed places, and the payer's own badge proves the
car. Both count only in a gap, or shortly after it: see `tangleway.negotiation.doubtful_gaps`.
"""

from msgspec.structs import replace

from ledger_core.units import US_PER_S
from tangleway.kiosk.sales.running import LiveSale, save_changes
from tangleway.negotiation import Service
from tangleway.runtime import Journal

SAVE_INTERVAL_US = 60 * US_PER_S
"""Anybody can open an outlet's page, so a flood must not cause a write for each request. [µs]"""


async def record_try(journal: Journal, live: LiveSale, *, at_us: int) -> None:
    """Record that somebody other than a charge's payer has tried its outlet."""
    if not _is_running_charge(live) or at_us <= live.charge.evidence.tried_us:
        return
    evidence = live.charge.evidence
    if (gap := live.gap) is not None and not gap.is_proved and gap.covers(evidence.tried_us):
        return  # This one may be too late, and the site may not have got the earlier one yet.
    live.sale = replace(live.charge, evidence=replace(evidence, tried_us=at_us))
    if at_us // SAVE_INTERVAL_US > evidence.tried_us // SAVE_INTERVAL_US:
        await save_changes(journal, live)


async def record_proof(journal: Journal, live: LiveSale, *, at_us: int) -> None:
    """Record that the payer's own badge or car was read at a charge's outlet.

    A tap long after a gap proves nothing: the payer may have come back to another driver's car.
    """
    if not _is_running_charge(live) or live.charge.suspended_us:  # Its bill must not grow.
        return
    if (gap := live.gap) is None or not gap.is_doubtful or gap.covers(at_us):
        evidence = replace(live.charge.evidence, proved_us=at_us)
        await save_changes(journal, live, evidence=evidence)


def _is_running_charge(live: LiveSale) -> bool:
    return live.is_loaded and live.sale.quote.service is Service.CHARGE and not live.sale.ended_us
